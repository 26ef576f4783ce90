# SPDX-License-Identifier: MIT
"""Any text as a name, from the command to the key in Redis, and over upgrades and crashes."""

import json
import os
import signal
import socket
import subprocess
import unittest

import world

import redmutex

REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
NAMES = [
    "Build and test-refs/heads/main",
    "/var/lib/jenkins/workspace/app@2",
    "user:name@example.org",
    "Büro #1 + 100% a=b",
    "a}b{",
    "$(x) 'y' \"z\" \\",
    "*",
    " ",
    "n" * 255,
    "日" * 85,
]
SECTIONS = """
[defaults]
url = {url}
key = {{name}}
[mutex *]
[mutex cards]
name = Karten für *
slots = 2
"""


def setUpModule() -> None:
    if world.REDIS is None:
        raise unittest.SkipTest("redis-server is not installed")


class Names(unittest.TestCase):
    def setUp(self) -> None:
        self.redis = world.Redis()
        self.addCleanup(self.redis.end)
        self.daemon = world.Daemon("", start=False)
        self.addCleanup(self.daemon.end)
        self.metrics = os.path.join(self.daemon.directory, "metrics")
        self.daemon.configure(SECTIONS.format(url=self.redis.url), f"metrics_listen = {self.metrics}")
        self.daemon.start()

    def redmutex(self, *words: str, status: int = 0) -> str:
        done = subprocess.run(
            [REDMUTEX, *words],
            env={**os.environ, "REDMUTEX_SOCKET": self.daemon.path},
            timeout=world.WAIT_S,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
        )
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def hold(self, name: str) -> str:
        return self.redmutex("acquire", "-n", "--pid", str(os.getpid()), name).split()[-1]

    def held(self) -> list[str]:
        return sorted(one["name"] for one in json.loads(self.redmutex("list", "--json")) if one.get("pid"))

    def test_locks_have_plain_keys_and_outlast_an_upgrade_and_a_crash(self) -> None:
        locks = {name: self.hold(name) for name in NAMES}
        self.assertEqual({name: self.redis.ask("GET", name).decode() for name in NAMES}, locks)
        self.daemon.signal(signal.SIGUSR2)
        self.daemon.until_it_logs("after a pause of")
        self.assertEqual(self.held(), sorted(NAMES))
        self.daemon.kill()
        self.daemon.start()
        world.until("the recovery", lambda: self.held() == sorted(NAMES))
        for name, lock in locks.items():
            self.redmutex("run", "-n", name, "true", status=1)
            self.redmutex("release", name, lock)
            self.redmutex("run", "-n", name, "true")

    def test_python_and_the_command_use_the_same_mutexes(self) -> None:
        with redmutex.Client(self.daemon.path) as client:
            locks = [client.acquire(name, wait=0) for name in NAMES]
            self.assertEqual(self.held(), sorted(NAMES))
            self.assertEqual([info.name for info in client.list("Büro *")], [NAMES[3]])
            for lock in locks:
                self.redmutex("break", lock.name)
                self.assertTrue(lock.lost.wait(world.WAIT_S))
            with self.assertRaises(redmutex.LineTooLong):
                client.acquire("日" * 85, note="n" * 250)

    def test_comma_is_escaped_where_it_separates_names(self) -> None:
        script = 'echo "$REDMUTEX_NAME"; "$0" extend "a\\,b c" >/dev/null && "$0" exists "a\\,b c" && ! "$0" exists a'
        self.assertEqual(self.redmutex("run", "z,a\\,b c", "sh", "-c", script, REDMUTEX), "a\\,b c,z\n")

    def test_command_knows_the_lock_around_it(self) -> None:
        self.redmutex("run", "a b%", REDMUTEX, "run", "--nested", "a b%", "true")
        self.assertIn("deadlock", self.redmutex("run", "a b%", REDMUTEX, "run", "a b%", "true", status=64))

    def test_auxiliary_keys_are_no_names(self) -> None:
        for name in ("{gpu}:fence", "{gpu}:slot:2", "{gpu}"):
            self.assertIn("auxiliary key", self.redmutex("run", name, "true", status=64))

    def test_other_names_are_refused_and_reach_no_terminal(self) -> None:
        for name in ("a\x1b[2J", "a\x9b2J", "a\n", "a\udcff", "n" * 256):
            for command, status in (("info", 64), ("list", 64), ("check", 3)):
                text = self.redmutex(command, name, status=status)
                self.assertIn("1 to 255 bytes of UTF-8", text)
                self.assertTrue(text.rstrip("\n").isprintable(), text)

    def test_line_that_would_be_too_long_is_not_sent(self) -> None:
        text = self.redmutex("run", "--note", "n" * 250, "日" * 85, "true", status=64)
        self.assertIn("use a shorter name or note", text)

    def test_table_keeps_its_columns_and_shows_invisible_characters(self) -> None:
        for name in ("Büro", "right\u202eleft"):
            self.hold(name)
        head, *rows = self.redmutex("list").splitlines()
        for name in ("Büro", "right<U+202E>left"):
            row = next(row for row in rows if row.startswith(name))
            self.assertEqual(row[head.index("STATE") - 1 :][:5], " held")

    def test_section_has_any_name(self) -> None:
        for name in ("Karten für *", "Karten für x", "Karten für x"):
            self.hold(name)
        self.assertEqual(len(json.loads(self.redmutex("info", "--json", "Karten für *"))["taken_slots"]), 1)
        with socket.socket(socket.AF_UNIX) as peer:
            peer.connect(self.metrics)
            peer.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            self.assertIn('{mutex="Karten für *"}', peer.recv(1 << 20, socket.MSG_WAITALL).decode())
