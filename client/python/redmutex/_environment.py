# SPDX-License-Identifier: MIT
"""Reads the environment cheaply. Each request needs three variables, and the methods of os.environ are slow."""

from __future__ import annotations

import os
from typing import Mapping, Optional


def raw_variables() -> Mapping[bytes, bytes]:
    """The current variables of this project, as in os.environb."""
    variables: Optional[Mapping[bytes, bytes]] = getattr(os.environ, "_data", None)
    if variables is not None and os.supports_bytes_environ:
        return variables
    # This is Windows, or a test has replaced os.environ.
    return {os.fsencode(name): os.fsencode(os.environ[name]) for name in [*os.environ] if name.startswith("REDMUTEX_")}
