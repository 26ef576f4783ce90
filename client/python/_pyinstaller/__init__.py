# SPDX-License-Identifier: MIT
"""Tells PyInstaller where our hook is. Wheels with the program have this directory as redmutex._pyinstaller."""

import os


def hook_dirs() -> list[str]:
    return [os.path.dirname(__file__)]
