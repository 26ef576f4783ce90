# SPDX-License-Identifier: MIT
"""Every screen says where a lock is kept, and why its store fails."""

import json
import os
import shutil
import signal
import socket
import subprocess
import unittest
from typing import Any

import terminal
import world
from timeouts import default_timeouts

REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
ALICE = 4001
needs_root = unittest.skipUnless(os.geteuid() == 0, "needs root")


class Case(unittest.TestCase):
    def start_daemon(self, sections: str, settings: str = "") -> world.Daemon:
        self.daemon = world.Daemon(sections, settings)
        self.addCleanup(self.daemon.end)
        return self.daemon

    def start_redis(self, *arguments: str) -> world.Redis:
        if not world.REDIS:
            self.skipTest("redis-server is not installed")
        redis = world.Redis("--appendonly", "yes", *arguments)
        self.addCleanup(redis.end)
        return redis

    def start(self, *words: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [REDMUTEX, *words],
            env={"PATH": os.defpath, "REDMUTEX_SOCKET": self.daemon.path},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def says(self, *words: str, status: int = 0) -> str:
        process = self.start(*words)
        out = process.communicate(timeout=world.WAIT_S)[0]
        self.assertEqual(process.returncode, status, out)
        return out

    def json(self, *words: str) -> Any:
        return json.loads(self.says(*words, "--json"))


class Status(Case):
    def test_status_shows_each_section_with_store_key_and_state(self) -> None:
        redis = self.start_redis("--maxmemory", "64mb", "--maxmemory-policy", "volatile-lru")
        daemon = self.start_daemon(
            f"[mutex gpu]\nurl = local:\n[mutex *]\nurl = {redis.url}\n" "[mutex backup]\nurl = unix:///nonexistent\n"
        )
        self.says("acquire", "--detach", "gpu")
        self.says("run", "-n", "--keep", "10m", "gpu", "true", status=1)
        assert daemon.process
        self.assertRegex(
            self.says("status"),
            (
                rf"^redmutexd \S+, pid {daemon.process.pid}, running for \w+\n"
                rf" +Socket: {daemon.path}\nConfiguration: {daemon.ini}\n"
                r" +Locks: 1 held, 0 waiting, 1 kept position\n\n"
                r"LOCKS +STORE +KEY +STATE\n"
                r"gpu +local: +this host only\n"
                rf"\* +{redis.url} +red_mutex_lock:{{name}} +connected, [\d.]+ ms\n"
                r"backup +unix:///nonexistent +red_mutex_lock +failing: .*No such file.*\n\n"
                rf"warning: {redis.url}.*volatile-lru"
            ),
        )
        status = self.json("status")
        self.assertEqual(
            [(section["name"], section.get("key"), section["state"]) for section in status["sections"]],
            [
                ("gpu", None, "local"),
                ("*", "red_mutex_lock:{name}", "connected"),
                ("backup", "red_mutex_lock", "failing"),
            ],
        )
        self.assertEqual((status["config"], status["held"], status["waiting"], status["kept"]), (daemon.ini, 1, 0, 1))
        self.assertIn("volatile-lru", status["warnings"][0])

    def test_warnings_keep_their_order_if_the_store_connects_late(self) -> None:
        redis = self.start_redis("--maxmemory", "64mb", "--maxmemory-policy", "volatile-lru")
        assert redis.process
        with world.paused(redis.process.pid):
            self.start_daemon(f"[mutex *]\nurl = {redis.url}\n")
            early = self.start("status", "--json")
            world.until("the test of the store", lambda: self.json("stats")['redmutexd_requests_total{verb="INFO"}'])
        warnings = json.loads(early.communicate(timeout=world.WAIT_S)[0])["warnings"]
        self.assertEqual(len(warnings), 2, warnings)
        self.assertEqual(warnings, self.json("status")["warnings"])

    def test_a_server_that_hangs_is_failing(self) -> None:
        redis = self.start_redis()
        self.start_daemon(f"[mutex *]\nurl = {redis.url}\ncommand_timeout_ms = 200\n")
        world.until("the connection", lambda: self.json("status")["sections"][0]["state"] == "connected")
        redis.signal(signal.SIGSTOP)
        self.assertEqual(self.json("status")["sections"][0]["state"], "failing")

    def test_status_warns_of_a_failed_reload(self) -> None:
        daemon = self.start_daemon("[mutex *]\nurl = local:\n")
        self.assertEqual(self.json("status")["warnings"], [])
        daemon.configure("[mutex *]\nulr = local:\n")
        daemon.signal(signal.SIGHUP)
        daemon.until_it_logs("reload failed")
        self.assertIn("did you mean url?", daemon.log_text())
        self.assertIn("reload failed", self.json("status")["warnings"][0])
        self.assertIn("\nhint: see 'sudo redmutexd -t'\n", self.says("status"))

    def test_status_counts_the_sections_that_it_omits(self) -> None:
        self.start_daemon("".join(f"[mutex m{n}-*]\nurl = local:\n" for n in range(203)))
        self.assertRegex(self.says("status"), r"\nm199-\* .*\nand 3 more\n$")

    def test_dead_daemon_gives_3_without_suggesting_local_locks(self) -> None:
        self.start_daemon("[mutex *]\nurl = local:\n").kill()
        self.assertIn("\nhint: see 'systemctl status redmutexd'\n", self.says("status", status=3))
        self.assertNotIn("--user", self.says("run", "deploy", "true", status=69))

    @needs_root
    def test_users_see_only_their_sections(self) -> None:
        daemon = self.start_daemon(
            "[mutex open]\nurl = local:\n[mutex secret]\nurl = unix:///secret\n" "allow_users = no-such-secret-user\n",
            "socket_mode = 0666",
        )
        os.chmod(daemon.directory, 0o755)
        self.assertIn("no-such-secret-user", self.says("status"))
        program = shutil.copy(REDMUTEX, daemon.directory)
        seen = subprocess.check_output([program, "-s", daemon.path, "status"], user=ALICE, text=True)
        self.assertIn("open", seen)
        self.assertNotIn("secret", seen)

    @needs_root
    def test_a_group_without_a_name_needs_group_add(self) -> None:
        daemon = self.start_daemon("[mutex *]\nurl = local:\n", "socket_mode = 0660")
        os.chmod(daemon.directory, 0o755)
        os.chown(daemon.path, 0, 54321)
        program = shutil.copy(REDMUTEX, daemon.directory)
        done = subprocess.run([program, "-s", daemon.path, "ping"], user=ALICE, capture_output=True, text=True)
        self.assertIn("--group-add 54321\n", done.stderr)

    @needs_root
    def test_a_group_outside_the_user_namespace_needs_supplementary_groups(self) -> None:
        private_users = ["unshare", "--map-current-user"]
        world.need_sandbox(private_users, user=ALICE)
        daemon = self.start_daemon("[mutex *]\nurl = local:\n", "socket_mode = 0660")
        os.chmod(daemon.directory, 0o755)
        ping = [shutil.copy(REDMUTEX, daemon.directory), "-s", daemon.path, "ping"]

        def errors_of(argv: list[str], *groups: int) -> str:
            return subprocess.run(argv, user=ALICE, extra_groups=groups, capture_output=True, text=True).stderr

        os.chown(daemon.path, 0, 54321)
        self.assertIn("SupplementaryGroups=redmutex\n", errors_of(private_users + ping))
        self.assertEqual(errors_of(private_users + ping, 54321), "")


class Locks(Case):
    def test_info_names_store_and_key_and_an_empty_list_its_scope(self) -> None:
        redis = self.start_redis()
        self.start_daemon(f"[mutex gpu]\nurl = local:\n[mutex *]\nurl = {redis.url}\n")
        self.assertEqual(self.says("list"), "No locks are held on this host.\n")
        self.assertEqual(self.says("list", "--all-hosts"), "No locks are held.\n")
        self.assertEqual(self.says("info", "gpu"), "gpu: free\n     Store: local: (this host only)\n")
        for _ in "free", "held":
            self.assertIn(f"Store: {redis.url}\n       Key: red_mutex_lock:deploy\n", self.says("info", "deploy"))
            self.start("acquire", "-n", "--detach", "deploy").wait(world.WAIT_S)

    def test_a_failing_store_gives_its_reason_everywhere(self) -> None:
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            url = f"redis://127.0.0.1:{closed.getsockname()[1]}"
            self.start_daemon(f"[mutex *]\nurl = {url}\n")
            reason = f"(?i)cannot use {url}: .*connection refused"
            self.assertRegex(self.says("info", "a"), reason)
            self.assertRegex(self.says("check", "a", status=2), reason)
            waiter = self.start("run", "a", "true")
            assert waiter.stdout
            self.assertRegex(waiter.stdout.readline(), reason)

    def test_a_wrong_password_has_a_hint_and_is_not_shown(self) -> None:
        redis = self.start_redis()
        redis.ask("CONFIG", "SET", "requirepass", "right")
        self.start_daemon(f"[mutex *]\nurl = unix://:hunter2@{redis.path}\n")
        for words, status in (("status",), 0), (("info", "a"), 0), (("run", "a", "true"), 69):
            said = self.says(*words, status=status)
            self.assertRegex(said, r"WRONGPASS.*\n+ *[Hh]int: .*password_file")
            self.assertNotIn("hunter2", said)
        self.assertIn("WRONGPASS", self.says("check", "a", status=2))

    @default_timeouts
    def test_a_held_lock_has_a_failure_while_it_cannot_be_renewed(self) -> None:
        redis = self.start_redis()
        self.start_daemon(f"[mutex *]\nurl = {redis.url}\nexpiration_in_seconds = 600\n")
        self.says("acquire", "--detach", "a")
        self.assertNotIn("failure", self.json("info", "a"))
        redis.signal(signal.SIGSTOP)
        # An EXISTS makes the daemon compare the lock with the store, as a renewal does.
        failure = world.until("the failure", lambda: self.json("exists", "a") and self.json("info", "a").get("failure"))
        self.assertIn(redis.url, failure)
        self.says("check", "a", status=2)
        redis.signal(signal.SIGCONT)
        world.until("the end of the failure", lambda: "failure" not in self.json("info", "a"))


class Configuration(Case):
    def check(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([world.DAEMON, "-t", *words], capture_output=True, text=True, timeout=world.WAIT_S)

    def test_the_check_names_the_stores_on_a_terminal_only(self) -> None:
        daemon = self.start_daemon(
            "[mutex a]\nurl = local:\n[mutex *]\nurl = unix://:hunter2@/x\n" "[mutex b-*]\nurl = local:\n"
        )
        os.chmod(daemon.ini, 0o600)
        done = self.check("-c", daemon.ini)
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))
        screen = terminal.Terminal(world.DAEMON, "-t", "-c", daemon.ini)
        self.addCleanup(screen.end)
        summary = r"3 sections; stores local:, unix://:\*\*\*@/x"
        screen.see(f"{daemon.ini} is valid: {summary}")
        daemon.until_it_logs("3 sections")
        self.assertRegex(daemon.log_text(), f"using {daemon.ini}: {summary}")

    def test_the_default_key_of_an_exact_name_gets_a_note(self) -> None:
        daemon = self.start_daemon("[mutex deploy]\nurl = unix:///x\n")
        note = "the key of 'deploy' is red_mutex_lock, .* red_mutex_lock:deploy"
        done = self.check("--strict", "-c", daemon.ini)
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stderr, f": note: {note}")
        daemon.until_it_logs("the key of 'deploy'")
        daemon.configure("[mutex deploy]\nurl = unix:///x\nkey = red_mutex_lock\n")
        self.assertEqual(self.check("-c", daemon.ini).stderr, "")

    @needs_root
    def test_a_file_in_the_other_usual_place_is_reported(self) -> None:
        self.daemon = daemon = world.Daemon("[mutex *]\nurl = local:\n", start=False)
        self.addCleanup(daemon.end)
        # In its own mount namespace, both directories have the file.
        setup = (
            f"mount -t tmpfs none /etc && mount -t tmpfs none /usr/local && mkdir /usr/local/etc && "
            f'cp {daemon.ini} /etc/redmutexd.ini && cp {daemon.ini} /usr/local/etc/redmutexd.ini && exec "$@"'
        )
        inside = ["unshare", "--mount", "sh", "-c", setup, "sh", world.DAEMON]
        if subprocess.call([*inside, "--version"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) != 0:
            self.skipTest("cannot mount")
        unread = "/etc/redmutexd.ini exists, but is not read"
        named = subprocess.check_output([*inside, "-t", "-c", "/etc/redmutexd.ini"], stderr=subprocess.STDOUT)
        self.assertEqual(named, b"")
        checked = subprocess.run([*inside, "-t", "--strict"], capture_output=True, text=True, timeout=world.WAIT_S)
        self.assertIn(unread, checked.stderr)
        daemon.process = world.spawn([*inside, "-c", "/usr/local/etc/redmutexd.ini"], daemon.log)
        daemon.until_it_logs(unread)
        self.assertEqual(self.json("status")["warnings"], [unread])
