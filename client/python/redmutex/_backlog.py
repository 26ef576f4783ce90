# SPDX-License-Identifier: MIT
"""Lets any number of tasks or threads wait for a lock, although the daemon limits a connection's open requests."""

from __future__ import annotations

from typing import Optional

from ._connection import Connection
from ._errors import AlreadyLocked
from ._session import Call

OPEN_MAX = 768  # three quarters of the daemon's default limit; the rest is for other names and held locks


def may_be_needed(connection: Connection) -> bool:
    session = connection.session
    return bool(connection.backlog) or session.ended is not None or len(session.calls) >= OPEN_MAX


def is_crowded(connection: Connection, name: str) -> bool:
    """Whether a request has to stay in the client. The first for a name never does: a holder may be waiting for it."""
    calls = connection.session.calls.values()
    return len(calls) >= OPEN_MAX and any(
        call.verb == "ACQUIRE" and call.words[0] == name and not call.abandoned for call in calls
    )


async def await_turn(connection: Connection, name: str, timeout: Optional[float]) -> None:
    """Return when an ACQUIRE may be sent. When that has ended, the caller must call pass_turn()."""
    with connection.mutex:
        if name not in connection.backlog and not is_crowded(connection, name):
            return
        turn = Call("ACQUIRE", [name])
        connection.backlog.setdefault(name, {})[turn] = None
    try:
        if not await connection.wait_without_reading(turn, timeout):
            raise AlreadyLocked(f"timed out waiting for lock {name!r} behind other callers in this process")
    except BaseException:
        with connection.mutex:
            if turn.done:
                pass_turn(connection, name)
            else:
                _remove(connection, name, turn)
        raise


def pass_turn(connection: Connection, name: str) -> None:
    """An ACQUIRE has ended. Let the next one for its name proceed, if there is room."""
    with connection.mutex:
        if name in connection.backlog and not is_crowded(connection, name):
            turn = next(iter(connection.backlog[name]))
            turn.done = True
            _remove(connection, name, turn)
            if turn.wake is not None:
                turn.wake()


def _remove(connection: Connection, name: str, turn: Call) -> None:
    del connection.backlog[name][turn]
    if not connection.backlog[name]:
        del connection.backlog[name]
