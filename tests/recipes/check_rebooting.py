# SPDX-License-Identifier: MIT
"""Follows doc/rebooting.md on two hosts that run the sample units' commands. The test plays systemd."""

from __future__ import annotations

import os
import re
import shlex
import signal
from typing import Any

from url_case import PYTHON, Holder, world
from versions import NO_NODE, has_node

from recipe_case import PROJECT, RecipeCase
from recipes import RECIPES, block, quote

GUIDE = "doc/rebooting.md"
STOP_SERVICES = block(GUIDE, "sudo systemctl stop")
PROMPT, *SCREEN = block(GUIDE, "$ sudo redmutex drain").splitlines()
DRAIN_AND_REBOOT = PROMPT.removeprefix("$ ")
CHECK = block(GUIDE, "redmutex check")
UNDO = block(GUIDE, "sudo redmutex drain --undo")
DRAIN = DRAIN_AND_REBOOT.partition(" && ")[0]
UNDO_ELSEWHERE = quote(GUIDE, "run `(.*)` on the others")
NIGHTLY, LEADER = RECIPES["unit_nightly"].script, RECIPES["unit_leader"].script


def without_times(line: str) -> str:
    return re.sub(r"\b(\d+[hms])+", "TIME", line)


class Rebooting(RecipeCase):
    recipe = RECIPES["unit_nightly"]

    def setUp(self) -> None:
        super().setUp()
        self.write(f"{PROJECT}/sudo", '#!/bin/sh\nexec "$@"\n', 0o755)
        self.write(f"{PROJECT}/systemctl", '#!/bin/sh\necho "systemctl $*"\n', 0o755)
        self.as_user = []  # the units and the administrator are root
        self.hosts: dict[str, Any] = {}
        self.units: dict[str, list[Holder]] = {}
        for host in "ab":
            self.power_on(host)

    def power_on(self, host: str) -> None:
        self.boot()
        self.hosts[host], self.units[host] = self.service, []

    def start_on(self, host: str, script: str) -> Holder:
        self.service = self.hosts[host]
        self.units[host].append(self.start(f"exec {script}" if script in (NIGHTLY, LEADER) else script))
        return self.units[host][-1]

    def run_on(self, host: str, script: str) -> str:
        self.service = self.hosts[host]
        return self.shell(script)

    def power_off(self, host: str) -> None:
        """Stop the units, and then the service. The next boot gets a new one, as a new boot ID would."""
        for unit in self.units[host]:
            if unit.process.poll() is None:
                os.killpg(unit.process.pid, signal.SIGTERM)
                unit.process.wait(world.WAIT_S)
        self.assertEqual(self.hosts[host].stop(), 0)

    def begin_drain(self, host: str) -> Holder:
        drain = self.start_on(host, DRAIN_AND_REBOOT)
        self.assertEqual(drain.reply(), SCREEN[0])
        return drain

    def await_reboot(self, host: str, drain: Holder) -> None:
        lines = drain.process.communicate(timeout=world.WAIT_S)[0].decode().splitlines()
        self.assertEqual([*map(without_times, lines[-3:])], [*map(without_times, SCREEN[-2:]), "systemctl reboot"])
        self.power_off(host)

    def come_back(self, host: str) -> Holder:
        """Return the timer's call after the boot."""
        self.power_on(host)
        self.assertRegex(self.run_on(host, CHECK), "^OK(?!.*drain)")
        return self.start_on(host, NIGHTLY)

    def tick(self, host: str) -> Holder:
        """Start a job that has to wait."""
        job = self.start_on(host, NIGHTLY)
        world.until("the waiter", lambda: "nightly" in self.shell("redmutex queue"))
        return job

    def assert_skips(self, job: Holder) -> None:
        self.assertEqual(job.reply(), "")
        job.exit()

    def test_a_rolling_reboot_runs_the_job_once(self) -> None:
        job = self.start_on("a", NIGHTLY)
        job.expect("working")
        waiter = self.tick("b")
        drain = self.begin_drain("a")
        headings = [[word for word in line.split() if word != "UNIT"] for line in (drain.reply(), SCREEN[1])]
        self.assertEqual(*headings)
        self.assertRegex(drain.reply(), "^nightly +held .* nightly-report$")
        self.assertFalse(drain.has_output())
        self.finish(job)
        self.await_reboot("a", drain)
        self.assert_skips(waiter)
        self.assert_skips(self.come_back("a"))
        self.await_reboot("b", self.start_on("b", DRAIN_AND_REBOOT))
        self.assert_skips(self.come_back("b"))

    def test_a_job_that_falls_due_runs_on_the_other_host(self) -> None:
        backup = self.start_on("a", "redmutex run deploy -- work")
        backup.expect("working")
        drain = self.begin_drain("a")
        job = self.start_on("b", NIGHTLY)
        job.expect("working")
        waiter = self.tick("a")
        self.finish(backup)
        self.await_reboot("a", drain)
        self.assertEqual(waiter.reply(), "")
        self.finish(job)
        self.assert_skips(self.come_back("a"))

    def test_the_first_host_to_boot_catches_up(self) -> None:
        self.power_off("b")
        self.run_on("a", DRAIN)
        self.tick("a")
        self.await_reboot("a", self.start_on("a", DRAIN_AND_REBOOT))
        job = self.come_back("a")
        job.expect("working")
        self.finish(job)
        self.assert_skips(self.come_back("b"))

    def test_a_leader_has_to_be_stopped(self) -> None:
        leader = self.start_on("a", LEADER)
        leader.expect("working")
        standby = self.start_on("b", LEADER)
        drain = self.begin_drain("a")
        drain.expect("NAME")
        drain.expect("leader")
        self.assertEqual(self.run_on("a", STOP_SERVICES).strip(), STOP_SERVICES.removeprefix("sudo ").strip())
        os.killpg(leader.process.pid, signal.SIGTERM)
        standby.expect("working")
        self.await_reboot("a", drain)

    def test_ctrl_c_reboots_nothing_and_the_host_can_return(self) -> None:
        self.start_on("a", "redmutex run deploy -- work").expect("working")
        drain = self.begin_drain("a")
        os.killpg(drain.process.pid, signal.SIGINT)
        self.assertNotIn(b"reboot\n", drain.process.communicate(timeout=world.WAIT_S)[0])
        self.assertIn("systemctl start leader.service", self.run_on("a", UNDO))
        self.assertRegex(self.run_on("a", CHECK), "^OK")

    def test_the_check_fails_on_a_host_that_has_not_rebooted(self) -> None:
        self.run_on("a", DRAIN)
        self.assertRegex(self.run_on("a", f"{CHECK.strip()} || echo failed"), "^WARNING: .*drain.*\nfailed")

    def on_drained_host(self, script: str) -> str:
        self.start_service("[mutex *]\nurl = redis://example.org\nkey = {name}\n")
        self.shell(DRAIN)
        return self.shell(script)

    def test_the_python_worker_survives_a_drained_host(self) -> None:
        task = "import prefork_worker; print(prefork_worker.skip_if_running('a'))"
        script = f"cd {world.SRCDIR}/examples/python && {PYTHON} -B -c {shlex.quote(task)}"
        self.assertEqual(self.on_drained_host(script), "a must be queued again\n")

    def test_the_node_example_survives_a_drained_host(self) -> None:
        if not has_node():
            self.skipTest(NO_NODE)
        example = block("doc/node.md", 'import { lock } from "redmutex";\n\nawait lock("nightly", { wait: 0')
        script = f"node --input-type=module -e {shlex.quote(example)}"
        self.assertEqual(self.on_drained_host(script), "try again later\n")

    def test_without_a_drain_the_other_host_repeats_the_job(self) -> None:
        self.start_on("a", NIGHTLY).expect("working")
        job = self.tick("b")
        self.power_off("a")
        job.expect("working")
        self.finish(job)
        self.assert_skips(self.come_back("a"))

    def test_a_job_waits_for_the_reboot_of_redis(self) -> None:
        self.run_on("b", DRAIN)
        self.await_reboot("a", self.start_on("a", DRAIN_AND_REBOOT))
        with self.outage():
            job = self.start_on("b", NIGHTLY)
        self.run_on("b", UNDO_ELSEWHERE)
        job.expect("working")
        self.finish(job)
        self.assert_skips(self.come_back("a"))
