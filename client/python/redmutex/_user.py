# SPDX-License-Identifier: MIT
"""REDMUTEX_SOCKET=user: finds the daemon that this user runs alone, and has redmutex(1) start it if none runs.

common/user_socket.h describes its sockets.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import stat
from typing import Iterator, Optional

from ._errors import ConnectFailed, Denied
from ._sockets import peer

ANSWER_TIMEOUT = 1.0  # a daemon that has not answered by then hangs, but it runs
STARTS = 8  # how often the daemon may end before it has answered


def kernel_uid() -> int:
    """The effective user id, which fakeroot(1) can't change."""
    one, other = socket.socketpair()
    with one, other:
        return peer(one)[1]


def sockets() -> Iterator[str]:
    """The abstract socket, the same daemon's socket in /tmp, and those of daemons up to 0.3.0."""
    uid = own = kernel_uid()
    with contextlib.suppress(OSError), open("/proc/self/uid_map", encoding="ascii") as rows:  # as user_socket_uid()
        ranges = (map(int, row.split()) for row in rows)
        uid = next((outside + own - inside for inside, outside, n in ranges if inside <= own < inside + n), 0)
        if uid == 0 and os.stat("/proc").st_uid != own:
            uid = own
    yield f"\0redmutexd-{uid}"
    with contextlib.suppress(OSError):
        status = os.lstat(f"/tmp/redmutexd-{uid}")  # anybody may create it
        if status.st_uid == os.geteuid() and status.st_mode == stat.S_IFDIR | 0o700:
            yield f"/tmp/redmutexd-{uid}/redmutexd.sock"
    for runtime_dir in (os.environ.get("XDG_RUNTIME_DIR", ""), f"/run/user/{uid}"):
        if runtime_dir.startswith("/"):
            yield f"{runtime_dir}/redmutexd/redmutexd.sock"


def is_served(sock: socket.socket) -> bool:
    """Does the daemon answer PING, or hang? A daemon that is ending closes the connection instead."""
    try:
        sock.sendall(b"PING\n", socket.MSG_NOSIGNAL)
        return sock.recv(1, socket.MSG_PEEK) != b""
    except OSError as error:
        return isinstance(error, socket.timeout)


def find() -> Optional[socket.socket]:
    """Return: None: no daemon of this user is found."""
    for path in sockets():
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
            sock.settimeout(ANSWER_TIMEOUT)
            if sock.connect_ex(path) != 0:
                continue
            if peer(sock)[1] != kernel_uid():
                if path.startswith("\0"):
                    return None  # redmutex(1) says who has taken the place
            elif is_served(sock):
                found = sock.dup()
                found.setblocking(False)
                return found
    return None


def start() -> None:
    """Returns when a daemon serves."""
    import subprocess  # slow to import

    path = os.pathsep.join([os.environ.get("PATH", os.defpath), "/usr/local/bin", "/usr/bin"])
    program = shutil.which("redmutex", path=path)
    if program is None:
        raise ConnectFailed("your own redmutexd does not start: the command redmutex is not found in PATH")
    done = subprocess.run([program, "--user", "ping"], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode != 0:
        why = done.stderr.decode("utf-8", "replace").strip().removeprefix("redmutex: ").removeprefix("--user: ")
        raise (Denied if done.returncode == Denied.exit_status else ConnectFailed)(why)


def user_socket() -> socket.socket:
    """Blocks while the daemon starts."""
    for _ in range(STARTS):
        sock = find()
        if sock is not None:
            return sock
        start()
    raise ConnectFailed("your own redmutexd ends before it has answered; try: redmutexd --user")
