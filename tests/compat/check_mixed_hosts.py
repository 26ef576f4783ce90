# SPDX-License-Identifier: MIT
"""A daemon of the last release and one of this release share every kind of lock, and one takes over from the other."""

import itertools
import os
import re
import shutil
import signal
import tempfile
import unittest
from typing import Iterator

import network
import releases
import world
from connection import Connection

SECTIONS = """
[defaults]
url = {url}
key = lock:{{name}}
announce = yes
[mutex *]
[mutex slots-*]
slots = 2
[mutex plain-*]
fence = no
announce = no
"""
BUSY = "^ERR already_locked"


def token(grant: str) -> str:
    assert grant.startswith("OK "), grant
    return grant.split()[1]


def fence(grant: str) -> int:
    return int(re.findall(r" fence=(\d+)", grant)[0])


class InPlace(unittest.TestCase):
    def setUp(self) -> None:
        self.old = f"{releases.prefix(releases.last())}/sbin/redmutexd"
        directory = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, directory)
        self.addCleanup(world.clean_up)
        self.installed = f"{directory}/redmutexd"

    def start(self, program: str) -> world.Daemon:
        shutil.copy(program, self.installed)
        return world.Daemon("[defaults]\nurl = local:\n[mutex *]\n[mutex pool]\nslots = 2\n", program=self.installed)

    def replace(self, daemon: world.Daemon, program: str) -> None:
        os.unlink(self.installed)
        shutil.copy(program, self.installed)
        daemon.signal(signal.SIGUSR2)

    def test_upgrades_keep_unusual_names_and_several_slots(self) -> None:
        daemon = self.start(self.old)
        with Connection(daemon.path) as holder, Connection(daemon.path) as other:
            requests = {"B%C3%BCcher": "", "a+b": "", "pool": " take=2"}
            tokens = {name: token(holder.ok(f"ACQUIRE {name}{options}")) for name, options in requests.items()}
            for n_upgrades in 1, 2:
                self.replace(daemon, world.DAEMON)
                daemon.until_it_logs("took over", n_upgrades)
                for name in tokens:
                    self.assertRegex(other.ask(f"ACQUIRE {name}"), BUSY)
            for name, held in tokens.items():
                holder.ok(f"RELEASE {name} {held}")

    def test_downgrade_is_refused_but_works_with_a_restart(self) -> None:
        daemon = self.start(world.DAEMON)
        with Connection(daemon.path) as holder:
            held = token(holder.ok("ACQUIRE held"))
            detached = token(holder.ok("ACQUIRE detached owner=none"))
            self.replace(daemon, self.old)
            daemon.until_it_logs(f"cannot downgrade to {releases.last()} in place")
            holder.ok(f"RELEASE held {held}")
        daemon.stop()
        daemon.start()
        with Connection(daemon.path) as client:
            self.assertIn(f"version={releases.last()}", client.ok("HELLO"))
            client.ok(f"RELEASE detached {detached}")


