# SPDX-License-Identifier: MIT
"""REDMUTEX_SOCKET=user: finds the user's own daemon.

A healthy daemon is used directly. Everything else is left to `redmutex --user ping`, which starts or upgrades the
daemon, checks its configuration, and explains any failure. common/user_socket.h describes the sockets.
"""

from __future__ import annotations

import contextlib
import os
import socket
import stat
from typing import Iterator, Mapping, Optional

from ._errors import ConnectFailed, Denied
from ._sockets import peer
from ._version import __version__
from ._wire import REPLY_MAX, Reply, version_numbers

HELLO_TIMEOUT = 1.0  # a daemon that stays silent for this long is running, but busy
ATTEMPTS = 8  # the daemon may exit between being started and being contacted
NO_PROGRAM = (
    "'redmutex' is not in PATH\n"
    "hint: this package has no program; pip installs both from the git URL of redmutexd, without #subdirectory"
)


# ---- finding the daemon


def kernel_uid() -> int:
    """The effective user ID, which fakeroot(1) cannot fake."""
    one, other = socket.socketpair()
    with one, other:
        return peer(one)[1]


def outer_uid(own: int) -> int:
    """The user ID outside any user namespace, as user_socket_uid() computes it."""
    with contextlib.suppress(OSError), open("/proc/self/uid_map", encoding="ascii") as rows:
        ranges = (map(int, row.split()) for row in rows)
        uid = next((outside + own - inside for inside, outside, n in ranges if inside <= own < inside + n), 0)
        if uid != 0 or os.stat("/proc").st_uid == own:
            return uid
    return own


def addresses(uid: int) -> Iterator[str]:
    """The abstract socket, the same daemon's socket file, and the sockets of daemons up to 0.3.0."""
    yield f"\0redmutexd-{uid}"
    with contextlib.suppress(OSError):
        status = os.lstat(f"/tmp/redmutexd-{uid}")  # anyone could have created it
        if status.st_uid == os.geteuid() and status.st_mode == stat.S_IFDIR | 0o700:
            yield f"/tmp/redmutexd-{uid}/redmutexd.sock"
    for runtime_dir in (os.environ.get("XDG_RUNTIME_DIR", ""), f"/run/user/{uid}"):
        if runtime_dir.startswith("/"):
            yield f"{runtime_dir}/redmutexd/redmutexd.sock"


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


def find() -> tuple[Optional[socket.socket], Mapping[str, str]]:
    """Return a socket connected to this user's daemon, if there is one, and the daemon's greeting."""
    with contextlib.suppress(OSError):  # seccomp can forbid Unix sockets altogether
        own = kernel_uid()
        for address in addresses(outer_uid(own)):
            with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
                sock.settimeout(HELLO_TIMEOUT)
                sock.connect(address)
                if peer(sock)[1] == own and (hello := greet(sock)) is not None:
                    found = sock.dup()
                    found.setblocking(False)
                    return found, hello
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


# ---- starting the daemon


def bundled_program() -> Optional[str]:
    """The redmutex(1) that was installed from the same wheel as this package, if any."""
    site = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    try:
        with open(f"{site}/redmutex-{__version__}.dist-info/RECORD", encoding="utf-8", newline="") as record:
            import csv

            paths = [row[0] for row in csv.reader(record) if row and row[0].endswith("bin/redmutex")]
    except OSError:
        return None
    # pip install --target moves the file to bin/ without updating the record.
    for path in [*paths, "bin/redmutex"] if paths else []:
        if os.access(program := os.path.normpath(os.path.join(site, path)), os.X_OK):
            return program
    return None


def find_program() -> Optional[str]:
    # Relative entries of PATH would run a program from the current directory.
    directories = [path for path in [*os.get_exec_path(), "/usr/local/bin", "/usr/bin"] if path.startswith("/")]
    # Not shutil.which(): importing that module takes longer than starting a daemon.
    candidates = (os.path.join(directory, "redmutex") for directory in directories)
    programs = (path for path in candidates if os.path.isfile(path) and os.access(path, os.X_OK))
    return bundled_program() or next(programs, None)


def run_ping(program: str) -> None:
    """Return when a suitable daemon is running. Raise the command's error otherwise."""
    import logging
    import subprocess

    try:
        done = subprocess.run([program, "--user", "ping"], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except OSError as error:
        raise ConnectFailed(f"cannot start your redmutexd: cannot run {program}: {error.strerror}") from None
    message = done.stderr.decode("utf-8", "replace").strip()
    if done.returncode != 0:
        kind = Denied if done.returncode == Denied.exit_status else ConnectFailed
        raise kind(message.removeprefix("redmutex: ") or f"'{program} --user ping' exited with {done.returncode}")
    if message:
        logging.getLogger("redmutex").warning("%s", message)


def user_socket(is_first: bool) -> socket.socket:
    """Return a connected socket. This blocks while the daemon starts.

    is_first: check the daemon's version and configuration too. A reconnecting client must not be refused for those.
    """
    for _ in range(ATTEMPTS):
        sock, hello = find()
        if sock is not None:
            if not (is_first and (has_other_configuration(hello) or (is_outdated(hello) and find_program()))):
                return sock
            sock.close()
        program = find_program()
        if program is None:
            raise ConnectFailed(f"cannot start your redmutexd: {NO_PROGRAM}")
        run_ping(program)
        is_first = False
    raise ConnectFailed(
        f"cannot reach your redmutexd at /tmp/redmutexd-{outer_uid(os.geteuid())}/redmutexd.sock\n"
        "hint: see 'redmutex --user status'"
    )
