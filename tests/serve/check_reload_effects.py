# SPDX-License-Identifier: MIT
"""A socket, a warning or a gauge follows the configuration that causes it."""

from __future__ import annotations

import http.client
import shutil
import signal
import socket
import unittest
from pathlib import Path

import own_machine
import world
from connection import Connection

LOCAL = "[mutex a]\nurl = local:\n"
PORT = 19121
# A new program that passes the check before an upgrade, and only then finds an error in the file.
BREAKS_THE_FILE = """#!/bin/sh
case "$*" in *handover-check*) ;; *) echo nonsense >>{ini} ;; esac
exec {daemon} "$@"
"""


def serves_metrics(host: str) -> bool:
    page = http.client.HTTPConnection(host, PORT, timeout=world.WAIT_S)
    try:
        page.request("GET", "/metrics")
        return b"redmutexd_held" in page.getresponse().read()
    except ConnectionError:
        return False
    finally:
        page.close()


class Case(unittest.TestCase):
    def start(self, sections: str, settings: str = "") -> None:
        self.addCleanup(world.clean_up)
        self.daemon = world.Daemon(sections, settings, start=False)
        self.program = self.daemon.program = shutil.copy(world.DAEMON, self.daemon.directory)
        self.daemon.start()
        self.client = Connection(self.daemon.path)
        self.addCleanup(self.client.close)

    def metric(self, name: str) -> int:
        self.client.ok("STATS")
        return int(dict(item.split()[:2] for item in self.client.items)[f"redmutexd_{name}"])

    def warns_of(self, text: str) -> bool:
        self.client.ok("DAEMON status")
        return any(item.startswith("warning ") and text in item.replace("%20", " ") for item in self.client.items)

    def reload(self, sections: str, settings: str = "") -> None:
        n_reloads = self.metric("reloads_total")
        self.daemon.configure(sections, settings)
        self.daemon.signal(signal.SIGHUP)
        world.until("the reload", lambda: self.metric("reloads_total") > n_reloads)

    def upgrade(self) -> None:
        n_upgrades = self.metric("upgrades_total")
        self.daemon.signal(signal.SIGUSR2)
        world.until("the upgrade", lambda: self.metric("upgrades_total") > n_upgrades)


class MetricsAddress(Case):
    def test_socket_moves_to_the_wildcard_address_and_back(self) -> None:
        self.start(LOCAL, f"metrics_listen = 127.0.0.1:{PORT}")
        for host in "0.0.0.0", "127.0.0.1":
            self.reload(LOCAL, f"metrics_listen = {host}:{PORT}")
            self.assertFalse(self.warns_of("cannot serve metrics"))
            self.assertTrue(serves_metrics("127.0.0.1"))
            self.assertEqual(serves_metrics("127.0.0.2"), host == "0.0.0.0")

    def test_old_address_answers_while_the_new_one_is_taken(self) -> None:
        self.start(LOCAL, f"metrics_listen = 127.0.0.1:{PORT}")
        with socket.create_server(("127.0.0.2", PORT)):
            for _ in range(2):
                self.reload(LOCAL, f"metrics_listen = 0.0.0.0:{PORT}")
                self.assertTrue(self.warns_of("cannot serve metrics"))
                world.until("an answer", lambda: serves_metrics("127.0.0.1"))
        world.until("the move", lambda: not self.warns_of("cannot serve metrics"))
        self.assertTrue(serves_metrics("127.0.0.2"))


class FailedReload(Case):
    def break_the_file(self) -> None:
        self.daemon.configure("nonsense")
        self.daemon.signal(signal.SIGHUP)
        world.until("the failure", lambda: self.metric("reload_failed"))

    def test_upgrade_with_a_repaired_file_ends_the_failure(self) -> None:
        self.start(LOCAL)
        self.break_the_file()
        self.daemon.configure(LOCAL)
        self.upgrade()
        self.assertEqual(self.metric("reload_failed"), 0)
        self.assertFalse(self.warns_of("reload failed"))

    def test_upgrade_that_cannot_load_the_file_is_a_failure(self) -> None:
        self.start(LOCAL)
        Path(self.program).unlink()
        Path(self.program).write_text(BREAKS_THE_FILE.format(ini=self.daemon.ini, daemon=world.DAEMON), "utf-8")
        Path(self.program).chmod(0o755)
        self.upgrade()
        self.assertEqual(self.metric("reload_failed"), 1)

    def test_new_group_does_not_end_the_failure(self) -> None:
        self.start(f"{LOCAL}allow_groups = latecomers\n")
        self.break_the_file()
        own_machine.replace_in_etc("group", Path("/etc/group").read_text("utf-8") + "latecomers:x:46001:\n")
        self.daemon.until_it_logs("reloaded")
        self.assertEqual(self.metric("reload_failed"), 1)


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class SharedHistory(Case):
    def test_warning_ends_when_the_history_is_turned_off(self) -> None:
        redis = world.Redis("--rename-command", "ZADD", "")
        section = f"[mutex a]\nurl = {redis.url}\nkey = a\n"
        self.start(f"{section}shared_history = yes\n")
        token = self.client.ok("ACQUIRE a wait=forever job=yes").split()[1]
        self.client.ok(f"RELEASE a {token}")
        world.until("the warning", lambda: self.warns_of("history"))
        self.reload(f"{section}shared_history = yes\n")
        self.assertTrue(self.warns_of("history"))
        self.reload(section)
        self.assertFalse(self.warns_of("history"))


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class StoreConnections(Case):
    def test_upgrades_count_no_disconnects(self) -> None:
        redis = world.Redis()
        label = f'{{store="{redis.url}"}}'
        self.start(f"[mutex a]\nurl = {redis.url}\n")
        for _ in range(2):
            world.until("a connection", lambda: self.metric(f"store_connections{label}"))
            n_connects = self.metric(f"store_connects_total{label}")
            self.upgrade()
            self.assertEqual(self.metric(f"store_disconnects_total{label}"), 0)
            self.assertGreaterEqual(self.metric(f"store_connects_total{label}"), n_connects)
        redis.kill()
        world.until("the outage", lambda: self.metric(f"store_connections{label}") == 0)
