# SPDX-License-Identifier: MIT
"""The value of --once-per and its time zone. These tests use the real clock, so they run with the static file too."""

from __future__ import annotations

import itertools
import shlex
import subprocess
import tempfile
import zoneinfo
from datetime import datetime, timedelta, timezone
from pathlib import Path

from url_case import URL, UrlCase, environment, key_of

WITHOUT_TZDATA = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /usr/share && exec "$@"', "-"]


class OptionCase(UrlCase):
    def zone(self, name: str) -> zoneinfo.ZoneInfo:
        try:
            return zoneinfo.ZoneInfo(name)
        except zoneinfo.ZoneInfoNotFoundError:
            self.skipTest("tzdata is not installed")


class Mistakes(OptionCase):
    def test_each_is_refused_with_its_cause(self) -> None:
        for schedule, cause in (
            ("0 0 3 * * *", "too many fields in schedule '0 0 3 * * *'\nhint: use five fields"),
            ("0 3 * *", "too few fields"),
            ("0 3 L * *", "invalid day of month 'L' in schedule '0 3 L * *'\nhint: use 1 to 31"),
            ("0 22-2 * * *", "cannot wrap around; write it as 22-23,0-2\n"),
            ("0 12,19-7/3 * * *", "write it as 19-23/3,1-7/3\n"),
            ("0 3 1 dec-mar *", "write it as 12,1-3\n"),
            ("0 3 * * fri-mon", "write it as 5-7,1\n"),
            ("0 3 * * sat-sun", "write it as 6-7\n"),
            ("@reboot", "unsupported schedule '@reboot'\nhint: use @hourly"),
            ("0 0 30 2 *", "never comes"),
            ("* 2 25-31 3 */7", "never comes\nhint: the clocks skip"),
            ("0 3 * * * Europe/Bonn", "unknown time zone 'Europe/Bonn' in the schedule"),
            ("0 3 * * * UTC+2", "unknown time zone 'UTC+2'"),  # as a rule, it would be two hours behind
        ):
            refusal = self.command(
                "run", "--once-per", schedule, "a", "false", status=64, TZ="CET-1CEST,M3.5.0,M10.5.0"
            )
            self.assertIn(cause, refusal.stderr)

    def assert_hint(self, typed: str, meant: str) -> None:
        """The shell replaces a `*` by the files of its directory, if there are any."""
        directories = ([], ["notes"], ["Mail", "bin", "my notes", "nightly", "é"])
        for files, separator in itertools.product(directories, ("--", "-c")):
            with tempfile.TemporaryDirectory() as directory:
                for name in files:
                    Path(directory, name).touch()
                line = f"redmutex run --once-per {typed} nightly {separator} true"
                done = subprocess.run(
                    line,
                    shell=True,
                    cwd=directory,
                    env=environment(URL),
                    stderr=subprocess.PIPE,
                    text=True,
                    check=False,
                )
            self.assertEqual(done.returncode, 64, done.stderr)
            self.assertEqual(done.stderr.splitlines()[1:], [f"hint: use --once-per {meant}"], files)
        self.command("run", "--once-per", *shlex.split(meant), "nightly", "true")
        self.command("break", "nightly")

    def test_fields_without_quotes(self) -> None:
        for fields in ("0 3 * * *", "* * * * *", "*/5 * * * *", "0 9,17 * * mon-fri", "0 1,1 1 1 1"):
            self.assert_hint(fields, f"'{fields}'")

    def test_a_zone_outside_the_quotes(self) -> None:
        self.zone("Europe/Berlin")
        for typed in ("0 3 * * * Europe/Berlin", "'0 3 * * *' Europe/Berlin"):
            self.assert_hint(typed, "'0 3 * * * Europe/Berlin'")
        self.assert_hint("@daily Europe/Berlin", "'@daily Europe/Berlin'")
        self.command("run", "--once-per", "@daily", "Europe/Berlin", "--", "true")  # the name of a lock
        self.command("run", "--once-per", "@daily", "Europe/Paris", "sh", "-c", "true")

    def test_a_space_before_the_offset(self) -> None:
        for typed in ("day +3h", "'day +3h'", "day + 3h", "day+ 3h"):
            self.assert_hint(typed, "day+3h")
        self.command("run", "--once-per", "day", "+3h", "--", "true")  # the name of a lock


