# SPDX-License-Identifier: MIT
"""Stands between a daemon and a client that connects for each request. The test decides what becomes of a request."""

import socket

import world
from connection import Connection

SHUTTING_DOWN = "ERR shutting_down the daemon is stopping\n"


class Relay:
    def __init__(self, daemon: world.Daemon) -> None:
        self.daemon = daemon
        self.path = f"{daemon.directory}/relay"
        self.listener = socket.create_server(self.path, family=socket.AF_UNIX)
        self.listener.settimeout(world.WAIT_S)

    def close(self) -> None:
        self.listener.close()

    def receive(self) -> str:
        """Return the request of the next connection."""
        self.client, _ = self.listener.accept()
        self.client.settimeout(world.WAIT_S)
        with self.client.makefile() as lines:
            return lines.readline().rstrip()

    def forward(self, request: str) -> str:
        """Return the daemon's reply, once the daemon has seen the connection end."""
        with Connection(self.daemon.path, skips_events=True) as connection:
            reply = connection.ask(request)
            connection.socket.shutdown(socket.SHUT_WR)
            while connection.socket.recv(4096):
                pass
        return f"{reply}\n"

    def answer(self, text: str) -> None:
        """Send the text to the client, and hang up."""
        with self.client:
            self.client.sendall(text.encode())

    def serve(self) -> None:
        self.answer(self.forward(self.receive()))
