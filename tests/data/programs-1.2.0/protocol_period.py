# SPDX-License-Identifier: MIT
"""PROTOCOL.md: the three requests of a safe client, and period=."""

import os
import socket

PERIOD = 17986860000086400
NEXT_PERIOD = 17987724000086400


def connect(path):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(path)
    return connection.makefile("rw")


def ask(stream, request):
    """Return the words of the reply."""
    print(request, file=stream, flush=True)
    while (words := stream.readline().split())[0] == "EVENT":
        pass
    return words


def attempt(stream, name, option):
    return ask(stream, f"ACQUIRE {name} once=600000 {option}".strip())[1]


service = connect(os.environ["REDMUTEX_SOCKET"])
backup = ask(service, "ACQUIRE backup wait=60000 renew=yes")[1]
early = attempt(service, "early", f"period={PERIOD}")
print(ask(service, f"RELEASE early {early} done=yes")[0])
late = attempt(service, "late", f"period={PERIOD}")
os.system("machine upgrade")
print(any(word.startswith("ttl=") for word in ask(service, f"INFO backup {backup}")))
print(ask(service, f"RELEASE backup {backup}")[0], ask(service, f"RELEASE backup {backup}")[:2])
print(ask(service, f"RELEASE late {late} done=yes")[0])

for name in ("early", "late"):
    print(name, [attempt(service, name, option) for option in (f"period={PERIOD}", f"period={NEXT_PERIOD}", "")])
