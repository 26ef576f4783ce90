# SPDX-License-Identifier: MIT
"""The daemon and the C library follow the transcripts, and all libraries work with each other."""

import unittest

from conformance import C_ADAPTER, NODE_ADAPTER, PYTHON_ADAPTER, run_tool
from versions import NO_NODE, has_node


class Transcripts(unittest.TestCase):
    def test_daemon(self) -> None:
        run_tool("run", "daemon")

    def test_library(self) -> None:
        run_tool("run", "client", C_ADAPTER)

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_pairs(self) -> None:
        run_tool("run", "pairs", C_ADAPTER, PYTHON_ADAPTER, NODE_ADAPTER)
