# SPDX-License-Identifier: MIT
"""A lock that its connection owns, for work that is done in short steps.

This is an example to copy or translate; doc/own-client.md explains it.
`python3 connection_lock.py NAME` holds a lock until you press Enter.
"""

import contextlib
import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from urllib.parse import quote

REPLY_TIMEOUT_S = 10
RETRY_S = 0.05
STEP_S = 0.5  # the longest time that the program works between two checks


class LockError(Exception):
    """The program does not have the lock, or can no longer be sure of it."""


class NoReply(LockError):
    """The daemon has exited, or does not answer."""


def now_s() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # like a lease, it keeps running during a suspend


def socket_path() -> str:
    url = os.environ.get("REDMUTEX_URL")
    if url is not None:
        output = subprocess.run(["redmutex", "url-socket"], input=url, stdout=subprocess.PIPE, text=True).stdout
        for line in output.splitlines():
            if line.startswith("socket "):
                return line.removeprefix("socket ")
        raise LockError(output.strip())
    path = os.environ.get("REDMUTEX_SOCKET") or "/run/redmutexd/redmutexd.sock"
    if path == "user":
        raise LockError("this client does not support REDMUTEX_SOCKET=user")
    return path


def connect() -> socket.socket:
    path = socket_path()
    connection = socket.socket(socket.AF_UNIX)  # Python's sockets are close-on-exec
    try:
        connection.connect(path)
    except OSError as error:
        connection.close()
        raise NoReply(f"cannot reach redmutexd at {path}: {error}") from error
    return connection


class ConnectionLock:
    def __init__(self, connection: socket.socket, name: str, wait_ms: int) -> None:
        self._connection = connection
        self._name = quote(name, safe="")
        self._loss = ""  # from EVENT LOST
        self._n_sent = 0
        self._deadline_s = now_s() + wait_ms / 1000 + REPLY_TIMEOUT_S
        reply = self._ask(connection, f"ACQUIRE {self._name} wait={wait_ms} renew=yes")
        if reply[0] != "OK":
            raise LockError(" ".join(reply))
        self._token = reply[1]

    def check(self) -> None:
        """Raise LockError unless the program may do another step of its work."""
        sent_s = now_s()
        reply = self._ask(self._connection, f"INFO {self._name} {self._token}")
        if self._loss or reply[0] != "OK":
            raise LockError(self._loss or " ".join(reply))
        ttl = next(word for word in reply if word.startswith("ttl="))
        self._deadline_s = sent_s + int(ttl.removeprefix("ttl=")) / 1000
        if now_s() + STEP_S > self._deadline_s:
            raise LockError("the lease is about to end")

    def wait_for_input(self, fd: int) -> None:
        """Block until fd is readable, and watch the lock meanwhile."""
        poll = select.poll()
        poll.register(self._connection, select.POLLIN)
        poll.register(fd, select.POLLIN)
        while True:
            halfway_ms = max(self._deadline_s - now_s(), 0) * 1000 / 2
            readable = dict(poll.poll(halfway_ms))
            self.check()
            if fd in readable:
                return

    def release(self) -> None:
        self._deadline_s = now_s() + REPLY_TIMEOUT_S  # the work is over, and the reply tells if the lock was lost
        self._n_sent = 0
        request = f"RELEASE {self._name} {self._token}"
        try:
            reply = self._ask(self._connection, request)
        except NoReply:
            reply = self._ask_next_daemon(request)
        # After "unavailable", the daemon releases the lock as soon as Redis is back.
        if reply[0] == "OK" or reply[1] == "unavailable":
            return
        was_released_before = reply[1] == "unlock_fail" and self._n_sent > 1 and not self._loss
        if not was_released_before:
            raise LockError(self._loss or " ".join(reply))

    def _ask_next_daemon(self, request: str) -> list[str]:
        """The lock outlives its daemon, and the next one cannot tell that the work is over."""
        while True:
            try:
                with connect() as connection:
                    return self._ask(connection, request)
            except NoReply:
                if now_s() > self._deadline_s:
                    raise
            time.sleep(RETRY_S)

    def _ask(self, connection: socket.socket, request: str) -> list[str]:
        try:
            connection.sendall(f"{request}\n".encode())
            self._n_sent += 1
            while True:
                words = self._read_line(connection).split()
                if words[0] != "EVENT":
                    return words
                if words[1] == "LOST":
                    self._loss = f"the lock was lost: {words[4]}"
        except OSError as error:
            raise NoReply(f"no reply from redmutexd: {error}") from error

    def _read_line(self, connection: socket.socket) -> str:
        connection.settimeout(max(self._deadline_s - now_s(), 0.001))
        # A buffer could hide the next event from poll().
        with connection.makefile("rb", buffering=0) as stream:
            line = stream.readline().decode()
        if not line.endswith("\n"):
            raise NoReply("redmutexd has closed the connection")
        return line


@contextlib.contextmanager
def locked(name: str, wait_ms: int = 0) -> Iterator[ConnectionLock]:
    with connect() as connection:
        lock = ConnectionLock(connection, name, wait_ms)
        try:
            lock.check()
            yield lock
        except BaseException:
            with contextlib.suppress(LockError):
                lock.release()
            raise
        lock.release()


if __name__ == "__main__":
    try:
        with locked(sys.argv[1], wait_ms=60_000) as lock:
            print("locked; press Enter to release", flush=True)
            lock.wait_for_input(sys.stdin.fileno())
    except (LockError, OSError) as error:
        sys.exit(str(error))
