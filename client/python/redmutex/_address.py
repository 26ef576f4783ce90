# SPDX-License-Identifier: MIT
"""Chooses the daemon from a client's arguments and the environment."""

from __future__ import annotations

import os
from typing import Optional

DEFAULT_SOCKET = "/run/redmutexd/redmutexd.sock"


class Url(str):
    """The address of a URL daemon: the URL of its server, which may contain a password."""

    def __repr__(self) -> str:
        return "<URL>"  # error reports often show the values of variables

    def unquoted(self) -> Url:
        """Remove spaces, and the quotes that `docker --env-file` leaves in a value."""
        text = self.strip()
        is_quoted = text.startswith(('"', "'")) and text.endswith(text[0])
        return Url(text[1:-1] if is_quoted else text)


def daemon_address(path: Optional[str]) -> str:
    """The daemon to use: the path of its socket, "user" for the user daemon, or a Url."""
    if isinstance(path, Url):
        return path
    if not path and "REDMUTEX_URL" in os.environ:
        return Url(os.environ["REDMUTEX_URL"])
    address = path or os.environ.get("REDMUTEX_SOCKET") or DEFAULT_SOCKET
    return Url(address) if "://" in str(address) else address


def is_in_memory(address: str) -> bool:
    return isinstance(address, Url) and address.unquoted().lower().startswith("memory://")


def was_stopped(address: str) -> bool:
    """Whether connecting would make systemd start a service that was stopped on purpose."""
    return not isinstance(address, Url) and os.path.exists(f"{address}.stopped")
