# SPDX-License-Identifier: MIT
"""A holder without a library or a proof of life. It takes the lines `lock`, `check` and `release` of url_case.py.

Each lock has a connection of its own. If an ACQUIRE gets no reply, the holder answers `exiting` and exits: the lock
may have been granted, and then only the end of the process frees it before its lease ends.
"""

import os
import select
import socket
import sys
import time

RETRY_S = 0.02


def connect() -> socket.socket:
    """Wait until a daemon listens."""
    while True:
        connection = socket.socket(socket.AF_UNIX)
        if connection.connect_ex(os.environ["REDMUTEX_SOCKET"]) == 0:
            return connection
        connection.close()
        time.sleep(RETRY_S)


def ask(connection: socket.socket, request: str) -> list[str]:
    """Return the words of the reply, or none if the daemon has gone."""
    try:
        connection.sendall(f"{request}\n".encode())
        with connection.makefile("rb", buffering=0) as stream:  # a buffer would hide the next event from select()
            return next((line.decode().split() for line in stream if not line.startswith(b"EVENT ")), [])
    except OSError:
        return []


def hold(name: str, wait_ms: str) -> str:
    """Take a lock, and obey the following lines until it is released. Return the answer to the last line."""
    with connect() as connection:
        reply = ask(connection, f"ACQUIRE {name} wait={wait_ms}")
        if reply[:1] != ["OK"]:
            return "error" if reply else "exiting"
        release = f"RELEASE {name} {reply[1]}"
        print("ok", flush=True)
        while sys.stdin.readline() == "check\n":
            print("error" if select.select([connection], [], [], 0)[0] else "ok", flush=True)
        reply = ask(connection, release)
    while not reply:
        with connect() as connection:
            reply = ask(connection, release)
    return "ok" if reply[0] == "OK" else "error"


if __name__ == "__main__":
    while line := sys.stdin.readline():
        answer = hold(*line.split()[1:])
        print(answer, flush=True)
        if answer == "exiting":
            break
