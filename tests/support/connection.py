# SPDX-License-Identifier: MIT
"""A client that speaks the protocol itself, line by line."""

import os
import socket
import subprocess
import sys
from typing import Optional, Sequence

import world

CONNECT = "import socket, sys; socket.socket(fileno=0).connect(sys.argv[1])"


class Connection:
    """It never reads beyond a line, so a test can also use select() or the socket."""

    def __init__(self, path: str, uid: Optional[int] = None, skips_events: bool = False, is_dead: bool = False) -> None:
        """uid: connect as that user, which needs root.

        is_dead: a child connects and exits. So after a crash, the next daemon finds that this client has died.
        """
        self.skips_events = skips_events
        self.items: list[str] = []  # of the last reply, without the word ITEM
        self.proofs: list[int] = []  # the descriptors that have arrived
        self.socket = socket.socket(socket.AF_UNIX)
        if is_dead:
            subprocess.run([sys.executable, "-ISc", CONNECT, path], stdin=self.socket, check=True)
        self.socket.settimeout(world.WAIT_S)
        if not is_dead:
            self._connect_as(path, uid)

    def _connect_as(self, path: str, uid: Optional[int]) -> None:
        own_uid = os.geteuid()
        os.seteuid(own_uid if uid is None else uid)
        try:
            self.socket.connect(path)
        except OSError:
            self.socket.close()
            raise
        finally:
            os.seteuid(own_uid)

    @classmethod
    def as_member(cls, path: str, uid: int, gid: int, groups: Sequence[int] = ()) -> "Connection":
        """Connect as a user with only that primary group and these supplementary groups, which needs root."""
        own_gid, own_groups = os.getegid(), os.getgroups()
        os.setgroups(groups)
        os.setegid(gid)
        try:
            return cls(path, uid)
        finally:
            os.setegid(own_gid)
            os.setgroups(own_groups)

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def fileno(self) -> int:
        return self.socket.fileno()

    def close(self) -> None:
        self.socket.close()
        while self.proofs:
            os.close(self.proofs.pop())

    def say(self, line: str) -> None:
        self.socket.sendall(f"{line}\n".encode())

    def read_line(self) -> str:
        """Return the next line, even if it is an event."""
        line = b""
        while not line.endswith(b"\n"):
            ahead = self.socket.recv(4096, socket.MSG_PEEK)
            assert ahead, "the daemon has closed the connection"
            part, descriptors, _, _ = socket.recv_fds(self.socket, ahead.find(b"\n") + 1 or len(ahead), 1)
            line += part
            self.proofs += descriptors
        return line.decode().rstrip("\r\n")

    def hear(self) -> str:
        while (line := self.read_line()).startswith("EVENT ") and self.skips_events:
            pass
        return line

    def reply(self) -> str:
        """Return the last line of the next reply."""
        self.items = []
        while (line := self.hear()).startswith("ITEM "):
            self.items.append(line.removeprefix("ITEM "))
        return line

    def ask(self, request: str) -> str:
        self.say(request)
        return self.reply()

    def ask_all(self, requests: Sequence[str]) -> list[str]:
        """Send all requests before the first reply is read. They must fit into the socket's buffer."""
        self.say("\n".join(requests))
        return [self.reply() for _ in requests]

    def ok(self, request: str) -> str:
        reply = self.ask(request)
        assert reply.startswith("OK"), reply
        return reply

    def ok_all(self, tagged_requests: Sequence[str]) -> list[list[str]]:
        """Return the words of each reply."""
        replies = [reply.split() for reply in self.ask_all(tagged_requests)]
        for words in replies:
            assert words[1:2] == ["OK"], " ".join(words)
        return replies

    def leave_marks(self, names: Sequence[str]) -> None:
        """Report a success with once= for each name. The marks last a day."""
        batch_size, day_ms = 100, 86_400_000
        for first in range(0, len(names), batch_size):
            batch = {f"@{n}": name for n, name in enumerate(names[first : first + batch_size])}
            grants = self.ok_all([f"{tag} ACQUIRE {name} renew=yes once={day_ms}" for tag, name in batch.items()])
            self.ok_all([f"{tag} RELEASE {batch[tag]} {token} done=yes" for tag, _, token, *_ in grants])
