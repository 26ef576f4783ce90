# SPDX-License-Identifier: MIT
"""Whole crontab lines under Debian's cron and BusyBox's crond. originals.sh runs this file.

One host runs each job as it was. Two others run it inside each page's recipe, and must leave the same files.
All lines have the same tick, since waiting for one takes up to a minute.
"""

from __future__ import annotations

import itertools
import os
import re
import shutil
import time
import unittest
from pathlib import Path

from url_case import CONTAINER, DAEMON, PASSWORD, PORT, TOOLS, URL, own_machine, start_server, world

from pages import examples_of

CRONS = {"debian": "cron -f", "busybox": "busybox crond -f -L /dev/stderr"}
# "inline" is the guide's crontab with a URL that needs no password, written in the line.
PAGES = {"inline": "doc/scheduled-jobs.md", "guide": "doc/scheduled-jobs.md", "manual": "doc/man/redmutex.1.md"}
HOSTS = ("a", "b")
JOBS = {
    "cd": "cd sub && echo ran >> log",
    "list": "echo one >> log; echo two >> log",
    "pipe": "echo data | tr a-z A-Z | tee db.sql >> log",
    "redirection": "echo data > db.sql 2>&1",
    "quotes": """echo 'a  $HOME' "it's $HOME" >> log""",
    "percent": r"echo data >> db-$(date -ud @0 +\%F).sql",
    "comment": "echo ran >> log # don't remove",
    "failed-pipe": "false | wc -c >> log",
}
FLOCK_PROGRAMS = {"flock": "flock", "bare-name": "redmutex run", "full-path": "/usr/local/bin/redmutex run"}
# A host has its own processes, temporary files and crontabs. Arguments: the crontab, and the command of its cron.
BOOT = """
for directory in /tmp /run /dev/shm /var/spool; do mount -t tmpfs none $directory; done
install -D -m 600 "$0" /var/spool/cron/crontabs/me
$1
"""


def recipe(cron: str, page: str) -> tuple[str, str]:
    """Return the settings, and the command up to the lock's name."""
    text = next(each.text for each in examples_of(PAGES[page]) if each.kind == "cron")
    text = re.sub("@reboot.*\n", "", text)  # tests/systemd/boot.sh runs that line
    text = re.sub(r"cache\.example\.org:6379", f"app@127.0.0.1:{PORT}", text)
    if page == "inline":
        text = re.sub("LOCKS=.*\n", "", text).replace('"$LOCKS"', f"redis://127.0.0.1:{PORT}")
    [(settings, command)] = re.findall(r"(?s)(.*)0 3 \* \* \* +(redmutex .*) nightly -c '[^']*'\n$", text)
    if cron == "busybox":
        command = f"/usr/local/bin/{command}"
    return settings, command


def line(name: str, host: str, command: str) -> str:
    """The command runs in /mnt/nfs/NAME, which all hosts share. Its output and exit status are kept beside that."""
    os.makedirs(f"/mnt/nfs/{name}/sub", exist_ok=True)
    result = f"/mnt/nfs/{name}.{host}"
    Path(f"{result}.status").touch()
    return f"0 3 * * * cd /mnt/nfs/{name}; exec >{result}.mail 2>&1; trap 'echo $? >{result}.status' EXIT; {command}\n"


def locked_line(name: str, host: str, command: str, job: str) -> str:
    job, mark, comment = job.partition(" #")
    quoted = job.replace("'", r"'\''")
    return line(name, host, f"{command} {name} -c '{quoted}'{mark}{comment}")


def crontab(cron: str, host: str) -> str:
    if host == "original":
        return "".join(line(f"{cron}-original-{name}", host, job) for name, job in JOBS.items())
    text = ""
    for name, program in FLOCK_PROGRAMS.items():  # before a recipe sets PATH
        text += line(f"{cron}-{name}", host, f"REDMUTEX_SOCKET=/mnt/nfs/{host}.sock {program} deploy true")
    for page in PAGES:
        settings, command = recipe(cron, page)
        text += settings
        if page == "manual":
            command = f"REDMUTEX_SOCKET=/mnt/nfs/{host}.sock {command}"
        if page == "guide" and cron == "busybox":
            text += locked_line("busybox-variable", host, command, JOBS["cd"])
            command = command.replace("$LOCKS", re.findall("LOCKS=(.*)", settings)[0])
        text += "".join(locked_line(f"{cron}-{page}-{name}", host, command, job) for name, job in JOBS.items())
    _, command = recipe(cron, "inline")
    text += line(f"{cron}-unquoted", host, f"{command} {cron}-unquoted -- {JOBS['list']}")
    text += "SHELL=/bin/bash\n"
    return text + locked_line(f"{cron}-pipefail", host, command, f"set -o pipefail; {JOBS['failed-pipe']}")


