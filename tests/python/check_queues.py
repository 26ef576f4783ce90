# SPDX-License-Identifier: MIT
"""Taking several slots at once, and inspecting and changing queues, from Python."""

import asyncio
import concurrent.futures
import os
import unittest
import unittest.mock

import world
from world import WAIT_S, until

import redmutex
import redmutex.aio


def setUpModule():
    sections = "[mutex *]\nurl = local:\n[mutex gpu]\nurl = local:\nslots = 4\n"
    os.environ["REDMUTEX_SOCKET"] = world.Daemon(sections).path


class Take(unittest.TestCase):
    def test_slots_are_granted_and_released_together(self):
        with redmutex.lock("gpu") as one, redmutex.lock("gpu", take=2) as two:
            self.assertEqual((one.slots, two.slots, two.slot), ((1,), (2, 3), 2))
            self.assertEqual([slot.take for slot in redmutex.info("gpu").places], [None, 2, 2])
            self.assertFalse(redmutex.lock("gpu", take=2).acquire(False))
        self.assertEqual(redmutex.info("gpu").taken, 0)

    def test_take_all_gets_every_slot(self):
        async def main():
            async with redmutex.aio.lock("gpu", take="all") as gpu, redmutex.aio.lock("a", take="all") as plain:
                return gpu.slots, plain.slots, plain.slot

        self.assertEqual(asyncio.run(main()), ((1, 2, 3, 4), (), None))

    def test_waiting_for_own_slots_is_a_deadlock(self):
        with redmutex.lock("gpu", take=3):
            for take in (2, "all"):
                self.assertRaises(redmutex.Deadlock, redmutex.acquire, "gpu", take=take, wait=WAIT_S)

    def test_impossible_requests_are_refused(self):
        self.assertRaises(redmutex.Unsupported, redmutex.acquire, "gpu", take=5)
        for options in ({"take": 0}, {"take": 65}, {"take": "2"}, {"take": 2, "shared": True}):
            self.assertRaises(redmutex.Invalid, redmutex.lock, "gpu", **options)


class Dequeue(unittest.TestCase):
    def test_waiter_is_cancelled(self):
        with concurrent.futures.ThreadPoolExecutor(1) as pool, redmutex.lock("gpu"):
            waiter = pool.submit(redmutex.acquire, "gpu", take="all", note="benchmark", wait=WAIT_S)
            self.assertEqual(until("the waiter", lambda: redmutex.queue("gpu"))[0].take, 4)
            self.assertEqual(redmutex.dequeue("gpu", 1).note, "benchmark")
            self.assertRaisesRegex(redmutex.Cancelled, f"pid {os.getpid()}", waiter.result, WAIT_S)

    def test_kept_position_is_removed(self):
        with redmutex.lock("a"):
            self.assertFalse(redmutex.lock("a", keep=600).acquire(False))
            self.assertGreater(asyncio.run(redmutex.aio.dequeue("a", 1)).away, 0)
            self.assertEqual(redmutex.queue("a"), [])
            self.assertRaises(redmutex.UnlockFail, redmutex.dequeue, "a", 1)


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
class AllHosts(unittest.TestCase):
    def new_host(self, redis):
        daemon = world.Daemon(f"[mutex *]\nurl = {redis.url}\nkey = lock:{{name}}\nannounce = yes\n")
        self.addCleanup(daemon.end)
        client = redmutex.Client(daemon.path)
        self.addCleanup(client.close)
        return client

    def test_holders_and_waiters_of_other_hosts_are_shown(self):
        redis = world.Redis()
        self.addCleanup(redis.end)
        holder, first, second = (self.new_host(redis) for _ in range(3))

        def notes():
            return [(waiter.note, waiter.place) for waiter in second.queue("a", all_hosts=True)]

        with concurrent.futures.ThreadPoolExecutor(2) as pool, holder.lock("a"):
            self.assertEqual([info.name for info in second.list() if info.locked], [])
            self.assertEqual([info.name for info in second.list(all_hosts=True) if info.locked], ["a"])
            pool.submit(lambda: first.acquire("a", note="first", wait=WAIT_S).release())
            until("the other host's waiter", lambda: notes() == [("first", None)])
            until("a clear lead", lambda: first.queue("a")[0].waited > 0.5)
            pool.submit(lambda: second.acquire("a", note="second", wait=WAIT_S).release())
            until("both waiters", lambda: notes() == [("first", None), ("second", 1)])
            self.assertEqual(len(second.queue("a")), 1)
            self.assertEqual(second.info("a").waiters_elsewhere, 1)


class Crowds(unittest.TestCase):
    """More waiters than the daemon admits on one connection."""

    def test_tasks_wait_in_order_and_other_names_still_work(self):
        served = []

        async def work(number):
            async with redmutex.aio.lock("crowd"):
                served.append(number)

        async def main():
            with redmutex.lock("crowd"):
                tasks = [asyncio.ensure_future(work(number)) for number in range(2000)]
                await asyncio.sleep(0)
                with self.assertRaises(redmutex.AlreadyLocked):
                    await redmutex.aio.acquire("crowd", wait=0.01)
                async with redmutex.aio.lock("other"):
                    for task in tasks[700:900]:  # some have been sent, and some have not
                        task.cancel()
            await asyncio.wait(tasks)

        asyncio.run(asyncio.wait_for(main(), WAIT_S))
        self.assertEqual(served, [*range(700), *range(900, 2000)])

    @unittest.mock.patch("redmutex._operations.waits.OPEN_MAX", 2)
    def test_threads_move_up_when_those_ahead_give_up(self):
        def wait(seconds):
            with client.lock("crowd", wait=seconds):
                pass

        with redmutex.Client() as client, concurrent.futures.ThreadPoolExecutor(8) as pool:
            with redmutex.lock("crowd"):
                impatient = [pool.submit(wait, 1) for _ in range(2)]
                until("two waiters", lambda: redmutex.info("crowd").waiters == 2 or impatient[0].done())
                patient = [pool.submit(wait, WAIT_S) for _ in range(6)]
                for waiter in impatient:
                    self.assertIsInstance(waiter.exception(WAIT_S), redmutex.AlreadyLocked)
                until("the next waiters", lambda: redmutex.info("crowd").waiters > 0)
            for waiter in patient:
                waiter.result(WAIT_S)
            self.assertEqual(client._pool.current().backlog, {})

    @unittest.mock.patch("redmutex._operations.waits.OPEN_MAX", 1)
    def test_wait_that_ends_in_the_client_reports_an_unreachable_store(self):
        async def main():
            async with redmutex.aio.Client(daemon.path) as client:
                ahead = asyncio.ensure_future(client.acquire("a"))
                await asyncio.sleep(0)
                errors = await asyncio.gather(
                    *(client.acquire("a", wait=0.01) for _ in range(2000)), return_exceptions=True
                )
                self.assertEqual(set(map(type, errors)), {redmutex.Unavailable})
                ahead.cancel()

        with world.Daemon("[mutex *]\nurl = unix:///nonexistent\ncommand_timeout_ms = 50\n") as daemon:
            asyncio.run(asyncio.wait_for(main(), WAIT_S))
