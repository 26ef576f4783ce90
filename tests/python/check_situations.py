# SPDX-License-Identifier: MIT
"""Locks that move between callers, and daemons that stop or hang while locks are held.

| the lock is | by |
| --- | --- |
| acquired here, released there | threads, tasks, generators that move between threads, cells of a notebook |
| shared as one object | threads, tasks, forked and spawned processes |

| the daemon | a holder | a waiter, or another call |
| --- | --- | --- |
| is stopped | loses the lock, unless its block ends within a second | continues with the next daemon |
| hangs | loses the lock when the lease ends by its own clock | waits until its time limit |

A lock that a process owns outlives a stop, and is lost if its lease ends before the daemon is back. For restarts and
crashes, see check_resume.py.
"""

import asyncio
import concurrent.futures
import contextlib
import multiprocessing
import os
import random
import signal
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

import world
from world import SRCDIR, WAIT_S, until

import redmutex
import redmutex.aio

PACKAGE = os.path.join(SRCDIR, "client", "python")
SECTIONS = """
[mutex *]
url = local:
[mutex short]
url = {url}
key = short
expiration_in_seconds = 1
"""


def release_in_spawned_process(lock, answers):
    with lock as held:
        answers.put((held.name, redmutex.exists(held.name), lock.acquire(blocking=False)))


class Base(unittest.TestCase):
    url = "local:"

    @classmethod
    def setUpClass(cls):
        cls.daemon = world.Daemon(SECTIONS.format(url=cls.url))
        os.environ["REDMUTEX_SOCKET"] = cls.daemon.path
        redmutex.client().connect()

    @classmethod
    def tearDownClass(cls):
        redmutex.client().close()
        cls.daemon.end()

    def setUp(self):
        self.other = redmutex.Client()
        self.addCleanup(self.other.close)

    def run_async(self, main):
        asyncio.run(asyncio.wait_for(main, WAIT_S))

    def pool(self, threads):
        pool = concurrent.futures.ThreadPoolExecutor(threads)
        self.addCleanup(pool.shutdown)
        return pool

    def until_waiting(self, name, n=1):
        until("the waiter", lambda: self.other.info(name).waiters == n)


