# SPDX-License-Identifier: MIT
"""The recipes of README, the guides, the manuals and examples/, quoted from their pages. check_recipes.py runs them.

Only the work is replaced. It has two steps: the first prints `working` and waits for its exit status on standard input,
and the second prints `finished`.
"""

from __future__ import annotations

import re
import shlex
import textwrap
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from url_case import PYTHON, world

README = "README.md"
JOBS = "doc/jobs.md"
APPLICATION = "doc/application.md"
SERVICE = "doc/service.md"
SCHEDULED = "doc/scheduled-jobs.md"
C_GUIDE = "doc/c.md"
UNITS = "examples/systemd/README.md"
COMING_FROM = "doc/coming-from.md"
MANUALS = sorted(f"doc/man/{path.name}" for path in Path(world.SRCDIR, "doc/man").glob("*.md"))
COMMAND_MAN = "doc/man/redmutex.1.md"
LIBRARY_MAN = "doc/man/libredmutex.3.md"
INI_MAN = "doc/man/redmutexd.ini.5.md"
PROTOCOL_MAN = "doc/man/redmutex-protocol.7.md"
DAEMON_MAN = "doc/man/redmutexd.8.md"
PAGES = (README, JOBS, APPLICATION, SERVICE, SCHEDULED, C_GUIDE, UNITS, COMING_FROM, *MANUALS)
SHOP = "examples/shop/kubernetes.yaml"
CONTAINERS = "examples/containers"
REDIS_SETTING = r"(?m)^url = (?!local:).*"

SHELL_WORK = """#!/bin/sh
echo working
read -r status
[ "$status" = 0 ] && echo finished
"""
PYTHON_WORK = """
import os, types, redmutex
has_begun = False

def step(*_):
    global has_begun
    os.write(1, b"finished\\n" if has_begun else b"working\\n")
    assert has_begun or os.read(0, 2) == b"0\\n"
    has_begun = True

async def async_steps():
    os.write(1, b"working\\n")
    has_input = asyncio.Event()
    asyncio.get_running_loop().add_reader(0, has_input.set)
    await has_input.wait()
    assert os.read(0, 2) == b"0\\n"
    os.write(1, b"finished\\n")

def print(*words, file=None):
    if file:
        file.write(f"{words}\\n")
"""
NODE_WORK = """
console.log("working");
const { once } = await import("node:events");
const [status] = await once(process.stdin, "data", { signal }).finally(() => process.stdin.destroy());
if (Number(status) !== 0) throw new Error("failed");
console.log("finished");
"""

quoted_lines: set[tuple[str, int]] = set()  # paths and line numbers


def quote(path: str, pattern: str) -> str:
    """Return the only match, or its group, and record its lines."""
    text = Path(world.SRCDIR, path).read_text("utf-8")
    matches = list(re.finditer(pattern, text, re.MULTILINE))
    assert len(matches) == 1, f"{path} has {len(matches)} matches of {pattern!r}"
    begin, end = matches[0].span(matches[0].lastindex or 0)
    first = text.count("\n", 0, begin) + 1
    quoted_lines.update((path, first + n) for n in range(len(text[begin:end].splitlines())))
    return text[begin:end]


def block(page: str, beginning: str) -> str:
    return quote(page, rf"(?s)^```\w+\n({re.escape(beginning)}.*?)^```")


def whole(path: str) -> str:
    return quote(path, r"(?s).+")


def substitute(text: str, pattern: str, replacement: str) -> str:
    text, count = re.subn(pattern, replacement, text)
    assert count > 0, f"{pattern!r} is not in {text!r}"
    return text


@dataclass(frozen=True)
class Recipe:
    daemon: str  # url, service or user
    lock: str
    script: str  # for sh(1)
    ini: str = ""
    setup: str = ""  # a script that runs once
    key: str = ""  # in Redis, if that is not red_mutex_lock:{name}
    dead_host_s: int = 60  # as README says under Limits
    checks_between_steps: bool = False  # otherwise a loss interrupts the work
    insists_on_url: bool = False  # otherwise, without REDMUTEX_URL, it uses the service
    has_time_limit: bool = True  # for a scheduled job that hangs
    deadline_s: int = 0  # when its scheduler stops it
    events: str = ""  # a script that handles $N_EVENTS events, each under its own lock

    @property
    def uses_redis(self) -> bool:
        return self.daemon == "url" or re.search(REDIS_SETTING, self.ini) is not None


