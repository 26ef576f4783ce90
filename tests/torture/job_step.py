# SPDX-License-Identifier: MIT
"""The processes of a job in tests/torture/jobs: `job_step.py take|work PLAN`. See job_plans.py for PLAN.

`take` acquires the plan's lock. `work` is the command of `redmutex run`, and starts the plan's children.

Whoever works under a lock holds a *witness* for each slot: a lock of fcntl(2) on the byte with the plan's number, in
the slot's file. All processes that the work starts inherit the witness, so it lasts exactly as long as the lock has to.
A command, and a program that uses a library, also has a witness that is not inherited, in the file "commands".

Node.js cannot call fcntl(2). So `take` holds the slots' witnesses for such a program, and they count only while the
program's own witness exists. Both kinds are then locks of a process, which Linux drops before it closes any socket.

Reports go to standard output, as lines of "@" and JSON.
"""

from __future__ import annotations

import fcntl
import functools
import json
import os
import signal
import struct
import subprocess
import sys
import time
from typing import Any

BUSY = 3  # the exit status that -E asks for
SHARED_SLOTS = (1, 2)  # a shared lock takes all slots that a reload gives its mutex
FLOCK = struct.Struct("hhqqi4x")  # struct flock: type, whence, start, length, pid

# Both speak the lines of tests/client/resuming_holder.c. Each task prints "held" and reads a line; tasks that hold
# locks at the same time take turns for that. "released" comes once, after the last task.
PYTHON_HOLDER = """
import json, sys, redmutex
plan = json.loads(sys.argv[1])
options = {"shared": plan["shared"], "nested": plan["depth"] > 0 or None, "take": plan["take"]}
options = {key: value for key, value in options.items() if value}

def work(lock):
    print("held", *(lock.slots or [0]), flush=True)
    sys.stdin.readline()

async def task(client, turn):
    async with client.lock(plan["name"], **options) as lock, turn:
        await asyncio.to_thread(work, lock)

async def run_tasks():
    client = redmutex.aio.Client(reconnect=3600)
    turn = asyncio.Lock()
    for error in await asyncio.gather(*(task(client, turn) for _ in range(plan["tasks"])), return_exceptions=True):
        if error:
            raise error

input()
try:
    if plan["tasks"] > 1:
        import asyncio, redmutex.aio
        asyncio.run(run_tasks())
    else:
        with redmutex.Client(reconnect=3600).lock(plan["name"], **options) as lock:
            work(lock)
except redmutex.Error as error:
    print("error", error)
else:
    print("released")
"""
NODE_HOLDER = """
const plan = JSON.parse(process.argv[1]);
const lines = require("readline").createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const options = { shared: plan.shared, nested: plan.depth > 0 || undefined, take: plan.take ?? undefined };
const client = new (require("redmutex").Client)(undefined, { reconnect: 3600000 });
const work = async (lock) => {
    console.log("held", ...(lock.slots?.length ? lock.slots : [0]));
    await lines.next();
};
let turn = Promise.resolve();
const task = () => client.lock(plan.name, options, (lock) => (turn = turn.then(() => work(lock))));
lines.next().then(async () => {
    const results = await Promise.allSettled(Array.from({ length: plan.tasks }, task));
    const error = results.find((result) => result.reason)?.reason;
    console.log(error ? `error ${error.message}` : "released");
    process.exit();
});
"""


def report(event: str, plan: dict[str, Any], **details: Any) -> None:
    about = {key: plan[key] for key in ("number", "client", "name", "depth", "shared")}
    os.write(1, f"@{json.dumps({'event': event, 'time': time.monotonic(), **about, **details})}\n".encode())


def witness_path(name: str) -> str:
    return f"{os.environ['TORTURE_WITNESSES']}/{name}"


def open_witness(name: str) -> int:
    return os.open(witness_path(name), os.O_RDWR | os.O_CREAT)


def take_witness(name: str, kind: int, plan: dict[str, Any]) -> int:
    descriptor = open_witness(name)
    command = fcntl.F_OFD_SETLK if plan["client"] == "run" else fcntl.F_SETLK
    fcntl.fcntl(descriptor, command, FLOCK.pack(kind, os.SEEK_SET, plan["number"], 1, 0))
    return descriptor


def find_rivals(descriptor: int, kind: int, start: int = 0, end: int = 1 << 32) -> list[int]:
    """Return the numbers of the plans whose witnesses conflict with this kind of lock."""
    if start == end:
        return []
    answer = fcntl.fcntl(descriptor, fcntl.F_OFD_GETLK, FLOCK.pack(kind, os.SEEK_SET, start, end - start, 0))
    found, _, number, _, _ = FLOCK.unpack(answer)
    if found == fcntl.F_UNLCK:
        return []
    return [*find_rivals(descriptor, kind, start, number), number, *find_rivals(descriptor, kind, number + 1, end)]


