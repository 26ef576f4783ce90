# SPDX-License-Identifier: MIT
"""Host names. tests/machines/single.sh runs this with the static binary, too, whose resolver is not the system's."""

import os
import socket
from pathlib import Path

from url_case import PORT, UrlCase, world

from mocks import NameServer, Proxy, configure_resolver

HERE = ["127.0.0.1"]
SHORT_TIMEOUT = "connect_timeout_ms = 1000"
LONG_NAME = ".".join(["x" * 60] * 4)


class Names(UrlCase):
    def test_search_domain_completes_a_name_with_a_dot(self) -> None:
        configure_resolver(NameServer({"redis.prod.corp.test": HERE}).line, "search corp.test")
        self.command("ping", url=f"redis://redis.prod:{PORT}")

    def test_search_domain_that_answers_empty_is_passed_even_without_getent(self) -> None:
        server = NameServer({"cache.test.signed.test": [], "cache.test": HERE})
        configure_resolver(server.line, "search signed.test", "options ndots:5")
        hide = ["unshare", "--mount", "sh", "-c", f'mount --bind {os.devnull} /usr/bin/getent; exec "$@"', "-"]
        self.command("ping", url=f"redis://cache.test:{PORT}", before=hide)

    def test_first_name_server_decides_although_the_second_is_faster(self) -> None:
        configure_resolver(NameServer({"cache.test": HERE}, delay_s=0.1).line, NameServer({}, "127.0.0.54").line)
        self.command("ping", url=f"redis://cache.test:{PORT}")


class Failures(UrlCase):
    def failure(self, url: str, settings: str = "") -> str:
        daemon = world.Daemon(f"[mutex *]\nurl = {url}\nkey = {{name}}\n{settings}\n")
        return self.command("-s", daemon.path, "run", "-n", "a", "--", "true", status=69).stderr

    def test_address_without_a_route_does_not_hide_the_reason(self) -> None:
        configure_resolver(NameServer({"cache.test": ["2001:db8::1", *HERE]}).line)
        self.assertIn("refused", self.failure(f"redis://cache.test:{PORT + 1}"))
        self.redis.ask("REPLICAOF", *HERE, PORT + 1)
        self.assertIn("replica", self.failure(f"redis://cache.test:{PORT}"))

    def test_silent_port_may_need_tls(self) -> None:
        with socket.create_server((*HERE, PORT + 1)):
            self.assertRegex(self.failure(f"redis://127.0.0.1:{PORT + 1}", SHORT_TIMEOUT), "\nhint: .*rediss://")

    def test_port_without_tls_needs_the_plain_scheme(self) -> None:
        if "#define HAVE_TLS" not in Path(world.BUILD, "config.h").read_text("utf-8"):
            self.skipTest("this build has no TLS")
        # Redis is silent or replies, depending on the random bytes of the handshake.
        with socket.create_server((*HERE, PORT + 1)):
            for port in PORT + 1, Proxy(self.redis, "ERR unknown command").port:
                self.assertRegex(self.failure(f"rediss://127.0.0.1:{port}", SHORT_TIMEOUT), "\nhint: .*use redis://")

    def test_long_name_leaves_room_for_the_reason_and_the_hint(self) -> None:
        configure_resolver(NameServer({f"{prefix}{LONG_NAME}": HERE for prefix in ("", "a.", "b.")}).line)
        quorum = " ".join(f"redis://app:wrong@{prefix}{LONG_NAME}:{PORT}" for prefix in ("", "a.", "b."))
        for url in (quorum.split()[0], f"redis-cluster://app:wrong@{LONG_NAME}:{PORT}", quorum):
            for errors in (self.failure(url.replace(" ", "\n ")), self.command("ping", url=url, status=69).stderr):
                self.assertRegex(errors, f"x:{PORT}: WRONGPASS.*\nhint: .*password_file$")
        self.assertRegex(self.failure(f"redis://c.{LONG_NAME}"), "cannot resolve the host .*': Name")
