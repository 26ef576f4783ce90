# SPDX-License-Identifier: MIT
"""Reloads a daemon with random configurations, while clients hold locks and wait for them.

The daemon must not crash, lose a lock, admit too many holders, forget a waiter, or leave a key in Redis.
Once all locks are released, it must not differ from a new daemon that has the same file.
A seed fixes the files and the requests. To repeat one: RELOAD_SEEDS=7-7 scripts/test tests/torture/check_reloads.py
"""

from __future__ import annotations

import contextlib
import copy
import os
import random
import re
import select
import signal
import subprocess
import unittest
from pathlib import Path

import world
from connection import Connection
from timeouts import patient_ini
from versions import all_permissions

FIRST_SEED, LAST_SEED = map(int, os.environ.get("RELOAD_SEEDS", "1-40").split("-"))
N_RELOADS = 36
MAX_HOLDERS = {"a": 1, "b-1": 1, "b-2": 1, "other": 1, "pool": 3}
OPTIONAL_SECTIONS = ["mutex a", "mutex b-*", "mutex pool"]
OPTIONS = ["", "renew=yes", f"owner=pid:{os.getpid()}"]
# In a network of its own, a daemon can have any port, and no other host reaches its wildcard address.
OWN_NETWORK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
ADDRESSES = ["127.0.0.1:19121", "0.0.0.0:19121"]
# For the keys that VALUES lacks. No limit is so low that it would refuse a request.
VALUES_OF_TYPE = {
    "bool_words": ["yes", "no"],
    "negated_bool_words": ["yes", "no"],
    "number": ["20000", "100000"],
    "ms": ["60000", "90000"],
    "users": [str(os.getuid())],
    "group": [str(os.getgid())],
    "groups": [str(os.getgid())],
    "password": ["DIR/password"],
    "file": ["DIR/password"],  # no server uses TLS, so any file will do
}
VALUES = {
    "socket": ["DIR/other.sock"],
    "socket_mode": ["0600", "0666"],
    "log_level": ["warning", "debug"],
    "busy_poll_us": ["50"],
    "state_file": ["DIR/other.state"],
    "metrics_listen": ["DIR/metrics", "DIR/other.metrics", *ADDRESSES, *ADDRESSES],
    "include": ["DIR/*.included"],
    "name": ["renamed"],
    "url": ["local:", "local:", "REDIS0", "REDIS1", "REDIS0 REDIS1 REDIS2"],
    "key": ["lock:{name}", "lock:moved:{name}"],
    "expiration_in_seconds": ["600", "7200"],
    "host_timeout_seconds": ["600"],
    "handoff": ["store", "local"],
    "handoff_limit": ["1", "2"],
    "linger_ms": ["5"],
    "hold_seconds": ["0.005"],
    "slots": ["2", "3"],
    "turns": ["no", "users"],
    "pool_size": ["1", "3"],
    "wait_replicas": ["0", "auto"],
    "username": ["ann", "bob"],
    "sentinel_username": ["ann"],
    "tls_server_name": ["localhost"],
}
PAIRS = [("username", "password_file"), ("sentinel_username", "sentinel_password_file"), ("tls_cert", "tls_key")]
SECTION_OF_KEY = {"slots": "mutex pool", "name": "mutex a"}  # elsewhere, they would invalidate MAX_HOLDERS
FREQUENT_KEYS = ["url"] * 10 + ["key", "slots", "username", "metrics_listen"] * 3

Sections = dict[str, dict[str, str]]


def keys_of(scope: str) -> dict[str, list[str]]:
    """Return the keys in the daemon's table, with values to try. The scope is TOP or MUTEX."""
    table = Path(world.SRCDIR, "daemon/conf/conf_table.c").read_text("utf-8")
    keys = {}
    for row in re.findall(r"\{" + scope + r"\([^}]*", table):
        key = row.split('"')[1]
        kind = re.findall(r"(?:&conf_type_|\.words = )(\w+)", row)[-1]
        assert key in VALUES or kind in VALUES_OF_TYPE, f"add values for '{key}' to VALUES"
        keys[key] = VALUES.get(key) or VALUES_OF_TYPE[kind]
    assert keys, "the table has changed its form"
    return keys


DAEMON_KEYS = keys_of("TOP")
KEYS = {**DAEMON_KEYS, **keys_of("MUTEX")}


