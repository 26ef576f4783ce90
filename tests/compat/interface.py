#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Usage: tests/compat/interface.py PREFIX DIRECTORY

Record the interface of the release that is installed in PREFIX, for check_interfaces.py.

Each line of a list has a name and its facts, separated by tabs. A later release may add names and facts.
"""

import importlib
import inspect
import pkgutil
import re
import shutil
import string
import subprocess
import sys
from pathlib import Path
from typing import Any, Iterable, Iterator, Optional

Interface = dict[str, list[str]]

TOP = Path(__file__).resolve().parents[2]
PYTHON_PROTOCOLS = ("aenter", "aexit", "await", "bool", "call", "enter", "exit", "getitem", "iter", "len")
# These objects come from calls. Programs don't construct them.
PYTHON_RESULTS = ("Broker", "Guard", "Lock", "Locks", "Lost", "OtherHolder")
NODE_LISTING = """
const required = require(process.argv[1]);
import(process.argv[1]).then((imported) => {
    for (const [name, value] of Object.entries(required)) {
        const facts = [typeof value, "require"];
        if (name in imported) facts.push("import");
        if (value.prototype instanceof Error) facts.push("extends Error");
        for (let at = value.prototype; at && at !== Object.prototype && at !== Error.prototype;
             at = Object.getPrototypeOf(at))
            facts.push(...Object.getOwnPropertyNames(at).map((member) => `.${member}`));
        console.log([name, ...new Set(facts)].join("\\t"));
    }
});
"""


def parse(text: str) -> Interface:
    return {name: facts for name, *facts in (line.split("\t") for line in text.splitlines())}


def output_of(*command: Any) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


# ---- the command and the daemon


def probe_option(command: list[str], option: str) -> Optional[str]:
    """Return the option, followed by "=" if it takes a value, or None if it is unknown. The command never acts."""
    done = subprocess.run(
        [*command, option, "--zz-first", "--zz-second"], capture_output=True, encoding="utf-8", env={"LC_ALL": "C"}
    )
    refusal = re.search(r"(unknown|unrecognized|invalid|no such) (option|command).*|ambiguous", done.stderr)
    if done.returncode == 0 or (refusal and "zz-first" in refusal[0]):
        return option
    return f"{option}=" if not refusal or "zz-second" in refusal[0] else None


def options_of(command: list[str], candidates: Iterable[str]) -> list[str]:
    return [fact for option in candidates if (fact := probe_option(command, option))]


def find_options(command: list[str]) -> list[str]:
    """The help leaves out aliases and common options, so this also tries each letter, and the manual's options."""
    in_help = set(re.findall(r"--\w[\w-]*", output_of(*command, "--help")))
    manual = (TOP / "doc/man/redmutex.1.md").read_text("utf-8")
    in_manual = set(re.findall(r"\*\*(--\w[\w-]+)\*\*", manual))
    candidates = {*in_help, *in_manual, "--help", *(f"-{letter}" for letter in string.ascii_letters)}
    abbreviations = {word for word in candidates - in_help if any(name.startswith(word) for name in in_help)}
    return options_of(command, sorted(candidates - abbreviations))


def commands_of(prefix: Path) -> Interface:
    redmutex = str(prefix / "bin/redmutex")
    commands = {"redmutexd": [str(prefix / "sbin/redmutexd")], "redmutex": [redmutex]}
    for name in re.findall(r"^  ([a-z]+)  ", output_of(redmutex, "--help"), re.MULTILINE):
        commands[f"redmutex {name}"] = [redmutex, name]
    return {name: find_options(command) for name, command in commands.items()}


# ---- the packages


def signature_facts(function: Any, is_method: bool = False) -> Iterator[str]:
    """A parameter that callers can pass by position is numbered."""
    parameters = list(inspect.signature(function).parameters.values())[is_method:]
    named = [one for one in parameters if one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)]
    yield "async" if inspect.iscoroutinefunction(function) else "callable"
    yield f"requires {sum(one.default is one.empty for one in named)}"
    if any(one.kind == one.VAR_POSITIONAL for one in parameters):
        yield "*"
    for position, one in enumerate(named, 1):
        if one.kind != one.KEYWORD_ONLY:
            yield f"{position}:{one.name}"
        if one.kind != one.POSITIONAL_ONLY:
            yield one.name if one.default is one.empty else f"{one.name}={one.default!r}"


def python_class(name: str, cls: Any, exported: list[Any]) -> Interface:
    standard = ("builtins", "collections.abc")
    bases = [base for base in cls.__mro__[1:-1] if base in exported or base.__module__ in standard]
    facts = [f"extends {base.__name__}" for base in bases]
    facts += [f"__{word}__" for word in PYTHON_PROTOCOLS if f"__{word}__" in dir(cls)]
    if inspect.isfunction(cls.__init__) and cls.__name__ not in PYTHON_RESULTS:
        facts += signature_facts(cls.__init__, is_method=True)
    found = {name: facts}
    for member in dir(cls):
        if member.startswith("_") or any(hasattr(base, member) for base in bases if base not in exported):
            continue
        value = getattr(cls, member)
        facts.append(f".{member}={value!r}" if member in ("code", "exit_status") else f".{member}")
        if inspect.isfunction(value):
            found[f"{name}.{member}"] = list(signature_facts(value, is_method=True))
    return found


def python_package(directory: Path) -> Interface:
    """This imports the package, so a process can look at only one release."""
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(directory))
    found: Interface = {}
    modules = [one.name for one in pkgutil.iter_modules([str(directory / "redmutex")])]
    for path in ("redmutex", *(f"redmutex.{name}" for name in modules if not name.startswith("_"))):
        module = importlib.import_module(path)
        exported = {name: getattr(module, name) for name in sorted(getattr(module, "__all__", ()))}
        for name, value in exported.items():
            if not inspect.isclass(value):
                found[f"{path}.{name}"] = list(signature_facts(value)) if callable(value) else [type(value).__name__]
            else:
                found.update(python_class(f"{path}.{name}", value, list(exported.values())))
    return found


def node_package(directory: Path) -> Interface:
    found: Interface = {}
    for declarations in sorted(directory.glob("*.d.ts")):
        module = declarations.name.removesuffix(".d.ts")
        prefix = "" if module == "index" else f"{module}."
        exported = parse(output_of("node", "-e", NODE_LISTING, directory / f"{module}.js"))
        found.update({prefix + name: facts for name, facts in exported.items()})
    return found


def record(prefix: Path, directory: Path) -> None:
    directory.mkdir()
    lists = {"commands": commands_of(prefix), "python": python_package(prefix / "python")}
    if (prefix / "node").exists():
        lists["node"] = node_package(prefix / "node")
        for declarations in prefix.glob("node/*.d.ts"):
            shutil.copy(declarations, directory)
    for kind, interface in lists.items():
        lines = ["\t".join([name, *facts]) + "\n" for name, facts in interface.items()]
        (directory / f"{kind}.txt").write_text("".join(lines), "utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    record(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
