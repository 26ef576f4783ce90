# SPDX-License-Identifier: MIT
"""What doc/coming-from.md says about RedMutex: the commands of its table, and how long a dead host's key would stay."""

from __future__ import annotations

from connection import Connection
from recipe_case import HOUR_S, RecipeCase
from recipes import COMING_FROM, RECIPES, quote, substitute


def command_for(function: str) -> str:
    return quote(COMING_FROM, rf"^\| `{function}\(.*`(redmutex .*)` \|$") + " my_mutex"


ACQUIRE = command_for("acquire_lock")
SYNCHRONIZE = command_for("synchronize") + " -- work"
HOST_TIMEOUT_S = 60


class RedMutex(RecipeCase):
    recipe = RECIPES["from_elixir"]

    def acquire_over_the_socket(self) -> None:
        connection = Connection(self.service.path)
        self.addCleanup(connection.close)
        connection.ok("ACQUIRE my_mutex")

    def start_with_renewals(self) -> None:
        self.start_service(substitute(self.recipe.ini, ";renew", "renew"))

    def assert_key_lasts(self, seconds: int) -> None:
        self.assertIn(
            self.redis.ask("TTL", self.recipe.key), range(seconds // 2, seconds + 6), "the lease, and a margin"
        )

    def test_commands_exit_with_1_while_redmutex_holds_the_lock(self) -> None:
        self.boot()
        self.redis.ask("SET", self.recipe.key, "theirs", "NX", "EX", HOUR_S)
        self.shell(f"{ACQUIRE}; exit", 1)
        self.shell(SYNCHRONIZE, 1)
        self.shell(command_for("exists_lock"))

    def test_second_release_exits_with_1(self) -> None:
        self.boot()
        release = command_for("release_lock") + ' "$token"'
        self.shell(f"token=$({ACQUIRE}) && {release} || exit 9; {release}", 1)

    def test_run_gets_the_host_timeout(self) -> None:
        self.boot()
        self.working(SYNCHRONIZE)
        self.assert_key_lasts(HOST_TIMEOUT_S)

    def test_plain_acquire_gets_the_hour(self) -> None:
        self.boot()
        self.acquire_over_the_socket()
        self.assert_key_lasts(HOUR_S)

    def test_renewals_give_a_plain_acquire_the_host_timeout(self) -> None:
        self.start_with_renewals()
        self.acquire_over_the_socket()
        self.assert_key_lasts(HOST_TIMEOUT_S)

    def test_lock_of_a_pid_gets_the_hour_despite_renewals(self) -> None:
        self.start_with_renewals()
        self.working(f"{ACQUIRE} >/dev/null && work")
        self.assert_key_lasts(HOUR_S)
