# SPDX-License-Identifier: MIT
"""python.md: AlreadyDone.name, and work that has not run when its function returns."""

import os

import redmutex

with redmutex.lock("step", once=3600):
    os.system("machine upgrade")
with redmutex.lock("job", once=3600):
    try:
        with redmutex.lock("step", once=3600):
            print("twice")
    except redmutex.AlreadyDone as error:
        print("done:", error.name)
print(redmutex.info("job").done)


async def later():
    pass


for name, result in (("generator", lambda: (i for i in ())), ("coroutine", later), ("list", list)):
    try:
        redmutex.lock(name, once=3600)(lambda: result())()
        outcome = "returned"
    except TypeError:
        outcome = "TypeError"
    print(name, outcome, bool(redmutex.info(name).done))
