# SPDX-License-Identifier: MIT
"""Describes this program for the daemon's history."""

from __future__ import annotations

import contextlib
import os
import re
import sys

from ._wire import percent_encode

TEXT_MAX = 400  # of each option of JOB, after encoding
SPACE = percent_encode(" ")


def _quote(word: str) -> str:
    return word if re.fullmatch(r"[\w@%+=:,./-]+", word) else "'" + word.replace("'", "'\\''") + "'"


def _fitting(words: list[str], room: int) -> list[str]:
    """The first words, as many as fit with a space after each."""
    for n, word in enumerate(words):
        room -= len(word) + len(SPACE)
        if room < 0:
            return words[:n]
    return words


def encode_command(argv: list[str]) -> str:
    """Quote and encode a command line. If it is too long, leave out words in the middle."""
    words = [percent_encode(_quote(word)) for word in argv]
    if len(_fitting(words, TEXT_MAX)) < len(words):
        head = [*_fitting(words, TEXT_MAX // 2), "..."]
        tail = _fitting(words[::-1], TEXT_MAX - len(SPACE.join(head)))[::-1]
        # The daemon masks a secret by the option before it, so a value must not lose its option.
        is_value = bool(tail) and not tail[0].startswith("-") and "=" not in tail[0]
        words = head + (tail[1:] if is_value else tail)
    return SPACE.join(words)


def job_options() -> dict[str, str]:
    """The options of JOB. Daemons before 0.6.0 refuse `brief`, as they would record every lock."""
    options = {"command": encode_command(getattr(sys, "orig_argv", None) or sys.argv or ["python"]), "brief": "no"}
    with contextlib.suppress(OSError):
        directory = percent_encode(os.getcwd())
        if len(directory) <= TEXT_MAX:
            options["dir"] = directory
    return options
