# SPDX-License-Identifier: MIT
"""All libraries work with each other."""

import unittest

from conformance import C_ADAPTER, NODE_ADAPTER, PYTHON_ADAPTER, run_tool
from versions import NO_NODE, has_node


class Transcripts(unittest.TestCase):
    @unittest.skipUnless(has_node(), NO_NODE)
    def test_pairs(self) -> None:
        run_tool("run", "pairs", C_ADAPTER, PYTHON_ADAPTER, NODE_ADAPTER)
