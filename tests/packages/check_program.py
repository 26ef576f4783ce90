# SPDX-License-Identifier: MIT
"""How the Python and Node.js packages find their program, and what they report if it can't run."""

from __future__ import annotations

import platform
import shutil
import sys
import unittest

import world
from project import PATH, Project
from versions import NO_NODE, has_node

COMMAND = f"{world.BUILD}/client/redmutex"
IS_INSTALLED = shutil.which("redmutex", path=f"{PATH}:{sys.prefix}/bin:/usr/local/bin") is not None
needs_no_installation = unittest.skipIf(IS_INSTALLED, "redmutex is installed on this machine")


class Python(Project):
    package = ("client/python/redmutex", "redmutex")
    program = "redmutex/bin/redmutex"
    main = f"{sys.executable} main.py"

    def setUp(self) -> None:
        super().setUp()
        source, copy = self.package
        unwanted = shutil.ignore_patterns("bin", "node_modules", "test")
        shutil.copytree(f"{world.SRCDIR}/{source}", self.directory / copy, ignore=unwanted)
        self.output_of(f"chmod -R u+w . && mkdir {copy}/bin")

    def install(self, path: str, mode: int = 0o755) -> None:
        self.output_of(f"install -D -m {mode:o} {COMMAND} {path} && cp {world.DAEMON} .")
        self.environment["PATH"] += f":{self.directory}"

    def install_script(self, script: str) -> None:
        self.write(self.program, f"#!/bin/sh\n{script}\n")
        (self.directory / self.program).chmod(0o755)

    def make_read_only(self) -> None:
        self.output_of(f"mount --bind -o ro {self.program} {self.program}")
        self.addCleanup(self.output_of, f"umount {self.program}")

    def link_program(self, options: str = "") -> None:
        """Build a program that needs version NEW of libgone.so."""
        self.write("gone.c", "int gone(void) { return 0; }")
        self.write("main.c", "int gone(void); int main(void) { return gone(); }")
        self.link_library("NEW")
        self.output_of(f"cc -o {self.program} main.c -L. -lgone -Wl,-rpath,$PWD {options}")

    def link_library(self, version: str) -> None:
        self.write("versions", version + " { gone; };")
        self.output_of("cc -shared -fPIC -o libgone.so gone.c -Wl,--version-script=versions")

    def assert_reports(self, pattern: str) -> None:
        for daemon in ({"REDMUTEX_SOCKET": "user"}, {"REDMUTEX_URL": "redis://127.0.0.1"}):
            self.assertRegex(self.error_of(self.main, **daemon), f"(ConnectFailed|RedmutexError): .*{pattern}")

    def test_lost_execute_bits_are_restored_to_match_the_read_bits(self) -> None:
        self.install(self.program, 0o640)
        self.assert_locks_work(self.main)
        self.assertEqual((self.directory / self.program).stat().st_mode & 0o7777, 0o750)

    @needs_no_installation
    def test_unexecutable_read_only_program_is_named_with_the_remedy(self) -> None:
        self.install(self.program, 0o644)
        self.make_read_only()
        self.assert_reports(rf"{self.program}: Permission denied\nhint: .*chmod \+x")

    def test_path_is_searched_if_the_packages_program_is_not_executable(self) -> None:
        self.install(self.program, 0o644)
        self.make_read_only()
        self.install("tools/redmutex")
        self.assert_locks_work(f"PATH=$PWD/tools:$PATH {self.main}")

    def test_the_variable_comes_before_the_packages_program(self) -> None:
        self.install_script("exit 1")
        self.install("other")
        self.assert_locks_work(f"REDMUTEX_PROGRAM=other {self.main}")

    def test_a_variable_that_names_no_file_is_an_error(self) -> None:
        self.install(self.program)
        for path in ("/nonexistent", "/tmp", "main.py/redmutex"):
            self.environment["REDMUTEX_PROGRAM"] = path
            self.assert_reports(f"cannot run {path}: .*\nhint: REDMUTEX_PROGRAM")

    @needs_no_installation
    def test_a_package_without_a_program_says_so(self) -> None:
        self.assert_reports("\nhint: this copy of the package has no program.*REDMUTEX_PROGRAM")

    def test_a_missing_library_is_named(self) -> None:
        self.link_program()
        (self.directory / "libgone.so").unlink()
        self.assert_reports(f"{self.program}: .*libgone.so.*\nhint: it was built for another system")

    @unittest.skipUnless(platform.libc_ver()[0] == "glibc", "only glibc checks the versions of symbols")
    def test_a_library_that_is_too_old_is_named(self) -> None:
        self.link_program()
        self.link_library("OLD")
        self.assert_reports("libgone.so: version .NEW. not found.*\nhint: it was built for another system")

    def test_a_missing_loader_is_not_taken_for_a_missing_program(self) -> None:
        self.link_program("-Wl,--dynamic-linker=/nonexistent")
        self.assert_reports(f"{self.program}: its dynamic loader is missing")

    def test_a_fatal_signal_is_named(self) -> None:
        self.install_script("kill -KILL $$")
        self.assert_reports("was killed by signal (9|SIGKILL)")

    def test_any_other_failure_is_reported_in_the_programs_words(self) -> None:
        self.install_script("echo 'out of luck' >&2; exit 3")
        self.assert_reports("out of luck")


@unittest.skipUnless(has_node(), NO_NODE)
@unittest.skipUnless(platform.machine() in ("x86_64", "aarch64"), "the npm package has no program for this machine")
class Node(Python):
    package = ("client/node", "node_modules/redmutex")
    program = f"node_modules/redmutex/bin/redmutex-linux-{platform.machine()}"
    main = "node main.mjs"
