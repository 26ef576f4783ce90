# SPDX-License-Identifier: MIT
"""Uses the installed package on macOS or Windows. tests/python/check_memory.py covers memory:// in depth."""

import asyncio
import importlib.resources
import unittest

import redmutex
import redmutex.aio
import redmutex.testing


class Application(unittest.TestCase):
    def test_the_package_has_types(self) -> None:
        self.assertTrue(importlib.resources.files(redmutex).joinpath("py.typed").is_file())

    def test_a_real_lock_names_the_alternatives(self) -> None:
        for client in (redmutex.Client(), redmutex.Client("user"), redmutex.Client(url="redis://127.0.0.1")):
            with self.assertRaisesRegex(redmutex.Error, "memory://.*WSL"):
                client.acquire("a")

    def test_a_task_waits_for_another_holder(self) -> None:
        async def wait_for(other: redmutex.testing.OtherHolder) -> bool:
            asyncio.get_running_loop().call_later(0.05, other.release)
            async with redmutex.aio.lock("a", wait=60):
                return await redmutex.aio.exists("a")

        with redmutex.testing.broker() as locks:
            other = locks.hold("a")
            self.assertRaises(redmutex.AlreadyLocked, redmutex.acquire, "a", wait=0.01)
            self.assertTrue(asyncio.run(wait_for(other)))


unittest.main()
