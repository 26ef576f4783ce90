# SPDX-License-Identifier: MIT
"""PROTOCOL.md: once=, the results of RELEASE, and the last success."""

import os
import socket

connection = socket.socket(socket.AF_UNIX)
connection.connect(os.environ["REDMUTEX_SOCKET"])
stream = connection.makefile("rw")


def ask(request):
    """Return the words of each line, up to the reply."""
    print(request, file=stream, flush=True)
    lines = [stream.readline().split()]
    while lines[-1] and lines[-1][0] not in ("OK", "ERR"):
        lines.append(stream.readline().split())
    return lines


def members(words):
    return dict(word.split("=", 1) for word in words if "=" in word)


ask("JOB command=report")
ENDS = ["done=yes", "", "done=yes failed=yes", "done=yes rest=no", "done=yes lost=yes failed=yes", "rest=no unused=yes"]
tokens = [ask(f"ACQUIRE job-{i} once=600000")[-1][1] for i in range(len(ENDS))]
os.system("machine upgrade")
for i, options in enumerate(ENDS):
    ask(f"RELEASE job-{i} {tokens[i]} {options}".strip())
    entries = [(members(item)["result"], members(item).get("failed")) for item in ask(f"LOG job-{i} gaps=yes")[:-1]]
    is_done = ask(f"ACQUIRE job-{i} once=600000")[-1][1] == "already_done"
    print(f"[{options}]", entries, is_done)
print(members(ask("INFO job-0")[-1])["done"], ask("ACQUIRE job-0")[-1][:2])

os.system("redmutex run nightly true")
for name in ("nightly", "never"):
    item, reply = ask(f"LOG {name} success=yes")
    print(item[:2], "succeeded" in members(item), reply)
