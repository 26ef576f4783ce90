# SPDX-License-Identifier: MIT
"""Restarts and kills the daemon under mixed holders, who check with flock(2) that they never overlap.

No job may be stopped, no waiter may fail, and no lock may be granted twice. For a long run:

    RESTARTS=200 KILLS=200 HOLDERS=50 pytest tests/torture/check_restarts.py

SEED repeats the random choices of an earlier run.

Clients that never read while they work are safe from restarts only, so they have a test without kills.
"""

import collections
import contextlib
import fcntl
import functools
import os
import queue
import random
import signal
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import holders
import world

N_RESTARTS = int(os.environ.get("RESTARTS", 15))
N_KILLS = int(os.environ.get("KILLS", 15))
N_HOLDERS = int(os.environ.get("HOLDERS", 24))
SEED = int(os.environ.get("SEED", random.randrange(1 << 30)))
SECTIONS = """
[mutex local-slots]
url = local:
key = slots
slots = 3
[mutex redis-slots]
url = {url}
key = slots
slots = 3
[mutex local-*]
url = local:
key = other:{{name}}
[mutex redis-*]
url = {url}
key = other:{{name}}
"""
NAMES = [f"{store}-{use}" for use in ("a", "shared", "slots", "b") for store in ("local", "redis")]


class Worker(threading.Thread):
    """Takes one lock again and again. The flock is held between the holder's grant and its release."""

    def __init__(self, number, daemon, seed, done):
        super().__init__(daemon=True)
        name = NAMES[number % len(NAMES)]
        self.chance = random.Random(seed + number)
        kind = holders.KINDS[number % len(holders.KINDS)]
        self.holder = holders.Contender(kind, daemon.path, name, shared="shared" in name and number >= len(NAMES))
        self.directory = daemon.directory
        self.done = done
        self.n_locks = 0
        self.error = None

    def acquire(self):
        """Return: the slot; None if `run` was started while no daemon listened, and so never asked."""
        try:
            return self.holder.ask().await_grant()
        except AssertionError as error:
            if self.holder.kind == "run" and "is not running" in str(error):
                return None
            raise

    def work(self, slot):
        with open(f"{self.directory}/{self.holder.name}.{slot}", "w", encoding="utf-8") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_NB | (fcntl.LOCK_SH if self.holder.shared else fcntl.LOCK_EX))
            except BlockingIOError:
                raise AssertionError(f"{self.holder} overlaps with another holder") from None
            time.sleep(self.chance.choice((0, 0.01, 0.1, 0.5)) * self.chance.random())
            fcntl.flock(file, fcntl.LOCK_UN)  # a child that another thread is starting has a copy of the file

    def run(self):
        try:
            while not self.done.is_set():
                slot = self.acquire()
                if slot is None:
                    time.sleep(0.05)
                    continue
                self.work(slot)
                self.holder.release()
                self.n_locks += 1
        except (AssertionError, OSError) as error:
            self.error = error
            self.done.set()
        finally:
            self.holder.end()


def torture(daemon):
    chance = random.Random(SEED)
    done = threading.Event()
    workers = [Worker(number, daemon, SEED, done) for number in range(N_HOLDERS)]
    for worker in workers:
        worker.start()
    world.until("a lock for each holder", lambda: done.is_set() or all(worker.n_locks for worker in workers))
    signals = [signal.SIGUSR1] * N_RESTARTS + [signal.SIGKILL] * N_KILLS
    chance.shuffle(signals)
    for number in signals:
        # Short lives end the daemon while clients are still resuming.
        if done.wait(chance.choice((0.01, 0.1, 0.8)) * chance.random()):
            break
        daemon.signal(number)
        assert daemon.wait() == (0 if number == signal.SIGUSR1 else -number), daemon.log_text()[-2000:]
        daemon.start()
    done.set()
    for worker in workers:
        worker.join(2 * world.WAIT_S)
    return workers


class Count:
    """A number in a file, which plain clients increase under a lock. Some steps ask for a restart of their daemon."""

    N_CLIENTS, N_STEPS, RESTART_EVERY, LONG_EVERY, LONG_S = 4, 250, 50, 250, 2.5

    def __init__(self, directory: str) -> None:
        self.file = Path(directory, "count")
        self.file.write_text("0", "ascii")
        self.to_restart: "queue.Queue[world.Daemon]" = queue.Queue()

    def read(self) -> int:
        return int(self.file.read_text("ascii") or 0)

    def try_step(self, daemon: world.Daemon, step: int) -> bool:
        """Return whether the client got the lock."""
        with socket.socket(socket.AF_UNIX) as peer, peer.makefile("rb") as lines:
            try:
                peer.connect(daemon.path)
                peer.sendall(b"ACQUIRE redis-count wait=forever\n")
                reply = lines.readline().split()
            except OSError:
                return False
            if reply[:1] != [b"OK"]:
                return False
            number = self.read()
            if step % self.RESTART_EVERY == 0:
                self.to_restart.put(daemon)
            time.sleep(self.LONG_S if step % self.LONG_EVERY == 0 else 0.001)
            self.file.write_text(str(number + 1), "ascii")
            with contextlib.suppress(OSError):
                peer.sendall(b"RELEASE redis-count %s\n" % reply[1])
                lines.readline()
            return True

    def run_client(self, daemon: world.Daemon, first_step: int) -> None:
        for step in range(first_step, first_step + self.N_STEPS):
            world.until("the lock", functools.partial(self.try_step, daemon, step))


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Restarts(unittest.TestCase):
    def test_holders_neither_fail_nor_overlap(self):
        world.limit(300 + 3 * (N_RESTARTS + N_KILLS))
        with world.Redis() as redis, world.Daemon(SECTIONS.format(url=redis.url)) as daemon:
            workers = torture(daemon)
        errors = [worker.error or f"{worker.holder} hangs" for worker in workers if worker.error or worker.is_alive()]
        n_locks = collections.Counter()
        for worker in workers:
            n_locks[worker.holder.kind] += worker.n_locks
        print(f"SEED={SEED}, locks: {dict(n_locks)}")
        self.assertFalse(errors)

    def test_plain_clients_lose_no_update(self) -> None:
        world.limit(300)
        total = Count.N_CLIENTS * Count.N_STEPS
        with ThreadPoolExecutor(Count.N_CLIENTS) as pool, contextlib.ExitStack() as servers:
            redis = servers.enter_context(world.Redis())
            hosts = [servers.enter_context(world.Daemon(SECTIONS.format(url=redis.url))) for _ in range(2)]
            count = Count(redis.directory)
            # The clients begin at different steps, so that their restarts are spread out.
            clients = [pool.submit(count.run_client, hosts[n % 2], 30 + 62 * n) for n in range(Count.N_CLIENTS)]
            for _ in range(total // Count.RESTART_EVERY):
                daemon = count.to_restart.get(timeout=world.WAIT_S)
                daemon.signal(signal.SIGUSR1)
                self.assertEqual(daemon.wait(), 0)
                daemon.start()
            for client in clients:
                client.result()
            self.assertEqual(count.read(), total)
