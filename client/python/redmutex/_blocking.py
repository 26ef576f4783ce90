# SPDX-License-Identifier: MIT
"""Turns the shared coroutines into the methods of the blocking client.

Each operation is written once, as a coroutine. `redmutex.aio` awaits it. In the blocking client every wait blocks the
thread instead of suspending the coroutine, so the coroutine runs to its end in one step.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Callable, Coroutine, TypeVar

from ._errors import Error

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

R = TypeVar("R")
S = TypeVar("S")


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


def blocking(function: Callable[Concatenate[S, P], Coroutine[Any, Any, R]]) -> Callable[Concatenate[S, P], R]:
    """Wrap a coroutine function as a blocking method with the same docstring."""

    @functools.wraps(function)
    def method(self: S, /, *args: Any, **options: Any) -> R:
        return run_blocking(function(self, *args, **options))

    return method
