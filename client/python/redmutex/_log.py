# SPDX-License-Identifier: MIT
"""The package's logger."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from logging import Logger


def logger() -> Logger:
    import logging  # slow to import

    return logging.getLogger("redmutex")