class Callers(Base):
    def test_block_of_a_generator_that_moves_between_threads(self):
        """FastAPI runs dependencies in this way."""
        shared = redmutex.lock("a")

        def dependency(lock):
            with lock as held:
                yield held

        for lock in (redmutex.lock("a"), shared, shared):
            request = dependency(lock)
            enters = self.pool(1)
            leaves = self.pool(1)
            held = enters.submit(next, request).result(WAIT_S)
            self.assertTrue(held.held)
            # The thread that began the block serves another request: that one waits, and gets the lock.
            second = dependency(lock)
            waiting = enters.submit(next, second)
            self.until_waiting("a")
            self.assertIsNone(leaves.submit(next, request, None).result(WAIT_S))
            self.assertTrue(waiting.result(WAIT_S).held)
            leaves.submit(second.close).result(WAIT_S)
            self.assertFalse(self.other.exists("a"))

    def test_lost_lock_releases_no_other(self):
        lock = redmutex.lock("a")

        def block():
            with lock as held:
                yield held

        first = block()
        second = block()
        lost = next(first)
        self.other.break_("a")
        held = next(second)
        self.assertEqual(lost.lost.reason, "broken")
        with self.assertRaises(redmutex.LockLost):
            next(first)
        self.assertTrue(held.held)
        second.close()
        self.assertFalse(self.other.exists("a"))

    def test_start_and_shutdown_hooks_are_tasks_of_their_own(self):
        async def main():
            lock = redmutex.aio.lock("a")
            await asyncio.ensure_future(lock.acquire())
            self.assertTrue(await redmutex.aio.exists("a"))
            await asyncio.ensure_future(lock.release())
            self.assertFalse(await redmutex.aio.exists("a"))

        self.run_async(main())

    def test_tasks_share_one_object(self):
        inside = []
        most = []

        async def main():
            lock = redmutex.aio.lock("a")

            async def work():
                async with lock:
                    inside.append(1)
                    most.append(len(inside))
                    await asyncio.sleep(0)
                    inside.pop()

            await asyncio.gather(*(work() for _ in range(20)))

        self.run_async(main())
        self.assertEqual(most, [1] * 20)

    def test_lock_whose_object_is_thrown_away_is_held(self):
        redmutex.Client().acquire("a")
        self.assertTrue(self.other.exists("a"))
        self.other.break_("a")

    def test_cells_of_a_notebook(self):
        """At a prompt nobody else can release a lock that was acquired there."""
        acquire = "import redmutex; lock = redmutex.lock('a'); lock.acquire()"
        cells = [
            acquire,
            acquire,
            "print(lock.acquire(timeout=0.01), lock)",
            "with redmutex.lock('a'): pass",
            "lock.release()",
            "print(lock.locked(), lock)",
        ]
        program = """
import code, sys
prompt = code.InteractiveInterpreter(globals())
sys.ps1 = ">>> "
for number, cell in enumerate(sys.argv[1:]):
    prompt.runsource(cell, f"cell-{number}", "exec")
"""
        done = subprocess.run(
            [sys.executable, "-c", program, *cells],
            env=dict(os.environ, PYTHONPATH=PACKAGE),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            timeout=WAIT_S,
        )
        self.assertEqual(done.stderr.count("Traceback"), 1, done.stderr)
        self.assertIn("Deadlock: lock 'a' is already held by this process (acquired at cell-0:1)", done.stderr)
        self.assertEqual(
            done.stdout, "False <redmutex.Guard a: acquired at cell-1:1>\nFalse <redmutex.Guard a: not held>\n"
        )

    def test_spawned_process_gets_a_lock_of_its_own(self):
        spawn = multiprocessing.get_context("spawn")
        answers = spawn.Queue()
        with redmutex.lock("b"):
            process = spawn.Process(target=release_in_spawned_process, args=(redmutex.lock("a"), answers))
            process.start()
            self.assertEqual(answers.get(timeout=WAIT_S), ("a", True, False))
            process.join(WAIT_S)
        self.assertFalse(self.other.exists("a"))

    def test_forks_beside_busy_threads_silence_no_callback(self):
        stop = threading.Event()
        notified = []

        def work(number):
            while not stop.is_set():
                with redmutex.lock(f"busy-{number}"):
                    pass

        workers = self.pool(3).map(work, range(3), timeout=WAIT_S)
        self.addCleanup(stop.set)
        for number in range(10):
            redmutex.acquire("a", on_lost=notified.append)
            pid = os.fork()
            if pid == 0:
                os._exit(0)
            os.waitpid(pid, 0)
            self.other.break_("a")
            until("the callback", lambda: len(notified) == number + 1)
        stop.set()
        self.assertEqual(list(workers), [None] * 3)

    def test_cancellation_at_the_end_of_a_block_releases_every_lock(self):
        async def work():
            async with redmutex.aio.lock_all("a", "b", "c"):
                asyncio.current_task().cancel()

        async def main():
            await asyncio.wait([asyncio.ensure_future(work())])
            for name in "abc":
                self.assertTrue(await redmutex.aio.wait(name))

        self.run_async(main())

    @unittest.skipIf(sys.version_info < (3, 10), "interrupting a `with` statement safely requires Python 3.10")
    @unittest.skipIf(sys.gettrace(), "this stalls under a tracer, as when coverage is measured")
    def test_interrupts_at_any_line_harm_no_other_thread(self):
        """KeyboardInterrupt, or a time limit of Celery, in the thread that reads for all."""
        client = redmutex.Client(timeout=WAIT_S)
        stop = threading.Event()
        armed = []
        self.addCleanup(client.close)

        def interrupt(*_):
            if armed:
                raise armed.pop()

        def work():
            while not stop.is_set():
                with client.lock("b"):
                    pass

        def ask_until_interrupted():
            armed.append(TimeoutError())
            signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-5, 1e-3))
            while armed:
                client.exists("a")

        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, interrupt))
        kept = client.acquire("a")
        worker = self.pool(1).submit(work)
        self.addCleanup(stop.set)
        for _ in range(500):
            with contextlib.suppress(TimeoutError):
                ask_until_interrupted()
        stop.set()
        worker.result(WAIT_S)
        self.assertGreater(kept.check(), 0)


