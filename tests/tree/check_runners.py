# SPDX-License-Identifier: MIT
"""tests/run, pytest and scripts/repeat report what has happened, in a small copy of the tree."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import world

SAMPLE = "tests/sample/check_sample.py"
OUTCOMES = """
class Broken(unittest.TestCase):
    @classmethod
    def setUpClass(cls): raise OSError("no fixture")
    def test_first(self): pass
    def test_second(self): pass

class Mixed(unittest.TestCase):
    def test_exits(self): os._exit(0)
    def test_fails(self): self.assertEqual(1, 2)
    def test_passes(self): pass
    def test_skips(self): self.skipTest("no tool")
    def test_subtests(self):
        with self.subTest(): self.skipTest("no tool")
        with self.subTest(): self.fail()
"""
ISOLATED = """
import own_machine

class Isolated(unittest.TestCase):
    def test_pid(self): self.assertEqual(os.getpid(), 1)
"""
FLAKY = """
class Flaky(unittest.TestCase):
    def test_passes(self): pass
    def test_passes_once(self): os.mkdir("once")
"""
NO_NAMESPACES = """
import own_machine
own_machine.why_unavailable = lambda: "no tool"
def setUpModule(): os._exit(1)
"""
CRASHES = """
import subprocess, world

def crash(script="echo last words; kill -ABRT $$"):
    server = world.Process()
    server.process = world.spawn(["sh", "-c", f"ulimit -c 0; {script}"], server.log)
    os.waitid(os.P_PID, server.process.pid, os.WEXITED | os.WNOWAIT)
    return server

class Crashes(unittest.TestCase):
    def tearDown(self): self.fail()
    def test_unnoticed(self): crash()
    def test_awaited(self): crash().wait()
    def test_removed(self): crash().end()
    def test_killed(self): crash("kill -KILL $$")
    def test_sanitized(self): crash("echo AddressSanitizer: double-free; exit 1")
    def test_orphan(self):
        world.adopt_orphans()
        subprocess.check_output(["setsid", "--fork", "sh", "-c", "ulimit -c 0; kill -SEGV $$"])
