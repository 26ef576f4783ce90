#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The log of the URL daemon, and what the commands for monitoring say with a URL."""

import tempfile
from pathlib import Path

from url_case import CONTAINER, PASSWORD, URL, UrlCase, key_of, main


class LogFile(UrlCase):
    def test_loss_is_appended_with_its_time_and_cause(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            log = Path(directory, "log")
            log.write_text("earlier\n")
            holder = self.holder(f"{URL}?log_file=log&host_timeout_seconds=3", cwd=directory)
            holder.lock("a")
            self.redis.ask("SET", key_of("a"), "other")
            self.assertEqual(holder.ask("lost"), "lost")
            self.assertRegex(
                log.read_text(),
                r"^earlier\n(.*\n)*\d{4}-\S+Z redmutexd\[\d+\]: warning: a: .*replaced; .*another holder",
            )
            self.assertNotIn(PASSWORD, log.read_text())

    def test_log_reaches_the_output_of_a_container(self) -> None:
        done = self.command(
            "run", "a", "--", "redmutex", "break", "a", url=f"{URL}?log_file=/proc/1/fd/2", before=CONTAINER, status=76
        )
        self.assertRegex(done.stderr, r"redmutexd\[\d+\]: info: a: lock forcibly released")

    def test_unusable_file_is_a_warning(self) -> None:
        for path, text in ("/nowhere/log", "No such file"), ("/dev/stderr", "log_file=/proc/1/fd/2"):
            self.assertIn(text, self.command("run", "a", "--", "true", url=f"{URL}?log_file={path}").stderr)


class Monitoring(UrlCase):
    def test_check_is_critical_in_an_outage_whether_or_not_a_daemon_runs(self) -> None:
        self.command("check", "a")
        self.command("check", "a", url=f"{URL}?mistake=1", status=3)
        self.redis.kill()
        for url in URL, f"{URL}/0":
            self.assertRegex(self.command("check", "a", url=url, status=2).stdout, r"^CRITICAL: a: .*\n$")

    def test_top_and_status_say_what_they_count(self) -> None:
        for subcommand in "top", "status":
            self.assertIn("0 waiting through this daemon", self.command(subcommand).stdout)


if __name__ == "__main__":
    main()
