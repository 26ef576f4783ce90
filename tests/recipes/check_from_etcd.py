# SPDX-License-Identifier: MIT
"""The recipe for users of `etcdctl lock`, beside a real etcd. originals.sh runs this file."""

from __future__ import annotations

import os
import re

from original_case import UNAVAILABLE, WORK, OriginalCase, section
from url_case import OTHER_HOST, own_machine, world

PROGRAMS = f"{world.BUILD}/tests/originals/bin"
[(NEW, OLD)] = re.findall(r"(redmutex run .*?) +# (.*)", section("etcdctl"))
VARIABLES = dict(re.findall(r"`(\w+)` becomes `(\w+)`", section("etcdctl")))


def setUpModule() -> None:
    os.environ["PATH"] = f"{PROGRAMS}:{os.environ['PATH']}"


class Etcd(OriginalCase):
    heading = "etcdctl"
    daemon_kind = "service"

    def setUp(self) -> None:
        if not os.path.isdir(PROGRAMS):
            self.skipTest("tests/recipes/originals.sh has not installed etcd")
        super().setUp()
        self.etcd = self.start("etcd")  # on this machine's own loopback
        world.until("etcd", lambda: self.shell("etcdctl endpoint health").process.wait() == 0)
        # etcdctl does not pass on its standard input.
        self.save("deploy.sh", WORK.replace("read -r status", "read -r status <&3"))

    def count_keys(self) -> int:
        return len(self.shell("etcdctl get --prefix --keys-only deploy").process.stdout.read().split())

    def test_second_host_waits(self) -> None:
        for line in OLD, NEW:
            first = self.shell(f"{line} 3<&0")
            self.await_work(first)
            second = self.shell(f"{line} 3<&0", OTHER_HOST)
            if line == OLD:
                world.until("the waiter", lambda: self.count_keys() == 2)
            else:
                self.await_waiter("deploy", OTHER_HOST)
            self.assertFalse(second.has_output())
            self.finish(first)
            self.assert_works(second)

    def test_each_holder_gets_a_new_token_and_a_higher_number(self) -> None:
        for line, (token, number) in (OLD, VARIABLES.keys()), (NEW, VARIABLES.values()):
            self.save("deploy.sh", f"#!/bin/sh\necho ${token} ${number}\n")
            first, second = (self.shell(line).reply().split() for _ in range(2))
            self.assertNotEqual(first[0], second[0])
            self.assertLess(int(first[1]), int(second[1]))

    def test_only_a_killed_run_stops_its_command(self) -> None:
        jobs = [self.shell(f"{line} 3<&0") for line in (OLD, NEW)]
        pids = [self.await_work(job) for job in jobs]
        for job in jobs:
            job.process.kill()
        world.until("the release", lambda: not self.is_held("deploy"))
        self.assertEqual([own_machine.has_exited(pid) for pid in pids], [False, True])
        self.assertEqual(self.count_keys(), 1)
        self.assert_page_says("stops the command")

    def test_nothing_runs_without_the_server(self) -> None:
        self.etcd.process.kill()
        self.assertEqual(self.shell(f"timeout 3 {OLD}").reply(), "")
        self.assert_runs_nothing(self.without_daemon(NEW), UNAVAILABLE)
