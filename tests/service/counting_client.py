# SPDX-License-Identifier: MIT
"""A client with owner=pid that knows only the first page of PROTOCOL.md. Usage: counting_client.py SOCKET FILE

For each line of input, it adds 1 to the number in the file that many times, and then prints `done`.
"""

import contextlib
import os
import random
import socket
import sys
import time
from pathlib import Path

WORK_S = RETRY_S = 0.005


def ask_once(request: str) -> list[str]:
    """Return the words of the reply, or none if the request has to be repeated."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as peer:
        peer.connect(sys.argv[1])
        peer.sendall(f"{request}\n".encode())
        with peer.makefile() as lines:
            reply = next((line for line in lines if not line.startswith("EVENT ")), "")
        if not reply.startswith("ERR shutting_down"):
            return reply.split()
    return []


def repeat(request: str) -> list[str]:
    while not (reply := ask_once(request)):
        time.sleep(RETRY_S)
    return reply


def acquire() -> str:
    request = f"ACQUIRE counter wait=60000 renew=yes owner=pid:{os.getpid()} id={random.randrange(1, 2**63)}"
    since_us = time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000
    reply = ask_once(request) or repeat(f"{request} since={since_us}")
    assert reply[0] == "OK", reply
    return reply[1]


def release(token: str) -> None:
    request = f"RELEASE counter {token}"
    if reply := ask_once(request):
        assert reply == ["OK"], reply
    else:
        reply = repeat(request)
        assert reply[:2] in (["OK"], ["ERR", "unlock_fail"]), reply


def count(file: Path) -> None:
    token = acquire()
    number = int(file.read_text())
    reply = repeat(f"INFO counter {token}")
    assert reply[0] == "OK", reply
    time.sleep(WORK_S)
    file.write_text(str(number + 1))
    release(token)


if __name__ == "__main__":
    for line in sys.stdin:
        for _ in range(int(line)):
            count(Path(sys.argv[2]))
        print("done", flush=True)
