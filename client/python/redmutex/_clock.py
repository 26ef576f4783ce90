# SPDX-License-Identifier: MIT
"""The package's clocks. They keep running when a test freezes the functions of `time`."""

from __future__ import annotations

import functools
import sys
import time
from typing import Callable

MS_NS = 1_000_000
NEVER_NS = 1 << 63
NOTICE_NS = 5000 * MS_NS  # EVENT EXPIRING comes this long before a lease ends, or a third of the lease if that is less

now_ns: Callable[[], int]  #: for leases; on Linux, it includes the time that the machine was suspended
monotonic: Callable[[], float]  #: for timeouts

if sys.platform == "linux":
    now_ns = functools.partial(time.clock_gettime_ns, time.CLOCK_BOOTTIME)
    monotonic = functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:
    import importlib.util

    _time = importlib.util.module_from_spec(vars(time)["__spec__"])  # a second instance, which nobody patches
    now_ns = _time.perf_counter_ns
    monotonic = _time.perf_counter
