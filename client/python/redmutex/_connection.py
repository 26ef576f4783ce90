# SPDX-License-Identifier: MIT
"""A session and its socket: the I/O that the blocking client and the asyncio client share."""

from __future__ import annotations

import atexit
import contextlib
import itertools
import os
import select
import socket
import struct
import threading
import weakref
from socket import MSG_CMSG_CLOEXEC, MSG_NOSIGNAL, SCM_RIGHTS, SOL_SOCKET
from typing import Any, Callable, Coroutine, Optional

from ._errors import Closed, Error, TimedOut
from ._session import BaseLock, Call, Output, Session, now_ns
from ._sockets import RETRY, Url, is_in_other_namespace

READ_SIZE = 65536
DESCRIPTOR = struct.Struct("i")
ANCILLARY_SIZE = socket.CMSG_LEN(DESCRIPTOR.size)
IDLE_PAUSE = 86400.0  # the longest sleep without locks
LEASE_PAUSE = 1.0  # the longest sleep while a lock is held, because timeouts stop while the machine is suspended
LONG_WAIT = 10.0  # when a waiter first looks for the reason; it looks again whenever its wait has doubled
CLOSE_TIMEOUT = 1.0  # how long close() waits for the replies to cancelled requests
QUIT_TIMEOUT = 5.0


def append_result(results: list[Any], function: Callable[..., object], *args: object) -> None:
    """Like results.append(function(*args)), but no signal handler can run between the call and the append."""
    results.extend(itertools.starmap(function, [args]))


def is_ready(sock: socket.socket, event: int, timeout: float = 0) -> bool:
    poll = select.poll()
    poll.register(sock, event)
    return bool(poll.poll(timeout * 1000))


def close_all(descriptors: set[int]) -> None:
    while descriptors:
        os.close(descriptors.pop())


