# SPDX-License-Identifier: MIT
"""The Python package with a real daemon, which stores locks in memory or in a real Redis."""

import asyncio
import concurrent.futures
import multiprocessing
import os
import pickle
import re
import signal
import socket
import subprocess
import sys
import textwrap
import threading
import unittest
import unittest.mock

import world
from world import SRCDIR, WAIT_S, until

import redmutex
import redmutex.aio
from redmutex import _errors, _info, _options, _wire
from redmutex._operations import waits as _waits
from redmutex._protocol import lock_state as _lock_state, session as _session
from redmutex._transport import user as _user

SECTIONS = """
[defaults]
url = {url}
[mutex *]
key = python:{{name}}
[mutex slow]
key = python:slow
renew = yes
expiration_in_seconds = 2
[mutex leader]
key = python:leader
[mutex report]
key = python:report
[mutex plain]
key = python:plain
fence = no
[mutex places]
key = python:places
slots = 2
[mutex impatient]
key = python:impatient
command_timeout_ms = 1000
[mutex hourly]
key = python:hourly
hold_seconds = 60
"""


def in_child(body):
    """Call the function in a forked child, and return whether it raised no exception."""
    pid = os.fork()
    if pid == 0:
        status = 1
        try:
            body()
            status = 0
        except BaseException as error:
            print(f"in the child: {type(error).__name__}: {error}", file=sys.stderr, flush=True)
        os._exit(status)
    return os.waitpid(pid, 0)[1] == 0


def in_thread(body):
    """Return a future, so that result() reports a hang or an exception. A hanging thread does not delay the exit."""
    future = concurrent.futures.Future()

    def run():
        try:
            future.set_result(body())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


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
        self.client = redmutex.Client()
        self.other = redmutex.Client()
        self.addCleanup(self.client.close)
        self.addCleanup(self.other.close)

    def restart(self):
        self.daemon.kill()
        self.daemon.start()

    def waiters(self, name):
        return self.other.info(name).waiters


