# SPDX-License-Identifier: MIT
"""Formats requests and parses replies. This module does no I/O."""

from __future__ import annotations

import functools
import re
from typing import TYPE_CHECKING, Mapping, Optional, Sequence

from ._errors import LineTooLong

LINE_MAX = 1024
REPLY_MAX = 4096
TOKEN_LENGTH = 44  # 43 characters of base64, and "="

_UNSAFE_IN_VALUE = re.compile(r"[^!-$&-~]+")
_UNSAFE_IN_NAME = re.compile(r"[^!-$&-<>-~]+")  # "=" too
_ESCAPE = re.compile(rb"%([0-9A-Fa-f]{2})")
_OPTION = re.compile(r" (?![a-z_]{43}=(?: |$))([a-z_]+)=([^ ]*)")  # a token can look like a key without a value


def _escape(match: re.Match[str]) -> str:
    return "".join(f"%{byte:02X}" for byte in match[0].encode("utf-8", "surrogateescape"))


def percent_encode(text: str) -> str:
    return _UNSAFE_IN_VALUE.sub(_escape, text)


@functools.lru_cache(maxsize=256)
def encode_name(name: str) -> str:
    return _UNSAFE_IN_NAME.sub(_escape, name)


def percent_decode(text: str) -> str:
    raw = _ESCAPE.sub(lambda match: bytes([int(match[1], 16)]), text.encode("ascii", "replace"))
    return raw.decode("utf-8", "replace")


def version_numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall("[0-9]+", version)))


def request_line(tag: str, verb: str, words: Sequence[str], options: Mapping[str, str]) -> bytes:
    """Format a request. The first word is a name, a pattern or a tag, and is percent-encoded here."""
    parts = [verb, *words, *map("=".join, options.items())]
    if words:
        parts[1] = encode_name(words[0])
    line = f"@{tag} {' '.join(parts)}\n".encode("ascii")
    if len(line) > LINE_MAX:
        raise LineTooLong(f"request too long ({len(line)} bytes, limit {LINE_MAX}); use a shorter name or note")
    return line


class Reply:
    """One line from the daemon. The constructor raises ValueError if the line is malformed."""

    code = ""  #: the error code of an ERR
    text = ""  #: the message of an ERR

    def __init__(self, line: str) -> None:
        self.tag: Optional[str] = None
        if line[:1] == "@":
            self.tag, _, line = line[1:].partition(" ")
        self.kind, _, rest = line.strip(" ").partition(" ")
        self.words: list[str] = []
        self.options: dict[str, str] = {}
        if self.kind in ("OK", "ITEM"):
            if rest:
                parts = _OPTION.split(" " + rest)  # other text, a key, its value, other text, and so on
                self.words, self.options = "".join(parts[::3]).split(), dict(zip(parts[1::3], parts[2::3]))
        elif self.kind == "ERR":
            self.code, _, self.text = rest.partition(" ")
        elif self.kind == "EVENT":
            self.words = rest.split()
        else:
            raise ValueError(f"line starts with {self.kind[:32]!r}")

    def number(self, key: str) -> Optional[int]:
        value = self.options.get(key)
        return int(value) if value and value.isdigit() and len(value) < 20 else None

    def slot_list(self) -> tuple[int, ...]:
        """All slots of a lock. `slot_list=` is sent only for more than one."""
        numbers = self.options.get("slot_list") or self.options.get("slot")
        return tuple(int(number) for number in numbers.split(",") if number.isdigit()) if numbers else ()

    def seconds(self, key: str) -> Optional[float]:
        value = self.number(key)
        return None if value is None else value / 1000

    def decoded(self, key: str) -> Optional[str]:
        value = self.options.get(key)
        return None if value is None else percent_decode(value)


if not TYPE_CHECKING:  # a type checker would accept any name in this module

    def __getattr__(name):
        """Find the classes that pickles of release 0.4.0 expect here."""
        if name == "Wish":
            from ._options import LockOptions

            return LockOptions
        if name == "Info":
            from ._info import Info

            return Info
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
