# SPDX-License-Identifier: MIT
"""The base of the tests of `redmutex --user`, which run on a machine of their own."""

import os
import shutil
import subprocess
import unittest

from own_machine import HOMES, PROGRAMS, end_all, remove, require
from world import WAIT_S, until

REDMUTEX = f"{PROGRAMS}/client/redmutex"
REDMUTEXD = f"{PROGRAMS}/daemon/redmutexd"
UID = int(os.environ.get("OWN_MACHINE_UID", "0"))  # as the kernel knows it
HOME = f"{HOMES}/me"
STATE = f"{HOME}/.local/state/redmutexd"
PYTHON = "/usr/bin/python3"  # that of the test may be in a home that others can't enter
LOGIN = {"PATH": "/usr/bin:/bin", "HOME": HOME, "XDG_RUNTIME_DIR": f"/run/user/{UID}"}
CRON = {"PATH": "/usr/bin:/bin", "HOME": HOME}
PRIVATE_TMP = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o mode=1777 none /tmp && exec "$@"', "-"]
PRIVATE_NETWORK = ["unshare", "--net"]
CONTAINER = ["unshare", "--net", *PRIVATE_TMP]


class User(unittest.TestCase):
    def setUp(self):
        require()
        self.addCleanup(self.clean_up)
        os.makedirs(LOGIN["XDG_RUNTIME_DIR"], mode=0o700, exist_ok=True)

    def clean_up(self):
        end_all()
        remove("/tmp/r*", "/dev/shm/*", f"{HOMES}/*/.*", "/run/user/*")

    def need_root(self):
        if UID != 0:
            self.skipTest("only root can play another user")

    def popen(self, *argv, env=None, uid=None):
        user = {} if uid is None else {"user": uid, "group": uid, "extra_groups": []}
        process = subprocess.Popen(
            argv,
            env=env or LOGIN,
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            **user,
        )
        self.addCleanup(process.communicate)
        self.addCleanup(end_all)  # its descendants may have the pipes, too
        return process

    def run_command(self, *argv, status=0, **how):
        """Return: standard output and standard error. The new daemon must not keep them open."""
        process = self.popen(*argv, **how)
        out, complaint = process.communicate(timeout=WAIT_S)
        self.assertEqual(process.returncode, status, (argv, out, complaint))
        return out, complaint

    def user(self, *argv, before=(), **how):
        return self.run_command(*before, REDMUTEX, "--user", *argv, **how)

    def hold(self, name, before=(), **how):
        """Starts a job, and returns when it holds the lock."""
        job = self.popen(*before, REDMUTEX, "--user", "run", name, "--", "sleep", "600", **how)
        until("the lock of a job", lambda: job.poll() is not None or self.is_held(name, before, how))
        self.assertIsNone(job.poll())
        return job

    def is_held(self, name, before, how):
        command = self.popen(*before, REDMUTEX, "--user", "exists", name, **how)
        command.communicate(timeout=WAIT_S)
        return command.returncode == 0

    def end_job(self, job):
        """Ends the command of the job: fakeroot(1) passes no signal on."""
        require()
        until("the command", lambda: subprocess.call(["/usr/bin/pkill", "-x", "sleep"]) == 0)
        job.communicate(timeout=WAIT_S)

    def write_conf(self, text, directory=f"{HOME}/.config"):
        os.makedirs(directory, exist_ok=True)
        with open(f"{directory}/new", "w", encoding="utf-8") as file:
            file.write(text)
        os.rename(f"{directory}/new", f"{directory}/redmutexd.ini")
        return f"{directory}/redmutexd.ini"

    def assert_busy(self, name, **how):
        self.assertEqual(self.user("run", "-n", name, "--", "echo", "twice", status=1, **how)[0], "")

    def install(self, *programs, directory="/tmp/rmx/bin"):
        """Replaces the files, as a package manager does."""
        os.makedirs(directory, exist_ok=True)
        for program in programs:
            shutil.copy(program, f"{directory}/new")
            os.rename(f"{directory}/new", f"{directory}/{os.path.basename(program)}")
