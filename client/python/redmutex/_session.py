# SPDX-License-Identifier: MIT
"""The protocol state of a connection, without any I/O.

A `Session` tags requests, matches replies to them, and tracks the granted locks and their leases. It consumes the bytes
in `received` and appends the bytes to send to `out`. The caller serializes access to it.

A signal handler can raise an exception, such as KeyboardInterrupt, in any function. A line therefore stays in
`received` until it has been handled, and handling it twice is harmless.
"""

from __future__ import annotations

import copy
import functools
import time
from typing import Any, Callable, Mapping, Optional, Sequence

from ._errors import Closed, Error, Forked, Internal, LockLost, ShuttingDown, Syntax, Unavailable, UnlockFail, from_code
from ._job import job_options
from ._options import LockOptions
from ._version import __version__
from ._wire import REPLY_MAX, Reply, percent_decode, request_line, version_numbers

JOB_TAG = "job"  # its reply is ignored
MS_NS = 1_000_000
NEVER_NS = 1 << 63
PAUSE_NS = 10 * MS_NS  # minimum interval between two checks of all leases
POLL_NS = 1000 * MS_NS  # interval between queries for a lock that gets no events
NOTICE_NS = 5000 * MS_NS  # EVENT EXPIRING comes this long before a lease ends, or a third of the lease if that is less
# How long the daemon has to answer a query for a lease that has already ended by our clock:
LAST_ANSWER_NS = 100 * MS_NS  # if the lease had not been renewed just before its end
ANSWER_NS = 1000 * MS_NS  # if this process was stopped or busy, so that the lease may have been renewed

#: The clock for leases. It keeps running while the machine is suspended.
now_ns = functools.partial(time.clock_gettime_ns, time.CLOCK_BOOTTIME)


class Call:
    """A request and its outcome: an `error`, a `reply`, or the `lock` that ACQUIRE was granted."""

    tag = ""
    done = False
    abandoned = False  #: the caller has stopped waiting
    must_arrive = False  #: repeat it over the next socket, although nobody waits for it
    wants_proof = False  #: an ACQUIRE whose lock or position should survive a restart
    is_written = False  #: the daemon may have received it
    has_progressed = False  #: the daemon has reported progress since the timeout began
    reply: Reply
    error: Optional[Error] = None
    lock: Optional[BaseLock] = None
    new_lock: Optional[Callable[[Call], BaseLock]] = None  #: makes the lock object for a grant
    wake: Optional[Callable[[], object]] = None  #: wakes the caller
    on_long_wait: Optional[Callable[[float], object]] = None  #: called once, with the seconds waited

    def __init__(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}) -> None:
        self.verb, self.words, self.options = verb, words, options
        self.items: list[Reply] = []
        self.sent_ns = now_ns()

    def ttl_ns(self) -> int:
        return (self.reply.number("ttl") or 0) * MS_NS


