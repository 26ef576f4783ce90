# SPDX-License-Identifier: MIT
"""The blocking client, for programs with or without threads."""

from __future__ import annotations

import functools
import os
import sys
import time
from typing import TYPE_CHECKING, Any, Callable, Literal, Optional, Sequence, TypeVar, Union, cast, overload

from . import _base_client, _guard, _locks, _verbs
from ._base_client import AnyClient
from ._blocking import blocking, run_blocking
from ._callers import Caller
from ._connection import BaseConnection
from ._deadlock import Block
from ._errors import Error, Invalid
from ._fields import with_fields_of
from ._guard import How, T
from ._options import LockOptions, Seconds, in_seconds
from ._threads import Connection

F = TypeVar("F", bound=Callable[..., Any])
H = TypeVar("H", bound="Blocks")


class Lost(_locks.BaseLost):
    """A read-only `threading.Event` that is set when a lock is lost."""

    def wait(self, timeout: Optional[Seconds] = None) -> bool:
        """Wait until the lock is lost. Return False if `timeout` seconds pass first."""
        connection = self._locks._all()[-1]._connection
        seconds = None if timeout is None else in_seconds(timeout, "timeout")
        return bool(self) or run_blocking(connection.wait(self._locks._reason, seconds))


class Blocks(_locks.Held):
    """The methods that `Lock` and `Locks` share."""

    @property
    def lost(self) -> Lost:
        """An event that is set when the lock is lost. It has `is_set()`, `wait()` and `reason`."""
        return Lost(self)

    check = blocking(_locks.check)
    extend = blocking(_locks.extend)
    release = blocking(_locks.release)

    def __enter__(self: H) -> H:
        _locks.enter_block(self, Caller(), Block(sys._getframe().f_back))
        return self

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
        run_blocking(_locks.leave_block(self, kind is not None))


class Lock(Blocks, _locks.ClientLock):
    """An acquired lock. Call `release()`, or use it in a `with` statement, which releases it.

    Its attributes are `name`, `token`, `fence`, `slot`, `slots` and `shared`. Once it is lost, `check()`, `extend()`
    and `release()` raise `LockLost`.
    """

    _connection: Connection

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        if self._options.on_lost or self._options.on_expiring:
            self._connection.watched.add(self.token)
            self._connection.keep_reading()

    def _end(self, error: Error) -> None:
        super()._end(error)
        if self.token in self._connection.watched:
            self._connection.watched.discard(self.token)
            self._connection.session.wake_all()


class Locks(Blocks, _locks.ClientLocks[Lock]):
    """A group of acquired locks, sorted by name. Supports indexing by position or by name."""


class Guard(_guard.BaseGuard[T]):
    """The reusable lock object that `lock()` returns. Each `with` block acquires and releases the lock.

    It also has `acquire()`, `release()` and `locked()`, like a `threading.Lock`. It can be shared between threads,
    pickled for another process, and used as a decorator.
    """

    def __init__(self, client: AnyClient, requests: Sequence[LockOptions], several: bool) -> None:
        super().__init__(client, requests, several)
        if self._options.cancel:
            raise Invalid("cancel=True requires redmutex.aio.lock()")
        for callback in (self._options.on_lost, self._options.on_expiring):
            if callback is not None:
                import inspect  # slow to import

                if inspect.iscoroutinefunction(callback):
                    raise Invalid("an async callback requires redmutex.aio.lock()")

    @overload
    def acquire(self) -> T: ...
    @overload
    def acquire(self, blocking: Optional[bool] = ..., timeout: Optional[Seconds] = ...) -> Union[T, Literal[False]]: ...

    def acquire(self, blocking: Optional[bool] = None, timeout: Optional[Seconds] = None) -> Any:
        """Acquire the lock and return it. Call `release()` on this object or on the result.

        blocking: If False, do not wait.
        timeout: How many seconds to wait. -1 means no limit.

        With either argument, this returns False if the lock is busy, like `threading.Lock.acquire()`. With neither, it
        uses the `wait` passed to `lock()`, and raises `AlreadyLocked` on timeout.
        """
        return run_blocking(_guard.acquire(self, Caller(), blocking, timeout)) or False

    release = blocking(_guard.release)
    locked = blocking(_guard.locked)

    def __enter__(self) -> T:
        me = Caller()
        locks = run_blocking(self._acquire(me, self._options.time_limit, How.BLOCK))
        _locks.enter_block(locks, me, Block(sys._getframe().f_back))
        return locks

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
        locks = self._pop(in_block=True)
        if locks is not None:
            run_blocking(_locks.leave_block(locks, kind is not None))

    if not TYPE_CHECKING:  # type checkers report the mistake themselves

        def __aenter__(self, *_):
            raise TypeError("redmutex.lock() would block the event loop; use 'async with redmutex.aio.lock(...)'")

        __aexit__ = __aenter__

    def __call__(self, function: F) -> F:
        """Decorate a function so that each call holds the lock. A generator holds it until it finishes."""
        import inspect  # slow to import

        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{function.__name__}() is an async function; use @redmutex.aio.lock(...)")

        def generate(*args: Any, **options: Any) -> Any:
            with self:
                return (yield from function(*args, **options))

        def call(*args: Any, **options: Any) -> Any:
            with self:
                return function(*args, **options)

        wrapper = generate if inspect.isgeneratorfunction(function) else call
        return cast(F, functools.update_wrapper(wrapper, function))


