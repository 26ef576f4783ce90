# SPDX-License-Identifier: MIT
"""The parameters of a memory:// URL. Those that describe a Redis server are ignored."""

from __future__ import annotations

import fnmatch
import math
import re
from urllib.parse import unquote

from .._errors import Invalid
from .._options import SLOTS_MAX, TIME_MAX_MS


def matches(pattern: str, name: str) -> bool:
    """Only * is special."""
    return fnmatch.fnmatchcase(name, re.sub(r"[\[?]", r"[\g<0>]", pattern))


def count(key: str, value: str, maximum: int) -> int:
    if not value.isdecimal() or not 1 <= int(value) <= maximum:
        raise Invalid(f"invalid URL: {key} must be a number from 1 to {maximum}")
    return int(value)


class UrlSettings:
    ttl_ms = 3_600_000
    has_fences = True

    def __init__(self, url: str) -> None:
        self.sections = {"*": 1}  # the number of slots for each name or pattern
        for parameter in re.findall(r"[?&]([^?&=\s]+)=([^&\s]*)", url):
            key, value = map(unquote, parameter)
            kind, _, pattern = key.partition(".")
            if kind == "slots":
                self.sections[pattern or "*"] = count(key, value, SLOTS_MAX)
            elif key == "expiration_in_seconds":
                self.ttl_ms = count(key, value, TIME_MAX_MS // 1000) * 1000
            elif key == "fence":
                self.has_fences = value.lower() not in ("no", "false", "off", "0")

    def section_of(self, name: str) -> str:
        """The name itself, or else the pattern with the most literal characters."""
        candidates = [pattern for pattern in self.sections if matches(pattern, name)]
        return max(candidates, key=lambda pattern: len(pattern.replace("*", "")) if "*" in pattern else math.inf)
