# SPDX-License-Identifier: MIT
"""Builds programs as users do: against an installed library, with the flags of pkg-config."""

from __future__ import annotations

import os
import shutil
import subprocess
import unittest
from pathlib import Path
from typing import Sequence

import world

CC = os.environ.get("CC", "cc").split()
TARGETS = ["install-libLTLIBRARIES", "install-includeHEADERS", "install-pkgconfigDATA"]


class Library:
    def __init__(self, root: str) -> None:
        """Install this build's library below a directory."""
        if not shutil.which("pkg-config"):
            raise unittest.SkipTest("pkg-config is not installed")
        path = {"PATH": os.environ["PATH"]}
        make = ["make", "-s", "-C", world.BUILD, f"DESTDIR={root}", *TARGETS]
        subprocess.run(make, env=path, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        (pc_file,) = Path(root).rglob("redmutex.pc")
        variables = {
            **path,
            "PKG_CONFIG_LIBDIR": str(pc_file.parent),
            "PKG_CONFIG_SYSROOT_DIR": root,
            "PKG_CONFIG_ALLOW_SYSTEM_CFLAGS": "1",
            "PKG_CONFIG_ALLOW_SYSTEM_LIBS": "1",
        }
        flags = subprocess.check_output(["pkg-config", "--cflags", "--libs", "redmutex"], env=variables, text=True)
        libdir = pc_file.parent.parent
        self.flags = [*flags.split(), f"-Wl,-rpath,{libdir}"]
        # A library that was built with sanitizers needs programs that are, too.
        if any(b"__asan_init" in file.read_bytes() for file in libdir.glob("libredmutex.*")):
            self.flags.append("-fsanitize=address,undefined")

    def build(self, source: str, program: str, compiler: Sequence[str] = CC) -> str:
        subprocess.run([*compiler, "-Wall", "-Wextra", "-Werror", source, "-o", program, *self.flags], check=True)
        return program
