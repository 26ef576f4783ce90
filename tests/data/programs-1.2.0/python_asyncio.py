# SPDX-License-Identifier: MIT
"""python.md: asyncio."""

import asyncio
import os

import redmutex
import redmutex.aio


async def until_waiters(name, n):
    while len(await redmutex.aio.queue(name)) != n:
        await asyncio.sleep(0.02)


async def work(label, **options):
    try:
        async with redmutex.aio.lock("nightly", **options):
            return label, len(await redmutex.aio.queue("nightly"))
    except redmutex.Superseded:
        return label, "superseded"


async def main():
    tasks = []
    async with redmutex.aio.lock("nightly", wait=60) as lock:
        print(lock.fence > 0, await redmutex.aio.exists("nightly"))
        for label, options in (("old", {"newest": True}), ("cancelled", {}), ("urgent", {"priority": 5})):
            tasks.append(asyncio.create_task(work(label, **options)))
            await until_waiters("nightly", len(tasks))
        os.system("machine upgrade")
        tasks.pop(1).cancel()
        await until_waiters("nightly", 2)
        tasks.append(asyncio.create_task(work("new", newest=True)))
        await tasks[0]
    print(await asyncio.gather(*tasks))
    try:
        async with redmutex.aio.lock("nightly", cancel=True):
            os.system("redmutex break nightly >/dev/null")
            await asyncio.sleep(600)
    except redmutex.LockLost as error:
        print("cancelled:", error.reason)


asyncio.run(main())
