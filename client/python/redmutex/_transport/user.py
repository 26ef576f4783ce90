# SPDX-License-Identifier: MIT
"""REDMUTEX_SOCKET=user: finds the user daemon.

A healthy daemon at its usual socket is used directly. Everything else is left to redmutex(1), which searches for the
daemon, starts or upgrades it, checks its configuration, and explains any failure.
"""

from __future__ import annotations

import contextlib
import os
import socket
import stat
import sys
from typing import Iterator, Mapping, Optional

assert sys.platform == "linux"

from .._errors import ConnectFailed
from .._version import __version__
from .._wire import REPLY_MAX, Reply, version_numbers
from .program import find_program, start_user_daemon, user_daemon_sockets
from .sockets import SocketTransport, new_socket, peer

HELLO_TIMEOUT = 1.0  # a daemon that stays silent for this long is running, but busy
ATTEMPTS = 8  # the daemon may exit between being started and being contacted


def kernel_uid() -> int:
    """The effective user ID, which fakeroot(1) cannot fake."""
    one, other = socket.socketpair()
    with one, other:
        return peer(one)[1]


def outer_uid(own: int) -> int:
    """The user ID outside any user namespace, as user_socket_uid() computes it."""
    with contextlib.suppress(OSError), open("/proc/self/uid_map", "rb") as rows:
        ranges = (map(int, row.split()) for row in rows)
        uid = next((outside + own - inside for inside, outside, n in ranges if inside <= own < inside + n), 0)
        if uid != 0 or os.stat("/proc").st_uid == own:
            return uid
    return own


def addresses(uid: int, searches: bool) -> Iterator[str]:
    """The abstract socket, the same daemon's usual socket file, and then those that the command finds."""
    yield f"\0redmutexd-{uid}"
    with contextlib.suppress(OSError):
        status = os.lstat(f"/tmp/redmutexd-{uid}")  # anyone could have created it
        if status.st_uid == os.geteuid() and status.st_mode == stat.S_IFDIR | 0o700:
            yield f"/tmp/redmutexd-{uid}/redmutexd.sock"
    if searches:
        yield from user_daemon_sockets()


def greet(sock: socket.socket) -> Optional[Mapping[str, str]]:
    """Return the options of the reply to HELLO, or None if the daemon refuses us or is exiting."""
    try:
        sock.sendall(b"HELLO protocol=1\n", socket.MSG_NOSIGNAL)
        # The reply stays in the socket, and the session reads it later.
        reply = Reply(sock.recv(REPLY_MAX, socket.MSG_PEEK).decode("ascii").partition("\n")[0])
    except socket.timeout:
        return {}
    except ValueError:
        return None
    return reply.options if reply.kind == "OK" or reply.code == "limit" else None


def find(searches: bool) -> tuple[Optional[socket.socket], Mapping[str, str]]:
    """Return a socket connected to this user's daemon, if there is one, and the daemon's greeting."""
    with contextlib.suppress(OSError):  # seccomp can forbid Unix sockets altogether
        own = kernel_uid()
        for address in addresses(outer_uid(own), searches):
            with contextlib.suppress(OSError), contextlib.ExitStack() as on_failure:
                sock = new_socket()
                on_failure.callback(sock.close)  # enter_context() would import `inspect` in Python 3.15
                sock.settimeout(HELLO_TIMEOUT)
                sock.connect(address)
                if peer(sock)[1] == own and (hello := greet(sock)) is not None:
                    on_failure.pop_all()
                    return sock, hello
    return None, {}


def is_outdated(hello: Mapping[str, str]) -> bool:
    return "version" in hello and version_numbers(hello["version"]) < version_numbers(__version__)


def has_other_configuration(hello: Mapping[str, str]) -> bool:
    """Whether this process sees a configuration file that the daemon does not use."""
    for directory in (os.environ.get("XDG_CONFIG_HOME", ""), os.path.expanduser("~/.config")):
        if "config_id" in hello and directory.startswith("/"):
            with contextlib.suppress(OSError):
                status = os.stat(f"{directory}/redmutexd.ini")
                return hello["config_id"] != f"{status.st_dev}:{status.st_ino}"
    return False


def connect(is_first: bool) -> SocketTransport:
    """This blocks while the daemon starts.

    is_first: check the daemon's version and configuration too. A reconnecting client must not be refused for those.
    """
    for _ in range(ATTEMPTS):
        sock, hello = find(searches=not is_first)
        if sock is not None:
            if not (is_first and (has_other_configuration(hello) or (is_outdated(hello) and find_program()))):
                return SocketTransport(sock)
            sock.close()
        start_user_daemon()
        is_first = False
    raise ConnectFailed(
        f"cannot reach the user daemon at /tmp/redmutexd-{outer_uid(os.geteuid())}/redmutexd.sock\n"
        "hint: see 'redmutex --user status'"
    )
