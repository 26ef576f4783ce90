# SPDX-License-Identifier: MIT
"""A test that has a machine of its own, as far as `redmutex --user` can see: an empty /tmp, /dev/shm and
/run/user, a copy of /etc, homes, network and processes.

Without that, it would meet the daemon of whoever runs the test. All processes end with the test.
tests/run enters the namespaces for each file that imports this module. Other programs call enter().
"""

import glob
import os
import shutil
import signal
import subprocess
import sys
from typing import Optional

import releases
import world

HOMES = "/mnt/home"
PROGRAMS = "/mnt/build"  # the build directory, where other users can reach it
# Root can play further users.
ALICE = 1000
MALLORY = 1001
UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
if os.getuid() != 0:
    UNSHARE.append("--map-root-user")

# Arguments: the build directory, the directories that /tmp and /mnt must not hide, --, the command.
ENTER = """
set -e
ip link set lo up
[ -d /run/user ] || mount -t tmpfs -o mode=755 none /run
mkdir -p /run/user
mount -t tmpfs -o mode=755 none /run/user
real=/run/user
mkdir $real/build $real/mnt $real/tmp
mount --rbind "$1" $real/build
mount --rbind /mnt $real/mnt
mount --rbind /tmp $real/tmp
mount -t tmpfs -o mode=755 none /mnt
mount -t tmpfs -o mode=1777 none /tmp
mkdir /mnt/build /mnt/own-machine
while shift && [ "$1" != -- ]; do
    case $1 in
    /mnt/* | /tmp/*) mkdir -p "$1" && mount --rbind "$real$1" "$1" ;;
    esac
done
mount --rbind $real/build /mnt/build
umount -l $real/*
rmdir $real/*
# A mount on a single file would vanish when the host replaces that file, as useradd(8) does.
cp -a /etc /mnt/etc 2>/dev/null || [ -e /mnt/etc/passwd ]
mount --bind /mnt/etc /etc
[ ! -d /dev/shm ] || mount -t tmpfs -o mode=1777 none /dev/shm
cd "$PWD"
shift
exec "$@"
"""


def is_inside() -> bool:
    return "OWN_MACHINE_UID" in os.environ and os.path.exists("/mnt/own-machine")


def require() -> None:
    """Call this before anything that would damage a real machine."""
    if not is_inside():
        raise RuntimeError("refusing to run outside the test's own namespaces")


def why_unavailable() -> Optional[str]:
    if not shutil.which("ip"):
        return "iproute2 is not installed"
    if subprocess.run([*UNSHARE, "ip", "link", "set", "lo", "up"], stderr=subprocess.DEVNULL).returncode != 0:
        return "namespaces are not allowed here"
    return None


def enter():
    """Runs this program again as process 1 of new namespaces, or exits as skipped. To be called first."""
    if is_inside() and os.getpid() == 1:
        make_homes()
        return
    if reason := why_unavailable():
        print(f"SKIP: {reason}")
        sys.exit(world.SKIPPED)
    if not is_inside():  # inside, every user appears as root
        os.environ["OWN_MACHINE_UID"] = str(os.getuid())
    places = [world.BUILD, world.SRCDIR, world.BUILD, sys.prefix, *releases.prefixes(), "--"]
    again = [sys.executable, os.path.abspath(sys.argv[0]), *sys.argv[1:]]
    os.execvp("unshare", [*UNSHARE, "sh", "-c", ENTER, "-", *places, *again])


def make_homes():
    require()
    passwd = ""
    for name, uid in (("me", os.environ["OWN_MACHINE_UID"]), ("alice", ALICE), ("mallory", MALLORY)):
        passwd += f"{name}:x:{uid}:{uid}::{HOMES}/{name}:/bin/sh\n"
        os.makedirs(f"{HOMES}/{name}")
        if os.environ["OWN_MACHINE_UID"] == "0":
            os.chown(f"{HOMES}/{name}", int(uid), int(uid))
    if os.environ["OWN_MACHINE_UID"] != "0":  # the user namespace shows the caller as uid 0
        passwd += f"me:x:0:0::{HOMES}/me:/bin/sh\n"
    replace_in_etc("passwd", passwd)


def replace_in_etc(name: str, text: str) -> None:
    """Never write to a file in /etc directly: it may be a link to a file of the real machine."""
    require()
    with open(f"/etc/{name}.new", "x", encoding="utf-8") as file:
        file.write(text)
    os.rename(f"/etc/{name}.new", f"/etc/{name}")


def mount(*arguments: str) -> None:
    require()
    subprocess.run(["mount", *arguments], check=True)


def remove(*patterns: str) -> None:
    """Remove the files and trees that match, but only from this machine's own file systems.

    The sources, the build and earlier releases may be mounted below /tmp or /mnt, under any name.
    """
    require()
    own_devices = {os.stat(top).st_dev for top in ("/tmp", "/mnt", "/dev/shm", "/run/user") if os.path.isdir(top)}

    def remove_tree(path: str) -> None:
        if os.lstat(path).st_dev not in own_devices:
            return
        if os.path.islink(path) or not os.path.isdir(path):
            os.unlink(path)
            return
        for name in os.listdir(path):
            remove_tree(os.path.join(path, name))
        if not os.listdir(path):
            os.rmdir(path)

    for pattern in patterns:
        for match in glob.glob(pattern):
            remove_tree(match)


def daemons():
    require()
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/comm", encoding="utf-8") as comm:
                if comm.read() == "redmutexd\n" and os.path.exists(f"/proc/{pid}/exe"):
                    found.append(int(pid))
        except OSError:
            pass  # it has ended
    return found


def has_exited(pid: int) -> bool:
    """A process looks like a zombie once its first thread has ended, but only its last thread closes its sockets."""
    if world.state_of(pid) not in "ZX":
        return False
    return len(glob.glob(f"/proc/{pid}/task/*")) <= 1


def end_daemons(number=signal.SIGKILL):
    """Waits for those that ran: a job starts the next one at once."""
    ended = daemons()
    world.signal_all(ended, number)
    world.until("the end of the daemons", lambda: all(map(has_exited, ended)))


def end_all():
    """Ends all other processes of this machine."""
    require()
    assert os.getpid() == 1
    world.note_crashes()
    while True:
        try:
            os.kill(-1, signal.SIGKILL)
            os.waitpid(-1, 0)
        except (ProcessLookupError, ChildProcessError):
            return
