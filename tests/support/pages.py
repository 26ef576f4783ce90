# SPDX-License-Identifier: MIT
"""Finds the code blocks of a page in Markdown."""

import os
from typing import Optional

from world import SRCDIR


class Example:
    def __init__(self, page: str, line: int, kind: Optional[str], text: str) -> None:
        self.page = page
        self.line = line
        self.kind = kind
        self.text = text

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"


def kind_of(text: str) -> Optional[str]:
    first = text.split("\n", 1)[0]
    if first.startswith("$ socat"):
        return "session"
    if first.startswith(("$ ", "# ")) and not first.startswith("# include"):
        return "console"
    if first.startswith("["):
        return "ini"
    if first.startswith("#include"):
        return "c"
    if first.startswith("ACL "):
        return "acl"
    return None


def examples_of_markdown(page: str, lines: list[str]) -> list[Example]:
    found = []
    block = None
    begin = 0
    kind = None
    for number, line in enumerate(lines + [""], 1):
        if kind is not None:  # between backticks
            if line.startswith("```"):
                found.append(Example(page, begin, kind, "\n".join(block) + "\n"))
                block = None
                kind = None
            else:
                block.append(line)
        elif line.startswith("```"):
            block = []
            begin = number
            kind = line[3:]
        elif line.startswith("    ") and (block is not None or lines[number - 2] == ""):
            if block is None:
                block = []
                begin = number
            block.append(line[4:])
        elif block is not None and line == "" and lines[number:] and lines[number][:4] == "    ":
            block.append("")
        elif block is not None:
            text = "\n".join(block) + "\n"
            found.append(Example(page, begin, kind_of(text), text))
            block = None
    return found


def examples_of(page: str) -> list[Example]:
    with open(os.path.join(SRCDIR, page), encoding="utf-8") as file:
        return examples_of_markdown(page, file.read().split("\n"))
