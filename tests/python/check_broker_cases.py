# SPDX-License-Identifier: MIT
"""Runs tests/conformance/broker-cases.txt, which describes its format."""

import contextlib
import pathlib
import re
import unittest
from collections.abc import Callable
from typing import Any

from world import SRCDIR

import redmutex
import redmutex.testing

TIMES = {"wait", "hold", "once", "ttl", "resting"}  # milliseconds in the table, and seconds in Python


class Steps:
    """Has a method for each verb of the table."""

    def __init__(self, cleanups: contextlib.ExitStack) -> None:
        self.cleanups = cleanups
        self.client = cleanups.enter_context(redmutex.Client("/nonexistent"))
        self.brokers: list[redmutex.testing.Broker] = []
        self.broker_blocks: list[contextlib.ExitStack] = []
        self.holds: dict[str, redmutex.testing.OtherHolder] = {}
        self.locks: dict[str, Any] = {}

    def open(self, **slots: int) -> None:
        block = self.cleanups.enter_context(contextlib.ExitStack())
        self.brokers.append(block.enter_context(redmutex.testing.broker(slots=slots)))
        self.broker_blocks.append(block)

    def close(self) -> None:
        self.brokers.pop()
        self.broker_blocks.pop().close()

    def hold(self, name: str, **options: Any) -> None:
        self.holds[name] = self.brokers[-1].hold(name, **options)

    def unhold(self, name: str) -> None:
        self.holds[name].release()

    def lose(self, name: str, **options: Any) -> None:
        self.brokers[-1].lose(name, **options)

    def available(self, flag: str, **options: Any) -> None:
        self.brokers[-1].set_available(flag == "yes", **options)

    def url(self, url: str) -> None:
        self.client = self.cleanups.enter_context(redmutex.Client(url=url))

    def acquire(self, name: str, wait: float = 0, **options: Any) -> None:
        self.locks[name] = self.client.acquire(name, wait=wait, **options)

    def release(self, name: str) -> None:
        self.locks[name].release()

    def succeed(self, name: str, wait: float = 0, **options: Any) -> None:
        with self.client.lock(name, wait=wait, **options):
            pass

    def fail(self, name: str, wait: float = 0, **options: Any) -> str:
        try:
            with self.client.lock(name, wait=wait, **options):
                raise ArithmeticError
        except ArithmeticError:
            return "ok"
        return "swallowed"

    def info(self, name: str, member: str) -> object:
        value = getattr(self.client.info(name), member)
        return round(value * 1000) if member in TIMES else value


def parse_value(text: str) -> Any:
    return int(text) if text.isdecimal() else {"yes": True, "no": False}.get(text, text)


def run_step(steps: Steps, command: str) -> Any:
    verb, *parts = command.split()
    words = []
    options = {}
    for part in parts:
        key, is_option, value = part.partition("=")
        if is_option and verb != "url":
            options[key] = int(value) / 1000 if key in TIMES else parse_value(value)
        else:
            words.append(part)
    try:
        result = getattr(steps, verb)(*words, **options)
    except redmutex.LockLost as error:
        return f"lost:{error.reason}"
    except redmutex.Error as error:
        return error.code
    return "ok" if result is None else result


def case_of(lines: list[str]) -> Callable[[unittest.TestCase], None]:
    def check(test: unittest.TestCase) -> None:
        with contextlib.ExitStack() as cleanups:
            steps = Steps(cleanups)
            for line in lines:
                command, _, expected = line.partition(" -> ")
                minimum, is_range, maximum = expected.partition("..")
                result = run_step(steps, command)
                if is_range:
                    test.assertIn(result, range(int(minimum), int(maximum) + 1), line)
                else:
                    test.assertEqual(result, parse_value(expected or "ok"), line)

    return check


class Cases(unittest.TestCase):
    """Gets a test for each case of the table."""


for text in pathlib.Path(SRCDIR, "tests/conformance/broker-cases.txt").read_text("utf-8").split("\n== ")[1:]:
    title, *lines = text.strip().splitlines()
    setattr(Cases, "test_" + re.sub(r"\W+", "_", title), case_of(lines))
