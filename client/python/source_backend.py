# SPDX-License-Identifier: MIT
"""The build backend for the top of the tree: the Python package, with a program that is built for this system.

The program runs only on Linux. Other systems get the pure package, which needs neither bash nor a compiler.
"""

from __future__ import annotations

import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Optional

import build_backend
from build_backend import Settings

TOP = build_backend.HERE.parent.parent
IS_LINUX = sys.platform == "linux"
PLATFORM = sysconfig.get_platform().replace("-", "_").replace(".", "_")

# pip checks Requires-Python with this hook, before anything is compiled.
prepare_metadata_for_build_wheel = build_backend.prepare_metadata_for_build_wheel


def build_program() -> bytes:
    with tempfile.TemporaryDirectory() as directory:
        program = Path(directory, "redmutex")
        # The script has printed the reason for a failure. A traceback would only hide it.
        if subprocess.run(["bash", str(TOP / "scripts/program"), str(program)], check=False).returncode != 0:
            sys.exit(1)
        return program.read_bytes()


def build_wheel(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: Optional[str] = None
) -> str:
    if not IS_LINUX:
        return build_backend.build_wheel(wheel_directory)
    files = {**build_backend.package_files(), **build_backend.program_files(build_program())}
    return build_backend.write_wheel(wheel_directory, files, (PLATFORM,))


def build_editable(
    wheel_directory: str, config_settings: Settings = None, metadata_directory: Optional[str] = None
) -> str:
    if not IS_LINUX:
        return build_backend.build_editable(wheel_directory)
    files = {**build_backend.editable_files(), build_backend.COMMAND: build_program()}
    return build_backend.write_wheel(wheel_directory, files, (PLATFORM,))


def build_sdist(sdist_directory: str, config_settings: Settings = None) -> str:
    """Pack the files that git tracks. Outside a clone, the tree already is a source distribution."""
    listing = subprocess.run(["git", "ls-files", "-z"], cwd=TOP, stdout=subprocess.PIPE, text=True, check=False)
    names = listing.stdout.split("\0")[:-1]
    if not names:
        sys.exit("redmutex: a source distribution can be built only in a git clone")
    return build_backend.write_sdist(sdist_directory, {name: (TOP / name).read_bytes() for name in names})
