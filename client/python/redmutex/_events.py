# SPDX-License-Identifier: MIT
"""Listeners, with which an application counts and times its locks."""

# No postponed annotations here: NamedTuple would compile them, which slows down the import.
import contextlib
from typing import Callable, Literal, NamedTuple, Optional, TypeVar

from ._log import logger
from ._options import is_async


class Event(NamedTuple):
    """What a listener receives. Times are in seconds. Later releases may add fields.

    Each attempt to acquire a lock ends in "acquired", "busy" or "failed". Each lock ends in "released" or "lost",
    except a lock with `owner="none"` that expires or that another client releases.
    """

    type: Literal["acquired", "busy", "failed", "released", "lost"]
    name: str
    waited: float
    held: Optional[float] = None  #: for "released" and "lost"
    reason: Optional[str] = None  #: for "lost", as in `LockLost`
    error: Optional[BaseException] = None  #: for "busy", "failed" and "lost"

    @property
    def failed(self) -> bool:
        """For "released" and "lost": whether the lock's block had raised an exception other than a clean exit."""
        return isinstance(self, FailedEvent)


class FailedEvent(Event):
    """A field would make the tuple longer, and break the programs that unpack it."""

    __slots__ = ()


Listener = Callable[[Event], object]
L = TypeVar("L", bound=Listener)

listeners: list[Listener] = []


def add_listener(listener: L) -> L:
    """Call the function with each `Event` of all clients in this process. This also works as a decorator.

    The function may be called in any thread, and should not block. Its exceptions are logged.

    This listener counts the events for Prometheus. Start the server with PROMETHEUS_MULTIPROC_DIR set to an empty
    directory, where the workers keep their counts:

        import redmutex
        from prometheus_client import CollectorRegistry, Counter, Histogram, generate_latest, multiprocess

        events = Counter("lock_events", "Lock events", ["type"])
        waits = Histogram("lock_wait_seconds", "Time waited for a lock")
        holds = Histogram("lock_hold_seconds", "Time a lock was held")

        @redmutex.add_listener
        def count(event):
            events.labels(event.type).inc()
            if event.held is None:
                waits.observe(event.waited)
            else:
                holds.observe(event.held)

        def metrics():  # the body of /metrics, summed over all worker processes
            registry = CollectorRegistry()
            multiprocess.MultiProcessCollector(registry)
            return generate_latest(registry)
    """
    if not callable(listener) or is_async(listener):
        raise TypeError(f"a listener must be a function that is not async, not {listener!r}")
    if listener not in listeners:
        listeners.append(listener)
    return listener


def remove_listener(listener: Listener) -> None:
    """Stop calling the function, if it is a listener."""
    with contextlib.suppress(ValueError):
        listeners.remove(listener)


def emit(event: Event) -> None:
    """Called without a connection's mutex, so that a listener may use the client."""
    for listener in [*listeners]:
        try:
            listener(event)
        except Exception:
            logger().exception("a listener failed on the event %r of lock %r", event.type, event.name)
