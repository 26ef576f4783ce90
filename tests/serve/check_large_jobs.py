# SPDX-License-Identifier: MIT
"""What the jobs of bench/stalls cost, in commands and bytes."""

import re
import unittest
from pathlib import Path

import world
from connection import Connection


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.redis = world.Redis()

    def daemon(self, sections: str, start: bool = True) -> world.Daemon:
        return world.Daemon(f"[defaults]\nurl = {self.redis.url}\nkey = lock:{{name}}\n{sections}", start=start)

    def connect(self, daemon: world.Daemon) -> Connection:
        client = Connection(daemon.path, skips_events=True)
        self.addCleanup(client.close)
        return client


class Corrections(Case):
    N_LOCKS = 50

    def setUp(self) -> None:
        super().setUp()
        self.service = self.daemon("[mutex *]\n", start=False)
        self.file = Path(f"{self.service.path}.held.history")

    def release_after_a_flush(self, names: list[str]) -> None:
        client = self.connect(self.service)
        client.ok("JOB command=work")
        tokens = [client.ok(f"ACQUIRE {name} ttl=600000").split()[1] for name in names]
        self.redis.ask("FLUSHALL")
        for name, token in zip(names, tokens):
            client.ask(f"RELEASE {name} {token}")

    def log(self) -> list[str]:
        client = self.connect(self.service)
        client.ok("LOG *")
        return client.items

    def test_correction_appends_to_a_full_history(self) -> None:
        line = "ITEM old-{:05} start=1800000000000 uid=0 pid=1 waited=0 held=1000 result=released\n"
        before = "".join(line.format(i) for i in range((1 << 20) // len(line)))
        self.file.touch(0o600)
        self.file.write_text(before, encoding="ascii")
        self.service.start()
        with self.file.open(encoding="ascii") as file:  # a rewrite would replace it
            self.release_after_a_flush([f"m{i}" for i in range(self.N_LOCKS)])
            self.assertEqual(self.service.stop(), 0)
            added = file.read().removeprefix(before)
        self.assertEqual(added.count("result=replaced"), self.N_LOCKS)
        self.assertLess(len(added), 1000 * self.N_LOCKS)

    def test_restart_shows_only_the_corrected_entries(self) -> None:
        self.service.start()
        client = self.connect(self.service)
        client.ok("JOB command=work")
        client.ok("RELEASE a " + client.ok("ACQUIRE a").split()[1])
        self.release_after_a_flush(["a", "b"])
        before = self.log()
        results = [re.findall(r"^(\w) .*result=(\w+) .*command=work", item)[0] for item in before]
        self.assertCountEqual(results, [("a", "released"), ("a", "replaced"), ("b", "replaced")])
        for _ in range(2):
            self.assertEqual(self.service.stop(), 0)
            self.service.start()
            self.assertEqual(self.log(), before)
