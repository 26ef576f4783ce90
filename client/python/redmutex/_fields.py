# SPDX-License-Identifier: MIT
"""Small substitutes for `inspect` and `dataclasses`, which take as long to import as the rest of the package."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Callable, TypeVar

if TYPE_CHECKING:
    from dataclasses import dataclass as record

    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")
else:

    def record(cls):
        """Like `dataclass`, but only adds an __init__, which leaves checking its arguments to __post_init__."""

        def __init__(self, *values, **keywords):
            self.__dict__.update(zip(cls.__annotations__, values), **keywords)
            self.__post_init__()

        cls.__init__ = __init__
        return cls


__all__ = ["is_async", "record", "with_fields_of"]

R = TypeVar("R")
CO_COROUTINE = 0x80


def is_async(function: object) -> bool:
    """Like inspect.iscoroutinefunction()."""
    while isinstance(function, functools.partial):
        function = function.func
    flags = getattr(getattr(function, "__code__", None), "co_flags", None)
    return isinstance(flags, int) and bool(flags & CO_COROUTINE)


def with_fields_of(model: Callable[P, Any]) -> Callable[[Callable[..., R]], Callable[Concatenate[Any, P], R]]:
    """Tell type checkers and help() that a method takes the fields of a record: a name, and the others as keywords."""

    def decorate(function: Callable[..., R]) -> Callable[Concatenate[Any, P], R]:
        name, *fields = model.__annotations__
        keywords = ", ".join(f"{field}={getattr(model, field)!r}" for field in fields)
        function.__text_signature__ = f"(self, {name}, *, {keywords})"  # type: ignore[attr-defined]
        return function

    return decorate
