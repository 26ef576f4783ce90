# SPDX-License-Identifier: MIT
"""`redmutex jobs` and `redmutex check`, as scheduled-jobs.md shows them. check_job_records.py has the stores."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Any

from jobs_case import JobsCase
from once_per_case import DAY, HOUR
from url_case import DAEMON, OTHER_HOST, PASSWORD, TOOLS, URL, Holder, environment, key_of, world
from connection import Connection
from pages import examples_of
from timeouts import patient_url
import releases

OK, WARNING, CRITICAL, UNKNOWN = range(4)
GUIDE = examples_of("doc/scheduled-jobs.md")
CRONTAB = next(each.text for each in GUIDE if each.kind == "cron")
SCREEN = next(each.text for each in GUIDE if each.text.startswith("$ redmutex jobs"))
RECORD_SUCCESS = next(each.text for each in GUIDE if each.text.endswith("-- true\n"))
HOSTS = (URL, OTHER_HOST)


class VerdictCase(JobsCase):
    """It is Monday, January 5, 03:00. The URL daemons are on the test clock too."""

    def setUp(self) -> None:
        super().setUp()
        self.clocked = [*self.with_clock, f"REDMUTEXD_TEST_BOOTED_NS={self.booted_ns}"]
        self.addCleanup(shutil.move, shutil.move(DAEMON, f"{TOOLS}/redmutexd"), DAEMON)
        self.script(DAEMON, f'exec {shlex.join(self.clocked)} {TOOLS}/redmutexd "$@"')

    def script(self, path: str, text: str) -> None:
        Path(path).write_text(f"#!/bin/sh\n{text}\n")
        Path(path).chmod(0o755)

    def variables(self, daemon: Any) -> dict[str, str]:
        if isinstance(daemon, str):
            return environment(daemon, TZ=self.zone)
        return environment(None, TZ=self.zone, REDMUTEX_SOCKET=daemon.path)

    def shell(self, line: str, status: int = 0, daemon: Any = URL) -> str:
        """Return both outputs."""
        argv = [*self.clocked, "sh", "-c", f"exec </dev/null 2>&1; {line}"]
        done = subprocess.run(argv, env=self.variables(daemon), stdout=subprocess.PIPE, text=True, timeout=world.WAIT_S)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def check(self, status: int, arguments: str = "", daemon: Any = URL) -> str:
        line = self.shell(f"redmutex check {arguments} 2>/dev/null", status, daemon)
        self.assertRegex(line, rf"\A{('OK', 'WARNING', 'CRITICAL', 'UNKNOWN')[status]}: [^\n|]*\n\Z")
        return line

    def call(self, schedule: str, name: str = "a", options: str = "", status: int = 0, daemon: Any = URL) -> str:
        """The job prints `ran`, and exits with that status."""
        line = f"redmutex run --once-per '{schedule}' {options} {name} -c 'echo ran; exit {status}'"
        return self.shell(line, status, daemon)

    def go_to(self, time: str) -> None:
        """time: a day of January, and the time of day. Redis is not on the test clock, so its marks are aged here."""
        before_ns = self.clock.now_ns()
        self.advance_to(f"2037-01-{time}")
        for key in set(self.redis.ask("KEYS", key_of("*"))) - {key_of("a").encode()}:
            self.redis.ask("PEXPIRE", key, self.redis.ask("PTTL", key) - (self.clock.now_ns() - before_ns) // 10**6)

    def hold(self, name: str, daemon: Any = URL, *options: str) -> Holder:
        """The lease outlasts a step of the clock."""
        argv = [
            *self.clocked,
            "redmutex",
            "run",
            "--ttl",
            "2d",
            "--renew",
            *options,
            name,
            "-c",
            "echo started; read _",
        ]
        self.holders.append(Holder(argv, self.variables(daemon), start_new_session=True))
        self.holders[-1].expect("started")
        return self.holders[-1]


class Guide(VerdictCase):
    """Two hosts have the guide's crontab, and nothing else. The monitoring has only REDMUTEX_URL."""

    def tick(self, status: int) -> list[tuple[int, str]]:
        """Run the crontab's line on both hosts at once. Return their exit statuses and mails."""
        [line] = re.findall(r"(?m)^0 3 \* \* \* +(.*)", CRONTAB)
        self.script(f"{TOOLS}/bin/dump", f"echo ran >&2; exit {status}")
        argv = [*self.clocked, "sh", "-c", "exec </dev/null 2>&1; " + line.replace("/srv", TOOLS)]
        password = Path(TOOLS, "redmutex.password")
        password.touch(0o600)
        password.write_text(PASSWORD)
        urls = [patient_url(url.replace(f":{PASSWORD}", "") + f"?password_file={password}") for url in HOSTS]
        calls = [
            subprocess.Popen(argv, env=environment(None, LOCKS=url, TZ=self.zone), stdout=subprocess.PIPE, text=True)
            for url in urls
        ]
        return sorted((call.wait(world.WAIT_S), call.communicate()[0]) for call in calls)

    def assert_succeeds_once(self) -> None:
        self.assertEqual(self.tick(0), [(0, ""), (0, "ran\n")])

    def test_job_fails_on_both_hosts(self) -> None:
        self.assertIn("no job has been started", self.check(UNKNOWN))
        self.assert_succeeds_once()
        self.assertEqual(self.check(OK), "OK: jobs: 1 scheduled\n")
        self.go_to("06 03:00")
        self.assertEqual(self.tick(4), 2 * [(4, "ran\n")])
        self.go_to("06 03:14")
        self.check(OK)
        self.go_to("06 03:17")
        self.assertEqual(self.shell("redmutex log nightly").count("exit 4"), 2)
        for name in "", "nightly", "'night*'":
            self.assertIn("nightly: failed (due Jan 06 03:00, ", self.check(WARNING, name))
        self.check(OK, "other")
        [at_boot] = re.findall(r"(?m)^@reboot .*?(redmutex .*)", CRONTAB)
        self.script(f"{TOOLS}/bin/dump", "echo ran >&2")
        self.assertEqual(self.shell(at_boot.replace('--url "$LOCKS"', "").replace("/srv", TOOLS)), "ran\n")
        self.check(OK)

    def test_cron_no_longer_starts_the_job(self) -> None:
        self.assert_succeeds_once()
        self.go_to("06 03:29")
        self.check(OK)
        self.go_to("06 03:31")
        self.assertIn("nightly: late (due Jan 06 03:00, no host has started it)", self.check(WARNING))
        self.go_to("07 03:03")
        self.assertIn("nightly: missed", self.check(CRITICAL))

    def test_recorded_success_lets_the_alert_watch_the_first_run(self) -> None:
        self.go_to("05 14:00")
        self.shell(RECORD_SUCCESS)
        self.go_to("06 03:31")
        self.check(WARNING)

    def test_removed_job_is_critical_until_forget(self) -> None:
        self.assert_succeeds_once()
        self.go_to("07 03:03")
        self.call("day", "other")
        self.assertIn("redmutex forget", self.check(CRITICAL))
        self.shell("redmutex forget nightly", daemon=OTHER_HOST)
        self.assertEqual(self.check(OK), "OK: jobs: 1 scheduled\n")
        self.assertNotIn("nightly", self.shell("redmutex jobs"))
        self.assertIn("no such job", self.shell("redmutex forget nigthly", 70))

    def test_screen(self) -> None:
        self.go_to("05 04:00")
        self.call("0 4 * * *", "cleanup")
        self.go_to("05 06:00")
        self.call("0 6 * * *", "report")
        self.go_to("06 03:00")
        self.assert_succeeds_once()
        self.go_to("06 06:00")
        self.call("0 6 * * *", "report", status=1)
        self.go_to("06 09:00:50")
        self.assertEqual("$ redmutex jobs\n" + self.shell("redmutex jobs"), SCREEN)

    def test_redis_is_down(self) -> None:
        self.assert_succeeds_once()
        service = self.host()
        self.check(OK, daemon=service)
        with self.outage():
            self.check(CRITICAL, daemon=service)
            self.check(CRITICAL, daemon=f"{URL}?connect_timeout_ms=100&command_timeout_ms=100")

    def test_redis_accepts_no_locks(self) -> None:
        self.assert_succeeds_once()
        self.redis.ask("CONFIG", "SET", "maxmemory", "1")
        self.addCleanup(self.redis.ask, "CONFIG", "SET", "maxmemory", "0")
        self.assertIn("out of memory", self.check(CRITICAL, daemon=self.host()))


