# SPDX-License-Identifier: MIT
"""Among many marks, `queue` and `list` miss no holder and no waiter, and send few commands to Redis."""

import json
import os
import re
import signal
import subprocess
import unittest

import network
import releases
import world
from connection import Connection

N_MARKS = 1000
N_ASKED = 120  # LIST_QUIET_MAX, and those in flight
LOOK_COMMANDS = 7
MARKS = [f"event-{n}" for n in range(N_MARKS)]
# The daemon lists the marks in this order, so these two come after the ones that it describes in full.
AWAITED_HERE, AWAITED_ELSEWHERE = MARKS[-2:]


class Hosts(unittest.TestCase):
    """`here` has left the marks, and remembers them. `other` has a waiter, and `stranger` knows nothing."""

    STORE = "one"
    daemon_release = command_release = ""

    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.program = f"{releases.prefix(self.daemon_release)}/sbin/redmutexd" if self.daemon_release else None
        self.redmutex = os.path.join(world.BUILD, "client", "redmutex")
        if self.command_release:
            self.redmutex = f"{releases.prefix(self.command_release)}/bin/redmutex"
        self.store = network.start_store(self.STORE)
        self.here, self.other, self.stranger = (self.host() for _ in range(3))
        client = self.connect(self.here)
        client.leave_marks(MARKS)
        client.ok("ACQUIRE held ttl=600000")
        self.wait_on(self.here, AWAITED_HERE)
        self.wait_on(self.other, AWAITED_ELSEWHERE)

    def wait_on(self, daemon: world.Daemon, name: str) -> None:
        """Starts a waiter, and returns when other hosts can see it."""
        self.connect(daemon).say(f"ACQUIRE {name} wait=forever")
        observer = self.connect(self.stranger)
        world.until("the waiter", lambda: "waiters_elsewhere=1" in observer.ok(f"INFO {name}"))

    def host(self, announce: str = "yes") -> world.Daemon:
        defaults = f"[defaults]\nurl = {self.store.url}\nkey = lock:{{name}}\nannounce = {announce}\n"
        sections = "[mutex *]\n[mutex pool-*]\nslots = 2\n"
        return world.Daemon(defaults + sections, program=self.program)

    def connect(self, daemon: world.Daemon) -> Connection:
        connection = Connection(daemon.path, skips_events=True)
        self.addCleanup(connection.close)
        return connection

    def output(self, daemon: world.Daemon, *words: str) -> str:
        """Runs the command. Afterwards, n_commands() tells what it has cost."""
        for server in self.store.servers:
            server.ask("CONFIG", "RESETSTAT")
        argv = [self.redmutex, "-s", daemon.path, *words]
        return subprocess.run(argv, stdout=subprocess.PIPE, text=True, timeout=world.WAIT_S, check=True).stdout

    def n_commands(self, name: str = "") -> int:
        """The number of commands at the busiest server, including those in scripts."""
        texts = [server.ask("INFO", "commandstats").decode() for server in self.store.servers]
        return max(sum(map(int, re.findall(rf"cmdstat_{name or '[^:]+'}:calls=(\d+)", text))) for text in texts)

    def awaited(self, daemon: world.Daemon) -> list[str]:
        return [waiter["name"] for waiter in json.loads(self.output(daemon, "queue", "--json"))]

    def assert_table(self, table: str, shown: set[str]) -> None:
        """The table has these rows and ten marks, and counts the other marks."""
        _, *rows, summary = table.splitlines()
        self.assertLessEqual(shown, {row.split()[0] for row in rows})
        self.assertEqual(len(rows), len(shown) + 10)
        self.assertRegex(summary, rf"\b{N_MARKS - len(shown & set(MARKS)) - 10} more locks")

    def assert_complete(self) -> None:
        self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
        self.assert_table(self.output(self.stranger, "list", "--all-hosts"), {"held", AWAITED_HERE, AWAITED_ELSEWHERE})


