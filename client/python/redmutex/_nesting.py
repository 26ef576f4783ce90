# SPDX-License-Identifier: MIT
"""Passes on the locks of enclosing `redmutex run` commands. The daemon decides whether a request nests under one."""

from __future__ import annotations

import os
import re

from ._session import Call
from ._wire import LINE_MAX, TOKEN_LENGTH, percent_decode, request_line

PARENTS_MAX = 8
LONGEST_TAG = "9" * 20

_ENTRY = re.compile(r"([A-Za-z0-9+/]{43}=):(.+)")


def add_parents(call: Call) -> None:
    """Add parent= to an ACQUIRE or WAIT, from REDMUTEX_HELD: the innermost tokens of its name that fit on the line."""
    held = os.environ.get("REDMUTEX_HELD")
    if not held:
        return
    entries = filter(None, map(_ENTRY.fullmatch, reversed(held.split())))
    tokens = [entry[1] for entry in entries if percent_decode(entry[2]) == call.words[0]]
    if tokens:
        used = len(request_line(call.tag, call.verb, call.words, call.options) + f"{LONGEST_TAG} parent=".encode())
        room = min((LINE_MAX - used) // (TOKEN_LENGTH + 1), PARENTS_MAX)
        if room > 0:
            call.options = {**call.options, "parent": ",".join(tokens[:room])}
