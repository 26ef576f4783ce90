# SPDX-License-Identifier: MIT
"""The judge of tests/torture/jobs finds two holders, a hang, a lock without a holder, and skipped or repeated work."""

import os
import subprocess
import tempfile
import unittest
from typing import Any
from unittest import mock

import job_step
import world
from job_judge import Job, Kill
from job_plans import Plan

HERE = os.path.dirname(os.path.abspath(__file__))


class Excuses(unittest.TestCase):
    """Plan 1 has left a background process, and its guard is killed. Then plan 3 of another job reports an overlap."""

    def is_excused(self, *options: str, n_kills: int = 1, client: str = "run", **details: Any) -> bool:
        usual: Any = {"client": client, "depth": 0, "shared": False, "take": None, "seconds": 0, "dies": False}
        child = Plan(2, name="log", background=True, **usual)
        plan = Plan(1, name="data", background=False, options=list(options), children=[child], **usual)
        job = mock.Mock(plan=plan, kills=[Kill(10, ends_supervision=True)] * n_kills, may_be_forgotten=lambda: False)
        return Job.may_explain(job, {"time": 11, "number": 3, "rival": 1, "commands": [3], **details})

    def test_background_process_is_excused_only_after_the_kill(self) -> None:
        self.assertTrue(self.is_excused())
        self.assertFalse(self.is_excused(time=9))

    def test_children_a_running_command_and_other_jobs_are_never_excused(self) -> None:
        for n_kills in (1, 2):
            self.assertFalse(self.is_excused("--children", n_kills=n_kills))
            self.assertFalse(self.is_excused(commands=[1, 3], n_kills=n_kills))
            self.assertFalse(self.is_excused(rival=4, n_kills=n_kills))
            self.assertFalse(self.is_excused(client="c", commands=[1, 3], n_kills=n_kills))


class Witnesses(unittest.TestCase):
    def test_program_is_a_rival_until_it_dies(self) -> None:
        def overlaps() -> bool:
            plan = {**held, "number": 2, "client": "run", "children": [], "seconds": 0}
            return b'"overlap"' in subprocess.check_output(job_step.step("work", plan))

        held = {"number": 1, "client": "c", "name": "data", "depth": 0, "shared": False}
        with tempfile.TemporaryDirectory() as directory:
            with mock.patch.dict(os.environ, TORTURE_WITNESSES=directory, TORTURE_SLOTS="0"):
                with job_step.start_program(["cat"], 1):
                    self.addCleanup(os.close, *job_step.take_witnesses(held, [1]))
                    self.assertTrue(overlaps())
                self.assertFalse(overlaps())


class Controls(unittest.TestCase):
    def assert_finds(self, text: str, *arguments: str) -> None:
        argv = [f"{HERE}/jobs", "--setup", "service", *arguments]
        done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode == world.SKIPPED:
            self.skipTest(done.stdout)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(f"FAIL: {text}", done.stdout)

    def test_two_holders_are_found(self) -> None:
        self.assert_finds("two holders", "--control", "overlap", "--seconds", "200", "--round", "2", "--jobs", "6")

    def test_hang_is_found(self) -> None:
        self.assert_finds("progress of the jobs", "--control", "leak", "--round", "0.5", "--patience", "1")

    def test_lock_without_a_holder_is_found(self) -> None:
        self.assert_finds("the release of all", "--control", "leak", "--round", "0", "--patience", "1", "--jobs", "0")

    def test_lock_that_a_container_leaves_in_silence_is_found(self) -> None:
        self.assert_finds("a lock stays", "--setup", "containers", "--control", "leak", "--jobs", "1", "--seed", "1")

    def test_repeated_work_is_found(self) -> None:
        self.assert_finds("successful work was repeated", "--setup", "containers", "--control", "repeat", "--seed", "1")

    def test_skipped_work_is_found(self) -> None:
        self.assert_finds("status 0 without a success", "--setup", "containers", "--control", "skip", "--seed", "1")
