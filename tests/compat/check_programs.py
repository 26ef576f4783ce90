# SPDX-License-Identifier: MIT
"""
Programs that were written against the last release print the same with this one, and so do those that read the files
which any release has stored. See CONTRIBUTING.md.
"""

import difflib
import json
import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path
from typing import Callable, NamedTuple, Optional

import own_machine
import releases
import world
from versions import NO_NODE, has_node

HERE = Path(world.SRCDIR, "tests/compat")
DATA = Path(world.SRCDIR, "tests/data")
PREFIX = Path("/tmp/prefix")
NEXT = Path("/tmp/next")
WORK = Path("/tmp/work")
STAGE = Path("/mnt/stage")  # copies that every user can read, and that outlast a test
INTERPRETERS = {".sh": "bash", ".py": "python3", ".mjs": "node"}
ENVIRONMENT = {
    "PATH": f"{PREFIX}/bin:{PREFIX}/sbin:{STAGE}/bin:/usr/bin:/bin",
    "HOME": f"{own_machine.HOMES}/me",
    "LC_ALL": "C.UTF-8",
    "LD_LIBRARY_PATH": f"{PREFIX}/lib",
    "PYTHONPATH": f"{STAGE}/site",
    "REDMUTEX_SOCKET": f"{WORK}/service.sock",
    "OWN_MACHINE_UID": os.environ.get("OWN_MACHINE_UID", ""),
}


class Setup(NamedTuple):
    """For each part: whether it is of this release, instead of the program's own."""

    client: bool  # the command and the C library
    packages: bool  # for Python and Node.js, which a project may have pinned
    daemon: bool
    upgrade: bool = False
    bundled: bool = False  # the packages contain the program of their release


SETUPS = {
    "own_release": Setup(client=False, packages=False, daemon=False),
    "new_client": Setup(client=True, packages=True, daemon=False),
    "new_daemon": Setup(client=False, packages=False, daemon=True),
    "both_new": Setup(client=True, packages=True, daemon=True),
    "old_packages": Setup(client=True, packages=False, daemon=True, bundled=True),
    "old_packages_without_program": Setup(client=True, packages=False, daemon=True),
    "upgrade": Setup(client=False, packages=False, daemon=False, upgrade=True),
}
RECORDS = "REDMUTEX_RECORD" in os.environ
# Each setup takes over a minute, and these tests run alone. So the others are left to `.ci/run setups`.
SELECTED_SETUPS = list(SETUPS) if RECORDS or os.environ.get("SETUPS") == "all" else ["both_new"]
ALWAYS_RUN = {"c_library", "json", "node_locks", "python_locks", "statuses", "stored_files", "url_jobs"}


def stage_new() -> Path:
    """Return the prefix of the release under test: this build, unless REDMUTEX_NEW names another."""
    if "REDMUTEX_NEW" in os.environ:
        return stage_old(os.environ["REDMUTEX_NEW"])
    prefix = STAGE / "new"
    if prefix.exists():
        return prefix
    library = Path(world.BUILD, "client/.libs/libredmutex.so.0")
    if not library.exists():
        raise unittest.SkipTest("the shared library is not built")
    for source, directory in ((world.DAEMON, "sbin"), (f"{world.BUILD}/client/redmutex", "bin"), (library, "lib")):
        (prefix / directory).mkdir(parents=True)
        shutil.copy(source, prefix / directory)
    shutil.copytree(f"{world.SRCDIR}/client/python/redmutex", prefix / "python/redmutex")
    shutil.copytree(f"{world.SRCDIR}/client/node", prefix / "node", ignore=shutil.ignore_patterns("node_modules"))
    return prefix


def stage_old(installation: str) -> Path:
    prefix = STAGE / installation.replace("/", "_")
    if not prefix.exists():
        shutil.copytree(installation, prefix)
    return prefix


def stage_bundled(installation: Path, version: str) -> Path:
    """Return a copy whose packages find their own program, as a wheel and an npm package do."""
    prefix = STAGE / f"bundled-{version}"
    if prefix.exists():
        return prefix
    shutil.copytree(installation, prefix)
    for link in (prefix / "python/redmutex/bin/redmutex", prefix / f"node/bin/redmutex-linux-{os.uname().machine}"):
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(prefix / "bin/redmutex")
    return prefix


