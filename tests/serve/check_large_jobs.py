# SPDX-License-Identifier: MIT
"""What the jobs of bench/stalls cost, in commands and bytes."""

import re
import unittest
from pathlib import Path

import world
from connection import Connection

N_OTHER_KEYS = 20_000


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


class Scans(Case):
    def names_on_all_hosts(self, sections: str, names: list[str]) -> list[str]:
        """One daemon takes the locks, and another lists them."""
        holder, observer = self.connect(self.daemon(sections)), self.connect(self.daemon(sections))
        for name in names:
            holder.ok(f"ACQUIRE {name} ttl=600000")
        self.redis.ask("EVAL", f"for i = 1, {N_OTHER_KEYS} do redis.call('SET', 'session:' .. i, '') end", 0)
        self.redis.ask("CONFIG", "RESETSTAT")
        self.redis.ask("CONFIG", "SET", "slowlog-max-len", 1000)
        self.redis.ask("CONFIG", "SET", "slowlog-log-slower-than", 0)
        observer.ok("LIST * hosts=all")
        return [item.split()[0] for item in observer.items if not re.search(" (family|slot)=", item)]

    def assert_one_scan_finds(self, sections: str, names: list[str]) -> None:
        self.assertCountEqual(self.names_on_all_hosts(sections, names), names)
        info = self.redis.ask("INFO", "stats").decode()
        commands = [entry[3][:2] for entry in self.redis.ask("SLOWLOG", "GET", 1000)]
        self.assertEqual(commands.count([b"SCAN", b"0"]), 1)
        # The application's keys stay in Redis.
        self.assertLess(int(re.findall(r"total_net_output_bytes:(\d+)", info)[0]), N_OTHER_KEYS)

    def test_families_share_a_scan(self) -> None:
        self.assert_one_scan_finds("".join(f"[mutex f{i}-*]\n" for i in range(10)), [f"f{i}-x" for i in range(10)])

    def test_family_of_all_names_shares_the_scan(self) -> None:
        self.assert_one_scan_finds("[mutex a-*]\n[mutex *]\n[mutex gpu-*]\nslots = 2\n", ["a-x", "other", "gpu-x"])

    def test_families_with_different_keys_share_a_scan(self) -> None:
        keys = ["app:{name}", "ops:jobs:{name}:lock", "{tag}:{name}", "café:{name}", "x{name}:{name}"]
        sections = "".join(f"[mutex f{i}-*]\nkey = {key}\n" for i, key in enumerate(keys))
        self.assert_one_scan_finds(sections, [f"f{i}-x" for i in range(len(keys))])

    def test_keys_may_have_the_special_characters_of_patterns(self) -> None:
        sections = "".join(f"[mutex f{i}-*]\nkey = k?[{byte}{byte}:{{name}}\n" for i, byte in enumerate("^-]\\[?az"))
        self.assert_one_scan_finds(sections, [f"f{i}-x" for i in range(8)])

    def test_each_store_is_scanned(self) -> None:
        other = world.Redis()
        sections = f"[mutex a-*]\n[mutex b-*]\nurl = {other.url}\n[mutex c-*]\n[mutex d-*]\nurl = {other.url}\n"
        self.assert_one_scan_finds(sections, ["a-x", "b-x", "c-x", "d-x"])

    def test_family_is_scanned_although_another_has_the_key_of_its_pattern(self) -> None:
        self.assert_one_scan_finds("[mutex a*]\nkey = lock:x{name}\n[mutex xa*]\n[mutex b*]\n", ["b1"])


class Histories(Case):
    def test_many_histories_are_read_a_few_at_a_time(self) -> None:
        n_histories = 500
        section = "[mutex f{0}-*]\nkey = team{1}:{{name}}\nshared_history = yes\n"
        daemon = self.daemon("".join(section.format(i, i // 2) for i in range(2 * n_histories)))
        client, observer = self.connect(daemon), self.connect(daemon)
        names = [f"f{i}-x" for i in range(0, 2 * n_histories, 99)]
        for name in names:
            client.ok(f"RELEASE {name} " + client.ok(f"ACQUIRE {name} job=yes").split()[1])
        client.ok("LOG * hosts=all")  # writes what is left of the entries

        def n_commands() -> int:
            observer.ok("STATS")
            return int(re.findall(r"redmutexd_store_commands_total\S* (\d+)", " ".join(observer.items))[0])

        before = n_commands()
        with world.paused(self.redis.process.pid):
            client.say("LOG * hosts=all")
            world.until("the first reads", lambda: n_commands() > before)
            self.assertLess(n_commands() - before, 100)
        self.assertEqual(client.reply(), f"OK {len(names)}")
        self.assertCountEqual([item.split()[0] for item in client.items], names)
        self.assertAlmostEqual(n_commands() - before, 2 * n_histories, delta=20)
