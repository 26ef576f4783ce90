# SPDX-License-Identifier: MIT
"""An environment in which the user daemon and the URL daemon belong to a made-up user. See spare_user_preload.c."""

import os
import random
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import world
from versions import has_node

PRELOAD = f"{world.BUILD}/tests/spare_user_preload.so"
UNUSED_UIDS = range(0x7800_0000, 0x7F00_0000)  # above the ranges of users and containers


class SpareUser:
    def __init__(self) -> None:
        self.uid = random.choice(UNUSED_UIDS)
        self.home = Path(tempfile.mkdtemp(prefix="rmx", dir="/tmp"))  # the URL daemon needs a short path
        self.uid_map = f"{os.geteuid()} {self.uid} 1"
        (self.home / "uid_map").write_text(self.uid_map, "ascii")
        self.variables = {
            "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0",
            "HOME": str(self.home),
            "LD_LIBRARY_PATH": os.environ.get("LD_LIBRARY_PATH", ""),
            "LD_PRELOAD": PRELOAD,
            "PATH": f"{world.BUILD}/client:{world.BUILD}/daemon:{os.environ['PATH']}",
            "SPARE_UID_MAP": f"{self.home}/uid_map",
            "TMPDIR": str(self.home),
        }

    def output_of(self, *argv: str) -> str:
        return subprocess.check_output(argv, env=self.variables, text=True).strip()

    def require_preload(self, *programs: str) -> None:
        """Skip the tests if a C program or an interpreter would reach the real user's daemon."""
        assert os.path.exists(PRELOAD), f"{PRELOAD} is not built"
        for program in programs:
            if "INTERP" not in self.output_of("readelf", "--program-headers", program):
                raise unittest.SkipTest(f"{program} ignores LD_PRELOAD")
        probes = [(sys.executable, "-c", "print(open('/proc/self/uid_map').read())")]
        if has_node():
            probes.append(("node", "-p", "fs.readFileSync('/proc/self/uid_map', 'latin1')"))
        for probe in probes:
            if self.output_of(*probe) != self.uid_map:
                raise unittest.SkipTest(f"{probe[0]} ignores LD_PRELOAD")

    def remove(self) -> None:
        for directory in (self.home, f"/tmp/redmutexd-{self.uid}", f"/dev/shm/redmutexd-{self.uid}"):
            shutil.rmtree(directory, ignore_errors=True)
