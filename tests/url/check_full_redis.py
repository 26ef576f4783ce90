# SPDX-License-Identifier: MIT
"""A Redis that has reached `maxmemory` grants no lock, but still records the end of the jobs that are running."""

from __future__ import annotations

import json

from url_case import CONTAINER, PORT, URL, UrlCase

FILL = ["redis-cli", "-p", str(PORT), "CONFIG", "SET", "maxmemory", "1"]


class FullRedis(UrlCase):
    def make_room(self) -> None:
        self.redis.ask("CONFIG", "SET", "maxmemory", "0")

    def test_success_is_not_repeated(self) -> None:
        for announce in ("yes", "no"):
            url = f"{URL}?announce={announce}"
            job = ["run", "-n", "--once", "1h", f"job-{announce}", "--"]
            self.assertEqual(self.command(*job, *FILL, url=url, before=CONTAINER).stderr, "")
            self.make_room()
            self.command(*job, "false", url=url, before=CONTAINER)

    def test_monitoring_sees_the_success(self) -> None:
        self.command("run", "job", "--", *FILL, before=CONTAINER)
        self.assertIn("out of memory", self.command("check", "--max-age", "1h", "job", status=2).stdout)
        log = self.command("log", "--json")
        self.assertEqual([entry["result"] for entry in json.loads(log.stdout)], ["released"])
        self.assertEqual(log.stderr, "")
        self.make_room()
        self.command("check", "--max-age", "1h", "job")

    def test_all_records_expire(self) -> None:
        self.command("run", "--once", "1h", "job", "--", *FILL, before=CONTAINER)
        for key in self.redis.ask("KEYS", "*"):
            self.assertGreater(self.redis.ask("PTTL", key.decode()), 0, key)
