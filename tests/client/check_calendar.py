# SPDX-License-Identifier: MIT
"""The periods of `run --once-per`, compared with Python's zoneinfo."""

from __future__ import annotations

import functools
import itertools
import os
import random
import resource
import struct
import subprocess
import tempfile
import unittest
import zoneinfo
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Iterator, Sequence

import world

MINUTE, HOUR, DAY = 60, 3600, 86400
LENGTHS = {"minute": MINUTE, "5m": 5 * MINUTE, "20m": 20 * MINUTE, "hour": HOUR, "2h": 2 * HOUR, "6h": 6 * HOUR}
LENGTHS.update(day=DAY, week=7 * DAY, month=28 * DAY)
# A zone, a year, and how often the clocks change in it.
ZONES = [
    ("UTC", 1970, 0),
    ("Europe/Berlin", 2024, 2),
    ("America/New_York", 2023, 2),
    ("America/St_Johns", 2022, 2),  # -03:30
    ("America/Havana", 2020, 2),  # repeats the midnight that begins November
    ("America/Santiago", 2021, 2),  # skips midnight
    ("Asia/Kolkata", 2028, 0),  # +05:30
    ("Pacific/Chatham", 2022, 2),  # +12:45
    ("Australia/Lord_Howe", 2022, 2),  # changes by half an hour
    ("Antarctica/Troll", 2022, 2),  # changes by two hours
    ("Pacific/Apia", 2011, 3),  # skips a day
    ("America/Nuuk", 2040, 2),  # its rule has a negative hour
    ("EST5EDT", 2031, 2),  # these two names look like POSIX rules for TZ
    ("GB-Eire", 2026, 2),
]
LEGACY_ZONES = ("EST5EDT", "GB-Eire")  # Debian 13 has them in tzdata-legacy
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()


def ask(zone: str, questions: list[tuple[str, int]], **variables: str) -> list[str]:
    lines = "".join(f"{time} {schedule}\n" for schedule, time in questions)
    program = f"{world.BUILD}/tests/client/periods"
    variables = {**os.environ, "TZ": zone, **variables}
    return subprocess.check_output([program], input=lines, text=True, env=variables, timeout=world.WAIT_S).splitlines()


def wall(zone: zoneinfo.ZoneInfo, time: int) -> datetime:
    return datetime.fromtimestamp(time, zone).replace(tzinfo=None)


@functools.lru_cache(maxsize=None)
def changes(zone: zoneinfo.ZoneInfo, hours: range) -> list[int]:
    return [time for time in hours if wall(zone, time) - wall(zone, time - HOUR) != timedelta(hours=1)]


