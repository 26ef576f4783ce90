# SPDX-License-Identifier: MIT
"""Connects to the private daemon for a URL, which `redmutex url-socket` finds or starts."""

from __future__ import annotations

import socket

from ._program import start_url_daemon
from ._sockets import Url, connect_error
from ._user import ATTEMPTS


def url_socket(url: Url) -> socket.socket:
    """Return a connected socket. This blocks until the daemon has logged in to the server."""
    for _ in range(ATTEMPTS):
        path = start_url_daemon(url)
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
