# SPDX-License-Identifier: MIT
"""`redmutex run --once-per` in each situation. tests/client/check_calendar.py checks the periods themselves."""

from __future__ import annotations

import json
import signal
import subprocess
from pathlib import Path
from typing import Any

from once_case import crash, upgrade
from once_per_case import DAY, HOUR, OTHER_SUCCESS, OncePerCase
from url_case import AS_ANY_USER, CONTAINER, PASSWORD, PORT, URL, Holder, world
import own_machine
from timeouts import default_timeouts


def has_unread_output(pid: int) -> bool:
    """True if the process has written to a Unix socket, and the peer has not read that yet."""
    sockets = subprocess.check_output(["ss", "--unix", "--processes", "--no-header"], text=True).splitlines()
    return any(f"pid={pid}," in line and line.split()[3] != "0" for line in sockets)


class Stores(OncePerCase):
    def assert_runs_once(self, hosts: list[Any]) -> None:
        self.assert_only_the_first_runs(hosts)
        for skew in (-DAY, DAY):
            self.assert_blocked(self.job(hosts[-1], "-n", skew=skew + HOUR))
        self.assert_fails(self.job(hosts[-1], "--once-per", "hour"), 1, "succeeded under another schedule")
        hourly = self.job(hosts[-1], "--once-per", "hour", "-n", skew=HOUR, work=["true"])
        self.await_exit(hourly)
        self.assertEqual((hourly.process.returncode, hourly.errors()), (0, ""))

    def quorum(self) -> str:
        return " ".join(self.server(0).url for _ in range(3))

    def test_thirty_hosts(self) -> None:
        self.assert_runs_once([self.host() for _ in range(30)])

    def test_a_quorum(self) -> None:
        url = self.quorum()
        self.assert_runs_once([self.host(url) for _ in range(3)])

    def test_a_cluster(self) -> None:
        url = self.cluster()
        self.assert_runs_once([self.host(url) for _ in range(3)])

    def test_sentinel(self) -> None:
        world.Sentinel("bind 127.0.0.1", f"sentinel monitor locks 127.0.0.1 {PORT} 1")
        self.assert_runs_once([self.host("redis-sentinel://127.0.0.1/locks") for _ in range(3)])

    def test_a_lock_that_had_slots_before_a_reload(self) -> None:
        for url in (URL, self.quorum(), "local:"):
            daemon = self.host(url, "slots = 2")
            self.at(daemon, "run", "a", "true")
            Path(daemon.ini).write_text(Path(daemon.ini).read_text().replace("slots = 2", ""))
            daemon.signal(signal.SIGHUP)
            daemon.until_it_logs("reloaded")
            self.assert_runs_once([daemon])

    def test_the_user_daemon_without_root(self) -> None:
        self.drop_root()
        user = [*self.as_user, "env", "-u", "HOME", "-u", "REDMUTEX_URL", "REDMUTEX_SOCKET=user"]
        self.assert_runs(self.job(URL, before=user))
        own_machine.end_daemons()
        self.assert_skips(self.job(URL, before=user))


