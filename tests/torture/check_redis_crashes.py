# SPDX-License-Identifier: MIT
"""Records who holds each lock while a Redis without an append-only file is killed. No two holders may overlap.

The holders are plain clients that never look for a loss. The same run with `listen_for_loss = no` must show overlaps.
FAULTS, SEED and OPERATIONS are as for check_stops.py.
"""

from __future__ import annotations

import contextlib
import os
import random
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import resp
import world
from connection import Connection
from grants import Grant, overlaps, save_operations

N_FAULTS = int(os.environ.get("FAULTS", 3))
SEED = int(os.environ.get("SEED", random.randrange(1 << 30)))
LOCKS = ("a", "b", "c")
N_HOSTS = 3
TEMPTATION_S = 5  # how long work outlasts a crash: longer than a grace period

world.limit(300 + 20 * N_FAULTS)


class Run:
    """Each host has a client for each lock. The clients that hold the locks at a crash work through it."""

    def __init__(self) -> None:
        self.grants: list[Grant] = []
        self.may_finish = threading.Event()
        self.may_finish.set()
        self.at_work: set[str] = set()  # the locks whose holders wait for may_finish
        self.is_over = False

    def work(self, daemon: world.Daemon, lock: str, who: str) -> None:
        with Connection(daemon.path, skips_events=True) as connection:
            while not self.is_over:
                asked_ns = time.monotonic_ns()
                token = connection.ok(f"ACQUIRE {lock} wait=forever").split()[1]
                granted_ns = time.monotonic_ns()
                time.sleep(0.02)
                if not self.may_finish.is_set():
                    self.at_work.add(lock)
                    self.may_finish.wait()
                finished_ns = time.monotonic_ns()
                connection.ask(f"RELEASE {lock} {token}")
                self.grants.append(Grant(lock, who, asked_ns, granted_ns, finished_ns, time.monotonic_ns(), False))

    def crash(self, redis: world.Redis, chance: random.Random) -> None:
        self.at_work.clear()
        self.may_finish.clear()
        world.until("a holder of each lock", lambda: len(self.at_work) == len(LOCKS))
        time.sleep(chance.uniform(0, 1.5))  # before or after their daemons listen
        redis.kill()
        with contextlib.suppress(resp.ServerError):  # it is loading its data
            redis.start()
        time.sleep(TEMPTATION_S)
        self.may_finish.set()
        time.sleep(chance.uniform(0.2, 1))
        if chance.random() < 0.5:
            redis.ask("SAVE")

    def record(self, settings: str) -> list[Grant]:
        chance = random.Random(SEED)
        with ThreadPoolExecutor(N_HOSTS * len(LOCKS)) as pool, contextlib.ExitStack() as stack:
            redis = stack.enter_context(world.Redis())
            section = f"[mutex *]\nurl = {redis.url}\nkey = {{name}}\n{settings}"
            daemons = [stack.enter_context(world.Daemon(section)) for _ in range(N_HOSTS)]
            stack.callback(self.may_finish.set)
            workers = [
                pool.submit(self.work, daemon, lock, f"{lock} on host {i}")
                for i, daemon in enumerate(daemons)
                for lock in LOCKS
            ]
            for _ in range(N_FAULTS):
                self.crash(redis, chance)
            self.is_over = True
            for worker in workers:
                worker.result()
        return self.grants


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Crashes(unittest.TestCase):
    def record(self, settings: str, file_name: str) -> list[tuple[Grant, Grant]]:
        print(f"SEED={SEED}", flush=True)
        grants = Run().record(settings)
        save_operations(grants, file_name)
        print(f"{len(grants)} grants, {N_FAULTS} crashes, {len(list(overlaps(grants)))} overlaps")
        return list(overlaps(grants))

    def test_holders_never_overlap(self) -> None:
        self.assertEqual(self.record("", "redis-crashes.1"), [])

    def test_holders_overlap_if_no_daemon_listens_for_a_loss(self) -> None:
        self.assertNotEqual(self.record("listen_for_loss = no\n", "redis-crashes.2"), [])
