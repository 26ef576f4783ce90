# SPDX-License-Identifier: MIT
"""The table "Who may do what" of SECURITY.md: each kind of user tries each action on a lock of HOLDER."""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
import unittest
from collections.abc import Callable
from typing import NamedTuple

import world
from connection import Connection
from redmutex._transport.sockets import pidfd_open


class User(NamedTuple):
    name: str
    uid: int
    gid: int
    groups: tuple[int, ...] = ()


PLAIN_GROUP, ALLOWED_GROUP, ADMIN_GROUP, PRIORITY_GROUP = range(46001, 46005)

ROOT = User("root", 0, 0)
DAEMON = User("the daemon's user", 45001, PLAIN_GROUP)
STRANGER = User("a stranger", 45002, PLAIN_GROUP)
IN_GROUP_0 = User("a member of group 0", 45003, 0, (0,))
LISTED = User("a user in allow_users", 45004, PLAIN_GROUP)
HOLDER = User("the holder's user", 45005, PLAIN_GROUP)
MEMBER = User("a primary member of allow_groups", 45006, ALLOWED_GROUP)
ADMIN = User("a member of admin_group", 45007, ADMIN_GROUP)
ALLOWED_ADMIN = User("a member of admin_group and allow_groups", 45008, PLAIN_GROUP, (ALLOWED_GROUP, ADMIN_GROUP))
URGENT = User("a member of allow_priority and allow_groups", 45009, PLAIN_GROUP, (ALLOWED_GROUP, PRIORITY_GROUP))
MIXED_UP = User("a user whose uid is an allowed gid, and vice versa", ALLOWED_GROUP, LISTED.uid)

ALLOWED = {ROOT, LISTED, HOLDER, MEMBER, ALLOWED_ADMIN, URGENT}
EVERYBODY = ALLOWED | {DAEMON, STRANGER, IN_GROUP_0, ADMIN, MIXED_UP}
ADMINS = {ROOT, DAEMON, ADMIN, ALLOWED_ADMIN}
NOBODY: set[User] = set()

# Who may do this with an unrestricted mutex. With a restricted mutex, they must also be in ALLOWED.
# Each action is a method of Attempt.
RULES = {
    "acquire": EVERYBODY,
    "wait": EVERYBODY,
    "see_that_it_is_locked": EVERYBODY,
    "see_its_holder": EVERYBODY,
    "see_its_waiters": EVERYBODY,
    "see_its_slots": EVERYBODY,
    "see_it_in_the_list": EVERYBODY,
    "see_its_pattern_in_the_list": EVERYBODY,
    "see_its_section_in_the_status": EVERYBODY,
    "see_another_hosts_lock": EVERYBODY,
    "see_another_hosts_slots": EVERYBODY,
    "see_its_history": EVERYBODY,
    "see_its_shared_history": EVERYBODY,
    "see_its_last_success": EVERYBODY,
    "see_the_command_in_the_history": {HOLDER, ROOT},
    "see_its_refusals": EVERYBODY,
    "see_the_command_of_a_refused_job": {HOLDER, ROOT},
    "set_its_schedule": EVERYBODY,
    "see_its_job": EVERYBODY,
    "forget_its_job": EVERYBODY,
    "see_the_command_of_a_kept_place": {HOLDER, ROOT},
    "see_the_command_in_the_shared_history": NOBODY,
    "see_the_token": NOBODY,
    "release_with_the_token": EVERYBODY,
    "extend_with_the_token": EVERYBODY,
    "inspect_with_the_token": EVERYBODY,
    "use_a_wrong_token": NOBODY,
    "nest_with_the_token": {HOLDER, ROOT},
    "resume_with_the_token": {HOLDER},
    "resume_a_lock_whose_client_is_connected": NOBODY,
    "repeat_the_holders_request": {HOLDER},
    "repeat_the_request_of_a_connected_client": NOBODY,
    "return_to_a_kept_place": {HOLDER},
    "overtake_a_waiter": {HOLDER, URGENT},
    "break_the_lock": ADMINS,
    "cancel_a_waiter": ADMINS | {HOLDER},
    "bind_a_lock_to_the_holders_pid": {HOLDER, ROOT},
    "bind_a_lock_to_the_holders_pidfd": EVERYBODY,
    "name_the_holders_pid_as_a_job": {HOLDER, ROOT},
    "name_the_holders_pidfd_as_a_job": {HOLDER, ROOT},
}
# Without admin_group and allow_priority, no group has these rights, not even group 0.
RULES_WITHOUT_GROUPS = {
    "overtake_a_waiter": {HOLDER},
    "break_the_lock": {ROOT, DAEMON},
    "cancel_a_waiter": {ROOT, DAEMON, HOLDER},
}