def change(sections: Sections, rng: random.Random) -> None:
    """Add, change or remove a section or a key. The result need not be valid."""
    if rng.random() < 0.1:
        title = rng.choice(OPTIONAL_SECTIONS)
        if sections.pop(title, None) is None:
            sections[title] = {}
        return
    key = rng.choice([*KEYS, *FREQUENT_KEYS])
    if key in DAEMON_KEYS:
        title = "redmutexd"
    elif key in SECTION_OF_KEY:
        title = SECTION_OF_KEY[key]
    else:
        title = rng.choice(["defaults", "defaults", "mutex *", *OPTIONAL_SECTIONS])
    section = sections.setdefault(title, {})
    removes = key in section and rng.random() < 0.5
    if removes and (title, key) == ("defaults", "key"):
        return  # with the default key, one lock would rightly wait for the holder of another
    for each in next((pair for pair in PAIRS if key in pair), [key]):
        if removes:
            del section[each]
        else:
            section[each] = rng.choice(KEYS[each])


def keep_locks_in_place(sections: Sections, new: set[str]) -> None:
    """Give new sections the url and key of [mutex *], unless they have their own. A reload demands that."""
    place = {key: value for key, value in sections["mutex *"].items() if key in ("url", "key")}
    for title in new:
        sections[title] = {**place, **sections[title]}


class Contest:
    """The clients of one lock. There is one more of them than may hold it."""

    def __init__(self, name: str, clients: list[Connection]) -> None:
        self.name = name
        self.idle = clients
        self.waiters: list[Connection] = []
        self.tokens: dict[Connection, str] = {}

    def await_holder(self) -> None:
        granted, _, _ = select.select(self.waiters, [], [], 0 if self.tokens else world.WAIT_S)
        for client in granted:
            reply = client.reply()
            assert reply.startswith("OK "), f"{self.name}: {reply}"
            self.waiters.remove(client)
            self.tokens[client] = reply.split()[1]
        assert self.tokens, f"{self.name}: no waiter is served"
        assert len(self.tokens) <= MAX_HOLDERS[self.name], f"{self.name}: too many holders"

    def fill(self, options: str) -> None:
        while self.idle:
            self.waiters.append(self.idle.pop())
            self.waiters[-1].say(f"ACQUIRE {self.name} wait=forever {options}")
        self.await_holder()

    def extend(self) -> None:
        for client, token in self.tokens.items():
            client.ok(f"EXTEND {self.name} {token}")

    def release(self) -> None:
        self.await_holder()
        client, token = self.tokens.popitem()
        client.ok(f"RELEASE {self.name} {token}")
        self.idle.append(client)

    def drain(self) -> None:
        while self.tokens or self.waiters:
            self.release()


def has_own_network() -> bool:
    return subprocess.call(["env", *OWN_NETWORK, "true"], stderr=subprocess.DEVNULL) == 0


def listening_addresses(pid: int) -> list[str]:
    """Return the paths, and the TCP addresses as the kernel writes them."""
    descriptors = world.open_files(pid)

    def rows(table: str, inode_column: int) -> list[list[str]]:
        lines = Path(f"/proc/{pid}/net/{table}").read_text("utf-8", "replace").splitlines()
        return [row for row in map(str.split, lines) if f"socket:[{row[inode_column]}]" in descriptors]

    paths = [row[7] for row in rows("unix", 6) if row[3] == "00010000"]  # the flag of listen(2)
    return paths + [row[1] for row in rows("tcp", 9) if row[3] == "0A"]  # the state LISTEN


def gauges(control: Connection) -> list[str]:
    """Return the gauges that do not depend on the past. A mutex stays in use for some seconds after a wait."""
    control.ok("STATS")
    lines = []
    for name, value in (item.split()[:2] for item in control.items):
        if name.startswith("redmutexd_store_connections"):
            lines.append(f"{name} {value != '0'}")
        elif not re.match(r"process_|\w+_(total|bucket|sum|count|uptime_seconds|mutexes)\b", name):
            lines.append(f"{name} {value}")
    return lines


