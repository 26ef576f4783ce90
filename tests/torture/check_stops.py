# SPDX-License-Identifier: MIT
"""Records who holds each lock while the daemon is stopped, restarted and killed at random. No two holders may overlap.

A client holds a lock from its grant until it has finished its work, or until one of its checks fails. Local locks must
show overlaps if each fault also costs the daemon its state file. For a long run:

    FAULTS=300 pytest tests/torture/check_stops.py

SEED repeats the random choices of an earlier run. OPERATIONS names a directory for the two histories, in the format
of operations.py.
"""

from __future__ import annotations

import collections
import contextlib
import os
import random
import signal
import sys
import threading
import time
import unittest
from pathlib import Path

import world
from grants import Grant, overlaps, save_operations
from holders import WAIT_MS, Holder
from versions import NO_NODE, has_node

N_FAULTS = int(os.environ.get("FAULTS", 6))
SEED = int(os.environ.get("SEED", random.randrange(1 << 30)))
FAULTS = (signal.SIGTERM, signal.SIGUSR1, signal.SIGKILL)
STORES = ("local", "redis")
SECTIONS = """
[mutex local-*]
url = local:
key = {{name}}
[mutex redis-*]
url = {url}
key = {{name}}
"""
TEMPTATION_S = 1.5  # how long slow work outlasts a fault; a daemon frees a dead holder's locks after a second
TESTS = Path(world.SRCDIR, "tests")
IN_THREAD = "process.stdin.pipe(new worker_threads.Worker(process.argv[1], { stdin: true }).stdin)"
HOLDERS = {
    "plain": [sys.executable, "-IS", f"{TESTS}/torture/plain_holder.py"],
    "c": [f"{world.BUILD}/tests/torture/default_holder"],
    "python": [sys.executable, f"{TESTS}/table/holder.py", "sync"],
    "node": ["node", f"{TESTS}/table/holder.js"],
    "thread": ["node", "-e", IN_THREAD, f"{TESTS}/table/holder.js"],  # there, the connection owns the locks
}
CLIENTS = Path(world.SRCDIR, "client")

world.limit(300 + 10 * N_FAULTS)


class Worker(threading.Thread):
    """Has a holder take one lock again and again. A slow worker mostly works through the next fault."""

    def __init__(self, run: Run, kind: str, lock: str, daemon: world.Daemon, role: str) -> None:
        super().__init__(name=f"{kind} {role} of {lock}", daemon=True)
        self.owner = run
        self.lock = lock
        self.role = role
        self.chance = random.Random(f"{SEED} {self.name}")
        self.argv = HOLDERS[kind]
        self.variables = {**run.variables, "REDMUTEX_SOCKET": daemon.path}
        self.holder = Holder(self.argv, self.variables)
        self.round = -1  # of its last grant
        self.error: Exception | None = None

    def acquire(self) -> int:
        """Return when the successful request was made. Requests may fail while no daemon runs."""
        while True:
            asked_ns = time.monotonic_ns()
            reply = self.holder.ask(f"lock {self.lock} {WAIT_MS}")
            if reply.startswith("ok"):
                return asked_ns
            if reply == "exiting":
                self.end_holder()
                self.holder = Holder(self.argv, self.variables)
            time.sleep(0.05)

    def work(self) -> tuple[int, bool]:
        """Return when the work has ended, and whether a check has failed."""
        outlasts_fault = self.role == "slow holder" and self.chance.random() < 0.75
        end_s = time.monotonic() + self.chance.uniform(0, 3 if self.role == "slow holder" else 0.01)
        checks = self.chance.random() < 0.3
        while self.round == self.owner.round < N_FAULTS and (outlasts_fault or time.monotonic() < end_s):
            time.sleep(0.05 if self.role == "slow holder" else 0.002)
            paused_ns = time.monotonic_ns()
            if checks and self.holder.ask("check") != "ok":
                return paused_ns, True
        return time.monotonic_ns(), False

    def run(self) -> None:
        try:
            while self.round < N_FAULTS:
                asked_ns = self.acquire()
                granted_ns = time.monotonic_ns()
                self.round = self.owner.round
                finished_ns, was_lost = self.work()
                self.holder.ask("release")
                times = (asked_ns, granted_ns, finished_ns, time.monotonic_ns())
                self.owner.grants.append(Grant(self.lock, self.name, *times, was_lost))
                time.sleep(self.chance.uniform(0, 0.05))
        except Exception as error:
            self.error = error

    def until_granted(self) -> None:
        """Wait for a grant in this round, which shows that the last fault has left no lock behind."""
        with contextlib.suppress(AssertionError):
            world.until("a grant", lambda: self.error or self.round == self.owner.round)
        assert not self.error, f"the {self.name} has failed: {self.error}"
        assert self.round == self.owner.round, f"the {self.name} gets no lock: {self.holder.errors()}"

    def end_holder(self) -> None:
        self.holder.process.kill()
        self.holder.process.wait()
        self.holder.close()


