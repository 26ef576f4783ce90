# SPDX-License-Identifier: MIT
"""Causes faults in daemons, clients and stores while they work, and records which locks that may have lost."""

import collections
import contextlib
import os
import resource
import signal
import socket
import subprocess
import time

import at_rest
from history import SECOND, Loss
from machines import Network
from timeline import Timeline

import world

NAMES = ["store-a", "store-b", "local-a", "linger-a", "share-a", "slots-a", "hold-a"]
N_SLOTS = 3
CRASHES_AND_PAUSES = {f"{who}_{what}" for who in ("server", "daemon", "client") for what in ("killed", "paused")}
# For these mutexes a daemon grants locks without the store. Within this time it compares them with the store
# again, also if one of the two is paused.
UNSEEN = {"local": 13 * SECOND, "linger": 13 * SECOND, "share": 13 * SECOND}
# Seconds without losses after each one. The rules can only check what happens between losses.
PEACE_AFTER_ALL = 30
PEACE_AFTER_ONE = 4
# The longest lease and wait in a round that forgives nothing. Nobody may remove the locks that a failover brings back.
LONGEST_S = 3
CONFIGURATION = """
[defaults]
url = {url}
connect_timeout_ms = 1000
command_timeout_ms = 500
expiration_in_seconds = {expiration_s}
{wait_replicas}
pool_size = {pool_size}
key = {{name}}
[mutex store-*]
announce = yes
[mutex local-*]
handoff = local
handoff_limit = {limit}
[mutex linger-*]
linger_ms = {linger}
[mutex share-*]
renew = yes
[mutex slots-*]
slots = {slots}
[mutex hold-*]
announce = yes
[mutex contest-*]
key = {{contest}}{{name}}
command_timeout_ms = 1000
[mutex mine-*]
url = local:
"""


