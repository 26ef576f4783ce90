# SPDX-License-Identifier: MIT
"""Identifies the caller that acquires or releases a lock: its thread, its task, and its line in the program."""

from __future__ import annotations

import functools
import sys
import threading
import weakref
from types import FrameType
from typing import Any, Callable, Iterator, Optional

# Modules that acquire locks on behalf of their caller.
INTERMEDIARIES = ("redmutex.", "contextlib.", "threading.")
# Modules that run one job after another in the same thread.
POOLS = ("threading.", "concurrent.futures.", "multiprocessing.pool.", "anyio.", "trio.")


class Caller:
    """The code that is calling the package now."""

    def __init__(self) -> None:
        frame = sys._getframe(1)
        while frame.f_back is not None and is_in(frame.f_globals.get("__name__"), INTERMEDIARIES):
            frame = frame.f_back
        self.thread = threading.current_thread()
        self.task = current_task()
        self.frame = id(frame)  # distinguishes two calls of the same function
        self.filename, self.lineno = frame.f_code.co_filename, frame.f_lineno
        #: Whether the call was typed at a prompt or into a notebook cell.
        self.at_prompt = "ps1" in vars(sys) and any(map(is_typed, running_frames()))

    @property
    def line(self) -> str:
        return f"{self.filename}:{self.lineno}"

    def key(self, on_exit: Optional[Callable[[Any], object]] = None) -> object:
        """A dictionary key for the task, or else the thread. `on_exit` is called with it when that is gone."""
        return weakref.ref(self.task or self.thread, on_exit)

    def is_same(self, other: Caller) -> bool:
        return self.thread is other.thread and self.task is other.task


@functools.lru_cache(maxsize=1024)
def is_in(module: Optional[str], packages: tuple[str, ...]) -> bool:
    return f"{module}.".startswith(packages)


def current_job() -> object:
    """Identifies the function call that this thread was started for, or that its pool gave it."""
    outermost = [frame for frame in running_frames() if not is_in(frame.f_globals.get("__name__"), POOLS)][-1]
    return id(outermost), outermost.f_code


def current_task() -> object:
    asyncio = sys.modules.get("asyncio")  # slow to import, and there are no tasks without it
    if asyncio is None or asyncio._get_running_loop() is None:
        return None
    return asyncio.current_task()


def running_frames() -> Iterator[FrameType]:
    """This thread's stack, innermost frame first. It does not include suspended generators."""
    frame: Optional[FrameType] = sys._getframe()
    while frame is not None:
        yield frame
        frame = frame.f_back


def is_typed(frame: FrameType) -> bool:
    """Whether the frame is the top level of a prompt or a cell, rather than a function or a background task."""
    return frame.f_globals is sys.modules["__main__"].__dict__ and frame.f_code.co_name.startswith("<")
