# SPDX-License-Identifier: MIT
"""What becomes of held locks if a reload changes the url. `other` is a host that uses the new server."""

import os
import signal

import world

from restart_case import REDIS_KINDS, SECTIONS, PlainClient, RestartCase, ask

KINDS = {**REDIS_KINDS, "slots-one": ""}


class ReloadedUrl(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.new = world.Redis()
        self.addCleanup(self.new.end)
        self.reload(self.other, self.new.url)

    def reload(self, daemon: world.Daemon, url: str) -> None:
        n_reloads = daemon.log_text().count("reloaded")
        daemon.configure(SECTIONS.format(url=url))
        daemon.signal(signal.SIGHUP)
        daemon.until_it_logs("reloaded", n_reloads + 1)

    def hold_each_kind(self) -> dict[str, PlainClient]:
        return {name: self.take(f"{name} {options}") for name, options in KINDS.items()}

    def lock_keys(self) -> list[bytes]:
        return [key for key in self.new.ask("KEYS", "*") if not key.startswith(b"{")]

    def move(self, n_locks: int) -> None:
        self.reload(self.host, self.new.url)
        world.until("the keys on the new server", lambda: len(self.lock_keys()) == n_locks)

    def assert_held(self, clients: dict[str, PlainClient]) -> None:
        for name, client in clients.items():
            self.assertRegex(ask(self.host, f"EXTEND {name} {client.token}"), "^OK", name)

    def test_holders_keep_the_hosts_of_the_new_server_out(self) -> None:
        clients = self.hold_each_kind()
        self.move(len(clients))
        self.assertRegex(ask(self.other, "ACQUIRE slots-one owner=none"), "^OK .*slot=2")
        for name in clients:
            self.assertRegex(ask(self.other, f"ACQUIRE {name}"), "^ERR already_locked", name)
        self.assertRegex(ask(self.other, "ACQUIRE shared mode=shared"), "^OK")
        self.assert_held(clients)

    def test_the_release_frees_both_servers(self) -> None:
        leader = self.take("leader renew=yes")
        standby = self.request("leader wait=forever")
        self.move(1)
        leader.close()
        standby.read_grant()
        self.assertEqual(self.new.ask("GET", "lock:leader"), standby.token.encode())
        self.assertIsNone(self.redis.ask("GET", "lock:leader"))

    def test_a_holder_on_the_new_server_causes_a_loss(self) -> None:
        clients = self.hold_each_kind()
        for name in clients:
            self.assertRegex(ask(self.other, f"ACQUIRE {name} owner=none"), "^OK")
        self.reload(self.host, self.new.url)
        for name, client in clients.items():
            request = f"INFO {name} {client.token}"
            world.until(f"the loss of {name}", lambda: ask(self.host, request).startswith("ERR unlock_fail"))

    def test_a_cooldown_or_a_reader_on_the_new_server_causes_no_loss(self) -> None:
        clients = {"job": self.take("job"), "shared": self.take("shared mode=shared")}
        self.assertRegex(ask(self.other, "ACQUIRE job hold=600000"), "^OK")
        world.until("the cooldown", lambda: self.new.ask("GET", "lock:job").startswith(b"~"))
        self.assertRegex(ask(self.other, "ACQUIRE shared mode=shared owner=none"), "^OK")
        self.reload(self.host, self.new.url)
        self.assertRegex(ask(self.host, "ACQUIRE later"), "^OK")  # follows on the same connection
        self.assert_held(clients)

    def test_an_upgrade_keeps_both_keys(self) -> None:
        clients = {"leader": self.take("leader renew=yes")}
        self.move(1)
        self.new.ask("PEXPIRE", "lock:leader", 10**7)
        self.host.signal(signal.SIGUSR2)
        world.until("the renewal", lambda: self.new.ask("PTTL", "lock:leader") < 10**6)
        self.assertRegex(ask(self.host, "ACQUIRE later"), "^OK")
        self.assert_held(clients)

    def test_undoing_the_change_frees_the_new_server(self) -> None:
        clients = self.hold_each_kind()
        self.move(len(clients))
        self.reload(self.host, self.redis.url)
        world.until("the removal", lambda: not self.lock_keys())
        self.assert_held(clients)

    def test_another_name_of_the_same_server_causes_no_loss(self) -> None:
        clients = self.hold_each_kind()
        os.symlink(self.redis.path, f"{self.redis.path}.link")
        self.reload(self.host, f"{self.redis.url}.link")
        self.assertRegex(ask(self.host, "ACQUIRE later"), "^OK")
        self.assert_held(clients)

    def test_another_name_of_the_same_server_lets_a_forgotten_lock_be_restored(self) -> None:
        clock, link = self.control_clock(), f"{self.redis.path}.link"
        os.symlink(self.redis.path, link)
        self.reload(self.host, f"{self.redis.url}.link")
        holders = [self.take(f"{mode} mode={mode}") for mode in ("exclusive", "shared")]
        self.reload(self.host, self.redis.url)
        self.take("later")
        self.redis.kill()
        os.remove(link)  # so the daemon comes back by the new name first
        clock.advance(11)
        self.assertRegex(ask(self.host, "ACQUIRE down"), "^ERR unavailable")
        self.redis.start()
        self.take("up wait=forever")
        os.symlink(self.redis.path, link)
        world.until("the restored key", lambda: self.redis.ask("GET", "lock:exclusive") == holders[0].token.encode())
        self.reload(self.other, self.redis.url)
        self.assert_kept("exclusive", "shared")

    def test_a_mistyped_url_causes_no_loss(self) -> None:
        clients = self.hold_each_kind()
        self.reload(self.host, f"{self.new.url}.mistyped")
        self.assertRegex(ask(self.host, "ACQUIRE later"), "^ERR unavailable")
        self.assert_held(clients)

    def test_a_move_from_local_or_through_a_quorum_causes_no_loss(self) -> None:
        both = f"{self.redis.url} {self.new.url}"
        for name, old, new in (("a", "local:", self.new.url), ("b", self.redis.url, both), ("c", both, self.new.url)):
            self.reload(self.host, old)
            client = self.take(name)
            ask(self.other, f"ACQUIRE {name} owner=none")
            self.reload(self.host, new)
            self.assertRegex(ask(self.host, f"ACQUIRE after-{name}"), "^OK")
            self.assert_held({name: client})
