# SPDX-License-Identifier: MIT
"""The base of the tests that run the code of coming-from.md beside the tool that it replaces.

Both sides meet the same events. A test may expect different results only where the page names them.
"""

from __future__ import annotations

import re
import tempfile
from pathlib import Path
from typing import Any, Callable, NamedTuple, Optional

from url_case import URL, Holder, UrlCase, own_machine, world

PAGE = Path(world.SRCDIR, "doc/coming-from.md").read_text("utf-8")
UNAVAILABLE = 69
# Runs until it reads its exit status.
WORK = '#!/bin/sh\necho "working $$" "$@"\nread -r status\nexit "$status"\n'

# Answers each line of code with its value, or with the class of its exception.
PYTHON_PROMPT = """
import sys
for line in sys.stdin:
    try:
        code = compile(line, "line", "eval")
    except SyntaxError:
        code = compile(line, "line", "exec")
    try:
        print("ok", eval(code), flush=True)
    except Exception as raised:
        error = raised
        print(repr(error), file=sys.stderr)
        print("error", type(error).__name__, flush=True)
"""


class Row(NamedTuple):
    """The pieces of code in a table's first column, and those in its other columns."""

    old: list[str]
    new: list[str]


def section(heading: str) -> str:
    [text] = re.findall(rf"(?ms)^## {re.escape(heading)}.*?(?=^## |\Z)", PAGE)
    return str(text)


def code_in(text: str) -> list[str]:
    return re.findall(r"`([^`\n]+)`", text)


def rows(*beginnings: str) -> Callable[[Callable[..., None]], Callable[[Any], None]]:
    """Pass a test the rows of its section's table that begin with these texts."""

    def decorate(test: Callable[..., None]) -> Callable[[Any], None]:
        def with_rows(self: OriginalCase) -> None:
            test(self, *map(self.row, beginnings))

        setattr(with_rows, "beginnings", beginnings)
        return with_rows

    return decorate


class Prompt:
    """An interpreter, which runs one line at a time."""

    def __init__(self, holder: Holder) -> None:
        self.holder = holder

    def __call__(self, code: str) -> str:
        self.holder.send(code)
        return self.holder.expect("ok")

    def error_of(self, code: str) -> str:
        self.holder.send(code)
        return self.holder.expect("error")

    def kill(self) -> None:
        self.holder.process.kill()
        self.holder.process.wait()


class OriginalCase(UrlCase):
    heading: str  # how the section's heading begins

    def setUp(self) -> None:
        super().setUp()
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(own_machine.remove, str(self.directory))
        self.save("work", WORK)

    def table(self) -> list[str]:
        """Return the lines of the section's first table that have code."""
        lines = re.findall(r"(?m)^\| ---.*\n((?:\|.*\n)+)", section(self.heading))[0].splitlines()
        return [line.removeprefix("| ") for line in lines if code_in(line)]

    def row(self, beginning: str) -> Row:
        [line] = [line for line in self.table() if line.startswith(beginning)]
        old, new = line.split(" |", 1)
        return Row(code_in(old), code_in(new))

    def assert_each_row_has_a_test(self, *exempt: str) -> None:
        tested = [each for test in vars(type(self)).values() for each in getattr(test, "beginnings", ())]
        self.assertEqual([line for line in self.table() if not line.startswith((*tested, *exempt))], [])

    def assert_page_says(self, words: str) -> None:
        self.assertIn(words, " ".join(section(self.heading).split()))

    def save(self, name: str, script: str) -> None:
        (self.directory / name).write_text(script)
        (self.directory / name).chmod(0o755)

    def start(self, *argv: str, url: Optional[str] = URL, **variables: str) -> Holder:
        variables = self.client_environment(url, SHELL="/bin/sh", **variables)
        self.holders.append(Holder(argv, variables, cwd=self.directory, start_new_session=True))
        return self.holders[-1]

    def shell(self, line: str, url: str = URL) -> Holder:
        return self.start("sh", "-c", f"exec {line}", url=url)

    def without_daemon(self, line: str) -> Holder:
        return self.start("sh", "-c", line, url=None, REDMUTEX_SOCKET=f"{self.directory}/no-service")

    def python(self, module: str, url: str = URL) -> Prompt:
        prompt = Prompt(self.start(world.python_with(module), "-c", PYTHON_PROMPT, url=url))
        prompt(f"import {module}")
        return prompt

    def await_work(self, job: Holder) -> int:
        """Return the pid of WORK."""
        return int(job.expect("working").split()[0])

    def assert_exits(self, job: Holder, status: int) -> None:
        self.assertEqual(job.process.wait(world.WAIT_S), status, job.errors())

    def assert_runs_nothing(self, job: Holder, status: int) -> None:
        self.assertEqual(job.reply(), "")
        self.assert_exits(job, status)

    def finish(self, job: Holder, status: int = 0) -> None:
        job.send(str(status))
        self.assert_exits(job, status)

    def assert_works(self, job: Holder, status: int = 0) -> None:
        self.await_work(job)
        self.finish(job, status)

    def await_waiter(self, name: str, url: str = URL) -> None:
        world.until("the waiter", lambda: self.command("queue", name, url=url).stdout)
