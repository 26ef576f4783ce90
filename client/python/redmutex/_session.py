# SPDX-License-Identifier: MIT
"""The state of a connection, without its socket.

A `Session` numbers requests, finds the request that a reply belongs to, and knows the locks that
were granted and their leases. It handles the bytes in `received`, and collects the bytes to send in
`out`. Its caller lets in one thread at a time.

A signal handler may raise an exception in any function, such as KeyboardInterrupt. So a line stays
in `received` until it has been handled, and handling it a second time does no harm.
"""

from __future__ import annotations

import copy
import time
from typing import Callable, Mapping, Optional, Sequence

from ._errors import Closed, Error, Forked, Internal, LockLost, Syntax, Unavailable, UnlockFail, from_code
from ._wire import REPLY_MAX, Reply, Wish, parse_reply, request_line

MS_NS = 1_000_000
NEVER_NS = 1 << 63
PAUSE_NS = 10 * MS_NS  # between two checks of all locks
POLL_NS = 1000 * MS_NS  # between two queries for a lock of which the daemon sends no events
NOTICE_NS = 5000 * MS_NS  # the daemon warns of the end of a lease this long before, or a third of the lease
# If the known lease is over when the daemon is asked for it, the daemon has this time to answer:
LAST_ANSWER_NS = 100 * MS_NS  # it had not renewed the lease a moment before its end
ANSWER_NS = 1000 * MS_NS  # this process was paused or busy, and the lease may have been renewed
RESTART_NS = 5000 * MS_NS  # the same, and the connection was lost meanwhile


