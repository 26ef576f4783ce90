# SPDX-License-Identifier: MIT
"""Python's locks survive a restart or a crash of the daemon, and its waiters keep their order."""

import asyncio
import concurrent.futures
import contextlib
import os
import select
import signal
import socket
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
[defaults]
url = {url}
[mutex *]
key = {{name}}
[mutex gpu]
key = gpu
slots = 2
"""
RESTART = signal.SIGUSR1
CRASH = signal.SIGKILL


def open_descriptors():
    return len(os.listdir("/proc/self/fd"))


@contextlib.contextmanager
def delayed_reconnect(client):
    over = threading.Event()

    async def sleep(_):
        over.wait(WAIT_S)

    with unittest.mock.patch.object(client._pool.current(), "sleep", sleep):
        yield
    over.set()


class Base(unittest.TestCase):
    url = "local:"

    def setUp(self):
        self.daemon = world.Daemon(SECTIONS.format(url=self.url))
        self.addCleanup(self.daemon.end)
        self.client, self.other = self.new_client(), self.new_client()

    def new_client(self, **options):
        client = redmutex.Client(self.daemon.path, **options)
        self.addCleanup(client.close)
        return client

    def restart(self, number=CRASH):
        self.daemon.signal(number)
        self.daemon.wait()
        self.daemon.start()

    def until_resumed(self, lock):
        (state,) = lock._states
        until("RESUME", lambda: lock.held and state.n_ended == state.connection.session.n_ended > 0)

    def start_holder(self, before_wait=""):
        """Start a process that holds "a" and makes no calls until it reads a line."""
        program = f"import os, sys, redmutex\nwith redmutex.lock('a'):\n {before_wait}\n input('in\\n')\nprint('out')"
        env = dict(os.environ, PYTHONPATH=PACKAGE, REDMUTEX_SOCKET=self.daemon.path)
        holder = subprocess.Popen(
            [sys.executable, "-c", program], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.addCleanup(holder.__exit__, None, None, None)
        self.addCleanup(holder.kill)
        self.assertEqual(holder.stdout.readline(), "in\n")
        return holder


class InMemory(Base):
    def test_exclusive_shared_and_slot_locks_survive(self):
        for number in (RESTART, CRASH):
            with self.client.lock("a") as a, self.client.lock("b", shared=True) as b, self.client.lock("gpu") as gpu:
                self.restart(number)
                for lock in (a, b, gpu):
                    self.assertGreater(lock.check(), 0)
                self.assertFalse(self.other.lock("a").acquire(False) or self.other.lock("b").acquire(False))
                self.assertEqual([(slot.slot, slot.fence) for slot in self.other.info("gpu").places], [(1, gpu.fence)])
            self.assertFalse(self.other.exists("a") or self.other.exists("b") or self.other.info("gpu").taken)

    def test_async_lock_survives_and_gets_events_again(self):
        async def main():
            async with redmutex.aio.Client(self.daemon.path) as client:
                for number in (RESTART, CRASH):
                    async with client.lock("a", cancel=True):
                        self.restart(number)
                        self.assertTrue(await client.exists("a"))
                    self.assertFalse(await client.exists("a"))
                lock = await client.acquire("a")
                self.restart()
                await client.break_("a")
                await lock.lost.wait()
                self.assertIn(lock.lost.reason, ("broken", "disconnected"))

        asyncio.run(asyncio.wait_for(main(), WAIT_S))

    def test_busy_or_stopped_holder_keeps_its_lock(self):
        holder = self.start_holder()
        self.restart(RESTART)
        holder.send_signal(signal.SIGSTOP)
        self.restart(CRASH)
        self.assertFalse(self.other.lock("a").acquire(timeout=1.2))  # the daemon checks once a second
        holder.send_signal(signal.SIGCONT)
        self.assertEqual(holder.communicate("\n", WAIT_S)[0], "out\n")
        self.assertFalse(self.other.exists("a"))

    def test_holder_that_dies_while_no_daemon_runs_loses_its_lock(self):
        """Its forked child lives on, and must not keep the lock alive."""
        holder = self.start_holder("os.fork() or (os.close(1), sys.stdin.read(), os._exit(0))")
        self.daemon.kill()
        holder.kill()
        holder.wait()
        self.daemon.start()
        self.assertTrue(self.other.wait("a", WAIT_S))

    def test_blocked_event_loop_reports_the_loss_when_the_block_ends(self):
        async def main(**options):
            async with redmutex.aio.Client(self.daemon.path, **options) as client, client.lock("a"):
                self.restart()
                with contextlib.suppress(redmutex.UnlockFail):
                    self.other.break_("a")

        for options in ({}, {"reconnect": 0}):
            with self.assertRaisesRegex(redmutex.LockLost, "disconnected"):
                asyncio.run(main(**options))

    def test_block_beyond_its_lease_needs_a_confirmed_release(self):
        def crash_after_the_release(_client):
            self.daemon.signal(signal.SIGSTOP)
            asyncio.get_running_loop().call_later(0.05, self.restart)

        def exit_for_good(client):
            self.daemon.kill()
            client.reconnect = 0.01

        def hang(client):
            self.daemon.signal(signal.SIGSTOP)
            client.timeout = 0.01

        async def main(fault):
            async with redmutex.aio.Client(self.daemon.path) as client:
                async with client.lock(fault.__name__, ttl=1, renew=False) as lock:
                    fault(client)
                    time.sleep(lock.left + 0.1)

        for fault in (crash_after_the_release, exit_for_good, hang):
            if self.daemon.process is None:
                self.daemon.start()
            with self.subTest(fault.__name__), self.assertRaises(redmutex.LockLost):
                asyncio.run(main(fault))

    def test_blocked_event_loop_reports_a_shutdown_when_the_block_ends(self):
        async def main():
            async with redmutex.aio.Client(self.daemon.path, reconnect=0.01) as client, client.lock("a"):
                self.daemon.signal(signal.SIGPWR)
                self.daemon.wait()

        with self.assertRaises(redmutex.LockLost) as raised:
            asyncio.run(main())
        self.assertEqual(raised.exception.reason, "shutdown")

    def test_waiters_keep_their_order(self):
        served = []
        pool = concurrent.futures.ThreadPoolExecutor(4)
        self.addCleanup(pool.shutdown)

        def wait(number, client):
            with client.lock("a", wait=WAIT_S):
                served.append(number)

        for number in (RESTART, CRASH):
            served.clear()
            clients = [self.new_client() for _ in range(4)]
            waiters = []
            with self.client.lock("a"), contextlib.ExitStack() as connecting:
                for index, client in enumerate(clients):
                    waiters.append(pool.submit(wait, index, client))
                    until("the waiter", lambda: self.other.info("a").waiters == len(waiters))
                connecting.enter_context(delayed_reconnect(clients[0]))  # the first waiter comes back last
                self.restart(number)
                until("the later waiters", lambda: self.other.info("a").waiters == 3)
                connecting.close()
                until("the first waiter", lambda: self.other.info("a").waiters == 4)
            for waiter in waiters:
                waiter.result(WAIT_S)
            self.assertEqual(served, [0, 1, 2, 3])

    def test_block_that_ends_while_no_daemon_runs_frees_the_lock(self):
        client = self.new_client(reconnect=0.01)
        kept = client.acquire("b")
        with client.lock("a"):
            self.daemon.kill()
        self.daemon.start()
        self.assertTrue(self.other.wait("a", WAIT_S))
        self.assertTrue(kept.held and self.other.exists("b"))

    def test_shortest_wait_gets_a_free_lock_after_an_unnoticed_restart(self):
        self.client.ping()
        self.restart()
        with self.client.lock("a", wait=0.001) as lock:
            self.assertTrue(lock.held)

    def test_close_after_an_unnoticed_restart_frees_the_lock(self):
        self.client.acquire("a")
        self.restart()
        self.client.close()
        self.assertTrue(self.other.wait("a", WAIT_S))

    def test_restarts_leak_no_descriptors(self):
        before = open_descriptors()
        lock = self.client.acquire("a")
        for _ in range(3):
            self.restart()
            self.until_resumed(lock)
        until("one socket and one proof", lambda: open_descriptors() == before + 2)
        self.client.close()
        until("no descriptors", lambda: open_descriptors() == before)


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
class InRedis(InMemory):
    def setUp(self):
        self.redis = world.Redis()
        self.addCleanup(self.redis.end)
        self.url = self.redis.url
        super().setUp()

    def test_lock_is_renewed_while_its_holder_is_busy(self):
        with self.client.lock("a", ttl=3, renew=True) as lock:
            self.restart()
            self.assertFalse(self.other.lock("a").acquire(timeout=3.2))
            self.assertGreater(lock.check(), 0)

    def test_lock_is_lost_with_its_lease_if_no_daemon_comes_back(self):
        lock = self.client.acquire("a", ttl=1, renew=True)
        self.daemon.kill()
        self.assertTrue(lock.lost.wait(WAIT_S))
        self.assertEqual(lock.lost.reason, "expired")


class WithoutDaemon(Base):
    def test_holder_does_not_start_a_stopped_service(self):
        lock = self.client.acquire("a", owner=os.getpid())
        self.daemon.stop()
        with open(f"{self.daemon.path}.stopped", "wb"), socket.socket(socket.AF_UNIX) as systemd:
            systemd.bind(self.daemon.path)
            systemd.listen()
            self.assertFalse(lock.lost.wait(0.3))
            self.assertFalse(select.select([systemd], [], [], 0)[0])
        self.daemon.start()
        self.other.break_("a")
        self.assertTrue(lock.lost.wait(WAIT_S))

    def test_local_lock_stays_held(self):
        lock = self.client.acquire("a")
        self.daemon.kill()
        self.assertFalse(lock.lost.wait(0.3))
