# SPDX-License-Identifier: MIT
"""The daemons that read a file, set up to serve the same locks as the daemon of a URL."""

from __future__ import annotations

import os
import signal
import subprocess
from pathlib import Path
from typing import Sequence
from urllib.parse import parse_qsl

import own_machine
import world
from timeouts import patient_ini

URL_DEFAULTS = {
    "key": "red_mutex_lock:{name}",
    "host_timeout_seconds": "60",
    "announce": "yes",
    "shared_history": "yes",
}


def configuration(url: str) -> tuple[str, str]:
    """Translate a URL and its parameters. Return the keys of [redmutexd], and the other sections."""
    server, _, query = url.partition("?")
    limits = ""
    defaults = f"[defaults]\nurl = {server}\n"
    mutexes = "[mutex *]\n"
    for key, value in {**URL_DEFAULTS, **dict(parse_qsl(query))}.items():
        if key.startswith("max_"):
            limits += f"{key} = {value}\n"
        elif key.startswith("slots."):
            mutexes += f"[mutex {key.partition('.')[2]}]\nslots = {value}\n"
        else:
            defaults += f"{key} = {value}\n"
    return limits, defaults + mutexes


class Service:
    def __init__(self, url: str, before: Sequence[str], program: str) -> None:
        limits, sections = configuration(url)
        self.server = world.Daemon(sections, f"socket_mode = 0666\n{limits}", before=before, program=program)
        os.chmod(self.server.directory, 0o755)
        self.variables = {"REDMUTEX_SOCKET": self.server.path}


class Sidecar(Service):
    """A service in a container of its own, from which it cannot see its clients' processes."""

    def end_pod(self) -> None:
        """Send the image's stop signal, and delete the volume. Later clients get the daemon of a new pod."""
        (daemon,) = world.children_of(self.server.process.pid)
        os.kill(daemon, signal.SIGUSR1)
        self.server.wait()
        own_machine.remove(f"{self.server.path}*")
        self.server.start()


class UserDaemon:
    def __init__(self, url: str, before: Sequence[str], user: str) -> None:
        home = Path(own_machine.HOMES, user)
        self.variables = {"REDMUTEX_SOCKET": "user", "HOME": str(home)}
        script = "umask 077 && mkdir -p ~/.config && cat >~/.config/redmutexd.ini && redmutex ping"
        done = subprocess.run(
            [*before, "sh", "-c", script],
            input=patient_ini("[redmutexd]\n" + "".join(configuration(url))),
            env={**os.environ, **self.variables},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr
