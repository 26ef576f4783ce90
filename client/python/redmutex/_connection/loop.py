# SPDX-License-Identifier: MIT
"""The asyncio client's connection, which the tasks of one event loop share."""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import inspect
import math
import os
import weakref
from typing import Any, AsyncGenerator, Callable, Coroutine, Optional

from .._clock import monotonic, now_ns
from .._process import ProcessState
from .._protocol.lock_state import LockState
from .._protocol.session import Call
from .._threads import start_thread
from .._transport import Transport
from . import goodbye
from .base import Attempt, Connection, Failure, R

ENDED_WITH_LOOP = (
    "lock %r was released because its event loop has ended\n"
    "hint: to hold a lock after asyncio.run() or async_to_sync() returns, use redmutex instead of redmutex.aio"
)

running: "set[asyncio.Task[Any]]" = set()  # a loop keeps only weak references to its tasks


class LoopConnection(Connection):
    """A connection whose transport and timers are watched by the event loop."""

    blocks_thread = False
    loop: asyncio.AbstractEventLoop

    def __init__(self, process: ProcessState, address: str) -> None:
        super().__init__(process, address)
        self.attempts: dict[object, asyncio.Task[Optional[Failure]]] = {}
        self.loop = asyncio.get_running_loop()
        self.timer: Optional[asyncio.TimerHandle] = None
        self.timer_due = math.inf
        self.deadlines: dict[asyncio.Future[None], float] = {}  # of the waits
        self.end_of_loop: Optional[AsyncGenerator[None, None]] = None

    @staticmethod
    def current_loop() -> object:
        loop = asyncio._get_running_loop()
        if loop is None:
            raise RuntimeError("redmutex.aio requires a running asyncio event loop; trio is not supported")
        return loop

    async def share(self, key: object, attempt: Attempt) -> Optional[Failure]:
        if self.end_of_loop is None:
            self.end_of_loop = self.close_with_the_loop()
            await self.end_of_loop.__anext__()
        if key not in self.attempts:
            self.attempts[key] = self.loop.create_task(attempt())
            self.attempts[key].add_done_callback(lambda _: self.attempts.pop(key))
        task = self.attempts[key]
        await asyncio.wait([task])  # it continues for the others if this caller is cancelled
        return None if task.cancelled() else task.result()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def call_blocking(self, function: Callable[..., R], *args: object) -> R:
        """Not in the loop's executor, because asyncio.run() would wait for a login that nobody needs any more."""
        future: concurrent.futures.Future[R] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()

        def run() -> None:
            try:
                future.set_result(function(*args))
            except Exception as error:
                future.set_exception(error)

        return await asyncio.wrap_future(future) if start_thread(run) else function(*args)

    def close_if_obsolete(self) -> bool:
        if not self.loop.is_closed() or self.process.pid != os.getpid():
            return super().close_if_obsolete()
        self.close_now("the event loop was closed")
        return True

    async def close_with_the_loop(self) -> AsyncGenerator[None, None]:
        """Runs when asyncio.run() closes asynchronous generators, which is its only hook after the last task."""
        try:
            yield
        finally:
            self.end_of_loop = None
            handles = self.acquired_handles()
            await goodbye.close(self, "the event loop was closed")
            for handle in handles:  # the program has kept these, perhaps to use them after the loop
                self.warn(ENDED_WITH_LOOP, handle.name)

    def acquired_handles(self) -> weakref.WeakSet[Any]:
        """The locks that came from acquire(), and that end with this connection."""
        locks = [lock for lock in self.session.locks.values() if lock.block is None and not lock.is_releasing]
        return weakref.WeakSet(lock.handle for lock in locks if lock.options.ends_with_client)

    def open(self, transport: Transport) -> None:
        super().open(transport)
        transport.add_reader(self.loop, self.tick)

    def tick(self) -> bool:
        more = super().tick()
        if self.session.locks or self.session.out or self.session.kept:
            self.tick_by(self.loop.time() + self.next_tick())
        self.run_deferred()
        return more

    def tick_by(self, due: float) -> None:
        """One timer serves the leases and all waits. Most of them end in time, so it seldom has to move."""
        if due < self.timer_due and not self.loop.is_closed():
            if self.timer is not None:
                self.timer.cancel()
            self.timer = self.loop.call_at(due, self.on_timer)
            self.timer_due = due

    def on_timer(self) -> None:
        now = max(self.loop.time(), self.timer_due)  # a timer can fire slightly early
        self.timer_due = math.inf
        self.tick()
        for answer, end in self.deadlines.copy().items():
            if end <= now:
                self.wake(answer)
        self.tick_by(min((end for end in [*self.deadlines.values()] if end > now), default=math.inf))

    async def wait(self, done: Callable[[], object], timeout: Optional[float], call: Optional[Call] = None) -> bool:
        end = None if timeout is None else self.loop.time() + timeout
        while not done():
            if end is not None and self.loop.time() >= end:
                return False
            answer: "asyncio.Future[None]" = self.loop.create_future()
            wake = functools.partial(self.wake, answer)
            if call is None:
                self.session.waiters[answer] = wake
            else:
                call.wake = wake
            if end is not None:
                self.deadlines[answer] = end
                self.tick_by(end)
            try:
                await answer
            finally:
                self.deadlines.pop(answer, None)
                with self.mutex:
                    self._end_wait(answer)
        return True

    def wake(self, answer: asyncio.Future[None]) -> None:
        self.session.waiters.pop(answer, None)  # once is enough, however many locks change
        if not answer.done() and not self.loop.is_closed():
            self.answered.add(answer)
            answer.set_result(None)

    async def wait_at_exit(self, done: Callable[[], object], timeout: float, call: Call) -> bool:
        """The loop has stopped, or runs in another thread and may be blocked."""
        deadline = monotonic() + timeout
        with self.mutex:
            self.block_until(done, deadline)
        self.read_events()  # wakes such a loop for the other replies that were read here
        return bool(done())

    def block_until(self, done: Callable[[], object], deadline: float) -> None:
        while not done() and (left := deadline - monotonic()) > 0:
            self.transport.wait_for_input(self.next_tick(left))
            super().tick()

    def _update(self, lock: LockState) -> None:
        if lock.until_ns <= now_ns():  # the loop was blocked
            self.tick()

    def call_from_any_thread(self, method: Callable[..., object], *args: object) -> None:
        if self.loop.is_running() and self.loop is not asyncio._get_running_loop():
            self.loop.call_soon_threadsafe(method, *args)
        else:
            method(*args)

    def read_events(self) -> None:
        self.call_from_any_thread(self.tick)

    def catch_up(self) -> None:
        if self.loop is asyncio.get_running_loop() and self.process.pid == os.getpid():
            # A block that never yields has missed the events about its lock.
            with self.mutex:
                self.tick_until_idle()
            self.run_deferred()

    def _close_transport(self) -> None:
        if self.timer is not None and not self.deadlines:
            self.timer.cancel()
            self.timer_due = math.inf
        if not self.loop.is_closed():
            self.transport.remove_reader(self.loop)
        self.transport.hang_up()
        self.transport.close()

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        if not self.loop.is_closed():
            self.loop.call_soon(self.call, function, *args)

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.call_back(function)

    def must_postpone(self) -> bool:
        """The garbage collector can close an abandoned task's coroutine in any thread."""
        return (self.is_reentered() or asyncio._get_running_loop() is None) and self.loop.is_running()

    def postpone(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.loop.call_soon_threadsafe(self.call, function)

    def call(self, function: Callable[..., Any], *args: object) -> None:
        result = function(*args)
        if inspect.isawaitable(result):
            task = asyncio.ensure_future(result)
            running.add(task)
            task.add_done_callback(running.discard)
