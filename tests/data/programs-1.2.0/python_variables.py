# SPDX-License-Identifier: MIT
"""python.md: each call follows REDMUTEX_URL and REDMUTEX_SOCKET, so a program and its child use the same locks."""

import os
import subprocess

import redmutex

os.system("sh start-redis 6379")
client = redmutex.Client()
for change in {}, {"REDMUTEX_SOCKET": "user"}, {"REDMUTEX_SOCKET": "", "REDMUTEX_URL": "redis://127.0.0.1"}:
    os.environ.update(change)
    for lock in redmutex.lock, client.lock:
        with lock("work", wait=30):
            print(redmutex.info("work").url, subprocess.call("redmutex run -n work true", shell=True))
