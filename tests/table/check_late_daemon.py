# SPDX-License-Identifier: MIT
"""Work with `once` that succeeds while no daemon runs is not repeated, if the next daemon comes in time."""

from __future__ import annotations

from url_case import OTHER_HOST, Holder, world

from bad_days import RESTART
from keeper_case import INSTALLED, KeeperCase

SLOW_RESTART_S = 6  # any other release waits for at most 5 s
JOB = """redmutex run --once 1h command -- sh -c 'echo held; read -r line' && echo ok; cat"""


class Successes(KeeperCase):
    def succeed_without_daemon(self) -> dict[str, Holder]:
        workers = self.keepers(*(f"{client}:once" for client in INSTALLED))
        workers["command"] = self.start("sh", "-c", JOB)
        workers["command"].expect("held")
        self.service.signal(RESTART)
        self.service.wait()
        for worker in workers.values():
            worker.send("end")
        return workers

    def test_next_daemon_records_the_success(self) -> None:
        workers = self.succeed_without_daemon()
        self.assertFalse(workers["command"].has_output(SLOW_RESTART_S))
        self.service.start()
        for name, worker in workers.items():
            with self.subTest(name):
                self.assertEqual(worker.reply(), "ok")
                self.assertNotIn("repeated", worker.errors())
                self.assertEqual(self.command("run", "--once", "1h", name, "echo", "again", url=OTHER_HOST).stdout, "")

    def test_wait_ends_with_a_warning_if_no_daemon_comes(self) -> None:
        for name, worker in self.succeed_without_daemon().items():
            with self.subTest(name):
                self.assertEqual(worker.reply(), "ok")
                world.until("the warning", lambda: "the work may be repeated" in worker.errors())
