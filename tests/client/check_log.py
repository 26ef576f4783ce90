# SPDX-License-Identifier: MIT
"""redmutex log, and what `run` contributes to the history."""

import json
import os
import pwd
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path
from typing import Any, Dict, List

import terminal
import world
from versions import NO_NODE, has_node

REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
DAY_MS = 86400000


class Log(unittest.TestCase):
    def setUp(self) -> None:
        self.daemon = world.Daemon("", start=False)
        self.addCleanup(self.daemon.end)
        self.home = Path(self.daemon.directory)
        self.daemon.configure("[mutex *]\nurl = local:\n", f"state_file = {self.home}/state")
        self.env = {
            "PATH": os.environ["PATH"],
            "REDMUTEX_SOCKET": self.daemon.path,
            "HOME": str(self.home),
            "TZ": "UTC",
            "LC_ALL": "C.UTF-8",
        }

    def start(self, *old_entries: str) -> None:
        history = self.home / "state.history"
        history.write_text("".join(f"ITEM {entry}\n" for entry in old_entries))
        history.chmod(0o600)
        self.daemon.start()

    def redmutex(self, *words: str, status: int = 0) -> str:
        done = subprocess.run(
            [REDMUTEX, *words], env=self.env, cwd=self.home, text=True, capture_output=True, timeout=world.WAIT_S
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def entries(self, *words: str) -> List[Dict[str, Any]]:
        return list(json.loads(self.redmutex("log", "--json", *words)))

    def hold(self, name: str) -> "subprocess.Popen[bytes]":
        job = subprocess.Popen(
            [REDMUTEX, "run", name, "--", "cat"],
            env=self.env,
            cwd=self.home,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            bufsize=0,
        )
        self.addCleanup(job.communicate)
        self.addCleanup(job.kill)
        assert job.stdin and job.stdout
        job.stdin.write(b"x")
        job.stdout.read(1)
        return job

    def test_the_table_has_one_row_for_each_lock_newest_last(self) -> None:
        uid = os.getuid()  # only root sees the commands of other users
        user = pwd.getpwuid(uid).pw_name.ljust(len("USER"))
        self.start(
            f"build start=1700017201000 uid={uid} waited=0 held=41000 result=released status=0"
            f" command=make%20test dir={self.home}/src/app",
            f"build start=1700017242000 uid={uid} waited=38000 held=123000 result=replaced command=make%1b[2J dir=/src",
            f"db start=1700017400000 uid={uid} waited=1500 held=2000 result=owner_ended note=migration",
        )
        self.assertEqual(
            self.redmutex("log").splitlines(),
            [
                f"START            NAME   {'USER':{len(user)}}  WAITED  HELD  RESULT           COMMAND",
                f"Nov 15 03:00:01  build  {user}  0s      41s   exit 0           make test (~/src/app)",
                f"Nov 15 03:00:42  build  {user}  38s     2m3s  lost (replaced)  make<U+001B>[2J (/src)",
                f"Nov 15 03:03:20  db     {user}  1s      2s    ended            migration",
            ],
        )

    def test_run_records_command_directory_and_how_it_ended(self) -> None:
        self.start()
        self.redmutex("run", "a,b", "--", "sh", "-c", "exit 3", status=3)
        self.redmutex("run", "c", "--", "sh", "-c", "kill $$", status=128 + signal.SIGTERM)
        job = self.hold("d")
        self.redmutex("break", "d")
        job.wait(world.WAIT_S)
        self.redmutex("run", "e", "--", "true", "ä" * 500, "--seed=7")
        entries = self.entries()
        self.assertEqual(
            [(entry["name"], entry["result"], entry.get("status")) for entry in entries],
            [
                ("a", "released", 3),
                ("b", "released", 3),
                ("c", "released", 143),
                ("d", "broken", None),
                ("e", "released", 0),
            ],
        )
        self.assertEqual((entries[0]["command"], entries[0]["directory"]), ("sh -c 'exit 3'", str(self.home)))
        self.assertRegex(entries[-1]["command"], r"^true '?ä{25,}\.\.\.ä{25,}'? '?--seed=7'?$")

    def test_a_job_is_recorded_once_if_the_daemon_crashes_under_it(self) -> None:
        self.start()
        job = self.hold("a")
        self.daemon.kill()
        self.daemon.start()
        world.until("the resumed lock", lambda: "comm" in json.loads(self.redmutex("info", "--json", "a")))
        assert job.stdin
        job.stdin.close()
        job.stdin = None
        self.assertEqual(job.wait(world.WAIT_S), 0)
        [entry] = self.entries()
        self.assertEqual((entry["command"], entry["directory"], entry["status"]), ("cat", str(self.home), 0))

    def check_program(self, *argv: str) -> None:
        """The program takes and releases the lock `brief`, and then takes `lost` and breaks it."""
        self.start()
        env = {**self.env, "PYTHONPATH": f"{world.SRCDIR}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}
        filler = ["x" * 50] * 20
        for words in ["--api-key", "hunter2", "a b"], [*filler, "--password", "y" * 600, "hunter2", "--seed=7"]:
            subprocess.run([*argv, *words], env=env, cwd=self.home, check=True, timeout=world.WAIT_S)
        self.assertEqual([entry for entry in self.entries("brief") if entry["held_ms"] + entry["waited_ms"] < 1000], [])
        short, long = self.entries("lost")
        self.assertRegex(short["command"], r"program\S* --api-key \*\*\* 'a b'$")
        self.assertEqual(short["directory"], os.path.realpath(self.home))
        self.assertRegex(long["command"], r"program\S* (x+ )*\.\.\. --seed=7$")

    def test_a_python_program_is_recorded_with_its_command(self) -> None:
        (self.home / "program").write_text(
            "import redmutex, subprocess\n"
            "redmutex.acquire('brief').release()\n"
            "lock = redmutex.acquire('lost')\n"
            f"subprocess.run([{REDMUTEX!r}, 'break', 'lost'], check=True)\n"
        )
        self.check_program(sys.executable, "program")

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_a_node_program_is_recorded_with_its_command(self) -> None:
        (self.home / "program.mjs").write_text(
            f"import {{ acquire }} from '{world.SRCDIR}/client/node/index.js';\n"
            "import { execFileSync } from 'node:child_process';\n"
            "await (await acquire('brief')).release();\n"
            "await acquire('lost');\n"
            f"execFileSync({REDMUTEX!r}, ['break', 'lost']);\n"
        )
        self.check_program("node", "program.mjs")

    def test_name_count_and_time_select_entries(self) -> None:
        now_ms = int(time.time()) * 1000
        starts_ms = [now_ms - days * DAY_MS for days in range(250, 0, -1)]
        self.start(
            *(f"{'ab'[n % 2]} start={start_ms} uid=0 held=1000 result=released" for n, start_ms in enumerate(starts_ms))
        )
        date = time.strftime("%F", time.gmtime(starts_ms[-5] / 1000))
        for words, expected in (
            ([], starts_ms),
            (["b"], starts_ms[1::2]),
            (["a", "-n", "2"], starts_ms[-4::2]),
            (["other"], []),
            (["--since", "60h"], starts_ms[-2:]),
            (["--since", date], starts_ms[-5:]),
            (["--since", f"{date} 00:00"], starts_ms[-5:]),
            (["--since", "5s"], []),
            (["--since", f"{date}T00:00"], starts_ms[-5:]),
            (["--since", "60 hours ago"], starts_ms[-2:]),
        ):
            self.assertEqual([entry["start_ms"] for entry in self.entries(*words)], expected, words)
        self.assertLessEqual(len(self.entries("--since", "yesterday")), 2)
        self.assertIn("invalid time 'soon'\nhint: ", self.redmutex("log", "--since", "soon", status=64))

    def test_the_waiting_line_has_the_usual_time(self) -> None:
        self.start(
            *(
                f"a start=1 uid={os.getuid()} held={held_ms} result=released status=0 command=cat"
                for held_ms in (900000, 40000, 30000)
            )
        )
        self.hold("a")
        waiter = terminal.Terminal(REDMUTEX, "-s", self.daemon.path, "run", "a", "--", "true")
        self.addCleanup(waiter.end)
        waiter.resize(24, 200)
        waiter.see(r"waiting for a .* by cat in .*, usually 40s")
