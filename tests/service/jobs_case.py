# SPDX-License-Identifier: MIT
"""The base of the tests of the jobs' metrics. Each host is a service on the test clock, with a socket for metrics."""

from __future__ import annotations

import os
import re
import socket
from typing import Any

from once_case import section
from once_per_case import OncePerCase
from url_case import URL, world
from connection import Connection

PATIENT = "expiration_in_seconds = 3600\ncommand_timeout_ms = 600000\n"


class JobsCase(OncePerCase):
    period = "0 * * * *"

    def host(self, url: str = URL, settings: str = "") -> Any:
        """settings: for `[mutex *]`; they may go on with other sections."""
        daemon = world.Daemon("", start=False, before=[*self.with_clock, f"REDMUTEXD_TEST_BOOTED_NS={self.booted_ns}"])
        os.chmod(daemon.directory, 0o755)
        self.configure(daemon, url, settings)
        daemon.start()
        self.hosts.append(daemon)
        return daemon

    def configure(self, daemon: Any, url: str = URL, settings: str = "") -> None:
        own = f"socket_mode = 0666\nmetrics_listen = {daemon.directory}/metrics"
        daemon.configure(section(url, ("" if url == "local:" else PATIENT) + settings), own)

    def page(self, daemon: Any) -> str:
        with Connection(daemon.path) as client:
            client.ok("PING")  # a daemon that is still starting has no socket for metrics yet
        with socket.socket(socket.AF_UNIX) as peer:
            peer.connect(f"{daemon.directory}/metrics")
            peer.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            with peer.makefile(encoding="utf-8") as answer:
                return answer.read().partition("\n\n")[2]

    def scrape(self, daemon: Any) -> dict[str, float]:
        return {name: float(value) for name, value in re.findall(r"(?m)^(redmutexd_.*) (\S+)$", self.page(daemon))}

    def run_job(self, daemon: Any, status: int = 0) -> None:
        job = self.job(daemon, "--quiet")
        job.expect("started")
        self.finish(job, status)
