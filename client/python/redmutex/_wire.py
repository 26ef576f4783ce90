# SPDX-License-Identifier: MIT
"""Converts between lines of the protocol and Python values. No input or output."""

from __future__ import annotations

import math
import os
import re
from dataclasses import dataclass, field, fields
from typing import Any, Callable, Mapping, Optional, Sequence, Union

from ._errors import Invalid, LineTooLong

DEFAULT_SOCKET = "/run/redmutexd/redmutexd.sock"
LINE_MAX = 1024
REPLY_MAX = 4096
NAME_MAX = 255
NOTE_MAX = 256
TTL_MIN_MS = 10
TIME_MAX_MS = 315360000000
KEEP_MAX_MS = 86400000
PRIORITY_MAX = 100

_NAME = re.compile(r"[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+")  # no control characters, and no surrogates
_LOCK = re.compile(r"[A-Za-z0-9+/]{43}=")
_WORD = re.compile(r"[!-~]{1,128}")
_OPTION = re.compile(r"([a-z_]+)=(.*)", re.DOTALL)
_PERCENT = re.compile(rb"%([0-9A-Fa-f]{2})")


def socket_name(path: Optional[str]) -> str:
    """Which daemon to ask: the path of its socket, or "user" for the one that this user runs alone."""
    return path or os.environ.get("REDMUTEX_SOCKET") or DEFAULT_SOCKET


def percent_encode(text: str) -> str:
    return "".join(
        chr(byte) if 0x20 < byte < 0x7F and byte != 0x25 else f"%{byte:02X}"
        for byte in text.encode("utf-8", "surrogateescape")
    )


def percent_decode(text: str) -> str:
    raw = _PERCENT.sub(lambda m: bytes([int(m.group(1), 16)]), text.encode("ascii", "replace"))
    return raw.decode("utf-8", "replace")


def checked_name(name: str, what: str = "name") -> str:
    if not isinstance(name, str) or not _NAME.fullmatch(name) or len(name.encode()) > NAME_MAX:
        raise Invalid(f"{name!r}: a {what} is 1 to {NAME_MAX} bytes of UTF-8 without control characters")
    return name


def checked_names(names: Sequence[str]) -> list[str]:
    """Return: the names in the order of their bytes, in which all clients acquire several locks."""
    if not names:
        raise Invalid("there is no name to acquire")
    if len(set(names)) < len(names):
        raise Invalid("the same name was given twice")
    return sorted(checked_name(name) for name in names)


def checked_lock(string: str) -> str:
    if not _WORD.fullmatch(string):
        raise Invalid("that is no lock string")
    return string


def milliseconds(what: str, seconds: float, least_ms: int, most_ms: int = TIME_MAX_MS) -> int:
    """A time in whole milliseconds, rounded up."""
    if not math.isfinite(seconds):
        raise Invalid(f"{what}={seconds}: it must be a finite number of seconds")
    result = math.ceil(round(seconds * 1000, 3))
    if not least_ms <= result <= most_ms:
        raise Invalid(f"{what}={seconds}: it must be {least_ms / 1000:g} to {most_ms // 1000} seconds")
    return result


def whole_number(what: str, number: int, most: int) -> int:
    if not isinstance(number, int) or not 0 <= number <= most:
        raise Invalid(f"{what}={number!r}: it must be a whole number from 0 to {most}")
    return int(number)


def checked_wait(what: str, seconds: Optional[float]) -> Optional[float]:
    """Return: None: without a limit."""
    if seconds is None or TIME_MAX_MS / 1000 <= seconds < math.inf:
        return None
    milliseconds(what, seconds, 0)
    return seconds


