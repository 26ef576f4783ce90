# SPDX-License-Identifier: MIT
"""The jobs of bench/forgetting under redis-py's locks. Usage: forgetting.py SOCKET NAME..."""

import contextlib
import os
import sys
import threading
import time

import redis

LEASE_S = 10
POLL_S = 0.1
STOP_S = 0.2


def report(event: str, name: str) -> None:
    os.write(1, f"{event} {name} {time.time()}\n".encode())


def run_job(name: str) -> None:
    lock = redis.Redis(unix_socket_path=sys.argv[1]).lock(name, timeout=LEASE_S, sleep=POLL_S)
    report("asks", name)
    while True:
        with contextlib.suppress(redis.ConnectionError):
            lock.acquire()
            break
        time.sleep(POLL_S)
    report("began", name)
    with contextlib.suppress(redis.RedisError):
        while True:
            time.sleep(LEASE_S / 3)
            lock.reacquire()
    report("told", name)
    time.sleep(STOP_S)
    report("ended", name)


for job_name in sys.argv[2:]:
    threading.Thread(target=run_job, args=(job_name,)).start()