class Schedules(VerdictCase):
    daily, weekly = "0 3 * * *", "0 3 * * mon"

    def test_weekly_job_becomes_daily(self) -> None:
        self.call(self.weekly)
        self.assertIn("another schedule", self.shell(f"redmutex run --once-per '{self.daily}' a true", 1))
        self.go_to("05 12:00")
        self.check(OK)
        self.go_to("06 03:00")
        self.assertEqual(self.call(self.daily), "ran\n")
        self.go_to("06 12:00")
        self.check(OK)
        self.go_to("07 03:31")
        self.check(WARNING)

    def test_slower_schedule_is_a_false_alarm_until_a_success_under_it(self) -> None:
        self.call(self.daily)
        self.go_to("06 03:31")
        self.assertIn("if its schedule has become slower, run it once", self.check(WARNING))
        self.call(self.weekly, options="--quiet")
        self.go_to("12 03:29")
        self.check(OK)

    def test_manual_avoids_that_false_alarm(self) -> None:
        self.call(self.daily)
        self.shell(f"redmutex break a && redmutex run --once-per '{self.weekly}' a true")
        for time in "06 03:31", "12 03:29":
            self.go_to(time)
            self.check(OK)
        self.go_to("12 03:31")
        self.check(WARNING)

    def test_manual_avoids_that_false_alarm_for_a_later_hour(self) -> None:
        self.call(self.daily)
        self.go_to("05 14:00")
        self.shell("redmutex break a && redmutex run --once-per '0 5 * * *' a true")
        self.go_to("06 05:29")
        self.check(OK)
        self.go_to("06 05:31")
        self.check(WARNING)

    def test_late_call_gets_a_warning_until_the_option_is_added(self) -> None:
        self.go_to("05 03:50")
        self.assertIn("on purpose, use --late\n", self.call(self.daily, "plain"))
        self.assertIn("warning", self.call(self.daily, "later", "--late 40m"))
        self.assertEqual(self.call(self.daily, "a", "--late 1h"), "ran\n")
        self.go_to("06 03:31")
        self.check(WARNING, "plain")
        self.go_to("06 04:29")
        self.check(OK, "a")
        self.go_to("06 04:31")
        self.check(WARNING, "a")

    def test_failure_waits_for_the_host_that_starts_later(self) -> None:
        self.call(self.daily)
        self.go_to("05 04:00")
        self.assertEqual(self.call(self.daily, options="--late 1h", daemon=OTHER_HOST), "")
        self.go_to("06 03:00")
        self.call(self.daily, status=1)
        self.go_to("06 04:00")
        self.check(OK)
        self.go_to("06 04:17")
        self.assertIn("failed", self.check(WARNING))

    def test_job_that_hangs(self) -> None:
        self.hold("a", URL, "--once-per", "*/5 * * * *")
        self.go_to("05 03:20")
        self.check(OK)
        self.assertIn("a: running for ", self.check(CRITICAL, "--max-held 15m"))
        self.go_to("05 03:36")
        self.assertIn("a: overrunning", self.check(CRITICAL))

    def test_many_problems_fit_one_line_with_the_worst_first(self) -> None:
        names = ["a|b", "b", "c", "d", "e[1]"]
        for name in names:
            self.call(self.daily, shlex.quote(name))
        self.call("0 * * * *", "hourly")
        self.go_to("06 03:31")
        self.assertRegex(self.check(CRITICAL), r"6 scheduled; hourly: missed .*; a/b: late .*; b: late .*; and 3 more")
        self.assertEqual([job["name"] for job in json.loads(self.shell("redmutex jobs --json"))], ["hourly", *names])
        self.assertEqual([job["name"] for job in json.loads(self.shell("redmutex jobs --json '*[1]'"))], ["e[1]"])

    def test_too_many_jobs_are_not_ok(self) -> None:
        self.call(self.daily)
        service, now_ms = self.host(), (self.booted_ns + self.clock.now_ns()) // 10**6
        ticks = ",".join(str(now_ms + days * DAY * 1000) for days in range(3))
        with Connection(service.path) as client:
            client.ok_all([f"@{n} SCHEDULE job-{n} {ticks}" for n in range(499)])
        world.until("the records", lambda: "too many" in self.shell("redmutex jobs >/dev/null"))
        self.assertIn("too many", self.check(UNKNOWN))
        self.check(OK, "a")
        self.assertIn("too many", self.check(OK, "backup"))

    def test_records_that_cannot_be_read_spoil_no_check_of_a_lock(self) -> None:
        service = self.host()
        self.call(self.daily, daemon=service)
        self.redis.ask("ACL", "SETUSER", "app", "-zrevrange")
        self.assertIn("cannot read the records", self.check(CRITICAL, daemon=service))
        for arguments in "backup", "--max-held 1h a":
            self.assertIn("cannot read the records", self.check(OK, arguments, service))


