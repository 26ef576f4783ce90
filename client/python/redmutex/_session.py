# SPDX-License-Identifier: MIT
"""One connection's half of the conversation, without the connection.

A `Session` numbers requests, finds the request that a reply belongs to, and knows the locks that
were granted and how long they stand. It is fed what was read, and collects in `out` what is to be
written. Its caller sees to it that only one thread is inside at a time.
"""

from __future__ import annotations

import copy
import time
from typing import Callable, Mapping, Optional, Sequence

from ._errors import Closed, Error, Forked, Internal, LockLost, Syntax, Unavailable, UnlockFail, from_code
from ._wire import REPLY_MAX, Reply, Wish, parse_reply, request_line

NEVER_NS = 1 << 63
ANSWER_NS = 1_000_000_000  # a daemon that has not answered by then hangs
PAUSE_NS = 10_000_000  # between two walks over all locks


def now_ns() -> int:
    """The clock of leases, which goes on while the machine sleeps."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class BaseLock:
    """A lock that was acquired: what the session knows of it."""

    def __init__(self, wish: Wish, reply: Reply, sent_ns: int) -> None:
        if not reply.words or reply.number("ttl") is None:
            raise ValueError("a grant without a lock or a lease")
        #: The mutex.
        self.name = wish.name
        #: The proof of the lock: whoever knows it can release it. Never log it.
        self.string = reply.words[0]
        #: A number that only grows from one lock of this mutex to the next; None: `fence = no`.
        self.fence = reply.number("fence")
        #: The number of the slot, 1 to N, where N may hold the mutex at once; else None.
        self.slot = reply.number("slot")
        #: Others may hold it at the same time, if they share it too.
        self.shared = wish.shared
        self._wish = wish
        self._gone: Optional[Error] = None  # why it is not held any more
        self._releasing = False
        self._asked_ns = 0  # when the daemon was asked for the lease, while it has not answered
        self._ttl_ns = (reply.number("ttl") or 0) * 1_000_000
        # The lease of a request that waited began when it was granted: count it from now, and ask
        # for a better number soon.
        now = now_ns()
        waited = now - sent_ns > self._ttl_ns // 16
        self._until_ns = (now if waited else sent_ns) + self._ttl_ns
        self._query_ns = self._until_ns - self._ttl_ns * (15 if waited else 8) // 16

    def _prolong(self, ttl_ns: int, sent_ns: int) -> None:
        self._until_ns = sent_ns + ttl_ns
        self._query_ns = max(self._until_ns - self._ttl_ns // 2, sent_ns + self._ttl_ns // 16)

    def _raise_if_gone(self) -> None:
        if self._gone is not None:
            raise copy.copy(self._gone)
        if self._releasing:
            raise released(self)

    def _end(self, error: Error) -> None:
        """Called once, when it is not held any more. LockLost: somebody has to be told."""
        self._gone = error

    def _expiring(self, left: float) -> None:
        """Called when it is about to run out."""


class Call:
    """A request that is open, or its outcome: `error`, or `reply`, or `lock` of an ACQUIRE."""

    def __init__(self, tag: str, verb: str, name: str, string: str) -> None:
        self.tag, self.verb, self.name, self.string = tag, verb, name, string
        self.sent_ns = now_ns()
        self.new_lock: Optional[Callable[[Reply, int], BaseLock]] = None
        self.wake: Callable[[], object] = bool  # whoever waits for the outcome
        self.done = self.abandoned = False
        self.unrested = False  # the release of a lock that reached nobody
        self.items: list[Reply] = []
        self.reply = Reply(None, "")
        self.lock: Optional[BaseLock] = None
        self.error: Optional[Error] = None

    def result(self) -> Reply:
        if self.error is not None:
            raise self.error
        return self.reply


class Session:
    def __init__(self) -> None:
        self.locks: dict[str, BaseLock] = {}
        self.out = bytearray()
        self.ended: Optional[Error] = None
        self.due_ns = NEVER_NS  # no lease needs care before
        self._calls: dict[str, Call] = {}
        self._number = 0
        self._buffer = b""
        self._hello = self.start("HELLO", options={"protocol": "1"})

    # ---- requests

    def start(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}) -> Call:
        """Opens a request."""
        if self.ended is not None:
            raise copy.copy(self.ended)
        self._number += 1
        tag = str(self._number)
        self.out += request_line(tag, [verb, *words], options)
        call = Call(tag, verb, words[0] if words else "", words[1] if len(words) > 1 else "")
        self._calls[tag] = call
        return call

    def abandon(self, call: Call) -> None:
        """Nobody waits for it any more: what it gets goes back."""
        if self.ended is not None or call.abandoned:
            return
        call.abandoned = True
        if call.done:
            self._give_back(call)
        elif call.verb in ("ACQUIRE", "WAIT"):
            self.start("CANCEL", [call.tag])

    def _give_back(self, call: Call) -> None:
        if call.lock is not None:
            self.start("RELEASE", [call.lock.name, call.lock.string], {"rest": "no"}).unrested = True
            call.lock._releasing = True

    # ---- leases

    def tend(self) -> None:
        """Ends the leases that are over, and asks for those that may have been renewed."""
        now = now_ns()
        if now < self.due_ns or self.ended is not None:
            return
        due = min([self._tend(lock, now) for lock in [*self.locks.values()]], default=NEVER_NS)
        self.due_ns = max(due, now + PAUSE_NS)

    def _tend(self, lock: BaseLock, now: int) -> int:
        """Return: when to look again."""
        if lock._releasing:
            return NEVER_NS
        over, asked = now >= lock._until_ns, lock._asked_ns
        # Asked only after the end: this process slept, and the daemon may have renewed the lease.
        if over and (lock._wish.final or 0 < asked < lock._until_ns or (asked and now >= asked + ANSWER_NS)):
            self.start("RELEASE", [lock.name, lock.string])  # the daemon may renew it still
            self.forget(lock, LockLost(lock.name, "expired"))
            return NEVER_NS
        if not lock._wish.final and not asked and now >= lock._query_ns:
            self.start("INFO", [lock.name, lock.string])
            lock._asked_ns = asked = now
        if asked or lock._wish.final:
            return lock._until_ns if not over else asked + ANSWER_NS
        return min(lock._query_ns, lock._until_ns)

    def _tend_soon(self, lock: BaseLock) -> None:
        self.due_ns = min(self.due_ns, lock._until_ns if lock._wish.final else lock._query_ns)

    # ---- what comes

    def feed(self, data: bytes) -> None:
        """Raises Internal when what was read makes no sense: the connection is of no use then."""
        *lines, self._buffer = (self._buffer + data).split(b"\n")
        try:
            for line in lines:
                if line:
                    self._line(line.rstrip(b"\r").decode("ascii"))
            if len(self._buffer) >= REPLY_MAX:
                raise ValueError(f"a line of more than {REPLY_MAX} bytes")
        except ValueError as error:
            raise Internal(f"the daemon sent what is not in the protocol: {error}") from None

    def _line(self, line: str) -> None:
        reply = parse_reply(line)
        if reply.kind == "EVENT":
            self._event(reply)
        elif reply.tag is None:
            # Said to the connection as a whole: it is refused.
            if reply.kind == "ERR":
                self.end(from_code(reply.code, reply.text))
        elif reply.tag not in self._calls:
            if self.ended is None:
                raise ValueError(f"an answer to {reply.tag[:32]}, which is not open")
        elif reply.kind == "ITEM":
            self._calls[reply.tag].items.append(reply)
        else:
            self._finish(self._calls.pop(reply.tag), reply)

    def _event(self, reply: Reply) -> None:
        if len(reply.words) < 4 or reply.words[0] not in ("LOST", "EXPIRING"):
            return  # of a later version
        lock, reason = self.locks.get(reply.words[2]), reply.words[3]
        if lock is None:
            return  # released while the event was on its way
        if reply.words[0] == "LOST":
            self.forget(lock, LockLost(lock.name, reason))
        elif reason.isdigit() and not lock._releasing:
            if not lock._wish.final:
                lock._prolong(int(reason) * 1_000_000, now_ns())
                self._tend_soon(lock)
            lock._expiring(int(reason) / 1000)

    def forget(self, lock: BaseLock, error: Error) -> None:
        """The lock is not held any more. LockLost: somebody has to be told."""
        del self.locks[lock.string]
        if lock._releasing and isinstance(error, LockLost):
            error = released(lock)  # who releases a lock does not lose it
        lock._end(error)

    def _finish(self, call: Call, reply: Reply) -> None:
        reply.items = call.items
        call.reply = reply
        if reply.kind == "ERR":
            call.error = from_code(reply.code, f"{call.name}: {reply.text}" if call.name else reply.text)
        if call is self._hello and call.error is not None:
            self.end(call.error)
        self._note(call, reply)
        self._done(call)
        if call.abandoned:
            self._give_back(call)
        if call.unrested and isinstance(call.error, Syntax):
            # A daemon that does not know the word has no rests either.
            self.start("RELEASE", [call.name, call.string])

    def _note(self, call: Call, reply: Reply) -> None:
        """What an answer says of a lock."""
        lock = self.locks.get(call.string)
        if call.verb == "ACQUIRE" and call.error is None and call.new_lock is not None:
            call.lock = call.new_lock(reply, call.sent_ns)
            self.locks[call.lock.string] = call.lock
            self._tend_soon(call.lock)
        elif lock is None:
            return
        elif call.verb == "RELEASE":
            if call.error is None or isinstance(call.error, (UnlockFail, Unavailable)):
                self.forget(lock, released(lock))
            else:
                lock._releasing = False
        elif call.verb == "EXTEND" and call.error is None:
            lock._ttl_ns = (reply.number("ttl") or 0) * 1_000_000
            lock._prolong(lock._ttl_ns, call.sent_ns)
            self._tend_soon(lock)
        elif call.verb == "INFO":
            if isinstance(call.error, UnlockFail):
                self.forget(lock, LockLost(lock.name, "expired"))
            elif call.error is None:
                left_ns = (reply.number("ttl") or 0) * 1_000_000
                lock._asked_ns = 0
                lock._prolong(max(left_ns, lock._until_ns - call.sent_ns), call.sent_ns)
                self._tend_soon(lock)

    def _done(self, call: Call) -> None:
        call.done = True
        call.wake()

    # ---- the end

    def end(self, error: Error, quietly: bool = False) -> None:
        """The connection is gone: open requests fail with it, and locks are lost with it.

        quietly: the user wants it so, and locks that go with it are not lost.
        """
        if self.ended is not None:
            return
        self.ended = error
        calls, self._calls = [*self._calls.values()], {}
        for call in calls:
            call.error = copy.copy(error)
            self._done(call)
        for lock in [*self.locks.values()]:
            if quietly:
                self.forget(lock, Closed(f"{lock.name}: its connection was closed, and the lock with it"))
            elif lock._wish.bound:
                self.forget(lock, LockLost(lock.name, "disconnected"))

    def fork(self) -> None:
        """In a child: none of this is its own."""
        self.ended = Forked()
        for lock in [*self.locks.values()]:
            lock._gone = Forked(f"{lock.name}: the lock belongs to the parent process")
        self.locks, self._calls = {}, {}


def released(lock: BaseLock) -> Error:
    return UnlockFail(f"{lock.name}: this lock was released already")
