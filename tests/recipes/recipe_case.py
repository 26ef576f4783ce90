# SPDX-License-Identifier: MIT
"""The machine of a user who follows a recipe of recipes.py. Its local time begins at 03:00, when nightly jobs start."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import time
from pathlib import Path
from typing import Any, Callable, Optional

from url_case import DAEMON, PASSWORD, PORT, TOOLS, URL, Holder, UrlCase, environment, own_machine, world

from check_max_age import SUCCESSES
from daemon_clock import DaemonClock
from recipes import REDIS_SETTING, SHELL_WORK, Recipe
from timeouts import patient_ini, patient_url
from versions import NO_NODE, has_node

HOUR_S = 3600
DAY_S = 24 * HOUR_S
PROJECT = f"{TOOLS}/project"  # where Node.js finds the package
WORK_NAMES = ("work", "backup.sh", "migrate", "nightly-report", "report", "service", "train")


def processes_of(job: Holder) -> dict[int, str]:
    """Return their names by pid."""
    names = {}
    for pid in world.family_of(job.process.pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            names[pid] = Path(f"/proc/{pid}/comm").read_text().strip()
    return names


class RecipeCase(UrlCase):
    recipe: Recipe

    def setUp(self) -> None:
        self.daemon_kind = self.recipe.daemon
        super().setUp()
        self.uid = 0
        if os.environ["OWN_MACHINE_UID"] == "0":
            self.drop_root()
            self.uid = own_machine.ALICE
        if self.recipe.script.startswith("node") and not has_node():
            self.skipTest(NO_NODE)
        if "bwrap" in self.recipe.script:
            self.require_root()  # in a user namespace, `id -u` is not the uid in the daemon's directory
            sandbox = ["bwrap", "--unshare-all", "--ro-bind", "/", "/", "--dev", "/dev", "--proc", "/proc"]
            world.need_sandbox(sandbox, user=self.uid)
        self.home = f"{own_machine.HOMES}/{'alice' if self.uid else 'me'}"
        self.url: Optional[str] = URL if self.recipe.daemon == "url" else None
        self.service: Any = None
        self.utc_offset_s = (3 * HOUR_S - int(time.time())) % DAY_S - DAY_S
        self.create_project()

    def write(self, path: str, text: str, mode: int) -> None:
        Path(path).write_text(text)
        os.chmod(path, mode)
        os.chown(path, self.uid, self.uid)

    def create_project(self) -> None:
        os.umask(0o022)
        for directory in (PROJECT, f"{self.home}/.config"):
            os.mkdir(directory)
            self.addCleanup(own_machine.remove, directory)
            os.chown(directory, self.uid, self.uid)
        for name, text in {"Makefile": "test:\n\twork\n", **dict.fromkeys(WORK_NAMES, SHELL_WORK)}.items():
            self.write(f"{PROJECT}/{name}", text, 0o755)
        own_machine.replace_in_etc("group", f"video:x:{self.uid}:\n")

    def with_our_redis(self, ini: str) -> str:
        if "password_file" not in re.sub(r"(?m)^[;#].*", "", ini):
            return re.sub(REDIS_SETTING, f"url = {URL}", ini)
        path = f"{self.home}/.config/redmutexd.password"
        self.write(path, PASSWORD, 0o600)
        ini = ini.replace("/etc/redmutexd.password", path)
        return re.sub(REDIS_SETTING, f"url = redis://127.0.0.1:{PORT}\nusername = app", ini)

    def with_password_file(self, url: str) -> str:
        """--url refuses a password."""
        path = f"{self.home}/.config/redmutex.password"
        if not os.path.exists(path):
            self.write(path, PASSWORD, 0o600)
        return url.replace(URL, f"redis://app@127.0.0.1:{PORT}?password_file={path}")

    def start_service(self, ini: str, settings: str = "") -> None:
        """Later scripts use this service."""
        self.service = world.Daemon(self.with_our_redis(ini), f"socket_mode = 0666\n{settings}", program=DAEMON)
        os.chmod(self.service.directory, 0o755)

    def boot(self) -> None:
        if self.recipe.daemon == "service":
            self.start_service(self.recipe.ini)
        elif self.recipe.ini:
            self.write(f"{self.home}/.config/redmutexd.ini", patient_ini(self.with_our_redis(self.recipe.ini)), 0o600)
        if self.recipe.setup:
            self.shell(self.recipe.setup)

    def kill_host(self, job: Holder) -> None:
        """Nothing gets the chance to release a lock.

        A stopped guard wakes up when its parent dies, and would replace a dead daemon. So the daemons die last.
        """
        daemons = own_machine.daemons()
        others = [pid for pid in processes_of(job) if pid not in daemons]
        with world.paused(*daemons):
            world.signal_all(others, signal.SIGSTOP)
            world.signal_all(others, signal.SIGKILL)
            world.until("the end of the job", lambda: all(map(own_machine.has_exited, others)))
            own_machine.end_daemons()

    def age_redis(self, seconds: int) -> None:
        for key in self.redis.ask("KEYS", "*"):
            if (left_ms := self.redis.ask("PTTL", key)) > 0:
                self.redis.ask("PEXPIRE", key, left_ms - seconds * 1000)
        for name in self.redis.ask("ZRANGE", SUCCESSES, 0, -1):
            self.redis.ask("ZINCRBY", SUCCESSES, -seconds * 1000, name)

    def pass_hours(self, hours: int) -> None:
        """Call this between jobs. It replaces the daemons, and moves the time zone, by at most a day in all."""
        own_machine.end_daemons(signal.SIGTERM)
        self.age_redis(hours * HOUR_S)
        self.utc_offset_s += hours * HOUR_S
        self.boot()

    @staticmethod
    def hurry_until(clock: DaemonClock, what: str, has_come: Callable[[], bool]) -> None:
        """The clock runs twenty times as fast meanwhile."""
        begun = time.monotonic()

        def step() -> bool:
            clock.advance(int(20 * (time.monotonic() - begun)) - clock.offset_s)
            return has_come()

        world.until(what, step)

    def start(self, script: str = "", **variables: str) -> Holder:
        """Start a script; by default, the recipe."""
        sign = "-" if self.utc_offset_s > 0 else "+"
        minutes, seconds = divmod(abs(self.utc_offset_s), 60)
        variables.update(
            HOME=self.home,
            MAKEFLAGS="-s --no-print-directory",
            PATH=f"{PROJECT}:{os.environ['PATH']}",
            REDMUTEX_SOCKET=self.service.path if self.service else f"{PROJECT}/no-service",
            TZ=f"TEST{sign}{minutes // 60}:{minutes % 60:02}:{seconds:02}",
        )
        script = script or self.recipe.script
        url = self.url
        if "$URL_OPTION" in script:
            variables["URL_OPTION"] = patient_url(self.with_password_file(url or ""))
            url = None
        argv = [*self.as_user, "sh", "-c", script]
        self.holders.append(Holder(argv, environment(url, **variables), cwd=PROJECT, start_new_session=True))
        return self.holders[-1]

    def shell(self, script: str, status: int = 0, **variables: str) -> str:
        """Return the output."""
        job = self.start(script, **variables)
        output = job.process.communicate(timeout=world.WAIT_S)[0].decode()
        self.assertEqual(job.process.returncode, status, output + job.errors())
        return str(output)

    def working(self, script: str = "") -> Holder:
        job = self.start(script)
        job.expect("working")
        return job

    def finish(self, job: Holder) -> None:
        job.send("0")
        job.expect("finished")
        job.exit()

    def assert_fails(self, job: Holder, seconds: int = world.WAIT_S) -> None:
        """It does no further step."""
        self.assertNotEqual(job.process.wait(seconds), 0, job.errors())
        self.assertEqual(job.reply(), "")

    def assert_refused(self, reason: str) -> None:
        job = self.start()
        job.process.stdin.close()
        self.assert_fails(job, 15)  # far less than a minute's wait for the lock
        self.assertRegex(job.errors(), reason)