@dataclass(frozen=True)
class Wish:
    """The arguments of `lock()`, checked. A new option needs a field, and a line in `options()`."""

    name: str
    wait: Optional[float] = None
    ttl: Optional[float] = None
    renew: Optional[bool] = None
    owner: Union[str, int, None] = None
    owner_pidfd: Optional[int] = None
    note: Optional[str] = None
    shared: bool = False
    hold: Optional[float] = None
    newest: bool = False
    priority: int = 0
    keep: Optional[float] = None
    ticket: int = 0
    on_lost: Optional[Callable[[Any], object]] = None
    on_expiring: Optional[Callable[[Any, float], object]] = None
    cancel: bool = False

    def __post_init__(self) -> None:
        checked_name(self.name)
        checked_wait("wait", self.wait)
        if isinstance(self.owner, str) and self.owner not in ("connection", "none"):
            raise Invalid(f'owner={self.owner!r}: it is "connection", "none", or a process id')
        if isinstance(self.owner, int) and self.owner < 1:
            raise Invalid(f"owner={self.owner}: a process id is 1 at least")
        if self.owner_pidfd is not None and self.owner not in (None, "connection"):
            raise Invalid("owner= and owner_pidfd= say the same thing twice")
        if self.renew and self.owner == "none":
            raise Invalid('renew=True needs an owner whose end ends it: not owner="none"')
        if self.note is not None and len(percent_encode(self.note)) > NOTE_MAX:
            raise Invalid(f"the note takes more than {NOTE_MAX} bytes, percent-encoded")
        self.options()

    @property
    def ends_with_client(self) -> bool:
        return self.owner in (None, "connection") and self.owner_pidfd is None

    def options(self) -> dict[str, str]:
        """The options of ACQUIRE, without the wait."""
        options: dict[str, str] = {}
        if self.ttl is not None:
            options["ttl"] = str(milliseconds("ttl", self.ttl, TTL_MIN_MS))
        renew = self.renew
        if renew is None and self.ttl is None and self.owner != "none":
            renew = True  # a lock lasts as long as it is held
        if renew is not None:
            options["renew"] = "yes" if renew else "no"
        if self.owner_pidfd is not None:
            options["owner"] = "pidfd"
        elif not self.ends_with_client:
            options["owner"] = self.owner if isinstance(self.owner, str) else f"pid:{self.owner}"
        if self.note:
            options["note"] = percent_encode(self.note)
        if self.shared:
            options["mode"] = "shared"
        if self.hold is not None:
            options["hold"] = str(milliseconds("hold", self.hold, 0))
        if self.priority:
            options["priority"] = str(whole_number("priority", self.priority, PRIORITY_MAX))
        if self.keep:
            options["keep"] = str(milliseconds("keep", self.keep, 0, KEEP_MAX_MS))
            options["ticket"] = str(whole_number("ticket", self.ticket, 2**63 - 1))
        return options


def wait_option(wait: Optional[float]) -> dict[str, str]:
    return {"wait": "forever" if wait is None else str(milliseconds("wait", wait, 0))}


def request_line(tag: str, words: Sequence[str], options: Mapping[str, str]) -> bytes:
    """words: the verb first. The next one is a name, a pattern or a tag, and is encoded."""
    name = [percent_encode(word).replace("=", "%3D") for word in words[1:2]]
    parts = ["@" + tag, words[0], *name, *words[2:], *(f"{key}={value}" for key, value in options.items())]
    line = (" ".join(parts) + "\n").encode("ascii")
    if len(line) > LINE_MAX:
        raise LineTooLong(f"the request takes {len(line)} bytes, and a line {LINE_MAX}: take a shorter name or note")
    return line


@dataclass
class Reply:
    """A line from the daemon, and the ITEM lines that came before it."""

    tag: Optional[str]
    kind: str  # OK, ERR, ITEM, EVENT
    words: list[str] = field(default_factory=list)
    options: dict[str, str] = field(default_factory=dict)
    code: str = ""
    text: str = ""
    items: list["Reply"] = field(default_factory=list)

    def number(self, key: str) -> Optional[int]:
        value = self.options.get(key, "")
        return int(value) if value.isascii() and value.isdigit() and len(value) < 20 else None

    def seconds(self, key: str) -> Optional[float]:
        value = self.number(key)
        return None if value is None else value / 1000

    def decoded(self, key: str) -> Optional[str]:
        value = self.options.get(key)
        return None if value is None else percent_decode(value)


