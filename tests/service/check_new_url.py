# SPDX-License-Identifier: MIT
"""What becomes of held locks if the daemon restarts with another url."""

import os
import signal
from typing import Optional

import releases
import world

from restart_case import REDIS_KINDS, SECTIONS, PlainClient, RestartCase, ask


class NewUrlCase(RestartCase):
    def setUp(self) -> None:
        self.port = world.free_port()
        self.redis_arguments = ("--port", str(self.port), "--bind", "127.0.0.1")
        super().setUp()
        self.url = f"redis://127.0.0.1:{self.port}"

    def start_redis(self) -> str:
        redis = world.Redis()
        self.addCleanup(redis.end)
        return redis.url

    def start_quorum(self) -> str:
        return f"{self.url} {self.start_redis()} {self.start_redis()}"

    def restart_with(self, url: str, program: Optional[str] = None) -> None:
        self.host.configure(SECTIONS.format(url=url))
        self.restart(program)

    def hold_through_change(
        self, old_url: str, new_url: str, new_program: Optional[str] = None
    ) -> dict[str, PlainClient]:
        self.restart_with(old_url)
        kinds = {**REDIS_KINDS, "process": f"owner=pid:{os.getpid()}"}
        clients = {name: self.take(f"{name} {options}") for name, options in kinds.items()}
        self.restart_with(new_url, new_program)
        return clients

    def assert_lost(self, clients: dict[str, PlainClient]) -> None:
        for name, client in clients.items():
            request = f"INFO {name} {client.token}"
            world.until(f"the loss of {name}", lambda: ask(self.host, request).startswith("ERR unlock_fail"))

    def assert_adopted(self, clients: dict[str, PlainClient]) -> None:
        for name, client in clients.items():
            self.assertRegex(ask(self.host, f"EXTEND {name} {client.token}"), "^OK", name)
            self.assert_kept(name)
            client.close()
        self.assertEqual(ask(self.host, f"RELEASE process {clients['process'].token}"), "OK")
        self.assert_freed(*clients)


class NewUrl(NewUrlCase):
    def check_adopted(self, url: str) -> None:
        self.assert_adopted(self.hold_through_change(self.url, url))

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
        port = world.free_port()
        with world.Sentinel(f"port {port}", "bind 127.0.0.1", f"sentinel monitor locks 127.0.0.1 {self.port} 1"):
            self.check_adopted(f"redis-sentinel://127.0.0.1:{port}/locks")

    def test_locks_are_lost_with_another_database(self) -> None:
        self.check_left_on_old_server(f"{self.url}/1")

    def test_locks_are_lost_with_another_server(self) -> None:
        self.check_left_on_old_server(self.start_redis())

    def test_quorum_leaves_the_locks_on_the_old_server(self) -> None:
        self.check_left_on_old_server(self.start_quorum())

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


class FromQuorum(NewUrlCase):
    def test_locks_are_lost_with_one_of_its_servers(self) -> None:
        clients = self.hold_through_change(self.start_quorum(), self.url)
        self.assert_lost(clients)
        self.assert_kept("plain")  # its holder may still be at work

    def test_locks_are_adopted_with_the_same_quorum(self) -> None:
        quorum = self.start_quorum()
        self.assert_adopted(self.hold_through_change(quorum, quorum))

    def test_last_release_adopts_each_kind_of_lock_and_hands_it_back(self) -> None:
        old, quorum = f"{releases.prefix(releases.last())}/sbin/redmutexd", self.start_quorum()
        clients = self.hold_through_change(quorum, quorum, new_program=old)
        self.assert_kept(*clients)
        self.restart()
        self.assert_adopted(clients)

    def test_state_file_opens_in_both_directions_with_each_release(self) -> None:
        programs = [f"{releases.prefix(version)}/sbin/redmutexd" for version in releases.versions()]
        self.host.configure(f"[mutex *]\nurl = {self.start_quorum()}\nkey = lock:{{name}}\n")
        self.restart()
        for old in programs:
            for program in (old, world.DAEMON):
                token = ask(self.host, f"ACQUIRE job wait=forever owner=pid:{os.getpid()} note=kept").split()[1]
                self.host.kill()
                self.host.program = program
                self.host.start()
                self.assertRegex(ask(self.host, "INFO job"), " note=kept", old)
                self.assertEqual(ask(self.host, f"RELEASE job {token}"), "OK", old)