class WithLocks(Base):
    """Everything about locks, in the daemon's memory. A subclass runs the same tests with Redis."""

    def test_with_block_holds_the_lock_and_releases_it(self):
        with redmutex.lock("a") as lock:
            self.assertTrue(lock.held and self.other.exists("a"))
            self.assertGreater(lock.left, 3000)
            self.assertGreater(lock.fence, 0)
            self.assertRegex(lock.token, r"^[A-Za-z0-9+/]{43}=$")
            self.assertNotIn(lock.token, repr(lock))
            self.assertIsNone(lock.slot)
            self.assertGreater(lock.check(), 3000)
        self.assertFalse(self.other.exists("a"))
        with self.assertRaises(redmutex.UnlockFail):
            lock.release()

    def test_time_left_can_be_used_as_a_timeout(self):
        with redmutex.lock("a") as lock:
            self.assertEqual(subprocess.run(["echo"], capture_output=True, timeout=lock.check()).stdout, b"\n")

    def test_fences_grow(self):
        fences = []
        for _ in range(5):
            with self.client.lock("a") as lock:
                fences.append(lock.fence)
        self.assertEqual(fences, sorted(set(fences)))

    def test_fence_is_none_when_fences_are_off(self):
        with self.client.lock("plain") as lock:
            self.assertIsNone(lock.fence)

    def test_try_is_refused_while_another_holds_it(self):
        with self.client.lock("a"):
            with self.assertRaises(redmutex.AlreadyLocked):
                self.other.acquire("a", wait=0)
            with self.assertRaises(redmutex.AlreadyLocked):
                self.other.acquire("a", wait=0.05)

    def test_waiters_are_served_in_their_order(self):
        served = []
        lock = self.client.acquire("a")
        threads = []
        for number in range(3):
            threads.append(in_thread(lambda n=number: self.queue_up("a", n, served)))
            until("a waiter", lambda: self.waiters("a") == number + 1)
        lock.release()
        for thread in threads:
            thread.result(WAIT_S)
        self.assertEqual(served, [0, 1, 2])

    def queue_up(self, name, number, served):
        with self.client.lock(name, wait=WAIT_S):
            served.append(number)

    def test_exception_in_block_releases_and_propagates(self):
        with self.assertRaises(KeyError):
            with self.client.lock("a"):
                raise KeyError("mine")
        self.assertFalse(self.client.exists("a"))

    def test_decorator_acquires_for_each_call(self):
        @redmutex.lock("a", wait=0)
        def inside(more):
            if more:
                with self.assertRaises(redmutex.AlreadyLocked):
                    inside(False)
            return self.other.exists("a")

        self.assertTrue(inside(True))
        self.assertTrue(inside(False))
        self.assertFalse(self.other.exists("a"))

    def test_guard_serves_several_threads_at_once(self):
        guard = self.client.lock("a", wait=WAIT_S)
        inside = []
        most = []

        def work():
            for _ in range(20):
                with guard as lock:
                    inside.append(lock)
                    most.append(len(inside))
                    inside.remove(lock)

        threads = [in_thread(work) for _ in range(4)]
        for thread in threads:
            thread.result(WAIT_S)
        self.assertEqual((len(most), max(most)), (80, 1))

    def test_extend_sets_a_new_lease(self):
        with self.client.lock("a", ttl=20) as lock:
            self.assertLess(lock.left, 20)
            self.assertGreater(lock.extend(60), 50)
            self.assertGreater(lock.left, 50)
            self.assertGreater(self.other.extend("a", lock.token, 90), 80)

    def test_release_by_token_over_another_connection(self):
        lock = self.client.acquire("a", owner="none", ttl=30)
        self.other.release("a", lock.token)
        self.assertFalse(self.client.exists("a"))
        with self.assertRaises(redmutex.UnlockFail):
            self.other.release("a", lock.token)

    def test_info_describes_the_holder(self):
        with self.client.lock("a", note="nächtlich, 100 %", owner=os.getpid(), ttl=50):
            info = self.other.info("a")
        self.assertTrue(info.locked)
        self.assertEqual((info.holder, info.pid, info.uid), ("here", os.getpid(), os.getuid()))
        self.assertEqual((info.note, info.owner), ("nächtlich, 100 %", f"pid:{os.getpid()}"))
        self.assertLess(info.ttl, 50)
        self.assertIs(self.other.info("a").locked, False)

    def test_list_shows_what_is_in_use_and_families(self):
        with self.client.lock("order-1"):
            found = {info.name: info for info in self.other.list()}
            self.assertTrue(found["order-1"].locked)
            self.assertTrue(found["*"].family)
            self.assertEqual([info.name for info in self.other.list("lea*")], ["leader"])

    def test_stats_are_numbers(self):
        stats = self.client.stats()
        self.assertGreater(len(stats), 10)
        self.assertTrue(all(isinstance(value, float) for value in stats.values()))

    def test_hold_keeps_others_out_after_the_release(self):
        self.client.acquire("a", hold=60).release()
        with self.assertRaises(redmutex.AlreadyLocked):
            self.other.acquire("a", wait=0)
        self.assertGreater(self.other.info("a").resting, 30)
        self.other.break_("a")
        self.client.acquire("a", hold=60).release(rest=False)
        self.other.acquire("a", wait=0).release()

    def test_each_holder_gets_its_own_slot(self):
        with self.client.lock("places", wait=0) as one, self.other.lock("places", wait=0) as two:
            self.assertEqual({one.slot, two.slot}, {1, 2})
            with self.assertRaises(redmutex.AlreadyLocked):
                self.other.acquire("places", wait=0)
            info = self.client.info("places")
            self.assertEqual((info.slots, info.taken, [i.slot for i in info.places]), (2, 2, [1, 2]))

    def test_shared_locks_exclude_only_exclusive_ones(self):
        with self.client.lock("a", shared=True, wait=0) as one:
            with self.other.lock("a", shared=True, wait=0) as two:
                self.assertTrue(one.shared and two.shared and one.check() and two.check())
                self.assertEqual(self.client.info("a").holders, 2)
                with self.assertRaises(redmutex.AlreadyLocked):
                    self.client.acquire("a", wait=0)
        self.client.acquire("a", wait=0).release()

    def test_lock_all_sorts_its_names(self):
        with self.client.lock_all("b", "a", "C") as locks:
            self.assertEqual([lock.name for lock in locks], ["C", "a", "b"])
            self.assertEqual(locks["b"].fence, locks.fences["b"])
            self.assertGreater(locks.check(), 3000)
            self.assertGreater(locks.extend(60), 50)
            self.assertTrue(self.other.exists("C"))
        for name in "abC":
            self.assertFalse(self.other.exists(name))

    def test_lock_all_keeps_nothing_when_one_lock_is_busy(self):
        with self.other.lock("b"):
            with self.assertRaises(redmutex.AlreadyLocked):
                self.client.acquire_all("a", "b", "c", wait=0.2)
            self.assertFalse(self.client.exists("a"))
            self.assertFalse(self.client.exists("c"))

    def test_failed_lock_all_starts_no_cooldown(self):
        with self.other.lock("leader"):
            with self.assertRaises(redmutex.AlreadyLocked):
                self.client.acquire_all("hourly", "leader", wait=0)
        self.assertFalse(self.client.exists("hourly"))

    def test_losing_one_of_several_locks_raises(self):
        lost = []
        with self.assertRaises(redmutex.LockLost) as raised:
            with self.client.lock_all("a", "b", on_lost=lost.append) as locks:
                self.other.break_("b")
                self.assertTrue(locks.lost.wait(WAIT_S))
                with self.assertRaises(redmutex.LockLost):
                    locks.check()
        self.assertEqual(raised.exception.name, "b")
        until("the callback", lambda: [lock.name for lock in lost] == ["b"])
        self.assertFalse(self.other.exists("a"))

    def test_broken_lock_is_lost_at_once(self):
        notified = []
        with self.assertRaises(redmutex.LockLost) as raised:
            with self.client.lock("a", on_lost=notified.append) as lock:
                self.other.break_("a")
                self.assertTrue(lock.lost.wait(WAIT_S))
                self.assertEqual(lock.lost.reason, "broken")
                until("the callback", lambda: notified == [lock])
                for use in (lock.check, lock.extend, lock.release):
                    with self.assertRaises(redmutex.LockLost):
                        use()
                self.assertEqual(lock.left, 0)
        self.assertEqual(raised.exception.reason, "broken")
        self.assertIsInstance(raised.exception, redmutex.UnlockFail)

    def test_exception_in_block_takes_precedence_over_the_loss(self):
        with self.assertRaises(KeyError):
            with self.client.lock("a") as lock:
                self.other.break_("a")
                lock.lost.wait(WAIT_S)
                raise KeyError("mine")

    def test_expiry_calls_on_expiring_and_then_on_lost(self):
        notified = []
        lock = self.client.acquire(
            "a",
            ttl=6,
            renew=False,
            on_expiring=lambda lock, left: notified.append(left),
            on_lost=notified.append,
        )
        self.assertTrue(lock.lost.wait(WAIT_S))
        self.assertEqual(lock.lost.reason, "expired")
        until("both callbacks", lambda: len(notified) == 2)
        self.assertTrue(0 < notified[0] < 6 and notified[1] is lock)

    def test_callback_may_call_the_client(self):
        left = []
        with self.client.lock(
            "a", ttl=6, renew=False, on_expiring=lambda lock, _: left.append(lock.extend(60))
        ) as lock:
            until("the extension", lambda: left)
            self.assertGreater(lock.left, 50)
            self.assertFalse(lock.lost)

    def test_callbacks_share_one_thread_that_exits_when_idle(self):
        threads = []
        with unittest.mock.patch("redmutex._connection.threads.WATCHER_IDLE", WAIT_S):
            for number in range(5):
                self.client.acquire("a", on_lost=self.fail).release()
                self.client.acquire("a", on_lost=lambda _: threads.append(threading.current_thread()))
                self.other.break_("a")
                until("the callback", lambda: len(threads) > number)
        self.assertEqual(len(set(threads)), 1)
        self.client.acquire("a", on_lost=self.fail).release()
        until("the end of the thread", lambda: not threads[0].is_alive())

    def test_callback_that_raises_stops_no_other(self):
        hooked = []
        notified = []
        hook = threading.excepthook
        threading.excepthook = hooked.append
        self.addCleanup(setattr, threading, "excepthook", hook)
        self.client.acquire("a", on_lost=lambda _: 1 / 0)
        self.client.acquire("b", on_lost=notified.append)
        self.other.break_("a")
        self.other.break_("b")
        until("the second callback", lambda: notified)
        self.assertIs(hooked[0].exc_type, ZeroDivisionError)

    def test_exit_in_a_callback_is_reported_and_stops_no_other(self):
        notified = []
        self.client.acquire("a", on_lost=lambda _: sys.exit(1))
        self.client.acquire("b", on_lost=notified.append)
        with self.assertLogs("redmutex", "ERROR") as logs:
            self.other.break_("a")
            self.other.break_("b")
            until("the second callback", lambda: notified)
        self.assertIn("hint: use os._exit(", logs.output[0])

    def test_owner_none_outlives_the_connection(self):
        lock = self.client.acquire("a", owner="none", ttl=30)
        self.client.close()
        self.assertTrue(self.other.exists("a"))
        self.other.release("a", lock.token)

    def test_owner_pid_ends_with_its_process(self):
        process = subprocess.Popen(["sleep", "60"])
        try:
            self.client.acquire("a", owner=process.pid)
            self.client.close()
            self.assertTrue(self.other.exists("a"))
        finally:
            process.kill()
            process.wait()
        until("the release", lambda: not self.other.exists("a"))

    def test_close_releases_without_calling_on_lost(self):
        notified = []
        lock = self.client.acquire("a", on_lost=notified.append)
        self.client.close()
        until("the release", lambda: not self.other.exists("a"))
        with self.assertRaises(redmutex.Closed):
            lock.check()
        with self.assertRaises(redmutex.Closed):
            self.client.ping()
        self.assertEqual(notified, [])
        self.client.connect()
        self.client.ping()

    def test_client_that_is_dropped_closes_its_connection(self):
        client = redmutex.Client()
        client.ping()
        sock = client._pool.current().transport.sock
        del client
        self.assertEqual(sock.fileno(), -1)

    # ---- threads

    def test_threads_share_a_connection_without_waiting_for_each_other(self):
        with self.other.lock("a"):
            waiting = in_thread(lambda: self.client.acquire("a", wait=WAIT_S).release())
            until("the waiter", lambda: self.waiters("a") == 1)
            for _ in range(50):
                self.client.ping()
        waiting.result(WAIT_S)

    def test_many_threads_never_hold_it_together(self):
        inside = []
        most = []
        fences = []

        def work():
            for _ in range(25):
                with self.client.lock("a", wait=WAIT_S) as lock:
                    inside.append(1)
                    most.append(len(inside))
                    fences.append(lock.fence)
                    inside.pop()

        threads = [in_thread(work) for _ in range(8)]
        for thread in threads:
            thread.result(WAIT_S)
        self.assertEqual((len(most), max(most)), (200, 1))
        self.assertEqual(fences, sorted(set(fences)))

    def test_wait_that_is_interrupted_leaves_no_lock_and_no_waiter(self):
        class Interrupted(BaseException):
            pass

        def interrupt(*_):
            raise Interrupted

        before = signal.signal(signal.SIGUSR1, interrupt)
        self.addCleanup(signal.signal, signal.SIGUSR1, before)
        lock = self.other.acquire("a")

        def when_it_waits():
            until("the waiter", lambda: self.waiters("a") == 1)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        in_thread(when_it_waits)
        with self.assertRaises(Interrupted):
            self.client.acquire("a")
        until("the end of the wait", lambda: self.waiters("a") == 0)
        lock.release()
        self.assertFalse(self.client.exists("a"))

    def test_abandoned_grant_is_released(self):
        """The program makes no further call."""
        self.client.ping()
        self.client.timeout = 0.01
        self.daemon.signal(signal.SIGSTOP)
        try:
            with self.assertRaises(redmutex.TimedOut):
                self.client.acquire("a", wait=0)
        finally:
            self.daemon.signal(signal.SIGCONT)
        until("the answer", lambda: not self.client._pool.current().session.abandoned)
        until("the release", lambda: not self.other.exists("a"))

    def test_hanging_daemon_raises_timed_out(self):
        client = redmutex.Client()
        client.ping()
        client.timeout = 0.1
        self.daemon.signal(signal.SIGSTOP)
        try:
            with self.assertRaises(redmutex.TimedOut) as raised:
                client.ping()
            self.assertIsInstance(raised.exception, TimeoutError)
        finally:
            self.daemon.signal(signal.SIGCONT)
        client.close()

    # ---- fork

    def test_child_holds_nothing_and_harms_nothing(self):
        with self.client.lock("a") as lock:

            def child():
                for use in (lock.check, lock.extend, lock.release):
                    with self.assertRaises(redmutex.Forked):
                        use()
                with self.assertRaises(redmutex.AlreadyLocked):
                    self.client.acquire("a", wait=0)
                with self.client.lock("b"):
                    self.assertTrue(self.client.exists("b"))

            self.assertTrue(in_child(child))
            self.assertGreater(lock.check(), 3000)
            self.client.ping()
            self.assertTrue(self.other.exists("a"))

    def test_child_that_leaves_its_parents_block_releases_nothing(self):
        pid = 1
        status = 1
        try:
            with self.client.lock("a"):
                pid = os.fork()
                if pid > 0:
                    self.assertEqual(os.waitpid(pid, 0)[1], 0)
                    self.assertTrue(self.other.exists("a"))
            if pid == 0:
                self.client.close()
                status = 0
        finally:
            if pid == 0:
                os._exit(status)
        self.assertFalse(self.other.exists("a"))

    def test_child_that_lives_on_does_not_keep_the_lock(self):
        """The child closes its copy of the socket, so the connection ends with the parent."""
        program = (
            "import os, sys, time, redmutex\n"
            "redmutex.acquire('a')\n"
            "if os.fork() == 0:\n"
            "    os.close(1)\n"
            "    time.sleep(600)\n"
            "print('held', flush=True)\n"
            "sys.stdin.readline()\n"
            "os._exit(0)\n"
        )
        process = subprocess.Popen(
            [sys.executable, "-c", program],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=self.environment(),
            start_new_session=True,
            text=True,
        )
        try:
            self.assertEqual(process.stdout.readline(), "held\n")
            self.assertTrue(self.other.exists("a"))
            process.stdin.write("\n")
            process.stdin.flush()
            process.wait(WAIT_S)
            until("the release", lambda: not self.other.exists("a"))
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            process.stdin.close()
            process.stdout.close()

    def test_fork_while_threads_use_the_client(self):
        stop = threading.Event()

        def work():
            while not stop.is_set():
                with self.client.lock("a", wait=WAIT_S):
                    pass

        threads = [in_thread(work) for _ in range(3)]
        for _ in range(10):
            self.assertTrue(in_child(lambda: self.client.acquire("b", wait=WAIT_S).release()))
        stop.set()
        for thread in threads:
            thread.result(WAIT_S)

    def test_pool_of_forked_workers(self):
        self.client.ping()
        with multiprocessing.get_context("fork").Pool(3) as pool:
            numbers = pool.map(held_by_worker, ["a"] * 12)
            # Let the workers exit. They inherit our Python handler for SIGTERM, which an idle worker never runs.
            pool.close()
            pool.join()
        self.assertEqual(numbers, [1] * 12)

    def test_descriptors_do_not_pass_exec(self):
        self.client.ping()
        fd = self.client._pool.current().transport.sock.fileno()
        self.assertFalse(os.get_inheritable(fd))

    def environment(self):
        return dict(os.environ, PYTHONPATH=os.path.join(SRCDIR, "client", "python"))

    # ---- asyncio

    def run_async(self, main):
        asyncio.run(asyncio.wait_for(main, WAIT_S))

    def test_async_with_block_holds_the_lock_and_releases_it(self):
        async def main():
            async with redmutex.aio.lock("a", ttl=20) as lock:
                self.assertTrue(await redmutex.aio.exists("a"))
                self.assertLess(await lock.check(), 20)
                self.assertGreater(await lock.extend(60), 50)
                with self.assertRaises(redmutex.AlreadyLocked):
                    async with redmutex.aio.lock("a", wait=0):
                        pass
                info = await redmutex.aio.info("a")
                self.assertEqual(info.fence, lock.fence)
            self.assertFalse(await redmutex.aio.exists("a"))
            self.assertGreater(len(await redmutex.aio.stats()), 10)
            self.assertIn("leader", [info.name for info in await redmutex.aio.list()])

        self.run_async(main())

    def test_async_tasks_never_hold_it_together(self):
        inside = []
        most = []

        async def work():
            for _ in range(10):
                async with redmutex.aio.lock("a", wait=WAIT_S):
                    inside.append(1)
                    most.append(len(inside))
                    await asyncio.sleep(0)
                    inside.pop()

        async def main():
            await asyncio.gather(*(work() for _ in range(8)))

        self.run_async(main())
        self.assertEqual((len(most), max(most)), (80, 1))

    def test_async_loss_wakes_and_raises(self):
        notified = []

        async def main():
            with self.assertRaises(redmutex.LockLost):
                async with redmutex.aio.lock("a", on_lost=notified.append) as lock:
                    self.other.break_("a")
                    await lock.lost.wait()
                    with self.assertRaises(redmutex.LockLost):
                        await lock.check()
            self.assertEqual((lock.lost.reason, notified), ("broken", [lock]))

        self.run_async(main())

    def test_async_wait_that_is_cancelled_leaves_no_waiter(self):
        async def main():
            with self.other.lock("a"):
                task = asyncio.ensure_future(redmutex.aio.lock("a").acquire())
                while (await redmutex.aio.info("a")).waiters != 1:
                    await asyncio.sleep(0)
                task.cancel()
                with self.assertRaises(asyncio.CancelledError):
                    await task
                while (await redmutex.aio.info("a")).waiters != 0:
                    await asyncio.sleep(0)
            self.assertFalse(await redmutex.aio.exists("a"))

        self.run_async(main())

    def test_async_several_names(self):
        async def main():
            async with redmutex.aio.lock_all("b", "a") as locks:
                self.assertEqual([lock.name for lock in locks], ["a", "b"])
                self.assertGreater(await locks.extend(60), 50)
                self.assertGreater(await locks.check(), 50)
                with self.assertRaises(redmutex.AlreadyLocked):
                    await redmutex.aio.lock_all("B", "b", wait=0).acquire()
                self.assertFalse(await redmutex.aio.exists("B"))
            self.assertFalse(await redmutex.aio.exists("a"))

        self.run_async(main())

    def test_async_hold_slots_and_shared(self):
        async def main():
            async with redmutex.aio.Client() as client:
                await (await client.acquire("a", hold=60)).release()
                self.assertGreater((await client.info("a")).resting, 30)
                await client.break_("a")
                async with client.lock("places") as one, client.lock("places") as two:
                    self.assertEqual({one.slot, two.slot}, {1, 2})
                async with client.lock("a", shared=True), client.lock("a", shared=True):
                    with self.assertRaises(redmutex.AlreadyLocked):
                        await client.acquire("a", wait=0)

        self.run_async(main())

    def test_async_loops_that_ended_are_forgotten(self):
        for _ in range(5):
            self.run_async(redmutex.aio.ping())
        self.assertLessEqual(len(redmutex.aio.client()._pool.connections), 1)

    def test_async_end_of_the_loop_closes_the_connection(self):
        held = []

        async def main():
            held.append(await redmutex.aio.lock("a").acquire())

        self.run_async(main())
        until("the release", lambda: not self.other.exists("a"))
        self.assertEqual(held[0]._states[0].connection.transport.sock.fileno(), -1)

    def test_async_reconnects(self):
        async def main():
            async with redmutex.aio.Client(reconnect=WAIT_S) as client:
                await client.ping()
                self.restart()
                async with client.lock("a", wait=WAIT_S) as lock:
                    self.assertTrue(lock.held)

        self.run_async(main())

    def test_async_client_of_the_parent_is_left_alone_by_a_child(self):
        async def main():
            async with redmutex.aio.lock("a") as lock:
                self.assertTrue(in_child(lambda: self.assertRaises(redmutex.Forked, lock._states[0].raise_if_gone)))
                self.assertGreater(await lock.extend(60), 50)

        self.run_async(main())

    # ---- the daemon exits

    def test_without_reconnect_a_disconnect_loses_the_locks(self):
        notified = []
        client = redmutex.Client(reconnect=0)
        lock = client.acquire("a", on_lost=notified.append)
        self.restart()
        self.assertTrue(lock.lost.wait(WAIT_S))
        self.assertEqual(lock.lost.reason, "disconnected")
        with self.assertRaises(redmutex.LockLost):
            lock.release()
        with self.assertRaises(redmutex.Closed):
            client.ping()
        until("the callback", lambda: notified == [lock])
        client.connect()
        client.ping()
        until("the end of the margin", lambda: not client.exists("a"))
        client.close()

    def test_call_connects_again(self):
        client = redmutex.Client(reconnect=WAIT_S)
        client.ping()
        self.daemon.kill()
        answered = []
        thread = in_thread(lambda: answered.append(client.ping()))
        self.daemon.start()
        thread.result(WAIT_S)
        self.assertEqual(answered, [None])
        client.close()

    def test_lock_is_bound_to_a_process_despite_a_lost_connection(self):
        connection = self.client._pool.current()

        def open_and_lose(*arguments):
            del connection.open
            connection.open(*arguments)
            connection.end(redmutex.Closed())

        connection.open = open_and_lose
        with self.client.lock("a", owner=os.getpid()) as lock:
            self.assertTrue(lock.held)

    def test_shutdown_of_the_host_is_reported(self):
        lock = self.client.acquire("a")
        self.daemon.signal(signal.SIGPWR)
        self.assertTrue(lock.lost.wait(WAIT_S))
        self.assertEqual(lock.lost.reason, "shutdown")
        lock.release()
        self.daemon.wait()
        self.daemon.start()

    def test_upgrade_is_not_noticed(self):
        with self.client.lock("a") as lock:
            upgrades = self.client.stats()["redmutexd_upgrades_total"]
            self.daemon.signal(signal.SIGUSR2)
            until("the upgrade", lambda: self.client.stats()["redmutexd_upgrades_total"] > upgrades)
            self.assertEqual(self.client._pool.current().session.n_ended, 0)
            self.assertGreater(lock.extend(60), 50)
            self.assertFalse(lock.lost)


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
class WithLocksInRedis(WithLocks):
    @classmethod
    def setUpClass(cls):
        cls.redis = world.Redis()
        cls.url = cls.redis.url
        super().setUpClass()

    @classmethod
    def tearDownClass(cls):
        super().tearDownClass()
        cls.redis.end()

    def test_renewed_lock_outlasts_its_first_lease(self):
        with self.client.lock("slow") as lock:
            first = lock._states[0].until_ns
            until("the end of its first lease", lambda: lock.check() > 0 and _session.now_ns() > first)
            self.assertGreater(lock.check(), 0)
            self.assertFalse(lock.lost)

    def test_lock_that_is_deleted_in_redis_is_lost(self):
        lock = self.client.acquire("a", ttl=6, renew=True)
        self.redis.ask("DEL", "python:a")
        self.assertTrue(lock.lost.wait(WAIT_S))
        self.assertEqual(lock.lost.reason, "replaced")

    def test_store_that_is_gone_is_unavailable(self):
        self.redis.signal(signal.SIGSTOP)
        try:
            with self.assertRaises(redmutex.Unavailable):
                self.client.acquire("impatient", wait=0)
            self.assertIsNone(self.client.info("impatient").locked)
        finally:
            self.redis.signal(signal.SIGCONT)

    def test_block_ends_normally_when_the_store_is_down(self):
        with self.client.lock("impatient"):
            self.redis.signal(signal.SIGSTOP)
        self.redis.signal(signal.SIGCONT)
        until("the release", lambda: self.redis.ask("GET", "python:impatient") is None)


