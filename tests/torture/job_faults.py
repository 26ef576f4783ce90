# SPDX-License-Identifier: MIT
"""The faults of tests/torture/jobs. Each is a generator that yields while it waits, so that jobs keep starting."""

from __future__ import annotations

import contextlib
import os
import random
import shutil
import signal
import socket
import subprocess
import time
from typing import Any, Callable, Generator, Iterator

import own_machine
import world
from job_judge import Judge, Kill, Violation
from job_plans import SLOT_COUNTS
from job_setups import LONG_LEASE_S, Host, UrlHost

SYSTEM_CALLS = (
    "all",
    "sendto,sendmsg",
    "sendto,sendmsg",
    "write,writev",
    "pwrite64",
    "read,recvmsg,recvfrom",
    "close",
    "accept4",
    "epoll_ctl",
    "fcntl",
    "openat",
)


def sleep(seconds: float) -> Iterator[None]:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        yield


def until(what: str, condition: Callable[[], Any], seconds: float = world.WAIT_S) -> Generator[None, None, Any]:
    end = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > end:
            raise Violation(f"{what} did not come in {seconds} s")
        yield
    return value


def send(pid: int, number: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


class Faults:
    def __init__(self, chance: random.Random, judge: Judge, can_trace: bool) -> None:
        self.chance, self.judge, self.can_trace = chance, judge, can_trace
        self.lease_s = LONG_LEASE_S
        self.log: list[str] = []

    def note(self, text: str) -> None:
        self.log.append(f"{time.monotonic():.3f} {text}")

    def inject(self, host: Host, hurts_state: bool) -> Iterator[None]:
        """Inject one random fault, and wait until the daemon is back."""
        crashes = [self.crash, *[self.crash_in_system_call] * (3 * self.can_trace)]
        if isinstance(host, UrlHost):
            # After a crash, everybody waits for the leases to end.
            menu = crashes if self.chance.random() < 0.04 else [self.pause, self.kill_process, self.kill_process]
        else:
            menu = [*crashes, self.restart, self.upgrade, self.reload, self.pause, *[self.kill_process] * 3]
            menu += [self.delete_state, self.fill_disk] * hurts_state
        fault = self.chance.choice(menu)
        status = yield from until("an answer of the daemon", host.status)
        self.note(f"{fault.__name__}, with the daemon {status['pid']}")
        self.judge.counts["faults"] += 1
        yield from fault(host, status)

    @contextlib.contextmanager
    def outage(self, host: Host) -> Iterator[None]:
        start = time.monotonic()
        yield
        for job in self.judge.since(start, host):
            job.saw_outage = True
            if isinstance(host, UrlHost):
                job.kills.append(Kill(start, ends_supervision=True))

    def replace_daemon(self, host: Host, pid: int, number: int) -> Iterator[None]:
        send(pid, number)
        yield from until("the end of the daemon", lambda: own_machine.has_exited(pid))
        self.note("the daemon has ended")
        yield from sleep(self.chance.choice((0, 0, 0.5)) * self.chance.random())
        host.start()
        yield from until("the next daemon", host.status)

    def crash(self, host: Host, status: Any) -> Iterator[None]:
        with self.outage(host):
            yield from self.replace_daemon(host, status["pid"], signal.SIGKILL)

    def restart(self, host: Host, status: Any) -> Iterator[None]:
        if self.chance.random() < 0.5:
            self.change_slots(host)
        with self.outage(host):
            yield from self.replace_daemon(host, status["pid"], signal.SIGUSR1)

    def crash_in_system_call(self, host: Host, status: Any) -> Iterator[None]:
        pid, calls, nth = status["pid"], self.chance.choice(SYSTEM_CALLS), self.chance.randint(1, 6)
        inject = f"inject={calls}:error=EINTR:signal=KILL:when={nth}"
        self.note(inject)
        with self.outage(host):
            argv = ["strace", "-o", "/dev/null", "-p", str(pid), "-e", inject]
            with subprocess.Popen(argv, stderr=subprocess.PIPE) as strace:
                assert strace.stderr
                strace.stderr.readline()  # it has attached
                if not isinstance(host, UrlHost) and self.chance.random() < 0.25:
                    number = self.chance.choice((signal.SIGUSR1, signal.SIGUSR2))
                    self.note(number.name)
                    send(pid, number)
                end = time.monotonic() + 2
                yield from until("the system call", lambda: own_machine.has_exited(pid) or time.monotonic() > end)
                yield from self.replace_daemon(host, pid, signal.SIGKILL)

    def change_slots(self, host: Host) -> None:
        slots = self.chance.choice(SLOT_COUNTS)
        self.note(f"{slots} slots")
        host.configure(slots, self.lease_s)

    def upgrade(self, host: Host, status: Any) -> Iterator[None]:
        if self.chance.random() < 0.5:
            self.change_slots(host)
        send(status["pid"], signal.SIGUSR2)
        yield

    def reload(self, host: Host, status: Any) -> Iterator[None]:
        self.change_slots(host)
        send(status["pid"], signal.SIGHUP)
        yield

    def pause(self, _: Host, status: Any) -> Iterator[None]:
        send(status["pid"], signal.SIGSTOP)
        yield from sleep(1.5 * self.chance.random())
        send(status["pid"], signal.SIGCONT)

    def kill_process(self, host: Host, _: Any) -> Iterator[None]:
        """Kill one process of a job: `run`, its helper process, a command, or a library's client."""
        unharmed = [job for job in self.judge.running(host) if not job.kills]
        if self.chance.random() < 0.7:
            unharmed = [job for job in unharmed if job.reports()]  # most others only wait
        victims = [(job, pid, name) for job in unharmed for pid, name in job.processes().items()]
        if victims:
            job, pid, name = self.chance.choice(victims)
            number = self.chance.choice((signal.SIGKILL, signal.SIGKILL, signal.SIGTERM))
            self.note(f"{number.name} for {name} {pid} of job {job.number}: {job.processes()}")
            job.kills.append(Kill(time.monotonic(), ends_supervision=name == "rmx-guard"))
            send(pid, number)
        yield

    def delete_state(self, host: Host, status: Any) -> Iterator[None]:
        os.rename(f"{host.disk}/state", f"{host.disk}/deleted")
        shutil.rmtree(f"{host.disk}/deleted", ignore_errors=True)
        # A crash before that would lose the locks.
        path = status.get("state_file", f"{host.disk}/state/file")
        yield from until("a new state file", lambda: os.path.exists(path) and offers_proofs(status))

    def fill_disk(self, host: Host, status: Any) -> Iterator[None]:
        start = time.monotonic()
        with contextlib.suppress(OSError), open(f"{host.disk}/filler", "wb", buffering=0) as filler:
            while True:
                filler.write(bytes(1 << 20))
        yield from sleep(2 * self.chance.random())
        os.unlink(f"{host.disk}/filler")
        yield from until("the recovery of the state file", lambda: offers_proofs(status))
        for job in self.judge.since(start, host):
            job.saw_full_disk = True


def offers_proofs(status: Any) -> bool:
    """A daemon refuses a proof of life while it cannot record locks."""
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect(next(path for path in status["sockets"] if path.startswith("/")))
        peer.sendall(b"HELLO resume=yes\n")
        return peer.recv(4096).startswith(b"OK")
