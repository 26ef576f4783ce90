# SPDX-License-Identifier: MIT
"""This release has the options, exports, signatures, base classes, types and C layouts of the last one."""

import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Iterator

import interface
import releases
import world
from versions import NO_NODE, has_node

INTERFACE = Path(world.SRCDIR, f"tests/data/interface-{releases.last()}")
HEADER = Path(world.SRCDIR, f"tests/data/redmutex-{releases.last()}/redmutex.h")
PROGRAMS = {"redmutex": f"{world.BUILD}/client/redmutex", "redmutexd": world.DAEMON}


def released(kind: str) -> interface.Interface:
    return interface.parse((INTERFACE / f"{kind}.txt").read_text("utf-8"))


def type_assertions(declarations: Path) -> Iterator[str]:
    """Yield TypeScript that compiles if programs for these declarations compile with the present ones."""
    script = declarations.name.replace(".d.ts", ".js")
    yield f'import type * as Old from "{declarations.parent}/{script}";'
    yield f'import type * as New from "{world.SRCDIR}/client/node/{script}";'
    yield "declare function fits<_From extends To, To>(): void;"
    for kind, name, generic in re.findall(r"^export (\w+) (\w+)(<T>)?", declarations.read_text("utf-8"), re.MULTILINE):
        old, new = (f"{module}.{name}{generic and '<number>'}" for module in ("Old", "New"))
        if kind != "function":
            yield f"fits<keyof {old}, keyof {new}>();"
        if name == "RedmutexError":  # its code may get further values
            yield f'fits<Omit<{new}, "code">, Omit<{old}, "code">>();'
        elif kind in ("function", "class"):
            yield f"fits<typeof New.{name}, typeof Old.{name}>();"
        elif kind == "type" or name.endswith("Options"):  # programs provide these
            yield f"fits<{old}, {new}>();"
        else:
            yield f"fits<{new}, {old}>();"


def c_expressions(header: Path) -> Iterator[str]:
    """Yield the numbers that a compiled program contains. A struct's size is not among them, since it may grow."""
    text = re.sub(r"/\*.*?\*/", "", header.read_text("utf-8"), flags=re.DOTALL)
    yield from re.findall(r"#define (\w+)[ \t]+(?:U?INT\d+_C|[-(\d])", text)
    for body in re.findall(r"\benum [\w ]*{(.*?)}", text, re.DOTALL):
        yield from re.findall(r"REDMUTEX_\w+", body)
    for struct, body in re.findall(r"(struct \w+) {(.*?)}", text, re.DOTALL):
        for member in re.findall(r"(\w+)(?:\[[^]]+\])?[;,]", body):
            yield f"offsetof({struct}, {member})"
            yield f"sizeof((({struct} *)0)->{member})"


def c_layout(header: Path) -> interface.Interface:
    """Return the value of each of c_expressions() on this machine."""
    calls = [f'printf("{each}\\t%lld\\n", (long long){each});' for each in c_expressions(header)]
    source = "\n".join(["#include <stdio.h>", f'#include "{header}"', "int main(void) {", *calls, "}"])
    compiler = shlex.split(os.environ.get("CC", "cc"))
    with tempfile.TemporaryDirectory() as work:
        subprocess.run([*compiler, "-x", "c", "-o", f"{work}/layout", "-"], input=source, text=True, check=True)
        return interface.parse(interface.output_of(f"{work}/layout"))


class Interfaces(unittest.TestCase):
    def assert_covers(self, now: interface.Interface, old: interface.Interface) -> None:
        self.assertTrue(old)
        missing = [name for name in old if name not in now]
        missing += [f"{name}: {fact}" for name in old if name in now for fact in old[name] if fact not in now[name]]
        if missing:
            self.fail("\n".join(["released, but now missing:", *missing]))

    def test_options(self) -> None:
        old = released("commands")
        now = {}
        for name, options in old.items():
            program, *subcommand = name.split()
            now[name] = interface.options_of([PROGRAMS[program], *subcommand], (one.rstrip("=") for one in options))
        self.assert_covers(now, old)

    def test_c(self) -> None:
        self.assert_covers(c_layout(Path(world.SRCDIR, "client/lib/redmutex.h")), c_layout(HEADER))

    def test_python(self) -> None:
        self.assert_covers(interface.python_package(Path(world.SRCDIR, "client/python")), released("python"))

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_node(self) -> None:
        self.assert_covers(interface.node_package(Path(world.SRCDIR, "client/node")), released("node"))

    @unittest.skipUnless(os.path.exists("node-linters/installed.json"), "TypeScript is not installed")
    def test_typescript(self) -> None:
        tsc = [
            f"{world.BUILD}/node-linters/node_modules/.bin/tsc",
            "--strict",
            "--noEmit",
            "--skipLibCheck",
            "--pretty",
            "--module",
            "node16",
            "--lib",
            "es2022,webworker",
        ]
        with tempfile.TemporaryDirectory() as work:
            for old in INTERFACE.glob("*.d.ts"):
                module = old.name.removesuffix(".d.ts")
                Path(work, f"{module}.mts").write_text("\n".join(type_assertions(old)), "utf-8")
            subprocess.run([*tsc, *os.listdir(work)], cwd=work, check=True)