class Restarts(Base):
    def restart(self, number=signal.SIGTERM):
        self.daemon.signal(number)
        self.daemon.wait()
        self.daemon.start()

    def test_waiters_and_other_calls_continue(self):
        for number in (signal.SIGTERM, signal.SIGKILL):
            with redmutex.Client() as client, redmutex.Client(reconnect=0) as holder:
                lock = holder.acquire("a")
                pool = self.pool(3)
                waiting = [pool.submit(client.acquire, "a"), pool.submit(client.wait, "a", WAIT_S)]
                self.until_waiting("a")

                async def main():
                    return (await redmutex.aio.acquire("a", wait=WAIT_S)).fence

                waiting.append(pool.submit(asyncio.run, main()))
                self.until_waiting("a", 2)
                self.restart(number)
                client.ping()
                self.assertTrue(lock.lost)
                self.assertRaises(redmutex.LockLost, lock.release)
                waiting[0].result(WAIT_S).release()
                self.assertGreater(waiting[2].result(WAIT_S), 0)
                self.assertTrue(waiting[1].result(WAIT_S))

    def test_block_ends_normally_at_a_shutdown(self):
        with redmutex.lock("a") as lock:
            self.daemon.signal(signal.SIGPWR)
            self.assertTrue(lock.lost.wait(WAIT_S))
        self.daemon.wait()
        self.daemon.start()

        async def main():
            async with redmutex.aio.lock("a") as lock:
                self.daemon.signal(signal.SIGPWR)
                await lock.lost.wait()

        self.run_async(main())
        self.daemon.wait()
        self.daemon.start()
        self.assertFalse(self.other.exists("a"))

    def test_new_event_loop_waits_for_the_next_daemon_too(self):
        pauses = []

        async def sleep(_, seconds):
            pauses.append(seconds)
            self.daemon.start()

        client = redmutex.aio.Client()
        self.run_async(client.ping())
        self.daemon.kill()
        with unittest.mock.patch("redmutex._connection.loop.LoopConnection.sleep", sleep):
            self.run_async(client.ping())
        self.assertEqual(len(pauses), 1)

    def test_lock_of_a_process_outlives_the_daemon(self):
        notified = threading.Event()
        with redmutex.Client() as client:
            broken = client.acquire("b", owner=os.getpid(), on_lost=lambda _: notified.set())
            with client.lock("a", owner=os.getpid()) as lock:
                self.restart(signal.SIGKILL)
                self.assertGreater(lock.check(), 0)
                self.other.break_("b")
                self.assertTrue(notified.wait(WAIT_S))
            self.assertFalse(broken.held or self.other.exists("a"))

    def test_lock_of_a_process_is_lost_if_the_daemon_stays_away(self):
        async def main():
            lock = await redmutex.aio.acquire("b", owner=os.getpid(), ttl=1)
            self.daemon.kill()
            await lock.lost.wait()

        with redmutex.Client() as client:
            lock = client.acquire("a", owner=os.getpid(), ttl=1)
            self.run_async(main())
            self.assertTrue(lock.lost.wait(WAIT_S))
        self.daemon.start()

    def test_release_that_finds_no_daemon_reaches_the_next_one(self):
        with redmutex.Client(reconnect=0.01) as client:
            lock = client.acquire("a", owner=os.getpid())
            self.daemon.kill()
            self.assertRaises(redmutex.ConnectFailed, lock.release)
            self.daemon.start()
            self.assertTrue(self.other.wait("a", WAIT_S))

    def test_try_does_not_wait_long_for_a_daemon_that_is_gone(self):
        with redmutex.Client() as client:
            client.ping()
            self.daemon.kill()
            begun = time.monotonic()
            with self.assertRaises(redmutex.ConnectFailed):
                client.acquire("a", wait=0)
            took = time.monotonic() - begun
            self.daemon.start()
            self.assertLess(took, 4)


