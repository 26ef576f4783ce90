#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Tests the Node.js client with the user daemon, in namespaces that hide the real one.

An argument names another file of client/node/test to run there.
"""

import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "support"))
import own_machine
import world

if subprocess.call([f"{HERE}/need_node.sh"]) != 0:
    sys.exit(world.SKIPPED)
own_machine.enter()

environment = {key: value for key, value in os.environ.items() if not key.startswith("XDG_")}
environment["HOME"] = f"{own_machine.HOMES}/me"
name = sys.argv[1] if len(sys.argv) > 1 else "user"
command = ["node", "--test-reporter=tap", f"{world.SRCDIR}/client/node/test/{name}.test.mjs"]
sys.exit(subprocess.call(command, env=environment))
