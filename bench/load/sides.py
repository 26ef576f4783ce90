# SPDX-License-Identifier: MIT
"""Runs application.py or application.js as one side of a comparison."""

import json
import os
import re
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import certificates
import world
from load import results


class Row(NamedTuple):
    title: str
    language: str
    work: str
    callers: int = 1
    processes: int = 1


class Tree(NamedTuple):
    """The source and the build of one version."""

    source: str
    build: str


THIS_TREE = Tree(world.SRCDIR, world.BUILD)


def start(stack: ExitStack, *argv: str, **variables: str) -> subprocess.Popen[str]:
    process = subprocess.Popen(
        argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, **variables}
    )
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def start_relay(stack: ExitStack, port: int, round_trip_us: int) -> int:
    """Return the port on which the server is that far away."""
    if round_trip_us == 0:
        return port
    return int(start(stack, "bench/bench_relay", str(port), str(round_trip_us)).stdout.readline())


class Side:
    """The processes of one library, with their relay and their server."""

    def __init__(
        self, stack: ExitStack, library: str, row: Row, ca: Path, round_trip_us: int, tree: Tree = THIS_TREE
    ) -> None:
        self.n_locks = 0
        self.redis = stack.enter_context(certificates.TlsRedis(certificates.make_signed(ca, "server")))
        port = start_relay(stack, int(self.redis.address.split(":")[1]), round_trip_us)
        interpreter = world.python_with("redis") if row.language == "py" else "node"
        program = f"{world.SRCDIR}/bench/load/application.{row.language}"
        argv = [interpreter, program, library, row.work, str(row.callers), f"127.0.0.1:{port}", str(ca)]
        variables = {
            "PATH": f"{tree.build}/client:{os.environ['PATH']}",
            "PYTHONPATH": ":".join(filter(None, [f"{tree.source}/client/python", os.environ.get("PYTHONPATH")])),
            "NODE_PATH": str(results.NODE_MODULES),
            "CLIENT_DIRECTORY": f"{tree.source}/client/node",
        }
        self.workers = [start(stack, *argv, **variables) for _ in range(row.processes)]
        self.warm_up()
        self.redis.ask("CONFIG", "RESETSTAT")
        self.n_locks = 0

    def work(self, seconds: float) -> list[float]:
        for worker in self.workers:
            print(seconds, file=worker.stdin, flush=True)
        waits_ms = [wait_ms for worker in self.workers for wait_ms in json.loads(worker.stdout.readline())]
        self.n_locks += len(waits_ms)
        return waits_ms

    def n_connections(self) -> int:
        return len(self.redis.ask("CLIENT", "LIST").splitlines()) - 1

    def warm_up(self) -> None:
        """Work until a turn opens no connection. redis-py may spend several turns on that."""
        n_before = -1
        while (n_now := self.n_connections()) > n_before:
            n_before = n_now
            self.work(1)

    def measure_ms(self, seconds: float) -> float:
        """Return the time for each lock."""
        began_s = time.perf_counter()
        n_locks = len(self.work(seconds))
        return (time.perf_counter() - began_s) * 1000 / n_locks

    def costs(self) -> tuple[str, str]:
        """Return the server's connections, and its commands for each lock, including those in scripts."""
        info = dict(re.findall(r"(\w+):(\d+)", self.redis.ask("INFO").decode()))
        return str(self.n_connections()), f"{int(info['total_commands_processed']) / self.n_locks:.1f}"