class Run:
    """In each store, all kinds of clients compete for one lock, and each kind has a lock for slow work.

    Each lock also has a rival. For a lock in Redis, the rival uses a second daemon, which has no faults.
    """

    def __init__(self, stores: tuple[str, ...], stack: contextlib.ExitStack) -> None:
        sections = SECTIONS.format(url=stack.enter_context(world.Redis()).url)
        self.daemon = stack.enter_context(world.Daemon(sections))
        other_daemon = stack.enter_context(world.Daemon(sections))
        os.symlink(f"{CLIENTS}/node", f"{self.daemon.directory}/redmutex")
        self.variables = {**os.environ, "PYTHONPATH": f"{CLIENTS}/python", "NODE_PATH": self.daemon.directory}
        self.round = 0  # the number of faults that are over
        self.grants: list[Grant] = []
        self.workers: list[Worker] = []
        stack.callback(self.end_holders)
        for store in stores:
            rivals_daemon = self.daemon if store == "local" else other_daemon
            self.workers.append(Worker(self, "c", f"{store}-all", rivals_daemon, "rival"))
            for kind in HOLDERS:
                self.workers.append(Worker(self, kind, f"{store}-all", self.daemon, "quick holder"))
                self.workers.append(Worker(self, kind, f"{store}-{kind}", self.daemon, "slow holder"))
                self.workers.append(Worker(self, "c", f"{store}-{kind}", rivals_daemon, "rival"))

    def end_holders(self) -> None:
        for worker in self.workers:
            worker.end_holder()

    def record(self, loses_state: bool) -> list[Grant]:
        chance = random.Random(SEED)
        faults = [FAULTS[i % len(FAULTS)] for i in range(N_FAULTS)]
        chance.shuffle(faults)
        for worker in self.workers:
            worker.start()
        for fault in faults:
            for worker in self.workers:
                if worker.role != "rival":  # a rival may have to wait until the fault is over
                    worker.until_granted()
            time.sleep(chance.uniform(0, 0.5))
            self.daemon.signal(fault)
            self.daemon.wait()
            if loses_state:
                os.unlink(f"{self.daemon.path}.held")
            time.sleep(chance.choice((0, 0.5)) * chance.random())
            self.daemon.start()
            time.sleep(TEMPTATION_S)
            self.round += 1
        for worker in self.workers:
            worker.until_granted()
            worker.join()
        return self.grants


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
@unittest.skipUnless(has_node(), NO_NODE)
class Stops(unittest.TestCase):
    def record(self, file_name: str, stores: tuple[str, ...], loses_state: bool = False) -> list[Grant]:
        print(f"SEED={SEED}", flush=True)
        with contextlib.ExitStack() as stack:
            grants = Run(stores, stack).record(loses_state)
        save_operations(grants, file_name)
        counts = collections.Counter(earlier.lock for earlier, _ in overlaps(grants))
        print(f"{len(grants)} grants, {N_FAULTS} faults, overlaps: {dict(sorted(counts.items())) or 'none'}")
        return grants

    def test_holders_never_overlap(self) -> None:
        grants = self.record("stops.1", STORES)
        self.assertEqual(list(overlaps(grants)), [])
        self.assertEqual([grant for grant in grants if grant.was_lost and not grant.who.startswith("plain")], [])

    def test_holders_of_local_locks_overlap_without_the_state_file(self) -> None:
        grants = self.record("stops.2", ("local",), loses_state=True)
        self.assertNotEqual(list(overlaps(grants)), [])
