# SPDX-License-Identifier: MIT
"""A FUSE file system of one file, which only the test's own process can close. See fuse(4)."""

from __future__ import annotations

import contextlib
import errno
import os
import signal
import stat
import struct
import unittest
from pathlib import Path

import own_machine
import world

GETATTR, OPEN, FLUSH, INIT, INTERRUPT = 3, 14, 25, 26, 36
MNT_DETACH = 2
REPLIES = {
    INIT: struct.pack("<II12xI40x", 7, 26, 4096),
    GETATTR: struct.pack("<16xQ52xII20x", 1, stat.S_IFREG | 0o644, 1),
    OPEN: bytes(16),
    FLUSH: b"",
}


def serve(device: int) -> None:
    while True:
        _, opcode, unique, pid = struct.unpack_from("<IIQ16xI", os.read(device, 1 << 17))
        if opcode == INTERRUPT or (opcode == FLUSH and pid != os.getppid()):
            continue
        body = REPLIES.get(opcode, b"")
        error = 0 if opcode in REPLIES else -errno.ENOSYS
        with contextlib.suppress(FileNotFoundError):  # the request needs no reply
            os.write(device, struct.pack("<IiQ", 16 + len(body), error, unique) + body)


class FuseFile:
    def __init__(self, path: str) -> None:
        own_machine.require()
        self.path = path
        Path(path).touch()
        try:
            device = os.open("/dev/fuse", os.O_RDWR)
        except OSError:
            raise unittest.SkipTest("FUSE is not available") from None
        options = f"fd={device},rootmode={stat.S_IFREG:o},user_id=0,group_id=0,allow_other"
        if world.libc.mount(b"none", path.encode(), b"fuse", 0, options.encode()) != 0:
            os.close(device)
            raise unittest.SkipTest("FUSE is not available")
        self.server = os.fork()
        if self.server == 0:
            try:
                serve(device)
            finally:
                os._exit(0)
        os.close(device)

    def end(self) -> None:
        """Let every close(2) return."""
        if self.server:
            os.kill(self.server, signal.SIGKILL)
            world.libc.umount2(self.path.encode(), MNT_DETACH)
        self.server = 0
