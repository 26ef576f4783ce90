# SPDX-License-Identifier: MIT
"""Workers that are forked in advance, as in Celery, and tasks that must not overlap.

The parent holds the lock `leader` all the time, so a second copy of this program only stands by. The
children inherit the client, open their own connections, and acquire a lock for each task. The parent's
lock does not depend on what they do, or how they end.
"""

import multiprocessing
import sys

import redmutex


@redmutex.lock("report", wait=60, note="writes the report")
def write_report(number):
    """Only one worker at a time runs this function, on all hosts together."""
    return f"report {number} by one worker at a time"


def once_an_hour(name):
    """A task that is skipped if another worker does it."""
    try:
        with redmutex.lock(f"order-{name}", wait=0) as lock:
            return f"{name} under fence {lock.fence}"
    except redmutex.AlreadyLocked:
        return f"{name} is done by somebody else"


def main():
    with redmutex.lock("leader") as leader:
        with multiprocessing.get_context("fork").Pool(3) as workers:
            for line in workers.map(write_report, range(6)):
                print(line)
            for line in workers.map(once_an_hour, ["a", "b", "c"]):
                print(line)
            workers.close()
            workers.join()
        leader.check()  # raises LockLost if the lock is gone
        print("still the leader")
    return 0


if __name__ == "__main__":
    sys.exit(main())
