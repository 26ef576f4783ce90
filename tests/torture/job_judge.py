# SPDX-License-Identifier: MIT
"""The running jobs of tests/torture/jobs, and what their reports may say after which fault."""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import json
import math
import os
import re
import subprocess
import time
from typing import Any

import job_step
from job_plans import MIXED, Plan
from job_setups import Host


class Violation(Exception):
    pass


@dataclasses.dataclass
class Kill:
    """The death of a process of a job, or of a daemon without a state file."""

    time: float
    ends_supervision: bool  # nothing will stop the job's background processes


def may_outlive_lock(plan: Plan, kills: list[Kill], overlap: Any) -> bool:
    """Whether the manuals allow that the plan's work has continued without its lock, after these kills in its job."""
    earlier = [kill for kill in kills if kill.time <= overlap["time"]]
    if "--children" in plan.options or plan.number in overlap["commands"]:
        return False
    # If one kill hits the command, its children are background processes at the next kill.
    has_background = plan.leaves_background() or len(earlier) > 1
    return has_background and any(kill.ends_supervision for kill in earlier)


class Job:
    def __init__(self, number: int, plan: Plan, host: Host) -> None:
        self.number = number
        self.plan = plan
        self.host = host
        self.start_time = time.monotonic()
        self.end_time = math.inf
        self.output = b""
        self.saw_outage = False  # a request may have found no daemon
        self.kills: list[Kill] = []
        self.saw_no_state_file = False  # it was deleted, and the disk had no room for a new one
        self.pipe, writer = os.pipe()
        os.set_blocking(self.pipe, False)
        self.process = subprocess.Popen(
            job_step.step("take", dataclasses.asdict(plan)),
            env={**host.env, "TORTURE_JOB": str(number)},
            stdin=subprocess.DEVNULL,
            stdout=writer,
            stderr=writer,
            start_new_session=True,
        )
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
        return [json.loads(text) for text in re.findall(rb"@(\{.*)\n", self.output)]

    def processes(self) -> dict[int, str]:
        """Return their names by pid, without a daemon that the job has started."""
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as variables:
                if f"TORTURE_JOB={self.number}".encode() in variables.read().split(b"\0"):
                    with open(f"/proc/{pid}/comm", encoding="utf-8") as comm:
                        found[int(pid)] = comm.read().strip()
        return {pid: name for pid, name in found.items() if name != "redmutexd"}

    def may_be_forgotten(self) -> bool:
        return self.saw_no_state_file and self.saw_outage

    def may_explain(self, overlap: Any) -> bool:
        """Whether one of the two holders is in this job, and may have lost its lock."""
        plans = [plan for plan in self.plan.walk() if plan.number in (overlap["number"], overlap["rival"])]
        return any(self.may_be_forgotten() or may_outlive_lock(plan, self.kills, overlap) for plan in plans)

    def may_fail(self, report: Any) -> bool:
        if self.kills or self.may_be_forgotten():
            return True
        is_unsupported = report["name"] == MIXED and report["shared"]
        return bool(report["event"] == "refused" and (self.saw_outage or is_unsupported))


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
        if b"Traceback" in job.output and not job.kills:
            raise Violation(f"a program has failed in {job}")
        for report in job.reports():
            event = report["event"]
            if event == "overlap":
                self.check_overlap(job, report)
            elif event != "granted" and not job.may_fail(report):
                raise Violation(f"a lock was lost or refused without need in {self.with_others(job, report)}")
            self.counts[event] += 1

    def check_overlap(self, job: Job, report: Any) -> None:
        victim = next((other for other in self.jobs if other.may_explain(report)), None)
        if not victim:
            raise Violation(f"two holders of {report['name']} in {self.with_others(job, report)}")
        cause = "a restart without a state file" if victim.may_be_forgotten() else "a kill"
        print(f"allowed: two holders of {report['name']}, after {cause} in job {victim.number}", flush=True)

    def with_others(self, job: Job, report: Any) -> str:
        """Describe the job, and all others that ran at the time of its report."""
        present = [other for other in self.jobs if other.start_time <= report["time"] <= other.end_time]
        return "\n".join([str(job), *(str(other) for other in present if other is not job)])
