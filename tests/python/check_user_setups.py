# SPDX-License-Identifier: MIT
"""Python finds the same user daemon as the command, and gives the same advice when it cannot."""

import os
import subprocess
import sys
import unittest

import own_machine
import world
from own_machine import HOMES, PROGRAMS, end_daemons
from timeouts import patient_ini
from world import SRCDIR, WAIT_S

HOME = f"{HOMES}/me"
PING = [f"{PROGRAMS}/client/redmutex", "--user", "ping"]
ENV = {
    "PATH": f"{PROGRAMS}/client:/usr/bin:/bin",
    "HOME": HOME,
    "PYTHONPATH": os.path.join(SRCDIR, "client", "python"),
    "PYTHONDONTWRITEBYTECODE": "1",
    "REDMUTEX_SOCKET": "user",
}
READ_ONLY = ["bwrap", "--ro-bind", "/", "/", "--dev", "/dev", "--remount-ro", "/dev", "--unshare-net"]


def python(program):
    return [sys.executable, "-W", "error", "-c", f"import redmutex\n{program}"]


def run(command, **env):
    return subprocess.run(command, env={**ENV, **env}, capture_output=True, text=True, timeout=WAIT_S)


def write_configuration(directory, text):
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/redmutexd.ini", "w", encoding="utf-8") as file:
        file.write(text)


class Setups(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        own_machine.require()

    def tearDown(self):
        end_daemons()
        own_machine.remove(f"{HOME}/.config", f"{HOME}/.local")

    def output(self, command, **options):
        done = run(command, **options)
        return done.stdout + done.stderr

    def assert_same_advice(self, pattern, before=(), **options):
        command = run([*before, *PING], **options)
        program = run([*before, *python("with redmutex.lock('a'): pass")], **options)
        self.assertRegex(command.stderr, pattern)
        self.assertTrue(program.stderr.endswith(command.stderr.removeprefix("redmutex: ")), program.stderr)
        self.assertEqual(program.stderr.count('  File "'), 3, program.stderr)

    def test_throwaway_home_gets_the_same_configuration(self):
        write_configuration(f"{HOME}/.config", "[mutex gpu]\nurl = local:\nslots = 3\n")
        self.assertEqual(self.output(python("print(redmutex.info('gpu').slots)"), HOME="/tmp"), "3\n")

    def test_other_configuration_is_refused_and_both_are_named(self):
        write_configuration(f"{HOME}/.config", "[mutex *]\nurl = local:\n")
        write_configuration("/tmp/other", "[mutex *]\nurl = local:\n")
        self.assertEqual(self.output(python("redmutex.ping()")), "")
        self.assert_same_advice(
            r"(?s)(?=.*/tmp/other/redmutexd.ini)(?=.*\.config/redmutexd.ini)", XDG_CONFIG_HOME="/tmp/other"
        )

    def test_error_in_the_configuration_is_shown(self):
        write_configuration(f"{HOME}/.config", "[mutex *]\nurl = nonsense\n")
        self.assert_same_advice("redmutexd.ini:2")

    def test_read_only_sandbox_uses_the_daemon_or_explains_its_start(self):
        world.need_sandbox(READ_ONLY)
        self.assert_same_advice("redmutex --user start", before=READ_ONLY)
        self.assertEqual(run(PING).returncode, 0)
        self.assertEqual(
            self.output([*READ_ONLY, "--unshare-pid", *python("print(redmutex.acquire('a').held)")]), "True\n"
        )

    def test_each_process_can_hold_1024_locks(self):
        program = """
import os
locks = [redmutex.acquire(f"parent-{number}") for number in range(1000)]
if os.fork() == 0:
    print(len([redmutex.acquire(f"child-{number}") for number in range(1000)]))
else:
    os.wait()
"""
        self.assertEqual(run(python(program)).stdout, "1000\n")

    @unittest.skipIf(world.REDIS is None, "redis-server is not installed")
    def test_host_timeout_applies_unless_another_process_owns_the_lock(self):
        with world.Redis() as redis:
            section = f"[mutex *]\nurl = {redis.url}\nkey = {{name}}\nhost_timeout_seconds = 60\n"
            write_configuration(f"{HOME}/.config", patient_ini(section))
            program = "print(redmutex.acquire('a').left <= 60, redmutex.acquire('b', owner=1).left > 3000)"
            self.assertEqual(self.output(python(program)), "True True\n")
