#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Each row of proto/*.def also has its place in clients, manuals, completions and tests.

If an option of ACQUIRE, an error or a verb was forgotten somewhere, this test names the file. Reads the
sources in $srcdir.
"""

import os
import re
import sys
from glob import glob

SRCDIR = os.environ.get("srcdir", ".")

# The options of ACQUIRE that have other names elsewhere: the member of struct request, the field of struct
# redmutex_acquire_options, the argument of Python's lock(), and the option of redmutex(1).
OTHER_NAMES = {
    "wait": ("wait_ms", "wait_ms", "wait", "wait"),
    "ttl": ("ttl_ms", "ttl_ms", "ttl", "ttl"),
    "owner": ("owner", "owner", "owner", "pid"),
    "mode": ("shared", "mode", "shared", "shared"),
    "keep": ("keep_ms", "keep_ms", "keep", "keep"),
    "ticket": ("ticket", "ticket", "ticket", "keep"),
    "hold": ("hold_ms", "hold_ms", "hold", "hold"),
}
# Options of ACQUIRE that clients set by themselves.
AUTOMATIC = {"since", "reclaim", "stoppable", "parent", "job", "nest"}
# Verbs that a client needs no function for.
SILENT = {"DAEMON", "JOB", "LOG", "HELLO", "CANCEL", "QUIT", "RESUME"}
faults = []


def read(path):
    with open(os.path.join(SRCDIR, path), encoding="utf-8") as file:
        return file.read()


def expect(what, path, pattern, text=None):
    """Reports the file unless it, or the given part of it, matches the pattern."""
    if not re.search(pattern, read(path) if text is None else text, re.MULTILINE):
        faults.append(f"{path} lacks {what}: nothing matches {pattern}")


def part(path, begin, end):
    """The part of a text from one pattern to the next."""
    found = re.search(begin + ".*?" + end, read(path), re.MULTILINE | re.DOTALL)
    return found.group() if found else ""


def rows(path, name):
    """The first two columns of a table."""
    return re.findall(rf'^{name}\((\w+), "(\w+)"', read(path), re.MULTILINE)


simulated = "".join(read(path) for path in [*glob("tests/core/*.c", root_dir=SRCDIR), "tests/sim/client.c",
                                            "tests/sim/machine.c"])
python = "".join(read(path) for path in glob("client/python/redmutex/*.py", root_dir=SRCDIR))
typed_sources = "".join(read(path) for path in glob("client/cli/**/*.c", root_dir=SRCDIR, recursive=True))
words = dict(rows("proto/options.def", "OPTION"))
options = read("proto/options.def")
taken = re.findall(r"^OPTION\((\w+),.*IN\(ACQUIRE\)", options, re.MULTILINE)
for option in taken:
    word = words[option]
    what = f"the option {word}= of ACQUIRE"
    request, field, argument, typed = OTHER_NAMES.get(word, [word] * 4)
    expect(what, "proto/PROTOCOL.md", rf"^\| `{word}=`", part("proto/PROTOCOL.md", "^### ACQUIRE", "^### "))
    expect(what, "proto/request.c", rf"\[OPTION_{option}\] = ")
    if word in AUTOMATIC:
        continue
    if not re.search(rf"\b{request};", read("proto/lock_options.h")):
        expect(what, "daemon/serve/verbs.c", rf"request->{request}\b")
        expect(what, "client/lib/encode.c", rf"GIVEN\({option},")
    expect(what, "client/lib/redmutex.h", rf"\b{field};",
           part("client/lib/redmutex.h", r"^struct redmutex_acquire_options \{", r"^\}"))
    expect(what, "client/lib/libredmutex.3", rf"^\.It .*\b{field}\b")
    expect(what, "client/lib/encode.c", rf"options->{field}\b")
    expect(what, "client/cli/wait_options.c", rf'OPT_\w+\([^,]+, "{typed}"', typed_sources)
    expect(what, "client/python/redmutex", rf"^class LockOptions:(\n(    .*)?)*?\n    {argument}: ", python)
    expect(what, "client/python/redmutex", f'"{word}"', python)
    expect(what, "doc/python.md", rf"^\| `{argument}=")
    expect(what, "tests/proto/check_request.c", rf"\(got->(options\.)?{request},")
    expect(what, "tests/core or tests/sim/client.c", rf"[.>]{request.removesuffix('_ms')}(_us|_ms)? = ", simulated)

# The options of all verbs, in the form of each request and in the transcripts for daemons.
transcripts = "".join(read(f"tests/conformance/transcripts/daemon-{name}") for name in ("lines", "locks", "order"))
for option, verbs in re.findall(r"^OPTION\((\w+),.*?, (.*)\)$", options, re.MULTILINE):
    word = words[option]
    for verb in re.findall(r"IN\((\w+)\)", verbs):
        page = part("proto/PROTOCOL.md", f"^### {verb}$", "^##")
        expect(f"the option {word}= of {verb}", "proto/PROTOCOL.md", rf"^ {{4}}.*[ \[]{word}=", page)
        expect(f"the option {word}= of {verb}", "tests/conformance/transcripts",
               rf"> (@\S+ )?{verb} .*\b{word}=", transcripts)

errors = rows("proto/errors.def", "ERROR") + rows("client/lib/errors.def", "ERROR")
for error, _ in errors:
    expect(f"the error {error}", "client/lib/libredmutex.3", rf"^\.It Dv REDMUTEX_E{error}$")
outcomes = read("proto/errors.def") + read("client/lib/errors.def")
for status in sorted(set(re.findall(r", (\d+)\)$", outcomes, re.MULTILINE))):
    expect(f"the exit status {status}", "client/cli/redmutex.1", rf"^\.It {status}$",
           part("client/cli/redmutex.1", r"^\.Sh EXIT STATUS", r"^\.Sh "))

callable_verbs = [verb for verb, _ in rows("proto/verbs.def", "VERB") if verb not in SILENT]
for verb in callable_verbs:
    expect(f"the verb {verb}", "client/lib/calls.c", rf"\.verb = VERB_{verb}\b")
    expect(f"the verb {verb}", "client/python/redmutex", f'"{verb}"', python)

print(f"{len(taken)} options of ACQUIRE, {len(errors)} errors, {len(callable_verbs)} verbs")
assert len(taken) >= 8 and len(errors) >= 20 and len(callable_verbs) >= 10
sys.exit("\n".join(faults) or 0)
