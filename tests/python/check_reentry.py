#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Finalizers, signal handlers and log handlers run at any point of the package's code. Nothing may hang."""

import concurrent.futures
import contextlib
import faulthandler
import os
import sys
import unittest
from typing import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
import world
from world import SRCDIR, WAIT_S

PACKAGE = os.path.join(SRCDIR, "client", "python")
sys.path.insert(0, PACKAGE)

import redmutex

HANG_S = 300


@contextlib.contextmanager
def at_each_step(function: Callable[[], object]) -> Iterator[None]:
    """Call the function at each call and return in this thread."""
    sys.setprofile(lambda *_: function())
    try:
        yield
    finally:
        sys.setprofile(None)


class Base(unittest.TestCase):
    def setUp(self) -> None:
        faulthandler.dump_traceback_later(HANG_S, exit=True)
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.daemon = self.stack.enter_context(world.Daemon("[mutex *]\nurl = local:\n"))
        self.pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor(4))
        self.client = self.stack.enter_context(redmutex.Client(self.daemon.path, timeout=WAIT_S))


class Logging(Base):
    def test_lock_can_be_formatted_while_another_thread_is_interrupted(self) -> None:
        guard = self.client.lock("a")
        texts = set()
        with guard as lock:
            with at_each_step(lambda: texts.add(self.pool.submit(repr, [guard, lock, lock.lost]).result(WAIT_S))):
                self.client.ping()
            self.assertEqual(texts, {repr([guard, lock, lock.lost])})


if __name__ == "__main__":
    unittest.main(verbosity=2)
