#!/bin/bash
# SPDX-License-Identifier: MIT
# A history that this release has written, with REFUSED lines.

machine stop
install -m 600 saved.history service.state.history
machine start
redmutex log --json | python3 -S -c 'import json, sys
for entry in json.load(sys.stdin):
    print(json.dumps([entry.get(name) for name in ("name", "result", "status", "cause", "tries", "first_ms")]))'
