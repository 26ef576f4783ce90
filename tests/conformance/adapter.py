#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The adapter for the Python package, which runs the commands of transcripts: see README.md in this directory."""

import contextlib
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "client", "python"))

import redmutex  # noqa: E402

locks = {}
client = redmutex.Client(reconnect=0)


def say(text):
    # on_lost runs in a daemon thread. Python would abort if that held the lock of sys.stdout at the exit.
    os.write(sys.stdout.fileno(), f"{text}\n".encode())


def on_lost(lock):
    say(f"lost {lock.name} {lock.token} {lock.lost.reason}")


def seconds(text):
    return None if text in (None, "forever") else int(text) / 1000


def flag(text):
    return None if text is None else text == "yes"


def features():
    return "ok proof once no-resume"


def reconnect():
    global client
    client = redmutex.Client(reconnect=60)
    return "ok"


def inside(name, token):
    os.environ["REDMUTEX_HELD"] = f"{os.environ.get('REDMUTEX_HELD', '')} {token}:{name}".strip()
    return "ok"


def acquire(
    name,
    wait="0",
    ttl=None,
    hold=None,
    renew=None,
    note=None,
    mode=None,
    take="1",
    priority="0",
    newest="no",
    nest=None,
):
    lock = client.acquire(
        name,
        wait=seconds(wait),
        ttl=seconds(ttl),
        hold=seconds(hold),
        renew=flag(renew),
        note=note,
        shared=mode == "shared",
        take=take if take == "all" else int(take),
        priority=int(priority),
        newest=flag(newest),
        nested=flag(nest),
        on_lost=on_lost,
    )
    locks[lock.token] = lock
    slots = f" slots={','.join(map(str, lock.slots))}" if lock.slots else ""
    return f"ok {lock.token} fence={lock.fence or 0}{slots}"


def once(name, time, wait="0", fail="no"):
    with contextlib.suppress(ArithmeticError), client.lock(name, once=seconds(time), wait=seconds(wait)):
        if flag(fail):
            raise ArithmeticError
    return "ok"


def release(name, token):
    if token in locks:
        locks.pop(token).release()
    else:
        client.release(name, token)
    return "ok"


def extend(name, token, ttl=None):
    return f"ok ttl={int(client.extend(name, token, seconds(ttl)) * 1000)}"


def exists(name):
    return "ok true" if client.exists(name) else "ok false"


def wait(name, wait="0"):
    return "ok" if client.wait(name, seconds(wait)) else "err already_locked"


def holder(name):
    return f"ok {client.info(name).holder}"


def list_():
    return f"ok {len(client.list())}"


def check(token):
    locks[token].check()
    return "ok"


def ping():
    client.ping()
    return "ok"


FUNCTIONS = (features, reconnect, inside, acquire, once, release, extend, exists, wait, holder, list_, check, ping)
COMMANDS = {function.__name__.rstrip("_"): function for function in FUNCTIONS}

for line in sys.stdin:
    words = line.split()
    plain = [word for word in words[1:] if "=" not in word or len(word) == 44]
    named = dict(word.split("=", 1) for word in words[1:] if word not in plain)
    try:
        say(COMMANDS[words[0]](*plain, **named))
    except redmutex.LockLost as error:
        say(f"err {error.code} reason={error.reason}")
    except redmutex.Error as error:
        say(f"err {error.code}")