def now_ns() -> int:
    """The clock of leases, which goes on while the machine sleeps."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class Call:
    """A request, and its outcome: `error`, or `reply`, or the `lock` of an ACQUIRE."""

    def __init__(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}) -> None:
        self.verb, self.words, self.options = verb, words, options
        self.name, self.string = [*words, "", ""][:2]
        self.tag = ""
        self.sent_ns = now_ns()
        self.new_lock: Optional[Callable[[Call], BaseLock]] = None
        self.wake: Callable[[], object] = bool  # wakes the caller that waits for the outcome
        self.done = self.abandoned = False
        self.unrested = False  # a RELEASE with rest=no
        self.reply = Reply(None, "")
        self.lock: Optional[BaseLock] = None
        self.error: Optional[Error] = None

    def ttl_ns(self) -> int:
        return (self.reply.number("ttl") or 0) * MS_NS


class BaseLock:
    """A lock that was acquired, and its lease."""

    def __init__(self, wish: Wish, call: Call) -> None:
        reply = call.reply
        if not reply.words or reply.number("ttl") is None:
            raise ValueError("a grant without a lock or a lease")
        #: The mutex.
        self.name = wish.name
        #: The lock string. Any process that knows it can release the lock, so never log it.
        self.string = reply.words[0]
        #: A number that only grows from one lock of this mutex to the next; None: `fence = no`.
        self.fence = reply.number("fence")
        #: The number of the slot, 1 to N, where N may hold the mutex at once; else None.
        self.slot = reply.number("slot")
        #: Others may hold it at the same time, if they share it too.
        self.shared = wish.shared
        self._wish = wish
        self._bound = "owner" not in call.options  # the lock ends with the socket
        self._polled = False  # acquired over an earlier socket: the daemon sends no events of it
        self._gone: Optional[Error] = None  # why the lock is not held any more
        self._releasing = False
        self._ttl_ns = call.ttl_ns()
        self._warned = ""  # "clock" or "daemon": the source of the warning that the holder got for this lease
        self._until_ns = call.sent_ns + self._ttl_ns
        self._prolong(self._until_ns, call.sent_ns)
        # The lease of a request that waited began at an unknown time: guess, until the first query is answered.
        now = now_ns()
        if now - call.sent_ns > self._ttl_ns // 16:
            self._until_ns = now + self._ttl_ns * 15 // 16

    def _prolong(self, until_ns: int, sent_ns: int) -> None:
        """Notes the end of the lease. The daemon is asked again when half of the rest is over."""
        pause_ns = max((until_ns - sent_ns) // 2, PAUSE_NS)
        if until_ns > self._until_ns + self._ttl_ns // 8:  # two answers about the same lease differ a little
            self._warned = ""
        self._until_ns = self._certain_ns = until_ns
        self._query_ns = sent_ns + (min(pause_ns, POLL_NS) if self._polled else pause_ns)
        self._answer_by_ns = 0  # while a query is open: the lock is lost at this time
        self._warn_ns = NEVER_NS  # when to warn the holder if the daemon does not
        if sent_ns < self._notice_ns():
            self._query_ns = min(self._query_ns, self._notice_ns())  # the daemon may hang before its warning
        elif self._polled:
            self._warn_ns = sent_ns

    def _notice_ns(self) -> int:
        """When the daemon warns, unless it renews the lease."""
        return self._until_ns - min(self._ttl_ns // 3, NOTICE_NS)

    def _earliest_end_ns(self, call: Call) -> int:
        """The end of the lease after the answer to a request that can't shorten it.

        The daemon has counted the ttl from some moment between the request and now. So a late answer understates
        the lease, and the end that was certain before still counts, as far as the answer allows.
        """
        return max(call.sent_ns + call.ttl_ns(), min(self._certain_ns, now_ns() + call.ttl_ns() + MS_NS))

    def _await_answer(self, now: int, patience_ns: int) -> None:
        self._answer_by_ns = self._until_ns if now < self._until_ns else now + patience_ns
        # The daemon gets a moment to report a renewal before the holder is warned.
        silent_ns = now + min((self._until_ns - now) // 8, LAST_ANSWER_NS)
        self._warn_ns = min(self._warn_ns, max(self._notice_ns(), silent_ns))

    def _raise_if_gone(self) -> None:
        if self._gone is not None:
            raise copy.copy(self._gone)
        if self._releasing:
            raise released(self)

    def _end(self, error: Error) -> None:
        """Called when the lock is not held any more. With LockLost, the holder has to be told."""
        self._gone = error

    def _expiring(self, left: float) -> None:
        """Called when the lease is about to run out."""

    def _disconnected(self) -> None:
        """Called when the lock has outlived the socket."""


class Output(bytearray):
    """Requests to send. The object is replaced when all of them are sent."""

    def __init__(self) -> None:
        self.sent: list[int] = []  # the results of sendmsg()


class Session:
    """Lasts through any number of sockets: each has an `open()` and an `end()`."""

    def __init__(self) -> None:
        self.locks: dict[str, BaseLock] = {}
        self.unreleased: list[BaseLock] = []  # given up while there was no socket
        self.abandoned: set[Call] = set()  # open ACQUIREs whose lock has to be released
        self.waiters: dict[object, Callable[[], object]] = {}  # with the function that wakes each
        self.received: list[bytearray] = []
        self.out = Output()
        self.ended: Optional[Error] = Closed()  # why there is no socket
        self.n_ended = 0  # how many sockets have ended
        self.due_ns = NEVER_NS  # when tend() has something to do
        self._calls: dict[str, Call] = {}
        self._number = 0
        self._finished = ""  # the tag of the last reply

    def open(self) -> None:
        """Begins with a new socket, and asks for the locks that have outlived the last one."""
        self.received, self.out = [], Output()
        self.ended = None
        self.start("HELLO", options={"protocol": "1"})
        for lock in self.locks.values():
            lock._polled = True
            self.start("INFO", [lock.name, lock.string])
        while self.unreleased:
            self.release(self.unreleased.pop())
        self.wake_all()

    def wake_all(self) -> None:
        for wake in [*self.waiters.values()]:
            wake()

    # ---- requests

    def send(self, call: Call) -> Call:
        if self.ended is not None:
            raise copy.copy(self.ended)
        self._number += 1
        call.tag = str(self._number)
        line = request_line(call.tag, [call.verb, *call.words], call.options)
        self._calls[call.tag] = call
        self.out.extend(line)
        return call

    def start(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}) -> Call:
        return self.send(Call(verb, words, options))

    def release(self, lock: BaseLock, rest: bool = True) -> None:
        """Releases a lock without waiting for the answer, now or over the next socket."""
        if self.ended is None:
            self.start("RELEASE", [lock.name, lock.string], {} if rest else {"rest": "no"}).unrested = not rest
        elif not lock._bound:
            self.unreleased.append(lock)

    def give_up(self, lock: BaseLock, error: Error, rest: bool = True) -> None:
        """Ends a lock in this process at once, and releases it without waiting for the answer."""
        if lock._gone is None:
            self.release(lock, rest)
            self.forget(lock, error)

    def abandon(self, call: Call) -> None:
        """The caller has given up. A lock that the call gets is released."""
        call.abandoned = True
        if call.lock is not None:
            self.give_up(call.lock, released(call.lock), rest=False)
        elif call.tag in self._calls and call.verb in ("ACQUIRE", "WAIT"):
            self.start("CANCEL", [call.tag])
            if call.verb == "ACQUIRE":
                self.abandoned.add(call)

    # ---- leases

    def tend(self) -> None:
        """Ends the leases that are over, and asks for those that may have been renewed."""
        now = now_ns()
        if now >= self.due_ns:
            due = min([self._tend(lock, now) for lock in [*self.locks.values()]], default=NEVER_NS)
            self.due_ns = max(due, now + PAUSE_NS)

    def _tend(self, lock: BaseLock, now: int) -> int:
        """Return: when to look again."""
        if lock._releasing:
            return NEVER_NS
        if not lock._answer_by_ns and now >= lock._query_ns:
            self.start("INFO", [lock.name, lock.string])
            lock._await_answer(now, ANSWER_NS if lock._query_ns < lock._until_ns else LAST_ANSWER_NS)
        if 0 < lock._answer_by_ns <= now:
            self.give_up(lock, LockLost(lock.name, "expired"))
            return NEVER_NS
        if now >= lock._warn_ns:
            lock._warn_ns = NEVER_NS
            if not lock._warned and now < lock._until_ns:
                lock._warned = "clock"
                lock._expiring((lock._until_ns - now) / 1e9)
        return min(lock._answer_by_ns or lock._query_ns, lock._warn_ns)

    def forget(self, lock: BaseLock, error: Error) -> None:
        """The lock is not held any more. A lock that is being released does not count as lost."""
        lock._end(released(lock) if lock._releasing and isinstance(error, LockLost) else error)
        self.locks.pop(lock.string, None)
        if isinstance(lock._gone, LockLost):
            self.wake_all()

    # ---- replies

    def feed(self) -> None:
        """Handles `received`. Raises Internal at a malformed line: the socket is of no use then."""
        buffer = bytearray().join(self.received)
        self.received = [buffer]
        try:
            while (end := buffer.find(b"\n")) >= 0:
                if end > 0:
                    self._line(buffer[:end].rstrip(b"\r").decode("ascii"))
                del buffer[: end + 1]
            if len(buffer) >= REPLY_MAX:
                raise ValueError(f"a line of more than {REPLY_MAX} bytes")
        except ValueError as error:
            raise Internal(f"the daemon sent what is not in the protocol: {error}") from None

    def _line(self, line: str) -> None:
        """Raises the daemon's error if it refuses the connection as a whole."""
        reply = parse_reply(line)
        call = self._calls.get(reply.tag or "")
        if reply.kind == "EVENT":
            self._event(reply)
        elif reply.kind == "ERR" and (reply.tag is None or (call and call.verb == "HELLO")):
            raise from_code(reply.code, reply.text)
        elif call is None:
            if reply.tag not in (None, self._finished):
                raise ValueError(f"an answer to {reply.tag:.32}, which is not open")
        elif reply.kind == "ITEM":
            call.reply.items.append(reply)
        else:
            self._finish(call, reply)
            self._finished = call.tag
            del self._calls[call.tag]

    def _event(self, reply: Reply) -> None:
        if len(reply.words) < 4 or reply.words[0] not in ("LOST", "EXPIRING"):
            return  # an event of a later version
        lock, reason = self.locks.get(reply.words[2]), reply.words[3]
        if lock is None:
            return  # the lock was released before the event arrived
        if reply.words[0] == "LOST":
            self.forget(lock, LockLost(lock.name, reason))
        elif reason.isdigit() and not lock._releasing:
            is_repeat, lock._warned = lock._warned == "clock", "daemon"
            if not is_repeat:
                lock._expiring(int(reason) / 1000)

    def _finish(self, call: Call, reply: Reply) -> None:
        reply.items = call.reply.items
        call.reply = reply
        if reply.kind == "ERR":
            call.error = from_code(reply.code, f"{call.name}: {reply.text}" if call.name else reply.text)
        if call.new_lock is not None and call.error is None:
            call.lock = call.lock or call.new_lock(call)
            self.locks[call.lock.string] = call.lock
            if call.abandoned:
                self.abandon(call)
        lock = call.lock or self.locks.get(call.string)
        if lock is not None:
            self._note(call, lock)
        if call.unrested and isinstance(call.error, Syntax):
            self.start("RELEASE", call.words)  # daemon 0.1.0 knows no rest=, and has no rests
        self._done(call)

    def _note(self, call: Call, lock: BaseLock) -> None:
        """Notes what an answer says of a lock."""
        if call.verb == "RELEASE":
            if call.error is None or isinstance(call.error, (UnlockFail, Unavailable)):
                self.forget(lock, released(lock))
            else:
                lock._releasing = False
        elif call.verb == "EXTEND" and call.error is None:
            lock._ttl_ns, lock._warned = call.ttl_ns(), ""
            may_shorten = "ttl" in call.options
            lock._prolong(call.sent_ns + lock._ttl_ns if may_shorten else lock._earliest_end_ns(call), call.sent_ns)
        elif call.verb == "INFO" and call.error is None:
            lock._prolong(lock._earliest_end_ns(call), call.sent_ns)
            self.wake_all()
        elif call.verb == "INFO" and isinstance(call.error, UnlockFail):
            self.forget(lock, LockLost(lock.name, "disconnected" if lock._polled else "expired"))
        self.due_ns = min(self.due_ns, lock._query_ns, lock._warn_ns)

    def _done(self, call: Call) -> None:
        call.done = True
        self.abandoned.discard(call)
        call.wake()

    # ---- the end

    def end(self, error: Error) -> None:
        """The socket is gone. Open requests fail with the error, and locks that are bound to it are lost."""
        for call in self._calls.values():
            if not call.done:
                call.error = copy.copy(error)
                self._done(call)
        self._calls = {}
        for lock in [*self.locks.values()]:
            if lock._bound:
                self.forget(lock, LockLost(lock.name, "disconnected"))
            else:
                lock._await_answer(now_ns(), RESTART_NS)
                lock._disconnected()
                self.due_ns = 0
        self.ended = error
        self.n_ended += 1
        self.wake_all()

    def fork(self) -> None:
        """In a child process: all locks and requests are the parent's."""
        self.ended = Forked()
        for lock in self.locks.values():
            lock._gone = Forked(f"{lock.name}: the lock belongs to the parent process")
        self.locks, self._calls = {}, {}


def released(lock: BaseLock) -> Error:
    return UnlockFail(f"{lock.name}: this lock was released already")
