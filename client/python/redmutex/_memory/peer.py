# SPDX-License-Identifier: MIT
"""One connection to the broker in memory. It answers requests as a daemon does, but no request is a barrier."""

from __future__ import annotations

import os
from typing import Callable, ContextManager, Iterable, Mapping, Optional

from .._clock import MS_NS, NEVER_NS, now_ns
from .._errors import Cancelled, Error, ProtocolError, Syntax, Unavailable, UnlockFail, Unsupported
from .._options import NOTE_MAX, PRIORITY_MAX, SLOTS_MAX, TIME_MAX_MS, TTL_MIN_MS
from .._version import __version__
from .._wire import Reply, encode_name, percent_decode, percent_encode
from .broker import OUTAGE, Broker, Holder, Mutex, Outcome, Terms, Waiter
from .settings import UrlSettings, matches

#: For each verb, the possible numbers of words, and the options. `key=value` allows only that value.
VERBS = {
    "ACQUIRE": (
        {1},
        "wait ttl hold once note renew=yes renew=no mode=exclusive mode=shared owner=connection owner=none "
        "priority stoppable since id parent nest=no",
    ),
    "BREAK": ({1}, "slot"),
    "CANCEL": ({1}, ""),
    "EXISTS": ({1}, ""),
    "EXTEND": ({2}, "ttl"),
    "HELLO": ({0}, "protocol=1 resume=no outlast"),
    "INFO": ({1, 2}, ""),
    "JOB": ({0}, "command dir brief"),
    "LIST": ({0, 1}, "hosts"),
    "PING": ({0}, ""),
    "QUIT": ({0}, ""),
    "RELEASE": ({2}, "rest=no lost=yes done=yes failed=yes unused=yes"),
    "WAIT": ({1}, "wait parent"),
}

Members = Mapping[str, object]  #: the options of a reply; those that are None are left out


class Line:
    """A request, as the broker receives it."""

    def __init__(self, parts: list[str]) -> None:
        self.prefix = f"{parts.pop(0)} " if parts[0].startswith("@") else ""  # the tag, as a reply begins with it
        self.verb = parts.pop(0).upper() if parts else ""
        rest = Reply(" ".join(["OK", *parts]))  # words and options look the same in both directions
        self.words = rest.words
        self.options = rest.options

    def check(self) -> None:
        if self.verb not in VERBS:
            raise Unsupported(f"memory:// does not support {self.verb}")
        n_words, allowed = VERBS[self.verb]
        for key, value in self.options.items():
            if {key, f"{key}={value}"}.isdisjoint(allowed.split()):
                raise Unsupported(f"memory:// does not support {key}={value}")
        if len(self.words) not in n_words:
            raise Syntax(f"wrong number of words for {self.verb}")

    def number(self, key: str, minimum: int = 0, maximum: int = TIME_MAX_MS) -> int:
        """Return 0 if the option is missing."""
        text = self.options.get(key)
        if text is not None and not (text.isdecimal() and minimum <= int(text) <= maximum):
            raise Syntax(f"{key}= takes a number from {minimum} to {maximum}")
        return int(text or 0)

    def holder_in(self, mutex: Mutex) -> Holder:
        if self.words[1] not in mutex.holders:
            raise UnlockFail("the lock is not held")
        return mutex.holders[self.words[1]]


def where_held(holders: Iterable[Holder]) -> str:
    owners = [holder.terms.owner for holder in holders]
    return "here" if any(owners) else "elsewhere" if owners else "none"