def now():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class Nemesis:
    """report: called with the name and the start of each fault. expiration_s: the daemons' default lease."""

    def __init__(self, chance, is_apart, report, expiration_s):
        self.chance = chance
        self.report = report
        self.expiration_s = expiration_s
        self.is_apart = is_apart
        self.network = Network(is_apart)
        self.names = NAMES
        self.faults = collections.Counter()
        self.losses = []
        self.failures = []
        self.n_written_ahead = 0
        self.next_loss = time.monotonic() + 2
        self.store = self.people = self.timeline = None
        self.target = ""  # of the present fault
        self.daemons = []

    def begin(self, store, daemons, people):
        """There are no faults in the first daemon, since its clients must not notice any."""
        self.store = store
        self.people = people
        for _ in range(daemons):
            self.daemons.append(self.new_daemon())
        self.timeline = Timeline([daemon.log for daemon in self.daemons])

    def new_daemon(self):
        machine = self.network.new_machine()
        daemon = world.Daemon("", start=False, before=machine.before)
        daemon.machine = machine
        daemon.disk = os.path.join(daemon.directory, "disk")
        os.mkdir(daemon.disk)
        if self.is_apart:
            # At a quorum, the entries of each crash with locks at rest stay for a minute: they fill 2 MB soon.
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "none", daemon.disk], check=True)
        self.configure(daemon)
        daemon.start()
        return daemon

    def configure(self, daemon, slots=N_SLOTS, limit=100, linger=100):
        wait_replicas = self.store.setup.wait_replicas
        text = CONFIGURATION.format(
            url=self.store.url,
            expiration_s=self.expiration_s,
            wait_replicas="" if wait_replicas is None else f"wait_replicas = {wait_replicas}",
            pool_size=len(self.names) + 1 if wait_replicas else 2,
            slots=slots,
            limit=limit,
            linger=linger,
        )
        daemon.configure(text + at_rest.SECTIONS, f"state_file = {daemon.disk}/held")

    @contextlib.contextmanager
    def loses(self, name=None):
        """A context: the code in it may take locks away, of one mutex or of all."""
        before = now()
        try:
            yield
        finally:
            for one in [name] if name else self.names:
                self.losses.append(Loss(one, before, now() + UNSEEN.get(one.split("-")[0], SECOND // 10)))
            self.next_loss = time.monotonic() + (PEACE_AFTER_ONE if name else PEACE_AFTER_ALL)

    def pause(self, process, most):
        process.send_signal(signal.SIGSTOP)
        time.sleep(self.chance.uniform(0.01, most))
        process.send_signal(signal.SIGCONT)

    # ---- daemons

    def daemon(self):
        daemon = self.chance.choice(self.daemons[1:])
        self.target = f", daemon {self.daemons.index(daemon)}"
        return daemon

    def daemon_paused(self):
        self.pause(self.daemon().process, 1.2)

    def daemon_killed(self):
        daemon = self.daemon()
        daemon.kill()
        daemon.start()

    def daemon_stopped(self):
        daemon = self.daemon()
        daemon.stop()
        daemon.start()

    def daemon_upgraded(self):
        self.daemon().signal(signal.SIGUSR2)

    def daemon_reloaded(self):
        self.daemon().signal(signal.SIGHUP)

    def daemon_upgraded_twice_and_reloaded(self):
        daemon = self.daemon()
        for number in (signal.SIGUSR2, signal.SIGHUP, signal.SIGUSR2):
            daemon.signal(number)
            time.sleep(self.chance.choice([0, 0.01, 0.05]))

    def daemon_killed_in_upgrade(self):
        daemon = self.daemon()
        daemon.signal(signal.SIGUSR2)
        time.sleep(self.chance.uniform(0, 0.04))
        daemon.kill()
        daemon.start()

    def daemon_stopped_in_upgrade(self):
        daemon = self.daemon()
        daemon.signal(signal.SIGUSR2)
        time.sleep(self.chance.uniform(0, 0.04))
        daemon.stop()
        daemon.start()

    def daemon_upgraded_with_locks_at_rest(self):
        with contextlib.closing(at_rest.Stock(self.daemon(), self.chance)) as stock:
            for _ in range(self.chance.choice([1, 2, 3])):
                self.n_written_ahead += stock.upgrade()
            stock.check()

    def daemon_killed_with_locks_at_rest(self):
        daemon = self.daemon()
        daemon.kill()  # since a full disk, it may have been running without its state file
        daemon.start()
        with contextlib.closing(at_rest.Stock(daemon, self.chance)) as stock:
            if self.chance.random() < 0.5:
                self.n_written_ahead += stock.upgrade()
            stock.crash()
            if self.chance.random() < 0.3:
                self.n_written_ahead += stock.upgrade()
            stock.check()

    def daemon_reconfigured(self):
        daemon = self.daemon()
        self.configure(
            daemon,
            slots=self.chance.choice([2, 3]),
            limit=self.chance.choice([1, 100]),
            linger=self.chance.choice([1, 100, 1000]),
        )
        daemon.signal(signal.SIGHUP)
        time.sleep(0.1)
        self.configure(daemon)
        daemon.signal(signal.SIGHUP)

    def daemon_misconfigured(self):
        """The configuration on disk is invalid, so reloads and upgrades refuse it."""
        daemon = self.daemon()
        daemon.configure("[mutex store-*]\nurl = nonsense")
        daemon.signal(self.chance.choice([signal.SIGHUP, signal.SIGUSR2]))
        time.sleep(0.1)
        self.configure(daemon)

    def daemon_without_descriptors(self):
        daemon = self.daemon()
        n_open = len(os.listdir(f"/proc/{daemon.process.pid}/fd"))
        before = resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE, (n_open, before[1]))
        peers = [self.connected(daemon) for _ in range(5)]
        time.sleep(0.2)
        resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE, before)
        for peer in peers:
            peer.close()

    def disk_full(self):
        """The disk with the state file is full, while the daemon works, is upgraded or is killed."""
        daemon = self.daemon()
        ballast = os.path.join(daemon.disk, "ballast")
        with contextlib.suppress(OSError), open(ballast, "wb", buffering=0) as file:
            while file.write(bytes(4096)):
                pass
        what = self.chance.choice([lambda: time.sleep(0.2), daemon.kill, lambda: daemon.signal(signal.SIGUSR2)])
        what()
        if daemon.process is None:
            daemon.start()
        time.sleep(0.1)
        os.unlink(ballast)

    # ---- clients

    def client_paused(self):
        self.pause(self.people.any(), 0.5)

    def client_killed(self):
        self.people.kill_one()

    def connected(self, daemon=None):
        peer = socket.socket(socket.AF_UNIX)
        peer.settimeout(world.WAIT_S)
        peer.connect((daemon or self.chance.choice(self.daemons)).path)
        return peer

    def say(self, text):
        with self.connected() as peer:
            peer.sendall(text.encode() + b"\nQUIT\n")
            while peer.recv(4096):
                pass

    def nonsense_said(self):
        self.say(self.chance.choice(["ACQUIRE", "x" * 2000, "RELEASE store-a x", "@a INFO store-a\n@a PING", "\0"]))

    def crowd_hung_up(self):
        """Many clients wait for a lock. They hang up, and some of them have got it."""
        name = self.chance.choice(self.names)
        peers = [self.connected() for _ in range(20)]
        for peer in peers:
            peer.sendall(f"ACQUIRE {name} wait=forever ttl=1000\n".encode())
            if self.chance.random() < 0.5:
                peer.shutdown(socket.SHUT_WR)
        time.sleep(self.chance.choice([0, 0.02]))
        for peer in peers:
            peer.close()

    def flood_unread(self):
        """Clients send many requests and read no answers."""
        peers = [self.connected() for _ in range(20)]
        for peer in peers:
            peer.setblocking(False)
        for _ in range(5):
            for peer in peers:
                with contextlib.suppress(BlockingIOError):
                    peer.send(self.chance.choice([b"LIST\nINFO slots-a\nSTATS\n", b"PING\n"]) * 4000)
            time.sleep(0.01)
        for peer in peers:
            peer.close()

    # ---- losses

    def lock_broken(self):
        name = self.chance.choice(self.names)
        self.target = f", {name}"
        with self.loses(name):
            self.say(f"BREAK {name}")

    FAULTS = [
        daemon_paused,
        daemon_killed,
        daemon_stopped,
        daemon_upgraded,
        daemon_reloaded,
        daemon_upgraded_twice_and_reloaded,
        daemon_killed_in_upgrade,
        daemon_stopped_in_upgrade,
        daemon_reconfigured,
        daemon_misconfigured,
        daemon_without_descriptors,
        client_paused,
        client_killed,
        nonsense_said,
        crowd_hung_up,
        flood_unread,
        daemon_upgraded_with_locks_at_rest,
        daemon_killed_with_locks_at_rest,
    ]

    # ---- run

    def all_faults(self):
        faults = [(self, fault) for fault in self.FAULTS] + [(self.store, fault) for fault in self.store.FAULTS]
        if self.is_apart:
            faults += [(self, Nemesis.disk_full)] + [(self.store, fault) for fault in self.store.IN_NAMESPACE]
        return faults

    def all_losses(self):
        return [(self, Nemesis.lock_broken)] * 3 + [(self.store, fault) for fault in self.store.LOSSES]

    def crashes_and_pauses(self):
        return [(whose, fault) for whose, fault in self.all_faults() if fault.__name__ in CRASHES_AND_PAUSES]

    def run(self, seconds, faults, losses=()):
        """faults, losses: pairs of an object and one of its methods."""
        end = time.monotonic() + seconds
        while time.monotonic() < end and not self.failures:
            time.sleep(self.chance.uniform(0, 0.05))
            may_lose = losses and time.monotonic() > self.next_loss and self.chance.random() < 0.3
            with contextlib.suppress(ConnectionError):  # the daemon refused or closed a connection
                self.inflict(*self.chance.choice(losses if may_lose else faults))

    def inflict(self, whose, fault):
        begun = now()
        self.target = ""
        try:
            fault(whose)
        except (AssertionError, subprocess.TimeoutExpired, TimeoutError) as error:
            self.failures.append(f"{fault.__name__} did not come to its end: {error}"[:2000])
            return
        finally:
            self.timeline.note(fault.__name__ + self.target, begun, now())
        self.faults[fault.__name__] += 1
        self.report(fault.__name__ + self.target, begun)

    def end(self):
        """Return: failures of daemons and of faults."""
        for daemon in self.daemons:
            if not self.failures and daemon.process.poll() is not None:
                self.failures.append(f"a daemon has ended: {daemon.log_text()[-2000:]}")
        return self.failures

    def clean_up(self):
        for daemon in self.daemons:
            if daemon.process is not None:
                daemon.kill()
            if self.is_apart:
                subprocess.run(["umount", daemon.disk], check=False)
            daemon.end()
        self.network.end()
