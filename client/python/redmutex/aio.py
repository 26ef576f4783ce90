# SPDX-License-Identifier: MIT
"""The same for asyncio, on any event loop.

    import redmutex.aio

    async with redmutex.aio.lock("nightly", wait=60) as lock:
        await store(report, fence=lock.fence)

The functions are those of `redmutex`; those that wait are coroutines. They use a client that the
whole process shares; `Client` makes one more.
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
from ._base_client import with_fields_of
from ._blocking import R
from ._connection import BaseConnection
from ._guard import T
from ._session import BaseLock, Call, now_ns
from ._sockets import connected_socket
from ._wire import Wish

__all__ = [
    "Client", "Guard", "Lock", "Locks", "Lost", "acquire", "acquire_all", "break_", "client", "exists",
    "extend", "info", "list", "lock", "lock_all", "ping", "queue", "release", "set_slots", "stats", "wait",
]  # fmt: skip

F = TypeVar("F", bound=Callable[..., Any])
running: "set[asyncio.Task[Any]]" = set()  # a loop has only weak references to its tasks


class Connection(BaseConnection):
    """The event loop watches the socket, and the time."""

    def __init__(self) -> None:
        super().__init__()
        self.connecting = asyncio.Lock()
        self.loop = asyncio.get_running_loop()
        self.timer: Optional[asyncio.TimerHandle] = None
        self.timer_due = 0.0
        self.end_of_loop: Optional[AsyncGenerator[None, None]] = None

    async def close_with_the_loop(self) -> AsyncGenerator[None, None]:
        """asyncio.run() closes asynchronous generators after all tasks. There is no other hook for its end."""
        try:
            yield
        finally:
            self.end_of_loop = None
            await self.close("the event loop has ended")

    def open(self, sock: socket.socket) -> None:
        super().open(sock)
        self.loop.add_reader(sock, self.turn)

    def turn(self) -> bool:
        more = super().turn()
        now = self.loop.time()
        due = now + self.due()
        if self.session.ended is not None and not self.session.locks:
            return more
        if self.timer_due <= now or due < self.timer_due:
            if self.timer is not None:
                self.timer.cancel()
            self.timer, self.timer_due = self.loop.call_at(due, self.on_timer), due
        return more

    def on_timer(self) -> None:
        self.timer_due = 0  # a loop may call a timer a little before its time
        self.turn()

    async def wait(self, done: Callable[[], object], timeout: Optional[float],
                   call: Optional[Call] = None) -> bool:  # fmt: skip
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

    def look(self, lock: BaseLock) -> None:
        if lock._until_ns <= now_ns():  # the loop was busy for long
            self.turn()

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
    """Whether a lock was lost: like an `asyncio.Event` that only the lock sets."""

    async def wait(self) -> bool:
        """Waits until the lock is lost."""
        return bool(self) or await self._locks._all()[-1]._connection.wait(self._locks._reason, None)


class Interruption:
    """Cancels the task when a lock of its block is lost, as `asyncio.timeout()` does at its time."""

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
        """At the end of the block. Return: whether this cancellation alone has ended the block."""
        self.over = True
        others = self.task.uncancel() if self.cancelled and hasattr(self.task, "uncancel") else self.others
        return self.cancelled and kind is asyncio.CancelledError and others <= self.others


H = TypeVar("H", bound="Blocks")


class Blocks(_locks.Held):
    """The methods that one lock and several locks have in common."""

    _interruption: Optional[Interruption] = None

    @property
    def lost(self) -> Lost:
        """An event: `lock.lost.is_set()`, `await lock.lost.wait()`, `lock.lost.reason`."""
        return Lost(self)

    check = _locks.check
    extend = _locks.extend
    release = _locks.release

    async def __aenter__(self: H) -> H:
        _locks.enter(self)
        if self._all()[0]._wish.cancel:
            self._interruption = Interruption(self)
        return self

    async def __aexit__(self, kind: object, error: Optional[BaseException], trace: object) -> None:
        interrupted = self._interruption is not None and self._interruption.ended(kind)
        await _locks.leave(self, kind is not None)
        loss = self._loss()
        if interrupted and loss is not None:
            raise loss from error


class Lock(Blocks, _locks.ClientLock):
    """A lock that was acquired, see `redmutex.Lock`. Its methods are coroutines."""


class Locks(Blocks, _locks.ClientLocks[Lock]):
    """Several locks that are held together, in the order of their names' bytes."""