def new_lock(call):
    options = _options.LockOptions("a")
    is_bound = "owner" not in call.options
    return _lock_state.LockState(unittest.mock.Mock(), None, options, call.reply, call.sent_ns, is_bound)


class Alone(unittest.TestCase):
    """Tests without a daemon."""

    def test_each_code_of_the_protocol_has_a_class(self):
        with open(os.path.join(SRCDIR, "proto", "errors.def"), encoding="utf-8") as file:
            rows = re.findall(r'^ERROR\(\w+, "(\w+)", "[^"]+", (\d+)\)', file.read(), re.MULTILINE)
        self.assertGreaterEqual(len(rows), 14)
        for code, status in rows:
            self.assertEqual(_errors.BY_CODE[code].exit_status, int(status))
            self.assertEqual(_errors.from_code(code, "").code, code)
        for code, cls in _errors.BY_CODE.items():
            self.assertEqual(cls.__name__, code.title().replace("_", ""))
            self.assertIs(getattr(redmutex, cls.__name__), cls)
        self.assertIs(type(_errors.from_code("of_tomorrow", "x")), redmutex.Internal)

    def test_each_code_of_the_library_has_a_class(self):
        with open(os.path.join(SRCDIR, "client", "lib", "errors.def"), encoding="utf-8") as file:
            names = set(re.findall(r'^ERROR\(\w+, "(\w+)"', file.read(), re.MULTILINE))
        ours = {cls.code for cls in _errors.Error.__subclasses__()}
        self.assertEqual(names - {"no_memory"}, ours - {"error"})

    def test_errors_can_be_pickled(self):
        for error in (redmutex.LockLost("a", "broken"), redmutex.Limit("too many"), redmutex.Closed()):
            again = pickle.loads(pickle.dumps(error))
            self.assertEqual((type(again), str(again)), (type(error), str(error)))

    def test_public_names_are_documented(self):
        for module in (redmutex, redmutex.aio):
            for name in module.__all__:
                thing = getattr(module, name)
                if not isinstance(thing, str):
                    self.assertTrue(thing.__doc__, name)

    def test_aio_has_the_same_names(self):
        self.assertEqual(set(redmutex.__all__) - set(redmutex.aio.__all__), {"__version__", "DEFAULT_SOCKET"})
        self.assertIs(redmutex.aio.Error, redmutex.Error)

    def test_default_timeout_is_30_seconds(self):
        self.assertEqual((redmutex.Client().timeout, redmutex.aio.Client().timeout), (30, 30))

    def test_invalid_arguments_are_rejected(self):
        client = redmutex.Client("/nowhere")
        for name, options in (
            ("", {}),
            ("a\n", {}),
            ("\x9b", {}),
            ("\udcff", {}),
            ("ä" * 128, {}),
            ("a", {"wait": -1}),
            ("a", {"wait": float("nan")}),
            ("a", {"ttl": 0.009}),
            ("a", {"ttl": 1e12}),
            ("a", {"owner": "me"}),
            ("a", {"owner": 0}),
            ("a", {"owner": "none", "renew": True}),
            ("a", {"note": "ä" * 50}),
            ("a", {"hold": -1}),
            ("a", {"owner": "none", "owner_pidfd": 0}),
        ):
            with self.assertRaises(redmutex.Invalid, msg=(name, options)) as raised:
                client.lock(name, **options)
            self.assertIsInstance(raised.exception, ValueError)
        for names in ((), ("a", "a"), ("a", "b\tc")):
            with self.assertRaises(redmutex.Invalid):
                client.lock_all(*names)
        with self.assertRaises(redmutex.LineTooLong):
            _wire.request_line("1", "PING", [], {"note": "x" * 1024})

    def test_options_are_encoded_for_the_protocol(self):
        options = _options.LockOptions("a", 5, 1.5, True, 17, None, "a b%", True, 0.25)
        self.assertEqual(
            options.encoded,
            {"ttl": "1500", "renew": "yes", "owner": "pid:17", "note": "a%20b%25", "mode": "shared", "hold": "250"},
        )
        self.assertEqual(_options.LockOptions("a").encoded, {"renew": "yes"})
        self.assertEqual(_options.LockOptions("a", ttl=3).encoded, {"ttl": "3000"})
        self.assertEqual(_options.LockOptions("a", owner="none").encoded, {"owner": "none"})
        self.assertEqual([_options.milliseconds("wait", wait, 0) for wait in (0.0101, 0)], ["11", "0"])

    def test_abandoned_grant_is_released_without_a_cooldown(self):
        session = self.session()
        lock = "A" * 43 + "="
        call = session.send(_session.Call("ACQUIRE", ["a"]))
        call.new_lock = new_lock
        session.abandon(call)
        self.assertEqual(self.feed(session, f"@{call.tag} OK {lock} ttl=900000\n"), f"@4 RELEASE a {lock} rest=no\n")

    def session(self):
        session = _session.Session()
        session.open()
        return session

    def feed(self, session, text):
        """Return the requests that the session sends in response."""
        session.out.clear()
        session.received.append((text.encode("latin-1"), ()))
        session.feed()
        session.check_leases()
        return session.out.decode()

    def test_lease_of_a_request_that_waited_is_asked_for_at_once(self):
        """The grant may have been lying in the socket for most of the lease."""
        session = self.session()
        lock = "A" * 43 + "="
        call = session.send(_session.Call("ACQUIRE", ["a"]))
        call.new_lock = new_lock
        call.sent_ns -= 1000 * 10**9
        self.assertEqual(self.feed(session, f"@2 OK {lock} ttl=900000\n"), f"@3 INFO a {lock}\n")
        # An event that has waited in the socket says nothing of the lease.
        self.feed(session, f"@3 OK ttl=100000\nEVENT EXPIRING a {lock} 500000\n")
        self.assertLess(call.lock.until_ns, _session.now_ns() + 100 * 10**9)

    def leased(self, waited):
        """A session with a lock for 90 s, in simulated time. `self.warnings` gets the seconds that are left."""
        self.now_ns = 10**9
        self.warnings = []
        for module in (_session, _lock_state):
            clock = unittest.mock.patch.object(module, "now_ns", lambda: self.now_ns)
            clock.start()
            self.addCleanup(clock.stop)
        session = self.session()
        call = session.send(_session.Call("ACQUIRE", ["a"], {"owner": "none"}))
        call.new_lock = new_lock
        self.now_ns += waited * 10**9
        self.feed(session, f"@2 OK {'A' * 43}= ttl=90000\n")
        call.lock._warn = self.warnings.append
        return session, call.lock

    def advance(self, session, until_s, end_s=None):
        """Advance to `until_s` after the ACQUIRE. end_s: the end that the daemon reports; None: it is silent."""
        while (left_ns := (until_s + 1) * 10**9 - self.now_ns) > 0:
            self.now_ns += min(left_ns, _session.PAUSE_NS)
            session.check_leases()
            for tag, call in [*session.calls.items()] if end_s else ():
                if call.verb in ("INFO", "EXTEND"):
                    self.feed(session, f"@{tag} OK ttl={((end_s + 1) * 10**9 - self.now_ns) // 10**6}\n")

    def test_late_answer_does_not_shorten_a_lease_that_is_certain(self):
        for verb in ("INFO", "EXTEND"):
            session, lock = self.leased(waited=20)
            session.start(verb, ["a", lock.token])
            self.advance(session, 43)
            self.advance(session, 44, end_s=110)  # counted from the request, the lease would end at 87 s
            self.advance(session, 89)
            self.assertIsNone(lock.gone, verb)
            self.advance(session, 91)
            self.assertEqual(lock.gone.reason, "expired")

    def test_holder_is_warned_once_though_the_daemon_hangs(self):
        for hangs_s in (1, 50, 84):
            session, lock = self.leased(waited=0)
            self.advance(session, hangs_s, end_s=90)
            self.advance(session, 86)
            self.assertEqual([round(left) for left in self.warnings], [5], hangs_s)
            self.feed(session, f"EVENT EXPIRING a {lock.token} 4000\n")
            self.advance(session, 89, end_s=90)
            self.assertEqual(len(self.warnings), 1)
            self.advance(session, 100, end_s=170)
            self.advance(session, 169)
            self.assertEqual(len(self.warnings), 2)

    def test_holder_is_not_warned_of_a_lease_that_was_renewed_late(self):
        session, _ = self.leased(waited=0)
        self.advance(session, 84, end_s=90)
        self.advance(session, 100, end_s=170)
        self.assertEqual(self.warnings, [])

    def test_holder_is_warned_after_a_restart_of_the_daemon(self):
        """The next daemon sends no events of the lock."""
        session, _ = self.leased(waited=0)
        session.end(redmutex.Closed())
        session.open()
        self.advance(session, 89, end_s=90)
        self.assertEqual([round(left) for left in self.warnings], [5])

    def test_busy_holder_gives_a_restarting_daemon_five_seconds(self):
        for returns_s, is_lost in ((204, False), (206, True)):
            session, lock = self.leased(waited=0)
            self.now_ns += 200 * 10**9
            session.end(redmutex.Closed())
            self.advance(session, returns_s)
            session.open()
            self.advance(session, 210, end_s=290)
            self.assertEqual(lock.gone is not None, is_lost)

    def test_only_parents_of_the_same_name_that_fit_are_sent(self) -> None:
        token = "A" * 43 + "="
        for name, note, parent in (("a", "", token), ("b", "", None), ("a", "x" * 960, None)):
            call = _waits.Call("ACQUIRE", [name], {"note": note})
            with unittest.mock.patch.dict(os.environ, REDMUTEX_HELD=f"{token}:a"):
                _waits.add_parents(call)
            self.assertEqual(call.options.get("parent"), parent)

    def test_silent_or_full_user_daemon_counts_unlike_a_garbled_one(self) -> None:
        for reply, counts in ((b"", True), (b"ERR limit too many\n", True), (b"\xff\n", False)):
            client, daemon = socket.socketpair()
            with client, daemon:
                client.settimeout(WAIT_S if reply else 0.01)
                daemon.sendall(reply)
                self.assertEqual(_user.greet(client) is not None, counts)

    def test_own_uid_is_used_without_proc(self) -> None:
        with unittest.mock.patch.object(_user, "open", side_effect=FileNotFoundError, create=True):
            self.assertEqual(_user.outer_uid(1234), 1234)

    def test_replies_of_later_versions_are_understood(self):
        reply = _wire.Reply("@7 OK AAAA ttl=5 colour=green fence=9007199254740993")
        self.assertEqual((reply.tag, reply.words, reply.number("fence")), ("7", ["AAAA"], 2**53 + 1))
        self.feed(self.session(), "EVENT SOMETHING new\r\nEVENT OTHER a b c d e\n")
        for nonsense in ("WHAT\n", "@77 OK\n", "\xff\n", "x" * 5000):
            with self.assertRaises(redmutex.Internal):
                self.feed(self.session(), nonsense)

    def test_slots_of_a_list_belong_to_their_mutex(self):
        items = [
            _wire.Reply("ITEM gpu locked=false holder=here waiters=0 slots=3 taken=2"),
            _wire.Reply("ITEM gpu slot=1 holder=here pid=7 ttl=1500"),
            _wire.Reply("ITEM gpu slot=3 holder=none resting=250"),
            _wire.Reply("ITEM other locked=unknown holder=none waiters=0"),
        ]
        gpu, other = _info.infos_of_list(items)
        self.assertEqual((gpu.slots, gpu.taken, len(gpu.places)), (3, 2, 2))
        self.assertEqual((gpu.places[0].slot, gpu.places[0].pid, gpu.places[0].ttl), (1, 7, 1.5))
        self.assertEqual((gpu.places[1].resting, other.locked, other.places), (0.25, None, ()))

    def test_connect_failure_names_the_socket(self):
        with self.assertRaises(redmutex.ConnectFailed) as raised:
            redmutex.Client("/nowhere/sock").ping()
        self.assertIn("/nowhere/sock", str(raised.exception))

    def test_refused_connection_raises_the_daemons_error(self):
        path = os.path.join(self.directory(), "sock")
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()

            def refuse():
                peer, _ = listener.accept()
                peer.sendall(b"ERR limit max_clients = 1 is reached\n")
                peer.close()

            in_thread(refuse)
            with self.assertRaisesRegex(redmutex.Limit, "max_clients"):
                redmutex.Client(path).ping()

    def test_disconnect_during_release_is_not_a_loss(self):
        path = os.path.join(self.directory(), "sock")

        def serve():
            peer, _ = listener.accept()
            with peer, peer.makefile() as lines:
                for line in lines:
                    tag, verb = line.split()[:2]
                    if verb == "RELEASE":
                        break
                    peer.sendall(f"{tag} OK {'A' * 43}= ttl=9000\n".encode())

        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()
            server = in_thread(serve)
            with redmutex.Client(path, reconnect=WAIT_S) as client:
                with client.lock("a") as lock:
                    pass
                self.assertFalse(lock.held or lock.lost)
            server.result(WAIT_S)

    def directory(self):
        process = world.Process()
        self.addCleanup(process.end)
        return process.directory