def prepare_machine() -> None:
    """The real machine's jobs must not run, and its logins don't know our user."""
    os.mkdir("/mnt/nfs")
    own_machine.mount("--bind", f"{TOOLS}/bin", "/usr/local/bin")
    own_machine.remove("/etc/cron*", "/etc/localtime", "/etc/timezone")
    own_machine.replace_in_etc(
        "pam.d/cron", "".join(f"{each} required pam_permit.so\n" for each in ("auth", "account", "session"))
    )
    own_machine.replace_in_etc("redmutex.password", PASSWORD)
    os.chmod("/etc/redmutex.password", 0o600)
    start_server(PORT)
    for host in HOSTS:
        service = world.Daemon(f"[mutex *]\nurl = {URL}\n", program=DAEMON)
        Path(f"/mnt/nfs/{host}.sock").touch()
        own_machine.mount("--bind", service.path, f"/mnt/nfs/{host}.sock")


def setUpModule() -> None:
    programs = f"{own_machine.PROGRAMS}/tests/originals/bin"
    if os.environ["OWN_MACHINE_UID"] != "0":
        raise unittest.SkipTest("only root can run cron")
    if not shutil.which("cron", path=programs):
        raise unittest.SkipTest("tests/recipes/originals.sh has not installed cron")
    prepare_machine()
    tick = time.gmtime(time.time() + 75)
    for cron, host in itertools.product(CRONS, ("original", *HOSTS)):
        path = Path(f"/mnt/nfs/{cron}-{host}.crontab")
        path.write_text(crontab(cron, host).replace("0 3 * * *", f"{tick.tm_min} {tick.tm_hour} * * *"))
        argv = [*CONTAINER, "sh", "-ec", BOOT, str(path), f"{programs}/{CRONS[cron]}"]
        server = world.Process()
        server.process = world.spawn(["env", "-i", "PATH=/usr/bin:/bin", *argv], server.log)
    for status in Path("/mnt/nfs").glob("*.status"):
        world.until(str(status), status.read_text, 75 + world.WAIT_S)


def files_of(name: str) -> dict[str, str]:
    top = Path("/mnt/nfs", name)
    return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}


def results_of(name: str, kind: str) -> list[str]:
    return [Path(f"/mnt/nfs/{name}.{host}.{kind}").read_text().strip() for host in HOSTS]


class Crontabs(unittest.TestCase):
    def test_two_hosts_leave_the_same_files_as_one(self) -> None:
        for cron, page, job in itertools.product(CRONS, PAGES, JOBS):
            name = f"{cron}-{page}-{job}"
            with self.subTest(name):
                self.assertEqual(results_of(name, "mail"), ["", ""])
                self.assertEqual(results_of(name, "status"), ["0", "0"])
                self.assertTrue(files_of(name))
                self.assertEqual(files_of(name), files_of(f"{cron}-original-{job}"))

    def test_without_quotes_the_rest_runs_on_every_host(self) -> None:
        for cron in CRONS:
            self.assertEqual(files_of(f"{cron}-unquoted"), {"log": "one\ntwo\ntwo\n"})

    def test_with_pipefail_the_next_host_repeats_a_failed_pipeline(self) -> None:
        for cron in CRONS:
            self.assertEqual(results_of(f"{cron}-pipefail", "status"), ["1", "1"])
            self.assertEqual(files_of(f"{cron}-pipefail"), {"log": "0\n0\n"})

    def test_replacement_for_flock_needs_its_full_path(self) -> None:
        for cron in CRONS:
            for name, status in ("flock", "0"), ("bare-name", "127"), ("full-path", "0"):
                self.assertEqual(results_of(f"{cron}-{name}", "status"), [status, status], name)

    def test_busybox_ignores_the_variable_and_nothing_runs(self) -> None:
        self.assertEqual(results_of("busybox-variable", "status"), ["64", "64"])
        self.assertEqual(files_of("busybox-variable"), {})
