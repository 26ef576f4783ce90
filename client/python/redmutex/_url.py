# SPDX-License-Identifier: MIT
"""Connects to the private daemon for a URL, which `redmutex url-socket` finds or starts."""

from __future__ import annotations

import contextlib
import os
import socket

from ._errors import ConnectFailed, Invalid
from ._sockets import Url, connect_error
from ._user import ATTEMPTS, NO_PROGRAM, find_program


def run_starter(program: str, url: Url) -> list[tuple[str, str]]:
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


def socket_path(url: Url) -> str:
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


def url_socket(url: Url) -> socket.socket:
    """Return a connected socket. This blocks until the daemon has logged in to the server."""
    for _ in range(ATTEMPTS):
        path = socket_path(url)
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
            sock.setblocking(False)
            try:
                sock.connect(path)
            except OSError as error:
                failure = connect_error(path, error)
                continue
            found = sock.dup()
            found.setblocking(False)
            return found
    raise failure
