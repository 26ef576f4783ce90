# SPDX-License-Identifier: MIT
"""A name server and a proxy, for tests with a machine of their own. world.clean_up() ends them."""

from __future__ import annotations

import contextlib
import select
import socket
import struct
import threading
from typing import Callable, Optional

import own_machine
import world

TYPE_A = 1
TYPE_AAAA = 28
NO_SUCH_NAME = 3


def configure_resolver(*lines: str) -> None:
    own_machine.replace_in_etc("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
    own_machine.replace_in_etc("resolv.conf", "".join(f"{line}\n" for line in lines))


class Mock:
    """Calls a function in a thread whenever a socket, or an epoll object, is readable."""

    def __init__(self, sock: socket.socket | select.epoll, on_input: Callable[[], None]) -> None:
        self.socket = sock
        self.is_ending = False
        self.thread = threading.Thread(target=self.serve, args=[on_input], daemon=True)
        self.thread.start()
        world.living.append(self)

    def serve(self, on_input: Callable[[], None]) -> None:
        while not self.is_ending:
            if select.select([self.socket], [], [], 0.05)[0]:
                on_input()

    def end(self) -> None:
        self.is_ending = True
        self.thread.join()
        self.socket.close()
        world.living.remove(self)


class NameServer(Mock):
    """hosts: the addresses of each name. delay_s: before each answer; None: questions are lost."""

    def __init__(self, hosts: dict[str, list[str]], address: str = "127.0.0.53", delay_s: Optional[float] = 0) -> None:
        self.hosts = hosts
        self.delay_s = delay_s
        self.line = f"nameserver {address}"
        sock = socket.socket(type=socket.SOCK_DGRAM)
        sock.bind((address, 53))
        super().__init__(sock, self.receive)

    def receive(self) -> None:
        question = self.socket.recvfrom(512)
        if self.delay_s is not None:
            threading.Timer(self.delay_s, self.answer, question).start()

    def answer(self, question: bytes, peer: tuple[str, int]) -> None:
        labels = []
        at = 12
        while length := question[at]:
            labels.append(question[at + 1 : at + 1 + length].decode())
            at += 1 + length
        name = ".".join(labels)
        kind = question[at + 2]
        family = socket.AF_INET6 if kind == TYPE_AAAA else socket.AF_INET
        found = [socket.inet_pton(family, one) for one in self.hosts.get(name, []) if (":" in one) != (kind == TYPE_A)]
        flags = 0x8580 | (0 if name in self.hosts else NO_SUCH_NAME)
        records = b"".join(struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(one)) + one for one in found)
        header = question[:2] + struct.pack("!5H", flags, 1, len(found), 0, 0)
        with contextlib.suppress(OSError):  # the test has ended
            self.socket.sendto(header + question[12 : at + 5] + records, peer)


class Proxy(Mock):
    """Stands before a Redis server. While `error` is set, that is the reply to the first command of a connection."""

    def __init__(
        self,
        redis: world.Redis,
        error: str = "",
        rewrite: Callable[[bytes], bytes] = bytes,
        listener: Optional[socket.socket] = None,
    ) -> None:
        self.path = redis.path
        self.error = error
        self.rewrite = rewrite
        self.n_refused = 0
        self.loses = b""  # the next command that contains this is lost, with its connection
        super().__init__(listener or socket.create_server(("127.0.0.1", 0)), self.accept)
        self.port = self.socket.getsockname()[1]

    def accept(self) -> None:
        threading.Thread(target=self.forward, args=[self.socket.accept()[0], self.error], daemon=True).start()

    def forward(self, client: socket.socket, error: str) -> None:
        with client, socket.socket(socket.AF_UNIX) as server, contextlib.suppress(OSError):
            if error:
                self.n_refused += 1
                while client.recv(1 << 20):
                    client.sendall(f"-{error}\r\n".encode())
                return
            server.connect(self.path)
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                if source is client and self.loses and self.loses in data:
                    self.loses = b""
                    return
                if source is client:
                    server.sendall(self.edit_request(data))
                else:
                    client.sendall(self.edit_reply(data))

    def edit_request(self, data: bytes) -> bytes:
        return data

    def edit_reply(self, data: bytes) -> bytes:
        return self.rewrite(data)


class KvrocksProxy(Proxy):
    """Answers a WAIT for no replicas with an error, as Kvrocks does."""

    def edit_request(self, data: bytes) -> bytes:
        refused = data.replace(b"WAIT\r\n$1\r\n0\r\n", b"WAIT\r\n$1\r\n?\r\n")
        self.n_refused += refused != data
        return refused

    def edit_reply(self, data: bytes) -> bytes:
        error = b"numreplicas should be a positive integer"
        return self.rewrite(data.replace(b"value is not an integer or out of range", error))
