# SPDX-License-Identifier: MIT
"""Gives each caller of a client its connection, and closes those that are no longer needed."""

from __future__ import annotations

from typing import Optional

from .._address import address_in_environment
from .._process import current_process
from . import goodbye
from .base import Connection, all_connections, is_any_reentered


class Pool:
    """A client's connections: one for each process and daemon, and with asyncio also for each event loop.

    The daemon can change at any time, with the environment. A connection to a former daemon stays while it is in use.
    """

    address: Optional[str] = None  #: the client's choice; None leaves the choice to the environment
    reached: Optional[str] = None  #: the last daemon; forked children and later event loops also wait for its restart

    def __init__(self, kind: type[Connection]) -> None:
        self.kind = kind
        self.connections: dict[object, Connection] = {}
        self._family = object()

    def current(self) -> Connection:
        """The connection for a new request."""
        connection = self.connection_to(address_in_environment() if self.address is None else self.address)
        if len(self.connections) > 1:
            self._close_others(connection)
        return connection

    def connection_to(self, address: str) -> Connection:
        process = current_process()
        address = process.test_url or address
        key = process, self.kind.current_loop(), type(address), address
        if connection := self.connections.get(key):
            return connection
        connection = self.kind(process, address)
        connection.family = self._family
        connection.closed = any(other.closed for other in [*self.connections.values()] if connection.is_sibling(other))
        return self.connections.setdefault(key, connection)

    def _close_others(self, current: Connection) -> None:
        for key, other in [*self.connections.items()]:
            if other.close_if_obsolete() or (current.is_sibling(other) and close_if_unused(other)):
                self.connections.pop(key, None)


def siblings_of(connection: Connection) -> list[Connection]:
    """This includes any that has left the pool just before another caller reconnected it."""
    return [*filter(connection.is_sibling, all_connections(connection.process))]


def close_if_unused(connection: Connection) -> bool:
    if connection.is_in_use() or goodbye.is_kept(connection) or is_any_reentered():
        return False
    if connection.spare is not None and not close_if_unused(connection.spare):
        return False
    with connection.mutex:
        if connection.is_in_use():
            return False
        connection.close_now("the client has switched to another daemon")
    return True
