# SPDX-License-Identifier: MIT
"""What all clients in one process have in common."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from typing import TYPE_CHECKING, Any, Iterator, Optional

from ._address import Url

if TYPE_CHECKING:
    from ._protocol.lock_state import LockState

IMPORTER_PID = os.getpid()


class ProcessState:
    """The locks that this process holds.

    A forked child starts with an empty state, and so does a test with its own broker. Clients have separate connections
    for each state.
    """

    has_ended = False

    def __init__(self) -> None:
        self.test_url = _test_url  # if set, all clients use it
        self.pid = os.getpid()
        self.locks: dict[str, dict[str, LockState]] = {}  # by name and token; this keeps their clients alive
        self.mutex: Any = threading.RLock()  # protects the brokers in memory

    # These take no mutex. A finalizer could interrupt its holder, and wait for a connection whose reader needs it.

    def add(self, lock: LockState) -> None:
        while lock.token not in self.locks.get(lock.name, ()):  # discard() may drop the name at the same time
            self.locks.setdefault(lock.name, {lock.token: lock})[lock.token] = lock

    def discard(self, lock: LockState) -> None:
        same_name = self.locks.get(lock.name, {})
        if same_name.pop(lock.token, None) and not same_name:
            for added_meanwhile in [*self.locks.pop(lock.name, {}).values()]:
                self.add(added_meanwhile)
                if added_meanwhile.gone is not None:
                    self.discard(added_meanwhile)


_processes: dict[int, ProcessState] = {}  # by pid, because uWSGI forks without calling Python's hooks
_test_url: Optional[Url] = None

if sys.platform != "win32":
    os.register_at_fork(after_in_child=_processes.clear)


def current_process() -> ProcessState:
    pid = os.getpid()
    return _processes.get(pid) or _processes.setdefault(pid, ProcessState())


@contextlib.contextmanager
def process_state_for_test(url: Url) -> Iterator[ProcessState]:
    global _test_url
    outer = current_process()
    _test_url = url
    process = ProcessState()
    _processes[outer.pid] = process
    try:
        yield process
    finally:
        process.has_ended = True
        _processes[outer.pid] = outer
        _test_url = outer.test_url
