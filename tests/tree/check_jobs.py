# SPDX-License-Identifier: MIT
"""scripts/jobs finds the limits of a container. Each test shows it a /proc and cgroups of its own."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import own_machine
import world

GIB = 2**30
ENTER = 'mount --bind cgroup /sys/fs/cgroup && mount --bind proc /proc && exec "$0"'
VERSION_1 = "4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/"


def run_jobs(files: dict[str, object], **variables: str) -> subprocess.CompletedProcess[str]:
    """By default, the machine has 64 processors and 256 GiB."""
    own_machine.require()
    defaults = {"proc/self/cgroup": "0::/", "proc/meminfo": f"MemTotal: {2**28} kB", "cgroup/cgroup.procs": 1}
    environment = {"PATH": os.environ["PATH"], "OMP_NUM_THREADS": "64", **variables}
    argv = ["unshare", "--mount", "sh", "-c", ENTER, f"{world.SRCDIR}/scripts/jobs"]
    with tempfile.TemporaryDirectory() as root:
        for name, content in {**defaults, **files}.items():
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
            Path(root, name).write_text(f"{content}\n", "ascii")
        return subprocess.run(argv, cwd=root, env=environment, capture_output=True, text=True, check=True)


class Jobs(unittest.TestCase):
    def expect(self, n_jobs: int, files: dict[str, object], **variables: str) -> None:
        done = run_jobs(files, **variables)
        self.assertEqual((done.stdout, done.stderr), (f"{n_jobs}\n", ""))

    def test_a_small_machine_uses_all_its_processors(self) -> None:
        self.expect(3, {}, OMP_NUM_THREADS="3")

    def test_a_large_machine_has_a_ceiling(self) -> None:
        self.expect(4, {"cgroup/cpu.max": "max 100000", "cgroup/memory.max": "max"})

    def test_a_quota_is_rounded_up(self) -> None:
        for quota_us, n_jobs in ((10000, 1), (150000, 2), (200000, 2)):
            self.expect(n_jobs, {"cgroup/cpu.max": f"{quota_us} 100000"})

    def test_the_quota_of_an_ancestor_counts(self) -> None:
        quotas = {"cgroup/a/cpu.max": "200000 100000", "cgroup/a/b/cpu.max": "300000 100000"}
        self.expect(2, {"proc/self/cgroup": "0::/a/b", **quotas})

    def test_memory_limits_the_jobs(self) -> None:
        self.expect(2, {"cgroup/memory.max": GIB, "cgroup/memory.high": "max"})
        self.expect(1, {"cgroup/memory.max": "max", "cgroup/memory.high": GIB // 4})
        self.expect(2, {"proc/meminfo": "MemTotal:  1000000 kB"})

    def test_version_1_may_have_the_container_at_its_root(self) -> None:
        unlimited = {
            "proc/self/cgroup": VERSION_1,
            "cgroup/cpu,cpuacct/cpu.cfs_quota_us": -1,
            "cgroup/cpu,cpuacct/cpu.cfs_period_us": 100000,
            "cgroup/memory/memory.limit_in_bytes": 2**63 - 4096,
        }
        self.expect(4, unlimited)
        self.expect(3, {**unlimited, "cgroup/cpu,cpuacct/cpu.cfs_quota_us": 300000})
        self.expect(2, {**unlimited, "cgroup/memory/memory.limit_in_bytes": GIB})

    def test_the_user_overrides_all_limits(self) -> None:
        self.expect(32, {"cgroup/cpu.max": "200000 100000"}, JOBS="32")

    def test_an_invalid_override_gets_a_warning(self) -> None:
        done = run_jobs({}, JOBS="max")
        self.assertEqual(done.stdout, "4\n")
        self.assertIn("JOBS='max'", done.stderr)
