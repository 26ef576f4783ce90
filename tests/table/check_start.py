# SPDX-License-Identifier: MIT
"""How each client chooses a URL, and what its first call does."""

import glob
import os
import shutil
import subprocess

from url_case import CONTAINER, PASSWORD, PORT, URL, WAIT_MS, UrlCase, daemons, for_clients, key_of, url_only, world
from timeouts import default_timeouts
from versions import has_node, need_channel_rules

TLS_PORT = 7002
TLS_URL = f"rediss://app:{PASSWORD}@localhost:{TLS_PORT}"
LOCAL = "[mutex *]\nurl = local:\n"


@for_clients()
@url_only("no other daemon logs in for its first client")
class FirstCall(UrlCase):
    def tls_server(self) -> str:
        """Return the path of its self-signed certificate."""
        if shutil.which("openssl") is None:
            self.skipTest("openssl is not installed")
        certificate = f"{self.redis.directory}/cert.pem"
        key = f"{self.redis.directory}/key.pem"
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost"
        files = ["-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate]
        subprocess.run([*request.split(), *files], check=True, capture_output=True)
        files = ["--tls-cert-file", certificate, "--tls-key-file", key]
        self.redis = self.server(0, "--tls-port", str(TLS_PORT), "--tls-auth-clients", "no", *files)
        return certificate

    def assert_fails(self, url: str, status: int, reason: str) -> None:
        holder = self.holder(url)
        for request in (f"lock a {WAIT_MS}", "ping"):
            self.assertEqual(holder.ask(request), f"error {status}")
        self.assertIn(reason, holder.errors())
        self.assertNotIn(PASSWORD, holder.errors())
        world.until("the end of the daemon", lambda: not daemons())
        self.assertEqual(glob.glob("/tmp/redmutex-url-*/*"), [])

    def test_lock_excludes_a_service_with_the_configuration_of_readme(self) -> None:
        keys = "key = red_mutex_lock:{name}\nhost_timeout_seconds = 60\nannounce = yes"
        service = world.Daemon(f"[defaults]\nurl = {self.redis.url}\n{keys}\n[mutex *]\n")
        holder = self.holder()
        holder.lock("a", 0)
        self.assertLessEqual(self.redis.ask("PTTL", key_of("a")), 65_000)
        self.command("-s", service.path, "run", "-n", "a", "--", "true", status=1)
        self.assertIn('"host":"', self.command("-s", service.path, "info", "--json", "a").stdout)
        holder.release()
        self.command("-s", service.path, "acquire", "--detach", "a")
        self.assertEqual(holder.ask("lock a 0"), "error 1")

    def test_wrong_password_fails_the_first_call(self) -> None:
        self.assert_fails(URL.replace("@", "x@"), 69, "WRONGPASS")
        self.assertLessEqual(int(self.redis.ask("ACL", "LOG")[0][1]), 2, "one login for each call")

    def test_variable_in_the_host_fails_the_first_call(self) -> None:
        self.assert_fails(URL.replace("127.0.0.1", "$REDIS_HOST"), 69, "if that is a variable")

    def test_wrong_database_fails_the_first_call(self) -> None:
        self.assert_fails(f"{URL}/99", 69, "DB index")

    def test_unknown_certificate_fails_the_first_call(self) -> None:
        self.tls_server()
        self.assert_fails(TLS_URL, 69, "certificate")

    def test_certificate_variable_is_part_of_the_url(self) -> None:
        directory, name = os.path.split(self.tls_server())
        self.holder(TLS_URL, cwd=directory, SSL_CERT_FILE=name).lock("a")
        self.assertTrue(self.is_held("a"))
        self.assertEqual(self.holder(TLS_URL).ask("ping"), "error 69")

    def test_a_job_that_sets_certificate_variables_can_nest(self) -> None:
        job = ["redmutex", "run", "a", "env", "SSL_CERT_FILE=/other.pem", "SSL_CERT_DIR=/other"]
        self.holder(before=job).lock("a")
        self.holder(TLS_URL, before=job, SSL_CERT_FILE=self.tls_server()).lock("a")

    def test_invalid_url_is_a_usage_error(self) -> None:
        self.assert_fails(f"{URL}?colour=red", 64, "colour")

    def test_eight_workers_share_one_daemon(self) -> None:
        workers = [self.holder() for _ in range(8)]
        for number, worker in enumerate(workers):
            worker.send(f"lock {number} {WAIT_MS}")
        for worker in workers:
            worker.expect("ok")
        self.assertEqual(len(daemons()), 1)
        self.assertIn(self.redis.ask("CLIENT", "LIST").count(b"user=app"), (1, 2, 3))

    def test_url_comes_before_the_socket_variable(self) -> None:
        self.holder(REDMUTEX_SOCKET=world.Daemon(LOCAL).path).lock("a")
        self.holder(REDMUTEX_SOCKET="user").lock("b")
        self.assertTrue(self.is_held("a") and self.is_held("b"))

    def test_argument_comes_before_the_url_variable(self) -> None:
        self.holder(f"{URL}/1", argument=f"redis://127.0.0.1:{PORT}").lock("a")
        self.assertTrue(self.is_held("a"))

    def test_socket_variable_may_be_a_url(self) -> None:
        self.holder(None, REDMUTEX_SOCKET=URL).lock("a")
        self.assertTrue(self.is_held("a"))

    def test_empty_url_never_gives_a_local_lock(self) -> None:
        self.assertEqual(self.holder("", REDMUTEX_SOCKET=world.Daemon(LOCAL).path).ask("lock a 0"), "error 64")

    def test_forgotten_url_is_the_first_hint(self) -> None:
        hide = "for directory in /run /etc/systemd; do mount -t tmpfs none $directory 2>/dev/null; done"
        holder = self.holder(None, before=["unshare", "--mount", "sh", "-c", f'{hide}; exec "$@"', "-"])
        self.assertEqual(holder.ask("lock a 0"), "error 69")
        self.assertIn("hint: if this host has no system service to start, set REDMUTEX_URL", holder.errors())

    def test_redis_url_is_not_read(self) -> None:
        self.holder(None, REDMUTEX_SOCKET=world.Daemon(LOCAL).path, REDIS_URL=URL).lock("a")
        self.assertFalse(self.is_held("a"))

    def test_eviction_warns_only_the_client_that_starts_the_daemon(self) -> None:
        self.redis.ask("CONFIG", "SET", "maxmemory", "100mb")
        self.redis.ask("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        self.assert_warns_once("volatile-lru")

    def test_missing_pubsub_warns_only_the_client_that_starts_the_daemon(self) -> None:
        need_channel_rules()
        self.redis.ask("ACL", "SETUSER", "app", "resetchannels")
        self.assert_warns_once("Pub/Sub")

    def assert_warns_once(self, text: str) -> None:
        first = self.holder()
        second = self.holder()
        for holder in (first, first, second):
            holder.lock("a")
            holder.release()
        world.until("the warning", first.errors)
        self.assertEqual(first.errors().count(text), 1, first.errors())
        self.assertEqual(second.errors(), "")
        self.assertIn(text, self.command("status").stdout)


class Scheduling(UrlCase):
    def test_daemon_does_not_inherit_the_policy_of_its_first_client(self) -> None:
        self.holder(before=["chrt", "--batch", "0"]).lock("a")
        self.assertEqual([os.sched_getscheduler(pid) for pid in daemons()], [os.SCHED_OTHER])


@default_timeouts
class NoServer(UrlCase):
    def test_first_call_of_each_client_gives_up_if_it_does_not_wait(self) -> None:
        clients = ["command", "c", "c_loop", "python", "aio", *(["node"] if has_node() else [])]
        holders = [self.holder(f"redis://127.0.0.1:{PORT + 1}", client=client) for client in clients]
        for holder in holders:
            holder.send("lock a 0")
        for holder in holders:
            holder.expect("error 69")
            self.assertRegex(holder.errors(), r"^[^\n]*refused\W+hint: .*connect_timeout_ms.*ping --wait")
        world.until("the end of the daemon", lambda: not daemons())

    def test_server_that_never_replies_fails_the_first_call(self) -> None:
        self.redis.ask("CLIENT", "PAUSE", 10 * WAIT_MS)
        self.assertIn(str(PORT), self.command("ping", status=69).stderr)


@for_clients(["command", "c", "c_loop"])
@url_only("memory:// is a URL")
class Memory(UrlCase):
    def test_memory_url_is_refused_with_a_hint(self) -> None:
        holder = self.holder("memory://?slots.a=2")
        self.assertEqual(holder.ask("lock a 0"), "error 64")
        self.assertRegex(holder.errors(), "(?s)memory:// .*--user")


@for_clients(["python", "node"])
@url_only("no other daemon logs in for its first client")
class Init(UrlCase):
    def test_failed_logins_leave_no_zombies(self) -> None:
        holder = self.holder(URL.replace(PASSWORD, "wrong"), before=CONTAINER)
        for _ in range(3):
            self.assertEqual(holder.ask("lock a 0"), "error 69")
        processes = glob.glob(f"/proc/{holder.process.pid}/root/proc/[0-9]*")
        self.assertEqual([os.path.basename(path) for path in processes], ["1"])