def running_commands() -> list[int]:
    with open(open_witness("commands"), "rb") as file:
        return find_rivals(file.fileno(), fcntl.F_WRLCK)


def report_overlap(plan: dict[str, Any], slot: int, rival: int) -> None:
    commands = running_commands()
    programs = [number for number in (plan["number"], rival) if os.path.exists(witness_path(f"program.{number}"))]
    if all(number in commands for number in programs):
        report("overlap", plan, slot=slot, rival=rival, commands=commands)


def take_witnesses(plan: dict[str, Any], slots: list[int]) -> list[int]:
    """Return the descriptors. Each depth has its own files, since nested locks only exclude their siblings."""
    report("granted", plan, slots=slots)
    kind = fcntl.F_RDLCK if plan["shared"] else fcntl.F_WRLCK
    descriptors = []
    for slot in SHARED_SLOTS if plan["shared"] and plan["depth"] == 0 else slots:
        descriptors.append(take_witness(f"{plan['name']}.{slot}.{plan['depth']}", kind, plan))
        os.set_inheritable(descriptors[-1], True)
        for rival in find_rivals(descriptors[-1], kind):
            if rival != plan["number"]:
                report_overlap(plan, slot, rival)
    return descriptors


def step(verb: str, plan: dict[str, Any]) -> list[str]:
    return [sys.executable, "-S", __file__, verb, json.dumps(plan)]


def take_with_run(plan: dict[str, Any]) -> None:
    options = ["-E", str(BUSY), "--slot-env", "TORTURE_SLOTS", *plan["options"]]
    argv = ["redmutex", "run", *options, plan["name"], "--", *step("work", plan)]
    os.environ.pop("TORTURE_SLOTS", None)
    status = subprocess.call(argv, close_fds=False)
    # A short wait can also end before the daemon has started.
    while status in (BUSY, os.EX_UNAVAILABLE) and "--keep" in plan["options"]:
        status = subprocess.call(argv, close_fds=False)
    if status != 0:
        is_refused = status in (os.EX_UNAVAILABLE, os.EX_SOFTWARE, os.EX_TEMPFAIL)
        report("refused" if is_refused else "failed", plan, reason=status)


def start_program(argv: list[str], number: int) -> subprocess.Popen[bytes]:
    """The program takes its own witness before execve(2)."""
    os.close(open_witness(f"program.{number}"))
    with open(open_witness("commands"), "rb") as file:
        take = functools.partial(fcntl.lockf, file, fcntl.LOCK_EX, 1, number)
        pipe = subprocess.PIPE
        return subprocess.Popen(argv, stdin=pipe, stdout=pipe, bufsize=0, pass_fds=[file.fileno()], preexec_fn=take)


def take_with_library(plan: dict[str, Any]) -> None:
    argv = {
        "c": [os.environ["TORTURE_C_HOLDER"], plan["name"], "shared" if plan["shared"] else "exclusive"],
        "python": [sys.executable, "-S", "-c", PYTHON_HOLDER, json.dumps(plan)],
        "node": ["node", "-e", NODE_HOLDER, json.dumps(plan)],
    }[plan["client"]]
    with start_program(argv, plan["number"]) as holder:

        def proceed() -> str:
            assert holder.stdin and holder.stdout
            try:
                holder.stdin.write(b"\n")
            except BrokenPipeError:
                pass  # its last line has the reason
            return holder.stdout.readline().decode().strip()

        n_granted = 0
        while (reply := proceed()).startswith("held"):
            n_granted += 1
            witnesses = take_witnesses(plan, [max(int(slot), 1) for slot in reply.split()[1:]])
            time.sleep(plan["seconds"] / plan["tasks"])
            for witness in witnesses:
                os.close(witness)
            if plan["dies"]:
                holder.send_signal(signal.SIGKILL)
                return
        if reply != "released":
            report("refused" if n_granted < plan["tasks"] else "failed", plan, reason=reply)


def work(plan: dict[str, Any]) -> None:
    take_witness("commands", fcntl.F_WRLCK, plan)
    take_witnesses(plan, [int(index) + 1 for index in os.environ["TORTURE_SLOTS"].split(",")])
    children = [(child, subprocess.Popen(step("take", child), close_fds=False)) for child in plan["children"]]
    time.sleep(plan["seconds"])
    for child, process in children:
        if not child["background"]:
            process.wait()


def main() -> None:
    verb = sys.argv[1]
    plan = json.loads(sys.argv[2])
    if verb == "work":
        work(plan)
    elif plan["client"] == "run":
        take_with_run(plan)
    else:
        take_with_library(plan)


if __name__ == "__main__":
    main()
