# SPDX-License-Identifier: MIT
"""Two hosts with one Redis. A test restarts the daemon of `host`, and asks for its locks at `other`."""

import os
import signal
import socket
import unittest
from typing import Optional

import holders
import world
from connection import Connection
from shared_clock import SharedClock

BUSY_HOLDER = f"{world.BUILD}/tests/service/busy_holder"
SECTIONS = """
[mutex local-slots*]
url = local:
key = local-slots:{{name}}
slots = 2
[mutex local-*]
url = local:
key = local:{{name}}
[mutex slots-*]
url = {url}
key = slots:{{name}}
slots = 2
[mutex handoff-*]
url = {url}
key = handoff:{{name}}
handoff = local
[mutex *]
url = {url}
key = lock:{{name}}
shared_history = yes
"""
# A lock's name, and the options of its ACQUIRE.
KINDS = {
    "plain": "",
    "renewed": "renew=yes",
    "shared": "mode=shared",
    "local-slots": "take=all",
    "handoff-one": "",
    "local-one": "",
    "once": "once=3600000",
}
REDIS_KINDS = {name: options for name, options in KINDS.items() if not name.startswith("local-")}


class PlainClient:
    """Reads through a buffer and without recvmsg(2), as PHP does."""

    def __init__(self, path: str, request: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(world.WAIT_S)
        self.socket.connect(path)
        self.lines = self.socket.makefile("rb")
        self.token = ""
        self.say(f"ACQUIRE {request}")

    def say(self, line: str) -> None:
        self.socket.sendall(f"{line}\n".encode())

    def read(self) -> str:
        return self.lines.readline().decode().rstrip("\n")

    def read_grant(self) -> None:
        reply = self.read()
        assert reply.startswith("OK "), reply
        self.token = reply.split()[1]

    def await_input(self) -> None:
        self.socket.recv(1, socket.MSG_PEEK)

    def close(self) -> None:
        self.lines.close()
        self.socket.close()


def ask(daemon: world.Daemon, request: str) -> str:
    with Connection(daemon.path, skips_events=True) as connection:
        return connection.ask(request)


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class RestartCase(unittest.TestCase):
    redis_arguments: tuple[str, ...] = ()

    def setUp(self) -> None:
        self.redis = world.Redis(*self.redis_arguments)
        self.addCleanup(self.redis.end)
        self.host, self.other = (world.Daemon(SECTIONS.format(url=self.redis.url)) for _ in range(2))
        self.addCleanup(self.host.end)
        self.addCleanup(self.other.end)

    def connect(self) -> Connection:
        connection = Connection(self.host.path)
        self.addCleanup(connection.close)
        return connection

    def request(self, request: str) -> PlainClient:
        client = PlainClient(self.host.path, request)
        self.addCleanup(client.close)
        return client

    def take(self, request: str) -> PlainClient:
        client = self.request(request)
        client.read_grant()
        return client

    def take_each_kind(self, suffix: str = "") -> dict[str, PlainClient]:
        return {name + suffix: self.take(f"{name}{suffix} {options}") for name, options in KINDS.items()}

    def start_program(self, *argv: str, **variables: str) -> holders.Holder:
        holder = holders.Holder(argv, {**os.environ, "REDMUTEX_SOCKET": self.host.path, **variables})
        self.addCleanup(holder.close)
        self.addCleanup(holder.process.wait)
        self.addCleanup(holder.process.kill)
        return holder

    def start_holder(self, *argv: str, **variables: str) -> holders.Holder:
        holder = self.start_program(*argv, **variables)
        holder.send("")
        holder.expect("held")
        return holder

    def stop_for_restart(self) -> None:
        self.host.signal(signal.SIGUSR1)
        self.assertEqual(self.host.wait(), 0)

    def restart(self, program: Optional[str] = None) -> None:
        self.stop_for_restart()
        self.host.program = program
        self.host.start()

    def control_clock(self) -> SharedClock:
        clock = SharedClock(self.host.directory)
        self.host.before = ["env", *map("=".join, clock.variables.items())]
        self.restart()
        return clock

    def rival_of(self, name: str) -> world.Daemon:
        return self.host if name.startswith("local-") else self.other

    def assert_kept(self, *names: str) -> None:
        for name in names:
            for daemon in (self.host, self.rival_of(name)):
                self.assertRegex(ask(daemon, f"ACQUIRE {name}"), "^ERR already_locked", name)

    def assert_freed(self, *names: str) -> None:
        for name in names:
            self.assertRegex(ask(self.rival_of(name), f"ACQUIRE {name} wait=forever"), "^OK", name)
