# SPDX-License-Identifier: MIT
"""log_level = debug shows who asked and what they were told, and no secret."""

import os
import re
import signal
import unittest
from urllib.parse import quote

import world
from connection import Connection

LOCAL = "[mutex *]\nurl = local:\n"
DEBUG = "log_level = debug"
SECRET = "hunter2"
NOBODY = 65534


class DebugLog(unittest.TestCase):
    def setUp(self) -> None:
        self.daemon = world.Daemon(LOCAL, f"{DEBUG}\nsocket_mode = 666")
        self.addCleanup(self.daemon.end)
        self.holder = self.connect()
        self.token = self.holder.ok(f"ACQUIRE held note={SECRET}").split()[1]
        self.client = self.connect()

    def connect(self) -> Connection:
        client = Connection(self.daemon.path, skips_events=True)
        self.addCleanup(client.close)
        client.ok("PING")
        return client

    def lines(self) -> list[str]:
        """Return the lines about this process, without their prefix. Numbers in results become N."""
        lines = re.findall(rf"^debug: pid {os.getpid()} fd \d+: (.*)$", self.daemon.log_text(), re.M)
        return [re.sub(r"-> OK .*", lambda result: re.sub(r"=\d+", "=N", result[0]), line) for line in lines]

    def lines_for(self, request: str) -> list[str]:
        n_before = len(self.lines())
        self.client.ask(request)
        return [line for line in self.lines()[n_before:] if line != "disconnected" and "EVENT WARNING" not in line]

    def until_line(self, line: str) -> None:
        world.until(f"{line!r} in the log", lambda: line in self.lines())

    def reload(self, settings: str, sections: str = LOCAL) -> None:
        n_before = self.daemon.log_text().count("reloaded")
        self.daemon.configure(sections, f"{settings}\nsocket_mode = 666")
        self.daemon.signal(signal.SIGHUP)
        self.daemon.until_it_logs("reloaded", n_before + 1)

    def assert_no_secret(self) -> None:
        pieces = [SECRET, *(self.token[start : start + 8] for start in range(len(self.token) - 8))]
        leaks = [line for line in self.daemon.log_text().splitlines() if any(piece in line for piece in pieces)]
        self.assertEqual(leaks, [])

    def test_connection_is_followed_from_start_to_end(self) -> None:
        self.client.ok("QUIT")
        self.assertEqual(self.client.socket.recv(1), b"")
        log = self.daemon.log_text()
        prefix = re.findall(r"^(.*: )QUIT$", log, re.M)[0]
        self.assertEqual(
            re.findall(f"^{prefix}(.*)$", log, re.M)[-6:],
            [f"connected as uid {os.geteuid()}", "PING", "PING -> OK", "QUIT", "QUIT -> OK", "disconnected"],
        )

    def test_each_request_is_logged_with_its_result(self) -> None:
        for request, result in (
            ("ACQUIRE a wait=forever", "ACQUIRE a -> OK ttl=N fence=N"),
            ("@7 ACQUIRE held", "@7 ACQUIRE held -> ERR already_locked"),
            ("EXISTS held", "EXISTS held -> OK true"),
            ("LIST he*", "LIST -> OK 1"),
            ("DAEMON status", "DAEMON -> OK"),
            ("CANCEL 8", "CANCEL -> ERR syntax no pending request with this tag"),
            ("RELEASE held", "RELEASE held -> ERR syntax missing argument"),
            ("ACQUIRE a period=1", "ACQUIRE a -> ERR syntax period= requires once="),
        ):
            with self.subTest(request):
                self.assertEqual(self.lines_for(request), [request, result])

    def test_mistake_is_logged_as_far_as_it_is_understood(self) -> None:
        for request, *expected in (
            ("RELEASE held wrong", "RELEASE held ***", "RELEASE held -> ERR unlock_fail"),
            (
                "ACQUIRE a ttl=500 waitt=5",
                "ACQUIRE a ttl=500 waitt=***",
                "ACQUIRE a -> ERR syntax option not taken here",
            ),
            ("ACQUIRE a renew=1", "ACQUIRE a renew=***", "ACQUIRE a -> ERR syntax renew= takes yes or no"),
            ("ACQUIRE a note=my pin=1", "ACQUIRE a note=*** ***", "ACQUIRE a -> ERR syntax option not taken here"),
            ("@1 LOCK a", "@1 ***", "@1 *** -> ERR unknown_command"),
            ("PING \x1b", "***", "*** -> ERR syntax invalid character at byte 6 (0x1b)"),
            ("x" * 1100, "*** -> ERR line_too_long"),
        ):
            with self.subTest(request[:40]):
                self.assertEqual(self.lines_for(request), expected)

    def test_late_results_name_their_request(self) -> None:
        self.client.say("@1 ACQUIRE held wait=forever\n@2 WAIT held wait=forever\n@3 CANCEL 2\n@1 EXISTS other")
        self.until_line("@2 WAIT held -> ERR cancelled")
        self.until_line("@3 CANCEL -> OK")
        self.until_line("@1 EXISTS other -> ERR syntax this tag is in use by a pending request")
        self.client.say("WAIT held wait=1")  # it has no tag, so it is put back until @1 is answered
        self.holder.close()
        self.until_line("@1 ACQUIRE held -> OK ttl=N fence=N")
        self.until_line("WAIT held -> ERR already_locked")
        self.assertEqual(self.lines().count("WAIT held wait=1"), 1)

    def test_result_for_a_client_that_has_left_is_marked(self) -> None:
        self.client.say("ACQUIRE held wait=forever")
        self.until_line("ACQUIRE held wait=forever")
        self.client.close()
        self.until_line("ACQUIRE held -> ERR cancelled (not sent)")

    def test_loss_is_logged_without_its_token(self) -> None:
        self.client.ok("BREAK held")
        self.until_line("EVENT LOST held broken")
        self.assert_no_secret()

    @unittest.skipUnless(world.REDIS, "redis-server is not installed")
    def test_answers_from_redis_name_the_lock(self) -> None:
        redis = world.Redis()
        self.addCleanup(redis.end)
        keys = f"url = {redis.url}\nshared_history = yes\n"
        self.reload(DEBUG, f"{LOCAL}[mutex far-*]\n{keys}")
        self.assertEqual(self.lines_for("WAIT far-1 wait=forever")[-1], "WAIT far-1 -> OK")
        self.assertEqual(self.lines_for("LOG far-1 hosts=all")[-1], "LOG far-1 -> OK 0")

    @unittest.skipUnless(os.geteuid() == 0, "only root can play another user")
    def test_refused_connection_names_the_limit(self) -> None:
        os.chmod(self.daemon.directory, 0o755)
        self.reload(f"{DEBUG}\nmax_clients = 1")
        with Connection(self.daemon.path, NOBODY) as client:
            client.hear()
        self.assertEqual(self.lines()[-2:], [f"connected as uid {NOBODY}", "refused with ERR limit max_clients"])

    def test_no_secret_is_logged_from_its_proper_place(self) -> None:
        self.holder.ok(f"JOB command={SECRET} dir=/{SECRET}")
        for request in "INFO held", "LIST", "INFO held {}", "EXTEND held {}", "ACQUIRE a parent={}", "RELEASE held {}":
            self.holder.ok(request.format(self.token))
        self.assertIn("ACQUIRE held note=***", self.lines())
        self.assert_no_secret()

    def test_no_secret_is_logged_from_a_wrong_place(self) -> None:
        urls = (f"redis://:{SECRET}@cache", f"redis://cache?password={SECRET}")
        secrets = (self.token, self.token[:-1], self.token[2:], f"held {self.token}", f"held{self.token}", *urls)
        as_name = ("ACQUIRE {}", "RELEASE {} held", "RELEASE {}", "LIST {}", "LOG {}", "CANCEL {}", "@{} PING")
        elsewhere = ("{}", "AUTH {}", "DAEMON {}", "RELEASE held {}x", "ACQUIRE a {}", "ACQUIRE a {}=1")
        as_value = ("ttl={}", "ttl=50 ttl={}", "nose={}", "note=a {}", "note= {}", 'note="a "{}"', "note=\t{}")
        for secret in secrets:
            for form in as_name:
                self.client.ask_all([form.format(secret), form.format(quote(secret, safe=""))])
        for secret in (*secrets, SECRET):
            self.client.ask_all([form.format(secret) for form in elsewhere])
            self.client.ask_all([f"ACQUIRE a {form.format(secret)}" for form in as_value])
        self.assertIn("ACQUIRE redis://:***@cache", self.lines())
        self.assert_no_secret()

    def test_name_stays_one_word_of_text(self) -> None:
        for name in "%25s%25n", "a%20->%20OK", "%C3%A4%E2%80%AE", "0123abcd" * 8, "%C3%A4" * 127:
            with self.subTest(name[:40]):
                self.assertEqual(self.lines_for(f"EXISTS {name}"), [f"EXISTS {name}", f"EXISTS {name} -> OK false"])
        self.client.ok("ACQUIRE pid%201%20fd%209")
        self.assertNotIn("pid 1 fd 9: free", self.daemon.log_text())

    def test_reload_turns_it_off_and_on(self) -> None:
        self.reload("log_level = info")
        log = self.daemon.log_text()
        self.client.say("@1 WAIT held wait=forever")
        self.client.ask("@2 PING")
        self.connect().ask("ACQUIRE a")
        self.assertEqual(self.daemon.log_text(), log)
        self.reload(DEBUG)
        self.holder.close()
        self.until_line("@1 WAIT held -> OK")

    def test_result_names_its_request_after_an_upgrade(self) -> None:
        self.client.say("WAIT held wait=forever")
        self.until_line("WAIT held wait=forever")

        def is_upgraded() -> bool:
            self.holder.ok("STATS")
            return "redmutexd_upgrades_total 1" in self.holder.items

        self.daemon.signal(signal.SIGUSR2)
        world.until("the upgrade", is_upgraded)
        self.holder.close()
        self.until_line("WAIT held -> OK")
