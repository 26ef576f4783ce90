# SPDX-License-Identifier: MIT
"""rebooting.md: on a drained host, a try fails with Limit instead of finding the lock busy."""

import os

import redmutex

os.system("sh start-redis 6379; redmutex drain >/dev/null; machine upgrade")
for options in {"blocking": False}, {"timeout": 0.1}:
    try:
        print(redmutex.lock("task").acquire(**options))
    except redmutex.Limit as error:
        print(error.code, error.exit_status)
with redmutex.lock("local-task", wait=0):
    print("a local lock")
