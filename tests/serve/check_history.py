# SPDX-License-Identifier: MIT
"""The history of finished locks: what is recorded, who sees it, and what it survives."""

import os
import random
import signal
import socket
import time
import unittest
from pathlib import Path
from typing import Dict, List, Optional
from urllib.parse import unquote

import releases
import world
from connection import Connection

SECTIONS = "[defaults]\nurl = local:\n[mutex *]\n[mutex private]\nallow_users = 4001\n[mutex gpu]\nslots = 4\nkey = g\n"
ALICE = 4001
BOB = 4002
MIB = 1 << 20
needs_root = unittest.skipUnless(os.geteuid() == 0, "needs root")


class Client(Connection):
    def acquire(self, words: str) -> str:
        return self.ok(f"ACQUIRE {words}").split()[1]

    def run(self, name: str, command: str, status: int = 0) -> None:
        """Sends what `redmutex run` does."""
        self.ok(f"JOB command={command} dir=/src")
        token = self.acquire(f"{name} note=make")
        self.ok(f"JOB status={status}")
        self.ok(f"RELEASE {name} {token}")

    def log(self, name: str = "") -> List[Dict[str, str]]:
        """All entries, oldest first."""
        items: List[str] = []
        before = ""
        while True:
            before = "".join(self.ok(f"LOG {name or '*'} {before}").split()[2:])
            items += self.items
            if not before:
                break
        pairs = [[word.split("=", 1) for word in f"name={item}".split()] for item in reversed(items)]
        return [{key: unquote(value) for key, value in entry} for entry in pairs]


