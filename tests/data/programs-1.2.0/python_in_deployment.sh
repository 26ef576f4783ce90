#!/bin/bash
# SPDX-License-Identifier: MIT
# redmutex(1) and python.md: an application that a deployment starts is not inside its lock.
# shellcheck disable=SC1091,SC2016
. ./lib.sh

cat >app.py <<'END'
import os, redmutex
try:
    with redmutex.lock("deploy", wait=20):
        print("after" if os.path.exists("finished") else "during")
except redmutex.Error as error:
    print(type(error).__name__)
END
cat >deployment <<'END'
. ./lib.sh
setsid -f python3 app.py >result
until has_waiters 1 deploy >/dev/null || [ -s result ]; do sleep 0.02; done
touch finished
END
status "the deployment" redmutex run --quiet deploy bash deployment
await test -s result
cat result
