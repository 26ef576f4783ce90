# SPDX-License-Identifier: MIT
"""The metrics of jobs: which names have them, what they say, and what they survive."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from jobs_case import JobsCase
from once_case import crash, upgrade
from once_per_case import unix_ns
from url_case import URL, key_of, own_machine, world
from connection import Connection
import releases

JOBS_MAX = 500
TICKS = "1000,2000,3000"


def unix_s(date: str) -> int:
    return unix_ns(date) // 10**9


def own_section(name: str, more: str = "") -> str:
    return f"[mutex {name}]\nurl = {URL}\nkey = {key_of('{name}')}\n{more}\n"


class JobMetrics(JobsCase):
    def times(self, daemon: Any, name: str = "a") -> dict[str, float]:
        pattern = rf'redmutexd_job_(\w+)_timestamp_seconds{{mutex="{name}",'
        return {found[1]: value for key, value in self.scrape(daemon).items() if (found := re.match(pattern, key))}

    def names(self, daemon: Any) -> set[str]:
        return set(re.findall(r'(?m)^redmutexd_job_\w+{mutex="(.*)",scope=', self.page(daemon)))

    def assert_about(self, time_s: float, date: str) -> None:
        self.assertAlmostEqual(time_s, unix_s(date), delta=world.WAIT_S)

    def test_job_shows_its_start_its_results_and_its_period(self) -> None:
        daemon = self.host()
        job = self.job(daemon)
        job.expect("started")
        self.advance_to("2037-01-05 03:20")
        times = self.times(daemon)
        self.assert_about(times.pop("running_since"), "2037-01-05 03:00")
        start_s, end_s = unix_s("2037-01-05 03:00"), unix_s("2037-01-05 04:00")
        self.assertEqual((times.pop("warning"), times.pop("critical")), (end_s + 1800, end_s + 1800))
        self.assertEqual(
            times,
            {"last_success": 0, "last_failure": 0, "period_start": start_s, "period_end": end_s, "deadline": end_s},
        )
        self.finish(job, 3)
        self.advance_to("2037-01-05 03:40")
        self.run_job(daemon)
        times = self.times(daemon)
        self.assert_about(times["last_failure"], "2037-01-05 03:20")
        self.assert_about(times["last_success"], "2037-01-05 03:40")
        self.assertEqual((times["running_since"], times["deadline"]), (0, unix_s("2037-01-05 05:00")))

    def test_deadline_follows_the_schedule_and_its_time_zone(self) -> None:
        for self.period, called, deadline in (
            ("0 3 * * 1-5", "2037-01-08 03:00", "2037-01-12 03:00"),  # Friday's period includes the weekend
            ("0 3 * * 1-5", "2037-01-09 03:00", "2037-01-13 03:00"),
            ("0 3 * * *", "2037-03-28 03:00", "2037-03-30 03:00+02:00"),  # summer time begins
            ("month", "2038-01-01 00:00", "2038-03-01 00:00"),
            ("0 0 1 1 *", "2039-01-01 00:00", "2041-01-01 00:00"),
        ):
            with self.subTest(called):
                self.begin_at(called)
                daemon = self.host("local:")
                self.run_job(daemon)
                self.advance(600)
                self.assertEqual(self.times(daemon)["deadline"], unix_s(deadline))

    def test_shorter_schedule_brings_the_deadline_forward(self) -> None:
        daemon = self.host("local:")
        self.period = "month"
        self.run_job(daemon)
        self.at(daemon, "break", "a")
        self.period = "hour"
        self.run_job(daemon, 1)
        self.advance(600)
        self.assertEqual(self.times(daemon)["deadline"], unix_s("2037-01-05 04:00"))

    def test_metrics_survive_a_restart_a_crash_an_upgrade_and_a_reboot(self) -> None:
        daemon = self.host()
        self.run_job(daemon, 1)
        self.run_job(daemon)
        self.at(daemon, "forget", "a")
        self.advance(600)
        expected = self.times(daemon)
        self.assertEqual(len(expected), 7)
        history = Path(f"{daemon.path}.held.history")

        def reboot(daemon: Any) -> None:
            daemon.stop()
            history.with_suffix("").unlink(missing_ok=True)
            daemon.start()

        def compact(daemon: Any) -> None:
            daemon.stop()
            history.write_text(history.read_text() + "ITEM cut")
            daemon.start()

        for event in upgrade, crash, compact, reboot:
            event(daemon)
            self.assertEqual(self.times(daemon), expected, event.__name__)
        self.assertEqual(history.read_text().count("JOB a "), 1)

    def test_running_job_is_followed_across_a_crash(self) -> None:
        daemon = self.host()
        job = self.job(daemon)
        job.expect("started")
        self.advance_to("2037-01-05 03:20")
        upgrade(daemon)
        crash(daemon)
        self.assert_about(self.times(daemon)["running_since"], "2037-01-05 03:00")
        self.finish(job)
        world.until("the success", lambda: self.times(daemon)["deadline"] == unix_s("2037-01-05 05:00"))

    def test_loss_that_the_release_finds_is_no_success(self) -> None:
        daemon = self.host(settings="listen_for_loss = no")
        job = self.job(daemon)
        job.expect("started")
        self.advance(600)
        self.redis.ask("SET", key_of("a"), "another")
        job.send("0")
        self.assert_exits(job, 76)
        times = self.times(daemon)
        self.assertEqual((times["last_success"], times["deadline"]), (0, unix_s("2037-01-05 04:00")))
        self.assertGreater(times["last_failure"], 0)

    def test_only_schedules_and_own_sections_make_series(self) -> None:
        daemon = self.host(settings=own_section("deploy") + own_section("exec"))
        self.at(daemon, "run", "order-4711", "--", "true")
        self.at(daemon, "run", "--once", "1h", "order-4712", "--", "true")
        self.at(daemon, "run", "deploy", "-c", f"redmutex -s {daemon.path} run --nested deploy true; false", status=1)
        self.at(daemon, "run", "-F", "exec", "--", "true")
        self.assertEqual(self.names(daemon), {"deploy", "exec"})
        self.assertEqual({key for key, value in self.times(daemon, "deploy").items() if value}, {"last_failure"})
        world.until("the end of -F", lambda: self.times(daemon, "exec")["running_since"] == 0)
        self.assertEqual(self.times(daemon, "exec")["last_failure"], 0)

    def test_name_stays_text_in_its_label(self) -> None:
        daemon = self.host()
        self.at(daemon, "run", "--once-per", "day", 'Bücher "x"} 1 \\n', "--", "true")
        self.assertEqual(self.names(daemon), {r"Bücher \"x\"} 1 \\n"})
        if promtool := shutil.which("promtool"):
            subprocess.run([promtool, "check", "metrics"], input=self.page(daemon), text=True, check=True)

    def test_restricted_name_is_shown_only_if_the_file_has_it(self) -> None:
        restricted = "allow_users = 4001"
        daemon = self.host(settings=own_section("secret-*") + own_section("payroll", restricted))
        for name in "secret-merger", "payroll":
            self.at(daemon, "run", "--once-per", "day", name, "--", "true")
        self.assertEqual(self.names(daemon), {"secret-merger", "payroll"})
        self.configure(daemon, settings=own_section("secret-*", restricted) + own_section("payroll", restricted))
        daemon.signal(signal.SIGHUP)
        daemon.until_it_logs("reloaded")
        self.assertEqual(self.names(daemon), {"payroll"})
        self.assertNotIn("merger", self.page(daemon))
        self.assertIn("payroll", self.at(daemon, "stats").stdout)
        self.require_root()
        with Connection(daemon.path, 4002) as stranger:
            for request in "STATS jobs=yes", "JOBS":
                stranger.ok(request)
                self.assertNotRegex(" ".join(stranger.items), "payroll|merger")

    def test_stats_has_the_metrics_of_jobs(self) -> None:
        daemon = self.host()
        name = "é " * 80 + "x"
        self.at(daemon, "run", "--once-per", "day", name, "--", "true")
        self.run_job(daemon)
        stats = json.loads(self.at(daemon, "stats", "--json").stdout)
        expected = {key: value for key, value in self.scrape(daemon).items() if 'mutex="a"' in key}
        self.assertEqual({key: stats[key] for key in expected}, expected)
        self.assertEqual(sum('mutex="%C3%A9%20' in key and key.endswith('"}') for key in stats), len(expected))

    def test_leader_on_a_pattern_gets_a_warning(self) -> None:
        self.host(settings=own_section("shard-*", "leader = yes")).until_it_logs("a section of its own")

    def test_too_many_jobs_are_counted_and_spare_other_users(self) -> None:
        self.require_root()
        daemon = self.host()
        self.run_job(daemon)
        with Connection(daemon.path, own_machine.ALICE) as flood:
            for number in range(JOBS_MAX + 9):
                flood.ok(f"SCHEDULE order-{number} {TICKS}")
        self.assertEqual(self.scrape(daemon)["redmutexd_jobs_dropped_total"], 10)
        for _ in range(2):
            self.assertEqual(self.names(daemon), {"a", *(f"order-{number}" for number in range(10, JOBS_MAX + 9))})
            self.assertEqual(self.scrape(daemon)["redmutexd_jobs"], JOBS_MAX)
            daemon.stop()
            daemon.start()
        self.assertEqual(self.scrape(daemon)["redmutexd_jobs_dropped_total"], 0)

    def test_hosts_have_the_same_scope_only_if_they_share_the_lock(self) -> None:
        def scope(daemon: Any) -> str:
            with Connection(daemon.path) as client:
                client.ok(f"SCHEDULE a {TICKS}")
            return str(re.findall(r'scope="(.*?)"', self.page(daemon))[0])

        shared = scope(self.host())
        self.assertEqual(scope(self.host(settings=own_section("a"))), shared)
        self.assertNotEqual(scope(self.host(settings=f"[mutex a]\nurl = {URL}\nkey = staging:a")), shared)
        self.assertEqual(scope(self.host("local:")), f"local:{os.uname().nodename}")
        self.assertNotIn("secret", shared)
        self.assertNotIn(key_of("a"), shared)

    def test_forget_refuses_a_name_that_is_no_job(self) -> None:
        self.assertIn("no such job", self.at(self.host(), "forget", "a", status=70).stderr)

    def test_scheduled_job_runs_with_the_last_release_which_opens_this_history(self) -> None:
        daemon = self.host()
        self.run_job(daemon, 1)
        daemon.stop()
        daemon.program = f"{releases.prefix(releases.last())}/sbin/redmutexd"
        daemon.start()
        self.assert_runs(self.job(daemon))
        self.assertEqual([entry["status"] for entry in json.loads(self.at(daemon, "log", "--json").stdout)], [1, 0])
