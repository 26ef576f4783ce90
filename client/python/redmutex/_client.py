# SPDX-License-Identifier: MIT
"""The client for programs with threads: calls block."""

from __future__ import annotations

import functools
import inspect
import os
import select
import sys
import threading
import time
from collections import deque
from types import TracebackType
from typing import Any, Callable, Literal, Optional, TypeVar, Union, cast, overload

from . import _core
from ._connection import BaseConnection
from ._core import T, blocking, run_blocking, with_fields_of
from ._errors import Error, Invalid
from ._session import BaseLock, Call, now_ns
from ._sockets import connected_socket
from ._wire import Wish

F = TypeVar("F", bound=Callable[..., Any])


class Connection(BaseConnection):
    """There is no thread that reads. Of the threads that wait, one reads for all: the leader.

    Only locks with callbacks have a thread of their own, which waits like any other and calls them.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.leader: Optional[threading.Event] = None
        self.watched: set[BaseLock] = set()
        self.callbacks: deque[Callable[[], object]] = deque()
        self.caller: Optional[threading.Thread] = None

    async def wait(self, done: Callable[[], object], timeout: Optional[float],
                   call: Optional[Call] = None) -> bool:  # fmt: skip
        end = None if timeout is None else time.monotonic() + timeout
        event = threading.Event()
        try:
            self.waiters[event] = event.set
            if call is not None:
                call.wake = event.set
            while not done():
                left = None if end is None else end - time.monotonic()
                if left is not None and left <= 0:
                    return False
                with self.mutex:
                    if self.leader is None and self.session.ended is None:
                        self.leader = event
                if self.leader is event:
                    if not done():  # it may have been read before this thread began to lead
                        due = self.due()
                        self.is_ready(select.POLLIN, due if left is None else min(due, left))
                        self.turn()
                else:
                    event.wait(left)
                    event.clear()
            return True
        finally:
            self.waiters.pop(event, None)
            self.resign(event)

    def resign(self, event: object) -> None:
        """Lets another thread read."""
        with self.mutex:
            if self.leader is event:
                self.leader = None
                if self.session.ended is not None:
                    self.sock.close()
            if self.leader is None:
                for wake in [*self.waiters.values()][:1]:
                    wake()

    def look(self, lock: BaseLock) -> None:
        with self.mutex:
            if self.leader is None:
                while self.turn():
                    pass
        if lock._until_ns <= now_ns():
            run_blocking(self.refresh(lock))

    def close(self) -> None:
        try:
            self.sock.shutdown(2)  # wakes the leader, which closes it
        except OSError:
            pass
        if self.leader is None:
            self.sock.close()

    # ---- callbacks

    def watch(self, lock: BaseLock, begin: bool) -> None:
        with self.mutex:
            if not begin:
                self.watched.discard(lock)
                return self.wake_all()
            self.watched.add(lock)
            if self.caller is None:
                self.caller = threading.Thread(target=self.call_all_back, name="redmutex-callbacks", daemon=True)
                try:
                    self.caller.start()
                except RuntimeError:  # Python 3.12.1 starts no thread in atexit
                    self.caller = None

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        self.callbacks.append(functools.partial(function, *args))
        self.wake_all()

    def call_all_back(self) -> None:
        while True:
            run_blocking(self.wait(lambda: self.callbacks or not self.watched, None))
            with self.mutex:
                if not self.callbacks:
                    if self.watched:
                        continue
                    self.caller = None
                    return
                function = self.callbacks.popleft()
            try:
                function()
            except Exception:
                args = threading.ExceptHookArgs((*sys.exc_info(), threading.current_thread()))
                threading.excepthook(args)


# ---------------------------------------------------------------------- locks


class Lost(_core.BaseLost):
    """Whether a lock was lost: like a `threading.Event` that only the lock sets."""

    def wait(self, timeout: Optional[float] = None) -> bool:
        """Waits until the lock is lost, or for so many seconds. Return: whether it is."""
        connection = self._locks._all()[-1]._connection
        return bool(self) or run_blocking(connection.wait(self._locks._reason, timeout))


H = TypeVar("H", bound="Blocks")


class Blocks(_core.Held):
    """What one lock and several have in common."""

    @property
    def lost(self) -> Lost:
        """An event: `lock.lost.is_set()`, `lock.lost.wait()`, `lock.lost.reason`."""
        return Lost(self)

    check = blocking(_core.check)
    extend = blocking(_core.extend)
    release = blocking(_core.release)

    def __enter__(self: H) -> H:
        _core.enter(self)
        return self

    def __exit__(self, kind: Optional[type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:  # fmt: skip
        run_blocking(_core.leave(self, kind is not None))


class Lock(Blocks, _core.ClientLock):
    """A lock that was acquired. Release it, or use it as a context manager that does.

    After it was lost, `check()`, `extend()` and `release()` raise `LockLost`.
    """

    _connection: Connection

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._watch(True)

    def _end(self, error: Error) -> None:
        super()._end(error)
        self._watch(False)

    def _watch(self, begin: bool) -> None:
        if self._wish.on_lost or self._wish.on_expiring:
            self._connection.watch(self, begin)


class Locks(Blocks, _core.ClientLocks[Lock]):
    """Several locks that are held together, in the order of their names' bytes."""


