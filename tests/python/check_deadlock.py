# SPDX-License-Identifier: MIT
"""A thread that takes its own lock again gets Deadlock, unless another thread may still release the lock."""

import asyncio
import concurrent.futures
import contextlib
import gc
import os
import subprocess
import sys
import unittest
import unittest.mock
import weakref

import world
from world import SRCDIR, WAIT_S, until

import redmutex
import redmutex.aio

PACKAGE = os.path.join(SRCDIR, "client", "python")


def setUpModule():
    os.environ["REDMUTEX_SOCKET"] = world.Daemon("[mutex *]\nurl = local:\n").path


def lock():
    """The limit turns a missed deadlock into a failure instead of a hang."""
    return redmutex.lock("a", wait=WAIT_S)


@contextlib.contextmanager
def helper():
    with lock():
        yield


@contextlib.contextmanager
def helper_of_helper():
    with helper():
        yield


@contextlib.contextmanager
def helper_with_yield_from():
    yield from helper.__wrapped__()


@contextlib.contextmanager
def helper_with_exit_stack():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(lock())


@contextlib.contextmanager
@lock()
def decorated_helper():
    yield


class HelperClass:
    def __enter__(self):
        self.inner = helper()
        return self.inner.__enter__()

    def __exit__(self, *error):
        return self.inner.__exit__(*error)


HELPERS = (
    lock,
    helper,
    helper_of_helper,
    helper_with_yield_from,
    helper_with_exit_stack,
    decorated_helper,
    HelperClass,
)


class Certain(unittest.TestCase):
    def assert_deadlock(self, function):
        with self.assertRaisesRegex(redmutex.Deadlock, r"acquired at .*check_deadlock.py:\d+"):
            with function():
                self.fail("acquired twice")

    def test_with_statement(self):
        for function in HELPERS:
            with self.subTest(function.__name__), function():
                self.assert_deadlock(function)
                self.assert_deadlock(lock)

    def test_exit_stack(self):
        for function in HELPERS:
            with self.subTest(function.__name__), contextlib.ExitStack() as stack:
                stack.enter_context(function())
                self.assert_deadlock(function)

    def test_helper_used_as_a_decorator(self):
        helper()(self.assert_deadlock)(helper)

    def test_with_statement_around_a_long_block(self):
        """Up to Python 3.10, the instruction then has an EXTENDED_ARG prefix."""
        exec("with helper():\n" + "    len('')\n" * 300 + "    self.assert_deadlock(lock)")

    def test_async_helper(self):
        @contextlib.asynccontextmanager
        async def async_helper():
            async with redmutex.aio.lock("a", wait=WAIT_S):
                yield

        async def main():
            async with async_helper(), async_helper():
                pass

        self.assertRaises(redmutex.Deadlock, asyncio.run, main())

    @unittest.skipIf(sys.version_info < (3, 11), "TestCase.enterContext() requires Python 3.11")
    def test_unittest_fixture(self):
        self.enterContext(helper())
        self.assert_deadlock(lock)

    def test_pytest_fixture(self):
        python = world.python_with("pytest")
        with world.Process() as scratch:
            with open(f"{scratch.directory}/test_it.py", "w", encoding="utf-8") as file:
                file.write(
                    f"""
import pytest, redmutex

@pytest.fixture(scope="module")
def database():
    with redmutex.lock("a"):
        yield

@pytest.mark.parametrize("number", [1, 2])
def test_it(database, number):
    with pytest.raises(redmutex.Deadlock, match="test_it.py:6"):
        redmutex.acquire("a", wait={WAIT_S})
"""
                )
            done = subprocess.run(
                [python, "-m", "pytest", "-q"],
                cwd=scratch.directory,
                capture_output=True,
                text=True,
                env=dict(os.environ, PYTHONPATH=PACKAGE),
            )
        self.assertIn("2 passed", done.stdout)


class Uncertain(unittest.TestCase):
    def pool(self):
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown)
        return pool

    def assert_second_request_waits(self, start):
        """start() enters a context manager in a pool's thread, and returns it. This thread then exits it."""
        pool = self.pool()
        first = pool.submit(start).result(WAIT_S)
        second = pool.submit(start)
        until("the second request", lambda: second.done() or redmutex.info("a").waiters == 1)
        first.__exit__(None, None, None)
        second.result(WAIT_S).__exit__(None, None, None)
        self.assertFalse(redmutex.exists("a"))

    def test_context_manager_that_another_thread_exits(self):
        """FastAPI runs its dependencies in this way."""

        def start():
            manager = function()
            manager.__enter__()
            return manager

        for function in HELPERS:
            with self.subTest(function.__name__):
                self.assert_second_request_waits(start)

    def test_exit_stack_that_another_thread_closes(self):
        def start():
            with contextlib.ExitStack() as stack:
                stack.enter_context(function())
                return stack.pop_all()

        for function in HELPERS:
            with self.subTest(function.__name__):
                self.assert_second_request_waits(start)

    def test_block_keeps_no_local_variable_alive(self):
        def work():
            large = set()
            with contextlib.ExitStack() as stack:
                held = stack.enter_context(lock())
            return weakref.ref(large), held

        gc.disable()
        self.addCleanup(gc.enable)
        large, _ = work()
        self.assertIsNone(large())


@unittest.mock.patch("redmutex._connection.base.LONG_WAIT", 0.05)
class Warnings(unittest.TestCase):
    def test_long_wait_behind_this_process_is_logged_once(self):
        waits = (
            lambda: redmutex.lock("a").acquire(timeout=0.5),
            lambda: redmutex.wait("a", 0.5),
            lambda: asyncio.run(redmutex.aio.lock("a").acquire(timeout=0.5)),
        )
        held = redmutex.acquire("a")
        line = sys._getframe().f_lineno - 1
        self.addCleanup(held.release)
        for wait in waits:
            with self.assertLogs("redmutex", "WARNING") as logs:
                self.assertFalse(wait())
            self.assertEqual(len(logs.output), 1)
            self.assertRegex(logs.output[0], f"possible deadlock: .* lock 'a'.*check_deadlock.py:{line}$")

    def test_long_wait_behind_another_process_is_not_logged(self):
        with redmutex.Client() as client:
            token = client.acquire("a", owner="none").token
        self.addCleanup(redmutex.release, "a", token)
        with unittest.mock.patch("logging.Logger.warning") as warning:
            self.assertFalse(redmutex.lock("a").acquire(timeout=0.2))
        warning.assert_not_called()