class Schedule(OncePerCase):
    def test_rerun_or_catch_up_does_not_cost_the_next_tick(self) -> None:
        self.assert_ticks(
            "day+3h",
            ("2037-01-05 09:00", True),
            ("2037-01-06 02:58", False),
            ("2037-01-06 03:00", True),
            ("2037-01-08 02:58", True),
            ("2037-01-08 03:00", True),
            ("2037-01-08 09:00", False),
        )
        self.assert_ticks("day+23h", ("2037-01-05 09:00", True), ("2037-01-05 23:00", True))

    def test_summer_time_begins(self) -> None:
        self.assert_ticks(
            "day+2h30m",
            ("2037-03-28 02:30", True),
            ("2037-03-29 03:00+02:00", True),
            ("2037-03-29 03:30+02:00", False),
            ("2037-03-30 02:30+02:00", True),
        )

    def test_summer_time_ends(self) -> None:
        first, second = "2037-10-25 02:30+02:00", "2037-10-25 02:30+01:00"
        self.assert_ticks("day+2h30m", (first, True), (second, False), ("2037-10-26 02:30", True))
        self.assert_ticks("hour+30m", (first, True), (second, True))

    def test_a_month(self) -> None:
        self.assert_ticks("month", ("2037-01-01 00:00", True), ("2037-01-31 23:58", False), ("2037-02-01 00:00", True))

    def test_a_failure_and_a_dead_host_late_in_the_period(self) -> None:
        self.begin_at("2037-01-06 01:50")
        first, second, third = (self.host() for _ in range(3))
        failing = self.running(first)
        dying = self.waiting(second)
        self.finish(failing, 3)
        dying.expect("started")
        last = self.waiting(third)
        second.kill()
        self.advance(HOUR)
        last.expect("started")
        self.finish(last)
        self.assert_skips(self.job(first))
        self.advance_to("2037-01-06 03:00")
        self.assert_runs(self.job(first))

    def test_an_overrun_on_another_host(self) -> None:
        self.begin_at("2037-01-06 02:58")
        job = self.running(self.host())
        waiter = self.waiting(self.host())
        self.await_waiting_hosts(1)
        self.advance_to("2037-01-06 03:01")
        self.assert_fails(waiter, 1, "which ends on Jan 06 03:00")
        self.finish(job)
        self.assertFalse(self.is_held("a"))

    def test_an_overrun_that_only_the_command_sees(self) -> None:
        """The URL daemon is not on the test's clock, as if the time of day had been set."""
        self.begin_at("2037-01-06 02:58")
        job = self.running(URL, "--ttl", "1h")
        self.advance_to("2037-01-06 03:01")
        self.finish(job)
        self.assertFalse(self.is_held("a"))

    def test_a_nested_hold_outlasts_the_period_with_its_drift(self) -> None:
        self.assert_exits(self.job(URL, work="redmutex run --nested --hold 30d a true".split()), 0)
        self.assertGreater(self.left_ms("a"), 30 * DAY * 1000)
        self.assert_skips(self.job(URL))

    def test_the_success_is_shown_until_break(self) -> None:
        self.assert_runs(self.job(URL))
        message = "'a' is done for the day that began at 03:00 CET; next run from Jan 06 03:00 CET\n"
        self.assert_fails(self.job(URL, "--verbose"), 0, message)
        self.assertIs(json.loads(self.command("info", "--json", "a").stdout)["done"], True)
        self.assertEqual(self.command("log", "a").stdout.count("exit 0"), 1)
        self.command("check", "--max-age", "1h", "a")
        self.assertIn("redmutex break a", self.command("run", "-w0.1", "a", "true", status=1).stderr)
        self.command("break", "a")
        self.assert_runs(self.job(URL))
        self.assert_skips(self.job(URL))

    def test_other_marks_are_waited_out(self) -> None:
        self.period = "hour"
        daemon = self.host("local:")
        self.at(daemon, "run", "--once", "10m", "a", "true")
        job = self.job(daemon)
        self.await_message(job, f"{OTHER_SUCCESS} the hour that began at 03:00 CET\nhint: ")
        self.advance_to("2037-01-05 03:20")
        job.expect("started")
        self.finish(job, 3)

        self.assert_runs(self.job(daemon, "--once-per", "hour+10m"))
        job = self.job(daemon)
        self.await_message(job, OTHER_SUCCESS)
        self.advance_to("2037-01-05 04:00:01")
        self.assert_fails(job, 1, "ends on Jan 05 04:00")

    def test_a_helper_in_the_background(self) -> None:
        self.require_root()
        work = ["sh", "-c", "sleep 600 >/dev/null & echo started; read status"]
        for daemon, before in ((self.host(), []), (URL, [*CONTAINER, *AS_ANY_USER])):
            self.assert_runs(self.job(daemon, work=work, before=before))
            self.assert_skips(self.job(daemon, work=work, before=before))
            self.command("break", "a")

    def test_the_job_takes_other_locks_and_its_own(self) -> None:
        work = "redmutex run --once-per week b -- redmutex run --nested a -- sh -c".split()
        self.assert_runs(self.job(URL, work=[*work, "echo started; read status"]))
        self.assert_skips(self.job(URL))