def parse_reply(line: str) -> Reply:
    """Raises ValueError if it is no line of the protocol."""
    tag = None
    if line.startswith("@"):
        tag, _, line = line[1:].partition(" ")
    kind, _, rest = line.strip(" ").partition(" ")
    if kind not in ("OK", "ERR", "ITEM", "EVENT"):
        raise ValueError(f"a line that begins with {kind[:32]!r}")
    reply = Reply(tag, kind)
    if kind == "ERR":
        reply.code, _, reply.text = rest.partition(" ")
        if reply.code == "syntax" and " is 1 to 128 characters" in reply.text:
            reply.text = f"the daemon is older than 0.4.0, and needs an upgrade for this name: {reply.text}"
        return reply
    for word in rest.split():
        found = None if _LOCK.fullmatch(word) else _OPTION.fullmatch(word)
        if found is None or kind == "EVENT":
            reply.words.append(word)
        else:
            reply.options[found.group(1)] = found.group(2)
    return reply


@dataclass(frozen=True)
class Info:
    """The state of a mutex, or of one of its slots. Unknown fields are None."""

    name: str
    locked: Optional[bool]  #: None: the store does not answer
    holder: Optional[str]  #: `here`, `elsewhere` or `none`
    waiters: Optional[int]  #: of this daemon
    pid: Optional[int] = None
    uid: Optional[int] = None
    comm: Optional[str] = None  #: the name of the holder's process
    note: Optional[str] = None
    held: Optional[float] = None  #: seconds since the grant
    ttl: Optional[float] = None  #: seconds that are left of the lease
    fence: Optional[int] = None
    owner: Optional[str] = None  #: `connection`, `none`, `pid:N` or `pidfd`
    host: Optional[str] = None
    user: Optional[str] = None
    shared: bool = False
    holders: Optional[int] = None  #: shared holders here
    slots: Optional[int] = None  #: how many may hold it at once
    taken: Optional[int] = None  #: how many slots are taken
    resting: Optional[float] = None  #: seconds for which nobody can acquire it
    slot: Optional[int] = None  #: which one, in `places`
    family: bool = False  #: the name is a pattern of the configuration
    members: Optional[int] = None  #: of a family: how many of its mutexes are in use
    store: Optional[str] = None  #: why the store grants no locks, such as `full`; None: it does
    place: Optional[int] = None  #: of a waiter in `queue()`: 1 is served next
    priority: Optional[int] = None  #: of a waiter
    waited: Optional[float] = None  #: of a waiter: seconds since it took its place
    away: Optional[float] = None  #: the waiter is away: seconds for which its place is still kept
    places: tuple["Info", ...] = ()  #: the slots that are taken, or rest


READERS: dict[Any, Callable[[Reply, str], Any]] = {
    "Optional[int]": Reply.number, "Optional[float]": Reply.seconds, "Optional[str]": Reply.decoded,
}  # fmt: skip


def info_of(name: str, reply: Reply, places: Sequence[Info] = ()) -> Info:
    """The options have the names of the fields, and a field's type tells how to read it."""
    known = {one.name: READERS[one.type](reply, one.name) for one in fields(Info) if one.type in READERS}
    more: dict[str, Any] = {
        "locked": {"true": True, "false": False}.get(reply.options.get("locked", "")),
        "shared": reply.options.get("mode") == "shared",
        "family": reply.options.get("family") == "yes",
    }
    return Info(name=name, places=tuple(places), **known, **more)


def infos_of_list(reply: Reply) -> list[Info]:
    """Of LIST: an item with a slot belongs to the mutex whose item came last."""
    grouped: list[tuple[str, Reply, list[Info]]] = []
    for item in reply.items:
        name = percent_decode(item.words[0]) if item.words else ""
        if "slot" in item.options and grouped and grouped[-1][0] == name:
            grouped[-1][2].append(info_of(name, item))
        else:
            grouped.append((name, item, []))
    return [info_of(*group) for group in grouped]
