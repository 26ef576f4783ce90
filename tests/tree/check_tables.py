# SPDX-License-Identifier: MIT
"""Each row of proto/*.def also has its place in clients, manuals, completions and tests.

If an option of ACQUIRE, a member of a reply, an error or a verb was forgotten somewhere, this test names the
file. It covers the C library, the command, Python and Node.js.
"""

import os
import re
import unittest
from pathlib import Path

from world import SRCDIR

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
    "once": ("once_ms", "once_ms", "once", "once"),
}
# Options of ACQUIRE that clients set by themselves.
AUTOMATIC = {"since", "id", "reclaim", "stoppable", "parent", "job", "nest", "period", "longest"}
# Verbs that a client needs no function for.
SILENT = {"DAEMON", "JOB", "LOG", "HELLO", "CANCEL", "QUIT", "GOODBYE", "RESUME"}
# What the Node.js client leaves to its request(), on purpose.
NOT_IN_NODE = {"owner", "keep", "ticket", "BREAK", "DEQUEUE", "STATS", "WAIT"}
# Verbs that only the C library has, for the command.
ONLY_IN_C = {"DRAIN", "SCHEDULE", "FORGET", "JOBS"}
# The members of replies that have other names, apart from _ms after a time: the field of struct redmutex_info, the
# key in --json, and the attribute in Python and Node.js.
OTHER_MEMBER_NAMES = {
    "dir": ("directory", "directory", "dir"),
    "mode": ("mode", "mode", "shared"),
    "slot_list": ("slot_mask", "slot_list", "slot_list"),
}
# The C library and the command show a family by its members=, and have depth= only in a grant.
NOT_IN_C_INFO = {"family", "depth"}
# Members of INFO about the connection's own waiting ACQUIRE, which `redmutex info` never has.
ABOUT_OWN_WAIT = {"place", "ahead_elsewhere", "blocker"}
# Members of the reply to LIST that describe no mutex.
ABOUT_LIST = {"omitted"}


def read(path):
    with open(os.path.join(SRCDIR, path), encoding="utf-8") as file:
        return file.read()


def read_all(*patterns):
    return "".join(read(path) for pattern in patterns for path in Path(SRCDIR).glob(pattern))


def part(path, begin, end):
    """The part of a text from one pattern to the next."""
    found = re.search(begin + ".*?" + end, read(path), re.MULTILINE | re.DOTALL)
    return found.group() if found else ""


def rows(path, name):
    """The first two columns of a table."""
    return re.findall(rf'^{name}\((\w+), "(\w+)"', read(path), re.MULTILINE)


def rows_of_verbs(path, name, *verbs):
    """The first two columns of the rows that name one of the verbs."""
    return re.findall(rf'^{name}\((\w+), "(\w+)",.*IN\((?:{"|".join(verbs)})\)', read(path), re.MULTILINE)


def camel_case(word):
    return re.sub(r"_(.)", lambda match: match[1].upper(), word)


simulated = read_all("tests/core/*.c", "tests/sim/client.c", "tests/sim/machine.c")
python = read_all("client/python/redmutex/**/*.py")
node = read_all("client/node/lib/*.js")
typed_sources = read_all("client/cli/**/*.c")
words = dict(rows("proto/options.def", "OPTION"))
options = read("proto/options.def")
taken = re.findall(r"^OPTION\((\w+),.*IN\(ACQUIRE\)", options, re.MULTILINE)
MEMBERS = ("proto/members.def", "MEMBER")
described = [row for row in rows_of_verbs(*MEMBERS, "INFO", "LIST", "QUEUE") if row[1] not in ABOUT_LIST]
JSON_MANUAL = part("doc/man/redmutex.1.md", r"^## JSON OUTPUT", r"^## ")
errors = rows("proto/errors.def", "ERROR") + rows("client/lib/errors.def", "ERROR")
callable_verbs = [verb for verb, _ in rows("proto/verbs.def", "VERB") if verb not in SILENT]


