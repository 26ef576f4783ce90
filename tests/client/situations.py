# SPDX-License-Identifier: MIT
"""The table of situations: what happens, by what runs, by how the lock is held. outcome() gives each cell.

check_situations.py plays them. A new option that changes the fate of processes or locks gets a row here.
"""

from dataclasses import dataclass, field
from typing import Optional, Tuple


@dataclass(frozen=True)
class Step:
    """A process `sh step NAME`, which works until the test lets it finish."""

    name: str
    is_command: bool = False
    is_relayed: bool = False  # the command passes SIGTERM on to it, and waits for it
    group: str = "job"  # "job", that of the "command", or its "own"
    outlasts: bool = False  # it was started with &, and the command does not wait for it
    detached: str = ""  # it is detached "now", or "later", when its parent has ended
    catches: bool = False  # SIGTERM
    is_foreign: bool = False  # of another user, and hidden by hidepid=2


@dataclass(frozen=True)
class Work:
    text: str  # for sh -c
    steps: Tuple[Step, ...]
    failure: int = 3  # its exit status when its steps fail
    may_fail: bool = False  # in place of dying of a signal that has ended its steps first
    has_next: bool = False  # it creates the file `next` after its steps, unless it is ended


MAIN = Step("main", is_command=True)
THEN = "; status=$?; : >next; exit $status"
WORKS = {
    "one program": Work("exec sh step main", (MAIN,)),
    "a script with steps": Work("sh step dump" + THEN, (Step("dump"),), has_next=True),
    "a pipeline": Work("sh step a | sh step b", (Step("a"), Step("b"))),
    "make -j": Work(
        "exec make -s -j2", (Step("a", is_relayed=True), Step("b", is_relayed=True)), failure=2, may_fail=True
    ),
    "timeout(1)": Work("exec timeout 600 sh step test", (Step("test", is_relayed=True, group="command"),)),
    "a worker with its own session": Work("setsid sh step worker & wait $!", (Step("worker", group="own"),)),
    "work in the background, with a line feed in its name": Work(
        "ln -s /bin/sh 's\n) Z'; './s\n) Z' step rest later & exec sh step main",
        (MAIN, Step("rest", outlasts=True)),
    ),
    "a detached process": Work(
        "(setsid sh step detached later &); exec sh step main",
        (MAIN, Step("detached", group="own", outlasts=True, detached="now")),
    ),
    "nohup": Work("nohup sh step app later & exec sh step main", (MAIN, Step("app", outlasts=True, detached="later"))),
    "sudo": Work("$BECOME sh step other" + THEN, (Step("other", is_foreign=True),), has_next=True),
    "a program that catches SIGTERM": Work(
        "exec sh step main soon catch", (Step("main", is_command=True, catches=True),)
    ),
}


@dataclass(frozen=True)
class Holder:
    text: str  # for sh -c; "$@" is the command, and $LEASE are options
    # The first process is "guarded" by rmx-guard, a plain "parent" of the command, or the "command" itself.
    kind: str
    keeps: str  # what keeps the lock beside the first process: "work", "all" or "nothing"
    twin: str = ""  # the same with flock(1)
    is_script: bool = False  # after Ctrl-C, it waits for the command


HOLDERS = {
    "run": Holder('exec redmutex run $LEASE m "$@"', "guarded", "work", "flock"),
    "run -o": Holder('exec redmutex run $LEASE -o m "$@"', "guarded", "nothing", "flock -o"),
    "run --children": Holder('exec redmutex run $LEASE --children m "$@"', "guarded", "all"),
    "run -F": Holder('exec redmutex run $LEASE -F m "$@"', "command", "nothing", "flock -F"),
    "acquire --pid": Holder(
        'trap "exit 130" INT; lock=$(redmutex acquire $LEASE --pid $$ m) || exit; "$@"; status=$?; '
        'redmutex release m "$lock" 2>/dev/null; exit $status',
        "parent",
        "nothing",
        is_script=True,
    ),
}
FLOCKS = {
    "flock": Holder('exec flock file "$@"', "parent", "all"),
    "flock -o": Holder('exec flock -o file "$@"', "parent", "nothing"),
    "flock -F": Holder('exec flock -F file "$@"', "command", "all"),
}


@dataclass(frozen=True)
class Event:
    # "finish": the steps may finish afterwards; "loss" of the lock; or a signal: "INT", "TERM", "KILL".
    kind: str
    target: str = ""  # of the signal: the "first" process, its "group", the "guard", the "command"
    status: Optional[int] = None  # in place of the one that follows from the kind
    message: str = ""  # of a loss
    needs_daemon: bool = False


