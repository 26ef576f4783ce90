# SPDX-License-Identifier: MIT
"""The exceptions: one for each error code of the protocol, and a few that the client raises itself.

The first line of each docstring is the exception's default message.
"""

from __future__ import annotations

from typing import Any, ClassVar, Optional


class Error(Exception):
    """Base class of all exceptions in this package.

    `code` is the protocol's error code, and `exit_status` is the status that redmutex(1) exits with for the same error.
    """

    __module__ = "redmutex"
    code: str = "error"
    exit_status: ClassVar[int] = 70

    def __init_subclass__(cls, code: str = "", exit_status: Optional[int] = None) -> None:
        if cls.__module__ == __name__:
            cls.__module__ = "redmutex"  # for tracebacks
        cls.code = code or cls.code
        cls.exit_status = cls.exit_status if exit_status is None else exit_status

    def __init__(self, text: str = "") -> None:
        super().__init__(text or (type(self).__doc__ or "").split("\n", 1)[0].rstrip("."))


class ProtocolError(Error):
    """The daemon refused the request.

    Each error code of the protocol has a subclass.
    """


class AlreadyLocked(ProtocolError, code="already_locked", exit_status=1):
    """The lock is held and did not become free in time."""


class Deadlock(AlreadyLocked, exit_status=64):
    """The lock is already held by the caller or a parent command, so waiting would deadlock."""


class AlreadyDone(ProtocolError, code="already_done", exit_status=0):
    """The work is already done.

    Only a lock with `once` raises this. `name` is that lock's name.
    """

    name = ""


class UnlockFail(ProtocolError, RuntimeError, code="unlock_fail", exit_status=1):
    """The lock is not held."""


class UnknownMutex(ProtocolError, code="unknown_mutex", exit_status=64):
    """The name does not match any section of the daemon's configuration."""


class Denied(ProtocolError, code="denied", exit_status=77):
    """Permission denied."""


class Unavailable(ProtocolError, code="unavailable", exit_status=69):
    """The store is unreachable, or refused the command."""


class Limit(ProtocolError, code="limit", exit_status=75):
    """A limit in the daemon's configuration was reached, or this host is drained.

    On a drained host, a call waits until the drain ends. It raises this if its `wait` ends first, and so does
    `acquire(blocking=False)`. Nobody else may be doing the work, so put the task back into its queue.
    """


class Cancelled(ProtocolError, code="cancelled", exit_status=75):
    """The request was cancelled, or the lock's intended owner exited."""


class ShuttingDown(ProtocolError, code="shutting_down", exit_status=75):
    """The daemon is shutting down."""


class Syntax(ProtocolError, code="syntax", exit_status=64):
    """The daemon rejected the request as malformed."""


class UnknownCommand(ProtocolError, code="unknown_command", exit_status=70):
    """The daemon is too old for this request."""


class LineTooLong(ProtocolError, code="line_too_long", exit_status=70):
    """The request is too long."""


class Unsupported(ProtocolError, code="unsupported", exit_status=70):
    """The daemon or this lock's configuration does not support the request."""


class Internal(ProtocolError, code="internal", exit_status=70):
    """The daemon reported an internal error, or sent an invalid reply."""


class Superseded(ProtocolError, code="superseded", exit_status=1):
    """A newer request replaced this one in the queue."""


class Forked(Error, code="forked", exit_status=70):
    """The lock belongs to the parent process."""


class ConnectFailed(Error, code="connect", exit_status=69):
    """Cannot connect to the daemon.

    With a URL, the first login to Redis may have failed, as with a wrong password. The exception is then also an
    `Unavailable`, and its cause is logged once.
    """


class LoginFailed(ConnectFailed, Unavailable):
    """The first login with a URL failed."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore_login_failed, self.args, self.__dict__


def _restore_login_failed(*args: Any) -> LoginFailed:
    return LoginFailed(*args)


# Programs know this error as ConnectFailed, and may compare its name.
LoginFailed.__name__ = ConnectFailed.__name__
LoginFailed.__qualname__ = ConnectFailed.__qualname__


class Closed(Error, code="closed", exit_status=69):
    """The connection to the daemon is closed.

    A finalizer also gets this if it wants a new lock while Python exits.
    """


class TimedOut(Error, TimeoutError, code="timed_out", exit_status=69):
    """The daemon did not reply in time."""


class Invalid(Error, ValueError, code="invalid", exit_status=64):
    """Invalid argument."""


class LockLost(UnlockFail, exit_status=76):
    """A lock was lost while it was held.

    `name` is the lock's name. `reason` is "expired", "replaced", "released", "unavailable", "broken", "shutdown",
    "disconnected" or "unknown". `detail` is what the daemon saw, such as the store's error, or is empty.
    """

    def __init__(self, name: str, reason: str, detail: str = "") -> None:
        cause = detail or LOSS_CAUSES.get(reason)
        super().__init__(f"lock {name!r} was lost: {reason}" + (f" ({cause})" if cause else ""))
        self.name = name
        self.reason = reason
        self.detail = detail

    def __reduce__(self) -> tuple[Any, ...]:
        return LockLost, (self.name, self.reason), {"args": self.args, "detail": self.detail}


LOSS_CAUSES = {
    "expired": "its lease expired",
    "replaced": "its key in the store was deleted or overwritten",
    "released": "another client released it",
    "unavailable": "the store was unreachable until the lease expired",
    "broken": "an administrator removed it",
    "shutdown": "the daemon was stopped",
    "disconnected": "the connection to the daemon closed",
}

BY_CODE: dict[str, type[ProtocolError]] = {cls.code: cls for cls in ProtocolError.__subclasses__()}
BY_CODE["deadlock"] = Deadlock


def from_code(code: str, text: str) -> ProtocolError:
    """Return the exception for an ERR reply. An unknown code counts as `internal`."""
    error = BY_CODE.get(code, Internal)(text)
    if code in BY_CODE:
        error.code = code  # a Deadlock that the client detects itself has the code `already_locked`
    return error
