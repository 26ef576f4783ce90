# SPDX-License-Identifier: MIT
"""safety.md: after a crash of Redis, a block's lock is lost, but keeps other hosts out until the block is left."""

import os
import subprocess

import redmutex


def elsewhere(option):
    return subprocess.call(["redmutex", "--url", "redis://127.0.0.1", "run", option, "work", "true"])


os.system("machine stop; sh start-redis 6379; machine start")
try:
    with redmutex.lock("work", wait=30) as lock:
        print(redmutex.info("work").lost)
        os.system("machine upgrade; sh restart-redis work")
        print(lock.lost.wait(30), redmutex.info("work").lost, elsewhere("-n"))
except redmutex.LockLost as error:
    print(error.reason)
print(elsewhere("-w30"))
