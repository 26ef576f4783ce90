# SPDX-License-Identifier: MIT
"""The daemon and all clients agree on a holder's time to stop: a third of the lease, at most 5 s.

The daemon keeps a key for that time after its lease, and the clients warn or stop a holder that long before the lease
ends. If one of them counted differently, a holder could still be at work when the next one starts.
"""

import re
import unittest
from pathlib import Path
from typing import NamedTuple

from world import SRCDIR

# The smaller of a part of a lease and a limit, in C, Python or JavaScript.
RULE = re.compile(r"min(?:_i64)?\([^,\n]*(?:ttl|lease)[^,\n]* //? (?P<divisor>\d+), (?P<limit>[^()\n]+)\)")


class Copy(NamedTuple):
    path: str
    limit: str  # as the rule spells it
    number: str  # a pattern for the limit's number
    unit_ms: int = 1
    number_path: str = ""  # if the number is in another file


PYTHON = "client/python/redmutex"
COPIES = (
    Copy("daemon/core/data/lease.h", "5 * SECOND_US", r"(\d+) \* SECOND_US\);", unit_ms=1000),
    Copy("client/cli/run/lease_watch.c", "MARGIN_MS", r" MARGIN_MS = (\d+);"),
    Copy("client/lib/lease.c", "NOTICE_MS * 1000", r" NOTICE_MS = (\d+);"),
    Copy("client/node/lib/lock.js", "MAX_NOTICE_MS", r"MAX_NOTICE_MS = (\d+);"),
    Copy("client/node/lib/memory/mutex.js", "MAX_NOTICE_MS", r"MAX_NOTICE_MS = (\d+);"),
    Copy(f"{PYTHON}/_memory/broker.py", "NOTICE_NS", r"NOTICE_NS = (\d+) \* MS_NS", 1, f"{PYTHON}/_clock.py"),
    Copy(f"{PYTHON}/_protocol/lock_state.py", "NOTICE_NS", r"NOTICE_NS = (\d+) \* MS_NS", 1, f"{PYTHON}/_clock.py"),
)


def read(path: str) -> str:
    return Path(SRCDIR, path).read_text("utf-8")


class Notice(unittest.TestCase):
    def test_each_copy_takes_a_third_of_the_lease(self) -> None:
        for copy in COPIES:
            with self.subTest(copy.path):
                rules = [rule for rule in RULE.finditer(read(copy.path)) if rule["limit"] == copy.limit]
                self.assertEqual([rule["divisor"] for rule in rules], ["3"])

    def test_each_copy_has_a_limit_of_five_seconds(self) -> None:
        for copy in COPIES:
            with self.subTest(copy.path):
                numbers = re.findall(copy.number, read(copy.number_path or copy.path))
                self.assertEqual([int(number) * copy.unit_ms for number in numbers], [5000])