class Locks(VerdictCase):
    def test_pattern_judges_each_lock_that_list_finds(self) -> None:
        service = self.host(settings="[mutex customer:gpu]\nslots = 2\nurl = local:")
        for daemon, name in (URL, "customer:1"), (OTHER_HOST, "customer:2"), (URL, "other"), (service, "customer:gpu"):
            self.hold(name, daemon)
        self.shell("redmutex run --hold 1d customer:cooling true")
        self.advance(HOUR)
        self.assertEqual(self.check(OK, "'customer:*' --max-held 2h"), "OK: customer:*: 2 matching locks in use\n")
        self.assertEqual(self.check(OK, "'none:*' --max-held 0"), "OK: none:*: 0 matching locks in use\n")
        line = self.check(CRITICAL, "'customer:*' --max-held 0")  # Redis's clock times the other host's lock
        self.assertEqual(re.findall(r"; (\S+): held", line), ["customer:1", "customer:2"])
        line = self.check(CRITICAL, "'customer:*' --max-held 2s", service)
        self.assertRegex(line, "1 matching lock in use on this host; customer:gpu: held")

    def test_pattern_that_cannot_be_judged_is_not_ok(self) -> None:
        self.check(UNKNOWN, "--max-age 1h 'a*'")
        self.check(UNKNOWN, "--leader 'a*'")
        exact = world.Daemon("[mutex backup]\nurl = local:\n")
        self.check(OK, "'back*'", exact)
        self.check(UNKNOWN, "'bakc*'", exact)
        service = self.host(settings="announce = no")
        self.hold("a", service)
        for name in "a", "'a*'":
            self.assertIn("hold time unknown", self.check(UNKNOWN, f"--max-held 1h {name}"))
        self.check(OK, "a")
        with self.outage():
            self.check(CRITICAL, "'a*'", service)

    def test_service_leaves_a_holder_of_unknown_age_to_its_own_host(self) -> None:
        first, second = self.host(), self.host()
        self.hold("a", first)
        self.advance(HOUR)
        self.assertIn("hold time unknown", self.check(OK, "--max-held 30m a", second))
        self.check(CRITICAL, "--max-held 30m a", first)

    def test_record_tells_the_age_of_a_job_on_another_host(self) -> None:
        first, second = self.host(), self.host()
        self.hold("a", first, "--once-per", "0 3 * * *")
        world.until("the record", lambda: "unknown" not in self.check(OK, "--max-held 30m a", second))
        self.advance(HOUR)
        for daemon in second, URL:
            self.check(OK, "--max-held 2h a", daemon)
            self.assertIn("held longer than 30m", self.check(CRITICAL, "--max-held 30m a", daemon))

    def test_name_with_a_star_is_checked_on_other_hosts_too(self) -> None:
        self.hold("cert:*.example.org")
        service = self.host(settings="announce = yes")
        self.assertIn("held longer than", self.check(CRITICAL, "--max-held 0 'cert:*.example.org'", service))

    def test_leader_counts_after_a_minute(self) -> None:
        self.assertIn("there is no leader", self.check(CRITICAL, "--leader a"))
        for _ in range(2):
            leader = self.hold("a")
            for daemon in HOSTS:
                self.assertIn("not lasted a minute", self.check(CRITICAL, "--leader a", daemon))
            self.finish(leader)
        self.hold("a")
        self.advance(61)
        self.check(OK, "--leader a")

    def test_leader_that_has_lost_its_lock_and_keeps_it(self) -> None:
        first, second = (self.host(settings="announce = yes") for _ in range(2))
        with Connection(first.path) as leader, Connection(second.path) as standby:
            leader.ok("HELLO outlast=yes")
            leader.ok("ACQUIRE a ttl=3600000 renew=yes")
            self.advance(61)
            self.check(OK, "--leader a", first)
            self.redis.kill()
            self.redis.start()
            world.until("the loss", lambda: self.advance(0.1) or " lost=yes" in standby.ask("INFO a"))
            for daemon in first, second:
                self.assertIn("the leader has lost its lock", self.check(CRITICAL, "--leader a", daemon))

    def test_leader_of_unknown_age_is_not_ok(self) -> None:
        self.hold("a", self.host(settings="announce = no"))
        self.advance(61)
        self.check(OK, "--leader a", self.hosts[0])
        self.assertIn("announce = yes", self.check(UNKNOWN, "--leader a"))


class LastRelease(VerdictCase):
    def test_its_daemon_runs_jobs_but_is_not_taken_to_check_them(self) -> None:
        daemon = self.host()
        daemon.stop()
        daemon.program = f"{releases.prefix(releases.last())}/sbin/redmutexd"
        daemon.start()
        self.call("0 3 * * *", status=4, daemon=daemon)
        self.assertIn("too old", self.check(UNKNOWN, daemon=daemon))
        for arguments in "a", "'a*'", "--max-held 1h a":
            self.assertIn("too old to check scheduled jobs", self.check(OK, arguments, daemon))
        self.assertIn("too old", self.shell("redmutex jobs", 70, daemon))
        for options, output in ("--late 1h", "ran\n"), ("", ""), ("-n", ""):
            self.assertEqual(self.call("0 3 * * *", options=options, daemon=daemon), output)

    def test_its_command_never_takes_another_schedule_for_a_success(self) -> None:
        command = f"{releases.prefix(releases.last())}/bin/redmutex"
        daemon = self.host()
        self.call("0 3 * * mon", daemon=daemon)
        self.go_to("05 04:00")
        self.shell(f"{command} run --once-per day+3h -n a true", 1, daemon)
