#!/bin/bash
# SPDX-License-Identifier: MIT
# A history that this release has written, with the states of jobs, and with tries that were refused.

machine stop
install -m 600 saved.history service.state.history
machine start
redmutex log --json | python3 -S -c 'import json, sys
for entry in json.load(sys.stdin):
    print(json.dumps([entry.get(name) for name in ("name", "result", "status", "cause", "tries", "first_ms")]))'

python3 -S -c 'import re, socket
with socket.socket(socket.AF_UNIX) as peer:
    peer.connect("metrics")
    peer.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
    page = peer.makefile(encoding="utf-8").read()
for metric, name, value in sorted(re.findall(r"(?m)^(redmutexd_job_\w+){mutex=\"(.*?)\".* (\S+)$", page)):
    print(metric, name, int(float(value)))'
