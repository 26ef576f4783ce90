# SPDX-License-Identifier: MIT
"""A round of the torture test: a new store, new daemons and new clients, the faults, and the judgement."""

import argparse
import glob
import os
import random
import sys
import time
from collections.abc import Sequence

import history
import nemesis
import procedures
import rules
import stores
from events import Events
from table import PROCEDURES, Claim

import world

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRARY = os.path.join(world.BUILD, "tests", "torture", "client")
SLOTS = {"slots-a": nemesis.N_SLOTS}
REST_S = 60  # within this time after the last client, all locks have to be gone
N_BUSY = 30  # after this many grants, the clients count as being at work


class People:
    """The client processes. A client that is killed is replaced by another."""

    def __init__(self, chance, directory, daemons, names, kinds, n):
        self.chance = chance
        self.directory = directory
        self.daemons = daemons
        self.names = names
        self.number = 0
        self.died = {}
        self.processes = []
        self.named = []
        for place in range(n):
            self.processes.append(None)
            self.named.append(None)
            self.start(place, kinds[place % len(kinds)])
        self.bystanders = []

    def add_bystander(self) -> None:
        self.bystanders.append(self.spawn("bystander", "bystander", 0))

    def spawn(self, kind, who, daemon):
        path = os.path.join(self.directory, who)
        arguments = [path, str(daemon), str(self.chance.randrange(2**31)), ",".join(self.names)]
        argv = [LIBRARY] if kind == "library" else [sys.executable, os.path.join(HERE, "worker"), kind]
        os.environ["REDMUTEX_SOCKET"] = self.daemons[daemon].path
        return world.spawn([*argv, *arguments], os.path.join(self.directory, "log"))

    def start(self, place, kind):
        self.number += 1
        who = self.named[place] = f"{kind}-{self.number}"
        self.processes[place] = self.spawn(kind, who, place % len(self.daemons))

    def have_started(self) -> bool:
        return all(os.path.exists(os.path.join(self.directory, who)) for who in self.named)

    def any(self):
        return self.chance.choice(self.processes)

    def kill_one(self):
        place = self.chance.randrange(len(self.processes))
        self.processes[place].kill()
        self.processes[place].wait()
        self.died[self.named[place]] = nemesis.now()
        self.start(place, self.named[place].split("-")[0])

    def finish(self):
        """Waits for the end of all clients. Return: their failures."""
        with open(os.path.join(self.directory, "over"), "w", encoding="utf-8"):
            pass
        end = time.monotonic() + 2 * world.WAIT_S
        processes = [*self.processes, *self.bystanders]
        while time.monotonic() < end and any(process.poll() is None for process in processes):
            time.sleep(0.01)
        hung = [process for process in processes if process.poll() is None]
        for process in hung:
            process.kill()
        if hung:
            return [f"{len(hung)} clients never came to an end"]
        if not any(process.wait() for process in processes):
            return []
        with open(os.path.join(self.directory, "log"), encoding="utf-8") as file:
            failed = [(who, one.returncode) for who, one in zip([*self.named, "bystander"], processes) if one.wait()]
            return [f"a client has failed: {failed}: {file.read()[-2000:]}"]


class Round:
    """What both kinds of rounds share. Each has live(), which returns the history and all broken promises."""

    KINDS: Sequence[str]
    EXPIRATION_S: int

    def __init__(self, options, setup, seed, is_apart):
        self.options = options
        chance = random.Random(seed)
        self.nemesis = nemesis.Nemesis(chance, is_apart, self.report, self.EXPIRATION_S)
        self.store = stores.FORMS[setup.store](self.nemesis, setup)
        self.nemesis.begin(self.store, options.daemons, self)
        self.home = world.Process()
        os.environ["TORTURE_STORE"] = self.store.foreign
        daemons = self.nemesis.daemons
        self.people = People(chance, self.home.directory, daemons, nemesis.NAMES, self.KINDS, options.clients)
        self.any = self.people.any
        self.kill_one = self.people.kill_one

    def report(self, what, begun):
        if self.options.verbose:
            print(f"{begun / 1e9:.3f} {what} {(nemesis.now() - begun) / 1e9:.3f}", flush=True)

    def history(self) -> history.History:
        seen = history.History(losses=self.nemesis.losses)
        seen.read(glob.glob(f"{self.home.directory}/*-*") + glob.glob(f"{self.home.directory}/bystander"))
        for who, when in self.people.died.items():
            seen.died(who, when)
        return seen

    def keys_left(self):
        end = time.monotonic() + REST_S
        while True:
            keys = self.store.keys()
            if not keys or time.monotonic() > end:
                return keys
            time.sleep(0.1)

    def end_faults(self) -> list[str]:
        """Return: failures of daemons and of faults."""
        self.nemesis.timeline.note("none, the round is over", nemesis.now(), nemesis.now())
        self.nemesis.timeline.write(os.path.join(self.home.directory, "timeline"))
        return self.nemesis.end()

    def end(self):
        self.nemesis.clean_up()
        self.store.end()
        self.home.end()


class RandomRound(Round):
    """All faults at random, and all rules. The consequences of a loss of the store's data are forgiven."""

    KINDS = ["python", "raw", "library", "python", "raw", "command", "foreign", "library"]
    EXPIRATION_S = 600

    def live(self, seconds):
        self.people.add_bystander()
        self.nemesis.run(seconds, self.nemesis.all_faults(), self.nemesis.all_losses())
        found = self.people.finish()
        found += rules.left(self.keys_left())
        found += self.end_faults()
        seen = self.history()
        return seen, found + rules.judge(seen, SLOTS, allowance=self.options.bystander_ms * 10**6)


class ClaimRound(Round):
    """The event of one claim in table.py, once. Nothing is forgiven."""

    # A program without a daemon would not wait for replicas, nor follow a change of the servers.
    KINDS = ["python", "raw", "library", "command"]
    EXPIRATION_S = nemesis.LONGEST_S

    def __init__(self, options: argparse.Namespace, claim: Claim, seed: str, is_apart: bool) -> None:
        os.environ["TORTURE_LONGEST_S"] = str(nemesis.LONGEST_S)
        super().__init__(options, claim.setup, seed, is_apart)
        self.claim = claim

    def live(self) -> tuple[history.History, list[str]]:
        events = Events(self.nemesis, self.home.directory)
        world.until("the clients", self.people.have_started)
        self.until_clients_work()
        self.nemesis.inflict(events, self.claim.event)
        self.nemesis.network.heal()
        if not self.nemesis.failures:
            events.until_all_hosts_are_served()
            self.until_clients_work()
        found = self.people.finish()
        if self.claim in PROCEDURES and not self.nemesis.failures:
            found += rules.left(self.keys_left())
            self.nemesis.inflict(events, procedures.take_every_lock)
        found += self.end_faults()
        seen = self.history()
        seen.grants += events.grants
        return seen, found + self.claim.judge(seen, SLOTS)

    def until_clients_work(self) -> None:
        """A store that grants nothing would keep every promise."""
        since = nemesis.now()

        def are_busy() -> bool:
            time.sleep(0.1)
            return sum(grant.asked > since for grant in self.history().grants) >= N_BUSY

        world.until("grants for the clients", are_busy)
