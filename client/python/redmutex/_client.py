# SPDX-License-Identifier: MIT
"""The client for programs with threads: calls block."""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import select
import socket
import sys
import threading
import time
from collections import deque
from typing import Any, Callable, Coroutine, Literal, Optional, TypeVar, Union, cast, overload

from . import _base_client, _guard, _locks, _verbs
from ._base_client import with_fields_of
from ._blocking import blocking, run_blocking
from ._connection import BaseConnection, is_ready
from ._errors import Error, Invalid
from ._guard import T
from ._session import BaseLock, Call, now_ns
from ._sockets import connected_socket
from ._wire import Wish

F = TypeVar("F", bound=Callable[..., Any])


def start_thread(function: Callable[[], object]) -> Optional[threading.Thread]:
    thread = threading.Thread(target=function, name="redmutex", daemon=True)
    try:
        thread.start()
    except RuntimeError:  # Python 3.12.1 starts no thread in atexit
        return None
    return thread


class Bell:
    """Wakes one thread. Unlike a threading.Event, it stays usable if a signal handler raises inside it."""

    def __init__(self) -> None:
        self.silent = threading.Lock()
        self.silent.acquire()

    def ring(self) -> None:
        with contextlib.suppress(RuntimeError):  # it has rung already
            self.silent.release()

    def wait(self, timeout: Optional[float]) -> None:
        self.silent.acquire(True, -1 if timeout is None else min(timeout, threading.TIMEOUT_MAX))


class Connection(BaseConnection):
    """No thread is dedicated to reading. Of the threads that wait, one reads for all: the leader.

    While locks with callbacks are held, an extra thread waits like any other, and calls them.
    """

    def __init__(self) -> None:
        super().__init__()
        self.connecting = threading.Lock()
        self.leader: Optional[Bell] = None
        self.polled: Optional[socket.socket] = None  # the leader polls it, and closes it once it has ended
        self.watched: set[str] = set()  # the strings of the locks with callbacks
        self.callbacks: deque[Callable[[], object]] = deque()
        self.caller: Optional[threading.Thread] = None

    async def wait(self, done: Callable[[], object], timeout: Optional[float],
                   call: Optional[Call] = None) -> bool:  # fmt: skip
        end = None if timeout is None else time.monotonic() + timeout
        bell = Bell()
        try:
            self.session.waiters[bell] = bell.ring
            if call is not None:
                call.wake = bell.ring
            while not done():
                left = None if end is None else end - time.monotonic()
                if left is not None and left <= 0:
                    return False
                with self.mutex:
                    self.leader = self.leader or bell
                if self.leader is not bell:
                    bell.wait(left)
                elif not done():  # the last leader may have read the answer
                    self.lead(bell, self.due() if left is None else min(self.due(), left))
            return True
        finally:
            try:
                self.resign(bell)
            except BaseException:  # a signal handler has raised it: the other threads still need a leader
                self.resign(bell)
                raise

    def lead(self, bell: Bell, timeout: float) -> None:
        with self.mutex:
            self.polled = self.sock if self.session.ended is None else None
        if self.polled is None:
            bell.wait(timeout)
        else:
            is_ready(self.polled, select.POLLIN, timeout)
        with self.mutex:
            self.stop_polling()
            self.turn()

    def stop_polling(self) -> None:
        if self.polled is not None and (self.polled is not self.sock or self.session.ended is not None):
            self.polled.close()
        self.polled = None

    def resign(self, bell: Bell) -> None:
        """Ends a wait, and lets another thread read."""
        with self.mutex:
            self.session.waiters.pop(bell, None)
            if self.leader is bell:
                self.stop_polling()
                self.leader = None
            if self.leader is None:
                for wake in [*self.session.waiters.values()][:1]:
                    wake()

    def look(self, lock: BaseLock) -> None:
        with self.mutex:
            if self.leader is None:
                while self.turn():
                    pass
        if lock._until_ns <= now_ns():
            run_blocking(self.refresh(lock))

    def close_socket(self) -> None:
        with contextlib.suppress(OSError):
            self.sock.shutdown(socket.SHUT_RDWR)  # wakes the leader
        if self.polled is not self.sock:
            self.sock.close()

    # ---- threads of the package

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        start_thread(lambda: run_blocking(function()))

    def keep_reading(self) -> None:
        if self.caller is None and self.needs_reader():
            self.caller = start_thread(self.call_all_back)

    def needs_reader(self) -> bool:
        return bool(self.watched or self.session.abandoned)

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        self.callbacks.append(functools.partial(function, *args))
        self.session.wake_all()

    def call_all_back(self) -> None:
        while True:
            run_blocking(self.wait(lambda: self.callbacks or not self.needs_reader(), None))
            with self.mutex:
                if not self.callbacks:
                    if self.needs_reader():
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


