# SPDX-License-Identifier: MIT
"""A lock that too few replicas confirm is not granted, and removing it never removes a later grant."""

import contextlib
import select
import signal
import socket
import threading
import unittest
from typing import Optional

import world
from connection import Connection
from mocks import Mock
from timeouts import default_timeouts

NO_REPLICA = b":0\r\n"  # the reply to WAIT


class StallingRelay(Mock):
    """Once WAIT has failed, that connection's commands are delayed."""

    def __init__(self, port: int) -> None:
        self.server_port = port
        self.stalled: Optional[socket.socket] = None  # its end at the server
        self.delayed = b""
        self.sockets: list[socket.socket] = []
        super().__init__(socket.create_server(("127.0.0.1", 0)), self.admit)
        self.url = f"redis://127.0.0.1:{self.socket.getsockname()[1]}"

    def admit(self) -> None:
        client = self.socket.accept()[0]
        server = socket.create_connection(("127.0.0.1", self.server_port))
        self.sockets += [client, server]
        threading.Thread(target=self.forward, args=[client, server], daemon=True).start()

    def forward(self, client: socket.socket, server: socket.socket) -> None:
        is_waiting = False
        with contextlib.suppress(OSError, ValueError):
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                if source is server:
                    if is_waiting and data.endswith(NO_REPLICA) and not self.stalled:
                        self.stalled = server
                    client.sendall(data)
                elif self.stalled is server:
                    self.delayed += data
                else:
                    is_waiting = b"\r\nWAIT\r\n" in data
                    server.sendall(data)

    def deliver(self) -> None:
        """Returns when the server has run the delayed commands."""
        self.stalled.sendall(self.delayed + b"PING\r\n")
        with self.stalled.makefile("rb") as replies:
            while replies.readline() not in (b"+PONG\r\n", b""):
                pass

    def end(self) -> None:
        super().end()
        for sock in self.sockets:
            sock.close()


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
@default_timeouts
class Unconfirmed(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.port = world.free_port()
        self.master = world.Redis("--bind", "127.0.0.1", "--port", str(self.port), "--repl-diskless-sync-delay", "0")
        self.replica = world.Redis("--replicaof", "127.0.0.1", str(self.port))

    def host(self, url: str) -> Connection:
        daemon = world.Daemon(f"[mutex job]\nurl = {url}\nkey = job\nwait_replicas = 1\npool_size = 2\n")
        client = Connection(daemon.path, skips_events=True)
        self.addCleanup(client.close)
        token = client.ok("ACQUIRE job wait=50000").split()[1]
        client.ok(f"RELEASE job {token}")
        return client

    def test_lock_without_its_replica_is_refused_and_removed(self) -> None:
        client = self.host(self.master.url)
        self.replica.signal(signal.SIGSTOP)
        self.assertRegex(client.ask("ACQUIRE job"), "^ERR unavailable")
        world.until("the removal", lambda: self.master.ask("EXISTS", "job") == 0)

    def test_delayed_commands_do_not_remove_a_later_grant(self) -> None:
        # Otherwise the daemon races with the delayed commands to end their connection, and usually wins.
        self.master.ask("ACL", "SETUSER", "default", "-client")
        relay = StallingRelay(self.port)
        rival, holder = self.host(self.master.url), self.host(relay.url)
        self.replica.signal(signal.SIGSTOP)
        holder.say("ACQUIRE job wait=50000")
        world.until("a failed WAIT", lambda: relay.stalled)
        self.replica.signal(signal.SIGCONT)
        self.assertRegex(holder.hear(), "^OK")
        relay.deliver()
        self.assertRegex(rival.ask("ACQUIRE job"), "^ERR already_locked")
