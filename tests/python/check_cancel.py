# SPDX-License-Identifier: MIT
"""How a block with `cancel=True` ends: with LockLost after a loss, unless the program cancels its task too.

A wrong CancelledError is silent. A TaskGroup ignores it, so the program would exit with 0, half done.
"""

import asyncio
import contextlib
import os
import sys
import types
import unittest
import unittest.mock
from collections.abc import Awaitable, Callable
from typing import Any

import world
from world import WAIT_S

import redmutex
import redmutex.aio

Step = Callable[[], Awaitable[object]]
HAS_TASK_GROUP = sys.version_info >= (3, 11)


def setUpModule() -> None:
    os.environ["REDMUTEX_SOCKET"] = world.Daemon("[mutex *]\nurl = local:\n").path


async def nothing() -> None:
    pass


async def old_timeout() -> None:
    """A timeout as in async-timeout 4.0.2, which Debian 12's redis-py uses in each call. It omits uncancel()."""
    task: Any = asyncio.current_task()
    task.get_loop().call_soon(task.cancel)
    with contextlib.suppress(asyncio.TimeoutError):
        try:
            await asyncio.sleep(WAIT_S)
        except asyncio.CancelledError:
            raise asyncio.TimeoutError from None


async def failed_task_group() -> None:
    async def fail() -> None:
        raise ValueError

    with contextlib.suppress(Exception):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())


async def in_timeout(step: Step) -> None:
    async with asyncio.timeout(WAIT_S):
        await step()


async def in_task_group(step: Step) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(step())


async def lose(*names: str) -> None:
    """This blocks the loop, so the losses arrive together."""
    for name in names:
        redmutex.break_(name)
    await asyncio.sleep(WAIT_S)


EARLIER: dict[str, Step] = {"nothing": nothing, "an old timeout": old_timeout}
AROUND: dict[str, Callable[[Step], Awaitable[object]]] = {
    "nothing": lambda step: step(),
    "wait_for": lambda step: asyncio.wait_for(step(), WAIT_S),
    "gather": lambda step: asyncio.gather(step(), asyncio.sleep(WAIT_S)),
}
if HAS_TASK_GROUP:
    EARLIER["a failed TaskGroup"] = failed_task_group
    AROUND.update({"timeout": in_timeout, "TaskGroup": in_task_group})


class Case(unittest.TestCase):
    def assert_ends_with(self, kind: type[BaseException], *steps: Step) -> None:
        async def main() -> None:
            with self.assertRaises(kind):
                async with redmutex.aio.lock("a", cancel=True, on_lost=lambda _: None):
                    for step in steps:
                        await step()

        asyncio.run(main())


class Loss(Case):
    def test_raises_lock_lost_whatever_the_block_has_done_and_awaits(self) -> None:
        for earlier in EARLIER:
            for around in AROUND:
                with self.subTest(earlier=earlier, around=around):
                    self.assert_ends_with(
                        redmutex.LockLost, EARLIER[earlier], lambda: AROUND[around](lambda: lose("a"))
                    )

    def test_raises_lock_lost_after_an_old_timeout_in_the_cleanup(self) -> None:
        async def work() -> None:
            try:
                await lose("a")
            finally:
                await old_timeout()

        with unittest.mock.patch.dict(sys.modules, async_timeout=types.SimpleNamespace(__version__="4.0.2")):
            self.assert_ends_with(redmutex.LockLost, work)

    def test_ends_the_outermost_lost_block(self) -> None:
        async def inner_block() -> None:
            with contextlib.suppress(redmutex.LockLost):  # a retry would continue without the outer lock
                async with redmutex.aio.lock("b", cancel=True, on_lost=lambda _: None):
                    await lose(*names)
            self.fail("the outer block has continued")

        for names in ("a", "ab", "ba"):
            for earlier in EARLIER:
                with self.subTest(names=names, earlier=earlier):
                    self.assert_ends_with(redmutex.LockLost, EARLIER[earlier], inner_block)

    def test_of_an_inner_lock_leaves_the_outer_block_running(self) -> None:
        async def main() -> None:
            async with redmutex.aio.lock("a", cancel=True) as outer:
                with self.assertRaises(redmutex.LockLost):
                    async with redmutex.aio.lock("b", cancel=True):
                        await old_timeout()
                        await lose("b")
                await outer.check()

        asyncio.run(main())

    @unittest.skipUnless(HAS_TASK_GROUP, "TaskGroup requires Python 3.11")
    def test_fails_an_enclosing_task_group(self) -> None:
        async def job() -> None:
            async with redmutex.aio.lock("a", cancel=True):
                await old_timeout()
                await lose("a")

        with self.assertRaises(Exception) as raised:
            asyncio.run(in_task_group(job))
        self.assertIsInstance(raised.exception.exceptions[0], redmutex.LockLost)


@unittest.skipUnless(HAS_TASK_GROUP, "counting cancellations requires Python 3.11")
class OwnCancellation(Case):
    def test_wins_in_any_turn_of_the_loop_around_the_loss(self) -> None:
        async def busy_work() -> None:
            task: Any = asyncio.current_task()

            def cancel_after(n_left: int) -> None:
                if n_left > 0:
                    task.get_loop().call_soon(cancel_after, n_left - 1)
                else:
                    task.cancel()

            redmutex.break_("a")
            redmutex.aio.client()._pool.current().tick()  # reads the loss, or else a later turn does
            task.get_loop().call_soon(cancel_after, n_turns)
            try:
                while True:
                    await asyncio.sleep(0)
            finally:
                for _ in range(10):
                    await asyncio.sleep(0)

        for n_turns in range(6):
            for earlier in EARLIER:
                with self.subTest(n_turns=n_turns, earlier=earlier):
                    self.assert_ends_with(asyncio.CancelledError, EARLIER[earlier], busy_work)

    def test_wins_if_it_is_pending_at_the_loss(self) -> None:
        async def busy_work() -> None:
            task: Any = asyncio.current_task()
            redmutex.break_("a")
            task.get_loop().call_soon(task.cancel)
            while not redmutex.aio.client()._pool.current().tick():
                pass
            await asyncio.sleep(0)

        for earlier in EARLIER:
            with self.subTest(earlier=earlier):
                self.assert_ends_with(asyncio.CancelledError, EARLIER[earlier], busy_work)
