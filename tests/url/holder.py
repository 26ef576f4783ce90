#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The holder for Python: `holder.py sync|aio [URL]`. See url_case.py."""

import asyncio
import inspect
import signal
import sys
from typing import Any

import redmutex
import redmutex.aio


async def result_of(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def serve(client: Any) -> None:
    lock: Any = None
    while line := sys.stdin.readline():
        verb, *words = line.split()
        try:
            reply = "ok"
            if verb == "lock":
                lock = await result_of(client.acquire(words[0], wait=int(words[1]) / 1000))
                reply = f"ok {lock.token}"
            elif verb == "release":
                await result_of(lock.release())
            elif verb == "lost":
                await result_of(lock.lost.wait())
                reply = "lost"
            elif verb == "list":
                reply = " ".join(["ok", *(info.name for info in await result_of(client.list()) if info.locked)])
            else:
                await result_of(getattr(client, verb)())
        except redmutex.Error as error:
            print(error, file=sys.stderr)
            reply = f"error {error.exit_status}"
        print(reply, flush=True)


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: None)
    kind = redmutex.aio.Client if sys.argv[1] == "aio" else redmutex.Client
    asyncio.run(serve(kind(url=sys.argv[2] if sys.argv[2:] else None)))