class Examples(Base):
    """The programs in examples/python and in the documentation."""

    def run_program(self, *argv, python=sys.executable, status=0, **more):
        env = dict(os.environ, PYTHONPATH=os.path.join(SRCDIR, "client", "python"))
        done = subprocess.run(
            [python, "-W", "error", *argv],
            env=env,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            timeout=WAIT_S,
            **more,
        )
        self.assertEqual((done.returncode, done.stderr), (status, ""))
        return done.stdout

    def example(self, name):
        return os.path.join(SRCDIR, "examples", "python", name)

    def test_prefork_worker(self):
        printed = self.run_program(self.example("prefork_worker.py"))
        self.assertEqual(printed.count(" written\n"), 6)
        self.assertIn("still the leader", printed)

    def test_asyncio_worker(self):
        printed = self.run_program(self.example("asyncio_worker.py")).split("\n")
        self.assertEqual(sum(line.startswith("ship") for line in printed), 3)
        of_one = [line for line in printed if " 1 " in line]
        self.assertEqual([line.split()[0] for line in of_one], ["pack", "charge", "ship"] * 2)

    def blocks(self, page):
        with open(os.path.join(SRCDIR, page), encoding="utf-8") as file:
            return re.findall(r"^```python\n(.*?)^```$", file.read(), re.MULTILINE | re.DOTALL)

    def test_pages(self):
        for page, least in (("README.md", 1), ("doc/application.md", 1), ("doc/python.md", 5)):
            blocks = [block for block in self.blocks(page) if "examples/shop" not in block]
            self.assertGreaterEqual(len(blocks), least, page)
            for block in blocks:
                self.run_program("-", input=block)

    def test_callback_stops_the_program(self):
        (block,) = [block for block in self.blocks("doc/python.md") if "def stop" in block]
        program = block + "import signal; signal.signal(signal.SIGTERM, lambda *_: None)\n"  # as a graceful server does
        program += "redmutex.acquire('a', on_lost=stop); redmutex.break_('a'); signal.pause()"
        self.assertEqual(self.run_program("-c", program, status=76), "stopping: broken\n")
        broken_pipe = "import os; reader, writer = os.pipe(); os.dup2(writer, 1); os.close(reader)\n"
        self.run_program("-c", broken_pipe + program, status=76)

    def test_scheduler_runs_each_tick_once_on_hosts_whose_clocks_differ(self):
        (block,) = [block for block in self.blocks("doc/python.md") if "def send_reports" in block]
        program = block + "import types\nfor now in (299, 300.01, 320, 600.002, 590):\n"
        program += "    time = types.SimpleNamespace(time=lambda: now); send_reports()"
        self.assertEqual(self.run_program("-c", program), "sending\n" * 2)

    def test_metrics(self):
        block = textwrap.dedent(redmutex.add_listener.__doc__.split("counts:\n")[1])
        program = block + "with redmutex.lock('a'): redmutex.lock('a').acquire(False)\n"
        program += "print(metrics().decode())"
        with unittest.mock.patch.dict(os.environ, PROMETHEUS_MULTIPROC_DIR=self.daemon.directory):
            for _ in range(2):
                printed = self.run_program("-c", program, python=world.python_with("prometheus_client"))
        for line in ('lock_events_total{type="busy"} 2', "lock_wait_seconds_count 4", "lock_hold_seconds_count 2"):
            self.assertIn(line, printed)

    def test_page_on_testing(self):
        with open(f"{self.daemon.directory}/test_report.py", "w", encoding="utf-8") as file:
            file.write(*self.blocks("doc/app-testing.md"))
        with unittest.mock.patch.dict(os.environ, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1"):
            printed = self.run_program("-m", "pytest", python=world.python_with("pytest"), cwd=self.daemon.directory)
        self.assertIn("3 passed", printed)


def held_by_worker(name):
    """Called in forked workers. Return how many of them are in the block."""
    with redmutex.lock(name, wait=WAIT_S):
        return sum(1 for info in redmutex.list(name) if info.holder == "here")
