# SPDX-License-Identifier: MIT
"""A job that gives up has an entry in its host's history."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from once_case import host, upgrade
from once_per_case import OncePerCase
from connection import Connection

BUSY = "the lock was busy"


class NotRun(OncePerCase):
    def log(self, daemon: Any) -> list[dict[str, Any]]:
        return list(json.loads(self.at(daemon, "log", "--json", "a").stdout))

    def refusals(self, daemon: Any) -> list[tuple[str, int]]:
        return [(entry["cause"], entry["tries"]) for entry in self.log(daemon) if entry["result"] == "not_run"]

    def try_job(self, daemon: Any, status: int = 1) -> None:
        self.at(daemon, "run", "-n", "a", "--", "true", status=status)

    def hold(self, daemon: Any) -> Connection:
        holder = Connection(daemon.path)
        self.addCleanup(holder.close)
        holder.ok("ACQUIRE a")
        return holder

    def test_busy_lock_is_shown_with_the_call(self) -> None:
        daemon = host()
        self.hold(host())
        self.at(daemon, "run", "-w", "0.1", "a", "--", "echo", "hello", status=1)
        [entry] = self.log(daemon)
        self.assertEqual((entry["result"], entry["cause"], entry["command"]), ("not_run", BUSY, "echo hello"))
        self.assertGreater(entry["waited_ms"], 0)
        self.assertNotIn("held_ms", entry)
        self.assertRegex(self.at(daemon, "log", "a").stdout, rf"not run +echo hello .* {BUSY}\n")

    def test_repeats_are_counted_across_a_restart_and_an_upgrade(self) -> None:
        daemon = host()
        self.hold(host())
        self.try_job(daemon)
        [first] = self.log(daemon)
        self.try_job(daemon)
        daemon.stop()
        daemon.start()
        self.try_job(daemon)
        upgrade(daemon)
        self.try_job(daemon)
        [last] = self.log(daemon)
        self.assertEqual((last["tries"], last["first_ms"]), (4, first["start_ms"]))
        self.assertGreater(last["start_ms"], first["start_ms"])
        self.assertIn(f"{BUSY} (4 tries since ", self.at(daemon, "log", "a").stdout)

    def test_a_try_each_minute_for_a_week_evicts_nothing(self) -> None:
        daemon = host("local:")
        self.at(daemon, "run", "a", "--", "false", status=1)
        self.hold(daemon)
        n_tries = 7 * 24 * 60
        with Connection(daemon.path) as job:
            job.ok(f"JOB command={'c' * 400}")
            for _ in range(n_tries):
                job.ask("ACQUIRE a job=yes")
        daemon.stop()
        self.assertLess(sum(path.stat().st_size for path in Path(daemon.directory).glob("*.history")), 2 << 20)
        daemon.start()
        self.assertEqual(self.log(daemon)[0]["status"], 1)
        self.assertEqual(self.refusals(daemon), [(BUSY, n_tries)])

    def test_a_run_separates_two_series_of_tries(self) -> None:
        daemon = host("local:")
        for _ in range(2):
            with self.hold(daemon):
                self.try_job(daemon)
                self.try_job(daemon)
            self.at(daemon, "run", "a", "--", "true")
        self.assertEqual(self.refusals(daemon), [(BUSY, 2), (BUSY, 2)])

    def test_unavailable_store_is_a_cause_of_its_own(self) -> None:
        daemon = host()
        self.hold(host())
        self.try_job(daemon)
        self.redis.kill()
        self.try_job(daemon, status=69)
        self.at(daemon, "run", "-w", "0.1", "a", "--", "true", status=69)
        self.assertEqual(self.refusals(daemon), [(BUSY, 1), ("the store was unavailable", 2)])

    def test_drained_host_is_a_cause_of_its_own(self) -> None:
        daemon = host()
        self.at(daemon, "drain")
        self.try_job(daemon, status=75)
        self.at(daemon, "run", "-w", "0.1", "a", "--", "true", status=75)
        self.assertEqual(self.refusals(daemon), [("the host was drained", 2)])

    def test_info_names_the_last_job_that_ran(self) -> None:
        daemon = host("local:")
        self.at(daemon, "run", "--hold", "1h", "a", "--", "true")
        self.try_job(daemon)
        self.assertEqual(self.refusals(daemon), [(BUSY, 1)])
        self.assertEqual(json.loads(self.at(daemon, "info", "--json", "a").stdout)["last_job"]["status"], 0)
        self.assertIn("exit 0", self.at(daemon, "info", "a").stdout)

    def test_only_a_client_that_asks_gets_refusals(self) -> None:
        daemon = host("local:")
        self.at(daemon, "run", "--hold", "1h", "a", "--", "true")
        self.try_job(daemon)
        with Connection(daemon.path) as client:
            self.assertEqual((client.ok("LOG a"), client.ok("LOG a refusals=yes")), ("OK 1", "OK 2"))

    def test_skipped_calls_and_tries_of_libraries_have_no_entry(self) -> None:
        daemon = host()
        self.at(host(), "run", "--once", "1h", "a", "--", "true")
        self.at(daemon, "run", "--once", "1h", "a", "--", "false")
        with Connection(daemon.path) as library:
            self.assertRegex(library.ask("ACQUIRE a"), "^ERR already_locked")
        self.assertEqual(self.log(daemon), [])

    def test_try_that_outwaits_the_last_periods_mark_has_no_entry(self) -> None:
        daemon = self.host("local:")  # in Redis, the mark would expire while the clock stands still
        self.clock.stop()
        self.begin_at("2037-01-05 03:00:10")
        self.assert_runs(self.job(daemon, skew=-2))
        self.advance_to("2037-01-06 03:00")
        job = self.job(daemon, "-n")
        self.await_waiters(daemon, 1)
        self.advance(2.01)
        self.assert_runs(job)
        self.assertEqual([entry["result"] for entry in self.log(daemon)], ["released", "released"])
