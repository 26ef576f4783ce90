# SPDX-License-Identifier: MIT
"""The blocking client's connection, which any number of threads share."""

from __future__ import annotations

import functools
import math
import os
import sys
import threading
import time
from collections import deque
from typing import Any, Callable, Coroutine, Optional

from .._clock import monotonic, now_ns
from .._errors import Deadlock, Error
from .._log import deferred, logger
from .._process import ProcessState
from .._protocol.lock_state import LockState
from .._protocol.session import Call
from .._threads import Bell, start_bare_thread, start_thread
from .._transport import Transport
from .base import Attempt, Connection, Failure, R, run_all

WATCHER_NAP = 0.005  # after its last lock ends, the watcher ignores new ones for this long
WATCHER_IDLE = 1.0  # it exits after this long without work
MAIN_READ_MAX = 0.02  # how long the main thread reads for its reply, before it leaves that to another thread
MAIN_STALL = 0.05  # how long other threads follow the main thread, before they take its lead
MAIN_PAUSE = 1.0  # its longest sleep, because it may have lost the lead, or another thread may have caught a signal


class Outcome:
    """The result of an attempt to connect. It has no failure if its thread was interrupted."""

    def __init__(self) -> None:
        self.thread = threading.get_ident()
        self.pending = threading.Lock()
        self.failure: Optional[Failure] = None


