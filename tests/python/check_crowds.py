# SPDX-License-Identifier: MIT
"""A lock costs the same, however many other callers in the process share it. The cost is counted in function calls."""

import asyncio
import contextlib
import os
import sys
import unittest
from typing import Any, AsyncIterator, Awaitable, Callable

import own_machine
import world

import redmutex
import redmutex.aio

CROWD = 300
Hold = Callable[[], Any]  # returns an asynchronous context manager


async def count_calls(work: Awaitable[object]) -> int:
    n_calls = 0

    def count(*_: object) -> None:
        nonlocal n_calls
        n_calls += 1

    sys.setprofile(count)
    try:
        await work
    finally:
        sys.setprofile(None)
    return n_calls


async def cost_beside(n_others: int, hold_for_long: Hold, hold: Hold) -> int:
    """The cost of taking and releasing a lock ten times, while other tasks hold it."""
    inside = asyncio.Semaphore(0)
    is_over = asyncio.Event()

    async def stay() -> None:
        async with hold_for_long():
            inside.release()
            await is_over.wait()

    async def visit() -> None:
        for _ in range(10):
            async with hold():
                pass

    others = []
    for _ in range(n_others):
        others.append(asyncio.ensure_future(stay()))
        await asyncio.wait_for(inside.acquire(), world.WAIT_S)
    try:
        return await count_calls(visit())
    finally:
        is_over.set()
        await asyncio.gather(*others)


class Service(unittest.TestCase):
    def socket(self) -> str:
        daemon = world.Daemon("[mutex *]\nurl = local:\n")
        self.addCleanup(daemon.end)
        return str(daemon.path)

    def setUp(self) -> None:
        os.environ["REDMUTEX_SOCKET"] = self.socket()
        self.client = redmutex.aio.Client()

    def assert_constant(self, hold: Hold) -> None:
        alone, crowded = (asyncio.run(cost_beside(n, hold, hold)) for n in (3, CROWD))
        self.assertLess(crowded, 1.3 * alone)

    def test_tasks_with_an_object_each(self) -> None:
        self.assert_constant(lambda: self.client.lock("a", shared=True))

    def test_tasks_that_share_one_object_as_a_decorator_does(self) -> None:
        lock = self.client.lock("a", shared=True)
        self.assert_constant(lambda: lock)

    def test_tasks_that_call_acquire_on_one_object(self) -> None:
        lock = self.client.lock("a", shared=True)

        @contextlib.asynccontextmanager
        async def hold() -> AsyncIterator[None]:
            await lock.acquire()
            yield
            await lock.release()

        self.assert_constant(hold)

    def test_blocking_calls_of_one_thread(self) -> None:
        with redmutex.Client() as client:

            @contextlib.asynccontextmanager
            async def hold() -> AsyncIterator[None]:
                lock = client.acquire("a", shared=True)
                yield
                lock.release()

            self.assert_constant(hold)

    def test_entry_of_a_list_costs_nothing_for_its_unknown_fields(self) -> None:
        async def cost_of_list() -> int:
            async with self.client.lock_all(*map(str, range(CROWD))):
                await self.client.list()  # imports its module
                return await count_calls(self.client.list())

        self.assertLess(asyncio.run(cost_of_list()) / CROWD, 200)

    def test_task_in_a_crowd_still_finds_its_own_deadlock(self) -> None:
        def share() -> Any:
            return self.client.lock("a", shared=True)

        @contextlib.asynccontextmanager
        async def upgrade() -> AsyncIterator[None]:
            async with share():
                with self.assertRaises(redmutex.Deadlock):
                    await self.client.acquire("a", wait=world.WAIT_S)
                yield

        asyncio.run(cost_beside(CROWD, share, upgrade))

    def test_deadlock_is_found_after_the_first_holder_has_left(self) -> None:
        with redmutex.Client() as client, contextlib.ExitStack() as first:
            first.enter_context(client.lock("a", shared=True))
            with client.lock("a", shared=True):
                first.close()
                with self.assertRaises(redmutex.Deadlock):
                    client.acquire("a", wait=world.WAIT_S)
            process = client._pool.current().process
            self.assertEqual((process.locks, process.first_blocks, process.other_blocks, process.resumable), ({},) * 4)


class UserDaemon(Service):
    def socket(self) -> str:
        own_machine.require()
        self.addCleanup(own_machine.end_daemons)
        os.environ.update(REDMUTEX_PROGRAM=f"{own_machine.PROGRAMS}/client/redmutex", HOME=f"{own_machine.HOMES}/me")
        return "user"
