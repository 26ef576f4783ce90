# SPDX-License-Identifier: MIT
"""A client with a mutex of its own. It must not notice the load and the faults of others."""

import os
import re
import socket
import time

from clients import Client, now

WINDOW = 1000  # answers


def waited_for_processor(pid):
    """Nanoseconds for which the process was ready to run, but had no processor."""
    with open(f"/proc/{pid}/schedstat", encoding="ascii") as file:
        return int(file.read().split()[1])


class Server:
    """A connection to a server that answers each line, and the slowest answer so far."""

    def __init__(self, sock, pid):
        self.sock = sock
        self.pid = pid
        self.slowest = 0

    def ask(self, line):
        """Measures the answer, without the time for which other programs had the processors."""
        begun = now()
        waited = waited_for_processor(self.pid) + waited_for_processor("self")
        self.sock.sendall(line + b"\n")
        answer = self.sock.recv(4096)
        if not answer.endswith(b"\n") or answer.startswith(b"ERR"):
            raise AssertionError(f"{line} was answered {answer}")
        waited = waited_for_processor(self.pid) + waited_for_processor("self") - waited
        self.slowest = max(self.slowest, now() - begun - waited)
        return answer


def echo_server():
    mine, its = socket.socketpair()
    pid = os.fork()
    if pid == 0:
        mine.close()
        while data := its.recv(4096):
            its.sendall(data)
        os._exit(0)
    its.close()
    return Server(mine, pid)


def redmutexd():
    sock = socket.socket(socket.AF_UNIX)
    sock.connect(os.environ["REDMUTEX_SOCKET"])
    sock.sendall(b"HELLO\n")
    return Server(sock, int(re.search(rb"pid=(\d+)", sock.recv(4096))[1]))


class Bystander(Client):
    def run(self, names):
        echo = echo_server()
        daemon = redmutexd()
        while not self.is_over():
            begun = now()
            for _ in range(WINDOW // 2):
                if self.is_over():
                    return
                echo.ask(b"ACQUIRE mine-a")
                lock = daemon.ask(b"ACQUIRE mine-a").split(b" ")[1]
                echo.ask(b"RELEASE mine-a " + lock)
                daemon.ask(b"RELEASE mine-a " + lock)
                time.sleep(0.01)
            self.write(who=self.who, begun=begun, ended=now(), slowest=daemon.slowest, echo=echo.slowest)
            echo.slowest = daemon.slowest = 0
