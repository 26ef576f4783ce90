# SPDX-License-Identifier: MIT
"""A password behind the wrong separator becomes a part of another value. It is still never shown."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor

import world
from connection import Connection
from url_case import PORT, UrlCase, environment
from timeouts import default_timeouts

SECRET = "hunter2"
SERVER = f"127.0.0.1:{PORT}"
STORES = [
    "unix:///mnt/none.sock",
    "redis://127.0.0.1",
    f"redis://{SERVER}/0",
    f"redis://{SERVER}?client_name=a",
    f"redis://{SERVER}?username=a",
    f"rediss://{SERVER}?tls_ca=/mnt/none",
    f"redis-sentinel://{SERVER}/main",
    f"redis-cluster://{SERVER},127.0.0.1",
]
PARAMETERS = ["pool_size=5", "fence=yes", "key=a", "slots.a=2", "slots.a", "password_file=/none", "log_file=/no/ne"]
MISTAKES = ["?password=", "&password=", ";PASS=", ",sentinel_password=", "password=", " password="]


def mistype(urls: list[str]) -> list[str]:
    mistakes = MISTAKES if world.TEST_ALL else MISTAKES[:3]
    return [f"{url}{mistake}{SECRET}" for url in urls for mistake in mistakes]


@default_timeouts
class MistypedUrls(UrlCase):
    def check_output(self, *argv: str, url: str | None = None) -> int:
        done = subprocess.run(argv, env=environment(url), capture_output=True, text=True, check=False)
        self.assertNotEqual(done.stdout + done.stderr, "")
        self.assertNotIn(SECRET, done.stdout + done.stderr)
        return done.returncode

    def test_url_of_a_client(self) -> None:
        def check(url: str) -> None:
            self.check_output("redmutex", "run", "-n", f"job{hash(url)}", "--", "redmutex", "status", url=url)

        urls = mistype([*STORES, *(f"redis://{SERVER}?{parameter}" for parameter in PARAMETERS)])
        with ThreadPoolExecutor(16) as pool:  # some wait for a login that fails
            list(pool.map(check, urls))

    def test_url_in_a_file(self) -> None:
        for url in mistype(STORES):
            sections = f"[mutex a]\nurl = {url}\ncommand_timeout_ms = 50\n"
            with self.subTest(url), world.Daemon(sections, "log_level = debug", start=False) as daemon:
                if self.check_output("redmutexd", "--dump-config", "-c", daemon.ini) != 0:
                    continue
                daemon.start()
                with Connection(daemon.path) as client:
                    for request in ("ACQUIRE a", "INFO a", "STATS"):
                        self.assertNotIn(SECRET, " ".join([client.ask(request), *client.items]))
                self.assertNotIn(SECRET, daemon.log_text())