RESTRICTION = f"allow_users = {LISTED.uid}, {HOLDER.uid}\nallow_groups = {ALLOWED_GROUP}"
SECTIONS = f"""
[mutex open-*]
key = {{name}}
[mutex open_slots-*]
slots = 2
[mutex restricted-*]
key = {{name}}
{RESTRICTION}
[mutex restricted_slots-*]
slots = 2
{RESTRICTION}
"""
JOB = "JOB command=private-command dir=/private-directory"
TICKS = "1000,2000,3000"
numbers = itertools.count()


def as_user(user: User) -> list[str]:
    return ["setpriv", f"--reuid={user.uid}", f"--regid={user.gid}", "--clear-groups", "--pdeathsig=keep"]


def is_granted(reply: str, refusal: str = "denied") -> bool:
    """An unexpected error proves nothing about permissions, so it fails the test."""
    assert reply.startswith(("OK", "ERR denied ", f"ERR {refusal} ")), reply
    return reply.startswith("OK")


class Attempt(contextlib.ExitStack):
    """One user and a new mutex. Each action returns whether the user has succeeded."""

    def __init__(self, case: Case, family: str, user: User) -> None:
        super().__init__()
        self.case = case
        self.family = family
        self.name = f"{family}-{next(numbers)}"
        self.holder = self.connect(case.daemon, HOLDER)
        self.client = self.connect(case.daemon, user)

    def connect(self, daemon: world.Daemon, user: User) -> Connection:
        return self.enter_context(Connection.as_member(daemon.path, user.uid, user.gid, user.groups))

    def hold(self, options: str = "") -> str:
        return self.holder.ok(f"ACQUIRE {self.name} {options}".strip()).split()[1]

    def hold_and_leave(self, options: str = "") -> str:
        token = self.hold(f"owner=none {options}")
        self.holder.ok("QUIT")
        assert self.holder.socket.recv(1) == b""
        return token

    def keep_place(self) -> None:
        self.hold()
        waiter = self.connect(self.case.daemon, HOLDER)
        waiter.ok(JOB)
        assert waiter.ask(f"ACQUIRE {self.name} keep=600000 ticket=7").startswith("ERR already_locked ")

    def finish_job(self) -> None:
        self.holder.ok(JOB)
        token = self.hold("job=yes")
        self.holder.ok("JOB status=0")
        self.holder.ok(f"RELEASE {self.name} {token}")

    def refuse_job(self) -> None:
        self.hold()
        job = self.connect(self.case.daemon, HOLDER)
        job.ok(JOB)
        assert job.ask(f"ACQUIRE {self.name} job=yes").startswith("ERR already_locked ")

    def finish_shared_job(self) -> None:
        self.finish_job()
        world.until("the entry", lambda: self.holder.ok(f"LOG {self.name} hosts=all") and self.holder.items)

    def queue(self) -> list[str]:
        self.holder.ok(f"QUEUE {self.name}")
        return self.holder.items

    def may(self, verb: str, arguments: str = "", refusal: str = "denied") -> bool:
        return is_granted(self.client.ask(f"{verb} {self.name} {arguments}".strip()), refusal)

    def may_pass_pidfd(self, option: str) -> bool:
        pidfd = pidfd_open(self.case.holders_pid)
        self.callback(os.close, pidfd)
        socket.send_fds(self.client.socket, [f"ACQUIRE {self.name} {option}=pidfd\n".encode()], [pidfd])
        return is_granted(self.client.reply())

    def sees(self, text: str, request: str) -> bool:
        reply = self.client.ask(request)
        is_granted(reply)
        return text in "\n".join([*self.client.items, reply])

    # ------------------------------------------------------------------ using and seeing

    def acquire(self) -> bool:
        return self.may("ACQUIRE")

    def wait(self) -> bool:
        return self.may("WAIT")

    def see_that_it_is_locked(self) -> bool:
        self.hold()
        return self.sees("true", f"EXISTS {self.name}")

    def see_its_holder(self) -> bool:
        self.hold()
        return self.sees(f"uid={HOLDER.uid}", f"INFO {self.name}")

    def see_its_waiters(self) -> bool:
        self.keep_place()
        return self.sees(f"uid={HOLDER.uid}", f"QUEUE {self.name}")

    def see_its_slots(self) -> bool:
        return self.may("SLOTS")

    def see_it_in_the_list(self) -> bool:
        self.hold()
        return self.sees(self.name, f"LIST *{self.name}")

    def see_its_pattern_in_the_list(self) -> bool:
        return self.sees("family=yes", f"LIST {self.family}_slots-*")

    def see_its_section_in_the_status(self) -> bool:
        return self.sees(f"{self.family}-", "DAEMON status")

    def see_another_hosts_lock(self) -> bool:
        self.connect(self.case.other_host, HOLDER).ok(f"ACQUIRE {self.name}")
        return self.sees(self.name, f"LIST *{self.name} hosts=all")

    def see_another_hosts_slots(self) -> bool:
        name = self.name.replace("-", "_slots-")
        self.connect(self.case.other_host, HOLDER).ok(f"ACQUIRE {name}")
        return self.sees(name, f"LIST {name}")

    def see_its_history(self) -> bool:
        self.finish_job()
        return self.sees(self.name, f"LOG {self.name}")

    def see_its_shared_history(self) -> bool:
        self.finish_shared_job()
        return self.sees(self.name, "LOG * hosts=all")

    def see_its_last_success(self) -> bool:
        return self.may("LOG", "success=yes")

    def see_the_command_in_the_history(self) -> bool:
        self.finish_job()
        return self.sees("private-", f"LOG {self.name}")

    def see_its_refusals(self) -> bool:
        self.refuse_job()
        return self.sees("not_run", f"LOG {self.name} refusals=yes")

    def see_the_command_of_a_refused_job(self) -> bool:
        self.refuse_job()
        return self.sees("private-", f"LOG {self.name} refusals=yes")

    def set_its_schedule(self) -> bool:
        return self.may("SCHEDULE", TICKS)

    def see_its_job(self) -> bool:
        self.holder.ok(f"SCHEDULE {self.name} {TICKS}")
        return self.sees(self.name, "JOBS")

    def forget_its_job(self) -> bool:
        self.holder.ok(f"SCHEDULE {self.name} {TICKS}")
        return self.may("FORGET")

    def see_the_command_of_a_kept_place(self) -> bool:
        self.keep_place()
        return self.sees("private-", f"QUEUE {self.name}")

    def see_the_command_in_the_shared_history(self) -> bool:
        self.finish_shared_job()
        return self.sees("private-", "LOG * hosts=all")

    # ------------------------------------------------------------------ tokens

    def see_the_token(self) -> bool:
        token = self.hold("job=yes")
        return any(self.sees(token, f"{verb} {self.name}") for verb in ("INFO", "LIST", "QUEUE", "LOG"))

    def release_with_the_token(self) -> bool:
        return self.may("RELEASE", self.hold())

    def extend_with_the_token(self) -> bool:
        return self.may("EXTEND", self.hold())

    def inspect_with_the_token(self) -> bool:
        return self.may("INFO", self.hold())

    def use_a_wrong_token(self) -> bool:
        token = self.hold_and_leave()
        wrong_tokens = [token[:-1], f"{token}A"]
        for at in 0, len(token) - 2:
            wrong_tokens.append(token[:at] + ("E" if token[at] == "A" else "A") + token[at + 1 :])
        verbs = ("INFO", "EXTEND", "RESUME", "RELEASE")
        return any(self.may(verb, wrong, "unlock_fail") for verb in verbs for wrong in wrong_tokens)

    def nest_with_the_token(self) -> bool:
        return self.may("ACQUIRE", f"nest=yes parent={self.hold()}", "already_locked")

    def resume_with_the_token(self) -> bool:
        return self.may("RESUME", self.hold_and_leave(), "unlock_fail")

    def resume_a_lock_whose_client_is_connected(self) -> bool:
        return self.may("RESUME", self.hold(), "unlock_fail")

    def repeat_the_holders_request(self) -> bool:
        self.hold_and_leave("id=7")
        return self.may("ACQUIRE", "owner=none id=7 since=1", "already_locked")

    def repeat_the_request_of_a_connected_client(self) -> bool:
        self.hold("id=7")
        return self.may("ACQUIRE", "id=7 since=1", "already_locked")

    # ------------------------------------------------------------------ the queue, and administration

    def return_to_a_kept_place(self) -> bool:
        self.keep_place()
        self.may("ACQUIRE", "keep=600000 ticket=7 note=client", "already_locked")
        return "note=client" in self.queue()[0]

    def overtake_a_waiter(self) -> bool:
        self.keep_place()
        self.may("ACQUIRE", "keep=600000 priority=1", "already_locked")
        return "priority=1" in self.queue()[0]

    def break_the_lock(self) -> bool:
        self.hold_and_leave()
        self.may("BREAK")
        return self.connect(self.case.daemon, ROOT).ok(f"EXISTS {self.name}") == "OK false"

    def cancel_a_waiter(self) -> bool:
        self.keep_place()
        self.may("DEQUEUE", "place=1")
        return not self.queue()

    # ------------------------------------------------------------------ processes

    def bind_a_lock_to_the_holders_pid(self) -> bool:
        return self.may("ACQUIRE", f"owner=pid:{self.case.holders_pid}")

    def bind_a_lock_to_the_holders_pidfd(self) -> bool:
        return self.may_pass_pidfd("owner")

    def name_the_holders_pid_as_a_job(self) -> bool:
        return self.may("ACQUIRE", f"job=pid:{self.case.holders_pid}")

    def name_the_holders_pidfd_as_a_job(self) -> bool:
        return self.may_pass_pidfd("job")


