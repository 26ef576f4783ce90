# SPDX-License-Identifier: MIT
"""Named locks from redmutexd, the local lock broker.

    import redmutex

    with redmutex.lock("nightly", wait=60) as lock:
        store(report, fence=lock.fence)

Times are in seconds. All exceptions derive from `Error`. For asyncio, use `redmutex.aio`; for tests,
`redmutex.testing`.

The module-level functions share one client per process, and use the daemon that the environment selects:

    REDMUTEX_URL=redis://HOST   locks among the hosts that share this Redis
    REDMUTEX_SOCKET=user        locks among your own processes, through the user daemon
    neither                     the system service, which must be running

If you change the variables, new calls go to the new daemon, and held locks stay where they are. Create a `Client` to
choose in code. With a URL, use CPython: other interpreters may exit before Redis has confirmed their releases.

Outages of Redis
----------------
A waiter keeps its position, and after 30 seconds logs the reason to the logger "redmutex". If its `wait` ends first, it
gets `Unavailable`. A block that ends during the outage raises no error unless its lease has expired, and the daemon
releases its lock as soon as it can. With a URL, the first call also waits for a Redis that is not there yet.

Restarts of the daemon
----------------------
This applies to the system service and the user daemon; doc/url.md covers a URL. An upgrade in place affects nothing.

- After a restart or a crash, a lock stays held, even while your program is busy, and a waiter keeps its position.
- After `systemctl stop`, a lock stays held, and its release starts the service again. A waiter queues at the next
  daemon.
- If no daemon comes back, a lock is lost when its lease expires, and `check()` fails after a minute at the latest. A
  waiter gets `ConnectFailed`.
- At the host's shutdown, a lock is lost, but a block that ends within 5 seconds raises no error. A waiter fails.

If the user daemon is gone, the package starts it again at the next call. With asyncio or `on_lost`, it does so at once.

Forks and threads
-----------------
- A forked child gets its own connection. It does not hold its parent's locks, and using them raises `Forked`.
- With the system service or a URL, a lock ends at `os.exec*()`. With the user daemon it survives, and the new program
  gets it back by asking for the same name.
- The package runs a background thread while a lock with a callback is held, and briefly after a loss, an interrupt or a
  restart of the daemon. Python 3.12 and later warn if you fork during that time, and uWSGI needs `--enable-threads`.
- If your application starts threads while it loads, run uWSGI with `--lazy-apps` or `--py-call-uwsgi-fork-hooks`.
- gevent and eventlet can patch the standard library before or after the import.
- Any number of threads or tasks can wait for one name. The client sends the first 768 to the daemon, and keeps the rest
  in its own queue, in order. Other processes can overtake the waiters in that queue.

Signal handlers and finalizers
------------------------------
- If one has interrupted another call of the package, its `release()` finishes in the background. Its request gets
  `Deadlock` if it would have to wait for the interrupted call.
- A finalizer must not wait for another thread that uses the same client.
- If a handler joins threads that use locks, give the main thread a `Client` of its own, or the join can hang. That is
  not necessary if the main thread only waits for a lock or for a loss.
- If your program carries on after a signal, let the handler set a flag instead of raising an exception. Python can
  raise that exception, such as `KeyboardInterrupt`, between a call and its `with`. The lock then stays held until its
  client is closed or the process exits. In Python 3.9, the client can also hang.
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
