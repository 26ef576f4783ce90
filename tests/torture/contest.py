# SPDX-License-Identifier: MIT
"""Two clients on different hosts that want the same locks, at the worst moments of an event.

The random clients rarely hold a lock through a whole failover, so they find two holders only by luck. A contest finds
them every time. Its grants go into the history like any others.
"""

import itertools
from collections.abc import Iterator
from typing import Optional

from history import Grant
from nemesis import now
from rows import Update
from stores import CONTEST_TAG

import world
from connection import Connection

PREFIX = "contest-"
LONG = "ttl=600000"  # outlasts the event
RENEWED_MS = 1500
RENEWED = f"ttl={RENEWED_MS} renew=yes"  # runs out during the event, unless it is renewed
LOCKED = "ERR already_locked"
TOO_FEW_REPLICAS = "replicas confirmed"
numbers = itertools.count(1)


class Attempt:
    """Asks for a lock until it is granted, or the reply has the text `refusal`. Then `grant` is None.

    Other errors mean that the daemon has not found the store yet, or that the machine is slow.
    """

    def __init__(self, contest: "Contest", daemon: int, name: str, options: str, refusal: Optional[str]) -> None:
        self.refusal = refusal
        self.connection = Connection(contest.daemons[daemon].path)
        self.request = f"ACQUIRE {name} {options}"
        self.reply = ""
        self.grant: Optional[Grant] = None
        try:
            world.until("a verdict", self.ask)
        except AssertionError as error:
            raise AssertionError(f"{error}: daemon {daemon} answers {self.request} with {self.reply}") from None
        if not self.reply.startswith("OK"):
            self.connection.close()
            return
        _, token, *members = self.reply.split()
        values = dict(member.split("=") for member in members)
        fence = int(values["fence"])
        who = f"contestant-{next(numbers)}"
        ttl = int(values["ttl"]) * 10**6
        self.grant = Grant(who, name, self.asked, now(), daemon=daemon, lock=token, fence=fence, ttl=ttl)
        self.update = Update(contest.directory, name, None, fence)
        contest.grants.append(self.grant)

    @property
    def key(self) -> str:
        """The key of a lock that a contest was granted."""
        return CONTEST_TAG + self.grant.name

    def ask(self) -> bool:
        self.asked = now()
        self.reply = self.connection.ask(self.request)
        return self.reply.startswith("OK") or (self.refusal is not None and self.refusal in self.reply)

    def events(self) -> Iterator[list[str]]:
        """Yields the events so far. An event may follow a reply of the same tick, so this waits for two replies."""
        for _ in range(2):
            self.connection.say("PING")
            while (words := self.connection.hear().split())[0] == "EVENT":
                yield words

    def end(self) -> None:
        """Finishes the work, and records whether the daemon has reported a loss."""
        if self.grant is None or self.grant.outcome:
            return
        self.grant.ended = now()
        reasons = [words[4] for words in self.events() if words[1] == "LOST"]
        self.grant.outcome = reasons[0] if reasons else "confirmed"
        self.grant.wrote = self.update.write()
        self.connection.close()
        self.grant.let_go = now()


class Contest:
    """holder, rival: indexes of daemons. directory: the round's directory. grants: where to record the grants."""

    def __init__(
        self, daemons: list[world.Daemon], directory: str, grants: list[Grant], holder: int = -1, rival: int = 0
    ) -> None:
        self.daemons = daemons
        self.directory = directory
        self.grants = grants
        self.holder = holder % len(daemons)
        self.rival = rival % len(daemons)
        self.host = daemons[holder].machine
        self.held: list[Attempt] = []

    def __enter__(self) -> "Contest":
        return self

    def __exit__(self, *_: object) -> None:
        for attempt in self.held:
            attempt.end()

    def attempt(self, daemon: int, options: str, refusal: Optional[str]) -> Attempt:
        return Attempt(self, daemon, f"{PREFIX}{next(numbers)}", options, refusal)

    def take(self, options: str = LONG, refusal: Optional[str] = None) -> None:
        """The holder asks for a new lock."""
        attempt = self.attempt(self.holder, options, refusal)
        if attempt.grant:
            self.held.append(attempt)

    def until_served(self, daemon: int) -> None:
        self.attempt(daemon, LONG, None).end()

    def expect_too_few_replicas(self) -> None:
        attempt = self.attempt(self.rival, LONG, TOO_FEW_REPLICAS)
        attempt.end()
        if attempt.grant:
            raise AssertionError("a master with too few replicas has granted a lock")

    def challenge(self, wait_ms: int = 0) -> None:
        """The rival asks for each of the holder's locks. It always waits for a renewed lock, which may run out."""
        self.until_served(self.rival)
        for held in self.held:
            if held.grant.outcome:
                continue
            patience_ms = max(wait_ms, 2 * RENEWED_MS) if RENEWED in held.request else wait_ms
            rival = Attempt(self, self.rival, held.grant.name, f"{LONG} wait={patience_ms}", LOCKED)
            if rival.grant:
                held.end()
                rival.end()