class Client(_base_client.BaseClient[Lock, Guard[Lock], Guard[Locks]]):
    """A client of redmutexd. It connects on first use, and reconnects when the connection is lost.

    socket: The daemon's socket, or "user" for the per-user daemon.
    url: Instead of a socket, the URL of a Redis server, as in "rediss://:SECRET@cache.example.org:6380". The client
        starts a private daemon for it. Without either argument, the client uses $REDMUTEX_URL if that is set, then
        $REDMUTEX_SOCKET, and then /run/redmutexd/redmutexd.sock.
    timeout: Seconds to wait for a reply, in addition to any `wait`. An unreachable store raises `Unavailable` sooner.
    connect_timeout: Seconds to wait while the daemon has too many pending connections.
    reconnect: Seconds to keep retrying a connection. With 0, a lost connection stays closed until
        `connect()`. By default, the initial connection is not retried, and later ones are retried for the call's
        `wait`, clamped to between 1 and 5 seconds. Unanswered requests are resent, except `break_()` and
        `dequeue()`.

    Locks survive a restart or crash of a daemon that has a state file. Otherwise, or with `reconnect=0`, a dropped
    connection loses its locks (reason `disconnected`), unless they have a different `owner`.

    Any number of threads can share a client. A forked child gets its own connection, and holds none of the parent's
    locks. Do not use a client in a signal handler.
    """

    _classes = _base_client.Classes(Lock, Locks, Guard, Connection)
    _blocks_thread = True

    # ---- connections

    connect = blocking(_base_client.connect)
    close = blocking(_base_client.close)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _scope(self) -> object:
        return os.getpid()

    async def _connect(self, connection: BaseConnection) -> None:
        with connection.connecting:
            await self._open(connection)

    async def _pause(self, seconds: float) -> None:
        time.sleep(seconds)

    # ---- calls

    @with_fields_of(LockOptions)
    def acquire(self, name: str, **options: Any) -> Lock:
        """Acquire a lock now and return it. The caller must release it. See `lock()` for the options."""
        return self.lock(name, **options).acquire()

    def acquire_all(self, *names: str, **options: Any) -> Locks:
        """Acquire several locks now and return them. The caller must release them. See `lock_all()`."""
        return self.lock_all(*names, **options).acquire()

    release = blocking(_verbs.release)
    extend = blocking(_verbs.extend)
    exists = blocking(_verbs.exists)
    wait = blocking(_verbs.wait)
    info = blocking(_verbs.info)
    list = blocking(_verbs.list_locks)
    stats = blocking(_verbs.stats)
    break_ = blocking(_verbs.break_)
    queue = blocking(_verbs.queue)
    dequeue = blocking(_verbs.dequeue)
    set_slots = blocking(_verbs.set_slots)
    ping = blocking(_verbs.ping)


_shared = Client()
