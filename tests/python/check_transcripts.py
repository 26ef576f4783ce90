# SPDX-License-Identifier: MIT
"""The package and its broker for memory:// follow the transcripts of tests/conformance."""

import unittest

from conformance import PYTHON_ADAPTER, run_tool
from world import SRCDIR

BROKER = f"{SRCDIR}/tests/python/memory_server.py"


class Transcripts(unittest.TestCase):
    def test_client(self) -> None:
        run_tool("run", "client", PYTHON_ADAPTER)

    def test_broker(self) -> None:
        run_tool("run", "memory", BROKER)

    def test_broker_answers_random_requests_as_the_daemon_does(self) -> None:
        run_tool("compare", BROKER)
