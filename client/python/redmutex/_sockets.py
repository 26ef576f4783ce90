# SPDX-License-Identifier: MIT
"""Connects to a daemon's socket, and identifies the processes at both of its ends."""

from __future__ import annotations

import os
import socket
import struct
import time
from socket import SO_PEERCRED, SOL_SOCKET
from typing import TYPE_CHECKING, Mapping, Optional

from ._errors import ConnectFailed, Denied, TimedOut
from ._wire import socket_name

if TYPE_CHECKING:
    from ._base_client import AnyClient

RETRY = 0.01  # seconds between two tries at a socket that is full


async def connected_socket(client: AnyClient) -> socket.socket:
    """A socket that does not block and is connected; raises ConnectFailed, Denied or TimedOut.

    A connect(2) that blocks would wait for its turn while the daemon's backlog is full. But if a
    signal interrupts it, Python reports success. So a connect(2) that does not block is retried.
    """
    path = socket_name(client.socket)
    if path == "user":
        from ._user import user_socket

        return await client._apart(user_socket)
    end = time.monotonic() + client.connect_timeout
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)  # close-on-exec
    try:
        sock.setblocking(False)
        while True:
            try:
                sock.connect(path)
                return sock
            except BlockingIOError:
                if time.monotonic() > end:
                    raise TimedOut(f"cannot connect to {path}: too many others are connecting") from None
            await client._pause(RETRY)
    except BaseException as error:
        sock.close()
        if not isinstance(error, OSError) or isinstance(error, TimedOut):
            raise
        if isinstance(error, PermissionError):
            raise Denied(f"cannot connect to {path}: {error}") from error
        raise ConnectFailed(f"cannot connect to {path}: {error.strerror or error}") from error


def peer(sock: socket.socket) -> tuple[int, int]:
    """The process and the user at the other end."""
    pid, uid, _ = struct.unpack("3i", sock.getsockopt(SOL_SOCKET, SO_PEERCRED, struct.calcsize("3i")))
    return pid, uid


def is_in_other_namespace(sock: socket.socket) -> bool:
    """Is the daemon in another pid namespace?

    If that namespace is outside of ours, the daemon's pid is 0 here. If it is below ours, the daemon
    has a pid in each, see proc_pid_status(5).
    """
    try:
        daemon = peer(sock)[0]
        if daemon == 0:
            return True
        with open(f"/proc/{daemon}/status", encoding="utf-8", errors="replace") as status:
            numbers = [line for line in status if line.startswith("NSpid:")]
    except OSError:
        # The daemon has ended, or the socket was closed: the request finds that out.
        return False
    return bool(numbers) and len(numbers[0].split()) > 2


def owner_descriptor(options: Mapping[str, str], sock: socket.socket) -> Optional[int]:
    """A new pidfd to send in the place of `owner=pid:N`, if that number means another process to the daemon."""
    kind, _, pid = options.get("owner", "").partition(":")
    if kind != "pid" or not hasattr(os, "pidfd_open") or not is_in_other_namespace(sock):
        return None
    try:
        return os.pidfd_open(int(pid))
    except OSError as error:
        raise Denied(f"process {pid}: {error.strerror}") from error
