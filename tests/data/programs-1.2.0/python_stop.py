# SPDX-License-Identifier: MIT
"""python.md: a lock stays held while the service is stopped and started again."""

import os
import subprocess

import redmutex

with redmutex.lock("deploy") as lock:
    os.system("machine upgrade && machine stop && machine start")
    print(subprocess.call(["redmutex", "exists", "deploy"], stdout=subprocess.DEVNULL), lock.check() > 0)
print(redmutex.exists("deploy"))
