# SPDX-License-Identifier: MIT
"""Runs the programs of tests/conformance from a test."""

import subprocess

import world

C_ADAPTER = f"{world.BUILD}/tests/conformance/adapter"
PYTHON_ADAPTER = f"{world.SRCDIR}/tests/conformance/adapter.py"
NODE_ADAPTER = f"{world.SRCDIR}/client/node/test/adapter.mjs"


def run_tool(name: str, *arguments: str) -> None:
    world.limit(3600)  # the programs limit each of their cases
    if name == "run" and not world.TEST_ALL:
        arguments = ("--quick", *arguments)
    subprocess.run([f"{world.SRCDIR}/tests/conformance/{name}", *arguments], check=True)
