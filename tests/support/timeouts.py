# SPDX-License-Identifier: MIT
"""Gives the daemons of tests long timeouts for their stores, since a busy machine can exceed the defaults of 1 s.

world.Daemon and url_case.py add each timeout that a configuration or URL does not set. A test that waits for a timeout
sets that key itself, or is marked with @default_timeouts.
"""

import re
import unittest
from typing import Optional, TypeVar

LONG_MS = 60_000
KEYS = ("connect_timeout_ms", "command_timeout_ms")

Tests = TypeVar("Tests")  # a test, or a class of tests

are_long = True


def default_timeouts(tests: Tests) -> Tests:
    """Leave the configurations and URLs of a test or class as they are written, from its setUp() on."""
    setattr(tests, "has_default_timeouts", True)
    return tests


def use_default_timeouts() -> None:
    """Like @default_timeouts, for a program that does not use unittest."""
    global are_long
    are_long = False


def choose_for(test: Optional[unittest.TestCase]) -> None:
    """Called before each test, and with None after it."""
    global are_long
    method = getattr(test, test.id().rpartition(".")[2], None) if test else None
    are_long = not any(hasattr(each, "has_default_timeouts") for each in (test, method))


def missing_keys(text: str) -> list[str]:
    return [key for key in KEYS if are_long and not re.search(rf"(?m)(^|[?&]){key} *=", text)]


def patient_ini(ini: str) -> str:
    """Add the timeouts to [defaults]. If that section is missing, it is appended, so that line numbers stay."""
    defaults = re.search(r"(?ms)^\[defaults\]\n(.*?)(?=^\[|\Z)", ini)
    lines = "".join(f"{key} = {LONG_MS}\n" for key in missing_keys(defaults[1] if defaults else ""))
    if defaults:
        return ini[: defaults.start(1)] + lines + ini[defaults.start(1) :]
    return f"{ini}\n[defaults]\n{lines}" if lines else ini


def patient_url(url: str) -> str:
    """Add the timeouts to a server's URL, or to the last of several. The result selects another URL daemon."""
    if not re.match(r"(redis|valkey|unix)[a-z-]*://", url):
        return url
    for key in missing_keys(url):
        separator = "&" if "?" in url.split()[-1] else "?"
        url += f"{separator}{key}={LONG_MS}"
    return url
