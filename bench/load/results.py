# SPDX-License-Identifier: MIT
"""Selects and names the peers of a benchmark, and writes its table into bench/RESULTS.md."""

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path

import world

NODE_MODULES = Path(world.BUILD, "tests/redlock_peer/node_modules")


def add_peer_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--redis-py", type=Path, metavar="DIR", help="import redis-py from this absolute path")


def add_options(parser: argparse.ArgumentParser) -> None:
    add_peer_option(parser)
    parser.add_argument("-w", dest="writes", action="store_true", help="also write the table into bench/RESULTS.md")


def select_redis_py(directory: Path) -> None:
    """For this process and its children."""
    if not (directory / "redis").is_dir():
        sys.exit(f"redis-py is not installed in '{directory}'")
    sys.path.insert(0, str(directory))
    os.environ["PYTHONPATH"] = ":".join(filter(None, [str(directory), os.environ.get("PYTHONPATH")]))


def redis_py(python: str) -> str:
    version = subprocess.check_output([python, "-c", "import redis; print(redis.__version__)"], text=True)
    return f"redis-py {version.strip()}"


def require_node_peers() -> None:
    if not all((NODE_MODULES / name).is_dir() for name in ("redlock", "ioredis")):
        sys.exit("node-redlock is not installed\nhint: `scripts/test tests/store/check_redlock.sh` installs it")


def node_package(name: str) -> str:
    version = json.loads((NODE_MODULES / name / "package.json").read_text())["version"]
    return f"{name} {version.lstrip('v')}"


def peers(python: str) -> str:
    return f"The peers are {redis_py(python)}, and node-{node_package('redlock')} with {node_package('ioredis')}."


def write(command: str, lines: list[str]) -> None:
    """Replace the part of the page that is marked with this command."""
    page = Path(world.SRCDIR, "bench/RESULTS.md")
    begin = f"<!-- by bench/run {command} -->"
    before, rest = page.read_text(encoding="utf-8").split(begin)
    page.write_text("\n".join([before + begin, *lines, rest[rest.index("<!-- end -->") :]]), encoding="utf-8")