RUNS_OUT = r"lock 'm' (is about to expire|could not be renewed|was lost \((expired|unavailable)\)(: .*)?); .*"
EVENTS = {
    "it ends": Event("finish"),
    "it fails": Event("finish"),
    "Ctrl-C": Event("INT", "group"),
    "Ctrl-Z, fg": Event("finish"),
    "SIGTERM": Event("TERM", "first"),
    "SIGTERM to the group": Event("TERM", "group"),
    "timeout(1) expires": Event("TERM", "group", status=124),
    "kill -9": Event("KILL", "first"),
    "kill -9 of the group": Event("KILL", "group"),
    "kill -9 of the guard": Event("KILL", "guard"),
    "kill -9 of the command": Event("KILL", "command"),
    "break": Event("loss", message=r"lock 'm' was lost \(broken\); .*", needs_daemon=True),
    "the lease ends": Event("loss", message=RUNS_OUT, needs_daemon=True),
    "the store dies": Event("loss", message=RUNS_OUT, needs_daemon=True),
    "the daemon hangs": Event("loss", message=RUNS_OUT, needs_daemon=True),
    "the daemon stops": Event("loss", message=r"lock 'm' was lost \(shutdown\); .*", needs_daemon=True),
    "the daemon is upgraded": Event("finish", needs_daemon=True),
}
STATUSES = {"finish": 0, "loss": 76, "INT": 130, "TERM": 143, "KILL": 137}
MAY_NOT_END = r"cannot kill a process \(pid \d+\), which belongs to another user; waiting for it to exit"
STAYS_LOCKED = r"'m' stays locked until .* \(pid \d+\).* exits?; use -o .*, or --children to wait"
RELEASED = r"released 'm', but .* \(pid \d+\).* still running; use --children .*"


@dataclass(frozen=True)
class Outcome:
    """After the event, and before the test lets the living steps finish."""

    living: Tuple[Step, ...]
    locked: bool
    status: int
    waits: bool  # the first process exits only when the living steps have finished
    goes_on: bool  # the command reaches its next step
    says: Tuple[str, ...] = field(default=(), compare=False)  # patterns of all messages, in their order


def exists(event: Event, holder: Holder) -> bool:
    if event.needs_daemon and holder in FLOCKS.values():
        return False
    return event.target != "guard" or holder.kind == "guarded"


def signal_reaches_command(event: Event, work: Work, holder: Holder) -> bool:
    if event.target == "first":
        return holder.kind != "parent"
    if event.target == "group" and any(step.group == "command" for step in work.steps):
        return holder.kind != "parent"
    return True


def is_ended(step: Step, event: Event, work: Work, holder: Holder) -> bool:
    """Does the event end this step?"""
    guarded = holder.kind == "guarded"
    if event.kind == "finish":
        return not step.outlasts
    reached = signal_reaches_command(event, work, holder)
    in_group = event.target == "group" and (step.group == "job" or step.group == "command" and reached)
    if event.kind == "KILL" and (in_group or step.is_command and reached):
        return True
    if event.kind == "loss" or event.kind == "KILL" and event.target != "command":
        return guarded and not step.is_foreign and (step.detached != "now" or holder.keeps == "all")
    if event.kind == "KILL" or step.catches and event.kind == "TERM":
        return False
    if in_group and not (event.kind == "INT" and step.outlasts):  # a shell makes & ignore Ctrl-C
        return True
    if guarded and holder.keeps == "all":
        return not step.is_foreign
    return reached and (step.is_command or step.is_relayed)


def outcome(event_name: str, work: Work, holder: Holder) -> Outcome:
    event = EVENTS[event_name]
    guarded = holder.kind == "guarded"
    living = tuple(step for step in work.steps if not is_ended(step, event, work, holder))
    if event.kind == "loss" and not guarded:
        return Outcome(living, event_name == "the daemon stops", 0, True, True)

    command_lives = event.kind != "finish" and (
        not signal_reaches_command(event, work, holder) or any(step.catches for step in living)
    )
    # `run` ends the work, and holds the lock until that is done.
    ends_work = guarded and (event.kind == "loss" or event.kind == "KILL" and event.target != "command")
    keeps = "work" if ends_work and holder.keeps == "nothing" else holder.keeps
    kept = any(keeps == "all" or keeps == "work" and not step.detached for step in living)
    first_is_killed = event.target in ("first", "group") and (holder.kind == "parent" or event.kind == "KILL")
    if holder.is_script and event.kind == "INT":
        return Outcome(living, command_lives, STATUSES["INT"], command_lives, command_lives)
    waits = not first_is_killed and (command_lives or guarded and kept and (ends_work or keeps == "all"))

    status = work.failure if event_name == "it fails" else STATUSES[event.kind]
    says = [event.message] if event.message else []
    if guarded and kept and (ends_work or keeps == "all" and event.kind in ("INT", "TERM")):
        says += [MAY_NOT_END for step in living if step.is_foreign]
    elif guarded and kept and keeps == "work" and not command_lives:
        says.append(STAYS_LOCKED)
    if event.target == "guard":
        says.append("the helper process rmx-guard was killed, so the command was killed too")
    return Outcome(
        living,
        locked=(event.kind != "loss" or event_name == "the daemon stops") and (kept or waits),
        status=event.status or (0 if waits and command_lives else status),
        waits=waits,
        goes_on=event.kind == "finish" or command_lives,
        says=tuple(says),
    )


def difference(event: Event, work: Work, holder: Holder) -> str:
    """The row of doc/coming-from.md that allows this cell to differ from that of flock(1); "": none."""
    if event.kind == "KILL" and event.target != "command" and holder.kind == "guarded":
        return "`kill -9` of `flock` or `redmutex run`"
    if holder.kind == "command" and event.kind != "loss":
        return "`-F`, and the command leaves processes behind"
    if event.kind == "TERM" and event.target == "first":
        return "SIGTERM to `flock` or `redmutex run` alone"
    if event.target == "group" and any(step.group == "command" for step in work.steps):
        return "a signal to the group, and the command has a group of its own"
    if event.kind == "TERM" and any(step.catches for step in work.steps):
        return "the command catches Ctrl-C or SIGTERM"
    if any(step.detached for step in work.steps):
        return "the command has started a detached process"
    return ""
