# SPDX-License-Identifier: MIT
"""The periods of `run --once-per`, compared with Python's zoneinfo."""

from __future__ import annotations

import os
import random
import subprocess
import unittest
import zoneinfo
from datetime import datetime, timedelta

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
]


def ask(zone: str, questions: list[tuple[str, int]]) -> list[str]:
    lines = "".join(f"{period} {time}\n" for period, time in questions)
    program = f"{world.BUILD}/tests/client/periods"
    return subprocess.check_output([program], input=lines, text=True, env={**os.environ, "TZ": zone}).splitlines()


def wall(zone: zoneinfo.ZoneInfo, time: int) -> datetime:
    return datetime.fromtimestamp(time, zone).replace(tzinfo=None)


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


def starts(zone: zoneinfo.ZoneInfo, period: str, tick: datetime) -> list[int]:
    """The Unix times at which this tick begins a period."""
    earlier, later = sorted(int(tick.replace(tzinfo=zone, fold=fold).timestamp()) for fold in (0, 1))
    if LENGTHS[period] <= HOUR:
        return [time for time in (earlier, later) if wall(zone, time) == tick]
    if wall(zone, earlier) == tick:
        return [earlier]
    quarters = range(earlier - earlier % (15 * MINUTE), later + 1, 15 * MINUTE)
    return [next(time for time in quarters if wall(zone, time) > tick)]


def expected(zone: zoneinfo.ZoneInfo, period: str, offset: int, time: int) -> tuple[int, int]:
    nearby = {tick for n in (-1, 0, 1) for tick in ticks(period, wall(zone, time + n * LENGTHS[period]))}
    times = [start for tick in nearby for start in starts(zone, period, tick + timedelta(seconds=offset))]
    return max(start for start in times if start <= time), min(start for start in times if start > time)


class Calendar(unittest.TestCase):
    def compare(self, name: str, year: int, n_changes: int) -> None:
        zone = zoneinfo.ZoneInfo(name)
        chance = random.Random(name)
        new_year = int(datetime(year, 1, 1, tzinfo=zone).timestamp())
        hours = range(new_year, new_year + 365 * DAY, HOUR)
        changed = changes(zone, hours)
        self.assertEqual(len(changed), n_changes)
        samples = {}
        for near in [*changed * 10, new_year, *chance.sample(hours, 5)]:
            for period, length in LENGTHS.items():
                at_night = chance.choice([0, 6 * DAY]) + chance.randrange(8) * 30 * MINUTE
                offset = chance.choice([0, at_night % length, chance.randrange(length)])
                time = near + chance.randrange(-2 * HOUR, 2 * HOUR)
                start, end = expected(zone, period, offset, time)
                for moment in (start, time, end - 1):
                    samples[f"{period}+{offset}s", moment] = f"{start} {end}"
        answers = dict(zip(samples, ask(name, list(samples))))
        for question, answer in samples.items():
            self.assertEqual(answers[question], answer, question)

    def test_samples(self) -> None:
        for name, year, n_changes in ZONES:
            try:
                zoneinfo.ZoneInfo(name)
            except zoneinfo.ZoneInfoNotFoundError:
                self.skipTest("tzdata is not installed")
            with self.subTest(name):
                self.compare(name, year, n_changes)

    def test_other_spellings(self) -> None:
        for texts in ("day 24h 1d day+0h", "hour+5m 60m+300s 1h+5min", "week+6d3h30m week+147.5h"):
            (answer,) = set(ask("UTC0", [(text, 10**9) for text in texts.split()]))
            self.assertRegex(answer, r"^\d+ \d+$")

    def test_invalid_periods(self) -> None:
        for part, texts in (
            ("length", f"daily Day year 60 0m 30s 90s 7m 90m 5h 2d 7d 28d -1h +3h day-1h {'9' * 30}m {'x' * 90}"),
            ("offset", f"day+ day+3 day+03:00 day+24h day+-1h day+1h+1h 5m+5m hour+1ms month+28d day+{'9' * 30}h"),
        ):
            words = texts.split()
            self.assertEqual(dict(zip(words, ask("UTC0", [(word, 0) for word in words]))), dict.fromkeys(words, part))
