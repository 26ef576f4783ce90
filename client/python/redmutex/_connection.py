# SPDX-License-Identifier: MIT
"""A session and its socket: the input and output that the two kinds of clients share."""

from __future__ import annotations

import contextlib
import itertools
import os
import select
import socket
import struct
import threading
import weakref
from socket import MSG_NOSIGNAL, SCM_RIGHTS, SOL_SOCKET
from typing import Any, Callable, Coroutine, Optional

from ._errors import Closed, Error, TimedOut
from ._session import BaseLock, Call, Output, Session, now_ns
from ._sockets import RETRY

READ_SIZE = 65536
LONGEST_PAUSE = 86400.0
LEASE_PAUSE = 1.0  # the longest pause while a lock is held: timeouts stand still while the machine sleeps
CLOSE_TIMEOUT = 1.0  # for the answers to cancelled requests


def append_result(results: list[Any], function: Callable[..., object], *args: object) -> None:
    """results.append(function(*args)), but no signal handler can run between the call and the append."""
    results.extend(itertools.starmap(function, [args]))


def is_ready(sock: socket.socket, event: int, timeout: float = 0) -> bool:
    poll = select.poll()
    poll.register(sock, event)
    return bool(poll.poll(timeout * 1000))


class BaseConnection:
    """A client's connection in one process and event loop. After a restart of the daemon it gets a new socket."""

    sock: socket.socket  #: the present one, or the last; it never blocks

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.mutex = threading.RLock()  # for the session; never held during a wait
        self.session = Session()
        self.closed = False  # by the user
        self.rejoining = False  # the connection is being made again in the background
        connections.add(self)

    def __del__(self) -> None:
        if hasattr(self, "sock"):
            self.sock.close()

    # ---- implemented by _client.py and aio.py

    connecting: Any  #: a lock, held during a try to connect

    async def wait(self, done: Callable[[], object], timeout: Optional[float],
                   call: Optional[Call] = None) -> bool:  # fmt: skip
        """Waits until done() is true. It is checked when the call is answered, and when a lock changes."""
        raise NotImplementedError

    def look(self, lock: BaseLock) -> None:
        """Brings a lock up to date with the daemon's messages and with the clock."""
        raise NotImplementedError

    def call_back(self, function: Callable[..., Any], *args: object) -> None:
        """Calls a function of the user's soon, in a place where it may call the client."""
        raise NotImplementedError

    def in_background(self, function: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Runs the function in a thread or task of its own."""
        raise NotImplementedError

    def keep_reading(self) -> None:
        """Keeps reading the socket while `session.abandoned` is not empty, even if the program makes no call."""

    def close_socket(self) -> None:
        """Called with the mutex, when the session has ended."""
        raise NotImplementedError

    # ---- reading and writing

    def open(self, sock: socket.socket) -> None:
        with self.mutex:
            self.sock = sock
            self.session.open()
            if self.session.n_ended > 0:  # the first HELLO is sent with the first request
                self.flush()

    def turn(self) -> bool:
        """Reads once, checks the leases, and sends. Return: whether there was something to read."""
        with self.mutex:
            try:
                return self._turn()
            except BaseException:  # from a signal handler: finish the turn, other threads may wait for it
                self._turn()
                raise

    def _turn(self) -> bool:
        session, size = self.session, -1
        try:
            if session.ended is None:
                with contextlib.suppress(BlockingIOError):
                    append_result(session.received, self.sock.recv, READ_SIZE)
                    size = len(session.received[-1])
                session.feed()
                if size == 0:
                    self.end(Closed())
        except ConnectionError:
            self.end(Closed())
        except Error as error:
            self.end(error)
        if size < READ_SIZE:  # otherwise the answer to a query may be among the rest
            session.tend()
        self.flush()
        return size > 0

    def flush(self, descriptor: Optional[int] = None) -> bool:
        """Sends as much as the socket takes; called with the mutex. Return: whether nothing is left."""
        out = self.session.out
        rights = [] if descriptor is None else [(SOL_SOCKET, SCM_RIGHTS, struct.pack("i", descriptor))]
        try:
            while self.session.ended is None and (start := sum(out.sent)) < len(out):
                append_result(out.sent, self.sock.sendmsg, [out[start:]], rights, MSG_NOSIGNAL)
                rights = []
        except BlockingIOError:
            return False
        except ConnectionError:
            pass  # the next read finds the end of the connection, and perhaps the reason
        if out:
            self.session.out = Output()
        return True

    def due(self) -> float:
        """In how many seconds it is time for another turn, even if nothing arrives."""
        if self.session.out and self.session.ended is None:
            return RETRY
        return min(max(0, self.session.due_ns - now_ns()) / 1e9, LEASE_PAUSE if self.session.locks else LONGEST_PAUSE)

    def _send(self, call: Call, descriptor: Optional[int]) -> bool:
        """Return: False: not yet. A descriptor has to go with the first byte of its line."""
        with self.mutex:
            if descriptor is not None and self.session.ended is None:
                os.fstat(descriptor)  # sendmsg() would fail for all requests
                if not (self.flush() and is_ready(self.sock, select.POLLOUT)):
                    return False
            self.session.send(call)
            self.flush(descriptor)
            return True

    async def ask(self, call: Call, timeout: Optional[float], descriptor: Optional[int] = None) -> None:
        """Sends a request and waits for its outcome, which may be an error."""
        try:
            while not self._send(call, descriptor):
                await self.wait(lambda: False, RETRY)
            if not await self.wait(lambda: call.done, timeout, call):
                raise TimedOut(f"the daemon did not answer {call.verb} within {timeout:g} s")
        except BaseException:
            with self.mutex:
                self.session.abandon(call)
                self.flush()
                self.keep_reading()
            raise

    async def refresh(self, lock: BaseLock) -> None:
        """If the known lease is over, waits until the lock is renewed or lost."""
        await self.wait(lambda: now_ns() < lock._until_ns or lock._gone or lock._releasing, None)

    # ---- the end

    def end(self, error: Error) -> None:
        """Ends the present socket."""
        with self.mutex:
            if self.session.ended is None:
                self.session.end(error)
                self.close_socket()

    def close_now(self, why: str) -> None:
        """Ends the socket and the locks. This is no loss: the user wants it."""
        with self.mutex:
            for lock in [*self.session.locks.values()]:
                if lock._wish.ends_with_client and not lock._bound:
                    self.session.release(lock)
                self.session.forget(lock, Closed(f"{lock.name}: its connection was closed, and the lock with it"))
            self.flush()
            self.end(Closed(why))

    async def close(self, why: str) -> None:
        """First releases the locks that were granted to cancelled requests, if they would outlive the socket."""
        try:
            await self.wait(lambda: all("owner" not in call.options for call in [*self.session.abandoned]),
                            CLOSE_TIMEOUT)  # fmt: skip
        finally:
            self.close_now(why)

    def leave_to_parent(self) -> None:
        """In a child: closes its copy of the socket, which the daemon does not notice."""
        self.__del__()
        self.session.fork()


connections: "weakref.WeakSet[BaseConnection]" = weakref.WeakSet()


def _after_fork_in_child() -> None:
    for connection in [*connections]:
        connection.leave_to_parent()
    connections.clear()


os.register_at_fork(after_in_child=_after_fork_in_child)
