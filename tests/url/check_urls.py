# SPDX-License-Identifier: MIT
"""The parameters and the password of a URL, and the directory of the sockets. All clients share this code."""

import glob
import os
import shutil
import subprocess
import sys
from pathlib import Path

from url_case import PASSWORD, PORT, URL, UrlCase, daemons, environment, key_of, own_machine, world
from timeouts import default_timeouts

SERVER = f"redis://app@127.0.0.1:{PORT}"


class Parameters(UrlCase):
    def test_key_and_times(self) -> None:
        self.holder(f"{URL}/0?family=0&key=app%3A{{name}}&host_timeout_seconds=20&announce=no&fence=no").lock("a")
        self.assertEqual(self.redis.ask("KEYS", "*"), [b"app:a"])
        self.assertTrue(0 < self.redis.ask("PTTL", "app:a") <= 20_000)

    def test_slots_of_a_name_a_pattern_and_all_others(self) -> None:
        url = f"{URL}?slots.api=10&slots.gpu-*=4&slots.caf%C3%A9%20%3B=3&slots.*=2"
        for name, slots in (("api", 10), ("gpu-1", 4), ("café ;", 3), ("other", 2)):
            self.assertEqual(self.command("slots", name, url=url).stdout, f"{slots}\n")
        self.holder(url).lock("api")
        self.assertTrue(self.is_held("api"), "its key is the usual one")

    @default_timeouts
    def test_mistakes_are_named(self) -> None:
        for url, word in (
            ("local:", "--user"),
            ('"local:"', "--user"),
            ("local", "--user"),
            ("localhost", "expected redis://"),
            ("$REDIS_URL?key={name}", "'$REDIS_URL' was not expanded"),
            ("$(REDIS_URL)", "not expanded"),
            ("${{ secrets.URL }}", "not expanded"),
            ("?key={name}", "unset variable"),
            (f"{URL}?ssl=true?key={{name}}", "?ssl=true&key={name}"),
            (f"127.0.0.1:{PORT}", "redis://"),
            (f"{URL}?allow_users=root", "allow_users"),
            (f"{URL}?key=fixed", "{name}"),
            (f"{URL}?key", "key"),
            (f"{URL}?key=%zz{{name}}", "percent"),
            (f"{URL}?slots.a=0", "slots"),
            (f"{URL}?slots.=2", "name"),
            (f"{URL}?slots=2&slots=3", "twice"),
            (f"{SERVER}?password_file=/missing", "/missing"),
            (f"{URL}?key={'k' * 9000}", "too long"),
        ):
            with self.subTest(url=url[:80]):
                errors = self.command("ping", url=url, status=64).stderr
                self.assertIn(word, errors)
                self.assertNotIn(PASSWORD, errors)

    @default_timeouts
    def test_hint_has_the_nearest_name(self) -> None:
        for url, hint in (
            (f"{URL}?host_timeout=30", "'host_timeout_seconds'"),
            (f"{URL}?slots=2&logfile=x", "'log_file'"),
            (f"{URL} {URL}/1?max_waiter=1 {URL}/2", "'max_waiters'"),
            (f"{SERVER}?passwords={PASSWORD}", "'password'"),
            (f"{URL}?colour=red", "url.md"),
            ("memory:", "'memory://'"),
            ("memory?slots=2", "'memory://'"),
        ):
            errors = self.command("ping", url=url, status=64).stderr
            self.assertIn(hint, errors.partition("\nhint: ")[2])
            self.assertNotIn(PASSWORD, errors)

    @default_timeouts
    def test_fragment_of_a_password_gets_no_suggestion(self) -> None:
        self.assertNotIn("slot", self.command("ping", url=f"{SERVER}?password=a&slot=b", status=64).stderr)

    @default_timeouts
    def test_urls_as_other_tools_write_them(self) -> None:
        key = "key={name}"
        for number, url in enumerate(
            (
                f'"{URL}?{key}"',
                f"'{URL}?{key}'\n",
                f"{URL}?{key}".replace("@", "\n@"),
                f"{URL}\r\n?{key}",
                f"{SERVER}?password={PASSWORD}\n&{key}",
                f"{URL}//?{key}",
            )
        ):
            with self.subTest(url=url):
                self.assertEqual(self.command("acquire", "--detach", str(number), url=url).stderr, "")
                self.assertEqual(self.redis.ask("EXISTS", number), 1)

    @default_timeouts
    def test_second_question_mark_is_a_warning_with_the_corrected_url(self) -> None:
        for url, meant in (
            (f"{URL}?family=0?key={{name}}", f"redis://app:***@127.0.0.1:{PORT}?family=0&key={{name}}\n"),
            (f"{SERVER}?pass={PASSWORD}&key={{name}}?db=1", f"{SERVER}?***&key={{name}}&db=1\n"),
        ):
            self.assertIn(meant, self.command("run", "a", "--", "true", url=url).stderr)
            self.assertIn(meant, self.command("status", url=url).stdout)
        self.assertEqual(self.command("ping", url=f"{URL}?key=why?not={{name}}").stderr, "")

    def test_local_is_not_offered(self) -> None:
        for url in (URL, f"{URL}?slots=2"):
            self.assertNotIn("local:", self.command("run", "--take", "2", "a", "true", url=url, status=70).stderr)

    def test_several_servers_are_a_quorum(self) -> None:
        servers = [self.redis, self.server(0), self.server(0)]
        servers[0].kill()
        self.holder(" ".join(f"{server.url}?key={{name}}" for server in servers)).lock("a")
        self.assertEqual([server.ask("EXISTS", "a") for server in servers[1:]], [1, 1])

    def test_cluster(self) -> None:
        node = self.server(PORT + 1, "--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1")
        node.ask("CLUSTER", "ADDSLOTS", *range(16384))
        world.until("the cluster", lambda: b"cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        for scheme in ("redis", "redis-cluster"):
            self.holder(f"{scheme}://127.0.0.1:{PORT + 1}").lock(scheme)
            self.assertEqual(node.ask("EXISTS", key_of(scheme)), 1)

    def test_user_that_may_use_only_some_locks(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", "resetkeys", "~*red_mutex_lock:jobs/*")
        self.command("run", "jobs/a", "--", "true")
        self.command("run", "a", "--", "true", status=69)


class Passwords(UrlCase):
    def test_password_is_in_no_argument_variable_name_or_output(self) -> None:
        self.holder().lock("a")
        (daemon,) = daemons()
        texts = [Path(f"/proc/{daemon}/{name}").read_text(encoding="utf-8") for name in ("cmdline", "environ")]
        texts += [self.command(*words).stdout for words in (["status"], ["stats"], ["info", "a"], ["list", "--json"])]
        files = sorted(Path(f"/tmp/redmutex-url-{os.getuid()}").iterdir())
        self.assertNotIn(PASSWORD, " ".join([*texts, *map(str, files)]))
        self.assertEqual([file.is_socket() for file in files], [True, True])

    def test_other_password_gets_another_daemon_with_the_same_hash(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", ">second")
        for _ in range(2):
            self.holder().lock(f"a{_}")
            self.holder(URL.replace(PASSWORD, "second")).lock(f"b{_}")
        self.assertEqual(len(daemons()), 2)
        self.assertEqual(len({Path(path).name.split("-")[0] for path in glob.glob("/tmp/redmutex-url-*/*")}), 1)
        self.command("ping", url=URL.replace(PASSWORD, "wrong"), status=69)

    def test_sentinels_have_a_password_of_their_own(self) -> None:
        watch = f"sentinel monitor locks 127.0.0.1 {PORT} 1"
        sentinel = world.Sentinel("port 26379", "bind 127.0.0.1", "requirepass hush&up", watch)
        url = "redis-sentinel://127.0.0.1/locks?sentinel_password=hush%26up"

        self.holder(url).lock("a")
        self.assertTrue(self.is_held("a"))
        for words in ["status"], ["stats"], ["info", "--json", "a"]:
            self.assertNotIn("hush", self.command(*words, url=url).stdout)
        self.assertNotIn("hush", self.command("--url", url, "ping", url=None, status=64).stderr)
        for wrong, status, text in (
            (f"{url}x&connect_timeout_ms=1000", 69, "\nhint: check sentinel_password"),
            (f"{url}&sentinel_password=hush", 64, "twice"),
            (f"{url}&sentinel_password_file={sentinel.conf}", 64, "remove one"),
            (f"{url}&hush=1", 64, "unknown parameter"),
            (f"{URL}?sentinel_password=hush", 64, "redis-sentinel://"),
        ):
            errors = self.command("ping", url=wrong, status=status).stderr
            self.assertIn(text, errors)
            self.assertNotIn("hush", errors)

    def test_options_refuse_a_password(self) -> None:
        for url in (
            URL,
            f"{SERVER}?password={PASSWORD}",
            f"redis://a redis://:{PASSWORD}@b",
            f":{PASSWORD}@host",
            f"redis://:a://{PASSWORD}@host",
        ):
            for option in ("--url", "-s") if "://" in url else ("--url",):
                errors = self.command(option, url, "ping", url=None, status=64).stderr
                self.assertRegex(errors, "REDMUTEX_URL.*password_file")
                self.assertNotIn(PASSWORD, errors)

    def test_relative_password_file_works_after_the_job_changes_directory(self) -> None:
        directory = Path(self.redis.directory, "a b&c")
        directory.mkdir()
        (directory / "password").write_text(PASSWORD, encoding="ascii")
        inner = "cd / && redmutex run -w 30 a -- true"
        self.command(
            "--url",
            f"{SERVER}?password_file=password",
            "run",
            "a",
            "-c",
            inner,
            url=None,
            before=["env", "-C", str(directory)],
        )
        self.assertEqual(len(daemons()), 1)

    def test_python_hides_the_url_and_can_pickle_it(self) -> None:
        program = f"""if True:
            import pickle, redmutex
            client = pickle.loads(pickle.dumps(redmutex.Client(url={URL!r})))
            with client.lock("a") as lock:
                print(vars(client), vars(client._pool.current()), lock)"""
        output = subprocess.check_output([sys.executable, "-c", program], text=True)
        self.assertNotIn(PASSWORD, output)


class Options(UrlCase):
    @default_timeouts
    def test_user_and_socket_come_before_the_variable_which_the_job_inherits(self) -> None:
        for option in (["--user"], ["--u"], ["-s", world.Daemon("[mutex *]\nurl = local:\n").path]):
            self.assertEqual(self.command(*option, "run", "a", "-c", "echo $REDMUTEX_URL").stdout, f"{URL}\n")
            self.command(*option, "check", "a")
        self.assertEqual(daemons(), [])

    def test_only_one_daemon_can_be_chosen(self) -> None:
        for option in (["--user"], ["-s", "/tmp/socket"]):
            self.command("--url", self.redis.url, *option, "ping", status=64)

    def test_check_uses_the_option(self) -> None:
        self.command("--url", self.redis.url, "check", "a", url=None)


class Directory(UrlCase):
    usual = f"/tmp/redmutex-url-{os.getuid()}"

    def socket_directory(self) -> str:
        done = subprocess.run(
            ["redmutex", "url-socket"], input=URL, env=environment(None), text=True, capture_output=True, check=True
        )
        return os.path.dirname(done.stdout.split()[1])

    def assert_substitute_is_used(self) -> None:
        directory = self.socket_directory()
        self.assertRegex(directory, rf"^{self.usual}\.\w+$")
        self.assertEqual(os.stat(directory).st_mode & 0o7777, 0o700)
        self.assertEqual((self.socket_directory(), len(daemons())), (directory, 1))
        self.assertEqual(os.listdir(self.usual), [])

    def test_name_that_another_user_has_taken_is_avoided(self) -> None:
        self.require_root()
        os.mkdir(self.usual, 0o700)
        os.chown(self.usual, own_machine.MALLORY, own_machine.MALLORY)
        self.assert_substitute_is_used()

    def test_directory_that_others_can_enter_is_avoided(self) -> None:
        os.mkdir(self.usual)
        os.chmod(self.usual, 0o755)
        self.assert_substitute_is_used()

    def test_cleanup_of_tmp_costs_no_lock(self) -> None:
        holder = self.holder()
        holder.lock("a")
        shutil.rmtree(self.usual)
        self.command("run", "-n", "a", "--", "true", status=1)
        holder.release()
        self.command("run", "-n", "a", "--", "true")

    def test_no_writable_place_is_explained(self) -> None:
        script = 'mount -o remount,bind,ro /tmp; mount -o remount,bind,ro /dev/shm; exec "$@"'
        read_only = ["unshare", "--mount", "sh", "-ec", script, "-"]
        self.assertIn("TMPDIR", self.command("ping", before=read_only, status=69).stderr)
        self.command("ping", before=read_only, TMPDIR="/run/user")
