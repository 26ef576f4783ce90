# SPDX-License-Identifier: MIT
"""What the command shows of other hosts, and which leases its locks get. Each daemon stands for a host."""

import json
import os
import signal
import subprocess
import unittest
from typing import Any

import network
import world
from check_host_queue import Client

COMMAND = os.path.join(world.BUILD, "client", "redmutex")


class Hosts(unittest.TestCase):
    STORE = "one"

    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.store = network.start_store(self.STORE)
        self.hosts = [self.host() for _ in range(3)]

    def host(self, settings: str = "announce = yes") -> world.Daemon:
        defaults = f"[defaults]\nurl = {self.store.url}\nkey = lock:{{name}}\n{settings}\n"
        return world.Daemon(f"{defaults}[mutex *]\n[mutex gpu-*]\nslots = 2\n")

    def send(self, host: int, line: str) -> Client:
        client = Client(self.hosts[host].path)
        self.addCleanup(client.close)
        client.say(line)
        return client

    def hold(self, host: int, words: str) -> Client:
        client = self.send(host, f"ACQUIRE {words} wait=60000")
        client.granted()
        return client

    def command(self, host: int, *words: str) -> "subprocess.CompletedProcess[str]":
        argv = [COMMAND, "-s", self.hosts[host].path, *words]
        return subprocess.run(argv, capture_output=True, text=True, timeout=world.WAIT_S)

    def json(self, host: int, subcommand: str, *words: str) -> Any:
        return json.loads(self.command(host, subcommand, "--json", *words).stdout)


class View(Hosts):
    def test_list_finds_each_lock_once_from_an_uninvolved_host(self) -> None:
        for words in ("a", "b mode=shared", "job{42}", "gpu-x", "gpu-x", "caf%C3%A9"):
            self.hold(0, words)
        self.hold(2, "mine")
        released = self.hold(0, "released")
        released.ask(f"RELEASE released {released.lock}")
        # Several batches of SCAN. In a cluster, the last server has this hash tag.
        self.store.servers[-1].ask("MSET", *(f"{{a}}:{i}" for i in range(6000)))
        self.assertEqual(self.command(2, "list", "--names").stdout.split(), ["mine"])
        names = self.command(2, "list", "--all-hosts", "--names").stdout.split()
        self.assertEqual(names, ["a", "b", "café", "gpu-x", "job{42}", "mine"])
        self.assertEqual(self.command(2, "list", "--all-hosts", "--names", "g*").stdout, "gpu-x\n")

    def test_info_shows_since_when_another_host_holds_a_lock(self) -> None:
        for name, options in (("alone", ""), ("together", "mode=shared")):
            self.hold(0, f"{name} {options}")
            world.until("a holding time", lambda: self.json(1, "info", name)["held_ms"] >= 50)
            self.assertEqual(self.json(1, "info", name)["host"], os.uname().nodename)
            self.assertIn("Since:", self.command(1, "info", name).stdout)

    def test_queue_and_position_include_the_waiters_of_other_hosts(self) -> None:
        self.hold(0, "job")
        for n, host in enumerate((1, 2, 1, 2), 1):
            last = self.send(host, f"@a ACQUIRE job wait=600000 note=n{n}")
            world.until("the waiter", lambda: self.json(0, "info", "job").get("waiters_elsewhere") == n)
            world.until("a clear order", lambda: self.json(0, "queue", "job")[-1]["waited_ms"] > 300)
        self.assertRegex(last.ask("@b INFO job"), "waiters=2 .*waiters_elsewhere=2 place=2 ahead_elsewhere=2")
        waiters = [(waiter["place"], waiter.get("note")) for waiter in self.json(2, "queue", "job")]
        self.assertEqual(waiters, [(None, "n1"), (1, "n2"), (None, None), (2, "n4")])


class ViewInACluster(View):
    STORE = "cluster"


