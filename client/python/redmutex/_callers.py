# SPDX-License-Identifier: MIT
"""The caller that acquires or releases a lock: a thread, a task, and a line of the program."""

from __future__ import annotations

import sys
import threading
from types import FrameType
from typing import Iterator, NamedTuple, Optional

PASSED_OVER = ("redmutex", "contextlib", "threading")


class Caller(NamedTuple):
    thread: int
    task: object  #: of asyncio, or None
    frame: int  #: id() of the frame: it tells two calls of one function apart
    line: str
    at_prompt: bool  #: the line was typed at a prompt, or in a cell of a notebook

    def is_same(self, other: Caller) -> bool:
        return self.thread == other.thread and self.task is other.task


def current_task() -> object:
    asyncio = sys.modules.get("asyncio")  # slow to import, and without it there are no tasks
    if asyncio is None or asyncio._get_running_loop() is None:
        return None
    return asyncio.current_task()


def caller() -> Caller:
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__name__", "").partition(".")[0] in PASSED_OVER:
        frame = frame.f_back
    line = f"{frame.f_code.co_filename}:{frame.f_lineno}"
    at_prompt = hasattr(sys, "ps1") and any(map(is_typed, running_frames()))
    return Caller(threading.get_ident(), current_task(), id(frame), line, at_prompt)


def running_frames() -> Iterator[FrameType]:
    """The stack of this thread. A suspended generator is not on it."""
    frame: Optional[FrameType] = sys._getframe()
    while frame is not None:
        yield frame
        frame = frame.f_back


def is_typed(frame: FrameType) -> bool:
    """Is this the top level of a prompt or a cell, and no function or background task?"""
    return frame.f_globals is sys.modules["__main__"].__dict__ and frame.f_code.co_name.startswith("<")


def is_stuck(holder: Caller, in_block: bool, me: Caller, blocks_thread: bool) -> bool:
    """Is the holder unable to release its lock while `me` waits?

    blocks_thread: no other task of the thread runs meanwhile.
    """
    if not in_block:
        # Any thread may release the lock. But at a prompt, no other thread is expected to.
        return holder.at_prompt and me.at_prompt and holder.thread == me.thread
    if holder.thread != me.thread:
        return False
    if holder.task is not None and (blocks_thread or holder.task is me.task):
        return True
    return holder.frame in map(id, running_frames())  # a generator's block may end in another thread
