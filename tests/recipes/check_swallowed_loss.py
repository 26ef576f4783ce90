# SPDX-License-Identifier: MIT
"""The advice of python.md and node.md for a loop in which other code swallows the notice of a loss.

Each step prints `working`, and ends at the next line of input. It prints `swallowed` when it swallows the notice.
"""

import re

from url_case import OTHER_HOST, PYTHON, TOOLS, Holder, world

from bad_days import BadDayCase
from pages import examples_of
from recipes import quote

PYTHON_STEP = """
import asyncio, os

async def step():
    has_input = asyncio.Event()
    asyncio.get_running_loop().add_reader(0, has_input.set)
    try:
        print("working", flush=True)
        await has_input.wait()
    except asyncio.CancelledError:
        print("swallowed", flush=True)
        await has_input.wait()
    os.read(0, 1)
"""
PYTHON_LOOP = """\
        while True:
            %s
            await step()
"""
NODE_LOOP = """
import { once } from "node:events";

async function deploy({ signal }) {
    for (;;) {
        %s;
        try {
            console.log("working");
            await once(process.stdin, "data", { signal });
        } catch {
            console.log("swallowed");
            await once(process.stdin, "data");
        }
    }
}
"""


class LoopCase(BadDayCase):
    page: str

    def example(self, containing: str) -> str:
        (text,) = [example.text for example in examples_of(self.page) if containing in example.text]
        return text

    def lose_during_a_step(self, job: Holder, name: str) -> None:
        """The step ends once a second holder has the lock."""
        job.expect("working")
        self.command("break", name)
        job.expect("swallowed")
        self.holder(OTHER_HOST, client="command").lock(name)
        job.send("")

    def assert_stops(self, job: Holder, error: str) -> None:
        self.assertEqual(job.reply(), "")
        self.assertEqual(job.process.wait(world.WAIT_S), 1, job.errors())
        self.assertRegex(job.errors(), error)

    def assert_works_beside_the_second_holder(self, job: Holder, name: str) -> None:
        job.expect("working")
        self.assertTrue(self.is_held(name))


class Asyncio(LoopCase):
    page = "doc/python.md"

    def loop_after_a_loss(self, before_each_step: str) -> Holder:
        program, n_bodies = re.subn(r"(?m)(^ {8}.*\n)+", PYTHON_LOOP % before_each_step, self.example("cancel=True"))
        self.assertEqual(n_bodies, 1)
        job = self.start(PYTHON, "-c", PYTHON_STEP + program)
        self.lose_during_a_step(job, "nightly")
        return job

    def test_check_before_each_step_stops_the_loop(self) -> None:
        call = quote(self.page, r"Even with `cancel=True`, call `([^`]+)` before each step")
        self.assert_stops(self.loop_after_a_loss(f"await lock.{call}"), r"LockLost: .*\n\Z")

    def test_loop_without_check_continues_beside_the_next_holder(self) -> None:
        self.assert_works_beside_the_second_holder(self.loop_after_a_loss("pass"), "nightly")


class Node(LoopCase):
    client = "node"
    page = "doc/node.md"

    def loop_after_a_loss(self, before_each_step: str) -> Holder:
        program = NODE_LOOP % before_each_step + self.example("await deploy(")
        job = self.start("env", "-C", TOOLS, "node", "--input-type=module", "-e", program)  # import ignores NODE_PATH
        self.lose_during_a_step(job, "deploy")
        return job

    def test_check_of_the_signal_between_steps_stops_the_loop(self) -> None:
        call = quote(self.page, r"Call `([^`]+)` between the steps")
        self.assert_stops(self.loop_after_a_loss(call), "code: 'lost'")

    def test_loop_that_only_passes_the_signal_continues(self) -> None:
        self.assert_works_beside_the_second_holder(self.loop_after_a_loss(""), "deploy")
