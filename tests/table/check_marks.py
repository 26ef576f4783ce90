# SPDX-License-Identifier: MIT
"""Every daemon stays usable among many marks. tests/serve/check_cooldown_limits.c has the exact limits."""

import json
import re
import shutil
import signal
from pathlib import Path

from url_case import OTHER_HOST, URL, WAIT_MS, for_clients, not_with, world
from marks_case import MarksCase
from connection import Connection
import releases

MAX_LOCKS = 100
IDLE_MAX = 4096  # TABLE_IDLE_MAX
N_SHOWN = 10


@for_clients(["command"])
@not_with("sidecar", because="it counts and lists marks as the service does")
class Marks(MarksCase):
    url = f"{URL}?max_locks_per_user={MAX_LOCKS}"

    def test_locks_work_beyond_the_limit_of_locks(self) -> None:
        self.drop_root()
        self.leave_marks(self.connect(), 2 * MAX_LOCKS)
        self.assertEqual(self.output("run", "a", "--", "echo", "ran"), "ran\n")
        self.assertEqual([self.output("run", "--once", "1h", "b", "--", "echo", "ran") for _ in "12"], ["ran\n", ""])

    @not_with("url", "user", because="it is slow, and only the service has root among its users")
    def test_list_shows_all_marks_of_root(self) -> None:
        self.require_root()
        count = IDLE_MAX + 3 * MAX_LOCKS
        self.leave_marks(self.connect(), count)
        self.assertEqual(sum("done" in item for item in json.loads(self.output("list", "--json"))), count)

    @not_with("url", "user", because="it is slow")
    def test_forgotten_mark_still_counts(self) -> None:
        self.drop_root()
        connection = self.connect()
        self.leave_marks(connection, IDLE_MAX + 3 * MAX_LOCKS)
        names = self.output("list", "--names").split()
        self.assertLessEqual(len(names), IDLE_MAX + MAX_LOCKS)
        self.assertLessEqual({f"event-{n}" for n in range(MAX_LOCKS)}, {*names})
        forgotten = f"event-{MAX_LOCKS}"
        self.assertNotIn(forgotten, names)
        self.assertEqual(self.output("list", "--names", "--all-hosts", forgotten).split(), [forgotten])
        self.assertRegex(connection.ask(f"ACQUIRE {forgotten} once=1"), "^ERR already_done")

    def test_list_and_queue_show_holders_and_waiters(self) -> None:
        connection = self.connect()
        self.leave_marks(connection, 50)
        connection.ok("ACQUIRE held")
        self.assertRegex(connection.ask("ACQUIRE event-47 keep=600000 ticket=1"), "^ERR already_locked")
        connection.say("ACQUIRE event-48 wait=forever")
        self.holder(OTHER_HOST).send(f"lock event-49 {WAIT_MS}")
        awaited = ["event-47", "event-48", "event-49"]
        world.until("the waiters", lambda: re.findall(r"(?m)^event-\d+", self.output("queue")) == awaited)

        _, *rows, summary = self.output("list").splitlines()
        self.assertLessEqual({"held", *awaited}, {row.split()[0] for row in rows})
        self.assertEqual(len(rows), 1 + len(awaited) + N_SHOWN)
        self.assertIn("37 more locks are done", summary)
        self.assertEqual(self.output("list", "--all").count(" done "), 50)
        self.assertEqual(len(self.output("list", "--names").split()), 51)
        self.assertEqual(sum("done" in item for item in json.loads(self.output("list", "--json"))), 50)

    def test_more_marks_cost_queue_and_list_at_most_one_command_each(self) -> None:
        connection = self.connect()
        self.leave_marks(connection, 200)
        before = {command: self.count_commands(command) for command in ("queue", "list")}
        connection.leave_marks([f"later-{n}" for n in range(1000)])
        n_asked = 0 if self.daemon_kind == "url" else 1000  # with a URL, `queue` scans the keys instead
        self.assertLess(self.count_commands("queue"), before["queue"] + n_asked + 200)
        self.assertLess(self.count_commands("list"), before["list"] + 1200)
        self.assertIn("1190 more locks are done", self.output("list"))

    def test_queue_does_not_ask_about_marks_without_waiters(self) -> None:
        connection = self.connect()
        self.leave_marks(connection, 20)
        connection.ok("QUEUE event-0")
        self.assertEqual(self.output("queue"), "")
        connection.ok("STATS")
        self.assertEqual([item.split()[-1] for item in connection.items if '"QUEUE"' in item.upper()], ["1"])


class LocalMarks(MarksCase):
    """Unlike a mark in Redis, each of these has an entry in the state file."""

    COUNT = 1000

    def start(self, program: str) -> None:
        self.installed = Path(self.redis.directory, "redmutexd")
        shutil.copy(program, self.installed)
        self.local = world.Daemon("[mutex *]\nurl = local:\n", program=str(self.installed))
        self.n_upgrades = 0
        with Connection(self.local.path) as connection:
            self.leave_marks(connection, self.COUNT)

    def upgrade_to(self, program: str) -> int:
        """Return how many mutexes were saved before the pause."""
        self.installed.unlink()
        shutil.copy(program, self.installed)
        self.local.signal(signal.SIGUSR2)
        self.n_upgrades += 1
        self.local.until_it_logs("took over", self.n_upgrades)
        return int(re.findall(r"upgrade: (\d+) of \d+ mutexes were", self.local.log_text())[-1])

    def assert_marks_outlast_a_crash(self) -> None:
        """Except one that is broken first."""
        with Connection(self.local.path) as connection:
            self.assertRegex(connection.ask(f"ACQUIRE event-{self.COUNT - 1} once=1"), "^ERR already_done")
            connection.ok(f"BREAK event-{self.COUNT - 2}")
            self.assertEqual(connection.ok("LIST event-*"), f"OK {self.COUNT - 1}")
        self.local.kill()
        self.local.start()
        with Connection(self.local.path) as connection:
            replies = [connection.ask(f"ACQUIRE event-{n} once=1") for n in range(self.COUNT)]
        self.assertEqual([n for n, reply in enumerate(replies) if "already_done" not in reply], [self.COUNT - 2])

    def test_upgrade_saves_marks_before_its_pause(self) -> None:
        self.start(world.DAEMON)
        self.assertEqual([self.upgrade_to(world.DAEMON) for _ in "12"], [self.COUNT] * 2)
        self.assert_marks_outlast_a_crash()

    def test_marks_survive_an_upgrade_from_the_last_release(self) -> None:
        self.start(f"{releases.prefix(releases.last())}/sbin/redmutexd")
        self.assertEqual(self.upgrade_to(world.DAEMON), self.COUNT)
        self.assert_marks_outlast_a_crash()
