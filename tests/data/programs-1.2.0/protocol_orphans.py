# SPDX-License-Identifier: MIT
"""PROTOCOL.md: a connection without a proof keeps its locks through a crash, and can release or resume them."""

import os
import socket
import subprocess


def connect():
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(os.environ["REDMUTEX_SOCKET"])
    return connection.makefile("rw")


def ask(stream, request):
    print(request, file=stream, flush=True)
    return stream.readline().split()


plain, resuming = connect(), connect()
print("resume=yes" in ask(resuming, "HELLO resume=yes proof=no"))
tokens = {"plain": ask(plain, "ACQUIRE plain")[1], "resumed": ask(resuming, "ACQUIRE resumed renew=yes")[1]}
os.system("machine upgrade && machine crash && machine start")

again = connect()
print([ask(again, f"ACQUIRE {name}")[:2] for name in tokens])
print(ask(again, f"RELEASE plain {tokens['plain']}"), ask(again, "EXISTS plain"))
print(ask(again, "HELLO resume=yes proof=no")[0], ask(again, f"RESUME resumed {tokens['resumed']}")[0])
again.close()
print("the new connection has owned it:", ask(connect(), "ACQUIRE resumed wait=30000 owner=none")[0])

job = connect()
token = ask(job, "ACQUIRE job job=yes renew=yes")[1]
stop = subprocess.Popen(["machine", "stop"])
event = job.readline().split()
print(event[:3], event[3] == token, event[4], 0 < int(event[5].removeprefix("ttl=")) <= 5000)
print(ask(job, f"RELEASE job {token}"), stop.wait())
