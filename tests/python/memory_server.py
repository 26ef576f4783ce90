#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Puts the broker of memory:// behind a socket, for the tests in tests/conformance.

usage: memory_server.py SOCKET URL
"""

import asyncio
import contextlib
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "client", "python"))

from redmutex._memory.broker import Broker
from redmutex._memory.peer import Peer
from redmutex._memory.settings import UrlSettings


async def main(path: str, url: str) -> None:
    broker = Broker()
    loop = asyncio.get_running_loop()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        def write(line: bytes) -> None:
            if not line:
                writer.close()
            elif not writer.is_closing():
                writer.write(line)

        peer = Peer(broker, UrlSettings(url), lambda line: loop.call_soon_threadsafe(write, line))
        with contextlib.suppress(ConnectionError):
            async for line in reader:
                peer.receive(line.decode("latin-1"))
        peer.close()

    loop.add_signal_handler(signal.SIGTERM, os._exit, 0)
    await (await asyncio.start_unix_server(serve, path)).serve_forever()


asyncio.run(main(*sys.argv[1:]))
