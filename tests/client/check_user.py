#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""redmutex --user: one daemon for each user of a machine, in any environment."""

import glob
import os
import resource
import select
import shutil
import signal
import socket
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import own_machine
from own_machine import ALICE, HOMES, MALLORY, PROGRAMS, daemons, end_all, end_daemons
from world import WAIT_S, until

REDMUTEX = f"{PROGRAMS}/client/redmutex"
REDMUTEXD = f"{PROGRAMS}/daemon/redmutexd"
OLD = os.environ.get("REDMUTEX_0_3")
UID = int(os.environ.get("OWN_MACHINE_UID", "0"))  # as the kernel knows it
HOME = f"{HOMES}/me"
PYTHON = "/usr/bin/python3"  # that of the test may be in a home that others can't enter
LOGIN = {"PATH": "/usr/bin:/bin", "HOME": HOME, "XDG_RUNTIME_DIR": f"/run/user/{UID}"}
CRON = {"PATH": "/usr/bin:/bin", "HOME": HOME}
PRIVATE_TMP = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o mode=1777 none /tmp && exec "$@"', "-"]
PRIVATE_NETWORK = ["unshare", "--net"]
CONTAINER = ["unshare", "--net", *PRIVATE_TMP]


class User(unittest.TestCase):
    def setUp(self):
        self.addCleanup(self.clean_up)
        os.makedirs(LOGIN["XDG_RUNTIME_DIR"], mode=0o700, exist_ok=True)

    def clean_up(self):
        end_all()
        for path in glob.glob("/tmp/r*") + glob.glob(f"{HOMES}/*/.*") + glob.glob("/run/user/*"):
            shutil.rmtree(path)

    def popen(self, *argv, env=None, uid=None):
        user = {} if uid is None else {"user": uid, "group": uid, "extra_groups": []}
        process = subprocess.Popen(
            argv, env=env or LOGIN, cwd="/", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True, **user,
        )  # fmt: skip
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def run_command(self, *argv, status=0, **how):
        """Return: standard output and standard error. The new daemon must not keep them open."""
        process = self.popen(*argv, **how)
        out, complaint = process.communicate(timeout=WAIT_S)
        self.assertEqual(process.returncode, status, (argv, out, complaint))
        return out, complaint

    def user(self, *argv, before=(), **how):
        return self.run_command(*before, REDMUTEX, "--user", *argv, **how)

    def hold(self, name, before=(), **how):
        """Starts a job, and returns when it holds the lock."""
        job = self.popen(*before, REDMUTEX, "--user", "run", name, "--", "sleep", "600", **how)
        until("the lock of a job", lambda: job.poll() is not None or self.is_held(name, before, how))
        self.assertIsNone(job.poll())
        return job

    def is_held(self, name, before, how):
        command = self.popen(*before, REDMUTEX, "--user", "exists", name, **how)
        command.communicate(timeout=WAIT_S)
        return command.returncode == 0

    def end_job(self, job):
        """Ends the command of the job: fakeroot(1) passes no signal on."""
        until("the command", lambda: subprocess.call(["/usr/bin/pkill", "-x", "sleep"]) == 0)
        job.communicate(timeout=WAIT_S)

    def write_conf(self, text):
        os.makedirs(f"{HOME}/.config", exist_ok=True)
        with open(f"{HOME}/.config/new", "w", encoding="utf-8") as file:
            file.write(text)
        os.rename(f"{HOME}/.config/new", f"{HOME}/.config/redmutexd.ini")


class Builds(User):
    def test_a_step_of_a_build_may_ask_for_its_lock_again(self):
        inner = ("run", "build", "--", REDMUTEX, "--user", "run")
        self.assertEqual(self.user(*inner, "build", "--", "echo", "ran"), ("ran\n", ""))
        self.user(*inner, "-n", "build", "--", "true", status=1)


