# SPDX-License-Identifier: MIT
"""A Redis that starts from its redis.conf, an application that writes to it, and the steps that change it."""

from __future__ import annotations

import re
import signal
import socket
import threading
from pathlib import Path
from typing import Any

import own_machine
import resp
import world

# The settings of Debian's package that affect access and persistence.
DEBIAN = """
bind 127.0.0.1
protected-mode yes
save 3600 1
save 300 100
save 60 10000
appendonly no
appendfsync everysec
"""


class Passage:
    """A part of a page. If the page lacks words that a test relies on, the test fails and names them."""

    def __init__(self, page: str, start: str, end: str) -> None:
        self.place = page
        self.text = Path(world.SRCDIR, page).read_text("utf-8")
        [self.text] = self.find(f"(?s){re.escape(start)}.*?(?={re.escape(end)})", start)
        self.place = f"{page}, after {start.strip()!r}"

    def find(self, pattern: str, what: str) -> list[Any]:
        found = re.findall(pattern, self.text)
        if not found:
            raise AssertionError(f"{self.place}: cannot find {what!r}; if the page was reworded, update this test")
        return found

    def must_say(self, words: str) -> None:
        self.find(r"\s+".join(map(re.escape, words.split())), words)

    def text_block(self) -> str:
        [block] = self.find(r"(?s)```text\n(.*?)```", "```text")
        return str(block)


class Server(world.Redis):
    def __init__(self, port: int, settings: str = "") -> None:
        world.Process.__init__(self)
        self.port = port
        self.conf = Path(self.directory, "redis.conf")
        self.append(f"{DEBIAN}port {port}\nunixsocket {self.path}\ndir {self.directory}\nrepl-diskless-sync-delay 0")
        self.append(settings)
        self.start()

    def append(self, lines: str) -> None:
        with self.conf.open("a") as file:
            print(lines, file=file)

    def command_line(self) -> list[str]:
        return [str(self.conf)]

    def start(self) -> None:
        Path(self.log).write_text("")
        self.process = world.spawn([world.REDIS, *self.command_line()], self.log)
        self.until_ready("redis-server", lambda: "Ready to accept connections" in self.log_text())

    def stop(self, how: signal.Signals) -> None:
        """Like systemd, also kill a child that remains."""
        children = world.children_of(self.process.pid)
        self.signal(how)
        self.wait()
        world.signal_all(children, signal.SIGKILL)
        world.until("the end of the children", lambda: all(map(own_machine.has_exited, children)))

    def restart(self) -> None:
        self.stop(signal.SIGTERM)
        self.start()

    def crash(self) -> None:
        self.stop(signal.SIGKILL)

    def shows(self, *fields: str) -> bool:
        return set(fields) <= set(self.ask("INFO").decode().split())

    def begin_snapshot(self) -> None:
        """The snapshot lasts until finish_snapshot(). The server needs keys."""
        world.until("the end of the last snapshot", lambda: self.shows("rdb_bgsave_in_progress:0"))
        self.ask("CONFIG", "SET", "rdb-key-save-delay", 10_000)
        self.ask("BGSAVE")
        world.signal_all(world.children_of(self.process.pid), signal.SIGSTOP)
        self.ask("CONFIG", "SET", "rdb-key-save-delay", 0)
        assert self.shows("rdb_bgsave_in_progress:1")

    def finish_snapshot(self) -> None:
        world.signal_all(world.children_of(self.process.pid), signal.SIGCONT)


class Application(threading.Thread):
    """Writes one new key after the other. It connects for each write, and so notices a new password at once."""

    def __init__(self, server: Server) -> None:
        super().__init__(daemon=True)
        self.port = server.port
        self.keys: list[str] = []
        self.errors: list[str] = []
        self.stopping = threading.Event()
        for _ in range(300):
            self.write()
        self.start()

    def write(self) -> None:
        key = f"order:{len(self.keys)}"
        try:
            with socket.create_connection(("127.0.0.1", self.port), world.WAIT_S) as peer:
                peer.sendall(resp.encode("SET", key, "paid"))
                with peer.makefile("rb") as replies:
                    resp.read(replies)
            self.keys.append(key)
        except (OSError, resp.ServerError) as error:
            self.errors.append(str(error))

    def run(self) -> None:
        while not self.stopping.wait(0.01):
            self.write()
        self.write()

    def stop(self) -> None:
        self.stopping.set()
        self.join()
