# SPDX-License-Identifier: MIT
"""Completion in bash, zsh and fish, tested in these shells. A shell that is not installed is skipped."""

import os
import re
import shlex
import shutil
import subprocess
import unittest

import terminal
from terminal import SRCDIR, Terminal

FILES = os.path.join(SRCDIR, "client", "completion")
LIST_CHOICES = "\x0f"  # Ctrl-O, as bound by start_zsh()
# Typed text, and what the shell has to offer for its last word.
CASES = (
    ("redmutex inf", {"info"}),
    ("redmutex info ba", {"backup"}),
    ("redmutex info o", {"orders:eu", "other"}),
    ("redmutex release back", {"backup"}),
    ("redmutex run -n ba", {"backup"}),
    ("redmutex run --chil", {"--children"}),
    ("redmutex acquire --det", {"--detach"}),
    ("redmutex list --js", {"--json"}),
    ("redmutex run -s ba", {"backup"}),
    ("redmutex run --wait=5 --on-lost=kill ba", {"backup"}),
    ("redmutex run --once-p", {"--once-per"}),
    ("redmutex run --once-per '0 3 * * * UTC' ba", {"backup"}),
    ("redmutex run --once-per '0 3 * * *' backup -- printen", {"printenv"}),
    ("redmutex run --on-lost=k", {"--on-lost=kill"}),
    ("redmutex run --on-lost i", {"ignore"}),
    ("redmutex --us", {"--user"}),
    ("redmutex --user inf", {"info"}),
    ("redmutex queue ba", {"backup"}),
    (f"redmutex -s {terminal.directory}/in", {f"{terminal.directory}/ini"}),
    ("redmutex run backup printen", {"printenv"}),
    ("redmutex run -w 5 orders:eu -- printen", {"printenv"}),
)


def ask_bash(typed):
    """Like readline, splits words at = and :, and completes the part behind them."""
    words = shlex.join(re.findall(r"[=:]|(?:\\.|'[^']*'|[^ =:])+", typed)) + (" ''" if typed.endswith(" ") else "")
    begun = re.match(r"(.*[=:])?", typed.split(" ")[-1]).group()
    text = f"""
source <(redmutex completion bash)
COMP_WORDS=({words}) COMP_WORDBREAKS='=:'
COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
_redmutex
printf '%s\\n' "${{COMPREPLY[@]}}"
"""
    done = subprocess.run(["bash", "--norc", "-c", text], stdout=subprocess.PIPE, text=True)
    return {begun + line.strip() for line in done.stdout.splitlines() if line.strip()}


def ask_fish(typed):
    """The offered words, each with its description."""
    text = f"redmutex completion fish | source; complete -C {shlex.quote(typed)}"
    env = dict(os.environ, HOME=terminal.directory)
    done = subprocess.run(["fish", "-N", "-c", text], stdout=subprocess.PIPE, text=True, env=env)
    return dict(line.partition("\t")[::2] for line in done.stdout.splitlines())


def start_zsh(sourced=False):
    """zsh completes only at a terminal. This one is wide enough for each description."""
    zsh = Terminal("zsh", "-f", "-i")
    zsh.resize(60, 160)
    init = "autoload -Uz compinit; compinit -D -u"
    setup = f"{init}; source <(redmutex completion zsh)" if sourced else f"fpath=({FILES} $fpath); {init}"
    zsh.type(f"{setup}; bindkey '^O' list-choices; echo lo''aded\n")
    zsh.see(r"\nloaded")
    return zsh


def check_zsh(zsh, typed, offered):
    """zsh inserts a unique word, and lists several."""
    if len(offered) > 1:
        zsh.type(typed + "\t\t")
        for word in offered:
            zsh.see(word)
        zsh.type("\x15")
        return
    # Its line is printed by putting `echo` in front of it.
    zsh.type(typed + "\t\x01echo GOT:\n")
    zsh.see(
        r"\n(\x1b\[J)?GOT:" + typed.rsplit(" ", 1)[0].replace("'", "").replace("*", r"\*") + " " + min(offered) + r"\b"
    )


def ask_zsh(zsh, typed, expected):
    """The listed words, each with its description. Waits until all expected words are listed."""
    zsh.type(typed + "\t")
    for word in expected:
        zsh.see(rf"\n(\x1b\[J)?{word} ")
    text = zsh.seen
    zsh.type("\x15echo DO''NE\n")
    zsh.see(r"\n(\x1b\[J)?DONE")
    return dict(re.findall(r"\n(?:\x1b\[J)?([a-z-]+) +-- (.*?) *[\r\x1b]", text + zsh.seen))


def rows_of_help(*command):
    """The rows of --help: all commands, or the long options of one command, each with its description."""
    text = terminal.redmutex(*command, "--help").stdout
    row = r"^  (?:-., |    )(--[a-z-]+)(?: [A-Z]+)?  +(.*)" if command else r"^  ([a-z]+)  +(.*)"
    return dict(re.findall(row, text, re.MULTILINE))


def check_rows(zsh, typed, expected, more):
    """Each shell offers the rows of --help. `more`: words without a row, which bash lists too."""
    got = ask_bash(typed)
    assert got == {*expected, *more}, f"bash: {typed}: {got}"
    for shell, ask in (("fish", ask_fish), ("zsh", lambda typed: ask_zsh(zsh, typed, expected))):
        if shutil.which(shell):
            got = ask(typed)
            got.pop("--help", None)
            assert got == expected, f"{shell}: {typed}: {got}"