class Seconds(OncePerCase):
    """The clock stands still between the steps. One service plays all hosts, since Redis would not stop."""

    period = "minute"

    def setUp(self) -> None:
        super().setUp()
        self.daemon = self.host("local:")
        self.clock.stop()
        self.begin_at("2037-01-05 03:00")

    def test_a_job_of_57_seconds(self) -> None:
        for _ in range(3):
            job = self.running(self.daemon)
            waiter = self.waiting(self.daemon)
            self.advance(57)
            self.finish(job)
            self.assert_skips(waiter)
            self.advance(3.01)

    def test_a_job_that_hangs_for_several_periods(self) -> None:
        job = self.running(self.daemon)
        for minute in range(3):
            waiter = self.waiting(self.daemon)
            self.advance(60)
            period = f"the minute that began at 03:0{minute} CET, which ends on Jan 05 03:0{minute + 1} CET"
            self.assert_fails(waiter, 1, period)
            self.assertIn("has been held", waiter.errors())
            self.await_waiters(self.daemon, 0)
        waiter = self.waiting(self.daemon)
        self.finish(job)
        self.assert_runs(waiter)

    def test_a_job_that_always_fails(self) -> None:
        for _ in range(2):
            for job in [self.job(self.daemon, work=["sh", "-c", "exit 3"]) for _ in range(3)]:
                self.assert_exits(job, 3)
            self.advance(60)

    def test_nothing_starts_in_the_last_five_seconds(self) -> None:
        first = self.running(self.daemon)
        second = self.waiting(self.daemon)
        self.advance(54.9)
        self.finish(first, 3)
        second.expect("started")
        third = self.waiting(self.daemon, "-E", "9")
        self.advance(0.2)
        self.finish(second, 3)
        self.assert_fails(third, 9, "too late to run 'a'")
        self.assert_runs(self.job(self.daemon, "-n"))  # for the next minute
        self.advance(5)
        self.assert_skips(self.job(self.daemon))

    def assert_waits_for_the_mark(self, early: float, skew: float) -> None:
        """The mark is from a host with the true time. The next tick comes `early` seconds before it ends."""
        for options in ([], ["-n"]):
            self.assert_runs(self.job(self.daemon))
            self.advance(60 - early)
            job = self.job(self.daemon, *options, skew=skew)
            self.await_waiters(self.daemon, 1)
            self.advance(early + 0.01)
            self.assert_runs(job)
            self.assert_skips(self.job(self.daemon, *options))
            self.advance(60)

    def test_a_clock_that_is_four_seconds_ahead(self) -> None:
        self.assert_waits_for_the_mark(early=4, skew=4)

    def test_a_tick_that_is_300_ms_early(self) -> None:
        self.assert_waits_for_the_mark(early=0.3, skew=0)

    def test_a_clock_that_is_four_seconds_behind(self) -> None:
        self.assert_runs(self.job(self.daemon))
        self.advance(58.9)
        self.assert_skips(self.job(self.daemon, "-n", skew=-4))
        self.advance(5.1)
        self.assert_runs(self.job(self.daemon, "-n", skew=-4))

    def test_a_success_after_a_slow_start_ends_with_its_period(self) -> None:
        """Under systemd, the socket accepts requests before the daemon has started."""
        for options, delay in (([], 20), (["-n"], 8)):
            with world.paused(self.daemon.process.pid):
                job = self.job(self.daemon, *options)
                [guard] = world.until("the guard", lambda: world.children_of(job.process.pid))
                world.until("the request", lambda: world.state_of(guard) == "S")
                self.clock.advance(delay)
            job.expect("started")
            self.finish(job)
            self.assert_skips(self.job(self.daemon, "-n"))
            self.advance(60.01 - delay)
            self.assertEqual(self.at(self.daemon, "exists", "a", status=1).stderr, "")

    def test_a_shorter_wait_for_a_holder(self) -> None:
        self.running(self.daemon)
        self.assert_exits(self.job(self.daemon, "-n"), 1)
        job = self.waiting(self.daemon, "-w2")
        self.advance(2)
        self.assert_fails(job, 1, "has been held")


class Restarts(OncePerCase):
    def test_a_local_lock(self) -> None:
        daemon = self.host("local:")
        job = self.running(daemon)
        waiter = self.waiting(daemon)
        self.advance(HOUR)
        crash(daemon)
        self.await_waiters(daemon, 1)
        self.advance(HOUR)
        upgrade(daemon)
        self.finish(job, 3)
        waiter.expect("started")
        crash(daemon)
        upgrade(daemon)
        self.finish(waiter)
        for change in (upgrade, crash):
            change(daemon)
            self.assert_skips(self.job(daemon, "-n"))
        self.advance_to("2037-01-06 02:58")
        daemon.stop()
        daemon.start()
        self.assert_skips(self.job(daemon, "-n"))
        self.advance_to("2037-01-06 03:00")
        self.assert_runs(self.job(daemon))

    def test_a_success_after_a_slow_restart_ends_with_its_period(self) -> None:
        daemon = self.host("local:")
        self.at(daemon, "acquire", "--detach", "-t", "5h", "a")
        job = self.waiting(daemon)
        [guard] = world.children_of(job.process.pid)
        with world.paused(job.process.pid), world.paused(guard):
            crash(daemon)
            daemon.signal(signal.SIGSTOP)
        world.until("the request", lambda: has_unread_output(guard))
        self.clock.advance(HOUR)
        daemon.signal(signal.SIGCONT)
        self.at(daemon, "break", "a")
        job.expect("started")
        self.finish(job)
        self.advance_to("2037-01-06 03:00:01")
        self.at(daemon, "exists", "a", status=1)

    def test_a_mark_that_waits_for_redis(self) -> None:
        for change in (upgrade, crash):
            daemon = self.host()
            job = self.running(daemon)
            with self.outage():
                self.finish(job)
                change(daemon)
            self.assert_skips(self.job(URL))
            self.command("break", "a")


