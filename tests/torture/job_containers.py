# SPDX-License-Identifier: MIT
"""The setup `containers` of tests/torture/jobs: containers with a URL exit during a fault of Redis, or just after it.

Each round has one fault. No lock may have two holders, and none may stay unless a program has warned about it.
A job with --once may exit with 0 only after a success, and may follow a success only after a warning.
Importing this module enters a machine of its own.
"""

from __future__ import annotations

import argparse
import collections
import concurrent.futures
import itertools
import math
import os
import random
import shutil
import signal
import subprocess
import time
from typing import Any

import url_case
from job_judge import Violation
from url_case import CONTAINER, HOLDERS, INITS, PORT, URL, Holder, environment, key_of, world
from timeouts import use_default_timeouts

CUT_LEASE_MS = 5000
HOLD_MS = 600_000
FAULT_AT_S = 0.3  # from the start of a round
USER = url_case.AS_ANY_USER if os.environ["OWN_MACHINE_UID"] == "0" else []


class Store:
    """A server at PORT. Each fault takes its duration as an argument."""

    def __init__(self) -> None:
        self.master = url_case.start_server(PORT, "--repl-diskless-sync-delay", "0")
        self.replica: Any = None

    def prepare(self) -> None:
        if self.replica is None:
            self.replica = url_case.start_server(0, "--repl-diskless-sync-delay", "0")
            self.replica.ask("REPLICAOF", "127.0.0.1", PORT)
        self.await_replica()

    def await_replica(self) -> None:
        mark = str(self.master.ask("INCR", "mark")).encode()
        world.until("the replica", lambda: self.replica.ask("GET", "mark") == mark)

    def disconnect(self) -> None:
        self.master.ask("CLIENT", "KILL", "USER", "app")

    def reset(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.disconnect()
            time.sleep(0.02)

    def pause(self, seconds: float) -> None:
        self.master.signal(signal.SIGSTOP)
        time.sleep(seconds)
        self.master.signal(signal.SIGCONT)

    def close_port(self, seconds: float) -> None:
        if self.master.ask("CONFIG", "SET", "port", 0) != b"OK":
            raise Violation("this server cannot close its port")
        self.disconnect()
        time.sleep(seconds)

    def outage(self, seconds: float) -> None:
        self.close_port(seconds)
        self.master.ask("CONFIG", "SET", "port", PORT)

    def failover(self, seconds: float) -> None:
        """The replica takes over the address, as at a hosted service. No write is lost."""
        self.close_port(seconds)
        self.await_replica()
        self.master.end()
        self.master = self.replica
        self.replica = None
        self.master.ask("REPLICAOF", "NO", "ONE")
        self.master.ask("CONFIG", "SET", "port", PORT)


class Container:
    def __init__(self, chance: random.Random, name: str, fault_s: float, query: str) -> None:
        self.name = name
        self.client = chance.choice([client for client, argv in HOLDERS.items() if shutil.which(argv[0])])
        self.init = chance.choice([init for init, argv in INITS.items() if not argv or shutil.which(argv[0])])
        self.ask_at_s = chance.choice((0, FAULT_AT_S + chance.uniform(-0.02, 0.1)))
        self.end_at_s = FAULT_AT_S + chance.choice((0, fault_s * chance.random(), fault_s)) + chance.uniform(-0.02, 0.1)
        self.has_hold = chance.random() < 0.3
        self.request = f"lock {name} {chance.choice((0, 0, 300, 1500))} {HOLD_MS if self.has_hold else ''}"
        of_libraries = [] if self.client == "command" else ["close", f"queue {name}\nexit"]
        self.ending = chance.choice(["", "release", *of_libraries])
        self.held_from = self.held_until = math.inf
        variables = environment(URL + query)
        self.holder = Holder([*CONTAINER, *USER, *INITS[self.init], *HOLDERS[self.client]], variables)
        self.holder.send("ping")

    def __str__(self) -> str:
        return (
            f"{self.client} below {self.init}: {self.request!r} at {self.ask_at_s:.3f}, {self.ending!r} at "
            f"{self.end_at_s:.3f}, held from {self.held_from:.3f} to {self.held_until:.3f}: {self.holder.errors()!r}"
        )

    def has_run(self) -> bool:
        return self.held_from != math.inf

    def play(self, start: float) -> None:
        time.sleep(self.ask_at_s)
        if self.holder.ask(self.request).startswith("ok"):
            self.held_from = time.monotonic() - start
            time.sleep(max(0, self.end_at_s - self.held_from))
            self.held_until = time.monotonic() - start
            if self.ending:
                self.holder.send(self.ending)
        self.holder.exit()


class OnceJob:
    """A container with `run --once`. Its command prints the times of its start and of its success."""

    def __init__(self, chance: random.Random, name: str, control: str | None) -> None:
        ending = chance.choice(("date +%s.%N", "date +%s.%N", "exit 3", "kill -9 $$"))
        options = ["--once", "10m", "-w", "3"]
        if control == "repeat":
            ending = "date +%s.%N"
            options = []
        elif control == "skip":
            ending = "exit 3"
            options = ["-n", "-E", "0", "--hold", "10m"]
        self.script = f"date +%s.%N; sleep {chance.uniform(0, 2 * FAULT_AT_S):.3f}; {ending}"
        self.argv = [*CONTAINER, *USER, "redmutex", "run", *options, name, "sh", "-c", self.script]

    def __str__(self) -> str:
        return f"{self.script!r} exited with {self.result.returncode}: {self.result.stdout + self.result.stderr!r}"

    def play(self) -> None:
        self.result = subprocess.run(self.argv, env=environment(URL), capture_output=True, text=True, check=False)
        self.exited_at = time.time()
        self.started_at, self.succeeded_at, *_ = [*map(float, self.result.stdout.split()), math.inf, math.inf]

    def has_recorded_success(self) -> bool:
        has_warned = "may be repeated" in self.result.stderr
        return self.succeeded_at < math.inf and self.result.returncode == 0 and not has_warned


def check_once(jobs: list[OnceJob]) -> None:
    def violation(problem: str) -> Violation:
        return Violation("\n    ".join([problem, *map(str, jobs)]))

    succeeded_at = min(job.succeeded_at for job in jobs)
    if any(job.result.returncode == 0 and job.exited_at < succeeded_at for job in jobs):
        raise violation("status 0 without a success")
    for first, second in itertools.permutations(jobs, 2):
        if first.has_recorded_success() and first.started_at < second.started_at < math.inf:
            raise violation("successful work was repeated")


class ContainerTorture:
    def __init__(self, arguments: argparse.Namespace) -> None:
        use_default_timeouts()  # some faults are meant to outlast them
        self.arguments = arguments
        self.chance = random.Random(f"containers {arguments.seed}")
        self.store = Store()
        self.counts: collections.Counter[str] = collections.Counter()

    def check(self, name: str, users: list[Container], fault: str) -> None:
        def violation(problem: str) -> Violation:
            return Violation("\n    ".join([f"{problem}, after {fault}", *map(str, users)]))

        if any(a.held_from <= b.held_from < a.held_until for a, b in itertools.permutations(users, 2)):
            raise violation(f"two holders of {name}")
        if any("Traceback" in user.holder.errors() for user in users):
            raise violation("a program has failed")
        left_ms = self.store.master.ask("PTTL", key_of(name))
        is_cooling = any(user.has_hold and user.has_run() for user in users)
        has_warned = any(f"'{name}' may stay locked" in user.holder.errors() for user in users)
        if left_ms > CUT_LEASE_MS and not is_cooling and not has_warned:
            raise violation(f"a lock stays without a warning: {name}, for {left_ms} ms")
        if has_warned and self.arguments.verbose:
            print(violation("allowed: a warning"), flush=True)
        self.counts.update(jobs=len(users), granted=sum(user.has_run() for user in users), warned=has_warned)

    def play_round(self, number: int) -> None:
        fault = self.chance.choice((self.store.reset, self.store.pause, self.store.outage, self.store.failover))
        (fault_s,) = self.chance.choices((0.01, 0.3, 1.6, 7), weights=(6, 6, 8, 1))
        names = [f"job{number}-{i}" for i in range(self.arguments.jobs)]
        self.store.prepare()
        queries = [f"?key={i}:{{name}}" if self.arguments.control == "overlap" else "" for i in range(len(names))]
        containers = [Container(self.chance, self.chance.choice(names), fault_s, query) for query in queries]
        for container in containers:
            container.holder.expect("ok")
        if self.arguments.control == "leak":
            self.store.master.ask("SET", key_of(names[0]), "leaked", "PX", HOLD_MS)
        once_jobs = [OnceJob(self.chance, f"once{number}", self.arguments.control) for _ in names]
        with concurrent.futures.ThreadPoolExecutor(len(containers) + len(once_jobs)) as pool:
            once_plays = pool.map(OnceJob.play, once_jobs)
            plays = pool.map(Container.play, containers, itertools.repeat(time.monotonic()))
            time.sleep(FAULT_AT_S)
            fault(fault_s)
            list(plays)  # raises their exceptions
            list(once_plays)
        self.counts[f"{fault.__name__}s"] += 1
        for name in names:
            self.check(name, [one for one in containers if one.name == name], f"{fault_s} s of {fault.__name__}")
        check_once(once_jobs)
        self.counts["successes with --once"] += sum(job.has_recorded_success() for job in once_jobs)
        self.counts["skips"] += sum(job.result.returncode == 0 and job.started_at == math.inf for job in once_jobs)
        for container in containers:
            container.holder.close()

    def run(self) -> int:
        start = time.monotonic()
        status = 0
        numbers = itertools.count()
        world.limit(self.arguments.seconds + 900)
        try:
            while time.monotonic() < start + self.arguments.seconds:
                self.play_round(next(numbers))
            if not self.counts["granted"]:
                raise Violation("no lock was granted")
        except Violation as violation:
            print(f"FAIL: {violation}")
            status = 1
        counts = ", ".join(f"{count} {what}" for what, count in sorted(self.counts.items()))
        print(f"containers, seed {self.arguments.seed}, {time.monotonic() - start:.0f} s: {counts}")
        return status