class Hangs(Base):
    def setUp(self):
        super().setUp()
        self.client = redmutex.Client()
        self.addCleanup(self.client.close)
        self.addCleanup(self.daemon.signal, signal.SIGCONT)

    def test_holder_notices_expiry_by_its_own_clock(self):
        notified = threading.Event()
        locks = [
            self.client.acquire("a", ttl=1),
            self.client.acquire("b", ttl=1, renew=False),
            self.client.acquire("c", ttl=1, on_lost=lambda _: notified.set()),
        ]
        self.assertTrue(locks[0].held)
        self.daemon.signal(signal.SIGSTOP)
        self.assertTrue(notified.wait(WAIT_S))
        self.assertTrue(locks[0].lost.wait(WAIT_S))
        for lock in locks:
            self.assertFalse(lock.held)
            self.assertEqual(lock.lost.reason, "expired")
            with self.assertRaises(redmutex.LockLost):
                lock.check()
        self.assertIsNone(self.daemon.process.poll())

    def test_holder_without_callbacks_notices_expiry(self):
        lock = self.client.acquire("a", ttl=1)
        other = self.client.acquire("b", ttl=1)
        self.daemon.signal(signal.SIGSTOP)
        self.assertTrue(lock.lost.wait(WAIT_S))
        until("the end of the other", lambda: not other.held)
        with self.assertRaises(redmutex.LockLost):
            other.check()

    def test_task_notices_expiry_by_its_own_clock(self):
        notified = []

        async def main():
            async with redmutex.aio.Client() as client:
                with self.assertRaises(redmutex.LockLost):
                    async with client.lock("a", ttl=1, on_lost=notified.append, cancel=True) as lock:
                        self.daemon.signal(signal.SIGSTOP)
                        await asyncio.sleep(WAIT_S)
                self.assertEqual((notified, lock.held, lock.lost.reason), ([lock], False, "expired"))

        self.run_async(main())

    def test_late_release_of_a_timely_block_is_no_loss(self):
        with self.client.lock("a", ttl=1) as lock:
            self.daemon.signal(signal.SIGSTOP)
            threading.Timer(1.2, self.daemon.signal, [signal.SIGCONT]).start()
        self.assertFalse(lock.held or lock.lost)


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
class Leases(Base):
    """These need Redis: a renewed lock in the daemon's memory has a lease of weeks."""

    @classmethod
    def setUpClass(cls):
        redis = world.Redis()
        cls.addClassCleanup(redis.end)
        cls.url = redis.url
        super().setUpClass()

    def test_lock_lasts_as_long_as_its_block(self):
        with redmutex.lock("short") as lock:
            self.assertLessEqual(lock.left, 1)
            self.assertIs(self.other.lock("short").acquire(timeout=1.5), False)
            self.assertGreater(lock.check(), 0)

        async def main():
            async with redmutex.aio.lock("short") as lock:
                await asyncio.sleep(1.5)
                self.assertTrue(lock.held)
                self.assertFalse(self.other.lock("short").acquire(False))

        self.run_async(main())

    def test_lock_survives_a_pause_of_its_holder(self):
        lock = self.other.acquire("short")
        time.sleep(1.2)  # to the client, making no calls looks like being stopped
        self.assertTrue(lock.held)
        self.assertGreater(lock.check(), 0)
        lock.release()

    def test_lock_survives_a_blocked_event_loop(self):
        async def main():
            async with redmutex.aio.lock("short") as lock:
                time.sleep(1.2)
                self.assertGreater(await lock.check(), 0)

        self.run_async(main())

    def test_ttl_ends_the_lock(self):
        lock = redmutex.acquire("a", ttl=0.2)
        with self.other.lock("a"):
            self.assertEqual(lock.lost.reason, "expired")


class Loops(Base):
    def test_uvloop(self):
        program = """
import asyncio, uvloop, redmutex.aio
async def main():
    async with redmutex.aio.lock("a", cancel=True) as lock:
        assert lock.held and await redmutex.aio.exists("a")
        assert not await redmutex.aio.lock("a").acquire(timeout=0.01)
    await redmutex.aio.lock("a").acquire()
if hasattr(uvloop, "run"):  # since 0.18
    uvloop.run(main())
else:
    uvloop.install()
    asyncio.run(main())
"""
        python = world.python_with("uvloop")
        env = dict(os.environ, PYTHONPATH=PACKAGE)
        subprocess.run([python, "-X", "dev", "-W", "error", "-c", program], env=env, check=True, timeout=WAIT_S)
        until("the release", lambda: not self.other.exists("a"))
