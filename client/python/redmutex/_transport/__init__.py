# SPDX-License-Identifier: MIT
"""What a connection needs from the system: a stream of bytes to a daemon."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Callable, List, Optional, Tuple

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

READ_SIZE = 65536
RETRY = 0.01  # seconds between two attempts to use a full socket

#: Input that is not handled yet. As in the result of recvmsg(), each entry has the bytes and then ancillary data.
Input = List[Tuple[Any, ...]]


class Output(bytearray):
    """Requests to send. The session gets a new buffer when all of this one is sent."""

    is_urgent = False  #: a delay would keep others from a lock, or let a lease expire

    def __init__(self) -> None:
        self.sent: list[int] = []  # how many bytes each system call has sent


class Login:
    """The wait for a URL daemon's first login, which can take minutes. Any other thread or task can end it."""

    is_abandoned = False
    wake: Optional[Callable[[], object]] = None  #: set by the waiter before it checks `is_abandoned`

    def abandon(self) -> None:
        self.is_abandoned = True
        if (wake := self.wake) is not None:
            wake()


class Transport(ABC):
    """Only `wait_for_input()` blocks. The connection serializes all other calls.

    A signal handler can raise an exception at any point. So `send()` and `receive()` record their progress in the
    caller's buffer.
    """

    @abstractmethod
    def send(self, out: Output, descriptor: Optional[int]) -> None:
        """Send the rest of `out`, or raise BlockingIOError or ConnectionError."""

    @abstractmethod
    def receive(self, received: Input) -> int:
        """Read once. Return the number of bytes: 0 at the end of the stream, and -1 if nothing has arrived."""

    @abstractmethod
    def may_have_input(self) -> bool:
        """A check that is cheaper than a read that finds nothing."""

    @abstractmethod
    def wait_for_input(self, timeout: float) -> None:
        """If several threads wait, the input may wake only one of them."""

    @abstractmethod
    def add_reader(self, loop: AbstractEventLoop, callback: Callable[[], object]) -> None:
        """Have the loop call the function whenever there is input."""

    @abstractmethod
    def remove_reader(self, loop: AbstractEventLoop) -> None:
        """Undo add_reader()."""

    @abstractmethod
    def hang_up(self) -> None:
        """End the stream, and wake the thread that waits for input."""

    def close(self) -> None:
        """Free this process's end of the stream. In a forked child, the daemon does not notice."""

    # ---- descriptors, which only a socket can carry

    def take_proof(self, received: Input) -> bool:
        """Keep a proof of life that came with the input, and return whether there was one. It outlasts close()."""
        return False

    def close_proof(self) -> None:
        """End the locks that a restarted daemon has kept for this stream."""

    def open_pidfd(self, pid: int) -> Optional[int]:
        """Return a new descriptor that names the process to the daemon, or None if its pid does that."""
        return None

    def is_ready_for(self, descriptor: int) -> bool:
        """Whether the next send() will accept at least one byte, and with it the descriptor."""
        return True
