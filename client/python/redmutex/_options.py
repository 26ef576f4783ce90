# SPDX-License-Identifier: MIT
"""Validates arguments, and converts those of `lock()` to the options of ACQUIRE."""

from __future__ import annotations

import functools
import math
import re
from typing import TYPE_CHECKING, Any, Callable, Literal, Mapping, Optional, Protocol, Sequence, TypeVar, Union

from ._errors import Invalid
from ._wire import percent_encode

# ---- small substitutes for `inspect` and `dataclasses`, which take as long to import as the rest of the package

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


# ---- the arguments


class Timedelta(Protocol):
    """A `datetime.timedelta`, whose module is slow to import."""

    def total_seconds(self) -> float:
        ...


Seconds = Union[float, Timedelta]

NAME_MAX = 255
NOTE_MAX = 256
TTL_MIN_MS = 10
TIME_MAX_MS = 315360000000
KEEP_MAX_MS = 86400000
PRIORITY_MAX = 100
SLOTS_MAX = 64
ROUNDING_MS = 0.0005  # 1.1 * 1000 is slightly more than 1100

# What the arguments of other lock libraries are called here.
FOREIGN_ARGUMENTS = {
    "timeout": "use wait= to set a timeout, or ttl= to limit how long the lock is held",
    "blocking": "use wait=0 to try once",
    "expire": "use ttl= to limit how long the lock is held",
}

# Compiling a pattern is slow, so usual names avoid it.
_NAME = r"[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+"  # no control characters or surrogates


def checked_name(name: str, what: str = "lock name") -> str:
    if not isinstance(name, str):
        raise Invalid(f"invalid {what} {name!r}: expected a str, not {type(name).__name__}")
    if not (name.isprintable() or re.fullmatch(_NAME, name)) or not 0 < len(name.encode()) <= NAME_MAX:
        raise Invalid(f"invalid {what} {name!r}: expected 1 to {NAME_MAX} bytes of UTF-8 without control characters")
    return name


def checked_names(names: Sequence[str]) -> list[str]:
    """Return the names in byte order, the order in which every client acquires several locks."""
    if not names:
        raise Invalid("at least one lock name is required")
    ordered = sorted(map(checked_name, names))
    for name, following in zip(ordered, ordered[1:]):
        if name == following:
            raise Invalid(f"duplicate lock name {name!r}")
    return ordered


def checked_token(token: str) -> str:
    if not re.fullmatch("[!-~]{1,128}", token):
        raise Invalid("invalid lock token")
    return token


def in_seconds(time: Any, argument: str) -> float:
    """Convert a timedelta, without importing `datetime`."""
    if not hasattr(time, "__float__") and not hasattr(time, "total_seconds"):
        raise TypeError(f"{argument} must be a number of seconds or a timedelta, not {time!r}")
    seconds: float = time.total_seconds() if hasattr(time, "total_seconds") else float(time)
    return seconds


def to_ms(seconds: float) -> int:
    return math.ceil(seconds * 1000 - ROUNDING_MS)


def milliseconds(argument: str, time: Seconds, min_ms: int, max_ms: int = TIME_MAX_MS) -> str:
    """Return a time as the protocol writes it: in whole milliseconds, rounded up."""
    seconds = in_seconds(time, argument)
    if math.isfinite(seconds) and min_ms <= (result := to_ms(seconds)) <= max_ms:
        return str(result)
    raise Invalid(f"{argument} must be between {min_ms / 1000:g} and {max_ms // 1000} seconds, not {time!r}")


def integer(argument: str, number: object, minimum: int, maximum: int) -> str:
    if not isinstance(number, int) or not minimum <= number <= maximum:
        raise Invalid(f"{argument} must be an integer between {minimum} and {maximum}, not {number!r}")
    return str(int(number))


def checked_wait(argument: str, time: Optional[Seconds]) -> Optional[float]:
    """Return the time limit of a wait in seconds, or None if it is unlimited."""
    seconds = None if time is None else in_seconds(time, argument)
    if seconds is None or TIME_MAX_MS / 1000 <= seconds < math.inf:
        return None
    milliseconds(argument, seconds, 0)
    return seconds