def install(prefix: Path, client: Path, packages: Path, daemon: Path) -> None:
    for source, file in ((daemon, "sbin/redmutexd"), (client, "bin/redmutex"), (client, "lib/libredmutex.so.0")):
        (prefix / file).parent.mkdir(parents=True)
        (prefix / file).parent.chmod(0o777)  # `machine upgrade` may run as another user
        shutil.copy(source / file, prefix / file)
    for package in ("python", "node"):
        (prefix / package).symlink_to(packages / package)
    prefix.chmod(0o777)


def build(source: Path, version: str) -> Path:
    """Compile a C program once, with the header of its release. It finds the library when it runs."""
    binary = STAGE / "bin" / f"{source.stem}-{version}"
    if not binary.exists():
        header = DATA / f"redmutex-{version}"
        library = stage_new() / "lib/libredmutex.so.0"
        subprocess.run(["cc", "-pthread", "-I", header, "-o", binary, source, library], check=True)
    return binary


def command_of(program: Path, version: str) -> list[str]:
    if program.suffix == ".c":
        return [str(build(program, version))]
    if program.suffix == ".mjs" and not has_node():
        raise unittest.SkipTest(NO_NODE)
    interpreter = shutil.which(INTERPRETERS[program.suffix], path=f"{STAGE}/bin:/usr/bin:/bin")
    interpreter = interpreter or shutil.which(INTERPRETERS[program.suffix])
    if interpreter is None:
        raise unittest.SkipTest(f"{INTERPRETERS[program.suffix]} is not installed")
    return [interpreter, str(WORK / program.name)]


def extends(new: object, old: object) -> bool:
    """True if two JSON values are equal, apart from members that only `new` has."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(key in new and extends(new[key], value) for key, value in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return len(new) == len(old) and all(map(extends, new, old))
    return type(new) is type(old) and new == old


def is_same_line(new: str, old: str) -> bool:
    try:
        return new == old or extends(json.loads(new), json.loads(old))
    except ValueError:
        return False


def without_added_metrics(lines: list[str], expected: list[str]) -> list[str]:
    """Leave out the lines that begin with a metric which the release's output does not have at all."""
    known = {line.partition(" ")[0] for line in expected}
    return [line for line in lines if not re.match(r"redmutexd_\w+ ", line) or line.partition(" ")[0] in known]


def reap() -> None:
    """End whatever the program has left, and remove its files."""
    own_machine.end_all()
    own_machine.remove(str(PREFIX), str(NEXT), str(WORK), "/tmp/redmutexd-*", "/dev/shm/*")
    own_machine.remove(f"{own_machine.HOMES}/*/*", f"{own_machine.HOMES}/*/.*")


