# SPDX-License-Identifier: MIT
"""Decides whether a caller would wait for a lock that only it can release.

A `with` block in a plain function ends in the thread that started it. A block in a generator may not: FastAPI enters a
generator in one thread of a pool and finishes it in another. The difference shows in how the generator was started.
"""

from __future__ import annotations

import opcode
from types import FrameType
from typing import Optional

from ._callers import Caller, running_frames

# The instruction that calls __enter__ is SETUP_WITH up to Python 3.10, and BEFORE_WITH up to 3.13. Since 3.14 it is a
# CALL that follows LOAD_SPECIAL.
WITH = opcode.opmap.get("BEFORE_WITH", opcode.opmap.get("SETUP_WITH"))
LOAD_SPECIAL = opcode.opmap.get("LOAD_SPECIAL")
CO_GENERATOR = 0x20  # as in `inspect`, which is slow to import
# Test runners that tear a fixture down in the thread that set it up.
FIXTURE_RUNNERS = {("_pytest.fixtures", "call_fixture_func"), ("unittest.case", "_enter_context")}


def is_entering(frame: FrameType) -> bool:
    """Whether the frame is executing the start of a `with` statement."""
    code, offset = frame.f_code.co_code, frame.f_lasti
    while code[offset] == opcode.EXTENDED_ARG:
        offset += 2
    return code[offset] == WITH or code[offset - 2] == LOAD_SPECIAL


class Block:
    """A `with` block that holds a lock, and the callers that are responsible for ending it."""

    is_fixture = False  #: the block belongs to a test fixture

    def __init__(self, frame: Optional[FrameType]) -> None:
        """frame: the caller of __enter__."""
        #: The id() of each frame that ends the block before it returns. A reference could keep a generator alive.
        self.frames: list[int] = []
        uses_exit_stack = False
        while frame is not None:
            name, is_generator = frame.f_code.co_name, frame.f_code.co_flags & CO_GENERATOR
            if name in ("__enter__", "enter_context"):  # a wrapper; its caller is responsible
                uses_exit_stack = name == "enter_context"
            elif uses_exit_stack or is_entering(frame):
                self.frames.append(id(frame))
                if not is_generator:
                    # The function may return and pass the ExitStack on. The reference keeps its id() from being reused.
                    self.pinned = frame if uses_exit_stack else None
                    return
                uses_exit_stack = False
            elif not is_generator:
                self.is_fixture = (frame.f_globals.get("__name__"), name) in FIXTURE_RUNNERS
                return
            frame = frame.f_back

    def encloses_caller(self) -> bool:
        return self.is_fixture or any(id(frame) in self.frames for frame in running_frames())


def is_stuck(holder: Caller, block: Optional[Block], me: Caller, blocks_thread: bool) -> bool:
    """Whether the holder cannot release its lock while `me` waits.

    block: None if the lock came from acquire().
    blocks_thread: the wait also stops the thread's other tasks.
    """
    if holder.thread is not me.thread:
        return False
    if block is None:
        # Any thread may release such a lock, but at a prompt no other thread is expected to.
        return holder.at_prompt and me.at_prompt
    if holder.task is not None and (blocks_thread or holder.task is me.task):
        return True
    return block.encloses_caller()
