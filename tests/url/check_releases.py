# SPDX-License-Identifier: MIT
"""Each release has its own URL daemon, except inside a job: there, all releases use the job's daemon."""

from __future__ import annotations

import os
import shutil
import subprocess

from url_case import HOLDERS, PYTHON, TOOLS, URL, UrlCase, daemons, environment, world

import releases
from versions import has_node

NEW = f"{TOOLS}/bin/redmutex"
JOB = 'set -e; "$0" run -w 10 db -- true; "$0" extend db; unshare --mount "$0" run -w 10 db -- true'
PYTHON_APP = "import redmutex\nwith redmutex.lock('db', wait=10): pass"
NODE_APP = "require(process.argv[1]).lock('db', { wait: 10000 }, () => {})"


def old_prefixes() -> list[str]:
    return [releases.prefix(version) for version in releases.versions()]


def old_commands() -> list[str]:
    return [f"{prefix}/bin/redmutex" for prefix in old_prefixes()]


def run(*argv: str) -> None:
    subprocess.run(argv, env=environment(URL), stdout=subprocess.DEVNULL, timeout=world.WAIT_S, check=True)


class Releases(UrlCase):
    def test_commands_nest_in_both_directions(self) -> None:
        for old in old_commands():
            for outer, inner in (old, NEW), (NEW, old):
                with self.subTest(outer=outer, inner=inner):
                    run(outer, "run", "db", "--", "sh", "-c", JOB, inner)

    def test_each_client_nests_in_an_older_job(self) -> None:
        for old in old_commands():
            for client in [client for client in HOLDERS if client != "node" or has_node()]:
                holder = self.holder(client=client, before=[old, "run", "db", "--"])
                holder.lock("db")
                holder.release()
                holder.exit()
                self.assertEqual(holder.errors(), "", (old, client))

    def test_older_packages_nest_with_their_own_program(self) -> None:
        for prefix in old_prefixes():
            job = [NEW, "run", "db", "--", "env", f"PATH={prefix}/bin:{prefix}/sbin"]
            run(*job, f"PYTHONPATH={prefix}/python", PYTHON, "-B", "-c", PYTHON_APP)
            if has_node():
                run(*job, shutil.which("node"), "-e", NODE_APP, f"{prefix}/node")

    def test_job_does_not_share_its_daemon_with_another_url(self) -> None:
        for old in old_commands():
            for outer, inner in (old, NEW), (NEW, old):
                other_url = ["env", f"REDMUTEX_URL={URL}/1"]
                run(outer, "run", "db", "--", *other_url, "sh", "-c", '"$0" exists db; [ $? = 1 ]', inner)

    def test_variables_of_an_ended_job_select_no_older_daemon(self) -> None:
        for old in old_commands():
            lines = subprocess.check_output([old, "run", "db", "--", "env"], env=environment(URL), text=True)
            variables = [line for line in lines.splitlines() if line.startswith("REDMUTEX_")]
            run("env", *variables, NEW, "run", "db", "--", "true")
            self.assertIn(f"{TOOLS}/bin", [os.path.dirname(os.readlink(f"/proc/{pid}/exe")) for pid in daemons()])
