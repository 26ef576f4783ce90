# SPDX-License-Identifier: MIT
"""The package's logger."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Callable

if TYPE_CHECKING:
    from logging import Logger

deferred: deque[Callable[[], object]] = deque()  # see Connection.run_deferred()


def logger() -> Logger:
    import logging  # slow to import

    return logging.getLogger("redmutex")


def warn_later(message: str, *args: object) -> None:
    """For code that other threads wait for. A log handler may use the client, or wait for a thread that does."""
    deferred.append(lambda: logger().warning(message, *args))