class ViewAtAQuorum(View):
    STORE = "quorum"

    def test_waiters_on_the_host_of_the_holder_are_seen_by_others(self) -> None:
        holder = self.hold(0, "a")
        waiters = [self.send(0, f"ACQUIRE a wait=60000 note={note}") for note in ("first", "second")]
        world.until("both waiters", lambda: len(self.json(1, "queue", "a")) == 2)
        self.assertIn("first", self.command(1, "queue", "a").stdout)
        self.assertEqual(len(self.json(0, "queue", "a")), 2)
        holder.ask(f"RELEASE a {holder.lock}")
        world.until("one waiter", lambda: len(self.json(1, "queue", "a")) == 1)
        for waiter in waiters:
            waiter.close()
        world.until("no waiter", lambda: not self.json(1, "queue", "a"))

    def test_list_needs_only_a_majority(self) -> None:
        self.hold(0, "a")
        self.store.servers[0].kill()
        self.assertEqual(self.command(2, "list", "--all-hosts", "--names").stdout, "a\n")


class OneServer(Hosts):
    def test_a_list_survives_an_upgrade_and_its_client(self) -> None:
        self.hold(0, "a")
        self.hold(2, "connected")
        self.store.servers[0].signal(signal.SIGSTOP)
        stays, goes = (self.send(2, "@l LIST a hosts=all\n@q QUEUE a hosts=all\n@p PING") for _ in range(2))
        for client in (stays, goes):
            self.assertEqual(client.hear(), "@p OK")
        goes.close()
        self.hosts[2].signal(signal.SIGUSR2)
        self.hosts[2].until_it_logs("took over from")
        self.store.servers[0].signal(signal.SIGCONT)
        lines = sorted(" ".join(stays.hear().split()[:3]) for _ in range(3))
        self.assertEqual(lines, ["@l ITEM a", "@l OK 1", "@q OK 0"])

    def test_the_waiting_line_counts_other_hosts(self) -> None:
        self.hold(0, "job")
        self.send(1, "ACQUIRE job wait=600000")
        world.until("the waiter", lambda: self.json(0, "queue", "job"))
        argv = [COMMAND, "-s", self.hosts[2].path, "run", "--verbose", "job", "true"]
        with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as waiter:
            line = waiter.stderr.readline()
            waiter.terminate()
        self.assertIn("(2 of 2,", line)

    def test_info_and_check_report_a_host_that_has_stopped_renewing(self) -> None:
        for words in ("alone", "together mode=shared", "gpu-x"):
            self.hold(0, f"{words} renew=yes ttl=12000")
        self.hold(0, "unrenewed ttl=20000")
        self.assertEqual(self.command(1, "check", "alone").returncode, 0)
        self.hosts[0].signal(signal.SIGSTOP)
        for name in ("alone", "together", "gpu-x"):
            world.until(name, lambda: "has not renewed the lock" in self.command(1, "info", name).stdout, 15)
            self.assertEqual(self.command(1, "check", name).returncode, 2)
        self.assertEqual(self.command(1, "check", "unrenewed").returncode, 0)

    def test_inner_keys_with_a_hash_tag_are_not_listed(self) -> None:
        self.hold(0, "{t}a mode=shared")
        self.send(1, "ACQUIRE {t}a wait=60000")
        world.until("the waiter", lambda: self.store.servers[0].ask("KEYS", "*:host-queue:*"))
        self.assertEqual(self.command(2, "list", "--all-hosts", "--names").stdout, "{t}a\n")

    def test_a_slow_scan_reports_progress(self) -> None:
        self.command(2, "exists", "a")
        self.store.servers[0].ask("CLIENT", "PAUSE", 1500)
        client = self.send(2, "LIST * hosts=all")
        self.assertEqual(client.read_line(), "EVENT SCANNING")

    def test_a_missing_permission_for_scan_is_reported_and_logged(self) -> None:
        self.store.servers[0].ask("ACL", "SETUSER", "default", "-scan")
        result = self.command(2, "list", "--all-hosts")
        self.assertEqual(result.returncode, 69)
        self.assertIn("+scan", result.stderr)
        self.hosts[2].until_it_logs("+scan")
        self.hold(2, "a")

    def test_only_locks_that_run_can_stop_have_the_host_timeout(self) -> None:
        self.hosts[0] = self.host("host_timeout_seconds = 60")
        show = ["redis-cli", "-s", self.store.servers[0].path, "TTL"]
        for name, options, ttl_s in (
            ("plain", [], 60),
            ("cron", ["-n", "--hold", "10m"], 600),
            ("ignored", ["--on-lost=ignore"], 3600),
            ("unguarded", ["-F"], 3600),
        ):
            result = self.command(0, "run", *options, name, "--", *show, f"lock:{name}")
            self.assertAlmostEqual(int(result.stdout), ttl_s, delta=15, msg=name)
