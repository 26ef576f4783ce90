# SPDX-License-Identifier: MIT
"""python.md: lock objects, decorated generators, events, and the choice of the daemon."""

import asyncio
import copy
import decimal
import os
import pickle
import subprocess
import sys

import redmutex
import redmutex.aio

guard = redmutex.lock("nightly", ttl=decimal.Decimal(600))
guard.acquire()
os.system("machine upgrade")
print(500 < guard.check() <= 600, 500 < guard.left <= 600)
guard.extend(100)
print("extend() does not add:", guard.left <= 100)
print("copies:", copy.copy(guard).acquire(blocking=False), pickle.loads(pickle.dumps(guard)).acquire(blocking=False))
guard.release()


@redmutex.lock("rows")
def rows():
    sent = yield redmutex.exists("rows")
    yield sent, redmutex.exists("rows")


generator = rows()
print("a generator:", redmutex.exists("rows"), next(generator), generator.send(7), [*generator], redmutex.exists("rows"))
generator = rows()
print("closed early:", next(generator), generator.close(), redmutex.exists("rows"))


@redmutex.aio.lock("rows")
async def async_rows():
    for _ in range(2):
        yield await redmutex.aio.exists("rows")


async def main():
    print("asyncio:", [held async for held in async_rows()], await redmutex.aio.exists("rows"))


asyncio.run(main())

events = []
redmutex.add_listener(events.append)
with redmutex.lock("a"):
    pass
os.system("redmutex acquire --detach busy >/dev/null")
redmutex.lock("busy").acquire(blocking=False)
try:
    with redmutex.lock("b") as lock:
        os.system("redmutex break b >/dev/null")
        lock.lost.wait(60)
except redmutex.LockLost as error:
    print("lost:", error.reason)
try:
    redmutex.Client("/nowhere").acquire("c")
except redmutex.ConnectFailed:
    print("no daemon")
for event in sorted(events, key=lambda event: event.name):
    print(event.type, event.name, event.waited >= 0, event.held is None, event.reason, event.error is None)

TRY = """import asyncio, redmutex, redmutex.aio
for take in (lambda: redmutex.acquire("x"), lambda: asyncio.run(redmutex.aio.acquire("y"))):
    try:
        take()
        print("granted")
    except redmutex.Error as error:
        print(error.exit_status, isinstance(error, redmutex.Invalid), isinstance(error, redmutex.ConnectFailed))
"""
for variables in (
    {"REDMUTEX_URL": ""},
    {"REDIS_URL": "redis://127.0.0.1:1"},
    {"REDMUTEX_SOCKET": "memory://"},
    {"REDMUTEX_SOCKET": "user", "REDMUTEX_PROGRAM": "/nowhere"},
    {"REDMUTEX_SOCKET": "user", "REDMUTEX_PROGRAM": "/tmp/prefix/bin/redmutex"},
):
    print(variables, subprocess.check_output([sys.executable, "-c", TRY], env={**os.environ, **variables}, text=True).splitlines())
