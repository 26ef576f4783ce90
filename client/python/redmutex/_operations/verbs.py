# SPDX-License-Identifier: MIT
"""The requests that never wait for a lock. The methods of `Client` document them.

They import `_info` only when they need it, because `dataclasses` is slow to import.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Optional

from .._address import Url
from .._connection.channel import Channel, Request
from .._options import TTL_MIN_MS, Seconds, checked_name, checked_token, integer, milliseconds

if TYPE_CHECKING:
    from .._info import Info


async def release(channel: Channel, name: str, token: str, rest: bool) -> None:
    request = Request("RELEASE", [checked_name(name), checked_token(token)], {} if rest else {"rest": "no"})
    await channel.for_token(token).send(request)


async def extend(channel: Channel, name: str, token: str, ttl: Optional[Seconds]) -> float:
    options = {} if ttl is None else {"ttl": milliseconds("ttl", ttl, TTL_MIN_MS)}
    request = Request("EXTEND", [checked_name(name), checked_token(token)], options)
    call = await channel.for_token(token).send(request)
    return call.reply.seconds("ttl") or 0.0


async def exists(channel: Channel, name: str) -> bool:
    return (await channel.send(Request("EXISTS", [checked_name(name)]))).reply.words[:1] == ["true"]


async def info(channel: Channel, name: str) -> Info:
    from .._info import info_of

    call = await channel.send(Request("INFO", [checked_name(name)]))
    return info_of(name, call.reply, [info_of(name, slot) for slot in call.items])


def covers_all_hosts(channel: Channel, all_hosts: Optional[bool]) -> bool:
    """The daemon of a URL serves only one container or unit, which is too narrow a default."""
    return isinstance(channel.address(), Url) if all_hosts is None else all_hosts


async def list_locks(channel: Channel, pattern: Optional[str], all_hosts: Optional[bool]) -> list[Info]:
    from .._info import infos_of_list

    all_hosts = covers_all_hosts(channel, all_hosts)
    words = ["*"] if all_hosts else []
    if pattern is not None:
        words = [checked_name(pattern, "pattern")]
    return infos_of_list((await channel.send(Request("LIST", words, {"hosts": "all"} if all_hosts else {}))).items)


async def queue(channel: Channel, name: str, all_hosts: Optional[bool]) -> list[Info]:
    from .._info import info_of, merge_waiters

    all_hosts = covers_all_hosts(channel, all_hosts)
    here: list[Info] = []
    elsewhere: list[Info] = []
    while True:
        options = {"place": str(len(here) + 1), **({"hosts": "all"} if all_hosts and not here else {})}
        call = await channel.send(Request("QUEUE", [checked_name(name)], options))
        batch = [info_of(name, item) for item in call.items if "place" in item.options]
        here += batch
        elsewhere += [info_of(name, item) for item in call.items if "place" not in item.options]
        if not batch or len(here) >= (call.reply.number("waiters") or 0):
            return merge_waiters(here, elsewhere)


async def dequeue(channel: Channel, name: str, place: int) -> Info:
    from .._info import info_of

    options = {"place": integer("place", place, 1, 2**31 - 1)}
    call = await channel.send(Request("DEQUEUE", [checked_name(name)], options), repeat=False)
    return info_of(name, call.reply)


async def set_slots(channel: Channel, name: str, slots: int) -> None:
    await channel.send(Request("SLOTS", [checked_name(name)], {"slots": str(int(slots))}))


async def stats(channel: Channel) -> dict[str, float]:
    items = (await channel.send(Request("STATS"))).items
    return {item.words[0]: float(item.words[1]) for item in items if len(item.words) > 1}


async def break_(channel: Channel, name: str, slot: Optional[int]) -> None:
    options = {} if slot is None else {"slot": str(slot)}
    await channel.send(Request("BREAK", [checked_name(name)], options), repeat=False)


async def ping(channel: Channel) -> None:
    await channel.send(Request("PING"))
