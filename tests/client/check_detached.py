# SPDX-License-Identifier: MIT
"""Which library calls are inside the lock of a job: its own work is, and its detached processes are not."""

import os
import signal
import sys

import own_machine
import releases
import world
from check_nested import BWRAP, Base, works
from versions import NO_NODE, has_node

# Asks for `db` once the job is migrating, and reports whether it got the lock during the migration.
APPLICATION = """#!{python} -S
import os, sys, time
sys.path.insert(0, os.environ.get("PACKAGE", "{package}"))
os.environ.setdefault("REDMUTEX_SOCKET", "user")
import redmutex
while not os.path.exists("migrating"):
    time.sleep(0.01)
try:
    with redmutex.lock("db", **eval(f"dict({{','.join(sys.argv[1:])}})")) as lock:
        with open("slot", "w") as file:
            print(lock.slot, file=file)
        outcome = "after" if os.path.exists("migrated") else "inside"
except redmutex.Error as error:
    outcome = type(error).__name__
with open("new", "w") as file:
    print(outcome, file=file)
os.rename("new", "outcome")
"""
NODE_APPLICATION = """
const fs = require("fs");
while (!fs.existsSync("migrating"));
require("{package}").lock("db", () => (fs.existsSync("migrated") ? "after" : "inside"))
    .catch((error) => error.code)
    .then((outcome) => {{ fs.writeFileSync("new", outcome + "\\n"); fs.renameSync("new", "outcome"); }});
"""
# Lasts until the application has an outcome, or is in the queue and `hold` is gone.
MIGRATION = """#!/bin/bash
touch migrating
until test -e outcome || $R queue --json db | grep -q place; do sleep 0.02; done
touch queued
while test -e hold; do sleep 0.02; done
touch migrated
"""
# Like pm2: a manager that already runs starts the application with the environment of its caller.
MANAGER = """(await request; xargs -0 -a request sh -c 'exec env -i "$@" ./app' sh) &"""
ASK_MANAGER = "env -0 >environment; mv environment request"


class Deployment(Base):
    def setUp(self) -> None:
        super().setUp()
        self.write(
            "app", APPLICATION.format(python=os.path.realpath(sys.executable), package=f"{world.SRCDIR}/client/python")
        )
        self.write("app.js", NODE_APPLICATION.format(package=f"{world.SRCDIR}/client/node"))
        self.write("migrate", MIGRATION)

    def deploy(self, script: str, outcome: str) -> None:
        with self.subTest(script):
            self.check(
                f"rm -f migrating migrated queued outcome request\n{script}\nawait outcome; cat outcome", f"{outcome}\n"
            )


class Detached(Deployment):
    def test_a_detached_process_gets_the_lock_after_the_job(self) -> None:
        for script in (
            f"{MANAGER}\n$R run db -c '{ASK_MANAGER}; ./migrate'",
            "$R run db -c 'setsid -f ./app; ./migrate'",
            "$R run db -c '(nohup ./app &); ./migrate'",
            "$R run db -c 'setsid -f sh -c \"./app; true\"; ./migrate'",
            "$R run db -c 'setsid -f env -i ./app; ./migrate'",
            "$R run db -c 'setsid -f ./app nested=False; ./migrate'",
            "$R run -o db -c 'setsid -f ./app; ./migrate'",
            "$R run -s db -c 'setsid -f ./app; ./migrate'",
            "$R run db -- $R run db -c 'setsid -f ./app; ./migrate'",
            "$R run db -- $R run other -c 'setsid -f ./app; ./migrate'",
        ):
            self.deploy(script, "after")

    def test_a_program_in_tmux_is_detached(self) -> None:
        self.need("tmux")
        self.deploy("$R run db -c 'tmux -S tmux new-session -d ./app; ./migrate'", "after")

    def test_a_detached_process_in_node_gets_the_lock_after_the_job(self) -> None:
        if not has_node():
            self.skipTest(NO_NODE)
        self.deploy("$R run db -c 'setsid -f node app.js; ./migrate'", "after")

    def test_detached_process_in_a_sandbox_gets_the_lock_afterwards(self) -> None:
        self.need_sandbox()
        self.deploy(f"{BWRAP} bash -c \"$R run db -c 'setsid -f ./app; ./migrate'; await outcome\"", "after")

    def test_a_detached_process_takes_another_slot(self) -> None:
        self.deploy("$R slots db 2 >/dev/null; $R run db -c 'setsid -f ./app; ./migrate'", "inside")
        self.assertEqual(self.read("slot"), "2\n")

    def test_a_detached_process_stays_outside_when_the_daemon_is_replaced(self) -> None:
        """The guard is stopped, so that the application reaches the next daemon first."""
        upgraded = "until $R stats | grep -q 'upgrades_total  *1'; do sleep 0.02; done"
        for number, wait in (signal.SIGKILL, ""), (signal.SIGUSR2, upgraded):
            with self.subTest(signal=number):
                process = self.start(
                    f"""
                    rm -f migrating migrated queued outcome; touch hold
                    $R run db -c 'echo $PPID >guard; setsid -f ./app; ./migrate' & front=$!
                    await queued; kill -STOP $front $(cat guard)
                    kill -{int(number)} $(daemon_pid); {wait}
                    until test -e outcome || $R queue --json db | grep -q place; do sleep 0.02; done
                    kill -CONT $front $(cat guard); rm hold; await outcome; cat outcome; wait
                    """
                )
                self.expect(process, "after\n")

    def test_a_detached_process_that_waits_long_is_warned(self) -> None:
        if not has_node():
            self.skipTest(NO_NODE)
        warning = r".*waiting for the job that started this process \(deploy, pid \d+\)(.|\n)*?'nested'.*\n"
        self.check(
            """
            touch migrating python node
            $R run --note deploy db -c 'setsid -f ./app 2>python; setsid -f node app.js 2>node
                until grep -q nested python && grep -q nested node && grep -q nested run; do sleep 0.1; done' 2>run
            grep -A 1 -h 'waiting for' python node | grep -v '^--'
            grep warning run
            """,
            warning * 2 + r"redmutex: warning: 'db': a detached process of this job \(pid \d+\).*hint: .*\n",
        )


