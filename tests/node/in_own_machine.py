#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Runs a command in namespaces that hide the real user daemon, for enterOwnMachine() in client/node/test."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
import own_machine

own_machine.enter()
environment = {key: value for key, value in os.environ.items() if not key.startswith("XDG_")}
environment["HOME"] = f"{own_machine.HOMES}/me"
sys.exit(subprocess.call(sys.argv[1:], env=environment))
