# SPDX-License-Identifier: MIT
"""Daemons that are started by a program whose real and effective ids differ."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import own_machine
import world
from url_case import TOOLS, URL, Holder, configured_sbindir, environment, for_clients, url_only
from users_case import STRANGER, USER, UsersCase, as_user, make_directory, make_file
from timeouts import patient_url

DAEMON = f"{TOOLS}/bin/redmutexd"
CONNECTOR = f"{world.BUILD}/tests/security/connector"
HAS_RUN = "/tmp/case/has-run"


def ids_of_daemon() -> dict[str, set[int]]:
    world.until("a single daemon", lambda: len(own_machine.daemons()) == 1)
    status = Path(f"/proc/{own_machine.daemons()[0]}/status").read_text()
    rows = re.findall(r"^(Uid|Gid|CapPrm):(.*)", status, re.M)
    return {name: {int(word, 16 if name == "CapPrm" else 10) for word in words.split()} for name, words in rows}


class Installed(UsersCase):
    """The daemon is installed, and the stranger has a program of the same name in /mnt/case/bin."""

    def setUp(self) -> None:
        super().setUp()
        self.sbindir = configured_sbindir()
        if not os.path.isdir(self.sbindir):
            self.skipTest("the directory for the daemon does not exist")
        own_machine.mount("-t", "tmpfs", "-o", "mode=755", "none", self.sbindir)
        self.addCleanup(subprocess.run, ["umount", "--lazy", self.sbindir], check=True)
        shutil.copy(DAEMON, self.sbindir)
        make_directory("/mnt/case/bin", STRANGER)
        make_file("/mnt/case/bin/redmutexd", STRANGER, f"#!/bin/sh\n: >{HAS_RUN}\n", 0o755)

    def start(self, mode: int, address: str, program: str = "/mnt/case/holder", **variables: str) -> Holder:
        """The stranger runs a program of the user."""
        shutil.copy(CONNECTOR, program)
        os.chown(program, USER, USER)
        os.chmod(program, mode)
        argv = [*as_user(STRANGER), "env", "PATH=/mnt/case/bin", program, patient_url(address)]
        self.holders.append(Holder(argv, environment(None, **variables)))
        return self.holders[-1]

    def test_installed_daemon_is_preferred_to_path(self) -> None:
        self.start(0o755, URL).expect("ok")
        self.assertFalse(os.path.exists(HAS_RUN))

    def test_set_uid_program_never_searches_path(self) -> None:
        os.unlink(f"{self.sbindir}/redmutexd")
        for address in (URL, "user"):
            holder = self.start(0o4755, address, f"/mnt/case/holder{len(self.holders)}")
            self.assertEqual(holder.reply(), "error 69")
            self.assertFalse(os.path.exists(HAS_RUN))
            self.assertIn(self.sbindir, holder.errors())

    def test_set_gid_program_ignores_a_daemon_in_its_callers_directory(self) -> None:
        self.start(0o2755, URL, "/mnt/case/bin/redmutex").expect("ok")
        self.assertFalse(os.path.exists(HAS_RUN))

    def check_daemon_of_set_uid_program(self, address: str) -> None:
        variables = dict.fromkeys(("SSL_CERT_FILE", "SSL_CERT_DIR", "HOME", "SECRETS"), "/mnt/case/bin")
        self.start(0o6755, address, **variables).expect("ok")
        self.assertEqual(ids_of_daemon(), {"Uid": {USER}, "Gid": {USER}, "CapPrm": {0}})
        self.assertNotIn("/mnt/case/bin", Path(f"/proc/{own_machine.daemons()[0]}/environ").read_text())

    def test_url_daemon_inherits_no_ids_or_variables_from_its_caller(self) -> None:
        self.check_daemon_of_set_uid_program(URL)

    def test_user_daemon_inherits_no_ids_or_variables_from_its_caller(self) -> None:
        self.check_daemon_of_set_uid_program("user")

    def test_callers_daemon_does_not_inherit_a_set_gid_programs_group(self) -> None:
        self.start(0o2755, "user").expect("ok")
        self.assertEqual(ids_of_daemon(), {"Uid": {STRANGER}, "Gid": {STRANGER}, "CapPrm": {0}})

    def test_set_gid_daemon_takes_urls_only_from_its_group(self) -> None:
        os.chown(f"{self.sbindir}/redmutexd", 0, USER)
        os.chmod(f"{self.sbindir}/redmutexd", 0o2755)
        self.assertEqual(self.start(0o755, URL).reply(), "error 69")
        self.start(0o2755, URL, "/mnt/case/member").expect("ok")

    def test_daemon_cannot_become_root_again_after_seteuid(self) -> None:
        for address in (URL, "user"):
            self.holders.append(Holder([CONNECTOR, address, str(USER)], environment(None)))
            self.holders[-1].expect("ok")
            self.assertEqual(ids_of_daemon(), {"Uid": {USER}, "Gid": {USER}, "CapPrm": {0}})
            own_machine.end_daemons()


@for_clients(["python", "node"])
@url_only("the tests with the C library cover the user daemon")
class AfterSeteuid(UsersCase):
    def test_daemon_cannot_become_root_again(self) -> None:
        before = ["setpriv", f"--euid={USER}", f"--egid={USER}", "--clear-groups"]
        self.holder(None, argument=URL, before=before).lock("a")
        self.assertEqual(ids_of_daemon(), {"Uid": {USER}, "Gid": {USER}, "CapPrm": {0}})