def python(source: str) -> str:
    return shlex.join([PYTHON, "-c", PYTHON_WORK + source])


def first_program(page: str, lock: str) -> Recipe:
    """The body of its `with` is one step, and so runs twice."""
    source = substitute(block(page, "import redmutex"), r"print\(", "step(")
    return Recipe("url", lock, python(substitute(source, r"((?:    .*\n)+)", r"\1\1")), checks_between_steps=True)


def single_step(lock: str, source: str) -> Recipe:
    """The body of its `with` does not check the lock, so the second step comes after the `with`."""
    source = substitute(source, r"(ship|print)\(", "step(") + "step()"
    return Recipe("url", lock, python(source), checks_between_steps=True)


def shop_handler(lock: str, beginning: str, last_step: str = "") -> Recipe:
    """check_shop.py compares the guide's excerpt with the shop, and runs that with a real database."""
    source = f"""
{quote("examples/shop/shop.py", "^DAY_S = .*")}
def handle(order, step):
    event = dict(id=order, order=order)
    orders = types.SimpleNamespace(claim=step, add_paid=step, save_label=print)
    buy_label = step
"""
    source += textwrap.indent(block(APPLICATION, f"# examples/shop/shop.py\n{beginning}") + last_step, "    ")
    events = python(f"{source}\nfor n in range(int(os.environ['N_EVENTS'])): handle(n, print)")
    return Recipe("url", lock, python(f"{source}\nhandle(7, step)"), checks_between_steps=True, events=events)


def crontab(page: str, beginning: str = r"0 3 \* \* \* +") -> str:
    """The test's URL, if it has one, takes the place of the page's."""
    command = quote(page, f"^{beginning}(.*)")
    command = substitute(command.replace("/srv", "."), r"dump > [\w.]+", "work")
    return re.sub(r"--url \S+", '--url "$URL_OPTION"', command)


def unit(name: str, key: str = "ExecStart") -> str:
    line = quote(f"examples/systemd/{name}", rf"^{key}=((?:.*\\\n)*.*)")
    return line.replace("\\\n", " ").replace("$$", "$").replace("/usr/local/bin/", "")


def worker(name: str) -> str:
    return quote(f"{CONTAINERS}/{name}", r"command: \[(redmutex, run, .*--), ").replace(",", "") + " work"


def shop_job(name: str, key: str) -> str:
    """Return a value from the manifest's object with this name."""
    return quote(SHOP, rf"^metadata: {{name: {name}}}\n(?:[^-].*\n)*? +{key}").replace(",", "")


def shop_report(name: str) -> Recipe:
    """The zone is dropped, since the test moves the local time to the tick."""
    script = substitute(shop_job(name, r"command: \[(redmutex, run, .*--),$"), " Etc/UTC", "") + " work"
    return Recipe("url", "nightly", script, deadline_s=int(shop_job(name, r"activeDeadlineSeconds: (\d+)")))


def user_job(lock: str, pattern: str, **more: Any) -> Recipe:
    return Recipe("user", lock, quote(JOBS, pattern), **more)


def command(page: str, pattern: str, work: str) -> str:
    """Return a line without its comment, and with the test's work instead of its own."""
    return substitute(re.sub(r" +# .*", "", quote(page, pattern)), work, "work")


def save(path: str, text: str) -> str:
    return f"printf %s {shlex.quote(text)} >{path} && chmod +x {path}"


INSTALLED_INI = whole("etc/redmutexd.ini")
README_INI = block(README, "[defaults]")
README_SCRIPT = substitute(block(README, "token="), "redmutex exists .*", "work || exit")
TEN_HOSTS_INI = block(SERVICE, "[defaults]")
UNITS_INI = block(UNITS, "[defaults]")
CONFIG_MAP = textwrap.dedent(quote(f"{CONTAINERS}/kubernetes/config.yaml", r"(?s)redmutexd.ini: \|\n(.*)"))
BACKUP = quote(SERVICE, "^redmutex run backup .*")
GPU_SLOTS = quote(JOBS, "^redmutex --user slots .*")
MAKEFILE = block(JOBS, "LOCK :=") + "run-tests:\n\twork\n"
NODE_PROGRAM = substitute(block(APPLICATION, "import {"), r"console\.log.*", NODE_WORK)
ASYNCIO_WORKER = substitute(whole("examples/python/asyncio_worker.py"), r"await steps\(.*", "await async_steps()")
PREFORK_WORKER = substitute(whole("examples/python/prefork_worker.py"), r"workers\.map", "step() or workers.map")
CONSUL_INI = block(COMING_FROM, "[defaults]")
FAMILIES_INI = block(INI_MAN, "[defaults]\nurl = redis://localhost")
# The tests put their one server, and their key, in place of those on the page.
QUORUM_INI = substitute(block(INI_MAN, "[mutex *]\nurl = redis://one"), r"\n +redis://.*", "")
REDLOCK_PROGRAM = substitute(block(COMING_FROM, "import { Client }"), r"`\$\{(.*?)\}\?key=.*`", r"\1")
REDLOCK_PROGRAM += f"async function transfer({{ signal }}) {{{NODE_WORK}}}"

