# SPDX-License-Identifier: MIT
"""The pickles of release 0.6.0 expect `Url` in this module."""

from ._address import Url

__all__ = ["Url"]
