# SPDX-License-Identifier: MIT
"""python.md and app-testing.md: once, failed blocks, redis-py's methods, and the test broker."""

import asyncio
import os
import sys

import redmutex
import redmutex.aio
import redmutex.testing


def attempt(name, work=lambda lock: None, client=redmutex, **options):
    try:
        with client.lock(name, once=3600, **options) as lock:
            work(lock)
        return "ran"
    except redmutex.AlreadyDone as error:
        return f"{error.code} {error.exit_status}"
    except redmutex.Error as error:
        return error.code
    except (ZeroDivisionError, SystemExit):
        return "raised"


os.system("sh start-redis 6379")
WORKS = (lambda _: 1 / 0, lambda _: sys.exit(0), lambda lock: lock.release(), lambda _: os.system("machine upgrade"), print)
for client in (redmutex, redmutex.Client(url="redis://127.0.0.1"), redmutex.Client(url="memory://")):
    print([attempt("event-17", work, client) for work in WORKS], client.info("event-17").done)


@redmutex.lock("decorated", once=3600)
def report():
    return "result"


@redmutex.aio.lock("task", once=3600)
async def task():
    return "result"


print(report(), attempt("decorated"), asyncio.run(task()), attempt("task"))

events = []
redmutex.add_listener(events.append)
attempt("watched", lambda _: 1 / 0)
attempt("watched")
print("failed:", [event.failed for event in events if event.type == "released"])

guard = redmutex.lock("deploy", ttl=600)
print(guard.owned(), bool(guard.acquire()), guard.owned(), bool(guard.reacquire()))
guard.release()
print(guard.owned())

try:
    redmutex.Client(url="redis://:wrong@127.0.0.1").acquire("a")
except redmutex.Unavailable as error:
    print("a failed first login:", isinstance(error, redmutex.ConnectFailed))

with redmutex.testing.broker() as locks, locks.hold("nightly", note="elsewhere", skip_waits=True):
    print(redmutex.info("nightly").note, attempt("nightly", wait=3600))
    with redmutex.testing.broker():
        print("an inner broker:", attempt("nightly"), attempt("nightly"))
    locks.set_available(False, skip_waits=True)
    print(attempt("other", wait=3600))
    locks.set_available(True)
with redmutex.Client(url="memory://?expiration_in_seconds=10m").lock("a", priority=1, renew=False) as lock:
    print("a lease of 10m:", 500 < lock.left <= 600)
