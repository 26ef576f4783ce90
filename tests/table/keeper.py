# SPDX-License-Identifier: MIT
"""The keeper for Python: `keeper.py sync|aio FORM NAME`. See keeper_case.py."""

import asyncio
import inspect
import sys
from typing import Any

import redmutex
import redmutex.aio

STYLE, FORM, NAME = sys.argv[1:]
client: Any = (redmutex.aio if STYLE == "aio" else redmutex).Client()
OPTIONS = {"on_lost": (lambda _: None) if "listening" in FORM else None, "once": 3600 if FORM == "once" else None}


async def result_of(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def try_once() -> None:
    await result_of(client.acquire(NAME, wait=0))


async def obey(lock: Any, verb: str) -> str:
    if verb == "again":
        await result_of((await result_of(client.acquire(NAME))).release())
    elif verb == "other":
        await (asyncio.create_task(try_once()) if STYLE == "aio" else asyncio.to_thread(asyncio.run, try_once()))
    elif verb in ("ping", "close"):
        await result_of(getattr(client, verb)())
    elif verb == "poll":
        return "lost" if lock.lost.is_set() else "ok"
    else:
        await result_of(getattr(lock, verb)())
    return "ok"


async def work(lock: Any) -> None:
    print("held", flush=True)
    while (verb := await asyncio.to_thread(input)) != "end":
        try:
            print(await obey(lock, verb), flush=True)
        except redmutex.LockLost:
            print("lost", flush=True)
        except redmutex.AlreadyLocked:
            print("busy", flush=True)


async def hold() -> None:
    if FORM.endswith("plain"):
        lock = await result_of(client.acquire(NAME, **OPTIONS))
        await work(lock)
        await result_of(lock.release())
        return
    manager = await result_of((client.acquire if FORM.endswith("using") else client.lock)(NAME, **OPTIONS))
    if STYLE == "aio":
        async with manager as lock:
            await work(lock)
    else:
        with manager as lock:
            await work(lock)


async def main() -> None:
    while True:
        try:
            await hold()
            print("ok", flush=True)
        except redmutex.LockLost:
            print("lost", flush=True)
        if not await asyncio.to_thread(sys.stdin.readline):
            return


asyncio.run(main())