def ticks(period: str, near: datetime) -> list[datetime]:
    """The times around `near` for which a crontab would schedule such a job."""
    midnight = datetime(near.year, near.month, near.day)
    if period in ("week", "month"):
        days = [midnight + timedelta(days=n) for n in range(-63, 34)]
        return [day for day in days if (day.weekday() == 0 if period == "week" else day.day == 1)]
    step = timedelta(seconds=LENGTHS[period])
    return [midnight + ((near - midnight) // step + n) * step for n in range(-3, 4)]


def starts(zone: zoneinfo.ZoneInfo, is_fixed: bool, tick: datetime) -> list[int]:
    """The Unix times at which this tick begins a period."""
    earlier, later = sorted(int(tick.replace(tzinfo=zone, fold=fold).timestamp()) for fold in (0, 1))
    if not is_fixed:
        return [time for time in (earlier, later) if wall(zone, time) == tick]
    if wall(zone, earlier) == tick:
        return [earlier]
    quarters = range(earlier - earlier % (15 * MINUTE), later + 1, 15 * MINUTE)
    return [next(time for time in quarters if wall(zone, time) > tick)]


def expected(zone: zoneinfo.ZoneInfo, period: str, offset: int, time: int) -> tuple[int, int]:
    nearby = {tick for n in (-1, 0, 1) for tick in ticks(period, wall(zone, time + n * LENGTHS[period]))}
    is_fixed = LENGTHS[period] > HOUR
    times = [start for tick in nearby for start in starts(zone, is_fixed, tick + timedelta(seconds=offset))]
    return max(start for start in times if start <= time), min(start for start in times if start > time)


@dataclass
class Field:
    text: str
    values: set[int]

    @property
    def has_star(self) -> bool:
        return self.text.startswith("*")


def random_field(
    chance: random.Random, values: range, likely: Sequence[int], names: Sequence[str] = (), star: float = 0.4
) -> Field:
    """The values are chosen first and then spelled, so that the oracle needs no parser. star: the chance of `*`."""

    def spell(value: int) -> str:
        name = dict(zip(values, names)).get(value, f"{value:02}")
        return chance.choice([str(value), name, name.upper()])

    if chance.random() < star:
        return Field("*", set(values))
    texts, chosen = [], set()
    for _ in range(chance.choice([1, 1, 2, 3])):
        first = chance.choice(chance.choice([likely, values]))
        last = chance.randint(first, values[-1])
        step = chance.choice([2, 3, 7, 15, 45])
        text, part = chance.choice(
            [
                *3 * [(spell(first), range(first, first + 1))],
                (f"{spell(first)}-{spell(last)}", range(first, last + 1)),
                (f"{spell(first)}-{spell(last)}/{step}", range(first, last + 1, step)),
                (f"*/{step}", values[::step]),
            ]
        )
        texts.append(text)
        chosen.update(part)
    return Field(",".join(texts), chosen)


class Crontab:
    """Random fields, which often have a tick on the day of `near`, in the hours when clocks change."""

    def __init__(self, chance: random.Random, near: datetime) -> None:
        self.minute = random_field(chance, range(60), [0, 30], star=0.05)
        self.hour = random_field(chance, range(24), [0, 1, 2, 3, 23])
        self.day = random_field(chance, range(1, 32), [near.day, 29])
        self.month = random_field(chance, range(1, 13), [near.month], MONTHS)
        self.weekday = random_field(chance, range(8), [near.isoweekday(), 0], WEEKDAYS)
        self.text = " ".join(field.text for field in (self.minute, self.hour, self.day, self.month, self.weekday))

    def has_day(self, day: datetime) -> bool:
        matches = [day.day in self.day.values, bool({day.isoweekday(), day.isoweekday() % 7} & self.weekday.values)]
        combine = all if self.day.has_star or self.weekday.has_star else any
        return day.month in self.month.values and combine(matches)

    def starts_by_day(self, zone: zoneinfo.ZoneInfo, first: datetime, step: int) -> Iterator[list[int]]:
        is_fixed = not self.minute.has_star and not self.hour.has_star
        times = list(itertools.product(self.hour.values, self.minute.values))
        for day in filter(self.has_day, (first + timedelta(days=step * n) for n in range(41 * 366))):
            ticks = (day.replace(hour=hour, minute=minute) for hour, minute in times)
            yield [start for tick in ticks for start in starts(zone, is_fixed, tick)]

    def period(self, zone: zoneinfo.ZoneInfo, time: int) -> tuple[int, int] | None:
        today = wall(zone, time).replace(hour=0, minute=0, second=0)
        # The neighbours of the first day with a result count too, since the clocks may repeat midnight.
        days = (self.starts_by_day(zone, today + timedelta(days=1), -1), self.starts_by_day(zone, today, 1))
        earlier = filter(None, ([start for start in day if start <= time] for day in days[0]))
        later = filter(None, ([start for start in day if start > time] for day in days[1]))
        found = [sum(itertools.islice(side, 2), []) for side in (earlier, later)]
        return (max(found[0]), min(found[1])) if all(found) else None


def utc(date: str) -> int:
    return int(datetime.fromisoformat(date).replace(tzinfo=timezone.utc).timestamp())


class CalendarCase(unittest.TestCase):
    def zone(self, name: str) -> zoneinfo.ZoneInfo:
        try:
            return zoneinfo.ZoneInfo(name)
        except zoneinfo.ZoneInfoNotFoundError:
            self.skipTest("tzdata is not installed")

    def zones(self) -> Iterator[tuple[zoneinfo.ZoneInfo, list[int], list[int]]]:
        """Each zone, with the times at which its clocks change, and some others."""
        installed = zoneinfo.available_timezones()
        for name, year, n_changes in ZONES:
            if name in LEGACY_ZONES and name not in installed:
                continue
            zone = self.zone(name)
            new_year = int(datetime(year, 1, 1, tzinfo=zone).timestamp())
            hours = range(new_year, new_year + 365 * DAY, HOUR)
            changed = changes(zone, hours)
            self.assertEqual(len(changed), n_changes, name)
            yield zone, changed, [new_year, *random.Random(name).sample(hours, 5)]

    def assert_answers(self, zone: str, samples: dict[tuple[str, int], str], **variables: str) -> None:
        answers = dict(zip(samples, ask(zone, list(samples), **variables)))
        for question, answer in samples.items():
            self.assertEqual(answers[question], answer, (zone, question))

    def assert_same(self, *texts: str, zone: str = "UTC0", times: Sequence[int] = (10**9,)) -> None:
        wanted = ask(zone, [(texts[0], time) for time in times])
        self.assertRegex(wanted[0], r"^\d+ \d+$")
        self.assert_answers(zone, {(text, time): answer for text in texts for time, answer in zip(times, wanted)})

    def assert_refused(self, problem: str, *texts: str) -> None:
        for text, answer in zip(texts, ask("UTC0", [(text, 0) for text in texts])):
            self.assertRegex(answer, problem, text)


class Intervals(CalendarCase):
    def test_samples(self) -> None:
        for zone, changed, others in self.zones():
            chance = random.Random(zone.key)
            samples = {}
            for near, (period, length) in itertools.product(
                changed * (10 if world.TEST_EXHAUSTIVE else 4) + others, LENGTHS.items()
            ):
                at_night = chance.choice([0, 6 * DAY]) + chance.randrange(8) * 30 * MINUTE
                offset = chance.choice([0, at_night % length, chance.randrange(length)])
                time = near + chance.randrange(-2 * HOUR, 2 * HOUR)
                start, end = expected(zone, period, offset, time)
                for moment in (start, time, end - 1):
                    samples[f"{period}+{offset}s", moment] = f"{start} {end}"
            self.assert_answers(zone.key, samples)

    def test_other_spellings(self) -> None:
        for texts in ("day 24h 1d day+0h", "hour+5m 60m+300s 1h+5min", "week+6d3h30m week+147.5h"):
            self.assert_same(*texts.split())
        self.assert_same("day+3h30m", "day+ 3h 30m", "24 h+3 h 30 m")

    def test_invalid_periods(self) -> None:
        lengths = f"daily Day year 60 0m 30s 90s 7m 90m 5h 2d 7d 28d -1h +3h day-1h {'9' * 30}m {'x' * 90}"
        offsets = f"day+ day+3 day+03:00 day+24h day+-1h day+1h+1h 5m+5m hour+1ms month+28d day+{'9' * 30}h"
        self.assert_refused("^invalid schedule", *lengths.split())
        self.assert_refused("^invalid offset", *offsets.split())


class Fields(CalendarCase):
    def assert_ticks(self, schedule: str, *dates: str) -> None:
        """The dates are consecutive ticks, in UTC."""
        times = [utc(date) for date in dates]
        self.assert_answers("UTC0", {(schedule, start): f"{start} {end}" for start, end in zip(times, times[1:])})

    def test_samples(self) -> None:
        for zone, changed, others in self.zones():
            chance = random.Random(zone.key)
            samples = {}
            for near in changed * (30 if world.TEST_EXHAUSTIVE else 4) + others:
                time = near + chance.randrange(-2 * HOUR, 2 * HOUR)
                crontab = Crontab(chance, wall(zone, near))
                if period := crontab.period(zone, time):
                    for moment in (period[0], time, period[1] - 1):
                        samples[crontab.text, moment] = "{} {}".format(*period)
            self.assertGreater(len(samples), 10)
            self.assert_answers(zone.key, samples)
            named = {(f"{text} {zone.key}", time): answer for (text, time), answer in samples.items()}
            self.assert_answers("JST-9", named)

    def test_one_restricted_day_field_is_enough(self) -> None:
        self.assert_ticks("0 0 1,15 * fri", "2027-01-29", "2027-02-01", "2027-02-05", "2027-02-12", "2027-02-15")
        self.assert_ticks("0 0 30 2 fri", "2027-02-19", "2027-02-26", "2028-02-04")

    def test_with_a_star_both_day_fields_must_match(self) -> None:
        self.assert_ticks("0 0 */2 * fri", "2027-01-01", "2027-01-15", "2027-01-29", "2027-02-05")
        self.assert_ticks("0 0 29 2 */7", "2060-02-29", "2088-02-29", "2128-02-29")

    def test_other_spellings(self) -> None:
        self.assert_same("0 0 * * 0", "0 0 * * 7", "00 00 * * Sun", "@weekly", " 0\t0  * * sun\tUTC ")
        self.assert_same("0 0 1 1 *", "0 0 1 JAN *", "@yearly", "@annually", "*/90 */24 1 1 *")
        self.assert_same("0 9 * * 1-5", "0 9 * * mon-fri", "0 9 * * 1,tue,3-FRI", times=range(DAY, 8 * DAY, DAY))

    def test_step_after_a_value_continues_to_the_end(self) -> None:
        times = range(utc("2027-01-01"), utc("2028-01-01"), 17 * HOUR + 7 * MINUTE)
        for texts in (
            ("5/20 * * * *", "5,25,45 * * * *"),
            ("0 1/6 * * *", "0 1-23/6 * * *"),
            ("0 2,21/1 * * *", "0 2,21-23 * * *"),
            ("0 0 1/15 * fri", "0 0 1,16,31 * fri"),
            ("0 0 1 feb/5 *", "0 0 1 2,7,12 *"),
            ("0 0 * * 1/2", "0 0 * * mon,wed,fri"),
        ):
            self.assert_same(*texts, zone="CET-1CEST,M3.5.0,M10.5.0/3", times=times)

    def test_intervals_have_the_same_periods_as_their_fields(self) -> None:
        """Also when the clocks change."""
        times = [change + n * 20 * MINUTE for change in (1711846800, 1729990800) for n in range(-9, 10)]
        for texts in (
            ("day+3h", "0 3 * * *"),
            ("day+2h30m", "30 2 * * *"),
            ("day", "@daily", "@midnight"),
            ("hour", "@hourly"),
            ("hour+30m", "30 * * * *"),
            ("minute", "* * * * *"),
            ("5m", "*/5 * * * *"),
            ("6h", "0 */6 * * *"),
            ("2h", "0 0-23/2 * * *"),
            ("week+6d3h", "0 3 * * sun"),
            ("month", "@monthly"),
            ("month+14d", "0 0 15 * *"),
        ):
            self.assert_same(*texts, zone="CET-1CEST,M3.5.0,M10.5.0/3", times=times)

    def test_invalid_fields(self) -> None:
        minutes = (
            f"60 -1 1- 1, ,1 1,,2 5/ 5/0 /5 60/5 5/2-9 */0 */ */-1 *-5 ** 1-2-3 1/2/3 30-10 0~30 H jan 0x1 {'9' * 30}"
        )
        self.assert_refused("^invalid minute", *(f"{minute} 3 * * *" for minute in minutes.split()))
        self.assert_refused("^invalid hour", "0 24 * * *", "0 22-2 * * *", "0 3am * * *")
        self.assert_refused("^invalid day of month", *(f"0 3 {day} * *" for day in "0 32 L 15W ?".split()))
        self.assert_refused("^invalid month", *(f"0 3 * {month} *" for month in "0 13 january ja mon".split()))
        self.assert_refused("^invalid day of week", *(f"0 3 * * {day}" for day in "8 5L 5#3 sat-sun monday".split()))
        self.assert_refused("^invalid day of week", "0 3 * * 7/2")
        self.assert_refused("^too few", "0 3", "0 3 * *", "*/5 *")
        self.assert_refused("^too many", *(f"0 0 3 * * {sixth}" for sixth in ("*", "?", "MON-FRI", "* 2027", "UTC x")))
        self.assert_refused("^unsupported", "@reboot", "@every 1h", "@Daily", "@")
        self.assert_refused("never comes", "0 0 30 2 *", "0 0 31 apr,jun */2")
        self.assert_refused(
            "^unknown time zone", *(f"@daily {zone}" for zone in ("Mars", "Europe", "UTC+2", "zone.tab"))
        )

    def test_ticks_that_summer_time_always_skips(self) -> None:
        self.assert_answers("CET-1CEST,M3.5.0,M10.5.0/3", {("* 2 25-31 3 */7", 10**9): "never"})

    def test_a_rare_tick_is_found_within_a_millisecond(self) -> None:
        """A scan of every minute would take a hundred times as long. This counts CPU time, so load does not matter."""
        for schedule in ("0 0 29 2 *", "* * 29 2 *"):
            before = resource.getrusage(resource.RUSAGE_CHILDREN)
            ask("CET-1CEST,M3.5.0,M10.5.0/3", [(schedule, 10**9 + n * 5 * DAY) for n in range(1000)])
            after = resource.getrusage(resource.RUSAGE_CHILDREN)
            self.assertLess(after.ru_utime - before.ru_utime, 1)


class Zones(CalendarCase):
    def test_leap_seconds_do_not_move_a_tick(self) -> None:
        """Debian 13 has right/UTC only in tzdata-legacy, so this writes a zone with one leap second."""
        header = struct.pack(">4s16x6i", b"TZif", 0, 0, 1, 0, 1, 4)
        data = struct.pack(">i2x4sii", 0, b"UTC", utc("1972-07-01"), 1)
        schedules = ("0 3 * * *", "*/5 * * * *", "59 23 31 12 *", "@monthly", "0 0 29 2 */7", "day+3h")
        questions = [(text, utc("2027-03-01") + seconds) for text in schedules for seconds in (-1, 0, 1, DAY)]
        with tempfile.NamedTemporaryFile(buffering=0) as zone:
            zone.write(header + data)
            self.assertEqual(ask(zone.name, questions), ask("UTC0", questions))

    def test_search_ends_beyond_the_years_of_the_c_library(self) -> None:
        self.assert_answers("UTC0", {("0 3 1 6 *", 2**60): "never"})

    def test_a_rule_without_dates_has_those_of_the_usa(self) -> None:
        times = [utc(f"2027-{date}") for date in ("01-15", "03-14 12:00", "07-01", "11-07 12:00")]
        questions = [("day", time) for time in times]
        for rule in ("EST5EDT", "ABC5DEF", "<-05>5<-04>4"):
            self.assertEqual(ask(rule, questions), ask("EST5EDT,M3.2.0,M11.1.0", questions), rule)

    def test_a_file_is_found_by_path_or_in_tzdir(self) -> None:
        self.zone("Asia/Tokyo")
        samples = {("day", DAY): f"{15 * HOUR} {15 * HOUR + DAY}"}
        for path in (":Asia/Tokyo", "/usr/share/zoneinfo/Asia/Tokyo", ":/usr/share/zoneinfo/Asia/Tokyo"):
            self.assert_answers(path, samples)
        self.assert_answers("Tokyo", samples, TZDIR="/usr/share/zoneinfo/Asia")
