# SPDX-License-Identifier: MIT
"""A client of the protocol."""

import os
import socket


def members(words):
    return dict(word.split("=", 1) for word in words if "=" in word)


class Peer:
    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(os.environ["REDMUTEX_SOCKET"])
        self.stream = self.socket.makefile("rw")
        self.items = []

    def ask(self, request):
        """Return the words of the reply, without its tag. Its items are left in `items`."""
        print(request, file=self.stream, flush=True)
        self.items = []
        while True:
            words = self.stream.readline().split()
            if words[0].startswith("@"):
                del words[0]
            if words[0] in ("OK", "ERR"):
                return words
            if words[0] == "ITEM":
                self.items.append(members(words))
