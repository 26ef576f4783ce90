# SPDX-License-Identifier: MIT
"""Many locks of each kind that are only held, over an upgrade or a crash of their daemon.

The next program loads these locks late, so they are checked while it is still at that.
"""

import dataclasses
import os
import random
import re
import signal
from typing import Optional

import world
from connection import Connection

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
N_CONNECTIONS = 240
N_MUTEXES = 800
AT_ONCE = 100
PAUSE = "after a pause of"


class TaggedConnection(Connection):
    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.replies: dict[str, str] = {}

    def reply(self, tag: str) -> str:
        while tag not in self.replies:
            first, _, rest = self.hear().partition(" ")
            self.replies[first] = rest
        return self.replies.pop(tag)


def ask(requests: list[tuple[TaggedConnection, str]], expected: str = "") -> list[str]:
    """Sends all requests at once. A store may still be unavailable after an earlier fault."""
    for i, (connection, line) in enumerate(requests):
        connection.say(f"@{i} {line}")
    replies = [connection.reply(f"@{i}") for i, (connection, _) in enumerate(requests)]
    for (_, line), reply in zip(requests, replies):
        if not reply.startswith((expected, "ERR unavailable")):
            raise AssertionError(f"{line} was answered {reply!r}, not {expected}")
    return replies


@dataclasses.dataclass
class Lock:
    string: str
    owner: str
    acquirer: Optional[TaggedConnection]


class Stock:
    """Acquires the locks. Mutexes that are shared, or have slots, get two."""

    def __init__(self, daemon: world.Daemon, chance: random.Random) -> None:
        self.daemon = daemon
        self.chance = chance
        self.process = world.spawn(["sleep", "1000"], os.devnull)
        self.connections = [TaggedConnection(daemon.path) for _ in range(N_CONNECTIONS)]
        self.mutexes: dict[str, list[Lock]] = {}
        for _ in range(N_MUTEXES // AT_ONCE):
            self.add(AT_ONCE)

    def add(self, n_mutexes: int) -> None:
        wishes = []
        requests = []
        for _ in range(n_mutexes):
            family = self.chance.choice(FAMILIES)
            name = f"{family}-{self.chance.randrange(10**12)}"
            mode = "shared" if "slots" not in family and self.chance.random() < 0.3 else "exclusive"
            for _ in range(2 if mode == "shared" or "slots" in family else 1):
                connection = self.chance.choice(self.connections)
                owner = self.chance.choice(["connection", "none", f"pid:{self.process.pid}"])
                wishes.append((name, owner, connection))
                requests.append((connection, f"ACQUIRE {name} ttl=55000 owner={owner} mode={mode}"))
        replies = ask(requests)
        for (name, owner, connection), reply in zip(wishes, replies):
            if reply.startswith("OK"):
                self.mutexes.setdefault(name, []).append(Lock(reply.split()[1], owner, connection))

    def hang_up(self, connection: TaggedConnection) -> None:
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

    def is_full(self, name: str) -> bool:
        return sum(map(self.is_held, self.mutexes[name])) >= (2 if "slots" in name else 1)

    def upgrade(self) -> int:
        """Clients come and go meanwhile. Return: the number of mutexes that were written ahead."""
        before = self.daemon.log_text().count(PAUSE)
        self.daemon.signal(signal.SIGUSR2)
        for _ in range(self.chance.randrange(20)):
            self.hang_up(self.chance.choice(self.connections))
            self.connections.append(TaggedConnection(self.daemon.path))
            self.add(1)
        self.daemon.until_it_logs(PAUSE, before + 1)
        self.hang_up(self.chance.choice(self.connections))
        counts = re.findall(r"upgrade: (\d+) of \d+ mutexes were ", self.daemon.log_text())
        return int(counts[-1]) if counts else 0

    def crash(self) -> None:
        """The locks of connections stay, since this process lives on."""
        owned = [(name, lock) for name, locks in self.mutexes.items() for lock in locks if lock.owner == "connection"]
        self.daemon.kill()
        closed = [(name, lock) for name, lock in owned if not self.is_held(lock)]
        for _, lock in owned:
            if self.is_held(lock):
                lock.owner = "none"  # like a detached lock, it ends with RELEASE
        for connection in list(self.connections):
            self.hang_up(connection)
        self.daemon.start()
        self.connections = [TaggedConnection(self.daemon.path)]
        # The daemon may have been killed before it noticed that these connections were closed.
        for first in range(0, len(closed), AT_ONCE):
            portion = closed[first : first + AT_ONCE]
            ask([(self.connections[0], f"RELEASE {name} {lock.string}") for name, lock in portion])

    def end_process(self) -> None:
        self.process.kill()
        self.process.wait()

    def check(self) -> None:
        """Each lock keeps others out until its holder lets go, and no longer."""
        other = TaggedConnection(self.daemon.path)
        if self.chance.random() < 0.3:
            self.end_process()
        names = self.chance.sample(list(self.mutexes), len(self.mutexes))
        portions = [names[i : i + AT_ONCE] for i in range(0, len(names), AT_ONCE)]
        for portion in portions:
            ask([(other, f"ACQUIRE {name}") for name in portion if self.is_full(name)], "ERR already_locked")
            held = [(name, lock) for name in portion for lock in self.mutexes[name] if self.is_held(lock)]
            ask([(lock.acquirer or other, f"RELEASE {name} {lock.string}") for name, lock in held], "OK")
        for portion in portions:
            replies = ask([(other, f"ACQUIRE {name} wait=15000") for name in portion], "OK")
            # The next fault may kill the daemon before it notices a close, and this process lives on.
            granted = [(name, reply.split()[1]) for name, reply in zip(portion, replies) if reply.startswith("OK")]
            ask([(other, f"RELEASE {name} {token}") for name, token in granted], "OK")
        other.close()

    def close(self) -> None:
        self.end_process()
        for connection in self.connections:
            connection.close()
