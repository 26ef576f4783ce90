# SPDX-License-Identifier: MIT
"""Named locks from redmutexd, the local lock broker.

    import redmutex

    with redmutex.lock("nightly", wait=60) as lock:
        store(report, fence=lock.fence)

The functions of this module are the methods of a client that the whole process shares; `Client` makes
another one. Times are seconds. All errors derive from `Error`. `redmutex.aio` has the same for asyncio.
"""

from __future__ import annotations

from ._client import Client, Guard, Lock, Locks, Lost, _shared
from ._errors import (
    AlreadyLocked, Cancelled, Closed, ConnectFailed, Deadlock, Denied, Error, Forked, Internal, Invalid,
    Limit, LineTooLong, LockLost, ProtocolError, ShuttingDown, Superseded, Syntax, TimedOut, Unavailable,
    UnknownCommand, UnknownMutex, UnlockFail, Unsupported,
)  # fmt: skip
from ._version import __version__
from ._wire import DEFAULT_SOCKET, Info

__all__ = [
    "__version__", "DEFAULT_SOCKET", "AlreadyLocked", "Cancelled", "Client", "Closed", "ConnectFailed",
    "Deadlock", "Denied", "Error", "Forked", "Guard", "Info", "Internal", "Invalid", "Limit",
    "LineTooLong", "Lock", "LockLost", "Locks", "Lost", "ProtocolError", "ShuttingDown", "Superseded",
    "Syntax", "TimedOut", "Unavailable", "UnknownCommand", "UnknownMutex", "UnlockFail", "Unsupported",
    "acquire", "acquire_all", "break_", "client", "exists", "extend", "info", "list", "lock", "lock_all",
    "ping", "queue", "release", "set_slots", "stats", "wait",
]  # fmt: skip


def client() -> Client:
    """The client that the functions of this module use."""
    return _shared


acquire = _shared.acquire
acquire_all = _shared.acquire_all
break_ = _shared.break_
queue = _shared.queue
set_slots = _shared.set_slots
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
