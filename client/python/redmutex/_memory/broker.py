# SPDX-License-Identifier: MIT
"""The locks behind memory://: holders, cooldowns and waiters."""

from __future__ import annotations

import base64
import contextlib
import itertools
import os
import time
from typing import Callable, Iterator, NamedTuple, Optional, Protocol, Union

from .._clock import MS_NS, NEVER_NS, NOTICE_NS, now_ns
from .._errors import AlreadyDone, AlreadyLocked, Error, Unavailable
from .._options import checked_name
from .._process import current_process
from .._threads import Bell, start_thread
from .settings import UrlSettings

RENEWED_TTL_MS = 24 * 86_400_000  # what a daemon reports for a renewed local lock
DONE_MIN_NS = 5000 * MS_NS  # a success with once= counts for at least this long after the release
OUTAGE = "memory://: the test has made the store unavailable"

# Fences start from the time of day, as the daemon's do, so they keep growing when a development server restarts.
fences = itertools.count(time.time_ns() // 1000 * 1024 + 1)


class Owner(Protocol):
    def notify(self, event: str, lock: Holder, detail: object) -> None:
        ...


class Terms(NamedTuple):
    """What a request asks for."""

    owner: Optional[Owner]  #: None for another host
    ttl_ms: int
    renew: bool
    shared: bool
    hold_ms: int = 0
    once_ms: int = 0
    priority: int = 0
    is_detached: bool = False
    note: Optional[str] = None
    skips_waits: bool = False  #: limited waits end at once while this lock is held


class Holder:
    def __init__(self, name: str, terms: Terms, slot: int) -> None:
        self.name = name
        self.terms = terms
        self.slot = slot
        self.token = base64.b64encode(os.urandom(32)).decode()
        self.fence = next(fences)
        self.granted_ns = now_ns()
        self.hold_end_ns = self.granted_ns + terms.hold_ms * MS_NS
        self.extend(terms.ttl_ms)

    def extend(self, ttl_ms: int) -> None:
        self.ttl_ms = ttl_ms
        self.end_ns = NEVER_NS
        self.notice_ns = NEVER_NS
        if not self.terms.renew:
            self.end_ns = now_ns() + ttl_ms * MS_NS
            self.notice_ns = self.end_ns - min(ttl_ms * MS_NS // 3, NOTICE_NS)

    def left_ms(self) -> int:
        return RENEWED_TTL_MS if self.terms.renew else max(0, (self.end_ns - now_ns()) // MS_NS)

    def notify(self, event: str, detail: object) -> None:
        if self.terms.owner is not None:
            self.terms.owner.notify(event, self, detail)


Outcome = Union[Holder, Error, None]


class Waiter(NamedTuple):
    on_end: Callable[[Outcome], None]
    terms: Optional[Terms]  #: None for WAIT, which takes no lock
    deadline_ns: int

    def rank(self) -> int:
        """Lower ranks are served first. WAIT comes last, because it must not see the moment between two holders."""
        return -self.terms.priority if self.terms else 1


class Mutex:
    def __init__(self, name: str, n_slots: int) -> None:
        self.name = name
        self.slots = range(1, n_slots + 1)
        self.holders: dict[str, Holder] = {}  # by token
        self.cooldowns: dict[int, int] = {}  # when each slot's ends
        self.is_done = False  # the cooldown follows a success
        self.waiters: list[Waiter] = []  # in the order in which they are served
        self.due_ns = NEVER_NS  # when settle() has work to do

    def holders_of(self, slot: int) -> list[Holder]:
        return [holder for holder in self.holders.values() if holder.slot == slot]

    def local_holders(self) -> list[Holder]:
        return [holder for holder in self.holders.values() if holder.terms.owner]

    def taken(self) -> list[int]:
        return sorted({*self.cooldowns, *(holder.slot for holder in self.holders.values())})

    def is_locked(self) -> bool:
        return len(self.taken()) == len(self.slots)

    def grant(self, terms: Terms) -> Optional[Holder]:
        """Return None if the holders leave no room for the lock."""
        joins = terms.shared and any(holder.terms.shared for holder in self.holders.values())
        free = {1} if joins else set(self.slots).difference(self.taken())
        if not free:
            return None
        holder = Holder(self.name, terms, min(free))
        self.holders[holder.token] = holder
        return holder

    def end(self, holder: Holder, reason: str = "", cools_down: bool = True) -> None:
        """With a reason, the holder is notified of a loss."""
        del self.holders[holder.token]
        if cools_down:
            self.cooldowns[holder.slot] = holder.hold_end_ns
        if reason:
            holder.notify("LOST", reason)

    def mark_done(self, holder: Holder) -> None:
        self.cooldowns[holder.slot] = max(holder.granted_ns + holder.terms.once_ms * MS_NS, now_ns() + DONE_MIN_NS)
        self.is_done = True

    def enqueue(self, waiter: Waiter) -> None:
        self.waiters = sorted([*self.waiters, waiter], key=Waiter.rank)

    def answer(self, waiter: Waiter, outcome: Outcome) -> None:
        self.waiters.remove(waiter)
        waiter.on_end(outcome)

    def settle(self, is_available: bool, skips_waits: bool) -> None:
        """Do everything that is due, or that a change has made possible."""
        now = now_ns()
        for holder in [*self.holders.values()]:
            if now >= holder.end_ns:
                self.end(holder, "expired")
            elif now >= holder.notice_ns:
                holder.notice_ns = NEVER_NS
                holder.notify("EXPIRING", holder.left_ms())
        self.cooldowns = {slot: end_ns for slot, end_ns in self.cooldowns.items() if now < end_ns}
        self.is_done = self.is_done and bool(self.cooldowns)
        skips_waits = skips_waits or any(holder.terms.skips_waits for holder in self.holders.values())
        self._serve(now, is_available, skips_waits)
        leases = (min(holder.notice_ns, holder.end_ns) for holder in self.holders.values())
        deadlines = (waiter.deadline_ns for waiter in self.waiters)
        self.due_ns = min([NEVER_NS, *leases, *deadlines, *self.cooldowns.values()])

    def _serve(self, now: int, is_available: bool, skips_waits: bool) -> None:
        is_blocked = not is_available
        for waiter in [*self.waiters]:
            holder = self.grant(waiter.terms) if waiter.terms and not is_blocked else None
            if holder or (not waiter.terms and is_available and not self.is_locked()):
                self.answer(waiter, holder)
            elif self.is_done and is_available and waiter.terms and waiter.terms.once_ms:
                self.answer(waiter, AlreadyDone("the work is already done"))
            elif now >= waiter.deadline_ns or (skips_waits and waiter.deadline_ns < NEVER_NS):
                self.answer(waiter, AlreadyLocked("the lock is already held") if is_available else Unavailable(OUTAGE))
            else:
                is_blocked = True


class Broker:
    """Its callers' threads do the work. While something has a time limit, one more thread waits for that."""

    is_available = True
    _skips_waits = False  # during an outage

    def __init__(self) -> None:
        self.guard = current_process().mutex  # held for every access; see Connection.is_reentered()
        self.mutexes: dict[str, Mutex] = {}  # those in use
        self._alarm: Optional[Bell] = None  # wakes that thread
        self._alarm_ns = NEVER_NS

    @contextlib.contextmanager
    def use(self, name: str, settings: UrlSettings) -> Iterator[Mutex]:
        """Inspect or change a mutex."""
        with self.guard:
            mutex = self.mutexes.get(checked_name(name)) or Mutex(name, settings.sections[settings.section_of(name)])
            if mutex.due_ns <= now_ns():
                self.settle(mutex)
            try:
                yield mutex
            finally:
                self.settle(mutex)

    def settle(self, mutex: Mutex) -> None:
        mutex.settle(self.is_available, self._skips_waits)
        if mutex.holders or mutex.cooldowns or mutex.waiters:
            self.mutexes[mutex.name] = mutex
        else:
            self.mutexes.pop(mutex.name, None)
        if mutex.due_ns < self._alarm_ns:
            self._alarm_ns = mutex.due_ns
            if self._alarm is None:
                self._alarm = Bell()
                start_thread(self._keep_time)
            self._alarm.ring()

    def set_available(self, is_available: bool, skips_waits: bool) -> None:
        with self.guard:
            self.is_available = is_available
            self._skips_waits = skips_waits and not is_available
            for mutex in [*self.mutexes.values()]:
                self.settle(mutex)

    def close(self) -> None:
        """Forget all locks, which ends the thread."""
        with self.guard:
            self.mutexes.clear()
            if self._alarm is not None:
                self._alarm.ring()

    def _due_mutexes(self) -> list[Mutex]:
        now = now_ns()
        return [mutex for mutex in self.mutexes.values() if mutex.due_ns <= now]

    def _keep_time(self) -> None:
        while self._alarm is not None:
            self._alarm.wait(max(0, self._alarm_ns - now_ns()) / 1e9)
            with self.guard:
                for mutex in self._due_mutexes():
                    self.settle(mutex)
                self._alarm_ns = min((mutex.due_ns for mutex in self.mutexes.values()), default=NEVER_NS)
                if self._alarm_ns == NEVER_NS:
                    self._alarm = None
                    return