class BaseLock:
    """A granted lock and its lease."""

    _gone: Optional[Error] = None  # why the lock is no longer held
    _releasing = False
    _release_unanswered = False  # a daemon exited without answering its RELEASE, and may have carried it out
    _resumable = False  # the next daemon keeps the lock as long as we keep the proof, and RESUME gets it back
    _polled = False  # acquired over an earlier socket and not resumed, so the daemon sends no events for it
    _detached = False  # its socket has ended, and no daemon has confirmed the lock since
    _n_ended = 0  # Session.n_ended when the lock was last granted or resumed
    _warned = ""  # the source of this lease's expiry warning: "clock" or "daemon"

    def __init__(self, options: LockOptions, call: Call) -> None:
        reply, ttl_ms = call.reply, call.reply.number("ttl")
        if not reply.words or ttl_ms is None:
            raise ValueError("missing token or ttl in the reply")
        #: The lock's name.
        self.name = options.name
        #: The lock's token. Anyone who knows it can release the lock, so don't log it.
        self.token = reply.words[0]
        #: A number that increases with every grant of this name; None with `fence = no`.
        self.fence = reply.number("fence")
        #: The numbers of the slots that are held, from 1; empty if the lock has no slots.
        self.slots = reply.slot_list()
        #: The first of `slots`, or None.
        self.slot = self.slots[0] if self.slots else None
        #: Whether the lock is held in shared mode.
        self.shared = options.shared
        self._options = options
        self._is_nested = "depth" in reply.options
        self._bound = "owner" not in call.options  # the connection owns the lock
        self._ttl_ns = ttl_ms * MS_NS
        self._until_ns = call.sent_ns + self._ttl_ns
        self._set_lease(self._until_ns, call.sent_ns)
        # After a long wait the lease's start is unknown. Estimate it until the first query is answered.
        now = now_ns()
        if now - call.sent_ns > self._ttl_ns // 16:
            self._until_ns = now + self._ttl_ns * 15 // 16

    @property
    def string(self) -> str:
        """An alias of `token`."""
        return self.token

    def _ends_with_socket(self) -> bool:
        return self._bound and not self._resumable

    def _set_lease(self, until_ns: int, sent_ns: int) -> None:
        """Record the end of the lease, and schedule the next query halfway there."""
        pause_ns = max((until_ns - sent_ns) // 2, PAUSE_NS)
        if until_ns > self._until_ns + self._ttl_ns // 8:  # two answers about the same lease differ slightly
            self._warned = ""
        self._until_ns = self._certain_ns = until_ns
        self._query_ns = sent_ns + (min(pause_ns, POLL_NS) if self._polled else pause_ns)
        self._answer_by_ns = 0  # while a query is open: when the lock counts as lost
        self._warn_ns = NEVER_NS  # when to warn the holder if the daemon does not
        notice_ns = self._notice_ns()
        if sent_ns < notice_ns:
            self._query_ns = min(self._query_ns, notice_ns)  # the daemon may hang before it warns
        elif self._polled:
            self._warn_ns = sent_ns

    def _notice_ns(self) -> int:
        """When the daemon sends EVENT EXPIRING, unless it renews the lease."""
        return self._until_ns - min(self._ttl_ns // 3, NOTICE_NS)

    def _earliest_end_ns(self, call: Call) -> int:
        """The end of the lease, given the reply to a request that cannot shorten it.

        The daemon measured the ttl at some point between the request and now, so a late reply understates the lease.
        The end that was already certain still counts, as far as the reply allows.
        """
        return max(call.sent_ns + call.ttl_ns(), min(self._certain_ns, now_ns() + call.ttl_ns() + MS_NS))

    def _await_answer(self, now: int, grace_ns: int) -> None:
        self._answer_by_ns = self._until_ns if now < self._until_ns else now + grace_ns
        if now > self._query_ns + LAST_ANSWER_NS:  # we ask late, so the lease has probably been renewed
            self._answer_by_ns = max(self._answer_by_ns, now + LAST_ANSWER_NS)
        # Give the daemon a moment to report a renewal before warning the holder.
        silent_ns = now + min((self._until_ns - now) // 8, LAST_ANSWER_NS)
        self._warn_ns = min(self._warn_ns, max(self._notice_ns(), silent_ns))

    def _raise_if_gone(self) -> None:
        if self._gone is not None:
            raise copy.copy(self._gone)
        if self._releasing:
            raise copy.copy(released(self.name))

    def _end(self, error: Error) -> None:
        """Called when the lock is no longer held. If `error` is a LockLost, the holder must be notified."""
        self._gone = error

    def _expiring(self, left: float) -> None:
        """Called when the lease is about to expire."""

    def _disconnected(self) -> None:
        """Called when the lock has outlived the socket."""


class Output(bytearray):
    """Requests to send. The session gets a new buffer when all of this one is sent."""

    def __init__(self) -> None:
        self.sent: list[int] = []  # how many bytes each system call has sent


class Session:
    """Lasts through any number of sockets, each from `open()` to `end()`."""

    def __init__(self) -> None:
        self.locks: dict[str, BaseLock] = {}  # by token
        self.unreleased: list[Call] = []  # RELEASEs that nobody waits for, to send over the next socket
        self.abandoned: set[Call] = set()  # open ACQUIREs whose lock must be released if it is granted
        self.waiters: dict[object, Callable[[], object]] = {}  # each with the function that wakes it
        self.resuming: set[Call] = set()  # the open RESUMEs
        self.received: list[tuple[Any, ...]] = []  # the results of recvmsg()
        self.out = Output()
        self.ended: Optional[Error] = Closed()  # why there is no socket
        self.n_ended = 0  # the number of sockets that have ended
        self.version = ""  # the daemon's, once it has answered HELLO
        self.rejects_hints = False  # the daemon is older than 0.5.0
        self.rejects_ids = False  # it is older than 0.6.0
        self.asked_for_proof = False  # over this socket
        self.has_sent_job = False  # over this socket
        self.has_proof = False  # the socket's owner has received the descriptor that proves this process is alive
        self.had_proof = False  # the same for any earlier socket
        self.due_ns = NEVER_NS  # when check_leases() has work to do
        self._calls: dict[str, Call] = {}  # the open requests, by tag
        self._n_calls = 0
        self._last_tag = ""  # the tag of the last final reply

    def open(self) -> None:
        """Start on a new socket, and resume or query the locks that outlived the previous one."""
        self.received, self.out = [], Output()
        self.ended, self.version = None, ""
        self.rejects_hints = self.rejects_ids = self.asked_for_proof = self.has_sent_job = False
        self.start("HELLO", options={"protocol": "1"})
        for lock in self.locks.values():
            if lock._resumable:
                self.ask_for_proof()
                self.resuming.add(self.start("RESUME", [lock.name, lock.token]))
            else:
                self._poll(lock)
        while self.unreleased:
            self.send(self.unreleased.pop())
        self.wake_all()

    def ask_for_proof(self) -> None:
        """Make this socket's locks resumable. A daemon that cannot do that refuses, which is harmless."""
        if not self.asked_for_proof and self.ended is None:
            self.asked_for_proof = True
            self.start("HELLO", options={"resume": "yes"})

    def needs_old_proofs(self) -> bool:
        """Whether a lock still depends on the proof of an earlier socket."""
        return any(lock._resumable and lock._detached for lock in self.locks.values())

    def _poll(self, lock: BaseLock) -> None:
        lock._polled, lock._resumable = True, False
        self.start("INFO", [lock.name, lock.token])

    def is_older_than(self, version: str) -> bool:
        return bool(self.version) and version_numbers(self.version) < version_numbers(version)

    def wake_all(self) -> None:
        for wake in [*self.waiters.values()]:
            wake()

    # ---- requests

    def send(self, call: Call) -> Call:
        if self.ended is not None:
            raise copy.copy(self.ended)
        if not self.has_sent_job and call.verb in ("ACQUIRE", "RESUME"):
            self.has_sent_job = True
            self.out += request_line(JOB_TAG, "JOB", (), job_options())
        self._n_calls += 1
        call.tag = str(self._n_calls)
        line = request_line(call.tag, call.verb, call.words, call.options)
        self._calls[call.tag] = call
        self.out += line
        return call

    def start(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}) -> Call:
        """Send a request that nobody waits for."""
        call = Call(verb, words, options)
        call.abandoned = True
        return self.send(call)

    def release(self, lock: BaseLock, rest: bool = True) -> None:
        """Release a lock without waiting for the reply, now or over the next socket."""
        call = Call("RELEASE", [lock.name, lock.token], {} if rest else {"rest": "no"})
        call.abandoned = True
        call.must_arrive = not lock._bound  # otherwise closing the socket and its proof releases the lock too
        if self.ended is None:
            self.send(call)
        elif call.must_arrive:
            self.unreleased.append(call)

    def give_up(self, lock: BaseLock, error: Error, rest: bool = True) -> None:
        """End a lock in this process now, and release it without waiting for the reply."""
        if lock._gone is None:
            self.release(lock, rest)
            self.forget(lock, error)

    def abandon(self, call: Call) -> None:
        """Cancel a call whose caller has stopped waiting. If it is granted a lock anyway, release that."""
        call.abandoned = True
        if call.lock is not None:
            self.give_up(call.lock, released(call.lock.name), rest=False)
        elif call.tag in self._calls and call.verb in ("ACQUIRE", "WAIT"):
            self.start("CANCEL", [call.tag])
            if call.verb == "ACQUIRE":
                self.abandoned.add(call)

    # ---- leases

    def check_leases(self) -> None:
        """End the locks whose lease has expired, and query those that may have been renewed."""
        now = now_ns()
        if now >= self.due_ns:
            due = min([self._check_lease(lock, now) for lock in [*self.locks.values()]], default=NEVER_NS)
            self.due_ns = max(due, now + PAUSE_NS)

    def _check_lease(self, lock: BaseLock, now: int) -> int:
        """Return the time of the next check."""
        if lock._releasing:
            return NEVER_NS
        if not lock._answer_by_ns and now >= lock._query_ns:
            self.start("INFO", [lock.name, lock.token])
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
        """Drop a lock that is no longer held. A lock that is being released does not count as lost."""
        lock._end(released(lock.name) if lock._releasing and isinstance(error, LockLost) else error)
        self.locks.pop(lock.token, None)
        if not lock._releasing:
            self.wake_all()

    # ---- replies

    def feed(self) -> None:
        """Handle the complete lines in `received`. After an exception of this package, the socket is unusable."""
        buffer = bytearray()
        for message in self.received:
            buffer += message[0]
        self.received = [(buffer, ())]
        try:
            while buffer and (end := buffer.find(b"\n")) >= 0:
                if end > 0:
                    self._handle(Reply(buffer[:end].decode("ascii")))
                del buffer[: end + 1]
            if not buffer:
                self.received = []
            if len(buffer) >= REPLY_MAX:
                raise ValueError(f"line longer than {REPLY_MAX} bytes")
        except ValueError as error:
            raise Internal(f"invalid reply from redmutexd: {error}") from None

    def _handle(self, reply: Reply) -> None:
        """Raises the daemon's error if it refuses the whole connection."""
        call = self._calls.get(reply.tag or "")
        if "version" in reply.options and (call is None or call.verb == "HELLO"):
            self.version = reply.options["version"]
        if reply.kind == "EVENT":
            self._handle_event(reply)
        elif reply.kind == "ERR" and (reply.tag is None or (call and "protocol" in call.options)):
            raise from_code(reply.code, reply.text)
        elif call is None:
            if reply.tag not in (None, self._last_tag, JOB_TAG):
                raise ValueError(f"unexpected tag {reply.tag!r:.32}")
        elif reply.kind == "ITEM":
            call.items.append(reply)
        else:
            self._finish(call, reply)
            self._last_tag = call.tag
            del self._calls[call.tag]

    def _handle_event(self, reply: Reply) -> None:
        if "SCANNING" in reply.words[:1]:
            for call in self._calls.values():
                call.has_progressed = call.verb == "LIST"
        if len(reply.words) >= 3 and reply.words[0] == "WARNING":
            import logging  # slow to import

            logging.getLogger("redmutex").warning("lock %r: %s", *map(percent_decode, reply.words[1:3]))
        if len(reply.words) < 4 or reply.words[0] not in ("LOST", "EXPIRING"):
            return  # from a later version
        lock, detail = self.locks.get(reply.words[2]), reply.words[3]
        if lock is None:
            return  # released before the event arrived
        if reply.words[0] == "LOST":
            lock._resumable = False
            self.forget(lock, LockLost(lock.name, detail))
        elif detail.isdigit() and not lock._releasing:
            is_repeat, lock._warned = lock._warned == "clock", "daemon"
            if not is_repeat:
                lock._expiring(int(detail) / 1000)

    def _finish(self, call: Call, reply: Reply) -> None:
        call.reply = reply
        if reply.kind == "ERR":
            call.error = self._error(call)
            if call.abandoned and "rest" in call.options and isinstance(call.error, Syntax):
                self.start("RELEASE", call.words)  # redmutexd 0.1.0 has no cooldowns, and rejects rest=
        elif call.new_lock is not None:
            lock = call.lock = call.lock or call.new_lock(call)
            self._attach(lock, reply)
            self.locks[lock.token] = lock
            self.due_ns = min(self.due_ns, lock._query_ns)
            if call.abandoned:
                self.abandon(call)
        if len(call.words) > 1 and call.words[1] in self.locks:
            self._update_lock(self.locks[call.words[1]], call)
        self._done(call)

    def _attach(self, lock: BaseLock, reply: Reply) -> None:
        """The daemon has granted or resumed the lock over this socket."""
        lock._resumable = self.has_proof and reply.options.get("resume") == "yes"
        lock._n_ended = self.n_ended

    def _error(self, call: Call) -> Error:
        code, text = call.reply.code, call.reply.text
        if code in ("syntax", "unknown_command") and self.is_older_than(__version__):
            text += f"\nhint: redmutexd {self.version} is older than this package ({__version__}); try upgrading it"
        return from_code(code, f"{call.words[0]}: {text}" if call.words else text)

    def _update_lock(self, lock: BaseLock, call: Call) -> None:
        """Apply the reply to a request that named the lock's token."""
        if call.verb == "RELEASE":
            if call.error is None or isinstance(call.error, (UnlockFail, Unavailable)):
                self.forget(lock, released(lock.name))
                return
            lock._releasing = False
        elif call.verb == "EXTEND" and call.error is None:
            lock._ttl_ns, lock._warned = call.ttl_ns(), ""
            may_shorten = "ttl" in call.options
            lock._set_lease(call.sent_ns + lock._ttl_ns if may_shorten else lock._earliest_end_ns(call), call.sent_ns)
        elif call.verb in ("INFO", "RESUME") and call.error is None:
            if call.verb == "RESUME":
                self._attach(lock, call.reply)
            lock._detached = False
            lock._set_lease(lock._earliest_end_ns(call), call.sent_ns)
            self.wake_all()
        elif call.verb == "INFO" and isinstance(call.error, UnlockFail):
            self.forget(lock, LockLost(lock.name, "disconnected" if lock._polled else "expired"))
        elif call.verb == "RESUME" and not isinstance(call.error, ShuttingDown):
            if lock._bound:
                self.forget(lock, LockLost(lock.name, "disconnected"))
            else:
                self._poll(lock)  # an older daemon may have kept the lock for its process
        self.due_ns = min(self.due_ns, lock._query_ns, lock._warn_ns)

    def _done(self, call: Call) -> None:
        call.done = True
        if call.abandoned:
            self.abandoned.discard(call)
        if call.verb == "RESUME":
            self.resuming.discard(call)
            if not self.resuming:
                self.wake_all()
        if call.wake is not None:
            call.wake()

    # ---- disconnecting

    def end(self, error: Error) -> None:
        """The socket is gone: fail the open requests with `error`, and lose the locks that end with it."""
        for call in self._calls.values():
            if call.verb == "RELEASE" and call.is_written and call.words[1] in self.locks:
                self.locks[call.words[1]]._release_unanswered = True
            if call.must_arrive and not call.done:
                self.unreleased.append(call)
            elif not call.done:
                call.error = copy.copy(error)
                self._done(call)
        self._calls = {}
        for lock in [*self.locks.values()]:
            if lock._ends_with_socket():
                self.forget(lock, LockLost(lock.name, "disconnected"))
                continue
            if not lock._detached:  # a daemon that keeps crashing must not postpone the loss
                lock._detached = True
                lock._await_answer(now_ns(), ANSWER_NS)
            lock._disconnected()
            self.due_ns = 0
        self.had_proof, self.has_proof = self.had_proof or self.has_proof, False
        self.ended = error
        self.n_ended += 1
        self.wake_all()

    def fork(self) -> None:
        """In a forked child: all locks and requests belong to the parent."""
        self.ended = Forked()
        for lock in self.locks.values():
            lock._gone = Forked(f"lock {lock.name!r} belongs to the parent process")
        self.locks, self._calls = {}, {}


@functools.lru_cache(maxsize=256)
def released(name: str) -> Error:
    """The `_gone` of a released lock. Locks share it, so raise only a copy."""
    return UnlockFail(f"lock {name!r} was already released")
