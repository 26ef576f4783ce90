# SPDX-License-Identifier: MIT
"""python.md: while a task keeps the event loop busy, check() and owned() do not miss a loss."""

import asyncio
import os

import redmutex.aio


async def main():
    for options in ({}, {"cancel": True}):
        try:
            async with redmutex.aio.lock("job", **options) as lock:
                os.system("machine upgrade")
                print("held:", await lock.check() > 0)
                redmutex.break_("job")
                while True:
                    await lock.check()
        except redmutex.LockLost as error:
            print(options, error.reason)

    lock = redmutex.aio.lock("job")
    await lock.acquire()
    redmutex.break_("job")
    while await lock.owned():
        pass
    print("owned:", await lock.owned())


asyncio.run(main())
