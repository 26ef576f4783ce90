# SPDX-License-Identifier: MIT
"""Pre-forked workers, as in Celery, running tasks that must not overlap.

The parent holds the lock `leader` throughout, so a second copy of this program waits as a standby. The
children inherit the client, open their own connections, and take a lock for each task. Nothing that they
do affects the parent's lock.
"""

import multiprocessing
import sys

import redmutex


@redmutex.lock("report", wait=60, note="writing the report")
def write_report(number):
    """Only one worker at a time runs this function, across all hosts."""
    return f"report {number} written"


def skip_if_running(name):
    """A task that is skipped while another worker runs it."""
    try:
        with redmutex.lock(f"order-{name}", wait=0) as lock:
            return f"{name} done (fence {lock.fence})"
    except redmutex.AlreadyLocked:
        return f"{name} is already running"
    except redmutex.Limit:
        # This host is drained, and nobody is running the task. In Celery, call retry().
        return f"{name} must be queued again"


def lead():
    """A loss must end this block. After a crash of Redis, no standby takes over before that."""
    with redmutex.lock("leader") as leader:
        with multiprocessing.get_context("fork").Pool(3) as workers:
            for line in workers.map(write_report, range(6)):
                print(line)
            leader.check()  # before each further step; raises LockLost if the lock is lost
            for line in workers.map(skip_if_running, ["a", "b", "c"]):
                print(line)
            workers.close()
            workers.join()
        leader.check()
        print("still the leader")


def main():
    try:
        lead()
    except redmutex.LockLost as error:
        print(error, file=sys.stderr)
        return 76
    return 0


if __name__ == "__main__":
    sys.exit(main())