class OneServer(Hosts):
    def test_marks_cost_at_most_one_command(self) -> None:
        n_fixed = (N_ASKED + 20) * LOOK_COMMANDS
        # The first marks had a grace period, since the servers were new. Its keys look like signs of use.
        world.until("the end of the offers", lambda: not any(s.ask("KEYS", "*:offer") for s in self.store.servers))
        with self.subTest("queue"):
            self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
            self.assertLess(self.n_commands(), n_fixed + N_MARKS)
        with self.subTest("list"):
            self.assert_table(self.output(self.here, "list"), {"held", AWAITED_HERE})
            self.assertLess(self.n_commands(), n_fixed)
            self.assertEqual(self.n_commands("scan"), 0)
        # These locks have no key that tells them from a mark.
        self.connect(self.host(announce="no")).ok("ACQUIRE silent ttl=600000")
        shown = {"held", "silent", AWAITED_HERE, AWAITED_ELSEWHERE}
        for daemon in (self.here, self.stranger):
            with self.subTest("list --all-hosts"):
                self.assert_table(self.output(daemon, "list", "--all-hosts"), shown)
                self.assertLess(self.n_commands(), n_fixed + N_MARKS)
        with self.subTest("list --json"):
            items = json.loads(self.output(self.stranger, "list", "--all-hosts", "--json"))
            self.assertCountEqual([item["name"] for item in items if "done" in item], MARKS)
        with self.subTest("queue, beside the keys of an application"):
            server = self.store.servers[-1]  # in a cluster, it has the hash tag {a}
            server.ask("EVAL", "for i = 1, 20000 do redis.call('SET', KEYS[1] .. i, '') end", 1, "{a}")
            self.assertGreater(server.ask("DBSIZE"), 20000)
            self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
            self.assertEqual(self.n_commands("(?:scan|keys)"), 0)
            self.assertLess(self.n_commands(), n_fixed + N_MARKS)

    def test_queue_finds_waiters_behind_each_kind_of_holder(self) -> None:
        other = self.connect(self.other)
        for words in ("pool-idle", "pool-full", "pool-full", "shared mode=shared"):
            self.connect(self.here).ok(f"ACQUIRE {words} ttl=600000")
        retaken = MARKS[-3]  # `here` still remembers its mark
        other.ok(f"BREAK {retaken}")
        other.ok(f"ACQUIRE {retaken} ttl=600000")
        names = ["held", "pool-full", "shared", retaken]
        for name in names:
            self.wait_on(self.other, name)
        self.assertCountEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE, *names])


class Cluster(OneServer):
    STORE = "cluster"

    def last_mark_on(self, node: int) -> str:
        ask = self.store.servers[0].ask
        return next(name for name in MARKS[-3::-1] if ask("CLUSTER", "KEYSLOT", f"lock:{name}") // 8192 == node)

    def test_queue_finds_a_waiter_while_its_hash_slot_moves(self) -> None:
        source, target = self.store.servers
        name = self.last_mark_on(0)
        self.wait_on(self.other, name)
        slot = source.ask("CLUSTER", "KEYSLOT", f"lock:{name}")
        target.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", source.ask("CLUSTER", "MYID").decode())
        source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", target.ask("CLUSTER", "MYID").decode())
        self.assertIn(f"[{slot}->-", source.ask("CLUSTER", "NODES").decode())
        self.assertEqual(self.awaited(self.here), [name, AWAITED_HERE, AWAITED_ELSEWHERE])

    def lose_master(self, lost: int) -> None:
        name = self.last_mark_on(1 - lost)
        self.wait_on(self.other, name)
        self.store.servers[1 - lost].ask("CONFIG", "SET", "cluster-node-timeout", 3600000)  # so that it keeps serving
        self.store.servers[lost].kill()
        self.assertLessEqual({AWAITED_HERE, name}, set(self.awaited(self.here)))

    def test_loss_of_the_first_master_hides_no_waiter_at_the_second(self) -> None:
        self.lose_master(0)

    def test_loss_of_the_second_master_hides_no_waiter_at_the_first(self) -> None:
        self.lose_master(1)


class Quorum(OneServer):
    STORE = "quorum"

    def test_server_that_forbids_the_shortcut_hides_no_waiter(self) -> None:
        for server in self.store.servers:
            server.ask("ACL", "SETUSER", "default", "-exists")
            self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
            server.ask("ACL", "SETUSER", "default", "+exists")

    def test_loss_of_a_server_hides_no_waiter_at_the_others(self) -> None:
        queue = f"{{lock:{AWAITED_ELSEWHERE}}}:host-queue"
        lost, *others = sorted(self.store.servers, key=lambda server: server.ask("EXISTS", queue))
        lost.kill()
        self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
        for server in others:
            server.ask("ACL", "SETUSER", "default", "-exists")
        self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])


