# SPDX-License-Identifier: MIT
"""Chooses the daemon from a client's arguments and the environment."""

from __future__ import annotations

import functools
import os
from typing import Optional

from ._environment import raw_variables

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


def chosen_address(path: Optional[str]) -> Optional[str]:
    """A daemon's address: the path of its socket, "user" for the user daemon, or a Url. None if there is no choice."""
    if isinstance(path, Url):
        return path
    return Url(path) if "://" in str(path) else path or None


def address_in_environment() -> str:
    variables = raw_variables()
    return address_in_variables(variables.get(b"REDMUTEX_URL"), variables.get(b"REDMUTEX_SOCKET"))


@functools.lru_cache(maxsize=1)
def address_in_variables(url: Optional[bytes], socket: Optional[bytes]) -> str:
    if url is not None:
        return Url(os.fsdecode(url))
    return chosen_address(os.fsdecode(socket or b"")) or DEFAULT_SOCKET


def is_in_memory(address: str) -> bool:
    return isinstance(address, Url) and address.unquoted().lower().startswith("memory://")


def was_stopped(address: str) -> bool:
    """Whether connecting would make systemd start a service that was stopped on purpose."""
    return not isinstance(address, Url) and os.path.exists(f"{address}.stopped")
