# SPDX-License-Identifier: MIT
"""The daemons of tests/torture/jobs, in each way that users run them."""

from __future__ import annotations

import json
import os
import subprocess
from typing import Any

import own_machine
import world
from job_plans import MIXED, SLOT_COUNTS, SLOTTED
from journald import Journald
from timeouts import LONG_MS, patient_url

# A lock that is left to expire must look like a hang, unless the manuals allow that.
LONG_LEASE_S = 3600
SHORT_LEASE_S = 20


def sections(url: str, slots: int, lease_s: int) -> str:
    common = f"url = {url}\nexpiration_in_seconds = {lease_s}\n"
    mixed_slots = "slots = 2\n" if url == "local:" and slots == max(SLOT_COUNTS) else ""
    return (
        f"[mutex {SLOTTED}]\n{common}key = {SLOTTED}\nslots = {slots}\n"
        f"[mutex {MIXED}]\n{common}key = {MIXED}\n{mixed_slots}"
        f"[mutex *]\n{common}key = other:{{name}}\n"
    )


def mount_disk(path: str) -> str:
    os.makedirs(path)
    own_machine.mount("-t", "tmpfs", "-o", "size=4m,mode=700", "none", path)
    return path


class Host:
    """A daemon that its clients start."""

    disk: str | None = None  # a small file system, with the state directory in "state"

    def __init__(self, **variables: str) -> None:
        self.env = {**os.environ, **variables}

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["redmutex", *words], env=self.env, capture_output=True, text=True, check=False)

    def status(self) -> Any:
        """Return None if the daemon does not answer."""
        done = self.command("status", "--json")
        return json.loads(done.stdout) if done.returncode == 0 else None

    def start(self) -> None:
        """Called when the daemon has ended."""

    def begin_round(self) -> None:
        """Called while no lock is held."""

    def configure(self, slots: int, lease_s: int) -> None:
        """Write the configuration, which SIGHUP loads."""

    def log_text(self) -> str:
        return ""


class UrlHost(Host):
    def __init__(self, redis: world.Redis, number: int) -> None:
        # Each URL has its own daemon.
        parameters = f"slots.{SLOTTED}=3&host_timeout_seconds={SHORT_LEASE_S}&command_timeout_ms={LONG_MS + number}"
        super().__init__(REDMUTEX_URL=patient_url(f"{redis.url}?{parameters}"))


class UserHost(Host):
    def __init__(self) -> None:
        self.home = f"{own_machine.HOMES}/me"
        super().__init__(REDMUTEX_SOCKET="user", HOME=self.home)
        self.disk = mount_disk(f"{self.home}/.local")
        self.journald = Journald()
        os.makedirs(f"{self.home}/.config")
        self.configure(min(SLOT_COUNTS), LONG_LEASE_S)

    def status(self) -> Any:
        return super().status() if self.command("ping").returncode == 0 else None  # `status` starts no daemon

    def begin_round(self) -> None:
        self.command("stop")  # only a start without locks brings the state file back from /dev/shm

    def configure(self, slots: int, lease_s: int) -> None:
        with open(f"{self.home}/new", "w", encoding="utf-8") as file:
            file.write(sections("local:", slots, lease_s))
        os.rename(f"{self.home}/new", f"{self.home}/.config/redmutexd.ini")

    def log_text(self) -> str:
        return str(self.journald.text())


class ServiceHost(Host):
    def __init__(self, url: str, number: int) -> None:
        self.url = url
        self.disk = mount_disk(f"/mnt/disk{number}")
        os.mkdir(f"{self.disk}/state")
        self.daemon = world.Daemon("", start=False)
        self.ini = self.daemon.ini
        self.daemon.ini = f"{self.daemon.ini}.new"
        super().__init__(REDMUTEX_SOCKET=self.daemon.path)
        self.configure(min(SLOT_COUNTS), LONG_LEASE_S)
        self.start()

    def start(self) -> None:
        self.daemon.process = world.spawn([world.DAEMON, "-c", self.ini], self.daemon.log)

    def configure(self, slots: int, lease_s: int) -> None:
        self.daemon.configure(sections(self.url, slots, lease_s), f"state_file = {self.disk}/state/file")
        os.rename(self.daemon.ini, self.ini)

    def log_text(self) -> str:
        return str(self.daemon.log_text())


SETUPS = ("user", "service", "hosts", "url")


def start_hosts(setup: str) -> list[Host]:
    if setup == "user":
        return [UserHost()]
    if setup == "service":
        return [ServiceHost("local:", 0)]
    redis = world.Redis()
    return [ServiceHost(redis.url, n) if setup == "hosts" else UrlHost(redis, n) for n in range(2)]
