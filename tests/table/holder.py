#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The holder for Python: `holder.py sync|aio [URL]`. See url_case.py."""

import asyncio
import atexit
import inspect
import os
import signal
import sys
import threading
from typing import Any

lingers = threading.Event()


@atexit.register  # before the library's handler, so that it runs after it
def linger() -> None:
    if lingers.is_set():
        print("exiting", flush=True)
        sys.stdin.read()


import redmutex  # noqa: E402
import redmutex.aio  # noqa: E402


async def result_of(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def wait_in_queue(client: Any, name: str) -> None:
    print(await result_of(client.acquire(name, wait=3600)), file=sys.stderr)


async def start_waiter(client: Any, name: str) -> None:
    if isinstance(client, redmutex.aio.Client):
        asyncio.ensure_future(wait_in_queue(client, name))
        await client.ping()  # lets the task send its request
    else:
        threading.Thread(target=asyncio.run, args=[wait_in_queue(client, name)], daemon=True).start()


async def serve(client: Any) -> None:
    lock: Any = None
    while line := sys.stdin.readline():
        verb, *words = line.split()
        try:
            reply = "ok"
            if verb == "lock":
                times = {key: int(ms) / 1000 for key, ms in zip(("wait", "hold"), words[1:])}
                lock = await result_of(client.acquire(words[0], **times))
                reply = f"ok {lock.token}"
            elif verb == "crowd":
                calls = (client.acquire(f"n{i}", wait=3600) for i in range(int(words[0])))
                crowd = await asyncio.gather(*calls, return_exceptions=True)
                reply = f"ok {sum(not isinstance(result, Exception) for result in crowd)}"
            elif verb == "release":
                await result_of(lock.release())
            elif verb == "check":
                await result_of(lock.check())
            elif verb == "lost":
                await result_of(lock.lost.wait())
                reply = "lost"
            elif verb == "list":
                reply = " ".join(["ok", *(info.name for info in await result_of(client.list()) if info.locked)])
            elif verb == "queue":
                await start_waiter(client, words[0])
            elif verb == "fork":
                if os.fork() == 0:
                    atexit._run_exitfuncs()
                    os._exit(0)  # closing the event loop would break the parent's loop
                os.wait()
            elif verb == "linger":
                return lingers.set()
            elif verb == "exit":
                return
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
