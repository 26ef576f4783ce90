# SPDX-License-Identifier: MIT
"""Formats requests and parses replies. This module does no I/O."""

from __future__ import annotations

import functools
import re
from typing import Mapping, Optional, Sequence

from ._errors import LineTooLong

LINE_MAX = 1024
REPLY_MAX = 4096
TOKEN_LENGTH = 44  # 43 characters of base64, and "="
KEY_CHARACTERS = "abcdefghijklmnopqrstuvwxyz_"

_UNSAFE_IN_VALUE = re.compile(r"[^!-$&-~]+")


def _escape(match: re.Match[str]) -> str:
    return "".join(f"%{byte:02X}" for byte in match[0].encode("utf-8", "surrogateescape"))


def percent_encode(text: str) -> str:
    return _UNSAFE_IN_VALUE.sub(_escape, text)


@functools.lru_cache(maxsize=256)
def encode_name(name: str) -> str:
    return percent_encode(name).replace("=", "%3D")


def percent_decode(text: str) -> str:
    if "%" not in text and text.isascii():
        return text
    raw = re.sub(rb"%([0-9A-Fa-f]{2})", lambda match: bytes([int(match[1], 16)]), text.encode("ascii", "replace"))
    return raw.decode("utf-8", "replace")


def version_numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall("[0-9]+", version)))


def request_line(tag: str, verb: str, words: Sequence[str], options: Mapping[str, str]) -> bytes:
    """Format a request. The first word is a name, a pattern or a tag, and is percent-encoded here."""
    line = f"@{tag} {verb} {encode_name(words[0])}" if words else f"@{tag} {verb}"
    for word in words[1:]:
        line += f" {word}"
    for key in options:
        line += f" {key}={options[key]}"
    line += "\n"
    if len(line) > LINE_MAX:
        raise LineTooLong(f"request too long ({len(line)} bytes, limit {LINE_MAX}); use a shorter name or note")
    return line.encode("ascii")


@functools.lru_cache(maxsize=256)
def is_key(word: str) -> bool:
    return word != "" and not word.strip(KEY_CHARACTERS)


class Reply:
    """One line from the daemon. The constructor raises ValueError if the line is malformed."""

    code = ""  #: the error code of an ERR
    text = ""  #: the message of an ERR

    def __init__(self, line: str) -> None:
        parts = line.split()
        self.tag = parts.pop(0)[1:] if line[:1] == "@" else None
        self.kind = parts.pop(0) if parts else ""
        self.words: list[str] = []
        self.options: dict[str, str] = {}
        if self.kind in ("OK", "ITEM"):
            for part in parts:
                key, equals, value = part.partition("=")
                # A token can look like a key without a value.
                if (value or (equals and len(part) != TOKEN_LENGTH)) and is_key(key):
                    self.options[key] = value
                else:
                    self.words.append(part)
        elif self.kind == "ERR":
            self.code, _, self.text = line.partition("ERR ")[2].rstrip().partition(" ")
        elif self.kind == "EVENT":
            self.words = parts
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
