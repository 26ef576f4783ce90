# SPDX-License-Identifier: MIT
"""Opens the transport for an address, and starts its daemon if clients do that."""

from __future__ import annotations

import contextlib
import sys

from ._address import Url, is_in_memory
from ._clock import monotonic
from ._connection import Connection
from ._errors import ConnectFailed, TimedOut
from ._transport import RETRY, Transport

if sys.platform == "linux":
    # These are not imported on demand, because a child that is forked during an import hangs in it.
    from . import _program, _sockets, _user

    def connect_to_url_daemon(url: Url) -> Transport:
        """This blocks until the daemon has logged in to the server."""
        for _ in range(_user.ATTEMPTS - 1):
            path = _program.start_url_daemon(url)
            with contextlib.suppress(ConnectFailed, TimedOut):
                return _sockets.connect(path)
        return _sockets.connect(_program.start_url_daemon(url))

    async def connect_to_daemon(connection: Connection, address: str, timeout: float, is_first: bool) -> Transport:
        """Raises ConnectFailed or Denied, or TimedOut if the daemon's backlog stays full for `timeout` seconds."""
        if isinstance(address, Url):
            return await connection.call_blocking(connect_to_url_daemon, address)
        if address == "user":
            return await connection.call_blocking(_user.connect, is_first)
        deadline = monotonic() + timeout
        while monotonic() < deadline:
            with contextlib.suppress(TimedOut):
                return _sockets.connect(address)
            await connection.sleep(RETRY)
        return _sockets.connect(address)

else:

    async def connect_to_daemon(connection: Connection, address: str, timeout: float, is_first: bool) -> Transport:
        raise ConnectFailed(
            "redmutexd runs only on Linux\n"
            "hint: set REDMUTEX_URL=memory:// for locks within this process, or use WSL or a container"
        )


async def open_transport(connection: Connection, address: str, timeout: float, is_first: bool) -> Transport:
    if is_in_memory(address):
        from . import _memory

        return _memory.connect(connection.realm, address)
    return await connect_to_daemon(connection, address, timeout, is_first)
