# SPDX-License-Identifier: MIT
"""The transport for memory://. The broker at its other end speaks the protocol, so the whole client runs as usual."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
from collections import deque
from typing import TYPE_CHECKING, Callable, Optional

from .._log import warn_later
from .._process import IMPORTER_PID, ProcessState
from .._threads import Bell
from .._transport import Input, Output, Transport
from .broker import Broker
from .peer import Peer
from .settings import UrlSettings

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

SLEEP_MAX = 0.5  # on Windows, Ctrl-C does not end the wait for a threading.Lock
PF_FORKNOEXEC = 0x40  # in the flags of proc_pid_stat(5)

brokers: dict[ProcessState, Broker] = {}


class MemoryTransport(Transport):
    def __init__(self, broker: Broker, settings: UrlSettings) -> None:
        self._peer = Peer(broker, settings, self._on_reply)
        self._replies: deque[bytes] = deque()
        self._has_news = False  # since the last wait, even if another thread has read them
        self._wake: Optional[Callable[[], object]] = None

    def _on_reply(self, line: bytes) -> None:
        self._replies.append(line)
        self._has_news = True
        if wake := self._wake:
            with contextlib.suppress(RuntimeError):  # the event loop is closed
                wake()

    def send(self, out: Output, descriptor: Optional[int]) -> None:
        for line in out[sum(out.sent) :].splitlines(keepends=True):
            out.sent.append(len(line))
            self._peer.receive(line.decode("ascii"))

    def receive(self, received: Input) -> int:
        size = 0
        while self._replies and self._replies[0]:
            size += len(self._replies[0])
            received.append((self._replies.popleft(), ()))
        return 0 if self._replies and not self._replies[0] else size or -1

    def may_have_input(self) -> bool:
        return bool(self._replies)

    def wait_for_input(self, timeout: float) -> None:
        bell = Bell()
        self._wake = bell.ring
        if not self._has_news:
            bell.wait(min(timeout, SLEEP_MAX))
        self._has_news = False

    def add_reader(self, loop: AbstractEventLoop, callback: Callable[[], object]) -> None:
        self._wake = functools.partial(loop.call_soon_threadsafe, callback)
        self._wake()

    def remove_reader(self, loop: AbstractEventLoop) -> None:
        self._wake = None

    def hang_up(self) -> None:
        self._peer.close()


def is_worker() -> bool:
    """Whether this process was forked, or was started by `multiprocessing`."""
    multiprocessing = sys.modules.get("multiprocessing")
    if os.getpid() != IMPORTER_PID or (multiprocessing and multiprocessing.parent_process()):
        return True
    if sys.platform == "linux":  # gunicorn forks before it imports the application
        with contextlib.suppress(OSError), open("/proc/self/stat", "rb") as stat:
            return bool(int(stat.read().rpartition(b")")[2].split()[6]) & PF_FORKNOEXEC)
    return False


def connect(process: ProcessState, url: str) -> MemoryTransport:
    """All URLs share the process's broker."""
    settings = UrlSettings(url)
    new = Broker()
    broker = brokers.setdefault(process, new)
    if broker is new and is_worker():
        warn_later("memory:// locks are not shared between processes, so this worker has its own")
    return MemoryTransport(broker, settings)
