# SPDX-License-Identifier: MIT
"""Starts and wakes threads, in ways that are safe in finalizers and signal handlers."""

from __future__ import annotations

import _thread
import os
import sys
import threading
import time
from typing import Callable, Optional

from ._clock import monotonic

START_MAX = 1.0  # how long the exit waits for threads that have not run yet

_starting: dict[object, int] = {}  # the functions of those threads, with the pid of their process


def tracked(function: Callable[[], object]) -> Callable[[], None]:
    """Wrap the function of a new thread, for wait_for_starts()."""

    def run() -> None:
        _starting.pop(function, None)
        function()

    _starting[function] = os.getpid()
    return run


def wait_for_starts() -> None:
    """Older Pythons, such as 3.11.2, crash if a thread first runs after the interpreter has been destroyed."""
    deadline = monotonic() + START_MAX
    while os.getpid() in _starting.values() and monotonic() < deadline:
        time.sleep(0.001)


def start_bare_thread(function: Callable[[], object]) -> bool:
    """This needs none of the locks of `threading`, which a finalizer's thread may be holding."""
    if sys.is_finalizing():  # the thread would never run
        return False
    try:
        _thread.start_new_thread(tracked(function), ())
    except RuntimeError:  # since Python 3.12.1, atexit handlers cannot start threads
        _starting.pop(function, None)
        return False
    return True


def start_thread(function: Callable[[], object]) -> Optional[threading.Thread]:
    """Unlike Thread.start(), this does not wait. Waiting would run other greenlets while the caller holds a mutex."""

    def start() -> None:
        try:
            thread.start()
        except RuntimeError:  # no further thread is allowed
            run()

    run = tracked(function)
    thread = threading.Thread(target=run, name="redmutex", daemon=True)
    if start_bare_thread(start):
        return thread
    _starting.pop(function, None)
    return None


class Bell:
    """Wakes one thread. Unlike a threading.Event, it remains usable if a signal handler raises inside it."""

    is_main = False  #: the main thread waits for it in ThreadConnection.wait()

    def __init__(self) -> None:
        self.silent = threading.Lock()
        self.silent.acquire()

    def ring(self) -> None:
        try:
            self.silent.release()
        except RuntimeError:
            pass  # already rung

    def wait(self, timeout: Optional[float]) -> bool:
        return self.silent.acquire(True, -1 if timeout is None else min(timeout, threading.TIMEOUT_MAX))