class Lost(_locks.BaseLost):
    """Whether a lock was lost: like a `threading.Event` that only the lock sets."""

    def wait(self, timeout: Optional[float] = None) -> bool:
        """Waits until the lock is lost, for `timeout` seconds at most. Return: whether it is."""
        connection = self._locks._all()[-1]._connection
        return bool(self) or run_blocking(connection.wait(self._locks._reason, timeout))


H = TypeVar("H", bound="Blocks")


class Blocks(_locks.Held):
    """The methods that one lock and several locks have in common."""

    @property
    def lost(self) -> Lost:
        """An event: `lock.lost.is_set()`, `lock.lost.wait()`, `lock.lost.reason`."""
        return Lost(self)

    check = blocking(_locks.check)
    extend = blocking(_locks.extend)
    release = blocking(_locks.release)

    def __enter__(self: H) -> H:
        _locks.enter(self)
        return self

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
        run_blocking(_locks.leave(self, kind is not None))


class Lock(Blocks, _locks.ClientLock):
    """A lock that was acquired. Release it, or use it as a context manager that does.

    After it was lost, `check()`, `extend()` and `release()` raise `LockLost`.
    """

    _connection: Connection

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        if self._wish.on_lost or self._wish.on_expiring:
            self._connection.watched.add(self.string)
            self._connection.keep_reading()

    def _end(self, error: Error) -> None:
        super()._end(error)
        if self.string in self._connection.watched:
            self._connection.watched.discard(self.string)
            self._connection.session.wake_all()


class Locks(Blocks, _locks.ClientLocks[Lock]):
    """Several locks that are held together, in the order of their names' bytes."""


class Guard(_guard.BaseGuard[T]):
    """The result of `lock()`: `with` acquires a lock and releases it, each time anew.

    `acquire()` and `release()` do the same without a block, like those of a `threading.Lock`. It may be
    kept, shared by threads, sent to other processes, and stand above a function as a decorator.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        if self._wish.cancel or any(map(inspect.iscoroutinefunction, (self._wish.on_lost, self._wish.on_expiring))):
            raise Invalid("cancel= and an async def as a callback need redmutex.aio.lock()")

    @overload
    def acquire(self) -> T: ...
    @overload
    def acquire(self, blocking: Optional[bool] = ..., timeout: Optional[float] = ...
                ) -> Union[T, Literal[False]]: ...  # fmt: skip

    def acquire(self, blocking: Optional[bool] = None, timeout: Optional[float] = None) -> Any:
        """Acquires without `with`; `release()` gives the lock back.

        blocking: False: one try.
        timeout: how many seconds to wait; -1: for as long as it takes.

        With either argument, it returns False if somebody else holds the lock, as a `threading.Lock`
        does. With neither, it waits for the `wait=` of `lock()`, and then raises `AlreadyLocked`.
        """
        return run_blocking(_guard.acquire(self, blocking, timeout)) or False

    release = blocking(_guard.release_last)
    locked = blocking(_guard.locked)

    def __enter__(self) -> T:
        locks: Any = run_blocking(self._enter(self._wish.wait, in_block=True))
        return cast(T, locks.__enter__())

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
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


class Client(_base_client.BaseClient[Lock, Guard[Lock], Guard[Locks]]):
    """A connection to the daemon, made when it is first needed, and made again when it was lost.

    socket: the daemon's; default: REDMUTEX_SOCKET of the environment, or /run/redmutexd/redmutexd.sock.
    timeout: how many seconds a call waits for the daemon's answer, on top of `wait=`. If the store
        does not answer, `Unavailable` is raised before that.
    connect_timeout: how long to wait while the daemon's backlog of connections is full.
    reconnect: for how many seconds a call tries to connect; 0: a connection that was lost stays so
        until `connect()`. By default the first connection is tried once. After a loss, a call tries for
        as long as it would wait for the lock, but for 1 s at least and 5 s at most. Open requests
        are repeated, except `break_()`; a waiter is at the end of the queue then.

    The loss of the connection ends the locks (`disconnected`), unless they have another `owner=`.

    Any number of threads may use one client at once. After a fork, the child's copy of the client
    makes a connection of its own, and holds none of the parent's locks. Do not call a client from a
    signal handler.
    """

    _kinds = _base_client.Kinds(Lock, Locks, Guard, Connection)
    _blocks_thread = True

    # ---- connections

    connect = blocking(_base_client.connect)
    close = blocking(_base_client.close)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _place(self) -> object:
        return os.getpid()

    async def _connect(self, connection: BaseConnection) -> None:
        with connection.connecting:
            if connection.session.ended is not None:
                connection.open(await connected_socket(self))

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

    release = blocking(_verbs.release_string)
    extend = blocking(_verbs.extend_string)
    exists = blocking(_verbs.exists)
    wait = blocking(_verbs.wait)
    info = blocking(_verbs.info)
    list = blocking(_verbs.list_mutexes)
    stats = blocking(_verbs.stats)
    break_ = blocking(_verbs.break_)
    queue = blocking(_verbs.queue)
    set_slots = blocking(_verbs.set_slots)
    ping = blocking(_verbs.ping)


_shared = Client()