class History(unittest.TestCase):
    def setUp(self) -> None:
        self.daemon = world.Daemon(SECTIONS, start=False)
        self.addCleanup(self.daemon.end)
        os.chmod(self.daemon.directory, 0o755)
        self.file = Path(self.daemon.directory, "state.history")
        self.configure()
        self.daemon.start()
        self.client = self.connect()

    def configure(self, more: str = "") -> None:
        self.daemon.configure(SECTIONS, f"socket_mode = 0666\nstate_file = {self.file.with_suffix('')}\n{more}")

    def connect(self, uid: Optional[int] = None) -> Client:
        client = Client(self.daemon.path, uid, skips_events=True)
        self.addCleanup(client.close)
        return client

    def restart(self) -> None:
        self.assertEqual(self.daemon.stop(), 0)
        self.daemon.start()
        self.client = self.connect()

    def commands(self) -> List[str]:
        return [entry["command"] for entry in self.client.log()]

    def test_a_job_is_recorded_with_command_directory_and_status(self) -> None:
        self.client.run("Build%20%231", "make%20test", 2)
        [entry] = self.client.log()
        self.assertLess(abs(int(entry.pop("start")) / 1000 - os.stat(self.daemon.ini).st_mtime), world.WAIT_S)
        self.assertTrue(entry.pop("waited").isdigit() and entry.pop("held").isdigit())
        self.assertEqual(
            entry,
            {
                "name": "Build #1",
                "uid": str(os.geteuid()),
                "pid": str(os.getpid()),
                "result": "released",
                "status": "2",
                "note": "make",
                "command": "make test",
                "dir": "/src",
            },
        )

    def test_other_locks_are_recorded_if_lost_or_held_a_second(self) -> None:
        waiter = self.connect()
        token = self.client.acquire("short")
        self.client.ask(f"RELEASE short {token}")
        self.client.acquire("broken")
        self.client.ok("BREAK broken")
        self.client.acquire("expired ttl=10")
        token = self.client.acquire("long")
        waiter.say("ACQUIRE long wait=forever")
        world.until(
            "a wait of a second",
            lambda: self.client.ok("QUEUE long")
            and any(int(item.partition("waited=")[2].split()[0]) > 1000 for item in self.client.items),
        )
        self.client.ok(f"RELEASE long {token}")
        waiter.hear()
        waiter.close()
        world.until("the waiter's entry", lambda: len(self.client.log("long")) == 2)
        entries = [entry for entry in self.client.log() if entry["name"] != "short" or int(entry["held"]) < 1000]
        self.assertEqual(
            [(entry["name"], entry["result"]) for entry in entries],
            [
                ("broken", "broken"),
                ("expired", "expired"),
                ("long", "released"),
                ("long", "owner_ended"),
            ],
        )
        self.assertGreater(int(entries[2]["held"]), 1000)
        self.assertGreater(int(entries[3]["waited"]), 1000)

    def test_a_job_that_dies_has_no_status(self) -> None:
        job = self.connect()
        job.ok("JOB command=make")
        job.acquire("a")
        job.close()
        [entry] = world.until("the entry", self.client.log)
        self.assertEqual((entry["result"], entry["command"], entry.get("status")), ("owner_ended", "make", None))

    def crash(self, written: str) -> None:
        """Kills the daemon once the file has this text, and starts the next one."""
        world.until("the file", lambda: self.file.exists() and written in self.file.read_text())
        self.daemon.kill()
        self.daemon.start()
        self.client = self.connect()

    def test_a_job_that_dies_with_the_daemon_has_an_unknown_result(self) -> None:
        self.client = Client(self.daemon.path, is_dead=True)
        self.addCleanup(self.client.close)
        self.client.run("a", "before")
        self.client.ok("JOB command=train dir=/src")
        self.client.acquire("a")
        self.assertEqual(self.commands(), ["before"])
        self.crash("train")
        self.client.run("b", "after")
        for _ in range(2):
            self.assertEqual(
                [(entry["command"], entry["dir"], entry["result"]) for entry in self.client.log()],
                [
                    ("before", "/src", "released"),
                    ("train", "/src", "unknown"),
                    ("after", "/src", "released"),
                ],
            )
            self.restart()

    def test_lock_that_outlasts_the_daemon_is_recorded_with_its_command(self) -> None:
        self.client.ok("JOB command=train dir=/src")
        outer = self.client.acquire("a owner=none")
        self.client.ok("JOB command=nested")
        inner = self.client.acquire(f"a owner=none nest=yes parent={outer}")
        self.crash("nested")
        self.assertEqual(self.commands(), [])
        self.client.ok(f"RELEASE a {inner}")
        self.client.ok(f"RELEASE a {outer}")
        self.restart()
        self.assertEqual(
            [(entry["command"], entry["dir"], entry["result"]) for entry in self.client.log()],
            [("nested", "/src", "released"), ("train", "/src", "released")],
        )

    def test_a_job_that_ends_during_a_restart_has_its_status(self) -> None:
        self.client.socket.sendall(b"HELLO resume=yes\n")
        [proof] = socket.recv_fds(self.client.socket, 4096, 1)[1]
        self.addCleanup(os.close, proof)
        self.client.ok("JOB command=train")
        token = self.client.acquire("a")
        self.crash("train")
        self.client.ok("JOB command=train status=3")
        self.client.ok(f"RELEASE a {token}")
        self.assertEqual([(entry["result"], entry["status"]) for entry in self.client.log()], [("released", "3")])

    def test_last_release_and_this_one_open_each_others_file(self) -> None:
        prefix = releases.prefix(releases.last())
        self.client.run("a", "new")
        self.daemon.stop()
        self.file.write_text("LAST ITEM b start=1000 uid=0 held=0\n" + self.file.read_text())
        self.daemon.process = world.spawn([f"{prefix}/sbin/redmutexd", "-c", self.daemon.ini], self.daemon.log)
        self.daemon.until_it_listens()
        self.client = self.connect()
        self.client.run("a", "old")
        entries = self.client.log()
        self.assertEqual([entry["command"] for entry in entries], ["new", "old"])
        self.restart()
        self.assertEqual(self.client.log(), entries)

    def test_evicted_successes_follow_each_users_share(self) -> None:
        now_ms = int(time.time() * 1000)
        jobs = [("backup", ALICE), *((f"order-{n}", BOB) for n in range(10000))]
        self.daemon.stop()
        self.file.touch(0o600)
        self.file.write_text("".join(f"LAST ITEM {name} start={now_ms} uid={uid} held=0\n" for name, uid in jobs))
        self.daemon.start()
        client = self.connect()
        self.assertEqual(client.log(), [])
        for name, is_kept in ("backup", True), ("order-0", False), ("order-9999", True):
            client.ok(f"LOG {name} success=yes")
            self.assertEqual("succeeded=" in client.items[0], is_kept, name)

    def test_an_entry_has_the_slots(self) -> None:
        self.client.ok("JOB command=train")
        tokens = [self.client.acquire("gpu"), self.client.acquire("gpu take=2")]
        for token in tokens:
            self.client.ok(f"RELEASE gpu {token}")
        self.assertEqual(
            [(entry["slot"], entry.get("slot_list")) for entry in self.client.log()], [("1", None), ("2", "2,3")]
        )

    def test_a_program_names_its_command_without_having_brief_locks_recorded(self) -> None:
        program = self.connect()
        program.ok("JOB command=app.py brief=no")
        program.ok(f"RELEASE short {program.acquire('short')}")
        program.acquire("lost")
        self.client.ok("BREAK lost")
        token = program.acquire(f"lasting owner=pid:{os.getpid()}")
        program.close()
        world.until("the end of the connection", lambda: " comm=" not in self.client.ok("INFO lasting"))
        self.client.ok(f"RELEASE lasting {token}")
        entries = [entry for entry in self.client.log() if entry["name"] != "short" or int(entry["held"]) < 1000]
        self.assertEqual(
            [(entry["name"], entry["command"]) for entry in entries], [("lost", "app.py"), ("lasting", "app.py")]
        )

    def test_no_token_is_recorded(self) -> None:
        token = self.client.acquire("outer")
        self.client.ok(f"JOB command=redmutex%20release%20outer%20{token}%20x={token}")
        inner = self.client.acquire(f"a note={token}")
        self.client.ok(f"RELEASE a {inner}")
        self.restart()
        self.assertEqual(self.client.log("a")[0]["command"], "redmutex release outer *** x=***")
        self.assertNotIn(token, self.file.read_text())
        self.assertNotIn(inner, self.file.read_text())
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)

    def test_entries_survive_a_stop_a_crash_and_an_upgrade(self) -> None:
        self.client.run("a", "stop")
        self.restart()
        self.client.run("a", "crash")
        world.until("the file", lambda: "crash" in self.file.read_text())
        self.daemon.kill()
        self.daemon.start()
        self.client = self.connect()
        self.client.run("a", "upgrade")
        self.client.ok("JOB command=across")
        token = self.client.acquire("a")
        self.daemon.signal(signal.SIGUSR2)
        self.daemon.until_it_logs("took over from")
        self.client.ok(f"RELEASE a {token}")
        self.assertEqual(self.commands(), ["stop", "crash", "upgrade", "across"])

    def test_the_usual_time_needs_three_runs_of_the_same_command(self) -> None:
        for n in range(4):
            self.client.run("a", "other")
            self.client.ok("JOB command=make")
            token = self.client.acquire("a")
            self.assertEqual(" usual=" in self.client.ok("INFO a"), n == 3)
            self.client.ok("JOB status=0")
            self.client.ok(f"RELEASE a {token}")

    @needs_root
    def test_other_users_see_no_commands_and_no_forbidden_locks(self) -> None:
        alice = self.connect(ALICE)
        alice.run("a", "secret")
        alice.run("private", "secret")
        for client in alice, self.client:
            self.assertEqual([entry["command"] for entry in client.log()], ["secret", "secret"])
        [entry] = self.connect(BOB).log()
        self.assertEqual((entry["name"], entry["uid"], entry["note"]), ("a", str(ALICE), "make"))
        self.assertFalse({"command", "dir"} & set(entry))

    @needs_root
    def test_a_flood_spares_a_user_with_less_than_an_equal_share(self) -> None:
        self.connect(ALICE).run("a", "precious")
        bob = self.connect(BOB)
        bob.ok(f"JOB command={'c' * 400} dir={'d' * 400}")
        for _ in range(3 * MIB // 1000):
            bob.ok(f"RELEASE b {bob.acquire('b note=' + 'n' * 200)}")
        for _ in range(2):
            commands = self.commands()
            self.assertEqual(commands[0], "precious")
            self.assertTrue(MIB // 1200 < len(commands) < MIB // 1000, len(commands))
            self.restart()
            self.assertLessEqual(self.file.stat().st_size, 2 * MIB)

    def flood(self, name: str, options: str = "") -> None:
        """Adds more entries than the history holds."""
        client = self.connect()
        client.ok(f"JOB command={'c' * 400} dir={'d' * 400}")
        for _ in range(MIB // 900):
            client.ok(f"RELEASE {name} {client.acquire(name + ' note=' + 'n' * 200 + options)}")

    def test_workers_do_not_evict_the_jobs_of_their_user(self) -> None:
        self.client.run("nightly", "failed", 1)
        killed = self.connect()
        killed.ok("JOB command=killed")
        killed.acquire("nightly job=yes")
        killed.close()
        world.until("the entry", lambda: len(self.client.log()) == 2)
        for _ in range(2):
            self.flood("order")
            self.assertEqual([entry["command"] for entry in self.client.log("nightly")], ["failed", "killed"])
            self.assertNotIn("job", self.client.log("nightly")[1])
            self.restart()
        dropped_ms = self.client.ok("LOG order gaps=yes").partition("dropped=")[2]
        self.assertGreaterEqual(int(dropped_ms), int(self.client.log("order")[0]["start"]))

    def test_jobs_do_not_evict_the_lost_lock_of_a_library(self) -> None:
        self.flood("often", " job=yes")
        self.client.acquire("order")
        self.client.ok("BREAK order")
        dropped_ms = self.client.ok("LOG order gaps=yes").partition("dropped=")[2]
        oldest = self.client.log("often")[0]
        self.assertEqual(int(dropped_ms), int(oldest["start"]) + int(oldest["held"]))
        self.flood("often", " job=yes")
        self.assertEqual([entry["result"] for entry in self.client.log("order")], ["broken"])

    def test_a_damaged_file_costs_only_the_damaged_entries(self) -> None:
        for n in range(20):
            self.client.run("a", f"job{n}")
        self.restart()
        good = self.file.read_bytes()
        for seed in range(8):
            chance = random.Random(seed)
            damaged = bytearray(good[:-3])  # a crash has cut the last line off
            for _ in range(3):
                damaged[chance.randrange(len(damaged))] = chance.choice(b"\0\n\xff")
            self.file.write_bytes(damaged)
            self.restart()
            self.client.run("a", "after")
            self.restart()
            self.client.ok("LOG")
            self.assertIn("command=after", self.client.items[0])
            self.assertGreaterEqual(len(self.client.items), 14)

    def test_a_file_that_cannot_be_written_costs_no_lock(self) -> None:
        os.mkfifo(self.file)  # opening it would block a careless writer
        self.restart()
        world.until("the warning", lambda: self.client.run("a", "make") or "cannot write" in self.daemon.log_text())
        self.client.run("a", "last")
        self.assertEqual(self.commands()[-1], "last")
        self.assertEqual(self.daemon.log_text().count("cannot write the history"), 1)

    def test_one_key_turns_the_history_off(self) -> None:
        self.configure("history = no")
        self.daemon.signal(signal.SIGHUP)
        self.daemon.until_it_logs("reloaded")
        self.client.run("a", "make")
        self.assertRegex(self.client.ask("LOG"), "^ERR unsupported .*history = no")
        self.restart()
        self.assertFalse(self.file.exists())
