# SPDX-License-Identifier: MIT
"""python.md: another process can get a lock object by pickle."""

import os
import pickle
import subprocess
import sys

import redmutex
import redmutex.aio

WORKER = """
import asyncio, pickle, sys
import redmutex

one, several, own, asynchronous, info, error = pickle.load(sys.stdin.buffer)
with one:
    print(redmutex.info("nightly").note, redmutex.info("nightly").ttl <= 30)
with several as locks:
    print(locks["stock"].fence > 0, redmutex.exists("order"))
with own:
    print(redmutex.info("db").shared)

async def main():
    async with asynchronous:
        print(redmutex.exists("task"))

asyncio.run(main())
print(isinstance(info, redmutex.Info), info.name, info.slots, [place.slot for place in info.places], len(repr(info)) > 0)
print(isinstance(error, redmutex.LockLost), error.reason)
"""

with redmutex.lock("pool"):
    objects = pickle.dumps([
        redmutex.lock("nightly", wait=60, ttl=30, note="pickled", priority=5),
        redmutex.lock_all("stock", "order"),
        redmutex.Client("/tmp/work/service.sock", timeout=60).lock("db", shared=True),
        redmutex.aio.lock("task", cancel=True),
        redmutex.info("pool"),
        redmutex.LockLost("nightly", "broken"),
    ])
os.system("machine upgrade")
sys.exit(subprocess.run([sys.executable, "-c", WORKER], input=objects).returncode)