class ThreadConnection(Connection):
    """No thread is dedicated to reading. One of the waiting threads, the leader, reads for all of them.

    While locks with callbacks are held, an extra thread, the watcher, waits like any other and runs the callbacks.

    A signal handler can stop the main thread for any time, and may wait for the others. So they never rely on it.
    """

    blocks_thread = True
    has_lost_threads = False

    def __init__(self, process: ProcessState, address: str) -> None:
        super().__init__(process, address)
        self.attempts: dict[object, Outcome] = {}
        self.waiting: set[int] = set()  # the threads that are in wait()
        self.leader: Optional[Bell] = None
        self.polled: Optional[Transport] = None  # the leader is polling it, and closes it if it has ended
        self.watched: set[str] = set()  # the tokens of the locks with callbacks, or with a warning to come
        self.callbacks: deque[Callable[[], object]] = deque()
        self.watcher: Optional[threading.Thread] = None
        self.watcher_needed = Bell()
        self.postponed: deque[Callable[[], object]] = deque()
        self.postponed_mutex = threading.RLock()  # held while they run
        self.will_run_postponed = False

    async def share(self, key: object, attempt: Attempt) -> Optional[Failure]:
        own = Outcome()
        with own.pending:
            try:
                if (outcome := self.attempts.setdefault(key, own)) is own:
                    own.failure = await attempt()
            finally:
                if self.attempts.get(key) is own:
                    del self.attempts[key]
        with outcome.pending:
            return outcome.failure

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def call_blocking(self, function: Callable[..., R], *args: object) -> R:
        return function(*args)

    async def wait(self, done: Callable[[], object], timeout: Optional[float], call: Optional[Call] = None) -> bool:
        if call is None:
            if done():
                return True
            if self.is_reentered():
                raise Deadlock("cannot wait in a finalizer or signal handler that has interrupted another call")
        now = monotonic()
        deadline = math.inf if timeout is None else now + timeout
        bell = Bell()
        if threading.get_ident() == threading.main_thread().ident:
            bell.is_main = True
            if self.watcher or threading.active_count() > 1:
                if call and self.wait_here(bell, done, min(deadline, now + MAIN_READ_MAX), call, self.run_deferred):
                    return True
                if monotonic() < deadline and self.wait_in_new_thread(done, deadline, call):
                    return bool(done())
        return self.wait_here(bell, done, deadline, call, self.run_deferred)

    def wait_in_new_thread(self, done: Callable[[], object], deadline: float, call: Optional[Call]) -> bool:
        """Keeps the main thread away from the lead and the mutex. Return False if no thread can be started."""
        own_bell = Bell()
        its_bell = Bell()
        is_over = False

        def wait() -> None:
            nonlocal is_over
            try:
                self.wait_here(its_bell, lambda: is_over or done(), deadline, call, own_bell.ring)
            finally:
                is_over = True
                own_bell.ring()

        def sleep() -> None:
            while not is_over:
                own_bell.wait(MAIN_PAUSE)
                self.run_deferred()  # in this thread, which may hold a log handler's lock

        try:
            if not start_bare_thread(wait):
                return False
            sleep()
            return True
        finally:
            is_over = True
            its_bell.ring()

    def wait_here(
        self, bell: Bell, done: Callable[[], object], deadline: float, call: Optional[Call], log: Callable[[], None]
    ) -> bool:
        """log: called without the lead, if there is deferred work."""
        try:
            self.begin_wait(bell)
            if call is not None:
                call.wake = functools.partial(self.wake_caller, bell)
            return self.lead_or_follow(bell, done, deadline, log)
        finally:
            try:
                self.resign(bell)
            except BaseException:  # raised by a signal handler; the other threads still need a leader
                self.resign(bell)
                raise

    def begin_wait(self, bell: Bell) -> None:
        self.waiting.add(threading.get_ident())
        self.session.waiters[bell] = bell.ring

    def lead_or_follow(self, bell: Bell, done: Callable[[], object], deadline: float, log: Callable[[], None]) -> bool:
        while not done():
            left = deadline - monotonic()
            if left <= 0:
                return False
            leader = self.leader
            if leader is not None and leader is not bell:
                self.follow(leader, bell, left)
            elif self.take_lead(bell):
                if not done():  # the previous leader may have read the reply
                    self.lead(bell, self.next_tick(MAIN_PAUSE if bell.is_main and left > MAIN_PAUSE else left))
                if deferred:
                    self.resign(bell)
                    log()
                    self.begin_wait(bell)
        return True

    def follow(self, leader: Bell, bell: Bell, timeout: float) -> None:
        if not leader.is_main or timeout < MAIN_STALL:
            bell.wait(None if timeout == math.inf else timeout)
        elif not bell.wait(MAIN_STALL):
            with self.mutex:
                if self.leader is leader:
                    self.leader = bell

    async def wait_without_reading(self, call: Call, timeout: Optional[float]) -> bool:
        bell = Bell()  # a leader would not hear it while it polls
        call.wake = bell.ring
        return call.done or bell.wait(timeout)

    def wake_caller(self, bell: Bell) -> None:
        if bell is not self.leader and not bell.is_main and bell in self.session.waiters:
            self.answered.add(bell)
        bell.ring()

    def take_lead(self, bell: Bell) -> bool:
        with self.mutex:
            self.leader = self.leader or bell
            if self.leader is bell:
                if self.polled is not None:
                    self.stop_polling()
                if self.session.ended is None:
                    self.polled = self.transport
            return self.leader is bell

    def lead(self, bell: Bell, timeout: float) -> None:
        if (polled := self.polled) is None:
            bell.wait(timeout)
        else:
            polled.wait_for_input(timeout)
        with self.mutex:
            if self.leader is bell:  # otherwise the new leader would sleep through its reply
                self.tick()

    def stop_polling(self) -> None:
        if self.polled is not None and (self.polled is not self.transport or self.session.ended is not None):
            self.polled.close()
        self.polled = None

    def resign(self, bell: Bell) -> None:
        """End a wait, and let another thread read."""
        with self.mutex:
            self.waiting.discard(threading.get_ident())
            self._end_wait(bell)
            if self.leader is bell:
                self.stop_polling()
                self.leader = None
            if self.session.waiters and not self.answered and (self.leader is None or self.leader.is_main):
                self.wake_successor()

    def wake_successor(self) -> None:
        for bell in [*self.session.waiters][:2]:
            bell.ring()
            if not bell.is_main:
                return

    def read_events(self) -> None:
        with self.mutex:
            if self.leader is None:
                self.tick_until_idle()
        self.run_deferred()

    def peek(self) -> None:
        if self.process.pid == os.getpid() and not self.is_reentered():
            try:
                if self.mutex.acquire(False) and self.leader is None:
                    self.tick_until_idle()
            finally:
                if self.mutex._is_owned():
                    self.mutex.release()

    def _update(self, lock: LockState) -> None:
        self.read_events()
        if lock.until_ns <= now_ns():
            run_blocking(self.refresh(lock))

    def _close_transport(self) -> None:
        self.watcher_needed.ring()
        self.transport.hang_up()
        if self.polled is not self.transport:
            self.transport.close()

    # ---- finalizers and signal handlers

    def forget_other_threads(self) -> None:
        """After the exit handlers, Python stops them wherever they are. The session is built to survive that."""
        self.has_lost_threads = True
        self.mutex = threading.RLock()
        self.postponed_mutex = threading.RLock()
        self.process.mutex = threading.RLock()
        self.leader = None
        self.attempts.clear()
        self.answered.clear()
        self.session.waiters.clear()

    def is_reentered(self) -> bool:
        if sys.is_finalizing() and not self.has_lost_threads:  # every call passes here first
            self.forget_other_threads()
        me = threading.get_ident()
        if self.attempts and me in [outcome.thread for outcome in self.attempts.copy().values()]:
            return True
        return me in self.waiting or Connection.is_reentered(self)

    def or_spare(self) -> Connection:
        if not self.is_reentered():
            return self
        self.spare = self.spare or ThreadConnection(self.process, self.address)
        self.spare.closed = self.closed
        return self.spare if self.process.mutex._is_owned() else self.spare.or_spare()

    def postpone(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self.postponed.append(lambda: run_blocking(function()))
        if not self.will_run_postponed:
            self.will_run_postponed = True
            if not start_thread(self.run_postponed):
                deferred.append(self.run_postponed)

    def run_postponed(self) -> None:
        with self.postponed_mutex:
            self.will_run_postponed = False
            run_all(self.postponed)

    # ---- the package's own threads

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        start_thread(lambda: run_blocking(function()))

    def watch(self, lock: LockState) -> None:
        self.watched.add(lock.token)
        self.wake_watcher()

    def unwatch(self, lock: LockState) -> None:
        self.watched.discard(lock.token)
        self.session.wake_all()

    def keep_reading(self) -> None:
        if self.needs_reader():
            self.wake_watcher()

    def wake_watcher(self) -> None:
        """Called with the mutex held."""
        if self.watcher is None:
            self.watcher_needed = Bell()  # gevent may have replaced threading.Lock since the last one
            self.watcher = start_thread(self.run_watcher)
        self.watcher_needed.ring()

    def needs_reader(self) -> bool:
        return bool(self.watched or self.session.abandoned)

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        self.callbacks.append(functools.partial(function, *args))
        self.wake_watcher()
        self.session.wake_all()

    def run_watcher(self) -> None:
        while True:
            run_blocking(self.wait(lambda: self.callbacks or not self.needs_reader(), None))
            if self.callbacks:
                self.run_callback()
                continue
            # Short locks come and go during the nap. Their threads read their own replies, which is much faster.
            time.sleep(WATCHER_NAP)
            if self.closed or not self.watcher_needed.wait(WATCHER_IDLE):
                with self.mutex:
                    if not self.callbacks and not self.needs_reader():
                        self.watcher = None
                        return

    def run_callback(self) -> None:
        try:
            self.callbacks[0]()
        except SystemExit:
            logger().exception(
                "sys.exit() in a callback cannot stop the program\n"
                "hint: use os._exit(76), which ends the program at once, without running finally blocks"
            )
        except BaseException:
            threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), threading.current_thread())))
        finally:
            self.callbacks.popleft()


def run_blocking(coroutine: Coroutine[Any, Any, R]) -> R:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: R = end.value
        return result
    except Error as error:
        # The package's own frames would only bury the message.
        raise error.with_traceback(None)
    raise RuntimeError("internal error: coroutine suspended in the blocking client")
