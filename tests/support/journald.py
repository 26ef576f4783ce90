# SPDX-License-Identifier: MIT
"""Receives the log of daemons in the background, in place of journald. Only on a test's own machine."""

from __future__ import annotations

import os
import socket
import subprocess
import threading
import time

import own_machine


class Journald:
    """Hides /run until close()."""

    def __init__(self) -> None:
        own_machine.mount("-t", "tmpfs", "-o", "mode=755", "none", "/run")
        os.makedirs("/run/systemd/journal")
        self.lines: list[str] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind("/run/systemd/journal/socket")
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        while entry := self.socket.recv(65536):
            fields = dict(line.split("=", 1) for line in entry.decode().splitlines())
            self.lines.append(f"{time.monotonic():.3f} {fields['MESSAGE']}\n")

    def text(self) -> str:
        return "".join(self.lines)

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RD)
        self.reader.join()
        self.socket.close()
        subprocess.run(["umount", "--lazy", "/run"], check=True)