"""
# Stands for scripts/test, which would build the tree.
SCRIPT = """#!/bin/bash
. tests/support/summary.sh
drive() { tests/support/driver --test-name "$2" --log-file "$1.log" --trs-file "$1.trs" -- "${@:3}"; }
drive python "$CHECK_TESTS" "$CHECK_TESTS" | grep PASS && exit
drive c tests/check_c sh -c 'echo "../tests/check_c.c:7:F:group:in_c:0: Assertion failed"; exit 1'
drive node a.test.mjs sh -c 'echo "not ok 3 - in Node.js"; exit 1'
drive shell tests/check_shell.sh sh -c 'printf "no line feed"; exit 1'
show_failures "$0" ./*.log
exit 1
"""


class Runners(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.top)
        for directory in ("build", "scripts", "tests/sample", "tests/support"):
            (self.top / directory).mkdir(parents=True)
        modules = ("crashes", "own_machine", "releases", "resp", "timeouts", "world")
        support = [f"tests/support/{name}.py" for name in modules]
        for name in (
            "pyproject.toml",
            "scripts/common.sh",
            "scripts/jobs",
            "scripts/repeat",
            "tests/conftest.py",
            "tests/run",
            "tests/support/driver",
            "tests/support/summary.sh",
            *support,
        ):
            shutil.copy(Path(world.SRCDIR, name), self.top / name)
        (self.top / "tests/sample/local.mk").write_text(f"TESTS += {SAMPLE}\n", "utf-8")

    def run_with(self, source: str, *argv: str, status: int) -> str:
        (self.top / SAMPLE).write_text(f"import os, unittest\n{source}", "utf-8")
        done = subprocess.run(argv, cwd=self.top, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
        if done.returncode == world.SKIPPED != status:
            self.skipTest(done.stdout.strip())
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def pytest(self, source: str, *arguments: str, status: int) -> dict[str, str]:
        output = self.run_with(source, world.python_with("pytest"), "-m", "pytest", "-v", *arguments, status=status)
        return dict(re.findall(rf"^{SAMPLE}::\w+::test_(\w+) ([A-Z]+)", output, re.MULTILINE))

    def drive(self, source: str, *variables: str) -> list[str]:
        """Return the results that the driver of `make check` records."""
        options = ["--test-name", SAMPLE, "--log-file", "log", "--trs-file", "trs"]
        self.run_with(source, "env", *variables, "tests/support/driver", *options, "--", SAMPLE, status=0)
        return re.findall(r"^:test-result: (\w+)", (self.top / "trs").read_text("utf-8"), re.MULTILINE)

    def test_each_test_of_a_skipped_file_is_counted(self) -> None:
        self.assertEqual(self.drive(FLAKY + NO_NAMESPACES), ["SKIP"] * 2)
        self.assertEqual(self.drive(f"{FLAKY}\ndef setUpModule(): raise unittest.SkipTest('no tool')"), ["SKIP"] * 2)

    def test_each_test_of_a_skipped_class_is_counted(self) -> None:
        skipped = "class Skipped(Flaky):\n    def setUpClass(): raise unittest.SkipTest('no tool')"
        self.assertEqual(self.drive(FLAKY + skipped), ["PASS", "PASS", "SKIP", "SKIP"])

    def test_the_driver_runs_a_single_test(self) -> None:
        self.assertEqual(self.drive(OUTCOMES, "TEST_ONLY=Mixed.test_fails"), ["FAIL"])

    def test_a_failure_names_a_crash(self) -> None:
        notes = {
            **dict.fromkeys(("unnoticed", "awaited", "removed"), r"the server .* died: Aborted\n.*\n +last words"),
            "sanitized": r"the server .* died: .*\n.*\n +AddressSanitizer: double-free",
            "orphan": r"sh .* died: Segmentation fault",
            "killed": "-----",  # no note
        }
        for name, note in notes.items():
            with self.subTest(name):
                self.drive(CRASHES, f"TEST_ONLY=Crashes.test_{name}")
                self.assertRegex((self.top / "log").read_text("utf-8"), rf"AssertionError: None\n\n{note}")

    def test_skips_with_one_remedy_share_a_line(self) -> None:
        skips = ["SKIP: p: a: zsh is not installed", "SKIP: p: b: fish is not installed", "SKIP: p: c: no moon"]
        script = '. tests/support/summary.sh; printf "%s\\n" "$@" | show_skips'
        self.assertEqual(
            self.run_with("", "bash", "-c", script, "-", *skips, status=0).strip().splitlines(),
            ["2 skipped without optional tools: run 'scripts/deps ci'", "1 skipped on this machine: no moon"],
        )

    def test_exit_statuses(self) -> None:
        for name, status in {"passes": 0, "fails": 1, "skips": 77, "subtests": 1, "first": 1, "mistyped": 1}.items():
            with self.subTest(name):
                self.run_with(OUTCOMES, "tests/run", SAMPLE, "-k", name, status=status)

    def test_pytest_reports_each_outcome(self) -> None:
        failed = dict.fromkeys(("first", "second", "exits", "fails", "subtests"), "FAILED")
        self.assertEqual(self.pytest(OUTCOMES, status=1), {**failed, "passes": "PASSED", "skips": "SKIPPED"})

    def test_pytest_runs_a_file_outside_of_make_check_only_by_name(self) -> None:
        (self.top / "tests/sample/local.mk").unlink()
        self.assertEqual(self.pytest(OUTCOMES, status=5), {})
        self.assertEqual(self.pytest(OUTCOMES, f"{SAMPLE}::Mixed::test_passes", status=0), {"passes": "PASSED"})

    def test_pytest_reports_errors_outside_of_tests(self) -> None:
        self.pytest("import missing", status=2)
        self.pytest(f"{FLAKY}\ndef tearDownModule(): raise OSError", status=1)

    def test_importing_own_machine_enters_it(self) -> None:
        self.run_with(ISOLATED, "tests/run", SAMPLE, status=0)
        self.assertEqual(self.pytest(ISOLATED, status=0), {"pid": "PASSED"})

    def test_repeat_counts_the_failures_of_each_test(self) -> None:
        (self.top / "scripts/test").write_text(SCRIPT, "utf-8")
        (self.top / "scripts/test").chmod(0o755)
        output = self.run_with(FLAKY, "scripts/repeat", "-n", "3", "-l", "1", SAMPLE, status=1)
        for test in (
            f"{SAMPLE} Flaky.test_passes_once",
            "tests/check_c in_c",
            "a.test.mjs 'in Node.js'",
            "tests/check_shell.sh",
        ):
            self.assertIn(f" 2 {test}\n", output)
        self.assertNotIn("test_passes\n", output)
        self.assertEqual(sorted(log.name for log in self.top.glob("build/repeat.*/*")), ["2.log", "3.log"])


class RealTree(unittest.TestCase):
    def test_python_tests_need_no_program_of_make_check(self) -> None:
        """pytest must work after a plain `make`, which builds noinst_PROGRAMS, but not check_PROGRAMS."""
        makefiles = "".join(path.read_text("utf-8") for path in Path(world.SRCDIR).glob("tests/**/local.mk"))
        # scripts/test builds check_PROGRAMS only for the tests that name them in such a variable.
        tests = re.findall(r"^(\w+)_py_runs\b", makefiles, re.MULTILINE)
        self.assertEqual(tests, ["tests_serve_check_failures"])  # it needs Check, and is skipped without its programs