class TimeZones(OptionCase):
    def test_the_mark_names_the_local_period(self) -> None:
        for name in ("Australia/Lord_Howe", "America/St_Johns", "Africa/Abidjan", "America/New_York"):
            # Far from now, and from the hours in which clocks change.
            start = datetime.now(self.zone(name)).replace(hour=12, minute=0, second=0, microsecond=0) - timedelta(
                days=3
            )
            end = start + timedelta(days=7)
            fields = f"0 12 * * {start.isoweekday()}"
            self.command("run", "--once-per", f"week+{start.weekday()}d12h", name, "true", TZ=name)
            for schedule, variable in ((fields, name), (f"{fields} {name}", "JST-9")):
                skip = self.command("run", "--once-per", schedule, "--verbose", name, "false", TZ=variable)
                self.assertIn(f"began on {start:%b %d %H:%M %Z}; next run from {end:%b %d %H:%M %Z}\n", skip.stderr)
            number = f"{start.timestamp():.0f}{end.timestamp() - start.timestamp():07.0f}"
            self.assertEqual(self.redis.ask("GET", key_of(name)).decode().split(".")[:2], ["~done", number])

    def test_a_rule_without_dates_has_no_summer_time_in_january(self) -> None:
        for before in ([], WITHOUT_TZDATA):
            words = ("run", "--once-per", "@yearly", "--verbose", "a", "true")
            self.command(*words, before=before, TZ="EST5EDT")
            self.assertRegex(self.command(*words, before=before, TZ="EST5EDT").stderr, r"from Jan 01 \d+ 00:00 EST\n")

    def test_a_late_call_gets_a_warning(self) -> None:
        tick = datetime.now(timezone.utc) - timedelta(hours=1)
        late = self.command("run", "--once-per", f"{tick.minute} {tick.hour} * * *", "a", "true", TZ="Etc/UTC")
        self.assertIn(f"counts for the run of {tick:%b %d %H:%M} UTC\n", late.stderr)

    def test_the_job_keeps_its_own_zone(self) -> None:
        self.zone("Europe/Berlin")
        for n, schedule in enumerate(("0 3 * * * Europe/Berlin", "0 3 * * *", "day")):
            for value in ("Asia/Tokyo", "EST5EDT", "", None):
                before = ["env", "-u", "TZ"] if value is None else ["env", f"TZ={value}"]
                job = self.command("run", "--once-per", schedule, f"{n}{value}", "-c", "echo ${TZ-None}", before=before)
                self.assertEqual(job.stdout, f"{value}\n")

    def test_info_and_log_find_the_same_zone(self) -> None:
        tokyo = self.zone("Asia/Tokyo")
        variables = {"TZ": "Tokyo", "TZDIR": "/usr/share/zoneinfo/Asia"}  # musl alone would not find it
        before = datetime.now(tokyo)
        screens = self.command("run", "--once-per", "month", "a", "redmutex", "info", "a", **variables).stdout
        screens += self.command("log", "a", **variables).stdout
        hours = f"{before:%H}|{datetime.now(tokyo):%H}"
        self.assertRegex(screens, rf"(?s)Since: ({hours}):.*\n({hours}):\d\d:\d\d ")

    def test_cron_tz_is_ignored(self) -> None:
        """Debian's cron passes CRON_TZ to the job, but ignores it for the schedule."""
        self.command("run", "--once-per", "@yearly", "a", "true", TZ="UTC")
        self.command("run", "--once-per", "@yearly", "-n", "a", "false", TZ="UTC", CRON_TZ="JST-9")

    def test_without_tzdata(self) -> None:
        words = ("run", "--once-per", "month", "a", "true")
        for zone in ("Europe/Berlin", ":Europe/Berlin", "Etc/GMT+1", "CET", "GB-Eire"):
            self.assertIn("install tzdata;", self.command(*words, before=WITHOUT_TZDATA, status=64, TZ=zone).stderr)
        for zone in ("", "UTC", "Etc/UTC", "WET0", "<+00>0"):
            self.command(*words, before=WITHOUT_TZDATA, TZ=zone)
        self.command("run", "--once-per", "@monthly Etc/UTC", "a", "false", before=WITHOUT_TZDATA, TZ="Asia/Tokyo")

    def test_an_old_name_may_need_another_package(self) -> None:
        self.zone("America/New_York")
        without_legacy = [
            "unshare",
            "--mount",
            "sh",
            "-c",
            'mount -t tmpfs none /usr/share/zoneinfo/US; exec "$@"',
            "-",
        ]
        for schedule, zone in (("day", "US/Eastern"), ("@daily US/Eastern", "UTC")):
            refusal = self.command(
                "run", "--once-per", schedule, "a", "true", before=without_legacy, status=64, TZ=zone
            )
            self.assertRegex(refusal.stderr, "hint: use a name such as America/New_York; .* tzdata-legacy\n")
