# SPDX-License-Identifier: MIT
"""The parameters of a memory:// URL. Those that describe a Redis server are ignored."""

from __future__ import annotations

import fnmatch
import math
import re
from urllib.parse import unquote

from .._address import Url
from .._errors import Invalid
from .._options import SLOTS_MAX, TIME_MAX_MS, TTL_MIN_MS, to_ms

UNIT_SECONDS = {
    **dict.fromkeys(["ms", "msec", "msecs"], 0.001),
    **dict.fromkeys(["s", "sec", "secs", "second", "seconds"], 1.0),
    **dict.fromkeys(["m", "min", "mins", "minute", "minutes"], 60.0),
    **dict.fromkeys(["h", "hr", "hrs", "hour", "hours"], 3600.0),
    **dict.fromkeys(["d", "day", "days"], 86400.0),
}
TIME_PART = re.compile(rf" *([0-9]+(?:\.[0-9]*)?|\.[0-9]+) *({'|'.join(UNIT_SECONDS)})(?![a-z]) *")


def matches(pattern: str, name: str) -> bool:
    """Only * is special."""
    return fnmatch.fnmatchcase(name, pattern.replace("[", "[[]").replace("?", "[?]"))


def count(key: str, value: str, maximum: int) -> int:
    if not value.isdecimal() or not 1 <= int(value) <= maximum:
        raise Invalid(f"invalid URL: {key} must be a number from 1 to {maximum}")
    return int(value)


def lease_ms(key: str, value: str) -> int:
    """Convert seconds, or a time with units such as 1h30m, like duration_parse() in common/input.c."""
    text = value if re.search("[a-z]", value) else f"{value}s"
    seconds = sum(float(number) * UNIT_SECONDS[unit] for number, unit in TIME_PART.findall(text))
    if TIME_PART.sub("", text) or not TTL_MIN_MS <= seconds * 1000 <= TIME_MAX_MS:
        raise Invalid(f"invalid URL: {key} must be a time from 10ms to 3650d")
    return to_ms(seconds)


class UrlSettings:
    ttl_ms = 3_600_000
    has_fences = True

    def __init__(self, url: str) -> None:
        self.sections = {"*": 1}  # the number of slots for each name or pattern
        for parameter in re.findall(r"[?&]([^?&=\s]+)=([^&\s]*)", Url(url).unquoted()):
            key, value = map(unquote, parameter)
            kind, _, pattern = key.partition(".")
            if kind == "slots":
                self.sections[pattern or "*"] = count(key, value, SLOTS_MAX)
            elif key == "expiration_in_seconds":
                self.ttl_ms = lease_ms(key, value)
            elif key == "fence":
                self.has_fences = value.lower() not in ("no", "false", "off", "0")

    def section_of(self, name: str) -> str:
        """The name itself, or else the pattern with the most literal characters."""
        candidates = [pattern for pattern in self.sections if matches(pattern, name)]
        return max(candidates, key=lambda pattern: len(pattern.replace("*", "")) if "*" in pattern else math.inf)
