# SPDX-License-Identifier: MIT
"""Lets pytest run the Python tests. It never imports them: each file gets a process of tests/run.

The tests fork, handle signals, and kill every process of their namespace, so they cannot share pytest's process.
"""

from __future__ import annotations

import json
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

TESTS = Path(__file__).resolve().parent
EXIT_TIMEOUT_S = 60

# The files that `make check` leaves out need built packages, downloads or much time. They run only if they are named.
MAKEFILES = "".join(path.read_text("utf-8") for path in TESTS.glob("*/local.mk"))
collect_ignore = [path for path in TESTS.glob("*/check_*.py") if str(path.relative_to(TESTS)) not in MAKEFILES]
collect_ignore.append(TESTS / "data")


class Worker:
    """A process of tests/run. It sends a line of JSON at its start, after each test, and at its end."""

    def __init__(self, file: Path) -> None:
        self.socket, other_end = socket.socketpair()
        self.is_busy = True
        with other_end:
            fd = other_end.fileno()
            # Some tests stop a process, which gets SIGHUP if its group is orphaned. A new group has pytest as a parent.
            self.process = subprocess.Popen(
                [sys.executable, TESTS / "run", f"--serve={fd}", file],
                stdin=subprocess.DEVNULL,
                pass_fds=[fd],
                preexec_fn=os.setpgrp,
            )

    def receive(self) -> dict[str, list[str]]:
        """Return the next reply, unless it makes the current test fail or skip."""
        self.is_busy = True
        line = b""
        while not line.endswith(b"\n"):
            has_exited = self.process.poll() is not None  # a forked child may keep the socket open
            is_readable = bool(select.select([self.socket], [], [], 1)[0])
            data = self.socket.recv(65536) if is_readable else b""
            if not data and (is_readable or has_exited):
                pytest.fail(f"tests/run exited with status {self.process.wait()}", pytrace=False)
            line += data
        self.is_busy = False
        reply: dict[str, list[str]] = json.loads(line)
        if reply.get("failures"):
            pytest.fail("\n".join(reply["failures"]), pytrace=False)
        if reply.get("skips"):
            pytest.skip("; ".join(dict.fromkeys(reply["skips"])))
        return reply

    def run(self, name: str) -> None:
        self.socket.sendall(f"{name}\n".encode())
        self.receive()

    def finish(self) -> None:
        """Tear the fixtures down."""
        self.socket.shutdown(socket.SHUT_WR)
        self.receive()

    def close(self) -> None:
        try:
            if self.is_busy and self.process.poll() is None:
                os.killpg(self.process.pid, signal.SIGINT)
            self.process.wait(EXIT_TIMEOUT_S)
        finally:
            self.process.kill()
            self.socket.close()


class File(pytest.File):
    worker: Worker | None = None

    def start_worker(self) -> list[str]:
        """Return the names of the tests."""
        self.teardown()
        worker = Worker(self.path)
        try:
            names = worker.receive()["tests"]
        except BaseException:
            worker.close()
            raise
        self.worker = worker
        return names

    def collect(self) -> Iterator[Class]:
        classes: dict[str, list[str]] = {}
        for name in self.start_worker():
            class_name, _, method = name.partition(".")
            classes.setdefault(class_name, []).append(method)
        self.teardown()
        for name, methods in classes.items():
            yield Class.from_parent(self, name=name, methods=methods)

    def run(self, name: str) -> None:
        if self.worker is None or self.worker.is_busy:  # it has died in the previous test
            self.start_worker()
        assert self.worker is not None
        self.worker.run(name)

    def teardown(self) -> None:
        worker = self.worker
        self.worker = None
        if worker is not None:
            try:
                if not worker.is_busy:
                    worker.finish()
            finally:
                worker.close()


class Class(pytest.Collector):
    def __init__(self, *, methods: list[str], **arguments: Any) -> None:
        super().__init__(**arguments)
        self.methods = methods

    def collect(self) -> list[Method]:
        return [Method.from_parent(self, name=name) for name in self.methods]


class Method(pytest.Item):
    parent: Any

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"{self.parent.name}.{self.name}"

    def runtest(self) -> None:
        self.parent.parent.run(f"{self.parent.name}.{self.name}")


def pytest_pycollect_makemodule(module_path: Path, parent: pytest.Collector) -> File | None:
    return File.from_parent(parent, path=module_path) if module_path.name.startswith("check_") else None
