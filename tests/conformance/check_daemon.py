# SPDX-License-Identifier: MIT
"""The daemon follows the transcripts."""

import unittest

from conformance import run_tool


class Transcripts(unittest.TestCase):
    def test_daemon(self) -> None:
        run_tool("run", "daemon")
