# SPDX-License-Identifier: MIT
"""What all clients in one process have in common."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from typing import Iterator, Optional

from ._address import Url
from ._lock_state import LockState

IMPORTER_PID = os.getpid()


class Realm:
    """The locks that this process holds.

    A forked child starts with an empty realm, and so does a test with its own broker. Clients have separate connections
    for each realm.
    """

    has_ended = False

    def __init__(self) -> None:
        self.test_url = _test_url  # if set, all clients use it
        self.pid = os.getpid()
        self.locks: dict[str, dict[str, LockState]] = {}  # by name and token; this keeps their clients alive
        self._mutex = threading.Lock()

    def add(self, lock: LockState) -> None:
        with self._mutex:
            self.locks.setdefault(lock.name, {})[lock.token] = lock

    def discard(self, lock: LockState) -> None:
        with self._mutex:
            if self.locks.get(lock.name, {}).pop(lock.token, None) and not self.locks[lock.name]:
                del self.locks[lock.name]


_realms: dict[int, Realm] = {}  # by pid, because uWSGI forks without calling Python's hooks
_test_url: Optional[Url] = None

if sys.platform != "win32":
    os.register_at_fork(after_in_child=_realms.clear)


def current_realm() -> Realm:
    pid = os.getpid()
    return _realms.get(pid) or _realms.setdefault(pid, Realm())


@contextlib.contextmanager
def realm_for_test(url: Url) -> Iterator[Realm]:
    global _test_url
    outer = current_realm()
    _test_url = url
    _realms[outer.pid] = realm = Realm()
    try:
        yield realm
    finally:
        realm.has_ended = True
        _realms[outer.pid], _test_url = outer, outer.test_url
