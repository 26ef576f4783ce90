# SPDX-License-Identifier: MIT
"""Random jobs for tests/torture/jobs. A plan is one lock, and the plans of the children that run under it.

A job asks for locks in the order of NAMES, and a nested lock asks for no more than its parent has. So no plan can
deadlock.
"""

from __future__ import annotations

import dataclasses
import random
from typing import Iterator, Sequence

NAMES = ("data", "gpu", "log", "mixed")
SLOTTED = "gpu"
MIXED = "mixed"  # If it is local, it has slots only at times, and then refuses shared locks.
SLOT_COUNTS = (2, 3, 4)
MAX_LEVELS = 3


@dataclasses.dataclass
class Plan:
    number: int  # unique among the plans of all jobs
    client: str  # run, c, python or node
    name: str
    depth: int  # the number of enclosing locks with this name
    shared: bool
    take: int | str | None
    seconds: float
    background: bool  # its parent does not wait for it
    dies: bool  # a library's process is killed instead of releasing the lock
    tasks: int = 1  # how many tasks of one Python or Node.js program ask for the lock at once
    options: list[str] = dataclasses.field(default_factory=list)  # of `run`
    children: list[Plan] = dataclasses.field(default_factory=list)

    def walk(self) -> Iterator[Plan]:
        yield self
        for child in self.children:
            yield from child.walk()

    def leaves_background(self) -> bool:
        return any(inner.background for child in self.children for inner in child.walk())

    def __str__(self) -> str:
        words = self.options if self.client == "run" else ["shared"] * self.shared + ["dies"] * self.dies
        tasks = [f"x{self.tasks}"] if self.tasks > 1 else []
        children = [f"({', '.join(map(str, self.children))})"] if self.children else []
        return " ".join(
            [f"#{self.number}", self.client, *tasks, *words, self.name, *children, *["&"] * self.background]
        )


@dataclasses.dataclass
class Planner:
    chance: random.Random
    libraries: Sequence[str]
    can_take_several: bool
    nests_by_default: bool
    n_plans: int = 0

    def happens(self, probability: float) -> bool:
        return self.chance.random() < probability

    def plan(self, enclosing: Sequence[Plan] = ()) -> Plan:
        name = self.chance.choice(NAMES[NAMES.index(enclosing[-1].name) if enclosing else 0 :])
        parents = [outer for outer in enclosing if outer.name == name]
        # The holder for C has no options to nest or to take several slots.
        libraries = [one for one in self.libraries if one != "c" or not parents or self.nests_by_default]
        client = "run" if self.happens(0.6) else self.chance.choice(libraries)
        may_take = name == SLOTTED and self.can_take_several and not parents and client != "c"
        self.n_plans += 1
        plan = Plan(
            number=self.n_plans,
            client=client,
            name=name,
            depth=len(parents),
            shared=name != SLOTTED and (any(outer.shared for outer in parents) or self.happens(0.3)),
            take=self.chance.choice((None, None, min(SLOT_COUNTS), "all")) if may_take else None,
            seconds=round(self.chance.choice((0.02, 0.3, 1)) * self.chance.random(), 3),
            background=bool(enclosing) and self.happens(0.25),
            dies=client != "run" and self.happens(0.15),
            tasks=self.chance.choice((1, 2, 8, 24)) if client in ("python", "node") else 1,
        )
        if client == "run":
            plan.options = self.options(plan)
            if len(enclosing) + 1 < MAX_LEVELS:
                plan.children = [self.plan([*enclosing, plan]) for _ in range(self.chance.choice((0, 1, 1, 2)))]
        return plan

    def options(self, plan: Plan) -> list[str]:
        options = ["-s"] if plan.shared else []
        if plan.take:
            options += ["--take", str(plan.take)]
        if plan.depth > 0 and not self.nests_by_default:
            options.append("--nested")
        if self.happens(0.2):
            options += ["-w", "700ms", "--keep", "2s"]
        if self.happens(0.1):
            options.append("--children")
        return options
