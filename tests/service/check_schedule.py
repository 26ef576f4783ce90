# SPDX-License-Identifier: MIT
"""`redmutex run --once-per` with the fields of a crontab. tests/client/check_calendar.py checks their syntax."""

from __future__ import annotations

import os
import zoneinfo
from typing import Any, Sequence

from once_case import crash
from once_per_case import OncePerCase
from url_case import URL, Holder

LATE = "redmutex: warning: this call at {} counts for the run of {}\n"
ADD_ZONE = (
    "hint: if the scheduler has another time zone, add it to the schedule; if it starts late on purpose, use --late\n"
)


class ScheduleCase(OncePerCase):
    period = "0 3 * * *"

    def assert_each_runs_once(self, schedule: str, *dates: str) -> None:
        """At each date, the service and a URL are called in turn. Only the first call runs the job, and none prints."""
        self.period = schedule
        self.begin_at(dates[0])
        daemons = [self.host(), URL]
        for date in dates:
            self.advance_to(date)
            self.assert_runs(self.job(daemons[0]))
            self.assert_skips(self.job(daemons[1]))
            daemons.reverse()
        self.command("break", "a")

    def call(self, *options: str, before: Sequence[str] = (), daemon: Any = URL) -> tuple[bool, str]:
        """Return whether the job has run, and the messages."""
        job = self.job(daemon, *options, work=["echo", "ran"], before=before)
        has_run = job.reply() == "ran"
        self.assert_exits(job, 0)
        return has_run, job.errors()

    def require_tzdata(self) -> None:
        if "Europe/Berlin" not in zoneinfo.available_timezones():
            self.skipTest("tzdata is not installed")


class Ticks(ScheduleCase):
    def test_twice_on_weekdays(self) -> None:
        friday, monday = "2037-01-09", "2037-01-12"
        self.assert_each_runs_once(
            "0 9,17 * * 1-5", *(f"{day} {time}" for day in (friday, monday) for time in ("09:00", "17:00"))
        )

    def test_a_step_that_does_not_divide_the_hour(self) -> None:
        times = ("03:00", "03:45", "04:00", "04:45", "05:00")
        self.assert_each_runs_once("*/45 * * * *", *(f"2037-01-05 {time}" for time in times))

    def test_a_day_that_some_months_lack(self) -> None:
        self.assert_each_runs_once("0 0 31 * *", "2037-12-31 00:00", "2038-01-31 00:00", "2038-03-31 00:00+02:00")

    def test_february_29(self) -> None:
        self.assert_each_runs_once("0 0 29 2 *", "2092-02-29 00:00", "2096-02-29 00:00", "2104-02-29 00:00")

    def test_a_period_beyond_the_longest_wait(self) -> None:
        self.assert_each_runs_once("0 0 29 2 */7", "2032-02-29 00:00", "2060-02-29 00:00")

    def test_names_and_nicknames(self) -> None:
        self.assert_each_runs_once("0 3 * JAN mon-fri", "2037-01-29 03:00", "2037-01-30 03:00", "2038-01-01 03:00")
        self.assert_each_runs_once("@daily", "2037-01-05 00:00", "2037-01-06 00:00")

    def test_a_catch_up_runs_only_if_its_tick_had_no_success(self) -> None:
        self.period = "0 3 * * mon-fri"
        self.begin_at("2037-01-09 03:00")
        self.assert_runs(self.job(URL))
        self.advance_to("2037-01-10 11:00")
        self.assertEqual(self.call("--quiet"), (False, ""))

        self.advance_to("2037-01-16 03:00")
        self.finish(self.running(URL), 3)
        self.advance_to("2037-01-17 11:00")
        self.assertEqual(self.call("--quiet"), (True, ""))
        self.advance_to("2037-01-19 03:00")
        self.assert_runs(self.job(URL))

    def test_hosts_can_change_from_an_interval_one_by_one(self) -> None:
        forms = ["day+3h", "0 3 * * *"]
        daemon = self.host()
        for date in ("2037-03-28 03:00", "2037-03-29 03:00+02:00", "2037-10-24 03:00+02:00", "2037-10-25 03:00"):
            self.advance_to(date)
            self.assertEqual(self.call("--once-per", forms[0]), (True, ""))
            self.assertEqual(self.call("--once-per", forms[1], daemon=daemon), (False, ""))
            forms.reverse()

    def test_success_of_an_overlapping_period_blocks_until_a_break(self) -> None:
        daemon = self.host()
        self.assert_runs(self.job(daemon, "--once-per", "0 2 * * *", "--quiet"))
        nightly = self.job(daemon)
        self.await_message(nightly, "hint: each schedule needs its own lock name")
        self.at(daemon, "break", "a")
        nightly.expect("started")
        self.finish(nightly)


