# SPDX-License-Identifier: MIT
"""scheduled-jobs.md says to put timeout(1) inside a wrapper such as `docker exec`. Two hosts run a job that hangs."""

from __future__ import annotations

import os
import signal
from pathlib import Path

from url_case import world

from recipe_case import PROJECT, RecipeCase, processes_of
from recipes import RECIPES, SCHEDULED, quote, substitute

ADVICE = quote(SCHEDULED, r"Put `timeout` inside any `docker exec`, `ssh` or `sudo`,\*\* as in `(.*?)`")
TIMEOUT = quote(SCHEDULED, r"`docker exec app (timeout .*) dump`")

# Each copy logs whether another is still at work, and then hangs. With the trap, the script outlives its step.
DUMP = """#!/bin/sh
trap 'exit 1' TERM
(
    if flock -n 9; then echo alone; else echo overlap; fi >&9
    exec sleep infinity
) 9>>copies
"""
# A placeholder for `docker exec` and ssh(1). The work is a child of ENGINE, so no signal to the job reaches it.
DOCKER = """#!/bin/sh
shift 2
mkfifo reply.$$
echo reply.$$ "$@" >requests
read -r status <reply.$$
exit "$status"
"""
ENGINE = """
mkfifo requests
exec 3<>requests
echo ready
while read -r reply command <&3; do
    { $command; echo $? >"$reply"; } &
done
"""


class WrapperCase(RecipeCase):
    recipe = RECIPES["service_cron"]

    def setUp(self) -> None:
        super().setUp()
        self.write(f"{PROJECT}/dump", DUMP, 0o755)
        self.write(f"{PROJECT}/copies", "", 0o644)

    @staticmethod
    def await_copies(count: int) -> list[str]:
        log = Path(PROJECT, "copies")
        world.until(f"copy {count} of the job", lambda: log.read_text().count("\n") >= count)
        return log.read_text().split()

    def time_out_on_first_host(self, job: str) -> list[str]:
        """Put the job into the page's crontab line. Return what the copies of both hosts have logged."""
        script = substitute(self.recipe.script, "timeout .* work", job)
        self.boot()
        self.start(script)
        self.await_copies(1)
        [timeout] = [pid for each in self.holders for pid, name in processes_of(each).items() if name == "timeout"]

        self.boot()  # the next host has its own service
        self.start(script)
        world.until("the next host's wait", lambda: self.shell("redmutex queue nightly"))

        world.until("the timer of timeout(1)", lambda: world.state_of(timeout) == "S")
        os.kill(timeout, signal.SIGALRM)  # as its timer would
        return self.await_copies(2)


class WorkElsewhere(WrapperCase):
    def setUp(self) -> None:
        super().setUp()
        self.write(f"{PROJECT}/docker", DOCKER, 0o755)
        self.start(ENGINE).expect("ready")

    def test_timeout_inside_ends_the_work_before_the_next_host_starts(self) -> None:
        self.assertEqual(self.time_out_on_first_host(ADVICE), ["alone", "alone"])

    def test_timeout_outside_lets_two_copies_work(self) -> None:
        self.assertEqual(self.time_out_on_first_host(f"{TIMEOUT} docker exec app dump"), ["alone", "overlap"])