RECIPES = {
    "readme_build": Recipe("user", "build", quote(README, "`(redmutex --user run .*)`")),
    "readme_run": Recipe("service", "deploy", command(README, r"^\$ (.* &)$", "sleep .*"), INSTALLED_INI),
    "readme_try": Recipe("service", "deploy", command(README, r"^\$ (redmutex run -n .*)", "echo .*"), INSTALLED_INI),
    "readme_script": Recipe("service", "deploy", README_SCRIPT, README_INI, dead_host_s=600),
    "readme_python": replace(first_program(README, "deploy"), daemon="service", ini=README_INI),
    "readme_ini": Recipe("service", "deploy", command(README, r"^\$ (.* redis-cli .*)", "redis-cli .*"), README_INI),
    "jobs_build": user_job("build", "^redmutex --user run build .*"),
    "jobs_makefile": Recipe("user", "build", "make test", setup=save("Makefile", MAKEFILE)),
    "jobs_hook": Recipe("user", "build", "./pre-commit", setup=save("pre-commit", block(JOBS, "#!/bin/sh"))),
    "jobs_agent": user_job("build", "^ +redmutex .*--keep.*"),
    "jobs_one_gpu": user_job("gpu", ".*--children --slot-env.*", setup=GPU_SLOTS),
    "jobs_two_gpus": user_job("gpu", ".*--take 2.*", setup=GPU_SLOTS),
    "jobs_bwrap": user_job("build", r"^dir=.*\nbwrap .*\n.*", setup=quote(JOBS, "^redmutex --user start")),
    "jobs_colleague": user_job("staging-db", r"^alice\$ (.*)", ini=block(JOBS, "[mutex *]")),
    "application_python": first_program(APPLICATION, "order-42"),
    "application_node": Recipe("url", "order-42", "node ship.mjs", setup=save("ship.mjs", NODE_PROGRAM)),
    "application_label": shop_handler("order-7", "with"),
    "application_webhook": shop_handler("event-7", "try:", last_step="step()"),
    "application_cron": Recipe("url", "nightly", crontab(SCHEDULED), insists_on_url=True),
    "service_one_host": Recipe("service", "backup", BACKUP, INSTALLED_INI),
    "service_gpu": Recipe("service", "gpu", "redmutex run gpu -- work", INSTALLED_INI + block(SERVICE, "[mutex gpu]")),
    "service_ten_hosts": Recipe("service", "backup", quote(SERVICE, "^redmutex run -w .*"), TEN_HOSTS_INI),
    "service_cron": Recipe("service", "nightly", substitute(crontab(SCHEDULED), r"--url \S+", ""), TEN_HOSTS_INI),
    "unit_leader": Recipe(
        "service", "leader", unit("leader.service"), UNITS_INI, dead_host_s=int(quote(UNITS, r"(\d+) seconds below"))
    ),
    "unit_nightly": Recipe("service", "nightly", unit("nightly.service"), UNITS_INI),
    "unit_nightly_url": Recipe(
        "url",
        "nightly",
        f"env {unit('url.conf', 'Environment')} $(env | grep ^REDMUTEX_URL=) {unit('nightly.service')}",
        insists_on_url=True,
    ),
    "from_redis_py": single_step("order-42", quote(COMING_FROM, r"key=lock:{name}'\n(.*\n.*\n)")),
    "from_redlock": Recipe("url", "alice", "node transfer.mjs", setup=save("transfer.mjs", REDLOCK_PROGRAM)),
    "from_flock": Recipe(
        "service", "backup", command(COMING_FROM, "^redmutex run -w 60 .*", "ls . wc -l"), INSTALLED_INI
    ),
    "from_flock_script": Recipe(
        "service", "deploy", "bash script", TEN_HOSTS_INI, save("script", block(COMING_FROM, '[ "${LOCKED') + "work")
    ),
    "from_flock_subshell": Recipe(
        "service",
        "deploy",
        "bash script",
        TEN_HOSTS_INI,
        save("script", substitute(block(COMING_FROM, "( redmutex"), r"\./deploy", "work")),
        dead_host_s=3600,
    ),
    "from_postgresql": single_step("migrations", block(COMING_FROM, "import redmutex")),
    "from_consul": Recipe(
        "service", "service/deploy", command(COMING_FROM, "^redmutex run -w 30 .*", r"\./.*"), CONSUL_INI
    ),
    "from_consul_slots": Recipe(
        "service", "service/import", command(COMING_FROM, "^redmutex run service/.*", r"\./.*"), CONSUL_INI
    ),
    "from_etcd": Recipe("service", "deploy", command(COMING_FROM, "^redmutex run --renew .*", r"\./.*"), CONSUL_INI),
    "from_elixir": Recipe(
        "service",
        "my_mutex",
        "redmutex run my_mutex -- work",
        block(COMING_FROM, "[mutex my_mutex]"),
        key="red_mutex_lock",
    ),
    "man_user": Recipe("user", "gpu", quote(COMMAND_MAN, "^redmutex --user run gpu .*")),
    "man_try": Recipe("service", "backup", quote(COMMAND_MAN, "^redmutex run -n backup .*"), INSTALLED_INI),
    # The manual's line has no room for the -k of timeout(1).
    "man_schedule": Recipe("service", "nightly", crontab(COMMAND_MAN), TEN_HOSTS_INI, has_time_limit=False),
    "man_interval": Recipe("service", "import", quote(COMMAND_MAN, r"^\*/10 \* \* \* \* +(.*)"), TEN_HOSTS_INI),
    "man_slot_env": Recipe(
        "user",
        "web",
        quote(COMMAND_MAN, "^redmutex --user run --slot-env .*"),
        setup=quote(COMMAND_MAN, "^redmutex --user slots web .*"),
    ),
    "man_acquire": Recipe(
        "user",
        "deploy",
        substitute(block(COMMAND_MAN, "token="), r"\./deploy", "work").replace("redmutex", "redmutex --user"),
    ),
    "man_url": Recipe("url", "deploy", command(COMMAND_MAN, "^redmutex run deploy .*", r"\./.*")),
    "man_service": Recipe("service", "backup", quote(DAEMON_MAN, r"^\$ (redmutex run backup .*)"), INSTALLED_INI),
    "man_ini_hosts": Recipe("service", "backup", BACKUP, block(INI_MAN, "[defaults]\nurl = redis://redis")),
    "man_ini_families": Recipe("service", "gpu", "redmutex run gpu -- work", FAMILIES_INI),
    "man_ini_parameters": Recipe("service", "backup", BACKUP, block(INI_MAN, "[mutex *]\nurl = rediss:")),
    "man_ini_quorum": Recipe("service", "backup", BACKUP, QUORUM_INI),
    "compose_url": Recipe("url", "report", worker("compose.yaml")),
    "compose_daemon": Recipe("service", "report", worker("compose.daemon.yaml"), whole(f"{CONTAINERS}/redmutexd.ini")),
    "kubernetes_url": Recipe("url", "report", worker("kubernetes/url.yaml")),
    "kubernetes_daemonset": Recipe("service", "report", worker("kubernetes/daemonset.yaml"), CONFIG_MAP),
    "shop_report": shop_report("shop-report"),
    "shop_first_report": shop_report("shop-report-first"),
    "asyncio_worker": Recipe("url", "order-7", python(ASYNCIO_WORKER) + " 7"),
    "prefork_worker": Recipe("url", "leader", python(PREFORK_WORKER), checks_between_steps=True),
}

