# SPDX-License-Identifier: MIT
"""The protocol's verbs, except ACQUIRE. Both clients use these functions as methods.

They import `_info` only when they need it, because `dataclasses` is slow to import.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Optional

from ._callers import Caller
from ._connection import BaseConnection
from ._errors import AlreadyLocked, Deadlock, Syntax
from ._options import TTL_MIN_MS, Seconds, checked_name, checked_token, checked_wait, integer, milliseconds
from ._sockets import Url, daemon_address

if TYPE_CHECKING:
    from ._base_client import AnyClient
    from ._info import Info


async def release(client: AnyClient, name: str, string: str, *, rest: bool = True) -> None:
    """Release a lock by its token (`string`), even if another client acquired it."""
    await send_release(client, checked_name(name), checked_token(string), rest, None)


async def send_release(client: AnyClient, name: str, token: str, rest: bool, over: Optional[BaseConnection]) -> None:
    try:
        await client._call("RELEASE", [name, token], {} if rest else {"rest": "no"}, over=over)
    except Syntax:
        if rest:
            raise
        await client._call("RELEASE", [name, token], over=over)  # redmutexd 0.1.0 has no cooldowns, and rejects rest=


async def extend(client: AnyClient, name: str, string: str, ttl: Optional[Seconds] = None) -> float:
    """Extend a lock, given its token (`string`), to `ttl` seconds from now. Return the remaining time."""
    options = {} if ttl is None else {"ttl": milliseconds("ttl", ttl, TTL_MIN_MS)}
    call = await client._call("EXTEND", [checked_name(name), checked_token(string)], options)
    return call.reply.seconds("ttl") or 0.0


async def exists(client: AnyClient, name: str) -> bool:
    """Return whether the lock is held on any host."""
    return (await client._call("EXISTS", [checked_name(name)])).reply.words[:1] == ["true"]


async def wait(client: AnyClient, name: str, timeout: Optional[Seconds] = None) -> bool:
    """Wait until the lock is free, without acquiring it. Return False if `timeout` seconds pass first.

    Another client may have acquired the lock by the time this returns.
    """
    timeout = checked_wait("timeout", timeout)
    own = None if timeout == 0 else await client._own_lock(checked_name(name), Caller())
    if own and await exists(client, name):
        raise Deadlock(own._held_here())
    try:
        await client._call("WAIT", [checked_name(name)], wait=timeout)
        return True
    except AlreadyLocked as error:
        if isinstance(error, Deadlock) and timeout is None:
            raise
        return False


async def info(client: AnyClient, name: str) -> Info:
    """Return the state of a lock and its holder."""
    from ._info import info_of

    call = await client._call("INFO", [checked_name(name)])
    return info_of(name, call.reply, [info_of(name, slot) for slot in call.items])


def covers_all_hosts(client: AnyClient, all_hosts: Optional[bool]) -> bool:
    """The daemon of a URL serves only one container or unit, which is too narrow a default."""
    return isinstance(daemon_address(client.socket), Url) if all_hosts is None else all_hosts


async def list_locks(
    client: AnyClient, pattern: Optional[str] = None, *, all_hosts: Optional[bool] = None
) -> list[Info]:
    """List the configured and active locks that this user can access. In `pattern`, * matches any text.

    all_hosts: Include locks used only on other hosts. This scans all keys in each store. It is the default with a
        URL.
    """
    from ._info import infos_of_list

    all_hosts = covers_all_hosts(client, all_hosts)
    words = ["*"] if all_hosts else []
    if pattern is not None:
        words = [checked_name(pattern, "pattern")]
    return infos_of_list((await client._call("LIST", words, {"hosts": "all"} if all_hosts else {})).items)


async def queue(client: AnyClient, name: str, *, all_hosts: Optional[bool] = None) -> list[Info]:
    """List a lock's waiters on this host, in the order in which they will be served.

    all_hosts: Include waiters on other hosts, ordered by wait time. Their `place` is None. This requires
        `announce = yes`. It is the default with a URL.
    """
    from ._info import info_of, merge_waiters

    all_hosts = covers_all_hosts(client, all_hosts)
    here: list[Info] = []
    elsewhere: list[Info] = []
    while True:
        options = {"place": str(len(here) + 1), **({"hosts": "all"} if all_hosts and not here else {})}
        call = await client._call("QUEUE", [checked_name(name)], options)
        batch = [info_of(name, item) for item in call.items if "place" in item.options]
        here += batch
        elsewhere += [info_of(name, item) for item in call.items if "place" not in item.options]
        if not batch or len(here) >= (call.reply.number("waiters") or 0):
            return merge_waiters(here, elsewhere)


async def dequeue(client: AnyClient, name: str, place: int) -> Info:
    """Remove and return the waiter at the given position in `queue()` (1-based). The waiter gets `Cancelled`.

    Only an administrator can remove another user's waiter.
    """
    from ._info import info_of

    options = {"place": integer("place", place, 1, 2**31 - 1)}
    return info_of(name, (await client._call("DEQUEUE", [checked_name(name)], options, repeat=False)).reply)


async def set_slots(client: AnyClient, name: str, slots: int) -> None:
    """Set how many callers can hold a lock at once. This requires a per-user daemon, which saves the setting."""
    await client._call("SLOTS", [checked_name(name)], {"slots": str(int(slots))})


async def stats(client: AnyClient) -> dict[str, float]:
    """Return the daemon's metrics, by name."""
    items = (await client._call("STATS")).items
    return {item.words[0]: float(item.words[1]) for item in items if len(item.words) > 1}


async def break_(client: AnyClient, name: str, slot: Optional[int] = None) -> None:
    """Forcibly release a lock. Only root, the daemon's user and members of `admin_group` may do this."""
    options = {} if slot is None else {"slot": str(slot)}
    await client._call("BREAK", [checked_name(name)], options, repeat=False)


async def ping(client: AnyClient) -> None:
    """Check that the daemon responds, and raise an exception if it does not."""
    await client._call("PING")
