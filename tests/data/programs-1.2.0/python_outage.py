# SPDX-License-Identifier: MIT
"""python.md and url.md: Redis is away at the end of a block."""

import asyncio
import os

import redmutex
import redmutex.aio

START = "sh start-redis 6379 --appendonly yes"
os.system(START)
os.environ["REDMUTEX_URL"] = "redis://127.0.0.1"


async def main():
    with redmutex.lock("thread"):
        async with redmutex.aio.lock("task"):
            os.system("redis-cli shutdown")
    print("both blocks end without an error")
    try:
        redmutex.acquire("other", wait=0)
    except redmutex.Unavailable as error:
        print(error.code, error.exit_status, isinstance(error, redmutex.AlreadyLocked))
    os.system(START)
    with redmutex.lock_all("thread", "task", wait=40):
        print("the daemon has released both locks")


asyncio.run(main())