def check_help(zsh):
    """Each shell offers all commands and all their options."""
    commands = rows_of_help()
    assert len(commands) >= 13, commands
    check_rows(zsh, "redmutex ", commands, {"--user", "--url", "-s", "--socket", "--help", "--version"})
    for command in commands:
        check_rows(zsh, f"redmutex {command} --", rows_of_help(command), {"--help"})


def check_values(zsh):
    """Completion does not mistake the value of an option of `run` for the name of the mutex."""
    text = terminal.redmutex("run", "--help").stdout
    valued = re.findall(r"^  (?:-., |    )(--[a-z-]+) [A-Z]+ ", text, re.MULTILINE)
    assert len(valued) >= 8, valued
    for option in valued:
        check(zsh, f"redmutex run {option} 5 ba", {"backup"})


def check_processes(zsh):
    """Each shell offers running processes for --pid, among them its own."""
    assert min(ask_bash("redmutex acquire --pid ")).isdigit()
    if shutil.which("fish"):
        assert str(os.getpid()) in ask_fish("redmutex acquire --pid ")
    if zsh:
        # A tab would insert the digits that all pids begin with, and the next tab might then find only one.
        zsh.type(f"redmutex acquire --pid {LIST_CHOICES}")
        zsh.see(f"{zsh.pid} ")
        zsh.type("\x15")


def check_inner(zsh):
    """The command behind `run NAME` has its own completion. bash needs the package bash-completion for that."""
    typed = "redmutex run backup redmutex inf"
    if shutil.which("fish"):
        assert set(ask_fish(typed)) == {"info"}
    if zsh:
        check_zsh(zsh, typed, {"info"})


def check_install_dirs():
    """The installed shells search the directories that `make install` chooses for the two usual prefixes."""
    for shell, ask in (("zsh", "print -l $fpath"), ("fish", "string join \\n $fish_complete_path")):
        if not shutil.which(shell) or not os.path.exists("/etc/debian_version"):
            continue
        env = {"PATH": os.environ["PATH"], "HOME": os.path.dirname(os.environ["REDMUTEX_SOCKET"])}
        searched = subprocess.check_output([shell, "-c", ask], text=True, env=env).splitlines()
        for datadir in ("/usr/share", "/usr/local/share"):
            chosen = subprocess.check_output([f"{FILES}/install_dir.sh", shell, datadir], text=True).strip()
            assert chosen in searched, f"{shell} does not search {chosen}"


def check(zsh, typed, offered):
    got = ask_bash(typed)
    assert got == offered, f"bash: {typed}: {got}"
    if shutil.which("fish"):
        got = set(ask_fish(typed))
        assert got == offered, f"fish: {typed}: {got}"
    if zsh:
        check_zsh(zsh, typed, offered)


class Completion(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        terminal.start_daemon(
            "[defaults]\nurl = local:\n[mutex backup]\nkey = b\n[mutex orders:eu]\nkey = e\n"
            "[mutex other]\nkey = o\n[mutex family-*]\nkey = {name}\n"
        )
        cls.zsh = start_zsh() if shutil.which("zsh") else None

    def test_install_directories(self):
        check_install_dirs()

    def test_help(self):
        check_help(self.zsh)

    def test_values(self):
        check_values(self.zsh)

    def test_processes(self):
        check_processes(self.zsh)

    def test_inner_command(self):
        check_inner(self.zsh)

    def test_cases(self):
        for typed, offered in CASES:
            check(self.zsh, typed, offered)

    def test_job_that_has_no_lock_any_more(self):
        terminal.redmutex("run", "--once-per", "day", "family-job", "false")
        for command in "forget", "jobs":
            check(self.zsh, f"redmutex {command} fam", {"family-job"})

    def acquire(self, name):
        terminal.redmutex("acquire", "--detach", name)
        self.addCleanup(terminal.redmutex, "break", name)

    def test_bash_does_not_run_a_name_that_another_user_has_chosen(self):
        self.acquire("family-$(echo${IFS}ran)")
        assert ask_bash("redmutex info fam") == {r"family-\$\(echo\$\{IFS\}ran\)"}

    def test_name_with_spaces_is_one_word(self):
        self.acquire("family-Build and test")
        assert ask_bash(r"redmutex info family-Build\ a") == {r"family-Build\ and\ test"}
        assert ask_bash("redmutex info 'family-B") == {"family-Build and test"}
        if shutil.which("fish"):
            assert set(ask_fish("redmutex info family-B")) == {"family-Build and test"}
        if self.zsh:
            check_zsh(self.zsh, "redmutex info family-B", {"family-Build and test"})

    def test_socket_option_leads_to_the_daemon(self):
        path = os.environ["REDMUTEX_SOCKET"]
        self.addCleanup(os.environ.update, REDMUTEX_SOCKET=path)
        os.environ["REDMUTEX_SOCKET"] = "/nowhere"
        zsh = start_zsh(sourced=True) if shutil.which("zsh") else None
        check(zsh, f"redmutex info --socket {path} ba", {"backup"})
        check(zsh, f"redmutex run -s --socket={path} ba", {"backup"})
        check(zsh, f"redmutex -s {path} info ba", {"backup"})
        check(zsh, f"redmutex --socket={path} run -n ba", {"backup"})