@record
class LockOptions:
    """The arguments of `lock()`. A new option needs a field here and a line in `_encode()`.

    Calls with the same options share `encoded`, so it must not be changed.
    """

    name: str
    wait: Optional[Seconds] = None
    ttl: Optional[Seconds] = None
    renew: Optional[bool] = None
    owner: Union[str, int, None] = None
    owner_pidfd: Optional[int] = None
    note: Optional[str] = None
    shared: bool = False
    hold: Optional[Seconds] = None
    newest: bool = False
    priority: int = 0
    keep: Optional[Seconds] = None
    ticket: int = 0
    on_lost: Optional[Callable[[Any], object]] = None
    on_expiring: Optional[Callable[[Any, float], object]] = None
    cancel: bool = False
    take: Union[int, Literal["all"]] = 1
    nested: Optional[bool] = None
    blocking_timeout: Optional[Seconds] = None
    once: Optional[Seconds] = None

    def __post_init__(self) -> None:
        checked_name(self.name)
        if self.blocking_timeout is not None:
            if self.wait is not None:
                raise Invalid("wait and blocking_timeout cannot be used together")
            self.wait = checked_wait("blocking_timeout", self.blocking_timeout)
            self.blocking_timeout = None
        self.wait = checked_wait("wait", self.wait)
        #: `wait`, in seconds.
        self.time_limit = self.wait
        #: Whether closing the client releases the lock.
        self.ends_with_client = self.owner in (None, "connection") and self.owner_pidfd is None
        self.has_callbacks = self.on_lost is not None or self.on_expiring is not None
        #: The options of ACQUIRE that are the same for every request.
        self.encoded = self._encode()

    def __setstate__(self, state: Mapping[str, Any]) -> None:
        """Derive the other attributes anew: the pickle may come from an earlier release."""
        self.__dict__.update(state)
        self.__post_init__()

    def with_name(self, name: str) -> LockOptions:
        """Return a copy for another lock."""
        other = object.__new__(LockOptions)
        other.__dict__ = {**self.__dict__, "name": checked_name(name)}
        return other

    @property
    def keeps_order(self) -> bool:
        """False if the request can get ahead of earlier ones."""
        return not (self.priority or self.newest or self.keep)

    def _encode(self) -> dict[str, str]:
        options: dict[str, str] = {}
        if self.ttl is not None:
            options["ttl"] = milliseconds("ttl", self.ttl, TTL_MIN_MS)
        if self.renew is not None:
            options["renew"] = "yes" if self.renew else "no"
        elif self.ttl is None and self.owner != "none":
            options["renew"] = "yes"  # without a ttl, a lock lasts until it is released
        if not self.ends_with_client:
            options["owner"] = self._encode_owner()
        if self.note:
            options["note"] = percent_encode(self.note)
            if len(options["note"]) > NOTE_MAX:
                raise Invalid(f"note too long ({len(options['note'])} bytes when percent-encoded, limit {NOTE_MAX})")
        if self.shared:
            options["mode"] = "shared"
        if self.hold is not None:
            options["hold"] = milliseconds("hold", self.hold, 0)
        if self.priority:
            options["priority"] = integer("priority", self.priority, 0, PRIORITY_MAX)
        if self.keep:
            options["keep"] = milliseconds("keep", self.keep, 0, KEEP_MAX_MS)
            options["ticket"] = integer("ticket", self.ticket, 0, 2**63 - 1)
        if self.nested is not None:
            options["nest"] = "yes" if self.nested else "no"
        if self.take == "all":
            options["take"] = "all"
        elif self.take != 1:
            options["take"] = integer("take", self.take, 1, SLOTS_MAX)
        if self.shared and self.take != 1:
            raise Invalid("take cannot be used with shared=True")
        if self.once is not None:
            if isinstance(self.once, bool):
                raise Invalid(f"once must be the number of seconds for which a success counts, not {self.once}")
            if self.hold or self.shared or self.take != 1:
                raise Invalid("once cannot be used with hold, shared or take")
            options["once"] = milliseconds("once", self.once, 1)
        return options

    def _encode_owner(self) -> str:
        if self.owner_pidfd is not None:
            if self.owner not in (None, "connection"):
                raise Invalid("owner and owner_pidfd cannot be used together")
            return "pidfd"
        if self.owner == "none":
            if self.renew:
                raise Invalid("renew=True cannot be used with owner='none', because the lock would never expire")
            return "none"
        if not isinstance(self.owner, int) or self.owner < 1:
            raise Invalid(f"owner must be 'connection', 'none' or a process ID, not {self.owner!r}")
        return f"pid:{self.owner}"


ARGUMENTS = frozenset(LockOptions.__annotations__)


def _new_options(name: str, **options: Any) -> LockOptions:
    for argument in options.keys() - ARGUMENTS:
        import difflib  # slow to import

        similar = [f"did you mean {match!r}?" for match in difflib.get_close_matches(argument, ARGUMENTS, 1)]
        hints = [FOREIGN_ARGUMENTS[argument]] if argument in FOREIGN_ARGUMENTS else similar
        raise TypeError("; ".join([f"lock() got an unexpected keyword argument {argument!r}", *hints]))
    return LockOptions(name, **options)


_recent_options = functools.lru_cache(maxsize=256, typed=True)(_new_options)


def lock_options(name: str, options: Mapping[str, Any]) -> LockOptions:
    """Check and encode the arguments of `lock()`, unless a recent call differed only in its name."""
    if "on_lost" not in options and "on_expiring" not in options:  # the cache would keep their objects alive
        try:
            return _recent_options("template", **options).with_name(name)
        except TypeError:
            pass  # possibly about hashing an argument, which would not help the caller
    return _new_options(name, **options)
