# SPDX-License-Identifier: MIT
"""python.md: under redmutex run, and restarts."""

import os
import subprocess
import sys

import redmutex

INNER = """
import os, redmutex
for options in ({"wait": 0.2}, {"wait": 0}, {"nested": True}, {"nested": False}):
    try:
        with redmutex.lock("pool" if os.environ.get("REDMUTEX_SLOT") else "build", **options) as lock:
            print(options, str(lock.fence) == os.environ["REDMUTEX_FENCE"], lock.slot)
    except redmutex.AlreadyLocked as error:
        print(options, type(error).__name__)
"""

for command in (["--user", "run", "build"], ["run", "build"], ["run", "--take", "2", "pool"]):
    print(*command, flush=True)
    subprocess.run(["redmutex", *command, sys.executable, "-c", INNER], check=True)

client = redmutex.Client(reconnect=60)
with client.lock("nightly") as lock:
    os.system("machine upgrade")
    os.system("machine crash && machine start")
    print("after a crash:", lock.check() > 0, client.exists("nightly"))
    waiter = subprocess.Popen(["redmutex", "run", "nightly", "true"])
    while not client.queue("nightly"):
        waiter.poll()
    client.dequeue("nightly", 1)
    print("cancelled:", waiter.wait())
print("released:", not client.exists("nightly"))
