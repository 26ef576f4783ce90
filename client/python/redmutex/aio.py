# SPDX-License-Identifier: MIT
"""Named locks from redmutexd for asyncio, on any event loop.

    import redmutex.aio

    async with redmutex.aio.lock("nightly", wait=60) as lock:
        await store(report, fence=lock.fence)

This module has the same names as `redmutex`, but its blocking functions are coroutines. They share one client per
process. Create a `Client` to use a different URL, socket or timeouts.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import os
import socket
from typing import (
    Any, AsyncContextManager, AsyncGenerator, Callable, Coroutine, Literal, Optional, TypeVar, Union, cast, overload,
)  # fmt: skip

from . import _base_client, _guard, _locks, _verbs
from ._blocking import R
from ._callers import Caller
from ._connection import BaseConnection
from ._deadlock import Block
from ._errors import (
    AlreadyLocked, Cancelled, Closed, ConnectFailed, Deadlock, Denied, Error, Forked, Internal, Invalid,
    Limit, LineTooLong, LockLost, ProtocolError, ShuttingDown, Superseded, Syntax, TimedOut, Unavailable,
    UnknownCommand, UnknownMutex, UnlockFail, Unsupported,
)  # fmt: skip
from ._fields import with_fields_of
from ._guard import How, T
from ._info import Info
from ._options import LockOptions, Seconds
from ._session import BaseLock, Call, now_ns

__all__ = [
    "AlreadyLocked", "Cancelled", "Client", "Closed", "ConnectFailed",
    "Deadlock", "Denied", "Error", "Forked", "Guard", "Info", "Internal", "Invalid", "Limit",
    "LineTooLong", "Lock", "LockLost", "Locks", "Lost", "ProtocolError", "ShuttingDown", "Superseded",
    "Syntax", "TimedOut", "Unavailable", "UnknownCommand", "UnknownMutex", "UnlockFail", "Unsupported",
    "acquire", "acquire_all", "break_", "client", "dequeue", "exists", "extend", "info", "list", "lock",
    "lock_all", "ping", "queue", "release", "set_slots", "stats", "wait",
]  # fmt: skip

F = TypeVar("F", bound=Callable[..., Any])
running: "set[asyncio.Task[Any]]" = set()  # a loop keeps only weak references to its tasks


class Connection(BaseConnection):
    """A connection whose socket and timers are watched by the event loop."""

    def __init__(self) -> None:
        super().__init__()
        self.connecting = asyncio.Lock()
        self.loop = asyncio.get_running_loop()
        self.timer: Optional[asyncio.TimerHandle] = None
        self.timer_due = 0.0
        self.end_of_loop: Optional[AsyncGenerator[None, None]] = None

    async def close_with_the_loop(self) -> AsyncGenerator[None, None]:
        """Runs when asyncio.run() closes asynchronous generators, which is its only hook after the last task."""
        try:
            yield
        finally:
            self.end_of_loop = None
            await self.close("the event loop was closed")

    def open(self, sock: socket.socket, address: str) -> None:
        super().open(sock, address)
        self.loop.add_reader(sock, self.tick)

    def tick(self, is_readable: bool = True) -> bool:
        more = super().tick(is_readable)
        now = self.loop.time()
        due = now + self.next_tick()
        if self.session.ended is not None and not self.session.locks:
            return more
        if self.timer_due <= now or due < self.timer_due:
            if self.timer is not None:
                self.timer.cancel()
            self.timer, self.timer_due = self.loop.call_at(due, self.on_timer), due
        return more

    def on_timer(self) -> None:
        self.timer_due = 0  # a timer can fire slightly early
        self.tick()

    async def wait(self, done: Callable[[], object], timeout: Optional[float], call: Optional[Call] = None) -> bool:
        end = None if timeout is None else self.loop.time() + timeout
        while not done():
            if end is not None and self.loop.time() >= end:
                return False
            answer: "asyncio.Future[None]" = self.loop.create_future()
            wake = functools.partial(settle, answer)
            self.session.waiters[answer] = wake
            if call is not None:
                call.wake = wake
            timer = None if end is None else self.loop.call_at(end, wake)
            try:
                await answer
            finally:
                del self.session.waiters[answer]
                if timer is not None:
                    timer.cancel()
        return True

    def update(self, lock: BaseLock) -> None:
        if lock._until_ns <= now_ns():  # the loop was blocked
            self.tick()

    def catch_up(self) -> None:
        if self.loop is asyncio.get_running_loop() and self.pid == os.getpid():
            while self.tick():  # a block that never yields has missed the events about its lock
                pass

    def close_socket(self) -> None:
        if self.timer is not None:
            self.timer.cancel()
        self.timer_due = 0
        if not self.loop.is_closed():
            self.loop.remove_reader(self.sock)
        self.sock.close()

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        self.loop.call_soon(self.call, function, *args)

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.call_back(function)

    def call(self, function: Callable[..., Any], *args: object) -> None:
        result = function(*args)
        if inspect.isawaitable(result):
            task = asyncio.ensure_future(result)
            running.add(task)
            task.add_done_callback(running.discard)


def settle(future: "asyncio.Future[None]") -> None:
    if not future.done():
        future.set_result(None)


class Lost(_locks.BaseLost):
    """A read-only `asyncio.Event` that is set when a lock is lost."""

    async def wait(self) -> bool:
        """Wait until the lock is lost."""
        return bool(self) or await self._locks._all()[-1]._connection.wait(self._locks._reason, None)


class Interruption:
    """Cancels the task when one of its locks is lost, in the way that `asyncio.timeout()` does."""

    def __init__(self, locks: _locks.Held) -> None:
        self.task: Any = asyncio.current_task()
        self.others = self.task.cancelling() if hasattr(self.task, "cancelling") else 0  # Python 3.11
        self.over = self.cancelled = False
        for lock in locks._all():
            lock._interrupt = self.cancel
        if locks._reason():
            asyncio.get_running_loop().call_soon(self.cancel)

    def cancel(self) -> None:
        if not self.over and not self.cancelled:
            self.cancelled = True
            self.task.cancel()

    def ended(self, kind: object) -> bool:
        """Called at the end of the block. Return whether it was ended by this cancellation alone."""
        self.over = True
        others = self.task.uncancel() if self.cancelled and hasattr(self.task, "uncancel") else self.others
        return self.cancelled and kind is asyncio.CancelledError and others <= self.others


H = TypeVar("H", bound="Blocks")


class Blocks(_locks.Held):
    """The methods that `Lock` and `Locks` share."""

    _interruption: Optional[Interruption] = None

    @property
    def lost(self) -> Lost:
        """An event that is set when the lock is lost. It has `is_set()`, `wait()` and `reason`."""
        return Lost(self)

    check = _locks.check
    extend = _locks.extend
    release = _locks.release

    async def __aenter__(self: H) -> H:
        return self._enter(Caller())

    def _enter(self: H, caller: Caller) -> H:
        _locks.enter_block(self, caller, Block(None))  # its task ends it
        if self._all()[0]._options.cancel:
            self._interruption = Interruption(self)
        return self

    async def __aexit__(self, kind: object, error: Optional[BaseException], trace: object) -> None:
        interrupted = self._interruption is not None and self._interruption.ended(kind)
        await _locks.leave_block(self, kind is not None)
        loss = self._loss()
        if interrupted and loss is not None:
            raise loss from error


class Lock(Blocks, _locks.ClientLock):
    """An acquired lock, like `redmutex.Lock`. Its methods are coroutines."""


class Locks(Blocks, _locks.ClientLocks[Lock]):
    """A group of acquired locks, sorted by name. Supports indexing by position or by name."""


class Guard(_guard.BaseGuard[T], AsyncContextManager[T]):
    """The reusable lock object that `lock()` returns. Each `async with` block acquires and releases the lock.

    It also has `acquire()`, `release()` and `locked()`, like an `asyncio.Lock`. It can be shared between tasks, and
    used as a decorator on an `async def`.
    """

    @overload
    async def acquire(self) -> T: ...
    @overload
    async def acquire(self, blocking: Optional[bool] = ..., timeout: Optional[Seconds] = ...
                      ) -> Union[T, Literal[False]]: ...  # fmt: skip

    async def acquire(self, blocking: Optional[bool] = None, timeout: Optional[Seconds] = None) -> Any:
        """Acquire the lock; see `redmutex.Guard.acquire()`."""
        return await _guard.acquire(self, Caller(), blocking, timeout) or False

    release = _guard.release
    locked = _guard.locked

    async def __aenter__(self) -> T:
        me = Caller()
        locks = await self._acquire(me, self._options.time_limit, How.BLOCK)
        cast(Blocks, locks)._enter(me)
        return locks

    async def __aexit__(self, kind: object, error: Optional[BaseException], trace: object) -> None:
        locks: Any = self._pop(in_block=True)
        if locks is not None:
            await locks.__aexit__(kind, error, trace)

    def __call__(self, function: F) -> F:
        """Decorate a function so that each call holds the lock. A generator holds it until it finishes."""

        async def generate(*args: Any, **options: Any) -> Any:
            async with self:
                values = function(*args, **options)
                step = values.asend(None)
                with contextlib.suppress(StopAsyncIteration):
                    while True:  # there is no `yield from` for asynchronous generators
                        value = await step
                        try:
                            step = values.asend((yield value))
                        except BaseException as error:
                            step = values.athrow(error)

        async def call(*args: Any, **options: Any) -> Any:
            async with self:
                return await function(*args, **options)

        if inspect.isasyncgenfunction(function):
            return cast(F, functools.update_wrapper(generate, function))
        if not inspect.iscoroutinefunction(function):
            raise TypeError(f"{function.__name__}() is not an async function; use @redmutex.lock(...)")
        return cast(F, functools.update_wrapper(call, function))


class Client(_base_client.BaseClient[Lock, Guard[Lock], Guard[Locks]]):
    """A client with one connection for each event loop. It takes the same arguments as `redmutex.Client`.

    Callbacks run in the loop, and may be async functions. A task that is cancelled while it waits for a lock leaves the
    queue, and the lock is released if it was granted in the meantime. When `asyncio.run()` returns, the loop's locks
    are released.

    A forked child must not use its parent's loop. In a new loop it gets its own connection, and it holds none of the
    parent's locks.
    """

    _classes = _base_client.Classes(Lock, Locks, Guard, Connection)
    _blocks_thread = False

    # ---- connections

    connect = _base_client.connect
    close = _base_client.close

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _scope(self) -> object:
        for (pid, loop), connection in [*self._connections.items()]:
            if pid == os.getpid() and loop.is_closed() and self._connections.pop((pid, loop), None):
                connection.close_now("the event loop was closed")
        return os.getpid(), asyncio.get_running_loop()

    async def _connect(self, connection: Any) -> None:
        async with connection.connecting:
            await self._open(connection)
            if connection.end_of_loop is None:
                connection.end_of_loop = connection.close_with_the_loop()
                await connection.end_of_loop.__anext__()

    async def _pause(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def _in_thread(self, function: Callable[[], R]) -> R:
        return await asyncio.get_running_loop().run_in_executor(None, function)

    # ---- calls

    @with_fields_of(LockOptions)
    async def acquire(self, name: str, **options: Any) -> Lock:
        """Acquire a lock now and return it. The caller must release it. See `lock()` for the options."""
        return await self.lock(name, **options).acquire()

    async def acquire_all(self, *names: str, **options: Any) -> Locks:
        """Acquire several locks now and return them. The caller must release them. See `lock_all()`."""
        return await self.lock_all(*names, **options).acquire()

    release = _verbs.release
    extend = _verbs.extend
    exists = _verbs.exists
    wait = _verbs.wait
    info = _verbs.info
    list = _verbs.list_locks
    stats = _verbs.stats
    break_ = _verbs.break_
    queue = _verbs.queue
    dequeue = _verbs.dequeue
    set_slots = _verbs.set_slots
    ping = _verbs.ping


_shared = Client()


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
