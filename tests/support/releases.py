# SPDX-License-Identifier: MIT
"""Installations of earlier releases, which variables such as REDMUTEX_1_2 name. `.ci/run` builds them."""

import os
import re
import unittest
from pathlib import Path

REASON = "needs an earlier release"  # summary.sh looks for these words


def versions() -> list[str]:
    """Return the versions in tests/compat/releases.txt, oldest first."""
    lines = (Path(__file__).resolve().parents[1] / "compat/releases.txt").read_text("utf-8").splitlines()
    return [line.split()[0] for line in lines if not line.startswith("#")]


def last() -> str:
    return versions()[-1]


def variable(version: str) -> str:
    """Return REDMUTEX_1_2 for 1.2.0, and REDMUTEX_1_2_1 for 1.2.1."""
    return "REDMUTEX_" + version.removesuffix(".0").replace(".", "_")


def has(version: str) -> bool:
    return bool(os.environ.get(variable(version)))


def prefix(version: str) -> str:
    """Return the prefix of a release such as "1.2.0", or skip the test."""
    if not has(version):
        raise unittest.SkipTest(REASON)
    return os.environ[variable(version)]


def prefixes() -> list[str]:
    """Return the prefixes of all releases that are at hand."""
    return [path for name, path in os.environ.items() if path and re.fullmatch(r"REDMUTEX(_\d+)+", name)]
