# SPDX-License-Identifier: MIT
"""python.md: with cancel=True, check() and extend() are cancelled. Clean up in `finally`, and catch LockLost outside."""

import asyncio

import redmutex.aio


async def work(lock, method):
    try:
        redmutex.break_("job")
        while True:
            await getattr(lock, method)()
    except asyncio.CancelledError:
        print(method, "cancelled")
        raise
    finally:
        await redmutex.aio.ping()
        print(method, "cleaned up")


async def main():
    for method in ("check", "extend"):
        try:
            async with redmutex.aio.lock("job", cancel=True) as lock:
                await work(lock, method)
        except redmutex.LockLost as error:
            print(method, error.reason)


asyncio.run(main())
