# SPDX-License-Identifier: MIT
"""`status` and the daemon's log name risky settings, each once and with its cure. Clients print nothing."""

from __future__ import annotations

import json
import re
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

from url_case import DAEMON, PASSWORD, PORT, URL, UrlCase, for_clients, own_machine, start_server, world

FAILOVER = "a failover can lose locks"
LONG_LEASE = "a dead host blocks the others"
LOOPBACK = "names the loopback address"
REMOTE = "10.77.0.1"  # another address of the test's own machine
PLAIN_URL = f"redis://127.0.0.1:{PORT}"
QUICK_SYNC = ("--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1")


def add_replica(master: Any, port: int = PORT) -> None:
    """Redis 8 syncs over a second connection. That begins as a normal client, so CLIENT KILL would drop the replica."""
    master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    start_server(port + 100, "--replicaof", "127.0.0.1", str(port))
    world.until("the replica", lambda: b"state=online" in master.ask("INFO", "replication"))


def start_sentinel(host: str = "127.0.0.1", master_host: str = "127.0.0.1") -> str:
    """Return its URL."""
    world.Sentinel(f"port {PORT + 1}", "protected-mode no", f"sentinel monitor m {master_host} {PORT} 1")
    return f"redis-sentinel://{host}:{PORT + 1}/m"


class RiskCase(UrlCase):
    def start_service(self, sections: str) -> None:
        self.service = world.Daemon(sections, program=DAEMON)

    def reload(self, sections: str) -> None:
        n_reloads = self.service.log_text().count("reloaded")
        self.service.configure(sections)
        self.service.signal(signal.SIGHUP)
        self.service.until_it_logs("reloaded", n_reloads + 1)

    def status(self, *words: str) -> str:
        return str(self.command("-s", self.service.path, "status", *words, url=None).stdout)

    def assert_named(self, risk: str, times: int, times_in_log: int | None = None) -> None:
        def is_connected() -> bool:
            return all(
                each["state"] in ("connected", "local") for each in json.loads(self.status("--json"))["sections"]
            )

        world.until("the stores", is_connected)
        self.assertEqual(self.status().count(risk), times)
        self.assertEqual(self.service.log_text().count(risk), times if times_in_log is None else times_in_log)


class LoopbackMaster(RiskCase):
    """Each host would connect to its own Redis. Only the log says so, since a tunnel makes it right."""

    def count_warnings(self, host: str, master_host: str) -> int:
        own_machine.require()
        subprocess.run(["ip", "address", "replace", f"{REMOTE}/32", "dev", "lo"], check=True)
        self.redis.end()
        self.redis = world.Redis("--port", str(PORT), "--bind", master_host, "--protected-mode", "no")
        self.start_service(f"[mutex *]\nurl = {start_sentinel(host, master_host)}\n")
        self.command("-s", self.service.path, "run", "a", "true", url=None)
        return int(self.service.log_text().count(LOOPBACK))

    def test_remote_sentinel_is_followed_with_one_warning(self) -> None:
        self.assertEqual(self.count_warnings(REMOTE, "127.0.0.1"), 1)
        with socket.create_connection((REMOTE, PORT + 1)) as sentinel:
            sentinel.sendall(b"CLIENT KILL TYPE normal\r\n")
            self.service.until_it_logs(f"sentinel {REMOTE}:{PORT + 1}: connection restored")
        self.assertEqual(self.service.log_text().count(LOOPBACK), 1)

    def test_local_sentinel_gets_no_warning(self) -> None:
        self.assertEqual(self.count_warnings("127.0.0.1", "127.0.0.1"), 0)

    def test_remote_master_gets_no_warning(self) -> None:
        self.assertEqual(self.count_warnings(REMOTE, REMOTE), 0)


