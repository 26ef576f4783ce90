# SPDX-License-Identifier: MIT
"""Runs the shared coroutines for the blocking client.

Each operation is written once, as a coroutine. `redmutex.aio` awaits it. In the blocking client every wait blocks the
thread instead of suspending the coroutine, so the coroutine runs to its end in one step.
"""

from __future__ import annotations

from typing import Any, Coroutine, TypeVar

from ._errors import Error

R = TypeVar("R")


def run_blocking(coroutine: Coroutine[Any, Any, R]) -> R:
    """Run a coroutine that never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: R = end.value
        return result
    except Error as error:
        # The package's own frames would only bury the message.
        raise error.with_traceback(None)
    raise RuntimeError("internal error: coroutine suspended in the blocking client")
