#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""emulate.py QEMU COMMAND...: runs the command in namespaces in which QEMU runs programs for aarch64.

Needs root and Linux 6.7. The user namespace has the same users as the machine, and a binfmt_misc of its
own: that of the machine stays as it is.
"""

import ctypes
import os
import sys
from pathlib import Path

CLONE_NEWUSER = 0x10000000
# The ELF class is 64 bits at offset 4; the machine, at offset 18, is aarch64. P: qemu keeps argv[0].
MAGIC = r"\x7fELF\x02" + 13 * r"\x00" + r"\xb7\x00"
MASK = 5 * r"\xff" + 13 * r"\x00" + 2 * r"\xff"
ENTER = """
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
printf %s "$0" >/proc/sys/fs/binfmt_misc/register
env --default-signal=HUP,INT,QUIT,PIPE,TERM "$@" || exit
"""


def enter_user_namespace() -> None:
    """A child writes the maps: only a process outside of the namespace may map all users."""
    entered, tell = os.pipe()
    if os.fork() == 0:
        os.close(tell)
        os.read(entered, 1)
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{os.getppid()}/{name}").write_text("0 0 65536\n")
        os._exit(0)
    if ctypes.CDLL(None).unshare(CLONE_NEWUSER) != 0:
        sys.exit("user namespaces are not allowed here")
    os.close(tell)
    os.wait()


rule = f":aarch64:M::{MAGIC}:{MASK}:{sys.argv[1]}:P"
enter_user_namespace()
unshare = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
os.execvp("unshare", [*unshare, "sh", "-e", "-c", ENTER, rule, *sys.argv[2:]])
