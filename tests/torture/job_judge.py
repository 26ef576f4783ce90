# SPDX-License-Identifier: MIT
"""The running jobs of tests/torture/jobs, and what their reports may say after which fault."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import math
import os
import subprocess
import time
from typing import Any

import job_step
from job_plans import Plan
from job_setups import Host


class Violation(Exception):
    pass


class Job:
    def __init__(self, number: int, plan: Plan, host: Host) -> None:
        self.number, self.plan, self.host = number, plan, host
        self.start_time, self.end_time = time.monotonic(), math.inf
        self.output = b""
        self.saw_outage = False  # a request may have found no daemon
        self.n_blows = 0  # faults that may cost it a lock
        self.is_unprotected = False  # the daemon may forget its locks
        self.pipe, writer = os.pipe()
        os.set_blocking(self.pipe, False)
        self.process = subprocess.Popen(
            job_step.step("take", dataclasses.asdict(plan)), env={**host.env, "TORTURE_JOB": str(number)},
            stdin=subprocess.DEVNULL, stdout=writer, stderr=writer, start_new_session=True,
        )  # fmt: skip
        os.close(writer)

    def __str__(self) -> str:
        lines = self.output.decode(errors="replace").splitlines()
        title = f"job {self.number}, from {self.start_time:.3f} to {self.end_time:.3f}: {self.plan}"
        return "\n    ".join([title, *lines])

    def has_ended(self) -> bool:
        """Collect its output, which ends with the last of its processes."""
        with contextlib.suppress(BlockingIOError):
            while self.end_time == math.inf:
                data = os.read(self.pipe, 65536)
                self.output += data
                if not data:
                    self.end_time = time.monotonic()
                    os.close(self.pipe)
        return self.end_time != math.inf

    def reports(self) -> list[Any]:
        return [json.loads(line[line.index(b"@{") + 1:]) for line in self.output.splitlines() if b"@{" in line]

    def processes(self) -> dict[int, str]:
        """Return their names by pid, without a daemon that the job has started."""
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as variables:
                if f"TORTURE_JOB={self.number}".encode() in variables.read().split(b"\0"):
                    with open(f"/proc/{pid}/comm", encoding="utf-8") as comm:
                        found[int(pid)] = comm.read().strip()
        return {pid: name for pid, name in found.items() if name != "redmutexd"}

    def may_outlive(self, name: str, depth: int) -> bool:
        """Whether the manuals allow its work to continue without that lock.

        A second blow can hit the helper process of `run` while it cleans up after the first.
        """
        plans = [plan for plan in self.plan.walk() if plan.name == name and plan.depth == depth]
        return any(self.is_unprotected or self.n_blows > (1 if plan.is_supervised() else 0) for plan in plans)


class Judge:
    def __init__(self) -> None:
        self.jobs: list[Job] = []  # of this round
        self.counts: collections.Counter[str] = collections.Counter()

    def running(self, host: Host | None = None) -> list[Job]:
        return [job for job in self.jobs if job.end_time == math.inf and host in (None, job.host)]

    def since(self, start: float, host: Host) -> list[Job]:
        return [job for job in self.jobs if job.end_time >= start and job.host is host]

    def check(self, job: Job) -> None:
        """Raise a Violation unless each report of an ended job is allowed."""
        if b"Traceback" in job.output and not job.n_blows:
            raise Violation(f"a program has failed in {job}")
        for report in job.reports():
            event = report["event"]
            may_lose = job.n_blows > 0 or job.is_unprotected
            if event == "overlap":
                self.check_overlap(job, report)
            elif event != "granted" and not may_lose and not (event == "refused" and job.saw_outage):
                raise Violation(f"a lock was lost or refused without need in {job}")
            self.counts[event] += 1

    def check_overlap(self, job: Job, report: Any) -> None:
        present = [other for other in self.jobs if other.start_time <= report["time"] <= other.end_time]
        if not any(other.may_outlive(report["name"], report["depth"]) for other in present):
            others = [str(other) for other in present if other is not job]
            raise Violation("\n".join([f"two holders of {report['name']} in {job}", *others]))
