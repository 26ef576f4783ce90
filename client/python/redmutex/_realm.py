# SPDX-License-Identifier: MIT
"""What all clients in one process have in common."""

from __future__ import annotations

import os
import threading

from ._lock_state import LockState


class Realm:
    """The locks that this process holds. A forked child starts with an empty realm, and so with new connections."""

    def __init__(self) -> None:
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


def current_realm() -> Realm:
    pid = os.getpid()
    return _realms.get(pid) or _realms.setdefault(pid, Realm())
