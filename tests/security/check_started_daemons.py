# SPDX-License-Identifier: MIT
"""Who may connect to the daemons that a client starts."""

from __future__ import annotations

import contextlib
import os
import socket
import struct
import subprocess

import world
from connection import Connection
from timeouts import patient_url
from url_case import URL, key_of
from users_case import STRANGER, USER, UsersCase, as_user

REQUEST = struct.Struct("Q 32s 8192s 4096s 4096s 1024s")  # struct url_daemon_request, which never changes


def is_served(path: str, uid: int) -> bool:
    with Connection(path, uid) as client:
        with contextlib.suppress(BrokenPipeError):
            client.say("PING")
        reply = client.hear()
    assert reply == "OK" or reply.startswith("ERR denied "), reply
    return reply == "OK"


def control_socket_answers(path: str, uid: int, token: bytes) -> bool:
    """Ask for the daemon of URL, as a process inside the job with this token does."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as starter:
        starter.settimeout(world.WAIT_S)
        os.seteuid(uid)
        try:
            starter.connect(path)
        finally:
            os.seteuid(0)
        try:
            starter.send(REQUEST.pack(0, b"", patient_url(URL).encode(), b"", b"", token))
            return bool(starter.recv(1))
        except (BrokenPipeError, ConnectionResetError):
            return False


class StartedDaemons(UsersCase):
    def assert_serves_only_its_user_and_root(self, path: str) -> None:
        self.assertEqual({uid for uid in (0, USER, STRANGER) if is_served(path, uid)}, {0, USER})

    def test_user_daemon_serves_only_its_user_and_root(self) -> None:
        self.command("--user", "acquire", "--detach", "a", url=None, before=as_user(USER), HOME="/mnt/case")
        self.assert_serves_only_its_user_and_root(f"\0redmutexd-{USER}")

    def test_url_daemon_refuses_strangers_even_if_its_directory_is_open(self) -> None:
        self.holder(before=as_user(USER)).lock("a")
        starter = [*as_user(USER), "redmutex", "url-socket"]
        path = subprocess.check_output(starter, input=patient_url(URL), text=True).split()[-1]
        control_path = path.rsplit(".", 2)[0]
        for each in os.path.dirname(path), path, control_path:
            os.chmod(each, 0o777)
        self.assert_serves_only_its_user_and_root(path)
        token = self.redis.ask("GET", key_of("a"))
        self.assertTrue(control_socket_answers(control_path, USER, token))
        self.assertFalse(control_socket_answers(control_path, STRANGER, token))