class Tables(unittest.TestCase):
    def expect(self, what, path, pattern, text=None):
        """Reports the file unless it, or the given part of it, matches the pattern."""
        if not re.search(pattern, read(path) if text is None else text, re.MULTILINE):
            with self.subTest(path):
                self.fail(f"{path} lacks {what}: nothing matches {pattern}")

    def test_options_of_acquire(self):
        for option in taken:
            word = words[option]
            what = f"the option {word}= of ACQUIRE"
            request, field, argument, typed = OTHER_NAMES.get(word, [word] * 4)
            self.expect(
                what, "proto/PROTOCOL.md", rf"^\| `{word}=`", part("proto/PROTOCOL.md", "^### ACQUIRE", "^### ")
            )
            self.expect(what, "proto/request.c", rf"\[OPTION_{option}\] = ")
            if word in AUTOMATIC:
                continue
            if not re.search(rf"\b{request};", read("proto/lock_options.h")):
                self.expect(what, "daemon/serve/verbs.c", rf"request->{request}\b")
                self.expect(what, "client/lib/encode.c", rf"GIVEN\({option},")
            self.expect(
                what,
                "client/lib/redmutex.h",
                rf"\b{field};",
                part("client/lib/redmutex.h", r"^struct redmutex_acquire_options \{", r"^\}"),
            )
            self.expect(what, "doc/man/libredmutex.3.md", rf"^#### .*\b{field}\b")
            self.expect(what, "client/lib/encode.c", rf"(options|call)->{field}\b")
            self.expect(what, "client/cli/wait_options.c", rf'OPT_\w+\([^,]+, "{typed}"', typed_sources)
            self.expect(
                what, "client/python/redmutex", rf"^class LockOptions:(\n(    .*)?)*?\n    {argument}: ", python
            )
            self.expect(what, "client/python/redmutex", f'"{word}"', python)
            self.expect(what, "client/python/redmutex/_base.py", rf"^ {{8}}{argument}: [A-Z0-9]")
            if word not in NOT_IN_NODE:
                self.expect(
                    what,
                    "client/node/index.d.ts",
                    rf"^    {argument}\?: ",
                    part("client/node/index.d.ts", r"^export interface LockOptions ", r"^\}"),
                )
                self.expect(what, "client/node/lib", rf"^ +{word}: ", node)
            self.expect(what, "tests/proto/check_request.c", rf"\(got->(options\.)?{request},")
            self.expect(
                what, "tests/core or tests/sim/client.c", rf"[.>]{request.removesuffix('_ms')}(_us|_ms)? = ", simulated
            )

    def test_options_of_all_verbs(self):
        # The options of all verbs, in the form of each request and in the transcripts for daemons.
        transcripts = "".join(
            read(f"tests/conformance/transcripts/daemon-{name}") for name in ("lines", "locks", "order", "drain")
        )
        for option, verbs in re.findall(r"^OPTION\((\w+),.*?, (.*)\)$", options, re.MULTILINE):
            word = words[option]
            for verb in re.findall(r"IN\((\w+)\)", verbs):
                page = part("proto/PROTOCOL.md", f"^### {verb}$", "^##")
                self.expect(f"the option {word}= of {verb}", "proto/PROTOCOL.md", rf"^ {{4}}.*[ \[]{word}=", page)
                self.expect(
                    f"the option {word}= of {verb}",
                    "tests/conformance/transcripts",
                    rf"> (@\S+ )?{verb} .*\b{word}=",
                    transcripts,
                )

    def test_members(self):
        for member, word in described:
            what = f"the member {word}= of a reply"
            field, _, attribute = OTHER_MEMBER_NAMES.get(word, [word] * 3)
            if word not in NOT_IN_C_INFO:
                self.expect(what, "client/lib/decode.c", rf"\bMEMBER_{member}\b")
                self.expect(
                    what,
                    "client/lib/redmutex.h",
                    rf"\b{field}(_ms)?[;[]",
                    part("client/lib/redmutex.h", r"^struct redmutex_info \{", r"^\}"),
                )
            self.expect(what, "client/python/redmutex/_info.py", rf"^    {attribute}: ")
            self.expect(what, "client/node/lib/info.js", rf"^    {word}: |\boptions\.{word}\b")
            self.expect(
                what,
                "client/node/index.d.ts",
                rf"^    {camel_case(attribute)}\??: ",
                part("client/node/index.d.ts", r"^export interface Info ", r"^\}"),
            )

    def test_members_of_log(self):
        for member, word in rows_of_verbs(*MEMBERS, "LOG"):
            if word not in ("before", "dropped"):  # these describe a page, not an entry
                self.expect(
                    f"the member {word}= of LOG",
                    "client/lib/history.c",
                    r"rm_reply_slot_mask" if word.startswith("slot") else rf"\bMEMBER_{member}\b",
                )

    def test_json(self):
        # --json of each subcommand: the verbs whose members it shows, those that it leaves out, and its source.
        for subcommand, verbs, skipped, path in (
            ("info", ["INFO", "LIST"], NOT_IN_C_INFO | ABOUT_OWN_WAIT | ABOUT_LIST, "client/cli/json.c"),
            ("queue", ["QUEUE"], {"waiters", "waiters_elsewhere"}, "client/cli/commands/queue.c"),
            ("log", ["LOG"], {"before", "dropped", "succeeded", "covered"}, "client/cli/log_entry.c"),
        ):
            source = read(path)
            for helper, home in (("job_json", "client/cli/job.c"), ("json_slots", "client/cli/json.c")):
                source += (
                    part(home, rf"^void {helper}\(", r"^\}") if f"\t{helper}(" in source or subcommand == "info" else ""
                )
            entry = JSON_MANUAL.partition(f"\n#### **{subcommand}**\n")[2].partition("\n#### ")[0]
            for _, word in rows_of_verbs(*MEMBERS, *verbs):
                key = OTHER_MEMBER_NAMES.get(word, [word] * 3)[1]
                if word not in skipped:
                    self.expect(f"the member {word}= in `{subcommand} --json`", path, rf'"{key}(_ms)?\\?"', source)
                    self.expect(
                        f"the member {word}= in `{subcommand} --json`",
                        "doc/man/redmutex.1.md",
                        f"`{key}(_ms)?`",
                        entry,
                    )

    def test_members_that_the_daemon_sends(self):
        # The table has to say so if the daemon writes a member into these replies. renew= is only for other hosts.
        sent_members = set(re.findall(r"\bMEMBER_(\w+)", read("daemon/serve/report/describe.c")))
        for member in sent_members - {"RENEW"} - dict(described).keys():
            self.fail(f"proto/members.def lacks IN(INFO) or IN(QUEUE) for {member}, which describe.c writes")

    def test_phrases(self):
        # The phrases that never change, in the files that cannot include their header.
        phrases = dict(re.findall(r'^#define PROTO_TEXT_(\w+) "(.*)"', read("proto/error_texts.h"), re.MULTILINE))
        self.expect("the phrase for a long login", "client/python/redmutex", phrases["STILL_WAITING"], python)
        self.expect("the phrase for other data", "client/node/lib", phrases["NO_LOCK"], node)
        self.expect("the phrase for an enclosing lock", "proto/errors.def", f'"deadlock", "{phrases["ENCLOSED"]}"')

    def test_errors(self):
        for error, _ in errors:
            self.expect(f"the error {error}", "doc/man/libredmutex.3.md", rf"^\| `REDMUTEX_E{error}` \|")
        for _, word in rows("proto/errors.def", "ERROR"):
            self.expect(f"the error {word}", "client/python/redmutex/_errors.py", f'"{word}"')
            self.expect(f"the error {word}", "client/node/lib/protocol.js", f'"{word}"')
            self.expect(f"the error {word}", "client/node/index.d.ts", f'"{word}"')

    def test_exit_statuses(self):
        outcomes = read("proto/errors.def") + read("client/lib/errors.def")
        for status in sorted(set(re.findall(r", (\d+)\)$", outcomes, re.MULTILINE))):
            self.expect(
                f"the exit status {status}",
                "doc/man/redmutex.1.md",
                rf"^\| {status} \|",
                part("doc/man/redmutex.1.md", r"^## EXIT STATUS", r"^## "),
            )

    def test_verbs(self):
        for verb in callable_verbs:
            self.expect(f"the verb {verb}", "client/lib", rf"\.verb = VERB_{verb}\b", read_all("client/lib/*.c"))
            if verb in ONLY_IN_C:
                continue
            self.expect(f"the verb {verb}", "client/python/redmutex", f'"{verb}"', python)
            if verb not in NOT_IN_NODE:
                self.expect(f"the verb {verb}", "client/node/lib", f'"{verb}"', node)

    def test_tables_were_read(self):
        assert len(taken) >= 8 and len(described) >= 30 and len(errors) >= 20 and len(callable_verbs) >= 10