def run(command: list[str]) -> tuple[Optional[int], list[str], str]:
    """Return the exit status (None: it hangs), the lines of standard output, and standard error."""
    # Files instead of pipes, which the program's background jobs would keep open.
    with open(STAGE / "out", "w+", encoding="utf-8") as out, open(STAGE / "err", "w+", encoding="utf-8") as err:
        process = subprocess.Popen(command, env=ENVIRONMENT, cwd=WORK, stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        try:
            status = process.wait(2 * world.WAIT_S)
        except subprocess.TimeoutExpired:
            status = None
            process.kill()
            process.wait()
    return status, (STAGE / "out").read_text("utf-8").splitlines(), (STAGE / "err").read_text("utf-8", "replace")


def can_test_tls() -> bool:
    return bool(shutil.which("openssl")) and "#define HAVE_TLS" in Path(world.BUILD, "config.h").read_text("utf-8")


def check(test: unittest.TestCase, program: Path, version: str, setup: Setup) -> None:
    world.limit(5 * world.WAIT_S)
    own_machine.require()
    test.addCleanup(reap)
    if program.stem.endswith("_tls") and not can_test_tls():
        test.skipTest("this needs openssl(1), and a daemon with TLS")
    if program.stem.endswith("_zones") and not Path("/usr/share/zoneinfo/Asia").exists():
        test.skipTest("tzdata is not installed")
    if program.stem.endswith("_promtool") and not shutil.which("promtool", path=ENVIRONMENT["PATH"]):
        test.skipTest("promtool is not installed")
    new = stage_new()
    own = new if setup == SETUPS["both_new"] else stage_old(releases.prefix(version))
    if setup.bundled:
        own = stage_bundled(own, version)
    install(PREFIX, *(new if is_new else own for is_new in (setup.client, setup.packages, setup.daemon)))
    if setup.upgrade:
        install(NEXT, new, new, new)
    shutil.copytree(program.parent, WORK, copy_function=shutil.copyfile)
    if program.with_suffix(".ini").exists():
        shutil.copyfile(program.with_suffix(".ini"), WORK / "service.ini")
    WORK.chmod(0o777)
    (WORK / "node_modules").mkdir()
    (WORK / "node_modules/redmutex").symlink_to(PREFIX / "node")
    subprocess.run([STAGE / "bin/machine", "start"], env=ENVIRONMENT, check=True, stderr=subprocess.DEVNULL)

    status, lines, complaints = run(command_of(program, version))
    if status == world.SKIPPED:
        test.skipTest("only root can play another user")
    output = program.with_suffix(".out")
    if RECORDS and setup == SETUPS["own_release"] and output.stat().st_size == 0:
        output.write_text("".join(f"{line}\n" for line in lines), "utf-8")
    expected = output.read_text("utf-8").splitlines()
    lines = without_added_metrics(lines, expected)
    if status != 0 or len(lines) != len(expected) or not all(map(is_same_line, lines, expected)):
        difference = "\n".join(difflib.unified_diff(expected, lines, "released", "now", lineterm=""))
        test.fail(f"{'no end' if status is None else f'status {status}'}\n{difference}\nstandard error:\n{complaints}")


def read_exceptions() -> set[tuple[str, str]]:
    lines = (HERE / "exceptions.txt").read_text("utf-8").splitlines()
    rows = [line.split(maxsplit=2) for line in lines if line and not line.startswith("#")]
    return {(program, setup) for program, setup, _reason in rows}


def makes_a_difference(setup: str, program: Path) -> bool:
    if setup == "own_release":  # it has no part of this release, and only serves to record an output
        return RECORDS
    if setup == "upgrade":
        return "machine upgrade" in program.read_text("utf-8")
    return not setup.startswith("old_packages") or program.name.startswith(("python_", "node_"))


def case_of(program: Path, version: str, setup: Setup) -> Callable[[unittest.TestCase], None]:
    return lambda test: check(test, program, version, setup)


def is_selected(program: Path) -> bool:
    """These tests run alone, so scripts/test leaves most of them to CI."""
    return world.TEST_ALL or program.stem in ALWAYS_RUN


def cases_of(directory: Path) -> type:
    """Return a class with a test for each program and setup. Stored files are read by this release alone."""
    kind, _, version = directory.name.partition("-")
    exceptions = read_exceptions()
    cases = {}
    for output in sorted(directory.glob("*.out")):
        (program,) = set(directory.glob(f"{output.stem}.*")) - {output, output.with_suffix(".ini")}
        if kind == "stored":
            cases[f"test_{output.stem}"] = case_of(program, version, SETUPS["both_new"])
            continue
        for name, setup in SETUPS.items():
            is_excepted = any((program.name, word) in exceptions for word in (name, "all"))
            if is_excepted or name not in SELECTED_SETUPS or not makes_a_difference(name, program):
                continue
            if releases.has(version) or (name == "both_new" and is_selected(program)):
                cases[f"test_{output.stem}_{name}"] = case_of(program, version, setup)
            else:  # one skipped test stands for all of these
                cases["test_with_parts_of_the_release"] = lambda test: test.skipTest(releases.REASON)
    return type(f"{kind.title()}_{version.replace('.', '_')}", (unittest.TestCase,), cases)


def setUpModule() -> None:
    os.umask(0o022)
    (STAGE / "bin").mkdir(parents=True)
    shutil.copy(HERE / "machine", STAGE / "bin")
    if has_node():  # /usr/bin may have an older one
        (STAGE / "bin/node").symlink_to(str(shutil.which("node")))
    # A process keeps the package that it has started with: it may import more of it after an upgrade.
    (STAGE / "site").mkdir()
    choose_package = f"import os, sys\nsys.path.insert(0, os.path.realpath('{PREFIX}/python'))\n"
    (STAGE / "site/sitecustomize.py").write_text(choose_package, "utf-8")


DIRECTORIES = [DATA / f"programs-{releases.last()}", *sorted(DATA.glob("stored-*"))]
globals().update({cases.__name__: cases for cases in map(cases_of, DIRECTORIES)})
