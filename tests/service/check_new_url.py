# SPDX-License-Identifier: MIT
"""What becomes of held locks if the daemon restarts with another url."""

import os
from pathlib import Path

import world

from restart_case import REDIS_KINDS, SECTIONS, PlainClient, RestartCase, ask


class NewUrl(RestartCase):
    def setUp(self) -> None:
        self.port = world.free_port()
        self.redis_arguments = ("--port", str(self.port), "--bind", "127.0.0.1")
        super().setUp()
        self.url = f"redis://127.0.0.1:{self.port}"

    def start_redis(self) -> str:
        redis = world.Redis()
        self.addCleanup(redis.end)
        return redis.url

    def restart_with(self, url: str) -> None:
        self.host.configure(SECTIONS.format(url=url))
        self.restart()

    def hold_through_change(self, old_url: str, new_url: str) -> dict[str, PlainClient]:
        self.restart_with(old_url)
        kinds = {**REDIS_KINDS, "process": f"owner=pid:{os.getpid()}"}
        clients = {name: self.take(f"{name} {options}") for name, options in kinds.items()}
        self.restart_with(new_url)
        return clients

    def assert_lost(self, clients: dict[str, PlainClient]) -> None:
        for name, client in clients.items():
            request = f"INFO {name} {client.token}"
            world.until(f"the loss of {name}", lambda: ask(self.host, request).startswith("ERR unlock_fail"))

    def check_adopted(self, url: str) -> None:
        clients = self.hold_through_change(self.url, url)
        for name, client in clients.items():
            self.assertRegex(ask(self.host, f"EXTEND {name} {client.token}"), "^OK", name)
            self.assert_kept(name)
            client.close()
        self.assertEqual(ask(self.host, f"RELEASE process {clients['process'].token}"), "OK")
        self.assert_freed(*clients)

    def check_left_on_old_server(self, url: str) -> None:
        clients = self.hold_through_change(self.url, url)
        self.assert_lost(clients)
        self.assertEqual(self.host.stop(), 0)
        for name in clients:
            self.assertRegex(ask(self.other, f"ACQUIRE {name}"), "^ERR already_locked", name)

    def test_locks_are_adopted_with_the_database_spelled_out(self) -> None:
        self.check_adopted(f"{self.url}/0")

    def test_locks_are_adopted_over_the_servers_socket(self) -> None:
        self.check_adopted(self.redis.url)

    def test_locks_are_adopted_through_sentinel(self) -> None:
        with world.Process() as sentinel:
            port, conf = world.free_port(), Path(sentinel.directory, "conf")
            lines = f"port {port}", "bind 127.0.0.1", f"unixsocket {sentinel.path}"
            conf.write_text("\n".join((*lines, f"sentinel monitor locks 127.0.0.1 {self.port} 1")))
            sentinel.process = world.spawn([world.REDIS, conf, "--sentinel"], sentinel.log)
            sentinel.until_ready("the sentinel", lambda: world.accepts(sentinel.path))
            self.check_adopted(f"redis-sentinel://127.0.0.1:{port}/locks")

    def test_locks_are_lost_with_another_database(self) -> None:
        self.check_left_on_old_server(f"{self.url}/1")

    def test_locks_are_lost_with_another_server(self) -> None:
        self.check_left_on_old_server(self.start_redis())

    def test_quorum_leaves_the_locks_on_the_old_server(self) -> None:
        self.check_left_on_old_server(f"{self.url} {self.start_redis()} {self.start_redis()}")

    def test_locks_in_redis_do_not_become_local(self) -> None:
        self.check_left_on_old_server("local:")

    def test_local_lock_is_lost_even_if_redis_is_down(self) -> None:
        self.restart_with("local:")
        client = self.take("job")
        self.redis.kill()
        self.host.configure(f"[mutex *]\nurl = {self.url}\nkey = lock:{{name}}\n")
        self.restart()
        self.assertRegex(ask(self.host, f"INFO job {client.token}"), "^ERR unlock_fail")

    def test_with_an_unreachable_server_the_lock_lasts_for_its_lease(self) -> None:
        clock = self.control_clock()
        client = self.take("job ttl=600000 renew=yes")
        self.restart_with(f"{self.redis.url}.missing")
        self.assertRegex(ask(self.host, f"INFO job {client.token}"), "^OK")
        clock.advance(600)
        self.assert_lost({"job": client})
