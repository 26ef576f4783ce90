# SPDX-License-Identifier: MIT
"""Finds redmutex(1), and runs it to start a daemon."""

from __future__ import annotations

import contextlib
import os
import socket
from typing import Optional

from ._errors import ConnectFailed, Denied, Invalid
from ._version import __version__

NO_PROGRAM = (
    "'redmutex' is not in PATH\n"
    "hint: this package has no program; pip installs both from the git URL of redmutexd, without #subdirectory"
)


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


def start_user_daemon() -> None:
    """Return when a suitable daemon is running. Raise the command's error otherwise."""
    import logging
    import subprocess

    program = find_program()
    if program is None:
        raise ConnectFailed(f"cannot start your redmutexd: {NO_PROGRAM}")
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


def run_starter(program: str, url: str) -> list[tuple[str, str]]:
    """Return the program's output as pairs of a word and a text. Importing subprocess would double the time."""
    lines = []
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(True)
        os.set_blocking(theirs.fileno(), True)  # gevent's sockets only pretend to block
        streams = [(os.POSIX_SPAWN_DUP2, theirs.fileno(), stream) for stream in (0, 1, 2)]
        pid = os.posix_spawn(program, [program, "url-socket"], os.environ, file_actions=streams)
        try:
            theirs.close()
            with contextlib.suppress(ConnectionError):  # an older program exits without reading
                ours.sendall(os.fsencode(url), socket.MSG_NOSIGNAL)
            ours.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionError), ours.makefile("rb") as output:
                for line in output:
                    word, _, text = os.fsdecode(line).rstrip("\n").partition(" ")
                    lines.append((word, text))
                    if word != "warning":
                        break  # the end may never come, if another thread has forked meanwhile
        finally:
            with contextlib.suppress(ChildProcessError):  # the application may reap all of its children
                os.waitpid(pid, 0)
    return lines


def start_url_daemon(url: str) -> str:
    """Return the path of the socket, once the daemon has logged in to the server."""
    program = find_program()
    if program is None:
        raise ConnectFailed(f"cannot start a daemon for the URL: {NO_PROGRAM}")
    try:
        lines = run_starter(program, url)
    except OSError as error:
        raise ConnectFailed(f"cannot start a daemon for the URL: cannot run {program}: {error.strerror}") from None
    for word, text in lines:
        if word == "socket":
            return text
        if word == "error":
            code, _, message = text.replace("; hint: ", "\nhint: ", 1).partition(" ")
            raise (Invalid if code == "invalid" else ConnectFailed)(message)
        if word == "warning":
            import logging

            logging.getLogger("redmutex").warning("%s", text)
    raise ConnectFailed(f"'{program} url-socket' failed\nhint: a URL requires redmutex 0.6.0 or later")
