# SPDX-License-Identifier: MIT
"""Each client refuses a daemon that is too old. This release's daemon plays it, with another version number."""

import re
import subprocess
from pathlib import Path

from url_case import DAEMON, HOLDERS, WAIT_MS, Holder, UrlCase, for_clients, key_of, not_with, world

from versions import has_node

CLIENTS = [client for client in HOLDERS if client != "node" or has_node()]
OLD = "1.1.0"
REFUSAL = rf"redmutexd {OLD} \(pid \d+\) is too old .* 1\.2\.0 or later\W+hint: stop the programs that hold locks"


def setUpModule() -> None:
    version = subprocess.check_output([DAEMON, "--version"]).split()[1]
    program = Path(DAEMON).read_bytes()
    with open(DAEMON, "r+b") as file:
        # A library such as libhiredis.so.1.1.0 may have the same number.
        file.write(re.sub(rb"(?<!\.so\.)" + re.escape(version), OLD.encode().ljust(len(version), b"\0"), program))


def assert_refuses(holder: Holder, client: str) -> None:
    holder.expect("error 70")
    n_copies = 2 if client == "c_loop" else 1  # that holder also prints each error in its callback
    assert len(re.findall(REFUSAL, holder.errors())) == holder.errors().count("too old") == n_copies, holder.errors()


class OldDaemonCase(UrlCase):
    def await_free(self, name: str) -> None:
        """The daemon removes the key of a cancelled request only after it has replied."""
        world.until("the end of the lock", lambda: not self.is_held(name))


@for_clients()
@not_with("user", because="its fixture needs a client that works; see OldUserDaemon")
class OldDaemon(OldDaemonCase):
    def test_one_refusal_leaves_no_lock_and_no_cooldown(self) -> None:
        holder = self.holder()
        holder.send(f"lock a {WAIT_MS} 600000")
        assert_refuses(holder, self.client)
        self.await_free("a")

    def test_request_for_a_busy_lock_is_refused_at_once(self) -> None:
        self.redis.ask("SET", key_of("a"), "another program")
        holder = self.holder()
        holder.send(f"lock a {10 * WAIT_MS}")
        holder.expect("error 70")


@for_clients(["command"])
@not_with("user", because="its fixture needs a client that works; see OldUserDaemon")
class Commands(OldDaemonCase):
    def test_lock_that_would_outlive_the_connection_is_not_left(self) -> None:
        self.assertRegex(self.command("acquire", "--detach", "a", status=70).stderr, REFUSAL)
        self.await_free("a")


class OldUserDaemon(UrlCase):
    daemon_kind = "user"

    def test_each_client_refuses_it_and_the_command_can_stop_it(self) -> None:
        user = {"url": None, "REDMUTEX_SOCKET": "user"}
        for client in CLIENTS:
            holder = self.holder(client=client, **user)
            holder.send(f"lock a {WAIT_MS}")
            assert_refuses(holder, client)
        self.assertRegex(self.command("status", status=70, **user).stderr, REFUSAL)
        self.assertIn("has stopped", self.command("stop", **user).stdout)
