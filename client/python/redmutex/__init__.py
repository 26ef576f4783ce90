# SPDX-License-Identifier: MIT
"""Named locks from redmutexd, the local lock broker.

    import redmutex

    with redmutex.lock("nightly", wait=60) as lock:
        store(report, fence=lock.fence)

For locks across hosts, set REDMUTEX_URL to the URL of a Redis server. For tests, see `redmutex.testing`.

The module-level functions share one client per process. Create a `Client` to use a different URL, socket or
timeouts. Times are in seconds. All exceptions derive from `Error`. For asyncio, use `redmutex.aio`.
"""

from __future__ import annotations

import sys as _sys
import typing as _typing

from ._address import DEFAULT_SOCKET
from ._client import Client, Guard, Lock, Locks, Lost, _shared
from ._errors import (
    AlreadyDone,
    AlreadyLocked,
    Cancelled,
    Closed,
    ConnectFailed,
    Deadlock,
    Denied,
    Error,
    Forked,
    Internal,
    Invalid,
    Limit,
    LineTooLong,
    LockLost,
    ProtocolError,
    ShuttingDown,
    Superseded,
    Syntax,
    TimedOut,
    Unavailable,
    UnknownCommand,
    UnknownMutex,
    UnlockFail,
    Unsupported,
)
from ._events import Event, add_listener, remove_listener
from ._version import __version__

__all__ = [
    "__version__",
    "DEFAULT_SOCKET",
    "AlreadyDone",
    "AlreadyLocked",
    "Cancelled",
    "Client",
    "Closed",
    "ConnectFailed",
    "Deadlock",
    "Denied",
    "Error",
    "Event",
    "Forked",
    "Guard",
    "Info",
    "Internal",
    "Invalid",
    "Limit",
    "LineTooLong",
    "Lock",
    "LockLost",
    "Locks",
    "Lost",
    "ProtocolError",
    "ShuttingDown",
    "Superseded",
    "Syntax",
    "TimedOut",
    "Unavailable",
    "UnknownCommand",
    "UnknownMutex",
    "UnlockFail",
    "Unsupported",
    "acquire",
    "acquire_all",
    "add_listener",
    "break_",
    "client",
    "dequeue",
    "exists",
    "extend",
    "info",
    "list",
    "lock",
    "lock_all",
    "ping",
    "queue",
    "release",
    "remove_listener",
    "set_slots",
    "stats",
    "wait",
]

if "uwsgi" in _sys.modules:
    # It may fork while a thread imports one of these on demand, and its workers would hang in the same import.
    import inspect as _inspect  # noqa: F401
    import logging as _logging  # noqa: F401

    from . import _info  # noqa: F401

if _typing.TYPE_CHECKING:
    from ._info import Info
else:

    def __getattr__(name):
        """Import `Info` at its first use, because `dataclasses` is slow to import."""
        if name != "Info":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from ._info import Info

        return Info

    def __dir__():
        return [*globals(), "Info"]


def client() -> Client:
    """Return the shared client used by the module-level functions."""
    return _shared


acquire = _shared.acquire
acquire_all = _shared.acquire_all
break_ = _shared.break_
queue = _shared.queue
set_slots = _shared.set_slots
dequeue = _shared.dequeue
exists = _shared.exists
extend = _shared.extend
info = _shared.info
list = _shared.list
lock = _shared.lock
lock_all = _shared.lock_all
ping = _shared.ping
release = _shared.release
stats = _shared.stats
wait = _shared.wait
