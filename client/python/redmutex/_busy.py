# SPDX-License-Identifier: MIT
"""The message of `AlreadyLocked`."""

from __future__ import annotations

import contextlib
import sys
from typing import Optional

from ._wire import Reply

if sys.platform != "win32":
    import pwd


def describe_busy(name: str, info: Reply) -> Optional[str]:
    """Say why a lock is not available. Return None if the reply to INFO does not tell, or if the lock is free again."""
    if (slots := info.number("slots")) is not None:
        taken = info.number("taken")
        return f"lock {name!r} has {taken} of {slots} slots in use" if taken else None
    if (resting := info.seconds("resting")) is not None:
        return f"lock {name!r} is cooling down for another {duration(resting)}"
    holder, held, uid, pid = info.decoded("holder"), info.seconds("held"), info.number("uid"), info.number("pid")
    if holder not in ("here", "elsewhere"):
        return None
    text = f"lock {name!r} {'is' if held is None else 'has been'} held"
    if user := info.decoded("user") or (None if uid is None else user_name(uid)):
        text += f" by {user}"
    if holder == "elsewhere":
        text += f" on {info.decoded('host') or 'another host'}"
    if details := ", ".join(filter(None, [info.decoded("note") or info.decoded("comm"), f"pid {pid}" if pid else ""])):
        text += f" ({details})"
    if held is not None:
        text += f" for {duration(held)}"
    if (silent := info.seconds("silent")) is not None:
        text += f", but its host has not renewed it for {duration(silent)}"
    if (holders := info.number("holders") or 0) > 1:
        text += f", shared by {holders} holders"
    # Another user chose the note, and the message may end up in a terminal.
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def user_name(uid: int) -> str:
    if sys.platform != "win32":
        with contextlib.suppress(KeyError):
            return pwd.getpwuid(uid).pw_name
    return f"uid {uid}"


def duration(seconds: float) -> str:
    """Format a time in its two largest units, such as 3h59m."""
    minutes, seconds = divmod(int(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return f"{days}d{hours}h"
    if hours:
        return f"{hours}h{minutes}m"
    return f"{minutes}m{seconds}s" if minutes else f"{seconds}s"
