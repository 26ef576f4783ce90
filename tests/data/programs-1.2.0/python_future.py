# SPDX-License-Identifier: MIT
"""python.md: with `once`, returning an unfinished Future counts as a success."""

import os
from concurrent.futures import Future

import redmutex


@redmutex.lock("job", once=3600)
def submit():
    os.system("machine upgrade")
    return Future()


print(submit().done(), redmutex.info("job").done)
with redmutex.lock("caf\u00e9"):
    print("the other spelling:", redmutex.exists("cafe\u0301"))
