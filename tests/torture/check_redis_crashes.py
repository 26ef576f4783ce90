# SPDX-License-Identifier: MIT
"""Records who holds each lock while a Redis without an append-only file is killed. No two holders may overlap.

The holders never look for a loss. They are plain clients, or call acquire() and release() of a library. A run with
`listen_for_loss = no` must show overlaps. FAULTS, SEED and OPERATIONS are as for check_stops.py.
"""

from __future__ import annotations

import contextlib
import os
import random
import sys
import threading
import time
import unittest
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import resp
import world
from connection import Connection
from grants import Grant, overlaps, save_operations
from holders import Holder
from versions import has_node

N_FAULTS = int(os.environ.get("FAULTS", 3))
SEED = int(os.environ.get("SEED", random.randrange(1 << 30)))
LOCKS = ("a", "b", "c")
TEMPTATION_S = 5  # how long work outlasts a crash: longer than a grace period
KEEPERS = {  # see tests/table/keeper_case.py
    "c": [f"{world.BUILD}/tests/table/keeper"],
    "python": [sys.executable, f"{world.SRCDIR}/tests/table/keeper.py", "sync"],
    "aio": [sys.executable, f"{world.SRCDIR}/tests/table/keeper.py", "aio"],
    "node": ["node", f"{world.SRCDIR}/tests/table/keeper.js"],
}
PLAIN_HOSTS = ["plain"] * 3

world.limit(300 + 20 * N_FAULTS)


class PlainClient:
    def __init__(self, daemon: world.Daemon, lock: str) -> None:
        self.connection = Connection(daemon.path, skips_events=True)
        self.lock = lock
        self.token = ""

    def acquire(self) -> None:
        self.token = self.connection.ok(f"ACQUIRE {self.lock} wait=forever").split()[1]

    def release(self) -> None:
        self.connection.ask(f"RELEASE {self.lock} {self.token}")

    def close(self) -> None:
        self.connection.close()


class LibraryClient:
    def __init__(self, library: str, daemon: world.Daemon, lock: str) -> None:
        with contextlib.suppress(FileExistsError):
            os.symlink(f"{world.SRCDIR}/client/node", f"{daemon.directory}/redmutex")
        paths = {"PYTHONPATH": f"{world.SRCDIR}/client/python", "NODE_PATH": daemon.directory}
        self.variables = {**os.environ, "REDMUTEX_SOCKET": daemon.path, **paths}
        self.argv = [*KEEPERS[library], "plain", lock]
        self.keeper: Holder | None = None

    def acquire(self) -> None:
        if self.keeper is None:
            self.keeper = Holder(self.argv, self.variables)
        else:
            self.keeper.send("")
        self.keeper.expect("held")

    def release(self) -> None:
        assert self.keeper is not None
        self.keeper.ask("end")

    def close(self) -> None:
        if self.keeper is not None:
            self.keeper.process.kill()
            self.keeper.process.wait()
            self.keeper.close()


class Run:
    """Each host has a client for each lock. The clients that hold the locks at a crash work through it."""

    def __init__(self) -> None:
        self.grants: list[Grant] = []
        self.may_finish = threading.Event()
        self.may_finish.set()
        self.at_work: set[str] = set()  # the locks whose holders wait for may_finish
        self.is_over = False

    def work(self, kind: str, daemon: world.Daemon, lock: str, who: str) -> None:
        client = PlainClient(daemon, lock) if kind == "plain" else LibraryClient(kind, daemon, lock)
        with contextlib.closing(client):
            while not self.is_over:
                asked_ns = time.monotonic_ns()
                client.acquire()
                granted_ns = time.monotonic_ns()
                time.sleep(0.02)
                if not self.may_finish.is_set():
                    self.at_work.add(lock)
                    self.may_finish.wait()
                finished_ns = time.monotonic_ns()
                client.release()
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

    def record(self, hosts: Sequence[str], settings: str) -> list[Grant]:
        """hosts: the kind of client on each."""
        chance = random.Random(SEED)
        with ThreadPoolExecutor(len(hosts) * len(LOCKS)) as pool, contextlib.ExitStack() as stack:
            redis = stack.enter_context(world.Redis())
            section = f"[mutex *]\nurl = {redis.url}\nkey = {{name}}\n{settings}"
            daemons = [stack.enter_context(world.Daemon(section)) for _ in hosts]
            stack.callback(self.may_finish.set)
            workers = [
                pool.submit(self.work, kind, daemon, lock, f"{lock} on host {i} ({kind})")
                for i, (kind, daemon) in enumerate(zip(hosts, daemons))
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
    def record(self, hosts: Sequence[str], settings: str, file_name: str) -> list[tuple[Grant, Grant]]:
        print(f"SEED={SEED}", flush=True)
        grants = Run().record(hosts, settings)
        save_operations(grants, file_name)
        print(f"{len(grants)} grants, {N_FAULTS} crashes, {len(list(overlaps(grants)))} overlaps")
        return list(overlaps(grants))

    def test_holders_never_overlap(self) -> None:
        self.assertEqual(self.record(PLAIN_HOSTS, "", "redis-crashes.1"), [])

    def test_holders_that_call_acquire_never_overlap(self) -> None:
        libraries = [library for library in KEEPERS if library != "node" or has_node()]
        self.assertEqual(self.record(libraries, "", "redis-crashes-acquire.1"), [])

    def test_holders_overlap_if_no_daemon_listens_for_a_loss(self) -> None:
        self.assertNotEqual(self.record(PLAIN_HOSTS, "listen_for_loss = no\n", "redis-crashes.2"), [])
