# SPDX-License-Identifier: MIT
"""Many locks of each kind that are only held, over an upgrade or a crash of their daemon.

The next program loads these locks late, so they are checked while it is still at that.
"""

import dataclasses
import os
import random
import re
import signal
import socket
import time
from typing import Optional

import world

SECTIONS = """
[mutex kept-*]
announce = yes
[mutex kept-slots-*]
slots = 2
[mutex kept-linger-*]
linger_ms = 100
[mutex kept-memory-*]
url = local:
[mutex kept-memory-slots-*]
url = local:
slots = 2
"""
FAMILIES = ["kept", "kept-slots", "kept-linger", "kept-memory", "kept-memory-slots"]
# More than the new program watches at once, and more locks than it adopts at once.
N_CONNECTIONS, N_MUTEXES = 240, 800
PAUSE = "after a pause of"


class Connection:
    def __init__(self, path: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(world.WAIT_S)
        self.socket.connect(path)
        self.file = self.socket.makefile("r", encoding="utf-8")

    def ask(self, line: str) -> str:
        self.socket.sendall(f"{line}\n".encode())
        while (reply := self.file.readline()) and not reply.startswith(("OK", "ERR")):
            pass
        return reply

    def expect(self, line: str, *replies: str) -> str:
        """A store may still be unavailable after an earlier fault."""
        reply = self.ask(line)
        if not reply.startswith((*replies, "ERR unavailable")):
            raise AssertionError(f"{line} was answered {reply!r}, not {replies[0]}")
        return reply

    def close(self) -> None:
        self.file.close()
        self.socket.close()


@dataclasses.dataclass
class Lock:
    string: str
    owner: str
    acquirer: Optional[Connection]


class Stock:
    """Acquires the locks. Mutexes that are shared, or have slots, get two."""

    def __init__(self, daemon: world.Daemon, chance: random.Random) -> None:
        self.daemon, self.chance = daemon, chance
        self.process = world.spawn(["sleep", "1000"], os.devnull)
        self.connections = [Connection(daemon.path) for _ in range(N_CONNECTIONS)]
        self.mutexes: dict[str, list[Lock]] = {}
        for _ in range(N_MUTEXES):
            if not self.add():
                break

    def add(self) -> bool:
        family = self.chance.choice(FAMILIES)
        name = f"{family}-{self.chance.randrange(10**12)}"
        shared = "slots" not in family and self.chance.random() < 0.3
        locks = []
        for _ in range(2 if shared or "slots" in family else 1):
            connection = self.chance.choice(self.connections)
            owner = self.chance.choice(["connection", "none", f"pid:{self.process.pid}"])
            mode = "shared" if shared else "exclusive"
            reply = connection.ask(f"ACQUIRE {name} ttl=55000 owner={owner} mode={mode}")
            if not reply.startswith("OK"):
                return False
            locks.append(Lock(reply.split()[1], owner, connection))
        self.mutexes[name] = locks
        return True

    def hang_up(self, connection: Connection) -> None:
        self.connections.remove(connection)
        connection.close()
        for locks in self.mutexes.values():
            for lock in locks:
                if lock.acquirer is connection:
                    lock.acquirer = None

    def is_held(self, lock: Lock) -> bool:
        if lock.owner == "connection":
            return lock.acquirer is not None
        return lock.owner == "none" or self.process.poll() is None

    def upgrade(self) -> int:
        """Clients come and go meanwhile. Return: the number of mutexes that were written ahead."""
        before = self.daemon.log_text().count(PAUSE)
        self.daemon.signal(signal.SIGUSR2)
        for _ in range(self.chance.randrange(20)):
            self.hang_up(self.chance.choice(self.connections))
            self.connections.append(Connection(self.daemon.path))
            self.add()
        self.daemon.until_it_logs(PAUSE, before + 1)
        self.hang_up(self.chance.choice(self.connections))
        counts = re.findall(r"(\d+) of \d+ mutexes were written ahead", self.daemon.log_text())
        return int(counts[-1]) if counts else 0

    def crash(self) -> None:
        """Nobody may get the lock of a connection within a second, so that its client notices the loss."""
        self.daemon.kill()
        killed = time.monotonic()
        for connection in list(self.connections):
            self.hang_up(connection)
        self.daemon.start()
        self.connections = [Connection(self.daemon.path)]
        for name in self.chance.sample(list(self.mutexes), min(20, len(self.mutexes))):
            if self.connections[0].ask(f"ACQUIRE {name}").startswith("OK") and time.monotonic() < killed + 1:
                raise AssertionError(f"{name} was free right after a crash")
        self.hang_up(self.connections[0])
        self.connections = [Connection(self.daemon.path)]

    def end_process(self) -> None:
        self.process.kill()
        self.process.wait()

    def check(self) -> None:
        """Each lock keeps others out until its holder lets go, and no longer."""
        other = Connection(self.daemon.path)
        if self.chance.random() < 0.3:
            self.end_process()
        names = self.chance.sample(list(self.mutexes), len(self.mutexes))
        for name in names:
            held = [lock for lock in self.mutexes[name] if self.is_held(lock)]
            if len(held) >= (2 if "slots" in name else 1):
                other.expect(f"ACQUIRE {name}", "ERR already_locked")
            for lock in held:
                (lock.acquirer or other).expect(f"RELEASE {name} {lock.string}", "OK")
        for name in names:
            reply = other.expect(f"ACQUIRE {name} wait=15000", "OK")
            if reply.startswith("OK"):
                other.expect(f"RELEASE {name} {reply.split()[1]}", "OK")
        other.close()

    def close(self) -> None:
        self.end_process()
        for connection in self.connections:
            connection.close()
