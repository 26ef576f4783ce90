# SPDX-License-Identifier: MIT
"""Two processes draw the same id=. After a restart, each repeats its ACQUIRE, and finds only its own lock."""

from restart_case import RestartCase, ask


class EqualIds(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.first, self.second = (f"id=17 owner=pid:{self.start_program('cat').process.pid}" for _ in range(2))

    def token_of(self, request: str) -> str:
        reply = ask(self.host, f"ACQUIRE {request}")
        self.assertRegex(reply, "^OK")
        return reply.split()[1]

    def check_own_locks(self, request: str) -> None:
        tokens = {process: self.token_of(f"{request} {process}") for process in (self.first, self.second)}
        self.restart()
        for process, token in tokens.items():
            self.assertEqual(self.token_of(f"{request} {process} since=1"), token)

    def test_only_the_holder_finds_an_exclusive_lock(self) -> None:
        for end in (self.host.kill, self.host.stop, self.stop_for_restart):
            for name in (end.__name__, f"local-{end.__name__}"):
                token = self.token_of(f"{name} {self.first}")
                end()
                self.host.start()
                self.assertRegex(ask(self.host, f"ACQUIRE {name} {self.second} since=1"), "^ERR already_locked")
                self.assertEqual(self.token_of(f"{name} {self.first} since=1"), token)

    def test_readers_find_their_own_locks(self) -> None:
        self.check_own_locks("job mode=shared")

    def test_holders_of_slots_find_their_own_locks(self) -> None:
        self.check_own_locks("slots-job")

    def test_children_find_their_own_locks(self) -> None:
        parent = self.token_of("job owner=none")
        self.check_own_locks(f"job mode=shared nest=yes parent={parent}")

    def test_child_does_not_find_its_parent(self) -> None:
        parent = self.token_of(f"job {self.first}")
        request = f"job nest=yes parent={parent} {self.second}"
        child = self.token_of(request)
        self.restart()
        self.assertEqual(self.token_of(f"{request} since=1"), child)

    def test_repeat_for_another_process_is_a_new_request(self) -> None:
        token = self.token_of(f"slots-job {self.first}")
        self.restart()
        self.assertNotEqual(self.token_of(f"slots-job {self.second} since=1"), token)

    def test_lock_without_a_process_is_found_by_its_id_alone(self) -> None:
        token = self.token_of("job id=17 owner=none")
        self.restart()
        self.assertEqual(self.token_of("job id=17 owner=none since=1"), token)
