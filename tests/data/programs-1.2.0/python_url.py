# SPDX-License-Identifier: MIT
"""url.md: its example and errors in Python."""

import asyncio
import os
import subprocess
import sys

import redmutex
import redmutex.aio

URL = "redis://:SECRET@127.0.0.1:6379"
os.system("sh start-redis 6379 --requirepass SECRET")
os.environ["REDMUTEX_URL"] = URL
other = redmutex.Client(url=f"{URL}?slots.api=10")

with redmutex.lock("deploy", wait=60, note="release") as lock:
    os.system("machine upgrade")
    info = other.info("deploy")
    print(lock.fence > 0, 0 < lock.check() <= 60, info.holder, info.note, info.key, "SECRET" in info.url)
    print([one.name for one in other.list("dep*")], other.lock("deploy").acquire(blocking=False))
with other.lock("deploy", wait=60) as later, other.lock("api") as api:
    print(later.fence > lock.fence, 1 <= api.slot <= 10)


async def main():
    async with redmutex.aio.Client(url=URL) as client, client.lock("task", wait=60):
        print("asyncio:", await redmutex.aio.exists("task"))


asyncio.run(main())
for url in (f"{URL}?frobnicate=1", "redis://:wrong@127.0.0.1"):
    try:
        redmutex.Client(url=url).acquire("a")
    except redmutex.Error as error:
        print(type(error).__name__, error.exit_status)

TAKE = [sys.executable, "-c", "import redmutex; redmutex.acquire('build', wait=30)"]
print("nested:", subprocess.call(["redmutex", "run", "build", *TAKE]))
print("an exit releases:", subprocess.call(TAKE), other.wait("build", 30))
try:
    with redmutex.lock("work") as lock:
        os.system("machine crash")
        lock.lost.wait(60)
except redmutex.LockLost:
    print("lost with its daemon; the end of the block has freed it:", not redmutex.exists("work"))
