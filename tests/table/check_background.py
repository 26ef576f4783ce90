# SPDX-License-Identifier: MIT
"""Work that the command of `redmutex run` starts in the background."""

from __future__ import annotations

from url_case import UrlCase

ONCE_PER = ("run", "--once-per", "0 0 1 1 *", "--quiet")
SERVER = "sleep 600 >/dev/null 2>&1"


class FinalAmpersand(UrlCase):
    def assert_done(self) -> None:
        self.assertEqual(self.command(*ONCE_PER, "a", "echo", "again").stdout, "")

    def test_the_status_of_the_work_counts(self) -> None:
        for text in ("exit 3 &", "exit 3&", "true && exit 3 >/dev/null 2>&1 & \n"):
            self.command(*ONCE_PER, "a", "-c", text, status=3)
        self.command(*ONCE_PER, "--children", "a", "-c", "exit 3 &", status=3)
        self.assertEqual(self.command(*ONCE_PER, "a", "-c", "echo ran &").stdout, "ran\n")
        self.assert_done()

    def test_servers_stay_in_the_background(self) -> None:
        for options, text in (([], f"nohup {SERVER} &"), ([], f"setsid {SERVER} &"), (["-o"], f"{SERVER} &")):
            self.command(*ONCE_PER, *options, "a", "-c", text)
            self.assert_done()
            self.command("break", "a")

    def test_other_ampersands_keep_their_meaning(self) -> None:
        self.command(*ONCE_PER, "a", "-c", "true &&", status=2, SHELL="/bin/sh")
        self.assertEqual(self.command(*ONCE_PER, "a", "-c", "echo '&' \\&").stdout, "& &\n")
        self.command("run", "b", "-c", "exit 3 &")
