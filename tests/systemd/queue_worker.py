# SPDX-License-Identifier: MIT
"""A worker for an endless queue of numbered tasks, each under its own lock. SIGTERM stops it after the current task.

It appends `NUMBER began HOST` and `NUMBER finished HOST` to /srv/shared/tasks.
"""

import signal
import socket
import threading
import time
from pathlib import Path

import redmutex

LOG = Path("/srv/shared/tasks")


def next_task() -> int:
    return LOG.read_text("utf-8").count("finished")


def record(task: int, event: str) -> None:
    with LOG.open("a", encoding="utf-8") as log:
        print(task, event, socket.gethostname(), file=log)


def main() -> None:
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    LOG.touch()
    while not stopping.is_set():
        task = next_task()
        try:
            with redmutex.lock(f"task-{task}", wait=0):
                if task == next_task():
                    record(task, "began")
                    time.sleep(0.2)
                    record(task, "finished")
        except (redmutex.AlreadyLocked, redmutex.Limit):
            time.sleep(0.1)  # the task stays in the queue


main()