class OneServer(unittest.TestCase):
    STORE = "one"

    def setUp(self) -> None:
        programs = {"old": f"{releases.prefix(releases.last())}/sbin/redmutexd", "new": world.DAEMON}
        self.addCleanup(world.clean_up)
        sections = SECTIONS.format(url=network.start_store(self.STORE).url)
        self.daemons = {age: world.Daemon(sections, program=program) for age, program in programs.items()}

    def connect(self, age: str) -> Connection:
        connection = Connection(self.daemons[age].path, skips_events=True)
        self.addCleanup(connection.close)
        return connection

    def directions(self, family: str = "a") -> Iterator[tuple[str, Connection, Connection]]:
        """Yields a new name, and a connection to each daemon. The name tells the age of the first."""
        for first, second in itertools.permutations(self.daemons):
            yield f"{family}-{first}", self.connect(first), self.connect(second)

    def wait(self, waiter: Connection, request: str, observer: Connection) -> None:
        """Sends an ACQUIRE, and returns when the other daemon sees it in the queue of hosts."""
        waiter.say(f"ACQUIRE {request} wait=forever")
        name = request.split()[0]
        world.until("the waiter", lambda: "waiters_elsewhere=1" in observer.ok(f"INFO {name}"))

    def assert_sees_cooldown(self, observer: Connection, name: str) -> None:
        self.assertIn(" resting=", observer.ok(f"INFO {name}"))

    def test_exclusive_lock_passes_back_and_forth_with_growing_fences(self) -> None:
        for name, holder, waiter in self.directions():
            grant = holder.ok(f"ACQUIRE {name}")
            for _ in range(4):
                self.assertRegex(waiter.ask(f"ACQUIRE {name} wait=0"), BUSY)
                self.wait(waiter, name, holder)
                holder.ok(f"EXTEND {name} {token(grant)} ttl=60000")
                holder.ok(f"RELEASE {name} {token(grant)}")
                earlier, grant = grant, waiter.hear()
                self.assertGreater(fence(grant), fence(earlier))
                holder, waiter = waiter, holder

    def test_lock_without_a_fence_excludes(self) -> None:
        for name, first, second in self.directions("plain"):
            grant = first.ok(f"ACQUIRE {name}")
            self.assertRegex(second.ask(f"ACQUIRE {name} wait=0"), BUSY)
            second.say(f"ACQUIRE {name} wait=forever")
            first.ok(f"RELEASE {name} {token(grant)}")
            self.assertRegex(second.hear(), "^OK ")

    def test_writer_waits_for_the_readers_of_both(self) -> None:
        for name, first, second in self.directions():
            readers = [(client, token(client.ok(f"ACQUIRE {name} mode=shared"))) for client in (first, second)]
            for client, held in readers:
                client.ok(f"EXTEND {name} {held} ttl=60000")
            first.ok(f"RELEASE {name} {readers[0][1]}")
            self.assertRegex(first.ask(f"ACQUIRE {name} wait=0"), BUSY)
            self.wait(first, name, second)
            second.ok(f"RELEASE {name} {readers[1][1]}")
            written = token(first.hear())

            self.wait(second, f"{name} mode=shared", first)
            first.ok(f"RELEASE {name} {written}")
            self.assertRegex(second.hear(), "^OK ")

    def test_slots_are_counted_together(self) -> None:
        for name, first, second in self.directions("slots"):
            grants = [client.ok(f"ACQUIRE {name}") for client in (first, second)]
            slots = re.findall(r" slot=\d", " ".join(grants))
            self.assertCountEqual(slots, [" slot=1", " slot=2"])
            self.assertRegex(second.ask(f"ACQUIRE {name} wait=0"), BUSY)
            self.wait(second, name, first)
            first.ok(f"RELEASE {name} {token(grants[0])}")
            self.assertIn(slots[0], second.hear())

    def test_cooldown_keeps_the_other_out(self) -> None:
        for name, first, second in self.directions():
            first.ok(f"RELEASE {name} {token(first.ok(f'ACQUIRE {name} hold=60000'))}")
            self.assertRegex(second.ask(f"ACQUIRE {name} wait=0"), BUSY)
            self.assert_sees_cooldown(second, name)

    def test_mark_ends_the_wait_of_the_other(self) -> None:
        for name, first, second in self.directions():
            grant = first.ok(f"ACQUIRE {name} once=60000")
            self.wait(second, f"{name} once=60000", first)
            first.ok(f"RELEASE {name} {token(grant)} done=yes")
            self.assertRegex(second.hear(), "^ERR already_done")

    def test_other_describes_and_breaks_the_lock(self) -> None:
        for name, first, second in self.directions():
            grant = first.ok(f"ACQUIRE {name} note=work")
            self.assertRegex(second.ok(f"INFO {name}"), "holder=elsewhere .*note=work")
            second.ok(f"BREAK {name}")
            self.assertGreater(fence(second.ok(f"ACQUIRE {name} wait=forever")), fence(grant))
            self.assertRegex(first.ask(f"EXTEND {name} {token(grant)} ttl=60000"), "^ERR ")


class Quorum(OneServer):
    STORE = "quorum"

    def assert_sees_cooldown(self, observer: Connection, name: str) -> None:
        """RELEASE does not wait for the slowest server, which may still report the holder."""
        world.until("the cooldown", lambda: " resting=" in observer.ok(f"INFO {name}"))


class Cluster(OneServer):
    STORE = "cluster"