class Case(unittest.TestCase):
    """Two hosts whose daemons run as DAEMON, and a process of HOLDER."""

    settings = defaults = ""
    daemon: world.Daemon
    other_host: world.Daemon
    holders_pid: int

    @classmethod
    def setUpClass(cls) -> None:
        if os.geteuid() != 0:
            raise unittest.SkipTest("only root can play other users")
        if not world.REDIS:
            raise unittest.SkipTest("redis-server is not installed")
        cls.addClassCleanup(world.clean_up)
        redis = world.Redis()
        for path in redis.directory, redis.path:
            os.chown(path, DAEMON.uid, DAEMON.gid)
        cls.daemon, cls.other_host = cls.start_daemon(redis.url), cls.start_daemon(redis.url)
        process = subprocess.Popen(["cat"], stdin=subprocess.PIPE, user=HOLDER.uid)
        cls.addClassCleanup(process.communicate)
        cls.holders_pid = process.pid

    @classmethod
    def start_daemon(cls, url: str) -> world.Daemon:
        sections = f"[defaults]\nurl = {url}\nshared_history = yes\n{cls.defaults}{SECTIONS}"
        daemon = world.Daemon(sections, f"socket_mode = 0666\n{cls.settings}", start=False, before=as_user(DAEMON))
        daemon.program = shutil.copy(world.DAEMON, daemon.directory)  # the build may be out of that user's reach
        for path in daemon.directory, daemon.ini, daemon.program:
            os.chown(path, DAEMON.uid, DAEMON.gid)
        os.chmod(daemon.directory, 0o755)
        daemon.start()
        return daemon

    def check_rule(self, action: str, permitted: set[User]) -> None:
        for family, expected in ("open", permitted), ("restricted", permitted & ALLOWED):
            for user in sorted(EVERYBODY):
                with self.subTest(user.name, mutex=family), Attempt(self, family, user) as attempt:
                    self.assertEqual(getattr(attempt, action)(), user in expected)


