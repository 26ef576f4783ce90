# SPDX-License-Identifier: MIT
"""Types README's code blocks into one shell, in order, and checks what they print.

This installs redmutexd and starts services, so run it only through install.sh, in that test's container.
"""

import os
import re
from pathlib import Path

import terminal
import world
from pages import Example, examples_of

README = Path(world.SRCDIR, "README.md").read_text("utf-8")
HAS_SYSTEMD = os.path.isdir("/run/systemd/system")
TOKEN = r"[A-Za-z0-9+/]{43}="
# The parts of README's output that differ in each run.
VARYING = rf"{TOKEN}|\b(alice|root)\b|\b\d+m?s\b|\b\d\d+\b|\([~/].*"


def quote(pattern: str) -> str:
    [text] = re.findall(pattern, README)
    return str(text)


def expect(printed: str, shown: str) -> None:
    printed_words, shown_words = (re.sub(VARYING, "*", text).split() for text in (printed, shown))
    assert printed_words == shown_words, f"expected {shown!r}, got {printed!r}"


def without_systemd(command: str) -> str:
    """Return what README says to run instead."""
    _, _, alternative = command.partition("# without systemd: ")
    if alternative:
        return alternative
    if "systemctl enable" in command:
        return quote(r"Instead of the last two lines, run\s`(.*?)`")
    if "usermod" in command:
        return "true"
    return command.removeprefix("sudo ")


class Shell(terminal.Terminal):
    PROMPT = r"<status (\d+)>"

    def __init__(self) -> None:
        # Unlike PS1, this also takes effect in the shell that newgrp starts.
        os.environ.update(PROMPT_COMMAND="PS1='<status $?>'; stty -echo cols 200", TERM="dumb")
        super().__init__("bash")
        self.see(self.PROMPT)

    def run(self, command: str, status: int = 0) -> str:
        """Return the output, without the shell's reports about background jobs."""
        if not HAS_SYSTEMD:
            command = without_systemd(command)
        print(f"$ {command}", flush=True)
        self.type(f"{command}\n")
        prompt = self.see(self.PROMPT)
        printed = self.seen[: prompt.start()].replace("\r\n", "\n")
        print(printed, end="", flush=True)
        assert int(prompt[1]) == status, f"expected status {status}, got {prompt[1]}"
        return re.sub(r"(?m)^\[\d\].*\n", "", printed)


def follow_sh(shell: Shell, text: str) -> None:
    for command in text.splitlines():
        if not command.startswith("scripts/test"):  # the step `first` of .ci/run runs it
            shell.run(command)


def follow_console(shell: Shell, text: str) -> None:
    for command, shown in re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", text):
        expect(shell.run(command, 1 if "nothing ran" in shown else 0), shown)
        # A person types more slowly than these commands take effect.
        if command.endswith("&"):
            world.until("the holder", lambda: "sleep" in shell.run("redmutex list"))
        elif command.startswith("kill"):
            shell.run("redmutex wait deploy")


def follow_c(shell: Shell, text: str) -> None:
    Path(quote(r"Save this as `(.*?)`")).write_text(text)
    expect(shell.run(quote(r"`(cc .*?)`") + " && ./deploy"), "")


def follow_python(shell: Shell, text: str) -> None:
    Path("deploy.py").write_text(text)
    expect(shell.run("python3 deploy.py"), "deploying")


def follow_session(shell: Shell, text: str) -> None:
    shell.type(text.splitlines()[0].removeprefix("$ ") + "\n")
    token = ""
    for request, shown in re.findall(r"> (.*)\n< (.*)", text):
        shell.type(re.sub(TOKEN, token, request) + "\n")
        reply = shell.see(r"(.+)\r\n")[1]
        print(reply)
        expect(reply, shown)
        if request.startswith("ACQUIRE"):
            token = reply.split()[1]
    shell.type("\x04")
    shell.see("<status 0>")


def follow_ini(shell: Shell, text: str) -> None:
    Path("edited.ini").write_text(text)
    shell.run("sudo cp edited.ini " + quote(r"replace the contents of `(.*?)`"))
    shell.run("sudo redmutexd -t --strict")


FOLLOW = {
    "sh": follow_sh,
    "console": follow_console,
    "c": follow_c,
    "python": follow_python,
    "session": follow_session,
    "ini": follow_ini,
}


def check_uses_redis(shell: Shell, example: Example) -> None:
    """The examples print the same with a local lock. But each grant by Redis leaves a new fence there."""
    get_fence = "redis-cli get '{red_mutex_lock:deploy}:fence'"
    before = shell.run(get_fence)
    FOLLOW[example.kind](shell, example.text)
    assert shell.run(get_fence) != before, f"the lock of {example} was not in Redis"
    shell.run("redmutex exists deploy", 1)


def main() -> None:
    assert os.getcwd() == "/home/alice/redmutexd", "refusing to run outside the container of install.sh"
    terminal.WAIT_S = 300  # for the scripts that build
    shell = Shell()
    _diagram, *examples = examples_of("README.md")
    assert "Connection refused" in shell.run("redis-cli ping", 1)
    for example in examples:
        FOLLOW[example.kind](shell, example.text)

    usage = quote(r"(?s)\n## Usage\n(.*?)\n## ")
    for example in examples:
        if example.text in usage:
            check_uses_redis(shell, example)


if __name__ == "__main__":
    main()