class Peer:
    is_closed = False

    def __init__(self, broker: Broker, settings: UrlSettings, write: Callable[[bytes], object]) -> None:
        """write: gets each line for the client, and then b"". It is called from any thread, and must not block."""
        self._broker = broker
        self._settings = settings
        self._write = write
        self._open: dict[str, tuple[Mutex, Waiter]] = {}  # the waiting requests, by prefix

    def receive(self, text: str) -> None:
        """Handle one line."""
        with self._broker.guard:
            if text.strip() and not self.is_closed:
                line = Line(text.split())
                try:
                    line.check()
                    getattr(self, f"do_{line.verb.lower()}")(line)
                except Error as error:
                    self._refuse(line, error)

    def notify(self, event: str, lock: Holder, detail: object) -> None:
        self._send(f"EVENT {event} {encode_name(lock.name)} {lock.token} {detail}")

    def close(self, quit: Optional[Line] = None) -> None:
        """Cancel the open requests, and release the locks that the connection owns."""
        with self._broker.guard:
            for prefix in [*self._open]:
                self._cancel(prefix)
            self._release_bound_locks()
            if quit is not None:
                self._reply(quit, "OK")
            self.is_closed = True
            self._write(b"")

    def _release_bound_locks(self) -> None:
        for mutex in [*self._broker.mutexes.values()]:
            for holder in [*mutex.holders.values()]:
                if holder.terms.owner is self and not holder.terms.is_detached:
                    mutex.end(holder)
            self._broker.settle(mutex)

    def _send(self, text: str) -> None:
        if not self.is_closed:
            self._write(f"{text}\n".encode("ascii", "backslashreplace"))

    def _reply(self, line: Line, text: str, members: Members = {}) -> None:
        options = [f"{key}={percent_encode(str(value))}" for key, value in members.items() if value is not None]
        self._send(" ".join([line.prefix + text, *options]))

    def _refuse(self, line: Line, error: Error) -> None:
        self._reply(line, f"ERR {error.code if isinstance(error, ProtocolError) else Syntax.code} {error}")

    def _mutex(self, line: Line) -> ContextManager[Mutex]:
        return self._broker.use(percent_decode(line.words[0]), self._settings)

    def _require_store(self) -> None:
        if not self._broker.is_available:
            raise Unavailable(OUTAGE)

    def _cancel(self, prefix: str) -> Mutex:
        if prefix not in self._open:
            raise Syntax("no open request has this tag")
        mutex, waiter = self._open[prefix]
        mutex.answer(waiter, Cancelled("the request was cancelled"))
        return mutex

    def _enqueue(self, line: Line, mutex: Mutex, terms: Optional[Terms]) -> None:
        def on_end(outcome: Outcome) -> None:
            self._open.pop(line.prefix, None)
            if isinstance(outcome, Holder):
                self._reply(line, f"OK {outcome.token}", self._describe_grant(mutex, outcome))
            elif outcome is None:
                self._reply(line, "OK")
            else:
                self._refuse(line, outcome)

        is_unlimited = line.options.get("wait") == "forever"
        waiter = Waiter(on_end, terms, NEVER_NS if is_unlimited else now_ns() + line.number("wait") * MS_NS)
        self._open[line.prefix] = mutex, waiter
        mutex.enqueue(waiter)

    # ---- the verbs

    def do_hello(self, line: Line) -> None:
        self._reply(line, "OK redmutexd", {"version": __version__, "protocol": 1, "pid": os.getpid()})

    def do_ping(self, line: Line) -> None:
        self._reply(line, "OK")

    do_job = do_ping  # there is no history to describe the program for
    do_quit = close

    def do_acquire(self, line: Line) -> None:
        note = line.options.get("note", "")
        terms = Terms(
            owner=self,
            ttl_ms=line.number("ttl", TTL_MIN_MS) or max(self._settings.ttl_ms, line.number("hold")),
            renew=line.options.get("renew") == "yes",
            shared=line.options.get("mode") == "shared",
            hold_ms=line.number("hold"),
            once_ms=line.number("once", 1),
            priority=line.number("priority", 0, PRIORITY_MAX),
            is_detached=line.options.get("owner") == "none",
            note=percent_decode(note) or None,
        )
        if terms.renew and terms.is_detached:
            raise Syntax("renew=yes cannot be used with owner=none")
        if terms.once_ms and (terms.hold_ms or terms.shared):
            raise Syntax("once= cannot be used with hold= or mode=shared")
        if len(note) > NOTE_MAX:
            raise Syntax(f"note= takes up to {NOTE_MAX} bytes")
        if terms.hold_ms > terms.ttl_ms:
            raise Syntax("the hold time exceeds the lease; hint: increase the ttl")
        with self._mutex(line) as mutex:
            if terms.shared and (terms.hold_ms or len(mutex.slots) > 1):
                raise Unsupported("a shared lock cannot have slots or a hold time")
            if terms.once_ms and len(mutex.slots) > 1:
                raise Unsupported("once= cannot be used with slots")
            self._enqueue(line, mutex, terms)

    def do_wait(self, line: Line) -> None:
        with self._mutex(line) as mutex:
            self._enqueue(line, mutex, None)

    def do_cancel(self, line: Line) -> None:
        self._broker.settle(self._cancel(f"@{line.words[0]} "))
        self._reply(line, "OK")

    def do_release(self, line: Line) -> None:
        with self._mutex(line) as mutex:
            holder = line.holder_in(mutex)
            mutex.end(holder, "" if holder.terms.owner is self else "released", cools_down="rest" not in line.options)
            if holder.terms.once_ms and line.options == {"done": "yes"}:
                mutex.mark_done(holder)
            self._require_store()
            self._reply(line, "OK")

    def do_extend(self, line: Line) -> None:
        ttl_ms = line.number("ttl", TTL_MIN_MS)
        with self._mutex(line) as mutex:
            holder = line.holder_in(mutex)
            if ttl_ms and now_ns() + ttl_ms * MS_NS < holder.hold_end_ns:
                raise Syntax("the lease would end before the hold time")
            self._require_store()
            holder.extend(ttl_ms or holder.ttl_ms)
            self._reply(line, "OK", {"ttl": holder.left_ms()})

    def do_break(self, line: Line) -> None:
        only = line.number("slot", 1, SLOTS_MAX)
        self._require_store()
        with self._mutex(line) as mutex:
            slots = {only}.intersection(mutex.taken()) if only else mutex.taken()
            if not slots:
                raise UnlockFail("the lock is not held")
            for slot in slots:
                mutex.cooldowns.pop(slot, None)
                for holder in mutex.holders_of(slot):
                    mutex.end(holder, "broken", cools_down=False)
            self._reply(line, "OK")

    def do_exists(self, line: Line) -> None:
        self._require_store()
        with self._mutex(line) as mutex:
            self._reply(line, "OK true" if mutex.is_locked() else "OK false")

    def do_info(self, line: Line) -> None:
        with self._mutex(line) as mutex:
            if len(line.words) > 1:
                self._reply(line, "OK", self._describe_holder(mutex, line.holder_in(mutex)))
            else:
                self._send_slots(line, mutex)
                self._reply(line, "OK", {**self._describe_mutex(mutex), "url": "memory://"})

    def do_list(self, line: Line) -> None:
        if line.options.get("hosts") == "all":
            self._require_store()
        pattern = percent_decode(line.words[0]) if line.words else "*"
        sections = self._settings.sections
        in_use = [*self._broker.mutexes]
        families = [name for name in sections if "*" in name and matches(pattern, name)]
        for family in families:
            members = sum(self._settings.section_of(name) == family for name in in_use)
            self._reply(line, f"ITEM {encode_name(family)}", {"family": "yes", "members": members})
        known = {*in_use, *(name for name in sections if "*" not in name)}
        names = sorted(name for name in known if matches(pattern, name))
        for name in names:
            with self._broker.use(name, self._settings) as mutex:
                self._reply(line, f"ITEM {encode_name(name)}", self._describe_mutex(mutex))
                self._send_slots(line, mutex)
        self._reply(line, f"OK {len(families) + len(names)}")

    # ---- descriptions

    def _send_slots(self, line: Line, mutex: Mutex) -> None:
        if len(mutex.slots) > 1:
            for slot in mutex.taken():
                members = {**self._describe_slot(mutex, slot), "slot": slot, "locked": "true"}
                self._reply(line, f"ITEM {encode_name(mutex.name)}", members)

    def _describe_mutex(self, mutex: Mutex) -> Members:
        queue = [waiter.terms.owner for waiter in mutex.waiters if waiter.terms]
        slots: Members = {"slots": len(mutex.slots), "taken": len(mutex.taken())}
        return {
            "locked": str(mutex.is_locked()).lower() if self._broker.is_available else "unknown",
            "holder": where_held(mutex.holders.values()),
            "waiters": len(queue),
            "place": queue.index(self) + 1 if self in queue else None,
            **(slots if len(mutex.slots) > 1 else self._describe_slot(mutex, 1)),
            "failure": None if self._broker.is_available else OUTAGE,
        }

    def _describe_slot(self, mutex: Mutex, slot: int) -> Members:
        holders = mutex.holders_of(slot)
        end_ns = mutex.cooldowns.get(slot)
        return {
            "holder": where_held(holders),
            **(self._describe_holder(mutex, holders[0]) if holders else {}),
            "holders": len(holders) if holders and holders[0].terms.shared else None,
            "resting": end_ns and max(1, (end_ns - now_ns()) // MS_NS),
            "done": "yes" if mutex.is_done else None,
        }

    def _describe_holder(self, mutex: Mutex, holder: Holder) -> Members:
        terms = holder.terms
        return {
            **self._describe_grant(mutex, holder),
            **({"pid": os.getpid(), "owner": "none" if terms.is_detached else "connection"} if terms.owner else {}),
            "mode": "shared" if terms.shared else None,
            "note": terms.note,
            "held": (now_ns() - holder.granted_ns) // MS_NS,
        }

    def _describe_grant(self, mutex: Mutex, holder: Holder) -> Members:
        return {
            "ttl": holder.left_ms(),
            "fence": holder.fence if self._settings.has_fences else None,
            "slot": holder.slot if len(mutex.slots) > 1 else None,
        }
