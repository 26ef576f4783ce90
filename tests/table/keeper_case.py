# SPDX-License-Identifier: MIT
"""The base of tests that try each way in which a library can hold a lock.

Each library has a *keeper*: `keeper FORM NAME`. It takes the renewed lock NAME, prints "held", and answers each line
with ok, lost or busy:

    check, extend    the call of that name; in Node.js, check reads the signal
    poll             Python's lost.is_set()
    again            waits for the lock, and releases the new one
    other            another thread or task tries to take the lock; in Node.js, one outside the block
    ping, close      calls that say nothing about the lock; close is not in C
    end              releases the lock, or leaves the block; after an empty line, the keeper starts over

The FORM is one of these. A prefix "listening_" adds a callback for the loss, and in C an event loop. In Node.js,
"copied_" uses a subclass of Client that copies each handle.

    plain    acquire() and release()
    block    `with lock()`, a callback, or redmutex_synchronize()
    using    `with acquire()`, or `await using`; not in C
    once     a block with the option `once`
"""

from __future__ import annotations

import glob
import os
import shutil

from url_case import PYTHON, TOOLS, Holder, world

from bad_days import BadDayCase
from versions import has_node

KEEPERS = {
    "c": [f"{TOOLS}/keeper"],
    "python": [PYTHON, f"{TOOLS}/keeper.py", "sync"],
    "aio": [PYTHON, f"{TOOLS}/keeper.py", "aio"],
    "node": ["node", f"{TOOLS}/keeper.js"],
}
INSTALLED = [client for client in KEEPERS if client != "node" or has_node()]


class KeeperCase(BadDayCase):
    @classmethod
    def setUpClass(cls) -> None:
        for path in (f"{world.BUILD}/tests/table/keeper", *glob.glob(f"{world.SRCDIR}/tests/table/keeper.*")):
            os.chmod(shutil.copy(path, TOOLS), 0o755)

    def keepers(self, *forms: str) -> dict[str, Holder]:
        """Each lock has the name of its form, so that one event serves them all. "c:block" also names the client."""
        keepers = {}
        for name in forms:
            client, _, form = name.rpartition(":")
            keepers[name] = self.start(*KEEPERS[client or self.client], form, name)
        for keeper in keepers.values():
            keeper.expect("held")
        return keepers
