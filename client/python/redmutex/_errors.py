# SPDX-License-Identifier: MIT
"""The errors: a class for each code of the protocol, and a few that no daemon sends.

The classes are the table: `code` is the protocol's word, `exit_status` the status with which
redmutex(1) exits for it, and the first line of the docstring the sentence for people.
"""

from __future__ import annotations

from typing import ClassVar


class Error(Exception):
    """Something went wrong; the base of all errors of this package.

    `str(error)` says what happened, in the daemon's own words where it sent any.
    """

    code: ClassVar[str] = "error"
    exit_status: ClassVar[int] = 70

    def __init_subclass__(cls, code: str = "", exit_status: int = 0) -> None:
        cls.code = code or cls.code
        cls.exit_status = exit_status or cls.exit_status

    def __init__(self, text: str = "") -> None:
        sentence = (type(self).__doc__ or "").split("\n", 1)[0].rstrip(".")
        super().__init__(text or sentence)


class ProtocolError(Error):
    """The daemon refused a request; the base of the classes that stand for its codes."""


class AlreadyLocked(ProtocolError, code="already_locked", exit_status=1):
    """Somebody else holds the lock, and the wait is over."""


class Deadlock(AlreadyLocked, exit_status=64):
    """This thread or task holds the lock itself, and would wait for ever."""


class UnlockFail(ProtocolError, RuntimeError, code="unlock_fail", exit_status=1):
    """That lock is not held (any more)."""


class UnknownMutex(ProtocolError, code="unknown_mutex", exit_status=64):
    """No section of the daemon's configuration covers the name."""


class Denied(ProtocolError, code="denied", exit_status=77):
    """This user may not do that, or not use the daemon's socket."""


class Unavailable(ProtocolError, code="unavailable", exit_status=69):
    """The store did not answer in time, or said that it can't serve."""


class Limit(ProtocolError, code="limit", exit_status=75):
    """A limit of the daemon's configuration is reached."""


class Cancelled(ProtocolError, code="cancelled", exit_status=75):
    """The request was given up, or the process that was to own the lock has ended."""


class ShuttingDown(ProtocolError, code="shutting_down", exit_status=75):
    """The daemon is stopping."""


class Syntax(ProtocolError, code="syntax", exit_status=64):
    """The daemon did not understand the request."""


class UnknownCommand(ProtocolError, code="unknown_command", exit_status=70):
    """The daemon is older than this package."""


class LineTooLong(ProtocolError, code="line_too_long", exit_status=70):
    """The request does not fit into a line."""


class Unsupported(ProtocolError, code="unsupported", exit_status=70):
    """The daemon speaks another version of the protocol, or that mutex does not support the request."""


class Internal(ProtocolError, code="internal", exit_status=70):
    """The daemon failed, or what it sent makes no sense."""


class Superseded(ProtocolError, code="superseded", exit_status=1):
    """A newer request has taken the place of this one in the queue."""


class Forked(Error, code="forked", exit_status=70):
    """The lock belongs to the parent process."""


class ConnectFailed(Error, code="connect", exit_status=69):
    """No connection to the daemon could be made."""


class Closed(Error, code="closed", exit_status=69):
    """The connection to the daemon was lost, or is closed."""


class TimedOut(Error, TimeoutError, code="timed_out", exit_status=69):
    """The daemon did not answer in time."""


class Invalid(Error, ValueError, code="invalid", exit_status=64):
    """An argument is malformed."""


class LockLost(UnlockFail, exit_status=76):
    """A lock was lost while it was held.

    `reason` is the protocol's word for the cause (`expired`, `replaced`, `released`, `unavailable`,
    `broken`, `shutdown`), or `disconnected` if it ended with the connection.
    """

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(f"{name}: the lock was lost: {reason}")
        self.name = name
        self.reason = reason

    def __reduce__(self) -> "tuple[type[LockLost], tuple[str, str]]":
        return (LockLost, (self.name, self.reason))


BY_CODE: dict[str, type[ProtocolError]] = {cls.code: cls for cls in ProtocolError.__subclasses__()}


def from_code(code: str, text: str) -> ProtocolError:
    """The error for an `ERR` line; a code that is not known is treated as `internal`."""
    return BY_CODE.get(code, Internal)(text)
