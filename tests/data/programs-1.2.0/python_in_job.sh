#!/bin/bash
# SPDX-License-Identifier: MIT
# python.md: a job that asks the service for its own lock gets AlreadyLocked when its time is up.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

cat >app.py <<'END'
import redmutex
for wait in (0, 0.2):
    try:
        redmutex.acquire("deploy", wait=wait)
        print("twice")
    except redmutex.AlreadyLocked:
        print("busy")
print(redmutex.lock("deploy").acquire(timeout=0.2))
END
status "the job" redmutex run deploy python3 app.py
