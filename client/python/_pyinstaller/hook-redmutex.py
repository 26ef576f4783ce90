# SPDX-License-Identifier: MIT
"""Makes PyInstaller deploy the program with the package."""

from pathlib import Path

binaries = [(str(Path(__file__).parent.parent / "bin/redmutex"), "redmutex/bin")]
