# SPDX-License-Identifier: MIT
"""Histories of exclusive locks in which a client holds a lock until it has finished its work."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple


class Grant(NamedTuple):
    lock: str
    who: str
    asked_ns: int
    granted_ns: int
    finished_ns: int  # the work has ended, or has paused for the check that failed
    released_ns: int
    was_lost: bool

    def operations(self) -> Iterator[dict[str, object]]:
        common = {"lock": self.lock, "who": self.who, "mode": "exclusive", "fence": 0}
        yield {"do": "acquire", "call": self.asked_ns, "return": self.granted_ns, **common}
        yield {"do": "release", "call": self.finished_ns, "return": self.released_ns, **common}


def overlaps(grants: list[Grant]) -> Iterator[tuple[Grant, Grant]]:
    """Yield each grant that came while another client held the lock, after the grant of that client."""
    last_to_finish: dict[str, Grant] = {}
    for grant in sorted(grants, key=lambda each: each.granted_ns):
        earlier = last_to_finish.get(grant.lock)
        if earlier and grant.granted_ns < earlier.finished_ns:
            yield earlier, grant
        if not earlier or grant.finished_ns > earlier.finished_ns:
            last_to_finish[grant.lock] = grant


def save_operations(grants: list[Grant], file_name: str) -> None:
    """Write the history in the format of operations.py, if OPERATIONS names a directory for it."""
    if directory := os.environ.get("OPERATIONS"):
        lines = (f"{json.dumps(operation)}\n" for grant in grants for operation in grant.operations())
        Path(directory, file_name).write_text("".join(lines), "utf-8")