def describe(daemon: world.Daemon, control: Connection) -> set[str]:
    """Return what the daemon shows of its sections, locks, warnings, gauges and sockets."""
    control.ok("DAEMON status")
    lines, section = [], ""
    for item in control.items:
        key = item.split()[0]
        section = item if key == "section" else section
        if key in ("url", "key", "shared_history"):
            lines.append(f"{section}: {item}")
        elif key not in ("pid", "uptime", "socket"):
            lines.append(item)
    control.ok("LIST")
    lines += control.items
    for name in MAX_HOLDERS:
        lines.append(f"{name}: {control.ask(f'INFO {name}')}")
    lines += gauges(control)
    lines += [f"listens at {address}" for address in listening_addresses(daemon.process.pid)]
    return {line.replace(daemon.directory, "DIR") for line in lines}


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class RandomReloads(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.before = OWN_NETWORK if has_own_network() else []
        self.servers = [world.Redis() for _ in range(3)]
        for server in self.servers:
            for user in VALUES["username"]:
                server.ask("ACL", "SETUSER", user, "on", ">secret", *all_permissions())

    def write(self, daemon: world.Daemon, sections: Sections) -> None:
        text = ""
        for title, keys in sections.items():
            text += f"[{title}]\n" + "".join(f"{key} = {value}\n" for key, value in keys.items())
            if title == "redmutexd" and "socket" not in keys:
                text += "\n"  # a new daemon gets this key, and its warnings must name the same lines
        for number, server in enumerate(self.servers):
            text = text.replace(f"REDIS{number}", server.url)
        if not self.before:
            for address in ADDRESSES:
                text = text.replace(address, f"DIR/{address}")
        Path(daemon.ini).write_text(patient_ini(text.replace("= DIR/", f"= {daemon.directory}/")))

    def start(self, daemon: world.Daemon, sections: Sections) -> None:
        Path(daemon.directory, "password").write_text("secret")
        Path(daemon.directory, "file.included").write_text("[mutex other]\nurl = local:\nkey = other\n")
        self.write(daemon, sections)
        daemon.start()

    def reload(self, daemon: world.Daemon, control: Connection) -> bool:
        """Return whether the daemon has accepted the file."""

        def counter(name: str) -> int:
            control.ok("STATS")
            return int(dict(item.split()[:2] for item in control.items)[f"redmutexd_{name}"])

        def n_attempts() -> int:
            return counter("reloads_total") + daemon.log_text().count("keeping the previous configuration")

        before = n_attempts()
        daemon.signal(signal.SIGHUP)
        world.until("the reload", lambda: n_attempts() > before)
        return counter("reload_failed") == 0

    def keys_of_locks(self) -> list[bytes]:
        keys = [key for server in self.servers for key in server.ask("KEYS", "*")]
        return [key for key in keys if re.search(rb"^[^{]|:slot:\d+$", key)]

    def compare_with_new_daemon(self, daemon: world.Daemon, control: Connection, sections: Sections) -> None:
        settings = {**sections["redmutexd"], "socket": "DIR/sock"}  # a reload does not move the socket
        with world.Daemon("", start=False, before=self.before) as new:
            self.start(new, {**sections, "redmutexd": settings})
            with Connection(new.path) as new_control:
                differences: list[str] = []

                def agree() -> bool:
                    reloaded, started = describe(daemon, control), describe(new, new_control)
                    differences[:] = [f"only after reloads: {line}" for line in sorted(reloaded - started)]
                    differences.extend(f"only after a start: {line}" for line in sorted(started - reloaded))
                    return not differences

                with contextlib.suppress(AssertionError):
                    world.until("the same state", agree)
                assert agree(), "\n".join(differences)

    def play(self, daemon: world.Daemon, rng: random.Random, stack: contextlib.ExitStack) -> None:
        def connect() -> Connection:
            return stack.enter_context(Connection(daemon.path))

        sections: Sections = {
            "redmutexd": {"socket": "DIR/sock"},
            "defaults": {"url": "REDIS0", "key": "lock:{name}"},
            "mutex a": {"url": "local:"},
            "mutex *": {},
        }
        self.start(daemon, sections)
        control = connect()
        contests = [Contest(name, [connect() for _ in range(n + 1)]) for name, n in MAX_HOLDERS.items()]
        n_accepted = 0
        for _ in range(N_RELOADS):
            busy = rng.sample(contests, 3)
            for contest in busy:
                contest.fill(rng.choice(OPTIONS))
            draft = copy.deepcopy(sections)
            for _ in range(rng.choice([1, 1, 2, 5])):
                change(draft, rng)
            keep_locks_in_place(draft, {title for title in draft if title not in sections})
            self.write(daemon, draft)
            is_accepted = self.reload(daemon, control)
            if is_accepted:
                sections = draft
                n_accepted += 1
            for contest in busy:
                rng.choice([contest.extend, contest.release, contest.drain])()
        for contest in contests:
            contest.drain()
        self.assertGreater(n_accepted, N_RELOADS / 2, "most files should be valid")
        for contest in contests:
            for client in contest.idle:
                client.close()
        if not is_accepted:
            self.write(daemon, sections)
            self.assertTrue(self.reload(daemon, control))
        self.compare_with_new_daemon(daemon, control, sections)
        self.assertEqual(daemon.stop(), 0)  # a sanitizer would change the status

    def test_locks_and_waiters_survive(self) -> None:
        for seed in range(FIRST_SEED, LAST_SEED + 1):
            world.begin_case()
            with world.Daemon("", start=False, before=self.before) as daemon, contextlib.ExitStack() as stack:
                try:
                    self.play(daemon, random.Random(seed), stack)
                    world.until("the end of all locks", lambda: not self.keys_of_locks())
                except (AssertionError, OSError) as error:
                    file = Path(daemon.ini).read_text()
                    self.fail(f"RELOAD_SEEDS={seed}-{seed}: {error}\n{file}\n{daemon.log_text()[-2000:]}")
