# SPDX-License-Identifier: MIT
"""python.md: the effect of each option, and of its default."""

import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import redmutex

pool = ThreadPoolExecutor(8)
served = []


def take(label, **options):
    try:
        with redmutex.lock("build", note=label, **options):
            served.append(label)
    except redmutex.Error as error:
        return type(error).__name__


def enqueue(label, **options):
    future = pool.submit(take, label, **options)
    while not future.done() and label not in [one.note for one in redmutex.queue("build")]:
        time.sleep(0.01)
    return future


# The section `brief-*` has a lease of two seconds.
leases = {
    "by default": redmutex.acquire("brief-1"),
    "with ttl and renew": redmutex.acquire("brief-2", ttl=2, renew=True),
    "without renew": redmutex.acquire("brief-3", renew=False),
}
warned = threading.Event()
leases["with ttl"] = redmutex.acquire("brief-4", ttl=timedelta(seconds=2), on_expiring=lambda lock, left: warned.set())

with redmutex.lock("build"):
    print("keep:", pool.submit(take, "away", wait=0.3, keep=600, ticket=7).result())
    print([(one.place, one.away > 500) for one in redmutex.queue("build")])
    older = enqueue("older", newest=True)
    enqueue("other ticket", keep=600, ticket=8)
    enqueue("urgent", priority=5)
    enqueue("newer", newest=True)
    print("newest:", older.result(60))
    enqueue("back", keep=600, ticket=7)
pool.shutdown()
print(served)

owner = subprocess.Popen(["sleep", "600"])
redmutex.acquire("owned", owner=owner.pid)
print("owner:", redmutex.info("owned").owner == f"pid:{owner.pid}")
owner.kill()
print("after its end:", redmutex.wait("owned", 60))
redmutex.acquire("cron", hold=timedelta(minutes=10)).release()
print("hold:", redmutex.info("cron").resting > 500)
redmutex.break_("cron")
redmutex.acquire("cron", wait=0, hold=600).release(rest=False)
print("rest=False:", redmutex.exists("cron"))
with redmutex.acquire_all("pool", "db") as locks:
    print([(one.name, one.held, one.left > 0) for one in locks], sorted(locks.fences))
with threading.Condition(redmutex.lock("condition")):
    print("in a Condition:", redmutex.exists("condition"))
try:
    redmutex.acquire("a", priority=101)
except ValueError as error:
    print("a ValueError:", type(error).__name__)

# The job leaves this process behind, and ends when the process waits.
LATE = "import redmutex; redmutex.acquire('job', wait=60, note='late'); print('after the job')"
JOB = """$START "$0" -c "$1" & until redmutex queue --json job | grep -q late; do sleep 0.02; done"""
for start, options in (("setsid -f", []), ("", ["--close"])):
    command = ["redmutex", "run", *options, "job", "sh", "-c", JOB, sys.executable, LATE]
    print(subprocess.check_output(command, env={**os.environ, "START": start}, text=True), end="")

print("on_expiring:", warned.wait(60), leases["with ttl"].lost.wait(60))
redmutex.wait("brief-4", 60)
for label, lock in leases.items():
    print(f"renewed {label}:", redmutex.exists(lock.name))