class BaseConnection:
    """A client's connection in one process or event loop. It gets a new socket after the daemon restarts.

    With each socket comes a proof: a descriptor whose file lock shows the next daemon that this process is still alive.
    """

    sock: socket.socket  #: the current socket, or the last one; non-blocking

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.mutex = threading.RLock()  # protects the session; never held while waiting
        self.session = Session()
        self.address = ""  # a socket path, "user", or a Url
        self.needs_pidfd = False  # our pids mean nothing to the daemon
        self.proofs: set[int] = set()  # the current socket's, if it has one
        self.old_proofs: set[int] = set()  # those of earlier sockets, until their locks are resumed
        self.is_broken = False  # a write to the current socket has failed
        self.closed = False  # the program has called close()
        self.reconnecting = False  # a background thread or task is reconnecting
        self.backlog: dict[str, dict[Call, None]] = {}  # ACQUIREs that are not sent yet, by name and in order
        self.store_query: Optional[Call] = None  # the open INFO of check_store()
        self.failure = ""  # the store's error in the last reply to it
        connections.add(self)

    def __del__(self) -> None:
        if hasattr(self, "sock"):
            self.sock.close()
        close_all(self.proofs)
        close_all(self.old_proofs)

    # ---- implemented by each client

    connecting: Any  #: a lock, held during an attempt to connect

    async def wait(self, done: Callable[[], object], timeout: Optional[float], call: Optional[Call] = None) -> bool:
        """Wait until done() is true; return False on timeout. It is checked when `call` ends or a lock changes."""
        raise NotImplementedError

    async def wait_without_reading(self, call: Call, timeout: Optional[float]) -> bool:
        """Like wait(), for a call that another thread or task completes, rather than a reply."""
        return await self.wait(lambda: call.done, timeout, call)

    def update(self, lock: BaseLock) -> None:
        """Bring a lock up to date with the daemon's messages and the clock."""
        raise NotImplementedError

    def catch_up(self) -> None:
        """Read what has arrived, unless update() does that."""

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        """Schedule one of the program's callbacks, in a context where it may use the client."""
        raise NotImplementedError

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run the function in a new thread or task."""
        raise NotImplementedError

    def keep_reading(self) -> None:
        """Read the socket while `session.abandoned` is not empty, even if the program makes no more calls."""

    def close_socket(self) -> None:
        """Called with the mutex held, after the session has ended."""
        raise NotImplementedError

    # ---- reading and writing

    def open(self, sock: socket.socket, address: str) -> None:
        with self.mutex:
            self.sock, self.address, self.is_broken = sock, address, False
            self.needs_pidfd = is_in_other_namespace(sock)
            self.session.open()
            if self.session.n_ended > 0:  # the first HELLO goes out with the first request
                self.flush()

    def tick(self, is_readable: bool = True) -> bool:
        """Read once, check the leases, and send. Return whether anything was read.

        is_readable: False if poll() has just found no input. That is cheaper than a read that fails.
        """
        with self.mutex:
            try:
                return self._tick(is_readable)
            except BaseException:  # raised by a signal handler; other threads may depend on this tick
                self._tick(True)
                raise

    def _tick(self, is_readable: bool) -> bool:
        session, size, got_proof = self.session, -1, False
        try:
            if session.ended is None and (is_readable or session.received):
                try:
                    append_result(session.received, self.sock.recvmsg, READ_SIZE, ANCILLARY_SIZE, MSG_CMSG_CLOEXEC)
                    size = len(session.received[-1][0])
                except BlockingIOError:
                    pass
                if session.received:
                    got_proof = not session.has_proof and self._take_proof()
                    session.feed()
                if size == 0:
                    self.end(Closed())
        except ConnectionError:
            self.end(Closed())
        except Error as error:
            self.end(error)
        if size < READ_SIZE and not got_proof:  # otherwise the reply to a lease query may still be unread
            session.check_leases()
        if session.out:
            self.flush()
        if self.old_proofs:
            self.close_old_proofs()
        return size > 0

    def _take_proof(self) -> bool:
        """Keep a descriptor that came with the received data, and return whether there was one. A read ends at it."""
        found = False
        for message in self.session.received:
            for _, kind, data in message[1]:
                if kind == SCM_RIGHTS and len(data) == DESCRIPTOR.size:
                    self.proofs.update(DESCRIPTOR.unpack(data))
                    self.session.has_proof = found = True
        return found

    def close_old_proofs(self) -> None:
        """Called with the mutex held. This also frees any lock whose grant never reached us."""
        if not self.session.needs_old_proofs():
            close_all(self.old_proofs)

    def flush(self, descriptor: Optional[int] = None) -> bool:
        """Send as much as the socket accepts, with the mutex held. Return whether everything was sent."""
        out = self.session.out
        try:
            while self.session.ended is None and (start := sum(out.sent)) < len(out):
                if descriptor is None:
                    append_result(out.sent, self.sock.send, out[start:], MSG_NOSIGNAL)
                else:
                    rights = [(SOL_SOCKET, SCM_RIGHTS, DESCRIPTOR.pack(descriptor))]
                    append_result(out.sent, self.sock.sendmsg, [out[start:]], rights, MSG_NOSIGNAL)
                    descriptor = None
        except BlockingIOError:
            return False
        except ConnectionError:
            self.is_broken = True  # the next read finds the end of the connection, and possibly the reason
        if out:
            self.session.out = Output()
        return True

    def next_tick(self) -> float:
        """Seconds until the next tick is due, even if nothing arrives."""
        if self.session.out and self.session.ended is None:
            return RETRY
        return min(max(0, self.session.due_ns - now_ns()) / 1e9, LEASE_PAUSE if self.session.locks else IDLE_PAUSE)

    def _send(self, call: Call, descriptor: Optional[int]) -> bool:
        """Return False if the call has to wait: a descriptor must be sent with the first byte of its line."""
        with self.mutex:
            if call.wants_proof and not self.session.asked_for_proof:
                self.session.ask_for_proof()
            if descriptor is not None and self.session.ended is None:
                os.fstat(descriptor)  # a bad descriptor would make sendmsg() fail for all requests
                if not (self.flush() and is_ready(self.sock, select.POLLOUT)):
                    return False
            self.session.send(call)
            self.flush(descriptor)
            call.is_written = not self.is_broken
            return True

    async def ask(self, call: Call, timeout: Optional[float], descriptor: Optional[int] = None) -> None:
        """Send a request and wait for its outcome, which may be `call.error`."""
        try:
            while not self._send(call, descriptor):
                await self.wait(lambda: False, RETRY)
            waited, pause = 0.0, LONG_WAIT
            while call.options.get("wait", "0") != "0" and (timeout is None or waited + pause < timeout):
                if await self.wait(lambda: call.done, pause, call):
                    return
                if call.on_long_wait is not None and not waited:
                    call.on_long_wait(pause)
                self.check_store(call.words[0])
                waited = pause = waited + pause
            while not await self.wait(lambda: call.done, timeout and timeout - waited, call):
                if not call.has_progressed:
                    raise TimedOut(f"redmutexd did not reply to {call.verb} within {timeout:.3g}s")
                call.has_progressed = False
        except BaseException:
            with self.mutex:
                self.session.abandon(call)
                self.flush()
                self.keep_reading()
            raise

    def check_store(self, name: str) -> None:
        """Log a warning if a wait is long because the store is failing. This does not wait for the reply."""

        def report() -> None:
            previous = self.failure
            self.store_query, self.failure = None, "" if query.error else query.reply.decoded("failure") or ""
            if self.failure not in ("", previous):
                import logging  # slow to import

                logging.getLogger("redmutex").warning("still waiting for lock %r: %s", name, self.failure)

        with self.mutex:
            if self.session.ended is None and self.store_query is None:  # one query serves a crowd of waiters
                query = self.store_query = self.session.start("INFO", [name])
                query.wake = report
                self.flush()

    async def refresh(self, lock: BaseLock) -> None:
        """If the known lease has ended, wait until the lock is renewed or lost."""
        await self.wait(lambda: now_ns() < lock._until_ns or lock._gone or lock._releasing, None)

    # ---- closing

    def end(self, error: Error) -> None:
        """End the current socket."""
        with self.mutex:
            if self.session.ended is None:
                self.session.end(error)
                self.close_socket()
                while self.proofs:
                    self.old_proofs.add(self.proofs.pop())
            self.close_old_proofs()

    def close_now(self, reason: str) -> None:
        """End the socket and its locks at the program's request, which does not count as a loss."""
        with self.mutex:
            for lock in [*self.session.locks.values()]:
                if lock._options.ends_with_client and (lock._detached or not lock._bound):
                    self.session.release(lock)
                self.session.forget(lock, Closed(f"lock {lock.name!r} is no longer usable: {reason}"))
            self.flush()
            self.quit_if_init()
            self.end(Closed(reason))

    def quit_if_init(self) -> None:
        """As pid 1, wait until a private daemon has released our locks. The kernel kills it when we exit."""
        if self.pid == 1 and isinstance(self.address, Url) and self.session.ended is None:
            with contextlib.suppress(OSError, ValueError):
                self.sock.send(b"QUIT\n", MSG_NOSIGNAL)
                is_ready(self.sock, select.POLLRDHUP, QUIT_TIMEOUT)

    async def close(self, reason: str) -> None:
        """Like close_now(), but first release locks granted to cancelled requests, if they would outlive the socket."""
        try:
            await self.wait(
                lambda: all("owner" not in call.options for call in [*self.session.abandoned]), CLOSE_TIMEOUT
            )
        finally:
            self.close_now(reason)

    def leave_to_parent(self) -> None:
        """In a forked child: close the inherited socket and proofs. The daemon does not notice."""
        if self.session.ended is None:
            self._take_proof()
        self.__del__()
        self.session.fork()


connections: "weakref.WeakSet[BaseConnection]" = weakref.WeakSet()


def _after_fork_in_child() -> None:
    for connection in [*connections]:
        connection.leave_to_parent()
    connections.clear()


os.register_at_fork(after_in_child=_after_fork_in_child)


def _at_exit() -> None:
    for connection in [*connections]:
        connection.quit_if_init()


# Registered this early, it runs after the program's own handlers, which may still need their locks.
atexit.register(_at_exit)