class Failover(RiskCase):
    def start_node(self, port: int) -> Any:
        return start_server(port, "--cluster-enabled", "yes", "--cluster-node-timeout", "2000", *QUICK_SYNC)

    def test_only_a_server_with_a_replica_is_named(self) -> None:
        self.start_service(f"[mutex *]\nurl = {PLAIN_URL}\n")
        self.assert_named(FAILOVER, 0)
        add_replica(self.redis)
        # The hint offers a number only for a replica that has reported its offset.
        self.redis.ask("SET", "other", 1)
        world.until("the report", lambda: re.search(rb",offset=[1-9]\d*,lag=0", self.redis.ask("INFO", "replication")))
        self.redis.ask("CLIENT", "KILL", "TYPE", "normal")
        self.service.until_it_logs(FAILOVER)
        self.assert_named(FAILOVER, 1)
        self.assertRegex(self.status(), rf"warning: {PLAIN_URL}: {FAILOVER}.*\nhint: set 'wait_replicas' to")

    def test_refused_wait_is_named_and_no_number_is_offered(self) -> None:
        add_replica(self.redis)
        for user in ("default", "app"):
            self.redis.ask("ACL", "SETUSER", user, "-wait")
        for url in (PLAIN_URL, start_sentinel()):
            self.start_service(f"[mutex *]\nurl = {url}\n")
            screens = self.status(), self.command("status", url=url).stdout
            self.service.until_it_logs("refuses WAIT")
            for text in (*screens, self.service.log_text()):
                self.assertRegex(text, f"(?s)the server refuses WAIT; {FAILOVER}.*hint: allow that command")
                self.assertNotRegex(text, "number of replicas|=N")

    def test_no_number_is_offered_while_the_replica_is_down(self) -> None:
        add_replica(self.redis)
        self.start_service(f"[mutex *]\nurl = {PLAIN_URL}\n")
        self.assertIn("number of replicas", self.status())
        self.redis.ask("ACL", "SETUSER", "default", "-psync", "-sync")
        self.redis.ask("CLIENT", "KILL", "TYPE", "replica")

        def status_after_a_lock() -> str:
            self.command("-s", self.service.path, "run", "a", "true", url=None)
            return self.status()

        world.until("another hint", lambda: "number of replicas" not in status_after_a_lock())
        self.assertIn(FAILOVER, self.status())

    def test_sentinel_is_named_only_if_wait_is_refused(self) -> None:
        add_replica(self.redis)
        self.start_service(f"[mutex *]\nurl = {start_sentinel()}\n")
        self.assert_named(FAILOVER, 0)
        self.redis.ask("ACL", "SETUSER", "default", "-wait")

        def is_named_after_a_lock() -> bool:
            self.command("-s", self.service.path, "run", "a", "true", url=None)
            return FAILOVER in self.service.log_text()

        world.until("the warning", is_named_after_a_lock)
        self.assert_named(FAILOVER, 1)

    def test_a_cluster_is_named_only_if_it_hides_its_replicas(self) -> None:
        url = f"redis-cluster://127.0.0.1:{PORT + 1}"
        master = self.start_node(PORT + 1)
        replica = self.start_node(PORT + 2)
        master.ask("CLUSTER", "ADDSLOTS", *range(16384))
        master.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 2)
        world.until("the cluster", lambda: b"cluster_state:ok" in master.ask("CLUSTER", "INFO"))
        self.start_service(f"[mutex *]\nurl = {url}\n")
        self.assert_named(FAILOVER, 0)
        world.until("the map", lambda: replica.ask("CLUSTER", "SLOTS"))
        replica.ask("CLUSTER", "REPLICATE", master.ask("CLUSTER", "MYID"))
        world.until("the replica", lambda: len(master.ask("CLUSTER", "SLOTS")[0]) > 3)
        self.start_service(f"[mutex *]\nurl = {url}\n")
        self.assert_named(FAILOVER, 0)
        master.ask("ACL", "SETUSER", "default", "-info")
        self.start_service(f"[mutex *]\nurl = {url}\n")
        self.assert_named(f"the server refuses INFO replication; {FAILOVER}", 1)

    def test_independent_servers_are_not_named(self) -> None:
        add_replica(self.redis)
        self.server(PORT + 1)
        self.server(PORT + 2)
        self.start_service("[mutex *]\nurl = " + " ".join(f"redis://127.0.0.1:{PORT + n}" for n in range(3)))
        self.assert_named(FAILOVER, 0)

    def test_any_value_accepts_it(self) -> None:
        add_replica(self.redis)
        for sections in (
            "[mutex *]\nwait_replicas = 1",
            "[mutex *]\nwait_replicas = 0",
            "[mutex *]\nwait_replicas = auto",
            "wait_replicas = 0\n[mutex *]",
        ):
            self.start_service(f"[defaults]\nurl = {PLAIN_URL}\n{sections}\n")
            self.assert_named(FAILOVER, 0)

    def test_it_is_named_once_until_each_section_accepts_it(self) -> None:
        sections = f"[defaults]\nurl = {PLAIN_URL}\n[mutex a-*]\n[mutex b-*]\npool_size = 1\n[mutex *]\n"
        add_replica(self.redis)
        self.start_service(sections)
        self.assert_named(FAILOVER, 1)
        self.reload(f"{sections}wait_replicas = 0\n")
        self.redis.ask("CLIENT", "KILL", "TYPE", "normal")
        self.assert_named(FAILOVER, 1)
        self.reload(sections.replace("[defaults]", "[defaults]\nwait_replicas = 0"))
        self.assert_named(FAILOVER, 0, times_in_log=1)

    def test_a_url_gets_its_own_hint(self) -> None:
        add_replica(self.redis)
        log = Path(world.Process().directory, "url.log")
        screen = self.command("status", url=f"{URL}?log_file={log}").stdout
        self.assertRegex(screen, rf"{FAILOVER}.*\nhint: add wait_replicas=N to the URL")
        self.assertEqual(log.read_text().count(FAILOVER), 1)
        self.assertNotIn(PASSWORD, screen + log.read_text())
        self.assertNotIn(LONG_LEASE, screen + log.read_text())
        self.assertNotIn(FAILOVER, self.command("status", url=f"{URL}?wait_replicas=0").stdout)


