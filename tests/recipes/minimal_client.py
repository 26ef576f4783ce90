# SPDX-License-Identifier: MIT
"""A client that knows only the first page of PROTOCOL.md. The numbers are those of that page's steps.

It prints `working`, and works until the end of its input. Usage: minimal_client.py REQUEST
"""

import os
import select
import socket
import subprocess
import sys
import time
from typing import Optional

EXIT_LOST = 76


class Lost(Exception):
    pass


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def socket_path() -> str:
    url = os.environ.get("REDMUTEX_URL")
    if url is None:
        return os.environ.get("REDMUTEX_SOCKET") or "/run/redmutexd/redmutexd.sock"
    output = subprocess.run(["redmutex", "url-socket"], input=url, stdout=subprocess.PIPE, text=True).stdout
    for line in output.splitlines():
        if line.startswith("socket "):
            return line.partition(" ")[2]
    sys.exit(output)


class Client:
    def __init__(self, request: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(socket_path())
        self.stream = self.socket.makefile("rb", buffering=0)
        reply = self.ask(request)  # 1
        if reply[0] != "OK":
            sys.exit(" ".join(reply))
        self.name_and_token = f"{request.split()[1]} {reply[1]}"

    def read(self) -> list[str]:
        words = self.stream.readline().decode().split()
        if not words or words[:2] == ["EVENT", "LOST"]:
            raise Lost()
        return words

    def ask(self, request: str, deadline: Optional[float] = None) -> list[str]:
        self.socket.sendall(f"{request}\n".encode())
        while True:
            self.socket.settimeout(None if deadline is None else max(deadline - now(), 0.001))
            words = self.read()
            if words[0] != "EVENT":
                return words

    def next_deadline(self, deadline: Optional[float]) -> float:  # 2
        sent = now()
        reply = self.ask(f"INFO {self.name_and_token}", deadline)
        if reply[0] != "OK":  # 3
            raise Lost()
        return sent + next(int(word[4:]) for word in reply if word.startswith("ttl=")) / 1000

    def work(self) -> None:
        deadline = self.next_deadline(None)
        print("working", flush=True)
        while (left := deadline - now()) > 0:
            ready = select.select([self.socket, sys.stdin], [], [], left / 2)[0]
            if self.socket in ready:
                self.read()
            elif ready:
                return
            deadline = self.next_deadline(deadline)
        raise Lost()

    def release(self) -> None:  # 4
        if self.ask(f"RELEASE {self.name_and_token}")[:2] == ["ERR", "unlock_fail"]:
            raise Lost()


if __name__ == "__main__":
    client = Client(sys.argv[1])
    try:
        client.work()
        client.release()
    except (Lost, OSError):
        sys.exit(EXIT_LOST)
