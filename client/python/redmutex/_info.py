# SPDX-License-Identifier: MIT
"""`Info`: what the daemon reports about a lock, a slot or a waiter."""

from __future__ import annotations

import heapq
from dataclasses import dataclass, fields
from typing import Any, Callable, Optional, Sequence

from ._wire import Reply, percent_decode


@dataclass(frozen=True)
class Info:
    """The state of a lock, of one of its slots, or of a waiter. Times are in seconds. Unknown fields are None."""

    name: str
    locked: Optional[bool]  #: None if the store is unreachable
    holder: Optional[str]  #: "here", "elsewhere" or "none"
    waiters: Optional[int]  #: the number of waiters on this host
    pid: Optional[int] = None
    uid: Optional[int] = None
    comm: Optional[str] = None  #: the process name
    note: Optional[str] = None
    held: Optional[float] = None  #: time since the lock was granted
    ttl: Optional[float] = None  #: time until the lease expires
    fence: Optional[int] = None
    owner: Optional[str] = None  #: "connection", "none", "pid:N" or "pidfd"
    host: Optional[str] = None  #: the holder's host, if it is another one
    user: Optional[str] = None  #: the holder's user name on that host
    shared: bool = False
    holders: Optional[int] = None  #: the number of shared holders on this host
    slots: Optional[int] = None  #: the number of slots
    taken: Optional[int] = None  #: the number of slots in use
    resting: Optional[float] = None  #: time until the cooldown ends
    slot: Optional[int] = None  #: the slot's number, for an entry of `places`
    family: bool = False  #: whether `name` is a pattern from the configuration
    members: Optional[int] = None  #: the number of names in use that match the pattern
    store: Optional[str] = None  #: why the store is not accepting new locks, such as "full"
    place: Optional[int] = None  #: a waiter's position in the queue, from 1
    priority: Optional[int] = None  #: a waiter's priority
    waited: Optional[float] = None  #: time since a waiter joined the queue
    away: Optional[float] = None  #: time until an absent waiter's kept position expires
    places: tuple["Info", ...] = ()  #: the slots that are held or cooling down
    take: Optional[int] = None  #: how many slots the holder has or the waiter wants, if more than one
    children: Optional[int] = None  #: the number of locks nested under this one
    waiters_elsewhere: Optional[int] = None  #: the number of waiters on other hosts, with `announce = yes`
    silent: Optional[float] = None  #: time since the holder's host last renewed the lock, if it has stopped doing so
    slot_list: tuple[int, ...] = ()  #: all slots of the holder of `slot`
    depth: Optional[int] = None  #: the number of locks that enclose this one
    usual: Optional[float] = None  #: the time for which the holder's command usually holds this lock
    command: Optional[str] = None  #: the command line of a kept position; only its own user and root see it
    dir: Optional[str] = None  #: that command's directory
    ahead_elsewhere: Optional[int] = None  #: how many waiters on other hosts are ahead of this client's waiting call
    blocker: Optional[str] = None  #: what that call is waiting for, if not simply the holder
    url: Optional[str] = None  #: the store's URL without its password, or "local:"
    key: Optional[str] = None  #: the lock's key in Redis
    failure: Optional[str] = None  #: the store's error, while it is failing
    done: bool = False  #: whether the cooldown follows a success with `once`
    lost: bool = False  #: whether Redis has lost the lock, which is kept until its holder ends


READERS: dict[Any, Callable[[Reply, str], Any]] = {
    "Optional[int]": Reply.number,
    "Optional[float]": Reply.seconds,
    "Optional[str]": Reply.decoded,
}
# Most fields are named after an option, and their type selects the reader.
OPTION_READERS = {field.name: READERS[field.type] for field in fields(Info) if field.type in READERS}
UNKNOWN = vars(Info(name="", locked=None, holder=None, waiters=None))


def info_of(name: str, reply: Reply, places: Sequence[Info] = ()) -> Info:
    """Convert a reply. A list can have many thousands, and each has only a few of the fields."""
    options = reply.options
    info = object.__new__(Info)  # the constructor of a frozen class makes a call for each field
    vars(info).update(
        UNKNOWN,
        name=name,
        locked={"true": True, "false": False}.get(options.get("locked", "")),
        shared=options.get("mode") == "shared",
        family=options.get("family") == "yes",
        done=options.get("done") == "yes",
        lost=options.get("lost") == "yes",
        places=tuple(places),
        slot_list=reply.slot_list(),
    )
    vars(info).update({key: OPTION_READERS[key](reply, key) for key in options if key in OPTION_READERS})
    return info


def merge_waiters(here: Sequence[Info], elsewhere: Sequence[Info]) -> list[Info]:
    """Insert the waiters of other hosts by how long they have waited. The local waiters keep their order."""

    def seniority(waiter: Info) -> float:
        return -(waiter.waited or 0)

    return list(heapq.merge(here, sorted(elsewhere, key=seniority), key=seniority))


def infos_of_list(items: Sequence[Reply]) -> list[Info]:
    """Convert the items of LIST, where each lock is followed by its slots."""
    grouped: list[tuple[str, Reply, list[Info]]] = []
    for item in items:
        name = percent_decode(item.words[0]) if item.words else ""
        if "slot" in item.options and grouped and grouped[-1][0] == name:
            grouped[-1][2].append(info_of(name, item))
        else:
            grouped.append((name, item, []))
    return [info_of(*group) for group in grouped]