class Work(Deployment):
    def test_the_work_of_a_job_nests(self) -> None:
        for command in (
            "./app",
            "env -i ./app",
            "timeout 60 ./app",
            "sh -c './app & wait'",
            "sh -c '(./app &); ./migrate'",
            "sh -c 'setsid nohup ./app & wait'",
            "setsid -w setsid -w ./app",
            "nohup ./app",
            "nohup sh -c './app; true'",
            "setsid ./app",
            "$R run other -- nohup ./app",
            "$R run other -- setsid ./app",
            "$R run --children other -- setsid -f ./app",
        ):
            self.deploy(f"touch migrating; $R run db -- {command} >/dev/null", "inside")

    def test_a_program_on_a_terminal_of_its_own_nests(self) -> None:
        self.need("script")
        self.deploy("touch migrating; $R run db -- script -qec ./app /dev/null >/dev/null", "inside")

    def test_the_token_decides_if_the_job_does_not_exempt_detached_processes(self) -> None:
        self.deploy("$R run --children db -c 'setsid -f ./app; ./migrate'", "inside")
        self.deploy("$R run -F db -c 'setsid -f ./app; ./migrate'", "inside")

    def test_the_token_decides_in_another_pid_namespace(self) -> None:
        if not works("unshare --pid --fork true"):
            self.skipTest("pid namespaces are not allowed here")
        self.deploy("$R run db -c 'setsid -f unshare --pid --fork --mount-proc ./app; ./migrate'", "inside")

    def test_a_detached_process_nests_on_request(self) -> None:
        self.deploy("$R run db -c 'setsid -f ./app nested=True; ./migrate'", "inside")

    def test_the_command_nests_by_its_token(self) -> None:
        for command in "run db true", "acquire --detach -t 1s db":
            self.write("server", f"await migrating; $R {command} >token && echo inside >new; mv new outcome\n")
            self.deploy("$R run db -c 'setsid -f bash server; ./migrate'", "inside")


class SystemService(Deployment):
    starts_daemon = False

    def setUp(self) -> None:
        super().setUp()
        daemon = world.Daemon("[mutex *]\nurl = local:\n")
        self.addCleanup(daemon.end)
        self.environment.update(R=f"{own_machine.PROGRAMS}/client/redmutex", REDMUTEX_SOCKET=daemon.path)

    def test_a_detached_process_never_gets_a_deadlock(self) -> None:
        self.deploy("$R run db -c 'setsid -f ./app; ./migrate'", "after")
        self.deploy("$R run db -c 'setsid -f ./app wait=0.1; touch migrating; await outcome'", "AlreadyLocked")

    def test_timed_call_waits_if_the_job_can_end_without_it(self) -> None:
        for script in (
            "$R run -o db -c './app wait=600 & ./migrate'",
            "$R run -F db -c './app wait=600 & ./migrate'",
            "$R run db -c 'nohup ./app wait=600 & ./migrate'",
            "$R run db -c 'setsid ./app wait=600 & ./migrate'",
        ):
            self.deploy(script, "after")
        self.deploy("touch migrating; $R run -o db -c './app wait=0.1; true'", "Deadlock")
        self.deploy("touch migrating migrated; $R run -F -t 1s db ./app wait=600", "after")

    def test_timed_call_fails_at_once_if_the_job_awaits_it(self) -> None:
        for command in (
            "db ./app wait=600",
            "-o db ./app wait=600",
            "-F db ./app wait=600",
            "-t 1h db ./app wait=600",
            "db nohup ./app wait=600",
            "db -c './app wait=600; true'",
            "db -c './app wait=600 &'",
            "db $R run other ./app wait=600",
            "db $R run --nested db ./app wait=600",
            "--children db setsid -f ./app wait=600",
        ):
            self.deploy(f"touch migrating; $R run {command}", "Deadlock")

    def test_the_command_of_an_older_job_fails_at_once(self) -> None:
        old = f"{releases.prefix(releases.last())}/bin/redmutex"
        self.deploy(f"touch migrating; {old} run db ./app wait=600", "Deadlock")

    def test_untimed_call_and_the_command_fail_at_once(self) -> None:
        self.deploy("touch migrating; $R run db ./app", "Deadlock")
        self.check("$R run db -- $R acquire -w 1h --detach db 2>/dev/null; echo $?", "64\n")
