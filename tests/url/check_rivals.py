# SPDX-License-Identifier: MIT
"""A client is delayed while it creates the control socket of a URL daemon, and another client arrives meanwhile."""

import signal
from pathlib import Path

from url_case import URL, UrlCase, world

OTHER_URL = f"{URL}?announce=yes"  # its daemon competes for the same names


def setUpModule() -> None:
    world.need_sandbox(["strace", "-o", "/dev/null"])


class Rivals(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.trace = Path(self.redis.directory, "trace")
        self.trace.touch()

    def injecting(self, fault: str) -> list[str]:
        return ["strace", "-D", "-o", str(self.trace), "-e", f"inject={fault}"]

    def assert_both_lock(self, delayed_after: str, rival_url: str) -> None:
        starter = self.holder(client="c", before=self.injecting(f"{delayed_after}:signal=STOP:when=1"))
        starter.send("lock a 0")
        world.until("the stop", lambda: "stopped by SIGSTOP" in self.trace.read_text())
        self.holder(rival_url).lock("b")
        starter.process.send_signal(signal.SIGCONT)
        starter.expect("ok")
        self.assertTrue(self.is_held("a"))
        self.assertTrue(self.is_held("b"))

    def test_same_url_after_listen(self) -> None:
        self.assert_both_lock("listen", URL)

    def test_other_url_after_listen(self) -> None:
        self.assert_both_lock("listen", OTHER_URL)

    def test_same_url_after_bind(self) -> None:
        self.assert_both_lock("bind", URL)

    def test_other_url_after_bind(self) -> None:
        self.assert_both_lock("bind", OTHER_URL)

    def test_daemon_starts_if_its_socket_cannot_be_hidden(self) -> None:
        self.holder(client="c", before=self.injecting("/^rename:error=EACCES")).lock("a")
        self.assertIn("INJECTED", self.trace.read_text())
