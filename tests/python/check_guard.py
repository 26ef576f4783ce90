# SPDX-License-Identifier: MIT
"""The object that redmutex.lock() returns: in a `with` block, with acquire() and release(), and nested."""

import asyncio
import concurrent.futures
import contextlib
import gc
import multiprocessing.pool
import os
import sys
import threading
import time
import unittest

import world
from world import WAIT_S, until

import redmutex
import redmutex.aio

SECTIONS = """
[mutex *]
url = local:
[mutex places]
url = local:
slots = 2
"""


class Base(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.daemon = world.Daemon(SECTIONS)
        os.environ["REDMUTEX_SOCKET"] = cls.daemon.path
        redmutex.client().connect()

    @classmethod
    def tearDownClass(cls):
        redmutex.client().close()
        cls.daemon.end()

    def setUp(self):
        self.other = redmutex.Client()
        self.addCleanup(self.other.close)

    def in_thread(self, body):
        """Call the function in a thread, and return its result or exception."""
        outcome = []

        def run():
            try:
                outcome.append(body())
            except redmutex.Error as error:
                outcome.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        thread.join(WAIT_S)
        return outcome[0]

    def run_async(self, main):
        asyncio.run(asyncio.wait_for(main, WAIT_S))


class Forms(Base):
    def test_acquire_and_release_work_like_threading_lock(self):
        lock = redmutex.lock("a")
        self.assertFalse(lock.locked())
        self.assertTrue(lock.acquire())
        self.assertTrue(lock.locked())
        self.assertTrue(self.other.exists("a"))
        lock.release()
        self.assertFalse(lock.locked())
        with self.assertRaisesRegex(redmutex.UnlockFail, "^cannot release 'a'"):
            lock.release()

    def test_acquire_with_blocking_or_timeout_returns_false(self):
        held = self.other.acquire("a")
        lock = redmutex.lock("a", wait=0)
        self.assertIs(lock.acquire(blocking=False), False)
        self.assertIs(lock.acquire(False), False)
        self.assertIs(lock.acquire(timeout=0.01), False)
        self.assertIs(lock.acquire(blocking=True), False)
        with self.assertRaisesRegex(redmutex.AlreadyLocked, "^lock 'a' is already held by this process"):
            lock.acquire()
        with self.assertRaises(ValueError):
            lock.acquire(blocking=False, timeout=1)
        held.release()
        self.assertTrue(lock.acquire(blocking=False))
        lock.release()

    def test_timeout_of_minus_one_waits_without_limit(self):
        held = self.other.acquire("a")
        lock = redmutex.lock("a", wait=0)

        def release_to_the_waiter():
            until("the waiter", lambda: self.other.info("a").waiters == 1)
            held.release()

        threading.Thread(target=release_to_the_waiter, daemon=True).start()
        self.assertTrue(lock.acquire(timeout=-1))
        lock.release()

    def test_the_result_of_acquire_can_be_released_instead(self):
        lock = redmutex.lock("a")
        for _ in range(3):
            lock.acquire().release()
        self.assertEqual(len(lock._grants), 1)
        with lock.acquire() as held:
            self.assertGreater(held.fence, 0)
        self.assertFalse(lock.locked())

    def test_thread_releases_first_what_it_acquired_itself(self):
        lock = redmutex.lock("places")
        mine = lock.acquire()
        theirs = self.in_thread(lock.acquire)
        lock.release()
        self.assertEqual((mine.held, theirs.held), (False, True))
        lock.release()
        self.assertFalse(theirs.held)
        with self.assertRaises(redmutex.UnlockFail):
            lock.release()

    def test_release_after_a_loss_leaves_the_next_holder_alone(self):
        lock = redmutex.lock("a")
        lost = lock.acquire()
        self.other.break_("a")
        self.assertTrue(lost.lost.wait(WAIT_S))
        held = self.in_thread(lock.acquire)
        with self.assertRaises(redmutex.LockLost):
            lock.release()
        self.assertTrue(held.check())
        held.release()

    def test_several_at_once(self):
        locks = redmutex.lock_all("a", "b")
        self.assertTrue(locks.acquire(timeout=WAIT_S))
        self.assertTrue(self.other.exists("a") and self.other.exists("b") and locks.locked())
        locks.release()
        self.assertFalse(locks.locked())

    def test_async_acquire_and_release(self):
        async def main():
            lock = redmutex.aio.lock("a")
            self.assertTrue(await lock.acquire())
            self.assertTrue(await lock.locked())
            self.assertIs(await redmutex.aio.lock("a").acquire(blocking=False), False)
            await asyncio.ensure_future(lock.release())
            self.assertFalse(await lock.locked())
            with self.assertRaises(redmutex.UnlockFail):
                await lock.release()

        self.run_async(main())


class ReleaseAfterFailure(Base):
    """release() in a `finally` clause also runs when acquire() has failed."""

    def test_thread_cannot_release_the_lock_of_another(self):
        lock = redmutex.lock("a", wait=0)

        def job(acquire):
            try:
                acquire()
            finally:
                lock.release()

        with lock as held:
            for acquire in (lambda: lock.acquire(timeout=0.01), lambda: lock.acquire(False), lock.acquire):
                self.assertIsInstance(self.in_thread(lambda: job(acquire)), redmutex.UnlockFail)
                self.assertTrue(held.held)

    def test_lock_that_changed_hands_after_the_failure_is_safe_too(self):
        lock = redmutex.lock("a")
        first = self.in_thread(lock.acquire)
        self.assertFalse(lock.acquire(timeout=0.01))
        first.release()
        second = self.in_thread(lock.acquire)
        self.assertRaises(redmutex.UnlockFail, lock.release)
        self.assertTrue(second.held)
        second.release()

    def test_task_cannot_release_the_lock_of_another(self):
        lock = redmutex.aio.lock("a")

        async def job():
            try:
                await lock.acquire(timeout=0.01)
            finally:
                await lock.release()

        async def main():
            async with lock as held:
                with self.assertRaises(redmutex.UnlockFail):
                    await asyncio.ensure_future(job())
                self.assertTrue(held.held)

        self.run_async(main())

    def test_holder_can_still_release_its_own_lock(self):
        lock = redmutex.lock("a")
        lock.acquire()
        self.assertFalse(lock.acquire(False))
        lock.release()
        self.assertFalse(lock.locked())

    def test_pool_thread_can_be_handed_a_lock_in_a_later_job(self):
        lock = redmutex.lock("a")
        lock.acquire()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.assertFalse(pool.submit(lambda: lock.acquire(False)).result(WAIT_S))
            pool.submit(lambda: lock.release()).result(WAIT_S)
        self.assertFalse(lock.locked())

    def test_jobs_of_a_pool_differ_although_they_share_a_wrapper(self):
        def wrapper(function, *args):
            return function(*args)

        lock = redmutex.lock("a", wait=0)
        with multiprocessing.pool.ThreadPool(1, sys.settrace, [None]) as pool:
            for _ in range(20):
                lock.acquire()
                self.assertFalse(pool.apply(wrapper, [lock.acquire, False]))
                pool.apply(wrapper, [lock.release])

    def test_failures_of_finished_threads_are_forgotten(self):
        lock = redmutex.lock("a")
        with lock:
            for _ in range(5):
                self.assertFalse(self.in_thread(lambda: lock.acquire(False)))
            until("the cleanup", lambda: gc.collect() >= 0 and not lock._failed)


class Decorators(Base):
    def test_each_generator_releases_its_own_slot(self):
        steps = redmutex.lock("places")(lambda: (yield))
        with contextlib.closing(steps()) as first, contextlib.closing(steps()) as second:
            next(first)
            next(second)
            first.close()
            with self.other.lock("places", wait=0) as lock:
                self.assertEqual(lock.slot, 1)

    def test_generator_holds_the_lock_until_it_has_ended(self):
        @redmutex.lock("a")
        def numbers():
            yield from (self.other.exists("a") for _ in range(2))

        self.assertEqual((list(numbers()), self.other.exists("a")), ([True, True], False))
        begun = numbers()
        next(begun)
        begun.close()
        self.assertFalse(self.other.exists("a"))

    def test_async_functions_and_generators(self):
        @redmutex.aio.lock("a")
        async def work():
            await asyncio.sleep(0)
            return self.other.exists("a")

        @redmutex.aio.lock("a")
        async def numbers():
            yield self.other.exists("a")
            yield self.other.exists("a")

        async def main():
            self.assertTrue(await work())
            self.assertEqual([one async for one in numbers()], [True, True])
            self.assertFalse(self.other.exists("a"))

        self.run_async(main())

    def test_async_generator_gets_what_is_sent_and_thrown(self):
        """A dependency of FastAPI rolls back in this way."""
        seen = []

        @redmutex.aio.lock("a")
        async def session():
            try:
                seen.append((yield))
                yield
            except KeyError:
                seen.append(await redmutex.aio.exists("a"))

        async def main():
            values = session()
            await values.asend(None)
            await values.asend("sent")
            with self.assertRaises(StopAsyncIteration):
                await values.athrow(KeyError())
            self.assertFalse(await redmutex.aio.exists("a"))

        asyncio.run(main())
        self.assertEqual(seen, ["sent", True])

    def test_wrong_kind_of_function_is_rejected_when_decorated(self):
        async def task():
            pass

        async def values():
            yield

        for lock, function in ((redmutex.lock, task), (redmutex.lock, values), (redmutex.aio.lock, lambda: 0)):
            with self.assertRaisesRegex(TypeError, "use @redmutex"):
                lock("a")(function)
        with self.assertRaisesRegex(redmutex.Invalid, "redmutex.aio"):
            redmutex.lock("a", on_lost=task)


class Cancelling(Base):
    async def block(self, ended, **options):
        async with redmutex.aio.lock("a", cancel=True, **options):
            try:
                await asyncio.sleep(WAIT_S)
            finally:
                ended.append(True)

    def test_loss_cancels_the_block_and_nothing_else(self):
        ended = []
        notified = []

        async def tell(lock):
            await asyncio.sleep(0)
            notified.append(lock.lost.reason)

        async def main():
            task = asyncio.ensure_future(self.block(ended, on_lost=tell))
            while not await redmutex.aio.exists("a"):
                await asyncio.sleep(0)
            self.other.break_("a")
            with self.assertRaises(redmutex.LockLost) as raised:
                await task
            self.assertIsInstance(raised.exception.__cause__, asyncio.CancelledError)
            while not notified:
                await asyncio.sleep(0)
            async with redmutex.aio.lock("a", cancel=True):
                pass
            await asyncio.sleep(0)

        self.run_async(main())
        self.assertEqual((ended, notified), ([True], ["broken"]))

    def test_other_cancellations_propagate(self):
        async def main():
            task = asyncio.ensure_future(self.block([]))
            while not await redmutex.aio.exists("a"):
                await asyncio.sleep(0)
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            self.assertFalse(await redmutex.aio.exists("a"))

        self.run_async(main())


class AsOthersUseIt(Base):
    def test_condition(self):
        condition = threading.Condition(redmutex.lock("a"))
        box = []

        def take():
            with condition:
                while not box:
                    condition.wait(WAIT_S)
                return box.pop()

        def put():
            with condition:
                box.append("it")
                condition.notify()

        putter = threading.Timer(0.05, put)
        putter.start()
        self.assertEqual(self.in_thread(take), "it")
        putter.join(WAIT_S)
        self.assertFalse(self.other.exists("a"))
        with self.assertRaises(RuntimeError):
            condition.notify()

    def test_exit_stack(self):
        with contextlib.ExitStack() as stack:
            locks = [stack.enter_context(redmutex.lock(name)) for name in "ab"]
            self.assertTrue(all(lock.held for lock in locks))
        self.assertFalse(self.other.exists("a") or self.other.exists("b"))

    def test_timeouts_work_like_threading_lock(self):
        lock = redmutex.lock("a")
        with lock:
            self.assertIs(lock.acquire(0), False)
            begun = time.monotonic()
            self.assertIs(lock.acquire(timeout=0.2), False)
            self.assertGreaterEqual(time.monotonic() - begun, 0.2)
        self.assertTrue(lock.acquire(timeout=threading.TIMEOUT_MAX))
        lock.release()
        for timeout, error in ((-100, ValueError), (1e100, OverflowError)):
            with self.assertRaises(error):
                lock.acquire(timeout=timeout)

    def test_repr_shows_the_acquiring_line(self):
        lock = redmutex.lock("a")
        self.assertEqual(repr(lock), "<redmutex.Guard a: not held>")
        line = sys._getframe().f_lineno + 1
        with lock as held:
            self.assertRegex(repr(lock), f"^<redmutex.Guard a: acquired at .*check_guard.py:{line}>$")
            self.assertRegex(repr(held), f"^<redmutex.Lock a fence=[0-9]+: acquired at .*check_guard.py:{line}>$")
        self.assertEqual(repr(held).partition(": ")[2], "not held>")


class Waiting(Base):
    def test_wait_returns_when_free_without_acquiring(self):
        held = self.other.acquire("a")
        self.assertFalse(redmutex.wait("a", timeout=0))
        self.assertFalse(redmutex.wait("a", timeout=0.01))
        free = []
        thread = threading.Thread(target=lambda: free.append(redmutex.wait("a")), daemon=True)
        thread.start()
        held.release()
        thread.join(WAIT_S)
        self.assertEqual(free, [True])
        self.assertFalse(self.other.exists("a"))
        with self.assertRaises(redmutex.Invalid):
            redmutex.wait("a", timeout=-1)

    def test_wait_inside_own_block_raises_deadlock(self):
        with redmutex.lock("a"):
            self.assertFalse(redmutex.wait("a", timeout=0))
            with self.assertRaisesRegex(redmutex.Deadlock, "check_guard.py:"):
                redmutex.wait("a")
        with redmutex.lock("places"):
            self.assertTrue(redmutex.wait("places"))

    def test_newest_waiter_displaces_the_one_before(self):
        held = self.other.acquire("a")
        outcomes = []

        def wait():
            try:
                redmutex.acquire("a", newest=True).release()
                outcomes.append("acquired")
            except redmutex.Superseded:
                outcomes.append("superseded")

        threads = [threading.Thread(target=wait, daemon=True) for _ in range(3)]
        for number, thread in enumerate(threads):
            thread.start()
            until("its turn", lambda: len(outcomes) == number and self.other.info("a").waiters == 1)
        held.release()
        for thread in threads:
            thread.join(WAIT_S)
        self.assertEqual(outcomes, ["superseded", "superseded", "acquired"])

    def test_async_wait(self):
        async def main():
            async with redmutex.aio.lock("a", newest=True):
                task = asyncio.ensure_future(redmutex.aio.wait("a", timeout=WAIT_S))
                await asyncio.sleep(0)
            self.assertTrue(await task)

        self.run_async(main())


class Nested(Base):
    def assert_deadlock(self, raised, name, line):
        self.assertIsInstance(raised.exception, redmutex.AlreadyLocked)
        self.assertIn(f"lock '{name}' ", str(raised.exception))
        self.assertIn(f"check_guard.py:{line}", str(raised.exception))

    def test_deadlock_names_the_acquiring_line(self):
        line = sys._getframe().f_lineno + 1
        with redmutex.lock("a"):
            for inner in (redmutex.lock("a"), self.other.lock("a", wait=3600), redmutex.lock_all("a", "b")):
                with self.assertRaises(redmutex.Deadlock) as raised:
                    with inner:
                        self.fail("it was acquired twice")
                self.assert_deadlock(raised, "a", line)
            self.assertIs(redmutex.lock("a").acquire(blocking=False), False)
            with self.assertRaises(redmutex.AlreadyLocked) as raised:
                redmutex.acquire("a", wait=0)
            self.assertNotIsInstance(raised.exception, redmutex.Deadlock)
            with redmutex.lock("b"):
                pass
        redmutex.acquire("a", wait=0).release()

    def test_recursive_decorated_function_raises_deadlock(self):
        @redmutex.lock("a")
        def work(again):
            if again:
                work(False)

        line = sys._getframe().f_lineno + 2
        with self.assertRaises(redmutex.Deadlock) as raised:
            work(True)
        self.assert_deadlock(raised, "a", line)

    def test_lock_that_another_thread_may_release_is_waited_for(self):
        held = redmutex.acquire("a")

        def release_to_the_waiter():
            until("the waiter", lambda: self.other.info("a").waiters == 1)
            held.release()

        threading.Thread(target=release_to_the_waiter, daemon=True).start()
        with redmutex.lock("a", wait=WAIT_S):
            pass

    def test_block_of_another_thread_is_waited_for(self):
        inside = threading.Event()
        leave = threading.Event()

        def hold():
            with redmutex.lock("a"):
                inside.set()
                leave.wait(WAIT_S)

        threading.Thread(target=hold, daemon=True).start()
        inside.wait(WAIT_S)
        self.assertIs(redmutex.lock("a").acquire(timeout=0.01), False)
        leave.set()
        with redmutex.lock("a", wait=WAIT_S):
            pass

    def test_slots_and_shared_locks_nest_while_there_is_room(self):
        with redmutex.lock("places"), redmutex.lock("places"):
            with self.assertRaises(redmutex.Deadlock):
                redmutex.acquire("places")
        with redmutex.lock("a", shared=True), redmutex.lock("a", shared=True):
            with self.assertRaises(redmutex.Deadlock):
                redmutex.acquire("a")

    def test_slot_that_somebody_else_holds_is_waited_for(self):
        held = self.other.acquire("places")
        with redmutex.lock("places"):
            self.assertIs(redmutex.lock("places").acquire(timeout=0.01), False)
            held.release()
            with redmutex.lock("places"):
                pass

    def test_same_name_at_another_daemon_is_another_lock(self):
        with world.Daemon(SECTIONS) as daemon, redmutex.Client(daemon.path) as client:
            with redmutex.lock("a"), client.lock("a"):
                pass

    def test_async_lock_inside_itself(self):
        async def main():
            line = sys._getframe().f_lineno + 1
            async with redmutex.aio.lock("a"):
                for inner in (redmutex.aio.acquire("a"), redmutex.aio.acquire_all("b", "a")):
                    with self.assertRaises(redmutex.Deadlock) as raised:
                        await inner
                    self.assert_deadlock(raised, "a", line)
                # A blocking client stops the event loop while it waits.
                with self.assertRaises(redmutex.Deadlock):
                    redmutex.acquire("a")
            with redmutex.lock("a"):
                with self.assertRaises(redmutex.Deadlock):
                    await redmutex.aio.acquire("a")

        self.run_async(main())

    def test_async_block_of_another_task_is_waited_for(self):
        async def main():
            async with redmutex.aio.lock("a"):
                task = asyncio.ensure_future(redmutex.aio.acquire("a"))
                while (await redmutex.aio.info("a")).waiters != 1:
                    await asyncio.sleep(0)
            await (await task).release()

        self.run_async(main())
