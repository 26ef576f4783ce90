# SPDX-License-Identifier: MIT
"""The protocol's verbs, except ACQUIRE. Both clients use these functions as methods."""

from __future__ import annotations

from typing import TYPE_CHECKING, Optional

from ._callers import caller
from ._connection import BaseConnection
from ._errors import AlreadyLocked, Deadlock, Syntax
from ._wire import TTL_MIN_MS, Info, checked_lock, checked_name, checked_wait, info_of, infos_of_list, milliseconds

if TYPE_CHECKING:
    from ._base_client import AnyClient


async def release_string(client: AnyClient, name: str, string: str, *, rest: bool = True,
                         over: Optional[BaseConnection] = None) -> None:  # fmt: skip
    """Releases a lock by its string, whichever connection to the daemon has acquired it."""
    words = [checked_name(name), checked_lock(string)]
    try:
        await client._call("RELEASE", words, {} if rest else {"rest": "no"}, over=over)
    except Syntax:
        if rest:
            raise
        # Daemon 0.1.0 knows no rest=, and has no rests.
        await client._call("RELEASE", words, over=over)


async def extend_string(client: AnyClient, name: str, string: str, ttl: Optional[float] = None) -> float:
    """Gives a lock a new lease by its string. Returns: seconds that are left."""
    options = {} if ttl is None else {"ttl": str(milliseconds("ttl", ttl, TTL_MIN_MS))}
    call = await client._call("EXTEND", [checked_name(name), checked_lock(string)], options)
    return call.reply.seconds("ttl") or 0.0


async def exists(client: AnyClient, name: str) -> bool:
    """Does anybody on any host hold the mutex?"""
    return (await client._call("EXISTS", [checked_name(name)])).reply.words[:1] == ["true"]


async def wait(client: AnyClient, name: str, timeout: Optional[float] = None) -> bool:
    """Waits until the mutex is free, without acquiring it: somebody else may have the lock on return.

    timeout: for how many seconds; default: as long as it takes. Returns: whether it is free.
    """
    timeout = checked_wait("timeout", timeout)
    stuck = None if timeout == 0 else await client._own_lock(name, caller())
    if stuck and await exists(client, name):
        raise Deadlock(f"{name}: this process holds it itself, since {stuck._since.line}")
    try:
        await client._call("WAIT", [checked_name(name)], wait=timeout)
        return True
    except AlreadyLocked:
        return False


async def info(client: AnyClient, name: str) -> Info:
    """The state of a mutex and its holder."""
    reply = (await client._call("INFO", [checked_name(name)])).reply
    return info_of(name, reply, [info_of(name, slot) for slot in reply.items])


async def list_mutexes(client: AnyClient, pattern: Optional[str] = None) -> list[Info]:
    """The mutexes that are configured or in use and that this user may use."""
    words = [] if pattern is None else [checked_name(pattern, "pattern")]
    return infos_of_list((await client._call("LIST", words)).reply)


async def queue(client: AnyClient, name: str) -> list[Info]:
    """The waiters of a mutex on this host, in the order in which they will be served."""
    waiters: list[Info] = []
    while True:
        reply = (await client._call("QUEUE", [checked_name(name)], {"place": str(len(waiters) + 1)})).reply
        waiters += [info_of(name, item) for item in reply.items]
        if not reply.items or len(waiters) >= (reply.number("waiters") or 0):
            return waiters


async def set_slots(client: AnyClient, name: str, slots: int) -> None:
    """Lets this number of callers hold a mutex of the user's own daemon at once. The number persists."""
    await client._call("SLOTS", [checked_name(name)], {"slots": str(int(slots))})


async def stats(client: AnyClient) -> dict[str, float]:
    """Numbers about the daemon since it started."""
    items = (await client._call("STATS")).reply.items
    return {item.words[0]: float(item.words[1]) for item in items if len(item.words) > 1}


async def break_(client: AnyClient, name: str, slot: Optional[int] = None) -> None:
    """Takes the lock away from its holder; for root, the daemon's own user and its admin_group."""
    options = {} if slot is None else {"slot": str(slot)}
    await client._call("BREAK", [checked_name(name)], options, again=False)


async def ping(client: AnyClient) -> None:
    """Raises an error if the daemon does not answer."""
    await client._call("PING")