class ChangedSchedule(ScheduleCase):
    daily, weekly = "0 3 * * *", "0 3 * * mon"

    def outcome(self, daemon: Any, schedule: str, *options: str) -> tuple[bool, int]:
        """Return whether the job has run, and the exit status."""
        job = self.job(daemon, "--once-per", schedule, *options, work=["echo", "ran"])
        self.await_exit(job)
        if job.process.returncode == 0:
            self.assertEqual(job.errors(), "")
        else:
            self.assertRegex(
                job.errors(), "^redmutex: skipping 'a' .*: it has succeeded under another schedule\nhint: "
            )
        return job.reply() == "ran", job.process.returncode

    def test_a_weekly_job_becomes_daily_and_back(self) -> None:
        old, new = self.host(), self.host()
        self.assertEqual(self.outcome(old, self.weekly), (True, 0))
        self.assertEqual(self.outcome(new, self.daily), (False, 1))
        for date in ("2037-01-06 03:00", "2037-01-07 03:00"):
            self.advance_to(date)
            self.assertEqual(self.outcome(new, self.daily), (True, 0))
            self.assertEqual(self.outcome(URL, self.daily), (False, 0))
            self.assertEqual(self.outcome(old, self.weekly, "--quiet"), (False, 1))  # as after a boot
        self.advance_to("2037-01-12 03:00")
        self.assertEqual(self.outcome(new, self.daily), (True, 0))
        self.assertEqual(self.outcome(old, self.weekly, "-n"), (False, 1))
        self.advance_to("2037-01-19 03:00")
        self.assertEqual(self.outcome(old, self.weekly), (True, 0))

    def test_of_several_hosts_one_runs_the_new_schedule(self) -> None:
        hosts = [self.host() for _ in range(3)]
        self.assertEqual(self.outcome(hosts[0], self.weekly), (True, 0))
        self.advance_to("2037-01-06 03:00")
        jobs = [self.job(daemon, work=["echo", "ran"]) for daemon in hosts]
        for job in jobs:
            self.await_exit(job)
            self.assertEqual((job.process.returncode, job.errors()), (0, ""))
        self.assertEqual(sorted(job.reply() for job in jobs), ["", "", "ran"])

    def test_a_call_does_not_repeat_the_run_that_it_has_waited_for(self) -> None:
        """Both hosts call every day, and one still wants a success a week."""
        old, new = self.host(), self.host()
        self.advance_to("2037-01-07 03:00")
        weekly = self.job(old, "--once-per", "week")
        weekly.expect("started")
        daily = self.job(new, work=["echo", "ran"])
        self.await_waiters(new, 1)
        self.finish(weekly)
        self.await_exit(daily)
        self.assert_fails(daily, 1, "succeeded under another schedule")
        self.advance_to("2037-01-08 03:00")
        self.assertEqual(self.outcome(new, self.daily), (True, 0))

    def test_a_removed_local_mark_stays_away_after_a_crash(self) -> None:
        daemon = self.host("local:")
        self.assertEqual(self.outcome(daemon, self.weekly), (True, 0))
        self.advance_to("2037-01-06 03:00")
        self.assertEqual(self.outcome(daemon, self.daily), (True, 0))
        crash(daemon)
        self.assertEqual(self.outcome(daemon, self.daily), (False, 0))

    def test_another_time_zone_is_no_other_schedule(self) -> None:
        """In each case, the second host's period lies within that of the first."""
        self.require_tzdata()
        daemon = self.host("local:")
        for fields, zone, first, second in (
            ("0 9,17 * * *", "Asia/Shanghai", "2037-01-06 09:00+00:00", "2037-01-06 09:00+00:00"),
            ("0 9,17 * * *", "Asia/Tokyo", "2037-01-07 08:00+00:00", "2037-01-07 09:00+00:00"),
            ("0 3 * * *", "Europe/London", "2037-10-24 02:00+00:00", "2037-10-24 03:00+00:00"),
        ):
            self.advance_to(first)
            self.assertEqual(self.outcome(daemon, f"{fields} {zone}"), (True, 0))
            if second != first:
                self.advance_to(second)
                self.assert_blocked(self.job(daemon, "--once-per", f"{fields} UTC", "-n"))
            else:
                self.assertEqual(self.outcome(daemon, f"{fields} UTC"), (False, 1))

    def test_the_once_of_a_library_takes_any_success_and_loses_none(self) -> None:
        daemon = self.host("local:")
        self.assertEqual(self.outcome(daemon, self.weekly), (True, 0))
        self.assertEqual(self.at(daemon, "run", "--once", "7d", "a", "echo", "ran").stdout, "")
        self.at(daemon, "break", "a")
        self.assertEqual(self.at(daemon, "run", "--once", "7d", "a", "echo", "ran").stdout, "ran\n")
        self.advance_to("2037-01-06 03:00")
        self.assert_blocked(self.job(daemon, "-n"))


