# SPDX-License-Identifier: MIT
"""Opens the transport for an address, and starts its daemon if clients do that."""

from __future__ import annotations

import contextlib
import sys
from typing import NamedTuple, Optional

from ._address import Url, is_in_memory
from ._clock import monotonic
from ._connection import Connection
from ._errors import ConnectFailed, TimedOut
from ._transport import RETRY, Transport


class Target(NamedTuple):
    address: str
    timeout: float  #: how long to wait while the daemon's backlog is full
    wait: Optional[float]  #: how long the caller would wait for a lock, which can extend a login
    is_first: bool  #: the client has never been connected


if sys.platform == "linux":
    # These are not imported on demand, because a child that is forked during an import hangs in it.
    from . import _program, _sockets, _user

    def connect_to_url_daemon(url: Url, wait: Optional[float]) -> Transport:
        """This blocks until the daemon has logged in to the server."""
        for _ in range(_user.ATTEMPTS - 1):
            path = _program.start_url_daemon(url, wait)
            with contextlib.suppress(ConnectFailed, TimedOut):
                return _sockets.connect(path)
        return _sockets.connect(_program.start_url_daemon(url, wait))

    async def connect_to_daemon(connection: Connection, target: Target) -> Transport:
        """Raises ConnectFailed, Denied, Invalid or TimedOut."""
        if isinstance(target.address, Url):
            return await connection.call_blocking(connect_to_url_daemon, target.address, target.wait)
        if target.address == "user":
            return await connection.call_blocking(_user.connect, target.is_first)
        deadline = monotonic() + target.timeout
        while monotonic() < deadline:
            with contextlib.suppress(TimedOut):
                return _sockets.connect(target.address)
            await connection.sleep(RETRY)
        return _sockets.connect(target.address)

else:

    async def connect_to_daemon(connection: Connection, target: Target) -> Transport:
        raise ConnectFailed(
            "redmutexd runs only on Linux\n"
            "hint: set REDMUTEX_URL=memory:// for locks within this process, or use WSL or a container"
        )


async def open_transport(connection: Connection, target: Target) -> Transport:
    if is_in_memory(target.address):
        from . import _memory

        return _memory.connect(connection.realm, target.address)
    return await connect_to_daemon(connection, target)
