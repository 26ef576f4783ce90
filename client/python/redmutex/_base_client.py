# SPDX-License-Identifier: MIT
"""The parts of `Client` that are the same with and without asyncio."""

from __future__ import annotations

import functools
import os
import sys
from typing import Any, ClassVar, Generic, Optional, TypeVar, Union

from ._address import Url
from ._channel import Channel, Pool
from ._connection import Connection
from ._errors import Invalid
from ._fields import with_fields_of
from ._options import LockOptions, Seconds, checked_names, in_seconds, lock_options

One = TypeVar("One")
All = TypeVar("All")

CONNECT_TIMEOUT = 10.0
REPLY_TIMEOUT = 30.0


class BaseClient(Generic[One, All]):
    """`One` and `All` are the types that `lock()` and `lock_all()` return."""

    _guard_class: ClassVar[type[Any]]
    _connection_class: ClassVar[type[Connection]]

    def __init__(
        self,
        socket: Union[str, os.PathLike[str], None] = None,
        *,
        url: Optional[str] = None,
        timeout: Seconds = REPLY_TIMEOUT,
        connect_timeout: Seconds = CONNECT_TIMEOUT,
        reconnect: Optional[Seconds] = None,
    ) -> None:
        if socket and url is not None:
            raise Invalid("socket and url cannot be used together")
        path = os.fspath(socket) if isinstance(socket, os.PathLike) else socket
        self.socket = path if url is None else Url(url)
        self.timeout = in_seconds(timeout, "timeout")
        self.connect_timeout = in_seconds(connect_timeout, "connect_timeout")
        self.reconnect = None if reconnect is None else in_seconds(reconnect, "reconnect")
        self._pool = Pool(self._connection_class)

    def __reduce__(self) -> Union[str, tuple[Any, ...]]:
        """Pickle the client without its connections."""
        if self is getattr(sys.modules[type(self).__module__], "_shared", None):
            return "_shared"
        times = {name: getattr(self, name) for name in ("timeout", "connect_timeout", "reconnect")}
        if isinstance(self.socket, Url):
            return functools.partial(type(self), url=str(self.socket), **times), ()
        return functools.partial(type(self), self.socket, **times), ()

    def _channel(self) -> Channel:
        return Channel(self, self._pool)

    @with_fields_of(LockOptions)
    def lock(self, name: str, **options: Any) -> One:
        """Return a lock object for use in a `with` statement. This does not acquire the lock yet.

        All times are in seconds, or a `datetime.timedelta`.

        wait: Raise `AlreadyLocked` after waiting this long. 0 tries once. The default is no limit.
        blocking_timeout: redis-py's name for `wait`.
        ttl: The lease duration. The lock expires after this time unless it is extended or renewed.
        renew: Whether the daemon renews the lease while the owner is alive. Defaults to True if `ttl` is not set,
            and to the configured value otherwise.
        shared: Take a shared lock instead of an exclusive one.
        take: How many slots to hold, or "all". They are granted together, and listed in the lock's `slots`.
        hold: Block others for at least this long after acquiring the lock, even if it is released earlier.
        newest: Replace an earlier waiter on this host that passed `newest=True`. That waiter gets `Superseded`.
        priority: 0 to 100. Among this user's waiters, the highest priority is served first.
        keep: If the lock is not acquired, keep the queue position for this long.
        ticket: Identifies a kept position, so that a later request with `keep` and the same ticket can reclaim it.
        nested: Reuse the lock if a parent `redmutex run` holds it. This is the default with the user daemon, unless
            `wait=0`. If True, a lock held by any parent process is reused as well.
        owner: What the lock's lifetime is tied to: "connection", a process ID, or "none" (held until it is released or
            expires). The default is this client.
        owner_pidfd: The owner as a pidfd, for a process in any pid namespace.
        note: A description of the holder, shown by `info()`.
        on_lost: Called with the lock when it is lost.
        on_expiring: Called with the lock and the remaining seconds shortly before the lease expires (5 seconds or a
            third of the lease, whichever is less), in time to call `extend()`.
        cancel: In `redmutex.aio`, cancel the `async with` block when the lock is lost.

        If the lock is lost, leaving the block raises `LockLost`, unless the block raised an exception of its own.
        """
        guard: One = self._guard_class(self, [lock_options(name, options)], False)
        return guard

    def lock_all(self, *names: str, **options: Any) -> All:
        """Return a lock object that acquires all of the names or none. It takes the same options as `lock()`.

        The locks are acquired in sorted order, so two such calls cannot deadlock. `wait` limits the total time; when it
        runs out, the locks acquired so far are released.
        """
        guard: All = self._guard_class(self, [lock_options(name, options) for name in checked_names(names)], True)
        return guard


AnyClient = BaseClient[Any, Any]