class Outages(OncePerCase):
    def logging_in(self) -> Holder:
        """Return a job that has started its URL daemon, and now waits for that."""
        job = self.job(URL)
        task = Path(f"/proc/{job.process.pid}/task/{job.process.pid}")
        world.until("the daemon", own_machine.daemons)
        world.until("the daemon's start", lambda: not (task / "children").read_text())
        world.until("the wait", lambda: "sleeping" in (task / "status").read_text())
        return job

    @default_timeouts
    def test_the_first_login_waits_and_says_so(self) -> None:
        self.redis.kill()
        job = self.logging_in()
        self.advance(30)
        self.assertRegex(world.until("the message", job.errors), "waiting for redis://.*Connection refused")
        self.redis.start()
        job.expect("started")
        self.finish(job)

    def test_the_service_waits_and_says_so(self) -> None:
        daemon = self.host()
        self.redis.kill()
        job = self.waiting(daemon)
        self.await_message(job, "Connection refused")
        self.redis.start()
        job.expect("started")

    def test_a_waiter_that_is_cut_off_repeats_nothing(self) -> None:
        job = self.running(self.host(self.redis.url))
        waiters = [self.job(self.host()), self.job(URL)]
        self.await_waiting_hosts(2)
        with self.outage():
            self.finish(job)
            self.advance(HOUR)
        for waiter in waiters:
            self.assert_fails(waiter, 0, "")

    @default_timeouts
    def test_redis_is_away_until_the_period_ends(self) -> None:
        self.redis.kill()
        jobs = [self.logging_in(), self.waiting(self.host())]
        self.advance(DAY)
        for job in jobs:
            self.assert_fails(job, 69, "Connection refused")
        self.assertIn("the period ended while waiting for redis://", jobs[0].errors())
        self.assertNotIn("connect_timeout_ms", jobs[0].errors())

    @default_timeouts
    def test_the_end_of_the_period_keeps_a_hint_about_the_cause(self) -> None:
        with world.paused(self.redis.process.pid):
            job = self.logging_in()
            self.clock.advance(DAY)
            self.assert_fails(job, 69, "the period ended")
        self.assertTrue(job.errors().endswith("\nhint: if the server requires TLS, use rediss://\n"), job.errors())

    def test_a_wrong_password(self) -> None:
        job = self.job(URL.replace(PASSWORD, "wrong"))
        self.assert_fails(job, 69, "password")
        self.assertNotIn("waiting", job.errors())

    def test_a_variable_in_the_host_is_no_outage(self) -> None:
        for url in (
            "redis://$REDIS_HOST:6379",
            "redis://${A} redis://${B} redis://127.0.0.1:1",
            "redis-sentinel://$A,$B/locks",
            "redis-cluster://$A,$B",
        ):
            for daemon in (url, self.host(url)):
                job = self.job(daemon)
                self.assert_fails(job, 69, "invalid character in the url's host")
                self.assertNotIn("connect_timeout_ms", job.errors())

    def test_one_valid_host_is_worth_the_wait(self) -> None:
        for url in ("redis-sentinel://127.0.0.1:1,$B/locks", "redis-cluster://127.0.0.1:1,$B"):
            job = self.waiting(self.host(url))
            self.await_message(job, "warning")
            self.assertIsNone(job.process.poll())


class Refusals(OncePerCase):
    def test_invalid_periods(self) -> None:
        for period, hint in (
            ("7m", "use the job's crontab"),
            ("", "use the job's"),
            ("day+3", "use a time with units"),
        ):
            self.assert_fails(self.job(URL, "--once-per", period), 64, f" '{period}'\nhint: {hint}")

    def test_other_options(self) -> None:
        for words in ("--once 1h a", "-E 0 a", "--hold 1m a", "--shared a", "--take 2 a", "-F a", "a,b"):
            refusal = self.command("run", "--once-per", "day", *words.split(), "true", status=64)
            self.assertIn("--once-per cannot", refusal.stderr)

    def test_slots_and_nesting(self) -> None:
        self.assert_fails(self.job(f"{URL}?slots.a=2"), 70, "slots")
        self.assert_fails(self.job(URL, before=["redmutex", "run", "a", "--"]), 70, "inside a lock")