class SummerTime(ScheduleCase):
    first, second = "2037-10-25 02:30+02:00", "2037-10-25 02:30+01:00"

    def test_a_skipped_fixed_time_runs_when_the_clocks_jump(self) -> None:
        self.assert_each_runs_once("30 2 * * *", "2037-03-28 02:30", "2037-03-29 03:00+02:00", "2037-03-30 02:30+02:00")

    def test_a_repeated_fixed_time_runs_once(self) -> None:
        self.period = "30 2 * * *"
        self.begin_at(self.first)
        self.assert_runs(self.job(URL))
        self.advance_to(self.second)
        self.assertEqual(self.call(), (False, LATE.format("02:30 CET", "Oct 25 02:30 CEST") + ADD_ZONE))
        self.advance_to("2037-10-26 02:30")
        self.assert_runs(self.job(URL))

    def test_a_star_runs_in_both_repeated_hours(self) -> None:
        for schedule in ("30 * * * *", "30 */2 * * *", "*/30 2 * * *"):
            self.assert_each_runs_once(schedule, self.first, self.second)


class HostsInUtc(ScheduleCase):
    zone = "UTC"

    def test_london_loses_no_night_to_summer_time(self) -> None:
        self.require_tzdata()
        for nights in (
            ("2037-03-28 03:00+00:00", "2037-03-29 02:00+00:00", "2037-03-30 02:00+00:00"),
            ("2037-10-24 02:00+00:00", "2037-10-25 03:00+00:00", "2037-10-26 03:00+00:00"),
        ):
            self.assert_each_runs_once("0 3 * * * Europe/London", *nights)

    def test_a_rerun_in_berlin_costs_no_night(self) -> None:
        self.require_tzdata()
        self.period = "0 3 * * * Europe/Berlin"
        self.finish(self.running(URL), 3)
        self.advance_to("2037-01-05 09:00")
        has_run, messages = self.call()
        self.assertTrue(has_run)
        self.assertIn(LATE.format("09:00 CET", "Jan 05 03:00 CET") + "hint: give the scheduler the same", messages)
        self.advance_to("2037-01-06 03:00")
        self.assert_runs(self.job(URL))

    def test_a_forgotten_zone_is_reported_at_the_first_call(self) -> None:
        for tick, call, run in (
            ("2037-01-05 03:00+01:00", "02:00 UTC", "Jan 04 03:00 UTC"),
            ("2037-01-07 08:00+00:00", "08:00 UTC", "Jan 07 03:00 UTC"),  # 03:00 in New York
        ):
            self.advance_to(tick)
            for has_run in (True, False):
                self.assertEqual(self.call(), (has_run, LATE.format(call, run) + ADD_ZONE))

    def test_messages_name_the_zone_of_the_schedule(self) -> None:
        self.require_tzdata()
        self.period = "0 11 * * * Asia/Tokyo"
        period = "the period that began on Jan 05 11:00 JST"
        daemon = self.host("local:")
        self.assert_runs(self.job(daemon))
        self.assertIn(f"done for {period}; next run from Jan 06 11:00 JST\n", self.call("--verbose", daemon=daemon)[1])

        self.at(daemon, "break", "a")
        self.at(daemon, "run", "--once", "2d", "a", "true")
        job = self.job(daemon)
        self.await_message(job, f"does not count for {period}\n")
        self.advance_to("2037-01-06 03:01")
        self.assert_fails(job, 1, f"too late to run 'a' for {period}, which ends on Jan 06 11:00 JST\n")

    def test_a_long_period_is_shown_with_its_years(self) -> None:
        self.call("--once-per", "0 0 29 2 *")
        _, messages = self.call("--once-per", "0 0 29 2 *", "--verbose")
        self.assertIn("began on Feb 29 2036 00:00 UTC; next run from Feb 29 2040 00:00 UTC\n", messages)


class LateCalls(ScheduleCase):
    def on_terminal(self) -> Holder:
        """Its standard error is a terminal."""
        self.screen, terminal = os.openpty()
        self.addCleanup(os.close, self.screen)
        self.addCleanup(os.close, terminal)
        os.set_blocking(self.screen, False)
        return self.job(URL, before=["sh", "-c", f'exec "$@" 2>{os.ttyname(terminal)}', "-"])

    def test_five_minutes_are_on_time(self) -> None:
        self.clock.stop()
        self.begin_at("2037-01-05 02:59:56")
        self.assertEqual(self.call(), (True, ""))
        self.advance_to("2037-01-05 03:05:00")
        self.assertEqual(self.call(), (False, ""))
        self.advance(1)
        self.assertEqual(self.call(), (False, LATE.format("03:05 CET", "Jan 05 03:00 CET") + ADD_ZONE))

    def test_a_long_wait_for_the_lock_is_not_late(self) -> None:
        daemon = self.host("local:")
        failing = self.running(daemon)
        waiter = self.waiting(daemon)
        self.advance_to("2037-01-05 03:30")
        self.finish(failing, 3)
        self.assert_runs(waiter)

    def test_a_rerun_on_a_terminal_gets_no_warning(self) -> None:
        self.advance_to("2037-01-05 09:00")
        self.assert_runs(self.on_terminal())
        self.assertRaises(BlockingIOError, os.read, self.screen, 100)

    def test_an_interval_gets_no_warning(self) -> None:
        self.advance_to("2037-01-05 09:40")
        for period in ("day+3h", "hour", "15m", "week", "month"):
            for has_run in (True, False):
                self.assertEqual(self.call("--once-per", period), (has_run, ""))
            self.command("break", "a")