class Surroundings(Hosts):
    def test_forbidden_shortcuts_change_no_result_and_log_nothing(self) -> None:
        self.store.servers[0].ask("ACL", "SETUSER", "default", "-getrange")
        self.assert_complete()
        self.store.servers[0].ask("ACL", "SETUSER", "default", "-scan", "-exists")
        self.assertEqual(self.awaited(self.here), [AWAITED_HERE, AWAITED_ELSEWHERE])
        self.assertNotIn("NOPERM", self.here.log_text() + self.stranger.log_text())

    def test_foreign_locks_are_listed_and_data_is_not_counted(self) -> None:
        server = self.store.servers[0]
        foreign = {f"foreign-{n}" for n in range(5)}
        for name in foreign:
            server.ask("ZADD", f"lock:{name}", 1, "__write__")
            server.ask("PEXPIRE", f"lock:{name}", 600000)
            server.ask("RPUSH", f"lock:list-{name}", "data")
        server.ask("SETRANGE", "lock:large", 20_000_000, "data")
        table = self.output(self.stranger, "list", "--all-hosts")
        self.assert_table(table, {"held", AWAITED_HERE, AWAITED_ELSEWHERE, *foreign})

    def test_queue_shows_local_waiters_while_redis_is_down(self) -> None:
        """With this many marks, the command would time out if each question waited for a reconnect."""
        self.connect(self.here).leave_marks([f"later-{n}" for n in range(N_MARKS)])
        self.store.servers[0].kill()
        self.assertEqual(self.awaited(self.here), [AWAITED_HERE])

    def test_slow_search_for_waiters_reports_progress(self) -> None:
        with Connection(self.here.path) as client:
            self.store.servers[0].ask("CLIENT", "PAUSE", 2000)
            client.say(f"LIST {MARKS[0]} only=contended")
            self.assertEqual(client.hear(), "EVENT SCANNING")

    def list_across_an_upgrade(self, options: str) -> list[str]:
        client = self.connect(self.here)
        n_upgrades = self.here.log_text().count("took over")
        with world.paused(self.store.servers[0].process.pid):
            client.say(f"LIST event-* {options}")
            self.connect(self.here).ok("PING")
            self.here.signal(signal.SIGUSR2)
            self.here.until_it_logs("took over", n_upgrades + 1)
        lines = [client.hear()]
        while lines[-1].startswith("ITEM "):
            lines.append(client.hear())
        return lines

    def test_options_of_list_survive_an_upgrade(self) -> None:
        *items, _ = self.list_across_an_upgrade("only=contended")
        self.assertEqual({item.split()[1] for item in items}, {AWAITED_HERE, AWAITED_ELSEWHERE})
        *items, reply = self.list_across_an_upgrade("cooldowns=count")
        self.assertLess(len(items), N_ASKED)
        self.assertEqual(reply, f"OK {len(items)} omitted={N_MARKS - len(items)}")

    def test_queue_asks_about_no_mark_without_announce(self) -> None:
        daemon = self.host(announce="no")
        self.connect(daemon).leave_marks([f"other-{n}" for n in range(200)])
        self.assertEqual(self.awaited(daemon), [])
        self.assertEqual(self.n_commands("scan"), 0)
        self.assertLess(self.n_commands(), 200)


class OldDaemon(Hosts):
    daemon_release = releases.last()

    def test_nothing_is_missing(self) -> None:
        self.assert_complete()


class OldCommand(OldDaemon):
    daemon_release = ""
    command_release = releases.last()
