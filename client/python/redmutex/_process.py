# SPDX-License-Identifier: MIT
"""What all clients in one process have in common."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from typing import TYPE_CHECKING, Any, Hashable, Iterator, Optional

from ._address import Url
from ._index import Index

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
        self.locks: Index[LockState] = Index()  # by LockState.key; this keeps their clients alive
        # Those in a `with` block. Most keys have only one, which is cheaper to keep outside the index.
        self.first_blocks: dict[Hashable, LockState] = {}  # by LockState.key
        self.other_blocks: Index[LockState] = Index()  # by LockState.key and holder_keys()
        self.resumable: Index[LockState] = Index()  # only with the user daemon: by name and connection
        self.kept: Index[LockState] = Index()  # by LockState.key: the locks of each Session.kept
        self.mutex: Any = threading.RLock()  # protects the brokers in memory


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
