# SPDX-License-Identifier: MIT
"""Explains a broken promise: the faults, the lines of the daemons' logs and the locks around its moment."""

import re
from typing import Sequence

from history import SECOND, History

MARGIN = 2 * SECOND
N_LINES = 60


class Timeline:
    """logs: the paths of the daemons' logs. Their lines have no time, so they get that of the next fault's end."""

    def __init__(self, logs: Sequence[str]) -> None:
        self.n_read = dict.fromkeys(logs, 0)
        self.faults: list[tuple[int, str]] = []
        self.logged: list[tuple[int, str]] = []

    def note(self, fault: str, begun: int, ended: int) -> None:
        self.faults += [(begun, f"fault begins: {fault}"), (ended, f"fault ends: {fault}")]
        for number, path in enumerate(self.n_read):
            with open(path, "rb") as file:
                file.seek(self.n_read[path])
                text = file.read()
            self.n_read[path] += len(text)
            self.logged += [(ended, f"daemon {number}: {line}") for line in text.decode(errors="replace").splitlines()]

    def write(self, path: str) -> None:
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(f"{when} {what}\n" for when, what in by_time(self.faults + self.logged))

    def explain(self, sentence: str, history: History) -> list[str]:
        """Return: the events that are nearest to the times in the sentence. The sentence begins with its mutex."""
        name = sentence.partition(":")[0]
        times = [int(time) for time in re.findall(r"\b(?:at|from|to) (\d+)", sentence)]
        if not times:
            return []
        events = self.faults + [(when, line) for when, line in self.logged if name in re.split("[ :,]", line)]
        for grant in history.grants:
            if grant.name == name:
                who = f"{grant.who} at daemon {grant.daemon}"
                lock = f"{grant.mode} fence {grant.fence} for {grant.ttl / 1e6:.0f} ms"
                events.append((grant.begun, f"{who} gets {lock}"))
                events += [(grant.let_go, f"{who}: {grant.outcome}")] if grant.let_go else []

        def distance(event: tuple[int, str]) -> int:
            return min(abs(event[0] - time) for time in times)

        nearest = sorted((event for event in events if distance(event) <= MARGIN), key=distance)[:N_LINES]
        return [f"{(when - times[0]) / 1e6:+8.0f} ms  {what}" for when, what in by_time(nearest)]


def by_time(events: list[tuple[int, str]]) -> list[tuple[int, str]]:
    return sorted(events, key=lambda event: event[0])
