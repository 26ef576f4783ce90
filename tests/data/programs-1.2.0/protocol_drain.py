# SPDX-License-Identifier: MIT
"""PROTOCOL.md: DRAIN, and a waiter that it holds back."""

import os
import socket
import time


class Connection:
    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(os.environ["REDMUTEX_SOCKET"])
        self.stream = self.socket.makefile("rw")

    def send(self, request):
        print(request, file=self.stream, flush=True)

    def reply(self):
        """Return the words of the next reply."""
        while True:
            words = self.stream.readline().split()
            if words[0] in ("OK", "ERR"):
                return words

    def ask(self, request):
        self.send(request)
        return self.reply()

    def members(self, request):
        return dict(word.split("=", 1) for word in self.ask(request) if "=" in word)


os.system("sh start-redis 6379")
admin, waiter = Connection(), Connection()
print(admin.members("DRAIN status")["drained"])
print(admin.ask("ACQUIRE freeze owner=none wait=30000")[0], admin.ask("DRAIN start ttl=600000")[0])
while any(admin.members("DRAIN status")[count] != "0" for count in ("locks", "pending")):
    time.sleep(0.05)
status = admin.members("DRAIN status")
print(500000 < int(status["drained"]) <= 600000, status["detached"], status["enclosing"], status["resume"])

waiter.send("ACQUIRE nightly wait=forever")
while admin.members("INFO nightly").get("waiters") != "1":
    time.sleep(0.05)
os.system("machine upgrade")
print(admin.ask("EXISTS nightly"), admin.ask("DRAIN stop")[0], waiter.reply()[0])
