# SPDX-License-Identifier: MIT
"""node.md's advice for web servers, with a client that leaves while its request waits for the lock."""

import socket

from url_case import OTHER_HOST

from bad_days import BadDayCase

PORT = 8080
SERVER = """
const { acquire, lock } = require("redmutex");
require("http").createServer(async (request, response) => {
    response.once("close", () => console.log("left"));
    %s
    console.log("served");
}).listen(%d, "127.0.0.1", () => console.log("listening"));
"""
HANDLER = "await lock('a', () => response.end());"
MIDDLEWARE = "const held = await acquire('a'); response.once('close', () => held.release()); response.end();"


class ClientThatLeaves(BadDayCase):
    client = "node"

    def serve(self, code: str) -> None:
        holder = self.holder(OTHER_HOST)
        holder.lock("a")
        server = self.start("node", "-e", SERVER % (code, PORT))
        server.expect("listening")
        with socket.create_connection(("127.0.0.1", PORT)) as browser:
            browser.sendall(b"GET / HTTP/1.0\r\n\r\n")
            self.await_waiter("a")
        server.expect("left")
        holder.release()
        server.expect("served")

    def test_lock_in_the_handler_is_released(self) -> None:
        self.serve(HANDLER)
        self.assertFalse(self.is_held("a"))

    def test_lock_in_a_middleware_stays(self) -> None:
        self.serve(MIDDLEWARE)
        self.command("run", "-w", "1", "a", "--", "true", status=1)
