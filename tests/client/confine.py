# SPDX-License-Identifier: MIT
"""Runs a command under Landlock or seccomp: confine.py KIND COMMAND...

Exits with 125 if the kernel does not support that kind of sandbox.
"""

import ctypes
import errno
import os
import platform
import socket
import struct
import sys
from typing import Callable

UNSUPPORTED = 125
# For seccomp filters.
LOAD = 0x20
JUMP_IF_EQUAL = 0x15
FINISH = 0x06
FAIL = 0x50000
ALLOW = 0x7FFF0000
JUMP_IF_AT_LEAST = 0x35
libc = ctypes.CDLL(None, use_errno=True)


def call(number: int, *arguments: object) -> int:
    result = libc.syscall(number, *(ctypes.c_long(a) if isinstance(a, int) else a for a in arguments))
    if result < 0:
        sys.exit(UNSUPPORTED)
    return int(result)


def landlock(handled: int, scoped: int, allowed: tuple[str, ...] = ()) -> None:
    create_ruleset = 444
    add_rule = 445
    restrict_self = 446
    path_beneath = 1
    attributes = struct.pack("QQQ", handled, 0, scoped)
    ruleset = call(create_ruleset, attributes, len(attributes), 0)
    for path in allowed:
        call(add_rule, ruleset, path_beneath, struct.pack("=Qi", handled, os.open(path, os.O_PATH)), 0)
    call(restrict_self, ruleset, 0)


def forbid_writes_outside_tmp() -> None:
    write_file = 1 << 1
    remove_and_make = 0x1FF0
    landlock(write_file | remove_and_make, 0, ("/tmp", "/dev"))


def forbid_abstract_sockets() -> None:
    landlock(0, 1)


def seccomp(program: list[tuple[int, int, int, int]]) -> None:
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in program))
    set_seccomp = 22
    mode_filter = 2
    if libc.prctl(set_seccomp, mode_filter, struct.pack("HP", len(program), ctypes.addressof(code)), 0, 0) != 0:
        sys.exit(UNSUPPORTED)


def number_on(**numbers: int) -> int:
    return numbers.get(platform.machine()) or sys.exit(UNSUPPORTED)


def forbid_unix_sockets() -> None:
    number = number_on(x86_64=41, aarch64=198)
    seccomp(
        [
            (LOAD, 0, 0, 0),  # the system call
            (JUMP_IF_EQUAL, 0, 3, number),
            (LOAD, 0, 0, 16),  # its first argument
            (JUMP_IF_EQUAL, 0, 1, socket.AF_UNIX),
            (FINISH, 0, 0, FAIL | errno.EPERM),
            (FINISH, 0, 0, ALLOW),
        ]
    )


def forbid(number: int, error: int = errno.EPERM) -> None:
    refuse = (FINISH, 0, 0, FAIL | error)
    seccomp([(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, number), refuse, (FINISH, 0, 0, ALLOW)])


def imitate_linux_4_18() -> None:
    """That is the kernel of RHEL 8, without its backports. All later system calls have numbers from 424 on."""
    so_peerpidfd = 77
    seccomp(
        [
            (LOAD, 0, 0, 0),
            (JUMP_IF_AT_LEAST, 0, 1, 424),
            (FINISH, 0, 0, FAIL | errno.ENOSYS),
            (JUMP_IF_EQUAL, 0, 3, number_on(x86_64=55, aarch64=209)),  # getsockopt(2)
            (LOAD, 0, 0, 32),  # its third argument
            (JUMP_IF_EQUAL, 0, 1, so_peerpidfd),
            (FINISH, 0, 0, FAIL | errno.ENOPROTOOPT),
            (FINISH, 0, 0, ALLOW),
        ]
    )


if __name__ == "__main__":
    NO_NEW_PRIVS = 38
    libc.prctl(NO_NEW_PRIVS, 1, 0, 0, 0)
    KINDS: dict[str, Callable[[], None]] = {
        "writes": forbid_writes_outside_tmp,
        "abstract": forbid_abstract_sockets,
        "unix": forbid_unix_sockets,
        "pidfd": lambda: forbid(434, errno.ENOSYS),  # new calls have the same number on all architectures
        "new-calls": imitate_linux_4_18,
        "faccessat2": lambda: forbid(439),
        "prctl": lambda: forbid(number_on(x86_64=157, aarch64=167)),
        "setsid": lambda: forbid(number_on(x86_64=112, aarch64=157)),
        "unshare": lambda: forbid(number_on(x86_64=272, aarch64=97)),
    }
    KINDS[sys.argv[1]]()
    os.execvp(sys.argv[2], sys.argv[2:])