class Guard(_guard.BaseGuard[T], AsyncContextManager[T]):
    """The result of `lock()`: `async with` acquires a lock and releases it, each time anew.

    `acquire()` and `release()` do the same without a block, like those of an `asyncio.Lock`. It may be
    kept, shared by tasks, and stand above an `async def` as a decorator.
    """

    @overload
    async def acquire(self) -> T: ...
    @overload
    async def acquire(self, blocking: Optional[bool] = ..., timeout: Optional[float] = ...
                      ) -> Union[T, Literal[False]]: ...  # fmt: skip

    async def acquire(self, blocking: Optional[bool] = None, timeout: Optional[float] = None) -> Any:
        """See `redmutex.Guard.acquire()`."""
        return await _guard.acquire(self, blocking, timeout) or False

    release = _guard.release_last
    locked = _guard.locked

    async def __aenter__(self) -> T:
        locks: Any = await self._enter(self._wish.wait, in_block=True)
        return cast(T, await locks.__aenter__())

    async def __aexit__(self, kind: object, error: Optional[BaseException], trace: object) -> None:
        locks: Any = self._leave(in_block=True)
        if locks is not None:
            await locks.__aexit__(kind, error, trace)

    def __call__(self, function: F) -> F:
        """Holds the lock during each call; of an async generator, until it has ended."""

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
            raise TypeError(f"{function.__name__}() is no async def: it needs @redmutex.lock(...)")
        return cast(F, functools.update_wrapper(call, function))


class Client(_base_client.BaseClient[Lock, Guard[Lock], Guard[Locks]]):
    """A connection to the daemon for each event loop; the arguments are those of `redmutex.Client`.

    Callbacks are called by the loop, and may be an `async def`. When a task is cancelled while it
    waits for a lock, the daemon forgets the request, and a lock that was granted meanwhile goes back.
    Locks are released when the loop's program ends. A forked child must not go on with its parent's
    loop; in a loop of its own it has a connection of its own, and holds none of the parent's locks.
    """

    _kinds = _base_client.Kinds(Lock, Locks, Guard, Connection)
    _blocks_thread = False

    # ---- connections

    connect = _base_client.connect
    close = _base_client.close

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _place(self) -> object:
        for (pid, loop), connection in [*self._connections.items()]:
            if pid == os.getpid() and loop.is_closed() and self._connections.pop((pid, loop), None):
                connection.close_now("the event loop has ended")
        return os.getpid(), asyncio.get_running_loop()

    async def _connect(self, connection: Any) -> None:
        async with connection.connecting:
            if connection.session.ended is not None:
                connection.open(await connected_socket(self))
            if connection.end_of_loop is None:
                connection.end_of_loop = connection.close_with_the_loop()
                await connection.end_of_loop.__anext__()

    async def _pause(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def _apart(self, function: Callable[[], R]) -> R:
        return await asyncio.get_running_loop().run_in_executor(None, function)

    # ---- calls

    @with_fields_of(Wish)
    async def acquire(self, name: str, **options: Any) -> Lock:
        """As `lock()`, but acquires at once; the caller releases."""
        return await self.lock(name, **options).acquire()

    async def acquire_all(self, *names: str, **options: Any) -> Locks:
        """As `lock_all()`, but acquires at once; the caller releases."""
        return await self.lock_all(*names, **options).acquire()

    release = _verbs.release_string
    extend = _verbs.extend_string
    exists = _verbs.exists
    wait = _verbs.wait
    info = _verbs.info
    list = _verbs.list_mutexes
    stats = _verbs.stats
    break_ = _verbs.break_
    queue = _verbs.queue
    set_slots = _verbs.set_slots
    ping = _verbs.ping


_shared = Client()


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
