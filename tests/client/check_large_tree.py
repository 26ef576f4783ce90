# SPDX-License-Identifier: MIT
"""A command with many processes is cheap to watch, and is killed before its lease ends."""

import re
import resource
import subprocess
import unittest
from pathlib import Path

from world import BUILD, WAIT_S, Daemon, until

PROCESSES = 4000
REDMUTEX = f"{BUILD}/client/redmutex"
# All processes ignore SIGTERM. The youngest, which a search finds last, fails if it sees the next holder's file.
JOB = f"""
trap '' TERM
exec 9<&0
i=0
while [ $((i += 1)) -le {PROCESSES} ]; do read -r line <&9 & done
(while [ ! -e next ]; do sleep 0.01; done; : >overlap) &
: >complete
wait
"""


def setUpModule() -> None:
    if 0 <= resource.getrlimit(resource.RLIMIT_NPROC)[0] < 2 * PROCESSES:
        raise unittest.SkipTest(f"RLIMIT_NPROC is below {2 * PROCESSES}")


class LargeTree(unittest.TestCase):
    def test_no_process_runs_beside_the_next_holder(self) -> None:
        daemon = Daemon("[mutex m]\nurl = local:\n")
        self.addCleanup(daemon.end)
        directory = Path(daemon.path).parent
        run = [REDMUTEX, "-s", daemon.path, "run", "--quiet"]
        with subprocess.Popen(
            [*run, "-t", "6", "m", "sh", "-c", f"echo; {JOB}"],
            cwd=directory,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as job:
            assert job.stdout is not None
            job.stdout.readline()
            subprocess.run([*run, "m", "touch", "next"], cwd=directory, check=True, timeout=WAIT_S)
            self.assertEqual(job.wait(WAIT_S), 76)
        if not (directory / "complete").exists():
            self.skipTest(f"this machine did not start {PROCESSES} processes within the lease")
        self.assertFalse((directory / "overlap").exists())

    def test_background_processes_are_searched_once_for_each_wake_up(self) -> None:
        def count(name: str, file: str) -> int:
            return int(re.findall(rf"^{name}:\s*(\d+)", Path(f"/proc/{guard}/{file}").read_text(), re.MULTILINE)[0])

        def n_sleeps() -> int:
            return count("voluntary_ctxt_switches", "status")

        if not Path("/proc/self/io").exists() or not Path("/proc/thread-self/children").exists():
            self.skipTest("this kernel counts no reads, or lists no children")
        daemon = Daemon("[mutex m]\nurl = local:\n")
        self.addCleanup(daemon.end)
        script = "exec 9<&0; for i in $(seq 100); do read -r line <&9 & done; echo $PPID"
        run = [REDMUTEX, "-s", daemon.path, "run", "--quiet", "m", "sh", "-c", script]
        with subprocess.Popen(run, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as job:
            assert job.stdout is not None
            guard = int(job.stdout.readline())
            job.wait(WAIT_S)
            first_sleep, first_read = n_sleeps(), count("syscr", "io")
            until("six searches", lambda: n_sleeps() >= first_sleep + 6)
            n_reads = count("syscr", "io") - first_read
            # A search reads the status and the children of each process. One may be under way.
            self.assertLess(n_reads / (n_sleeps() - first_sleep + 1), 100 * 3)
