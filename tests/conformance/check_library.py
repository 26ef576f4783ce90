# SPDX-License-Identifier: MIT
"""The C library follows the transcripts."""

import unittest

from conformance import C_ADAPTER, run_tool


class Transcripts(unittest.TestCase):
    def test_library(self) -> None:
        run_tool("run", "client", C_ADAPTER)