class Situations(User):
    """A command in each situation meets a lock that was taken in a login, and the other way round."""

    def check(self, before=(), env=None):
        situation = {"before": before, "env": env}
        for holder, other in (({}, situation), (situation, {})):
            job = self.hold("gpu", **holder)
            out, _ = self.user("run", "-n", "gpu", "--", "echo", "twice", status=1, **other)
            self.assertEqual(out, "")
            self.user("run", "-n", "other", "--", "true", **other)
            self.end_job(job)
            self.assertEqual(len(daemons()), 1)
            end_daemons()

    def test_cron(self):
        self.check(env=CRON)

    def test_runtime_directories(self):
        own = "/tmp/runtime-me"
        os.mkdir(own, mode=0o700)
        for folder in (f"/run/user/{UID}/", f"/var/run/user/{UID}", own, "/nowhere", "relative"):
            with self.subTest(folder):
                self.check(env={**LOGIN, "XDG_RUNTIME_DIR": folder})

    def test_private_tmp(self):
        self.check(PRIVATE_TMP)

    def test_other_network(self):
        """The command reaches the same daemon by the socket in /tmp."""
        self.check(PRIVATE_NETWORK)

    def test_other_home_in_the_environment(self):
        """sudo -E and su -p keep HOME."""
        self.check(env={**LOGIN, "HOME": f"{HOMES}/alice"})

    def test_su_leaves_the_environment_of_root(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        os.chmod(HOME, 0o700)
        self.write_conf("[mutex root]\nurl = local:\n")
        self.hold("gpu", uid=ALICE)
        end_daemons()
        self.user("run", "-n", "gpu", "--", "true", uid=ALICE, env=CRON, status=1)
        self.write_conf("[mutex *]\nurl = local:\n")
        self.user("run", "-n", "gpu", "--", "true")

    def test_root_by_su_and_root_by_cron(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        hers = f"/run/user/{ALICE}"
        os.mkdir(hers, mode=0o700)
        os.chown(hers, ALICE, ALICE)
        by_su = {**LOGIN, "XDG_RUNTIME_DIR": hers}
        self.check(env=by_su)
        self.hold("gpu", env=by_su)
        self.user("run", "-n", "gpu", "--", "true", env=CRON, status=1)
        self.assertEqual(os.listdir(hers), [])
        self.user("run", "-n", "gpu", "--", "true", env=by_su, uid=ALICE)

    def test_user_namespace_of_another_user_leaves_root_alone(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        self.hold("gpu", ["unshare", "--map-root-user"], uid=ALICE)
        self.user("run", "-n", "gpu", "--", "true")
        self.user("run", "-n", "gpu", "--", "true", uid=ALICE, status=1)

    def test_nested_user_namespaces(self):
        """bwrap(1) maps the user to root, and that root to the user's number again."""
        if UID != 0:
            self.skipTest("only root can play another user")
        sandbox = ["unshare", "--map-root-user", "unshare", f"--map-user={ALICE}"]
        self.hold("gpu", sandbox, uid=ALICE)
        self.user("run", "-n", "gpu", "--", "true", uid=ALICE, status=1)
        for hidden in (["unshare", "--map-root-user"] * 2, ["unshare", "--user"]):
            self.user("run", "-n", "gpu", "--", "true", before=hidden, uid=ALICE, status=69)
        self.assertEqual(len(daemons()), 1)

    def test_user_namespace(self):
        if UID != 0:
            self.skipTest("the test has a user namespace already")
        self.check(["unshare", "--map-root-user"])

    def test_fakeroot(self):
        if not shutil.which("fakeroot"):
            self.skipTest("fakeroot is not installed")
        self.check(["env", "ASAN_OPTIONS=verify_asan_link_order=0", "fakeroot"])  # it preloads a library


class Daemon(User):
    def test_first_command_has_its_lock_at_once(self):
        self.assertEqual(self.user("run", "gpu", "--", "echo", "trained"), ("trained\n", ""))
        self.assertEqual(len(daemons()), 1)

    def test_daemon_has_nothing_of_the_command(self):
        def limit():
            os.nice(5)
            resource.setrlimit(resource.RLIMIT_CPU, (60, resource.getrlimit(resource.RLIMIT_CPU)[1]))

        job = {**LOGIN, "JENKINS_NODE_COOKIE": "1", "XDG_SESSION_ID": "c1"}
        leaked = os.open("/", os.O_RDONLY)
        command = subprocess.run(
            [REDMUTEX, "--user", "ping"], env=job, preexec_fn=limit, timeout=WAIT_S, stdout=subprocess.DEVNULL,
            pass_fds=[leaked],
        )  # fmt: skip
        os.close(leaked)
        self.assertEqual(command.returncode, 0)
        (pid,) = daemons()
        self.assertEqual(os.getsid(pid), pid)
        self.assertEqual(os.readlink(f"/proc/{pid}/cwd"), "/")
        for fd in range(3):
            self.assertEqual(os.readlink(f"/proc/{pid}/fd/{fd}"), "/dev/null")
        self.assertNotIn("/", [os.readlink(link) for link in glob.glob(f"/proc/{pid}/fd/*")])
        with open(f"/proc/{pid}/environ", "rb") as environ:
            self.assertEqual(
                environ.read().decode(),
                f"REDMUTEXD_CLEAN=1\0HOME={HOME}\0XDG_RUNTIME_DIR=/run/user/{UID}\0PATH=/usr/bin:/bin\0",
            )
        soft, hard = resource.prlimit(pid, resource.RLIMIT_CPU)
        self.assertEqual(soft, hard)
        if UID == 0:  # others may only become nicer
            self.assertEqual(os.getpriority(os.PRIO_PROCESS, pid), 0)

    def test_many_commands_at_once_start_one_daemon(self):
        commands = [self.popen(REDMUTEX, "--user", "run", "gpu", "--", "echo", "1") for _ in range(200)]
        for command in commands:
            out, said = command.communicate(timeout=WAIT_S)
            self.assertEqual((out, command.returncode), ("1\n", 0))
            self.assertRegex(said, r"\A(redmutex: (waiting for gpu|waited ).*\n)*\Z")
        self.assertEqual(len(daemons()), 1)

    def test_variable_says_the_same_and_reaches_what_the_command_starts(self):
        inner = f"{REDMUTEX} exists gpu && {REDMUTEX} exists other; echo $?"
        self.assertEqual(self.user("run", "gpu", "--", "sh", "-c", inner), ("1\n", ""))
        end_daemons()
        env = {**LOGIN, "REDMUTEX_SOCKET": "user"}
        self.assertEqual(self.run_command(REDMUTEX, "run", "gpu", "--", "echo", "1", env=env), ("1\n", ""))

    def test_programs_in_c_start_it(self):
        env = {**LOGIN, "PATH": f"{PROGRAMS}/daemon:/usr/bin:/bin", "REDMUTEX_SOCKET": "user"}
        self.run_command(f"{PROGRAMS}/examples/synchronize", "gpu", env=env)
        self.assertEqual(len(daemons()), 1)

    def test_nothing_is_started_without_it(self):
        env = {**LOGIN, "REDMUTEX_SOCKET": "/tmp/none"}
        _, complaint = self.run_command(REDMUTEX, "run", "gpu", "--", "true", status=69, env=env)
        self.assertIn("redmutex --user", complaint)
        self.assertEqual(daemons(), [])
        self.user("-s", "/nowhere", "ping", status=64)

    def client_of_a_daemon_that_ends_soon(self):
        """Tries several times: on a busy machine the daemon may end before a client connects."""
        while True:
            self.run_command(REDMUTEXD, "--user", "--background", "--exit-idle-time=1")
            peer = socket.socket(socket.AF_UNIX)
            try:
                peer.connect(f"\0redmutexd-{UID}")
                peer.sendall(b"PING\n")
                if peer.recv(3) == b"OK\n":
                    return peer
            except OSError:
                pass
            peer.close()

    def test_daemon_ends_some_time_after_its_last_client_and_lock(self):
        holder = self.popen("/bin/sleep", "600")
        with self.client_of_a_daemon_that_ends_soon():
            self.user("acquire", "--pid", str(holder.pid), "gpu")
        (pid,) = daemons()
        # That is much longer than the time after which an unused daemon ends.
        with self.assertRaises(subprocess.TimeoutExpired):
            holder.wait(3)
        self.assertEqual(daemons(), [pid])
        holder.kill()
        until("the end", lambda: not daemons())
        self.assertFalse(os.path.exists(f"/tmp/redmutexd-{UID}/redmutexd.sock"))
        self.user("ping")

    def test_daemon_stays_while_a_mutex_rests(self):
        with self.client_of_a_daemon_that_ends_soon():
            self.user("run", "--hold", "4", "gpu", "--", "true")
        (pid,) = daemons()
        end = os.pidfd_open(pid)
        self.addCleanup(os.close, end)
        self.assertEqual(select.select([end], [], [], 3)[0], [])
        until("the end", lambda: not daemons())

    def test_command_that_meets_the_end_of_a_daemon_starts_another(self):
        for _ in range(10):
            self.user("ping")
            for pid in daemons():
                os.kill(pid, signal.SIGTERM)
            self.assertEqual(self.user("run", "gpu", "--", "echo", "1"), ("1\n", ""))

    def test_socket_of_a_service_manager(self):
        if not shutil.which("systemd-socket-activate"):
            self.skipTest("systemd-socket-activate is not installed")
        self.popen("systemd-socket-activate", f"--listen=@redmutexd-{UID}", REDMUTEXD, "--user")
        until("the socket", lambda: f"@redmutexd-{UID}\n" in Path("/proc/net/unix").read_text("utf-8"))
        self.user("run", "gpu", "--", "true")
        self.hold("gpu")
        self.user("run", "-n", "gpu", "--", "true", before=PRIVATE_NETWORK, status=1)
        self.assertEqual(len(daemons()), 1)

    def test_upgrade_leaves_it_in_the_background(self):
        self.user("acquire", "--detach", "gpu")
        (pid,) = daemons()
        os.kill(pid, signal.SIGUSR2)
        until("the upgrade", lambda: "redmutexd_upgrades_total 1" in self.user("stats")[0].replace("  ", ""))
        self.user("exists", "gpu")
        self.user("exists", "gpu", before=PRIVATE_TMP)
        self.user("exists", "gpu", before=PRIVATE_NETWORK)
        self.assertEqual(daemons(), [pid])


class Jobs(User):
    """The daemon ends, as with the service, login or CI job that has started it. The jobs of others go on."""

    def test_job_and_its_queue_go_on_under_the_next_daemon(self):
        for number in (signal.SIGKILL, signal.SIGTERM):
            with self.subTest(number):
                job = self.hold("gpu")
                second = self.popen(REDMUTEX, "--user", "run", "gpu", "--", "echo", "second")
                until("the queue", lambda: '"waiters":1' in self.user("info", "gpu", "--json")[0].replace(" ", ""))
                end_daemons(number)
                self.user("run", "-n", "gpu", "--", "true", status=1)
                self.assertIsNone(job.poll())
                self.end_job(job)
                self.assertEqual(job.returncode, 128 + signal.SIGTERM)
                self.assertEqual(second.communicate(timeout=WAIT_S), ("second\n", ""))

    def test_job_itself_starts_the_next_daemon(self):
        job = self.hold("gpu")
        (before,) = daemons()
        os.kill(before, signal.SIGKILL)
        until("the next daemon", lambda: daemons() not in ([], [before]))
        self.user("run", "-n", "gpu", "--", "true", before=PRIVATE_TMP, status=1)
        self.assertIsNone(job.poll())

    def test_lock_ends_with_the_job_after_all(self):
        job = self.hold("gpu")
        end_daemons()
        self.assertEqual(self.user("ping")[1], "")
        self.end_job(job)
        self.assertEqual(self.user("run", "-n", "gpu", "--", "echo", "1"), ("1\n", ""))

    def test_end_of_what_has_started_the_daemon(self):
        """A command under another lock has started it, and that lock is lost."""
        ini = "[redmutexd]\nsocket = /tmp/rmx/sock\n[mutex *]\nurl = local:\n"
        os.makedirs("/tmp/rmx")
        Path("/tmp/rmx/ini").write_text(ini, "utf-8")
        other = self.popen(REDMUTEXD, "-c", "/tmp/rmx/ini")
        until("the other daemon", lambda: os.path.exists("/tmp/rmx/sock"))
        inner = f"{REDMUTEX} --user run step -- true; exec sleep 601"
        outer = self.popen(REDMUTEX, "-s", "/tmp/rmx/sock", "run", "build", "--", "sh", "-c", inner)
        until("the daemon", lambda: len(daemons()) == 2)
        job = self.hold("gpu")
        other.kill()
        outer.communicate(timeout=WAIT_S)
        self.user("run", "-n", "gpu", "--", "true", status=1)
        self.assertIsNone(job.poll())


class Configuration(User):
    def test_it_is_read(self):
        self.write_conf("[redmutexd]\nsocket = /nowhere/sock\n[mutex gpu]\nurl = local:\nslots = 2\n")
        self.assertEqual(self.user("run", "gpu", "--", "sh", "-c", "echo $REDMUTEX_SLOT"), ("1\n", ""))
        _, complaint = self.user("run", "other", "--", "true", status=64)
        self.assertIn("other", complaint)

    def test_change_takes_effect_at_the_next_command(self):
        self.user("run", "other", "--", "true")
        self.write_conf("[mutex gpu]\nurl = local:\n")
        self.user("run", "other", "--", "true", status=64)
        self.write_conf("[mutex gpu]\nurl = nonsense\n")
        _, complaint = self.user("run", "gpu", "--", "true", status=69)
        self.assertIn(f"{HOME}/.config/redmutexd.ini:2: ", complaint)
        self.write_conf("[mutex *]\nurl = local:\n")
        self.user("run", "other", "--", "true")
        self.assertEqual(len(daemons()), 1)

    def test_fault_is_told_and_not_a_warning_before_it(self) -> None:
        self.user("ping")
        self.write_conf("[mutex gpu]\nkey = 'quoted'\nurl = nonsense\n")
        _, complaint = self.user("run", "gpu", "--", "true", status=69)
        self.assertIn(f"{HOME}/.config/redmutexd.ini:3: url", complaint)

    def test_fault_in_it_is_told_where_the_command_was_typed(self):
        self.write_conf("[mutex gpu]\nurl = nonsense\n")
        _, complaint = self.user("ping", status=69)
        self.assertIn(f"{HOME}/.config/redmutexd.ini:2: ", complaint)
        self.assertEqual(daemons(), [])


class Places(User):
    """The socket or the state file is hidden, removed or taken. Nobody gets a second lock, and the message helps."""

    def test_tmp_is_emptied(self):
        job = self.hold("gpu")
        shutil.rmtree(f"/tmp/redmutexd-{UID}")
        self.user("run", "-n", "gpu", "--", "true", status=1)
        self.assertIsNone(job.poll())

    def test_machine_gets_another_name(self):
        self.user("acquire", "--detach", "gpu")
        end_daemons()
        renamed = ["unshare", "--uts", "sh", "-c", 'hostname other && exec "$@"', "-"]
        self.user("run", "-n", "gpu", "--", "true", before=renamed, status=1)

    def test_container_does_not_start_a_second_daemon(self):
        self.hold("gpu")
        _, complaint = self.user("run", "-n", "gpu", "--", "true", before=CONTAINER, status=69)
        self.assertIn("another network namespace", complaint)
        self.assertNotIn("state_file", complaint)
        self.assertEqual(len(daemons()), 1)

    def test_hidden_home(self):
        hidden = ["unshare", "--mount", "sh", "-c", f'mount -t tmpfs -o ro none {HOMES} && exec "$@"', "-"]
        _, complaint = self.user("run", "gpu", "--", "true", before=hidden, status=69)
        self.assertIn("redmutex --user ping", complaint)
        self.assertEqual(daemons(), [])
        self.user("ping")
        self.user("run", "gpu", "--", "true", before=hidden)

    def test_next_daemon_can_not_see_the_job(self):
        holder = self.popen("/bin/sleep", "600")
        self.user("acquire", "--pid", str(holder.pid), "gpu")
        end_daemons()
        sandbox = ["unshare", "--pid", "--fork", "--mount-proc"]
        self.user("run", "-n", "gpu", "--", "true", before=sandbox, status=1)

    def test_user_without_home(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        env = {"PATH": "/usr/bin:/bin"}
        self.user("acquire", "--detach", "gpu", uid=4000, env=env)
        end_daemons()
        self.user("run", "-n", "gpu", "--", "true", uid=4000, env=env, status=1)

    def test_the_static_command_asks_getent_once_for_a_user_of_ldap(self):
        if UID != 0 or b"/usr/bin/getent" not in Path(REDMUTEX).read_bytes():
            self.skipTest("needs root, and a command that is linked statically")
        getent = Path("/mnt/getent")
        getent.write_text('#!/bin/sh\necho "$@" >&2\necho dora:x:4000:4000::/:/bin/sh\n', encoding="utf-8")
        getent.chmod(0o755)
        subprocess.run(["mount", "--bind", getent, "/usr/bin/getent"], check=True)
        self.addCleanup(subprocess.run, ["umount", "/usr/bin/getent"], check=True)
        dora = {"uid": 4000, "env": {"PATH": "/usr/bin:/bin"}}
        self.hold("gpu", **dora)
        for _ in range(2):
            self.popen(REDMUTEX, "--user", "run", "gpu", "--", "true", **dora)
        until("two waiters", lambda: self.user("queue", "gpu", **dora)[0].count(" dora ") == 2)
        self.assertEqual(self.user("queue", "gpu", **dora)[1], "passwd 4000\n")

    def test_somebody_else_has_the_place(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        squatter = f"import socket, time; s = socket.socket(socket.AF_UNIX); s.bind('\\0redmutexd-{ALICE}'); "
        squatter += "s.listen(); print(flush=True); time.sleep(600)"
        process = self.popen(PYTHON, "-c", squatter, uid=MALLORY)
        process.stdout.readline()
        _, complaint = self.user("run", "gpu", "--", "true", uid=ALICE, status=77)
        self.assertIn("mallory has taken the place of your own redmutexd", complaint)
        self.assertIn(f"kill {process.pid}\n", complaint)
        self.assertEqual(daemons(), [])

    def test_folder_of_somebody_else_is_not_used(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        for uid in (ALICE, 4000):
            os.mkdir(f"/tmp/redmutexd-{uid}")
            os.chmod(f"/tmp/redmutexd-{uid}", 0o777)
        self.assertEqual(self.user("run", "gpu", "--", "echo", "1", uid=ALICE), ("1\n", ""))
        # A user without a home would have the state file there.
        _, complaint = self.user("run", "gpu", "--", "true", uid=4000, status=69)
        self.assertRegex(complaint, r"/tmp/redmutexd-4000 has to be .* belongs to me \(uid 0\): remove it")
        self.assertEqual(glob.glob("/tmp/redmutexd-*/*"), [])

    def test_others_are_refused(self):
        if UID != 0:
            self.skipTest("only root can play another user")
        self.user("ping", uid=ALICE)
        env = {**LOGIN, "REDMUTEX_SOCKET": f"/tmp/redmutexd-{ALICE}/redmutexd.sock"}
        self.run_command(REDMUTEX, "ping", env=env)
        ask = f"import socket; s = socket.socket(socket.AF_UNIX); s.connect('\\0redmutexd-{ALICE}'); print(s.recv(99))"
        out, _ = self.run_command(PYTHON, "-c", ask, uid=MALLORY)
        self.assertIn("ERR denied this daemon serves another user alone", out)


@unittest.skipUnless(OLD, "REDMUTEX_0_3 names no installation of release 0.3.0")
class Release030(User):
    """A user has locks in a daemon of release 0.3.0 when the new one is installed over it."""

    def setUp(self):
        super().setUp()
        self.install(f"{OLD}/bin/redmutex", f"{OLD}/sbin/redmutexd")

    def install(self, *programs):
        os.makedirs("/tmp/rmx", exist_ok=True)
        for program in programs:
            shutil.copy(program, "/tmp/rmx/new")
            os.rename("/tmp/rmx/new", f"/tmp/rmx/{os.path.basename(program)}")

    def hold_with_old(self, env):
        holder = self.popen("/bin/sleep", "600")
        self.run_command("/tmp/rmx/redmutex", "--user", "acquire", "--pid", str(holder.pid), "gpu", env=env)
        self.install(REDMUTEX, REDMUTEXD)
        return holder

    def test_its_daemon_is_used(self):
        self.hold_with_old(CRON)
        self.user("run", "-n", "gpu", "--", "true", status=1)
        self.assertEqual(len(daemons()), 1)

    def test_its_daemon_continues_as_the_new_one_where_it_can_not_be_reached(self):
        own = {**LOGIN, "XDG_RUNTIME_DIR": "/tmp/runtime-me"}
        os.mkdir("/tmp/runtime-me", mode=0o700)
        self.hold_with_old(own)
        self.user("run", "-n", "gpu", "--", "true", status=1)
        self.user("run", "-n", "gpu", "--", "true", before=PRIVATE_TMP, status=1)
        self.assertEqual(len(daemons()), 1)

    def test_its_state_is_taken_over(self):
        holder = self.hold_with_old(CRON)
        end_daemons()
        self.user("run", "-n", "gpu", "--", "true", status=1)
        end_daemons()
        self.user("run", "-n", "gpu", "--", "true", before=PRIVATE_TMP, status=1)
        holder.kill()
        self.user("run", "gpu", "--", "true")

    def test_its_command_uses_the_new_daemon(self):
        self.install(f"{OLD}/bin/redmutex")
        self.hold("gpu")
        self.run_command("/tmp/rmx/redmutex", "--user", "run", "-n", "gpu", "--", "true", status=1)
        self.assertEqual(len(daemons()), 1)


if __name__ == "__main__":
    own_machine.enter()
    unittest.main()