class LongLease(RiskCase):
    def test_all_such_sections_get_one_warning(self) -> None:
        self.start_service(
            f"[defaults]\nurl = {PLAIN_URL}\n[mutex gpu]\nurl = local:\n[mutex a-*]\nexpiration_in_seconds = 30\n"
            "[mutex b-*]\n[mutex c-*]\n[mutex *]\n"
        )
        self.assert_named(LONG_LEASE, 1)
        self.assertRegex(self.status(), r"\[mutex b-\*\] and 2 more, .*\nhint: set 'host_timeout_seconds = 60'")

    def test_either_key_accepts_it_with_any_value(self) -> None:
        for key in ("host_timeout_seconds = 60", "host_timeout_seconds = 0", "expiration_in_seconds = 3600"):
            for sections in (f"{key}\n[mutex *]", f"[mutex *]\n{key}"):
                self.start_service(f"[defaults]\nurl = {PLAIN_URL}\n{sections}\n")
                self.assert_named(LONG_LEASE, 0)

    def test_a_reload_logs_it_only_if_it_is_new(self) -> None:
        sections = f"[mutex *]\nurl = {PLAIN_URL}\n"
        self.start_service(sections)
        self.reload(sections)
        self.assert_named(LONG_LEASE, 1)
        self.reload(f"{sections}host_timeout_seconds = 60\n")
        self.assert_named(LONG_LEASE, 0, times_in_log=1)
        self.reload(sections)
        self.assert_named(LONG_LEASE, 1, times_in_log=2)


class Both(RiskCase):
    def setUp(self) -> None:
        super().setUp()
        add_replica(self.redis)
        self.start_service(f"[mutex *]\nurl = {PLAIN_URL}\n")

    def test_checks_and_dumps_of_the_file_are_as_before(self) -> None:
        check = subprocess.run([DAEMON, "-t", "--strict", "-c", self.service.ini], capture_output=True, text=True)
        self.assertEqual((check.returncode, check.stdout, check.stderr), (0, "", ""))
        dump = subprocess.check_output([DAEMON, "--dump-config", "-c", self.service.ini], text=True)
        for line in ("wait_replicas = auto", "expiration_in_seconds = 3600"):
            self.assertIn(f"\n{line}\n", dump)

    def test_the_new_program_names_them_after_an_upgrade(self) -> None:
        self.assert_named(FAILOVER, 1)
        self.service.signal(signal.SIGUSR2)
        self.service.until_it_logs(FAILOVER, 2)
        self.assert_named(FAILOVER, 1, times_in_log=2)
        self.assert_named(LONG_LEASE, 1, times_in_log=2)

    def test_the_first_command_of_a_user_daemon_is_silent(self) -> None:
        self.daemon_kind = "user"
        ini = Path(own_machine.HOMES, "me/.config/redmutexd.ini")
        ini.parent.mkdir(exist_ok=True)
        ini.write_text(f"[mutex *]\nurl = {PLAIN_URL}\n")
        self.assertEqual(self.command("--user", "run", "a", "true", url=None).stderr, "")
        screen = self.command("--user", "status", url=None).stdout
        self.assertEqual((screen.count(FAILOVER), screen.count(LONG_LEASE)), (1, 1))


@for_clients()
class Clients(UrlCase):
    def test_a_replica_causes_no_message(self) -> None:
        add_replica(self.redis)
        holder = self.holder()
        holder.lock("a")
        holder.release()
        holder.exit()
        self.assertEqual(holder.errors(), "")
