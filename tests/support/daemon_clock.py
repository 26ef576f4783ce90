# SPDX-License-Identifier: MIT
"""Puts the daemons of a test, even those that clients start, on the clock of tests/support/test_clock.h."""

import os
import shlex
import shutil
import unittest
from pathlib import Path

from shared_clock import BUILT_PRELOAD, PRELOAD, SharedClock, clock_variables
from url_case import DAEMON, TOOLS, own_machine, world

DIRECTORY = f"{TOOLS}/clock"
# These put a client on the same clock.
CLIENT_VARIABLES = clock_variables(DIRECTORY, f"{DIRECTORY}/{PRELOAD}")
WRAPPED = f"{TOOLS}/wrapped"
WRAPPER = """#!/bin/sh
export {variables}
export REDMUTEXD_CLEAN=1  # or the user daemon would drop these variables
exec {directory}/redmutexd "$@"
"""


def wrap_daemon(test: unittest.TestCase, variables: dict[str, str]) -> None:
    """Until the test ends, the daemons that clients start get these variables."""
    if os.path.samefile(f"{world.BUILD}/client/redmutex", world.DAEMON):  # the static file
        test.skipTest("the daemon is not on the test clock")
    os.makedirs(WRAPPED, exist_ok=True)
    os.rename(DAEMON, f"{WRAPPED}/redmutexd")
    test.addCleanup(os.rename, f"{WRAPPED}/redmutexd", DAEMON)
    Path(DAEMON).write_text(WRAPPER.format(variables=shlex.join(map("=".join, variables.items())), directory=WRAPPED))
    os.chmod(DAEMON, 0o755)


class DaemonClock(SharedClock):
    """Create it before the first daemon starts. Clients and Redis stay on real time."""

    def __init__(self, test: unittest.TestCase) -> None:
        wrap_daemon(test, CLIENT_VARIABLES)
        os.mkdir(DIRECTORY)
        test.addCleanup(own_machine.remove, DIRECTORY)
        super().__init__(DIRECTORY, shutil.copy(BUILT_PRELOAD, DIRECTORY))