# These run no work under a lock, and have tests of their own in check_recipes.py.
ALERTS = (quote(COMMAND_MAN, "^redmutex check .*"), shop_job("shop-alert", r"command: \[(.*)\]"))
RESERVE = quote(JOBS, r"^.* acquire --detach .*")
EXTEND = quote(JOBS, "^redmutex --user extend .*")
RELEASE = quote(JOBS, "^redmutex --user release .*")
REMOVE_DAEMON = block(JOBS, "redmutex --user stop")
AT_BOOT = crontab(SCHEDULED, "@reboot +sleep 60; ")
RECORD_SUCCESS = quote(SCHEDULED, "^redmutex run .* -- true$")
TRIAL = quote(SERVICE, r"^first\$ +(.* --) ") + " work"
IS_SHARED = quote(SERVICE, r"^second\$ (.*)")
CLEANUP_CONDITION = unit("cleanup.service", "ExecCondition")

# Why the rest is in no row here. An entry is a page and a pattern for quote(), or a pattern of file names.
EXEMPT: dict[str, list[str | tuple[str, str]]] = {
    "check_c_recipes.py has its rows": [
        (README, "^#include <err"),
        (C_GUIDE, "^ +redmutex_simple_t .*\n\n"),
        (LIBRARY_MAN, "^ +redmutex_simple_t "),
        (LIBRARY_MAN, "^static int report"),
        "examples/*.c",
    ],
    "check_connection_lock.py and check_process_lock.py have the rows of the protocol": [
        (README, "^> ACQUIRE"),
        (PROTOCOL_MAN, "^> ACQUIRE"),
        "examples/protocol/*",
    ],
    "tests/python/check_redis_py.py runs it": [
        (COMING_FROM, "^with cache.lock"),
        (COMING_FROM, "^def deposit"),
        (COMING_FROM, "^def enqueue"),
        (COMING_FROM, "^async def locked"),
        (COMING_FROM, "^redmutex exists"),
    ],
    "it shows a local feature, and tests/tree/check_examples.py runs it": [
        (COMMAND_MAN, r"^redmutex --user run db -c \\\n.*"),
        (DAEMON_MAN, r"^\$ redmutex -s .*"),
    ],
    "tests/client/check_detached.py has this case": [(COMMAND_MAN, "^redmutex --user run db -c 'setsid.*")],
    "check_fences.py runs it on a database": [(COMMAND_MAN, "^UPDATE t SET fence")],
    "check_rebooting.py runs it on two hosts": [(COMMAND_MAN, "^redmutex drain && .*")],
    "it is another product's program, a screen, or a list of prototypes": [
        (COMING_FROM, "^import Redlock"),
        (COMMAND_MAN, "^NAME +STATE"),
        (LIBRARY_MAN, "^int redmutex_simple_lock"),
    ],
    "it needs the database of check_shop.py": [
        (APPLICATION, "^flask --app"),
        "examples/shop/orders.py",
    ],
    "it needs Docker, and has the same mount and command as jobs_bwrap": [(JOBS, "^docker run")],
    "it needs systemd, as in tests/systemd": [
        (UNITS, r"^\[Unit\]"),
        "examples/systemd/nightly.timer",
        "examples/systemd/reboot-*",
        "examples/systemd/session.conf",
    ],
    "tests/systemd/install.sh runs it without systemd": [(SERVICE, "^socket_group")],
    "it repeats jobs_colleague and jobs_build": [(JOBS, r"(?:^bob\$ .*\n)+")],
    "tests/service/check_verdicts.py runs it": [(SCHEDULED, r"^\$ redmutex jobs"), (SCHEDULED, "^redmutex check$")],
    "it repeats readme_run": [(README, r"^\$ redmutex run deploy -- echo")],
    "it takes no lock": [
        (README, r"^redmutex \(command\)"),
        (JOBS, "^redmutex --user log --since"),
    ],
    "it builds, installs or tests": [
        (README, "^scripts/quickstart"),
        (README, "^scripts/install"),
        (README, "^sudo apt"),
        (APPLICATION, "^scripts/package"),
        (SERVICE, "^scripts/install"),
        (C_GUIDE, "^cc deploy"),
        (C_GUIDE, "^cc examples"),
        (SERVICE, "^```sh\n(sudo redmutexd -t)"),
        (SERVICE, "^sudo apt"),
        (SERVICE, "^sudo install"),
        (LIBRARY_MAN, "^find_package"),
        (LIBRARY_MAN, "^executable"),
        (DAEMON_MAN, "^# redmutexd -t"),
        (DAEMON_MAN, "^# systemctl kill"),
        "examples/*/Containerfile*",
        "examples/shop/*test*",
    ],
    "it configures another program": [
        (SERVICE, "^bind "),
        (UNITS, r"^\$nrconf"),
        (DAEMON_MAN, "^After="),
        (DAEMON_MAN, "^ACL SETUSER locker"),
        (DAEMON_MAN, "^ACL SETUSER watcher"),
        f"{CONTAINERS}/compose.redis.yaml",
    ],
}
