# SPDX-License-Identifier: MIT
"""Usage: holder.py python|plain NAME

Runs `work NAME` under the lock NAME, without a check for a loss. `plain` speaks the protocol itself.
"""

import socket
import subprocess
import sys

import redmutex


def with_package(name: str) -> None:
    with redmutex.lock(name):
        subprocess.run(["work", name], check=True)


def with_socket(name: str) -> None:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect("/run/redmutexd/redmutexd.sock")
        connection.sendall(f"ACQUIRE {name} wait=forever\n".encode())
        assert connection.recv(4096).startswith(b"OK ")
        subprocess.run(["work", name], check=True)


if __name__ == "__main__":
    {"python": with_package, "plain": with_socket}[sys.argv[1]](sys.argv[2])
