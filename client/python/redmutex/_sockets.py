# SPDX-License-Identifier: MIT
"""Connects to a daemon's socket, and identifies the process at its other end."""

from __future__ import annotations

import errno
import functools
import os
import socket
import struct
import time
from socket import SO_PEERCRED, SOL_SOCKET
from typing import TYPE_CHECKING, Optional

from ._errors import ConnectFailed, Denied, Error, TimedOut

if TYPE_CHECKING:
    from ._base_client import AnyClient

DEFAULT_SOCKET = "/run/redmutexd/redmutexd.sock"
SYS_PIDFD_OPEN = 434  # on all architectures but Alpha and MIPS
RETRY = 0.01  # seconds between two attempts to use a full socket


class Url(str):
    """The address of a private daemon: the URL of its server, which may contain a password."""

    def __repr__(self) -> str:
        return "<URL>"  # error reports often show the values of variables


def daemon_address(path: Optional[str]) -> str:
    """The daemon to use: the path of its socket, "user" for the user's own daemon, or a Url."""
    if isinstance(path, Url):
        return path
    if not path and "REDMUTEX_URL" in os.environ:
        return Url(os.environ["REDMUTEX_URL"])
    address = path or os.environ.get("REDMUTEX_SOCKET") or DEFAULT_SOCKET
    return Url(address) if "://" in str(address) else address


async def connected_socket(client: AnyClient, address: str) -> socket.socket:
    """Return a connected, non-blocking socket, or raise ConnectFailed, Denied or TimedOut.

    A blocking connect(2) would wait while the daemon's backlog is full, but Python reports success if a signal
    interrupts it. So this retries a non-blocking one.
    """
    if isinstance(address, Url):
        from ._url import url_socket

        url = address
        return await client._in_thread(lambda: url_socket(url))
    if address == "user":
        from ._user import user_socket

        return await client._in_thread(lambda: user_socket(is_first=not client._was_connected))
    deadline = time.monotonic() + client.connect_timeout
    sock = None
    try:
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)  # close-on-exec
        sock.setblocking(False)
        while True:
            try:
                sock.connect(address)
                return sock
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise TimedOut(f"cannot connect to {address}: too many pending connections") from None
            await client._pause(RETRY)
    except BaseException as error:
        if sock is not None:
            sock.close()
        if not isinstance(error, OSError) or isinstance(error, TimedOut):
            raise
        raise connect_error(address, error) from None


def was_stopped(address: str) -> bool:
    """Whether connecting would make systemd start a service that was stopped on purpose."""
    return not isinstance(address, Url) and os.path.exists(f"{address}.stopped")


def connect_error(address: str, error: OSError) -> Error:
    if error.errno == errno.ENOENT:
        hint = "start the service, or set REDMUTEX_SOCKET=user for per-user locks"
        return ConnectFailed(f"redmutexd is not running (no socket at {address})\nhint: {hint}")
    if error.errno == errno.ECONNREFUSED:  # the service has failed, and per-user locks would be other locks
        hint = "see 'systemctl status redmutexd'"
        return ConnectFailed(f"redmutexd is not running (nothing is listening on {address})\nhint: {hint}")
    problem = f"cannot connect to {address}: {error.strerror or error}"
    if error.errno == errno.EACCES:
        hint = "ask an administrator to add you to the socket's group, or set REDMUTEX_SOCKET=user"
        return Denied(f"{problem}\nhint: {hint}")
    if error.errno in (errno.EPERM, errno.EAFNOSUPPORT):
        kind = Denied if error.errno == errno.EPERM else ConnectFailed
        return kind(f"{problem}\nhint: a sandbox blocked the connection; configure it to allow Unix sockets")
    return ConnectFailed(problem)


def peer(sock: socket.socket) -> tuple[int, int]:
    """The pid and uid at the other end."""
    pid, uid, _ = struct.unpack("3i", sock.getsockopt(SOL_SOCKET, SO_PEERCRED, struct.calcsize("3i")))
    return pid, uid


def is_in_other_namespace(sock: socket.socket) -> bool:
    """Whether the daemon is in another pid namespace.

    If its namespace is outside ours, its pid is 0 here. If it is below ours, the daemon has a pid in each of them; see
    proc_pid_status(5).
    """
    try:
        daemon = peer(sock)[0]
        if daemon == 0:
            return True
        with open(f"/proc/{daemon}/status", encoding="utf-8", errors="replace") as status:
            numbers = [line for line in status if line.startswith("NSpid:")]
    except OSError:
        return False  # the daemon has exited or the socket is closed, and the request will fail
    return bool(numbers) and len(numbers[0].split()) > 2


def pidfd_open(pid: int) -> int:
    """Python lacks os.pidfd_open() if it was built with old kernel headers, as conda-forge's is."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    try:
        import ctypes
    except ImportError:
        raise OSError(errno.ENOSYS, "this Python has neither os.pidfd_open nor ctypes") from None
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, (SYS_PIDFD_OPEN, pid, 0)))
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


@functools.lru_cache(maxsize=None)
def has_pidfds() -> bool:
    """False before Linux 5.3, and in sandboxes that forbid the system call."""
    try:
        os.close(pidfd_open(os.getpid()))
    except OSError as error:
        return error.errno not in (errno.ENOSYS, errno.EPERM)
    return True


def open_pidfd(pid: int) -> int:
    try:
        return pidfd_open(pid)
    except OSError as error:
        raise Denied(f"cannot use process {pid} as the lock's owner: {error.strerror}") from None
