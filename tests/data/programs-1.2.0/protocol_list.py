# SPDX-License-Identifier: MIT
"""PROTOCOL.md: LIST's options among many marks, which outlast an upgrade and a crash; DAEMON's shared_history."""

import os
import socket
import subprocess
import time

N_MARKS = 150
SECTION = """
[mutex redis-*]
url = redis://127.0.0.1
key = red_mutex_lock:{name}
announce = yes
shared_history = yes
command_timeout_ms = 20000
"""


def connect(path=os.environ["REDMUTEX_SOCKET"]):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(path)
    return connection.makefile("rw")


def ask(stream, request):
    """Return the words of the reply, and the names of its items."""
    print(request, file=stream, flush=True)
    names = set()
    while (words := stream.readline().split())[0] not in ("OK", "ERR"):
        if words[0] == "ITEM" and "family=yes" not in words:
            names.add(words[1])
    return words, names


def wait_for(name, waiter, member):
    print(f"ACQUIRE {name} wait=forever", file=waiter, flush=True)
    while member not in ask(service, f"INFO {name}")[0]:
        time.sleep(0.02)


def count_marks(request):
    words, names = ask(service, f"{request} cooldowns=count")
    omitted = int(dict(word.split("=") for word in words[2:])["omitted"])
    print(request, len(names) + omitted, omitted > 0)


with open("service.ini", "a") as file:
    file.write(SECTION)
os.system("sh start-redis 6379 && machine stop && machine start")
service = connect()
for name in [f"{store}-{n}" for store in ("local", "redis") for n in range(N_MARKS)]:
    token = ask(service, f"ACQUIRE {name} once=600000 wait=forever")[0][1]
    ask(service, f"RELEASE {name} {token} done=yes")
os.system("machine upgrade")
for request in ("LIST local-*", "LIST redis-*", "LIST redis-* hosts=all"):
    count_marks(request)

answer = subprocess.check_output(["redmutex", "url-socket"], input="redis://127.0.0.1", text=True)
here, elsewhere = connect(), connect(answer.splitlines()[-1].removeprefix("socket "))
wait_for("local-149", here, "waiters=1")
wait_for("redis-149", elsewhere, "waiters_elsewhere=1")
for hosts in ("this", "all"):
    print(hosts, sorted(ask(service, f"LIST * hosts={hosts} only=contended")[1]))
print("shared_history" in ask(service, "DAEMON status")[1])

os.system("machine crash && machine start")
service = connect()
print({ask(service, f"ACQUIRE local-{n} once=600000")[0][1] for n in range(N_MARKS)})
