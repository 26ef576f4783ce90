# SPDX-License-Identifier: MIT
"""No module of the Python package imports a higher layer. doc/architecture.md lists the layers."""

from __future__ import annotations

import ast
import importlib.util
import os
import re
import unittest
from pathlib import Path
from typing import Iterator

SRCDIR = Path(os.environ.get("srcdir", "."))
PACKAGE = SRCDIR / "client/python/redmutex"


def documented_depths() -> dict[str, int]:
    """The row of each module in the table, from the top."""
    section = (SRCDIR / "doc/architecture.md").read_text().split("\n## The Python package\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| (`.*?) \|", section, re.MULTILINE)
    return {name: depth for depth, row in enumerate(rows) for name in re.findall(r"\w+", row)}


def imports(node: ast.AST, package: str) -> Iterator[str]:
    """The full names of everything that is imported at run time, also inside functions."""
    children = list(ast.iter_child_nodes(node))
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
        yield from (f"{module}.{alias.name}" for alias in node.names)
    elif isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
        children = list(node.orelse)
    for child in children:
        yield from imports(child, package)


class Imports(unittest.TestCase):
    def test_each_directory_has_a_layer(self) -> None:
        directories = {path.parent.name for path in PACKAGE.glob("*/__init__.py")}
        self.assertTrue(directories)
        self.assertEqual(directories - set(documented_depths()), set())

    def test_imports_go_down(self) -> None:
        depths = documented_depths()
        bottom = len(depths)
        upward = []
        for path in sorted(PACKAGE.rglob("*.py")):
            parts = path.relative_to(PACKAGE.parent).with_suffix("").parts
            for name in imports(ast.parse(path.read_text()), ".".join(parts[:-1])):
                top, module, *_ = f"{name}.__init__".split(".")
                if top == "redmutex" and depths.get(module, bottom) < depths.get(parts[1], bottom):
                    upward.append(f"{'.'.join(parts)} imports {name}")
        self.assertEqual(upward, [])