class Guard(_core.BaseGuard[T]):
    """What `lock()` returns: `with` acquires a lock and releases it, each time anew.

    `acquire()` and `release()` do the same without a block, like those of a `threading.Lock`. It may be
    kept, shared by threads, sent to other processes, and stand above a function as a decorator.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        if self._wish.cancel or inspect.iscoroutinefunction(self._wish.on_lost):
            raise Invalid("cancel= and an async def for on_lost= need redmutex.aio.lock()")

    @overload
    def acquire(self) -> T: ...
    @overload
    def acquire(self, blocking: Optional[bool] = ..., timeout: Optional[float] = ...
                ) -> Union[T, Literal[False]]: ...  # fmt: skip

    def acquire(self, blocking: Optional[bool] = None, timeout: Optional[float] = None) -> Any:
        """Acquires without `with`; `release()` gives the lock back.

        blocking: False: one try.
        timeout: wait for so many seconds; -1: for as long as it takes.

        With either, False is returned when somebody else holds the lock, like that of a
        `threading.Lock`. Without both it waits as `lock()` was told, and raises `AlreadyLocked`.
        """
        return run_blocking(_core.acquire(self, blocking, timeout)) or False

    release = blocking(_core.release_last)
    locked = blocking(_core.locked)

    def __enter__(self) -> T:
        locks: Any = run_blocking(self._enter(self._wish.wait, in_block=True))
        entered: T = locks.__enter__()
        return entered

    def __exit__(self, kind: Optional[type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:  # fmt: skip
        locks: Any = self._leave(in_block=True)
        if locks is not None:
            locks.__exit__(kind, error, trace)

    def __call__(self, function: F) -> F:
        """Holds the lock during each call; of a generator, until it has ended."""
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{function.__name__}() is an async def: it needs @redmutex.aio.lock(...)")

        def generate(*args: Any, **options: Any) -> Any:
            with self:
                return (yield from function(*args, **options))

        def call(*args: Any, **options: Any) -> Any:
            with self:
                return function(*args, **options)

        wrapper = generate if inspect.isgeneratorfunction(function) else call
        return cast(F, functools.update_wrapper(wrapper, function))


# ---------------------------------------------------------------------- the client


class Client(_core.BaseClient[Lock, Guard[Lock], Guard[Locks]]):
    """A connection to the daemon, made when it is first needed, and made again when it was lost.

    socket: the daemon's; default: REDMUTEX_SOCKET of the environment, or /run/redmutexd/redmutexd.sock.
    timeout: how many seconds a call waits for the daemon's answer, on top of `wait=`. A store that
        does not answer is told as `Unavailable` before that.
    connect_timeout: how long to wait while too many others connect.
    reconnect: for how many seconds a call tries to connect; 0: a connection that was lost stays so
        until `connect()`. By default the first connection is tried once, and one that was lost for
        5 s, or for as long as the call would wait for the lock, but at least 1 s. What the lost one
        had asked is asked again, except `break_()`; a waiter is at the end of the queue then.

    Locks live with the connection: losing it loses them (`disconnected`).

    Any number of threads may use one client at once. After a fork, the child's copy of the client
    makes a connection of its own, and holds none of the parent's locks. Do not call a client from a
    signal handler.
    """

    _kinds = _core.Kinds(Lock, Locks, Guard, lambda: threading.Lock())  # gevent may replace it later
    _blocks_thread = True

    # ---- connections

    def connect(self) -> None:
        """Connects now, if there is no connection: one try. Otherwise the first call does it."""
        self._link.closed = self._link.was_connected = False
        run_blocking(self._connect())

    def close(self) -> None:
        """Ends the connection; the daemon releases the locks that live with it."""
        self._close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self._close()

    def _place(self) -> object:
        return os.getpid()

    async def _connect(self) -> BaseConnection:
        with self._link.connecting:
            if self._may_connect():
                self._link.connection = Connection(await connected_socket(self))
            return self._link.get()

    async def _pause(self, seconds: float) -> None:
        time.sleep(seconds)

    # ---- calls

    @with_fields_of(Wish)
    def acquire(self, name: str, **options: Any) -> Lock:
        """As `lock()`, but acquires at once; the caller releases."""
        return self.lock(name, **options).acquire()

    def acquire_all(self, *names: str, **options: Any) -> Locks:
        """As `lock_all()`, but acquires at once; the caller releases."""
        return self.lock_all(*names, **options).acquire()

    release = blocking(_core.release_string)
    extend = blocking(_core.extend_string)
    exists = blocking(_core.exists)
    wait = blocking(_core.wait)
    info = blocking(_core.info)
    list = blocking(_core.list_mutexes)
    stats = blocking(_core.stats)
    break_ = blocking(_core.break_)
    ping = blocking(_core.ping)


_shared = Client()
