# SPDX-License-Identifier: MIT
"""Installs the tools that users deploy with, from conda-forge and npm, and keeps them in the cache directory.

These functions need the network the first time, so call them on import, before tests/run enters the namespaces.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
import unittest
from pathlib import Path

USER_CACHE = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
CACHE = Path(os.environ.get("REDMUTEX_CACHE") or f"{USER_CACHE}/redmutexd").resolve() / "tools"


def require(program: str) -> None:
    if not shutil.which(program):
        raise unittest.SkipTest(f"{program} is not installed")


def install(name: str, *command: str) -> Path:
    """Return a directory into which the command has installed. A changed command starts from an empty directory."""
    prefix = CACHE / name
    stamp = prefix / "installed-by"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{prefix}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != " ".join(command):
            require(command[0])
            shutil.rmtree(prefix, ignore_errors=True)
            subprocess.run([*command, "--prefix", str(prefix)], cwd=CACHE, check=True)
            stamp.write_text(" ".join(command))
    return prefix


def from_conda(name: str, *arguments: str) -> Path:
    only_conda_forge = ("--override-channels", "--channel", "conda-forge")
    return install(name, "micromamba", "create", "--quiet", "--yes", *only_conda_forge, *arguments)


def from_npm(name: str, *packages: str) -> Path:
    return install(name, "npm", "install", "--no-audit", "--no-fund", "--loglevel=error", *packages) / "node_modules"


def separate_node() -> Path:
    """Return a prefix with Node.js. That of the system may have other programs beside it, such as GCC 16."""
    return from_conda("node", "nodejs=26")