def with_tests_for(rules: dict[str, set[User]]) -> Callable[[type[Case]], type[Case]]:
    """Add a test for each rule, such as test_who_may_acquire."""

    def make_test(action: str) -> Callable[[Case], None]:
        return lambda case: case.check_rule(action, rules[action])

    def add_tests(case: type[Case]) -> type[Case]:
        for action in rules:
            setattr(case, f"test_who_may_{action}", make_test(action))
        return case

    return add_tests


@with_tests_for(RULES)
class WithGroups(Case):
    settings = f"admin_group = {ADMIN_GROUP}"
    defaults = f"allow_priority = {PRIORITY_GROUP}"


@with_tests_for(RULES_WITHOUT_GROUPS)
class WithoutGroups(Case):
    pass


class SpecialCases(Case):
    """Rules that do not fit into a row of the table."""

    def test_naming_its_own_pid_gives_a_client_no_other_pid(self) -> None:
        """The daemon remembers that a client may name its own pid."""
        with Attempt(self, "open", STRANGER) as attempt:
            os.setresuid(STRANGER.uid, 0, 0)
            try:
                attempt.client.ok(f"ACQUIRE open-own owner=pid:{os.getpid()}")
            finally:
                os.setresuid(0, 0, 0)
            self.assertFalse(attempt.bind_a_lock_to_the_holders_pid())

    def test_owner_that_has_changed_its_user_belongs_to_the_new_user(self) -> None:
        argv = ["sh", "-c", 'read -r _; exec "$@"', "sh", *as_user(HOLDER), "cat"]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
            assert process.stdin and process.stdout
            option = f"owner=pid:{process.pid}"
            self.assertEqual(self.who_may_acquire(option), {ROOT})
            process.stdin.write(b"change the user\nreport that\n")
            process.stdout.readline()
            self.assertEqual(self.who_may_acquire(option), {ROOT, HOLDER})

    def test_set_uid_process_belongs_to_its_real_user(self) -> None:
        argv = ["setpriv", f"--ruid={HOLDER.uid}", "cat"]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
            assert process.stdin and process.stdout
            process.stdin.write(b"ready\n")
            process.stdout.readline()
            self.assertEqual(self.who_may_acquire(f"owner=pid:{process.pid}"), {ROOT, HOLDER})
            self.assertEqual(self.who_may_acquire(f"job=pid:{process.pid}"), {ROOT, HOLDER})

    def who_may_acquire(self, options: str) -> set[User]:
        permitted = set()
        for user in sorted(EVERYBODY):
            with Attempt(self, "open", user) as attempt:
                if attempt.may("ACQUIRE", options):
                    permitted.add(user)
        return permitted

    def test_history_of_a_removed_section_is_private(self) -> None:
        self.daemon = self.start_daemon("local:")
        with Attempt(self, "restricted", STRANGER) as attempt:
            attempt.finish_job()
            self.daemon.configure("[mutex other]\nurl = local:", "socket_mode = 0666")
            self.daemon.signal(signal.SIGHUP)
            self.daemon.until_it_logs("reloaded")
            self.assertEqual(attempt.client.ask("LOG"), "OK 0")
            self.assertEqual(attempt.holder.ask("LOG"), "OK 1")

    def test_user_who_has_lost_access_may_only_release_its_own_lock(self) -> None:
        self.daemon = self.start_daemon("local:")
        with contextlib.ExitStack() as stack:
            attempts = {user: stack.enter_context(Attempt(self, "open", user)) for user in sorted(EVERYBODY - {ROOT})}
            tokens = {user: attempt.hold_and_leave() for user, attempt in attempts.items()}
            self.daemon.configure("[mutex open-*]\nurl = local:\nkey = {name}\nallow_users = 0", "socket_mode = 0666")
            self.daemon.signal(signal.SIGHUP)
            self.daemon.until_it_logs("reloaded")
            for user, attempt in attempts.items():
                name, token = attempt.name, tokens[user]
                requests = [f"{verb} {name}" for verb in "ACQUIRE WAIT EXISTS INFO QUEUE SLOTS BREAK".split()]
                requests += [f"{verb} {name} {token}" for verb in ("EXTEND", "INFO", "RESUME")]
                requests += [f"ACQUIRE {name} nest=yes parent={token}", f"DEQUEUE {name} place=1"]
                requests += [f"RELEASE {name} {wrong}" for wrong in (token[:-1], tokens[STRANGER]) if wrong != token]
                requests += [f"RELEASE open-unused {token}"]
                with self.subTest(user.name):
                    for request in requests:
                        self.assertRegex(attempt.client.ask(request), "^ERR denied ", request)
                    self.assertEqual(attempt.may("RELEASE", token), user == HOLDER)
                    self.assertRegex(attempt.client.ask(f"RELEASE {name} {token}"), "^ERR denied ")

    def test_only_the_holders_user_reports_a_status_after_a_crash(self) -> None:
        self.daemon = self.start_daemon("local:")
        for user in HOLDER, STRANGER:
            with self.subTest(user.name), Attempt(self, "open", user) as attempt:
                attempt.holder.ok("HELLO resume=yes")
                attempt.holder.ok(JOB)
                token = attempt.hold("job=yes")
                self.daemon.kill()
                self.daemon.start()
                client = attempt.connect(self.daemon, user)
                client.ok("JOB command=late status=7")
                client.ok(f"RELEASE {attempt.name} {token}")
                client.ok(f"LOG {attempt.name}")
                (entry,) = client.items
                self.assertIn(f"uid={HOLDER.uid}", entry)
                self.assertEqual("status=7" in entry, user == HOLDER)

    def test_unknown_name_or_token_does_not_crash_the_daemon(self) -> None:
        with Attempt(self, "open", STRANGER) as attempt:
            self.assertRegex(attempt.client.ask("LOG unknown success=yes"), "^ERR unknown_mutex ")
            self.assertEqual(attempt.client.ask("LIST unknown"), "OK 0")
            attempt.client.ok("JOB status=0")
            self.assertFalse(attempt.use_a_wrong_token())

    def test_refused_pidfds_do_not_use_up_the_daemons_descriptors(self) -> None:
        n_requests = 100
        with Attempt(self, "open", STRANGER) as attempt:
            for _ in range(n_requests):
                self.assertFalse(attempt.name_the_holders_pidfd_as_a_job())
            self.assertLess(len(os.listdir(f"/proc/{self.daemon.process.pid}/fd")), n_requests)
