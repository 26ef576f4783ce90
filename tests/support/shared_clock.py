# SPDX-License-Identifier: MIT
"""The clock of test_clock.h, for tests in Python. Redis and the test itself stay on real time."""

import ctypes
import mmap
import os
import time
from pathlib import Path

import world

PRELOAD = "test_clock_preload.so"
BUILT_PRELOAD = f"{world.BUILD}/tests/{PRELOAD}"
SECOND_NS = 10**9
STOPPING = -1  # TEST_CLOCK_STOPPING


class Times(ctypes.Structure):
    """struct test_clock"""

    _fields_ = [("stopped_ns", ctypes.c_int64), ("offset_ns", ctypes.c_int64)]


def clock_variables(directory: str, preload: str) -> dict[str, str]:
    return {
        "LD_PRELOAD": preload,
        "REDMUTEXD_TEST_CLOCK": f"{directory}/clock",
        "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0",
    }


class SharedClock:
    """The programs that get its `variables` follow it. They notice a step when they next wake up."""

    def __init__(self, directory: str, preload: str = BUILT_PRELOAD) -> None:
        self.variables = clock_variables(directory, preload)
        path = Path(self.variables["REDMUTEXD_TEST_CLOCK"])
        path.write_bytes(bytes(Times()))
        path.chmod(0o644)
        with path.open("r+b") as file:
            self.times = Times.from_buffer(mmap.mmap(file.fileno(), 0))

    @property
    def offset_s(self) -> int:
        return int(self.times.offset_ns // SECOND_NS)

    def running_ns(self) -> int:
        return int(time.clock_gettime_ns(time.CLOCK_BOOTTIME) + self.times.offset_ns)

    def now_ns(self) -> int:
        return int(self.times.stopped_ns or self.running_ns())

    def stop(self) -> None:
        if self.times.stopped_ns:
            return
        self.times.stopped_ns = STOPPING
        self.times.stopped_ns = self.running_ns()

    def advance(self, seconds: float) -> None:
        if self.times.stopped_ns:
            self.times.stopped_ns += round(seconds * SECOND_NS)
        else:
            self.times.offset_ns += round(seconds * SECOND_NS)
