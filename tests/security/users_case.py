# SPDX-License-Identifier: MIT
"""The base of tests between two users, who are only numbers on the test's own machine."""

from __future__ import annotations

import os
from pathlib import Path

import own_machine
from url_case import UrlCase

USER = 45001
STRANGER = 45002


def as_user(uid: int) -> list[str]:
    return ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]


def make_directory(path: str, uid: int, mode: int = 0o755) -> None:
    os.mkdir(path)
    os.chown(path, uid, uid)
    os.chmod(path, mode)


def make_file(path: str, uid: int, text: str, mode: int = 0o644) -> None:
    Path(path).write_text(text)
    os.chown(path, uid, uid)
    os.chmod(path, mode)


class UsersCase(UrlCase):
    """Each test has the directories /mnt/case, which only root can write to, and /tmp/case, which is like /tmp."""

    def setUp(self) -> None:
        self.require_root()
        self.addCleanup(own_machine.remove, "/mnt/case", "/tmp/case", "/tmp/redmutexd-*", "/dev/shm/redmutexd-*")
        super().setUp()
        make_directory("/mnt/case", 0)
        make_directory("/tmp/case", 0, 0o1777)