class BeforeConfirmation(NewUrlCase):
    """The new url cannot be reached until the test lets it lead to a server."""

    READER = "shared mode=shared ttl=60000"  # its lease would fit into that of the first reader

    def setUp(self) -> None:
        super().setUp()
        self.reader = self.take("shared mode=shared")
        self.token = self.take(f"handoff-one owner=pid:{os.getpid()}").token
        self.restart_with(f"{self.redis.url}.late")

    def lead_to(self, server: world.Redis) -> None:
        os.symlink(server.path, f"{self.redis.path}.late")

    def assert_no_new_reader(self) -> None:
        self.assertRegex(ask(self.host, f"ACQUIRE {self.READER} wait=1000"), "^ERR unavailable")

    def test_reader_joins_only_after_the_confirmation(self) -> None:
        self.assert_no_new_reader()
        self.lead_to(self.redis)
        self.take(f"{self.READER} wait=forever")
        self.assertRegex(ask(self.host, f"INFO shared {self.reader.token}"), "^OK")

    def test_confirmation_ends_the_outage(self) -> None:
        self.assert_no_new_reader()
        self.lead_to(self.redis)
        world.until("a busy lock", lambda: ask(self.host, "ACQUIRE shared wait=50").startswith("ERR already_locked"))

    def test_reader_does_not_join_beside_a_writer_on_the_new_server(self) -> None:
        with world.Redis() as server, world.Daemon(SECTIONS.format(url=server.url)) as writer:
            self.assertRegex(ask(writer, "ACQUIRE shared owner=none"), "^OK")
            self.assert_no_new_reader()
            self.lead_to(server)
            self.assert_lost({"shared": self.reader})
            self.assertRegex(ask(self.host, f"ACQUIRE {self.READER}"), "^ERR already_locked")

    def test_second_restart_confirms_nothing(self) -> None:
        self.assert_no_new_reader()
        self.restart()
        self.assert_no_new_reader()

    def test_upgrade_confirms_nothing(self) -> None:
        self.assert_no_new_reader()
        self.host.signal(signal.SIGUSR2)
        self.host.until_it_logs("took over")
        self.assert_no_new_reader()

    def test_holders_can_nest(self) -> None:
        self.take(f"{self.READER} nest=yes parent={self.reader.token}")
        self.take(f"handoff-one ttl=60000 nest=yes parent={self.token}")

    def test_lock_is_not_handed_to_a_waiter(self) -> None:
        waiter = self.request("handoff-one wait=forever")
        self.assertRegex(ask(self.host, "ACQUIRE handoff-one wait=300"), "^ERR already_locked")
        self.assertRegex(ask(self.host, f"RELEASE handoff-one {self.token}"), "^ERR unavailable")
        self.lead_to(self.redis)
        waiter.read_grant()

    def test_with_the_old_url_a_reader_needs_no_confirmation(self) -> None:
        self.assert_no_new_reader()
        self.redis.kill()
        self.restart_with(self.redis.url)
        self.take(f"{self.READER} wait=forever")

    def test_corrected_url_needs_a_restart_instead_of_a_reload(self) -> None:
        self.host.configure(SECTIONS.format(url=self.url))
        self.host.signal(signal.SIGHUP)
        self.host.until_it_logs("reloaded")
        self.assertRegex(ask(self.host, f"EXTEND handoff-one {self.token}"), "^ERR unavailable")
        self.restart()
        self.assertRegex(ask(self.host, f"EXTEND handoff-one {self.token}"), "^OK")
