# SPDX-License-Identifier: MIT
"""configure and the scripts choose a recent compiler, keep it under sudo, and allow no foreign run path."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import world

TOP = Path(world.SRCDIR).resolve()
# The options that turn the real compiler into another one.
RECENT = ""
GCC_15 = "-U__clang__ -U__GNUC__ -D__GNUC__=15 -w"
CLANG_21 = "-U__clang__ -D__clang__ -U__clang_major__ -D__clang_major__=21 -w"
CONDA = "-Wl,-rpath,/home/alice/conda/lib -w"


class WithCompilers(unittest.TestCase):
    """All compilers in PATH are too old, until a test replaces one."""

    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.real = subprocess.check_output([TOP / "scripts/compiler", "find"], text=True).strip()
        for name in ("gcc", "cc", "gcc-16"):
            self.install(name, GCC_15)
        for name in ("clang", "clang-22"):
            self.install(name, CLANG_21)

    def install(self, name: str, options: str) -> str:
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(f'#!/bin/sh\nPATH={shlex.quote(os.environ["PATH"])} exec {self.real} {options} "$@"\n')
        path.chmod(0o755)
        return str(path)

    def attempt(self, *argv: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
        environment = {"PATH": f"{self.directory}:{os.environ['PATH']}", **variables}
        return subprocess.run(argv, cwd=self.directory, env=environment, capture_output=True, text=True)

    def assert_fails(self, done: subprocess.CompletedProcess[str], problem: str) -> None:
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(problem, done.stderr)
        self.assertEqual(done.stderr.count("hint: "), 1, done.stderr)
        self.assertRegex(done.stderr, "hint: .*clang-22")


class Scripts(WithCompilers):
    def found(self, **variables: str) -> str:
        return self.attempt(TOP / "scripts/compiler", "find", **variables).stdout.strip()

    def would_install_clang(self, **variables: str) -> bool:
        script = '. "$0"; choose_build; missing_packages "$packages_quickstart"'
        done = self.attempt("bash", "-c", script, TOP / "scripts/common.sh", BUILD_DIR="build", **variables)
        self.assertEqual(done.stderr, "")
        return "clang-22" in done.stdout.split()

    def test_the_first_recent_compiler_is_found(self) -> None:
        self.assertEqual(self.found(), "")
        for name in ("clang-22", "clang", "gcc-16", "cc", "gcc"):
            path = self.install(name, RECENT)
            self.assertEqual(self.found(), path)

    def test_a_compiler_that_adds_a_run_path_is_passed_over(self) -> None:
        self.install("gcc", CONDA)
        self.assertTrue(self.would_install_clang())
        clang = self.install("clang-22", RECENT)
        self.assertEqual(self.found(), clang)

    def test_the_users_choice_keeps_its_options(self) -> None:
        self.assertEqual(self.found(CC="gcc -pipe -O"), f"{self.directory}/gcc -pipe -O")

    def test_clang_is_installed_only_without_a_recent_compiler(self) -> None:
        self.assertTrue(self.would_install_clang())
        self.assertFalse(self.would_install_clang(CC=self.install("own/gcc", RECENT)))
        self.install("gcc", RECENT)
        self.assertFalse(self.would_install_clang())

    def test_the_compiler_of_the_build_need_not_be_in_path(self) -> None:
        (self.directory / "build").mkdir()
        (self.directory / "build/Makefile").write_text(f"CC = {self.install('own/gcc', RECENT)}\n")
        self.assertFalse(self.would_install_clang())
        (self.directory / "own/gcc").unlink()
        self.assertTrue(self.would_install_clang())

    def test_pip_and_npm_say_what_to_install(self) -> None:
        self.assert_fails(self.attempt(TOP / "scripts/program", "redmutex"), "without these packages: clang-22")


class Configure(WithCompilers):
    def configure(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        # configure refuses a source tree that is itself configured.
        source = Path(tempfile.mkdtemp(dir=self.directory))
        for name in ("build-aux", "configure", "daemon", "scripts"):
            (source / name).symlink_to(TOP / name)
        return self.attempt(source / "configure", "--quiet", "--no-create", *arguments, **variables)

    def test_an_old_compiler_is_refused(self) -> None:
        self.assert_fails(self.configure(), "GCC 16, clang 22 or later is required")
        self.install("clang-22", RECENT)
        self.assert_fails(self.configure("CC=gcc"), f"'{self.directory}/gcc' is version")

    def test_make_gets_the_full_path_because_sudo_replaces_path(self) -> None:
        gcc = self.install("gcc", RECENT)
        self.assertEqual(self.configure().returncode, 0)
        self.assertIn(f'S["CC"]="{gcc}', (self.directory / "config.status").read_text())

    def test_a_foreign_run_path_is_refused(self) -> None:
        self.install("gcc", RECENT)
        for variables in (
            {"CC": self.install("conda/gcc", CONDA)},
            {"LDFLAGS": "-Wl,--disable-new-dtags,-rpath,/usr/local/lib:/home/alice/conda/lib"},
            {"LD_RUN_PATH": "/home/alice/conda/lib"},
        ):
            with self.subTest(variables):
                self.assert_fails(self.configure(**variables), "load libraries from '/home/alice/conda/lib'")

    def test_a_run_path_is_allowed_in_the_prefix_or_on_request(self) -> None:
        self.install("gcc", CONDA)
        for option in ("--prefix=/home/alice/conda", "--enable-foreign-rpath"):
            with self.subTest(option):
                done = self.configure(option)
                self.assertEqual(done.returncode, 0, done.stderr)
