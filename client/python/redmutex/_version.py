# SPDX-License-Identifier: MIT
"""The version of all of redmutexd: configure.ac reads it from here."""

__version__ = "1.3.0"
