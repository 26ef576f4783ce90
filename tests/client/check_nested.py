# SPDX-License-Identifier: MIT
"""Commands that take a lock inside the same lock, outside and inside sandboxes, and the recipes of doc/jobs.md."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

import own_machine
import releases
import world

BWRAP = "bwrap --ro-bind / / --dev /dev --bind $D $D --unshare-pid --proc /proc --die-with-parent"
BWRAP_WITH_HOME = "bwrap --dev-bind / / --unshare-pid --proc /proc --die-with-parent"
FUNCTIONS = """
await() { until test -e "$1"; do sleep 0.02; done; }
daemon_pid() { $R status --json | grep -o '"pid":[0-9]*' | cut -d: -f2; }
await_waiter() { until grep -q 'waiting for' "$1"; do sleep 0.02; done; }
"""
# Marks that it runs until the file `finish` appears.
JOB = "touch started; await finish; touch finished"
# Says whether an unrelated command has to wait for that job.
RIVAL = """
await started; $R run -n a true || echo busy
touch finish; $R run a test -e finished && echo after
"""
OWN_LOCK = "redmutex: warning: 'a' is already held by this script .*\nhint: .* use --nested\n"


def works(command: str) -> bool:
    return subprocess.run(command, shell=True, env={**os.environ, "D": "/tmp"}, capture_output=True).returncode == 0


class Base(unittest.TestCase):
    around = ""  # the sandbox around the whole script
    starts_daemon = True

    def setUp(self) -> None:
        own_machine.require()
        if self.around:
            self.need_sandbox()
        self.directory = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.directory)
        self.addCleanup(own_machine.remove, f"{own_machine.HOMES}/me/.local")
        self.addCleanup(own_machine.end_all)
        programs = own_machine.PROGRAMS
        self.environment = {
            **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")},
            "PATH": f"{programs}/client:{programs}/daemon:/usr/bin:/bin",
            "HOME": f"{own_machine.HOMES}/me",
            "D": self.directory,
            "R": f"{programs}/client/redmutex --user",
            "BASH_ENV": f"{self.directory}/functions",
            "SHELL": shutil.which("bash") or "",
        }
        self.write("functions", FUNCTIONS)
        self.write("job", f"#!/bin/bash\n. {self.directory}/functions\n{JOB}\n")
        if self.starts_daemon:
            subprocess.run(
                f"{self.environment['R']} ping", shell=True, env=self.environment, check=True, stdout=subprocess.DEVNULL
            )

    def need_sandbox(self) -> None:
        world.need_sandbox(BWRAP.replace("$D", "/tmp").split())

    def need(self, program: str) -> None:
        if not shutil.which(program):
            self.skipTest(f"{program} is not installed")

    def write(self, name: str, text: str) -> None:
        with open(os.path.join(self.directory, name), "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(file.name, 0o755)

    def start(self, script: str) -> "subprocess.Popen[bytes]":
        self.write("script", script)
        return subprocess.Popen(
            f"{self.around} bash script >out 2>err",
            shell=True,
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
        )

    def read(self, name: str) -> str:
        with open(os.path.join(self.directory, name), encoding="utf-8") as file:
            return file.read()

    def expect(self, process: "subprocess.Popen[bytes]", pattern: str) -> None:
        try:
            process.wait(world.WAIT_S)
        except subprocess.TimeoutExpired:
            self.fail(f"the script hangs after {self.read('out')!r}: {self.read('err')}")
        self.assertRegex(self.read("out"), rf"\A{pattern}\Z", self.read("err"))

    def check(self, script: str, pattern: str) -> None:
        self.expect(self.start(script), pattern)


class Situations(Base):
    """Each test is one situation. The subclasses repeat them in sandboxes."""

    def test_a_command_runs_inside_its_own_lock(self) -> None:
        self.check(
            """
            $R run a -- $R run a -- echo plain
            $R run a -- env -i $R run a -- echo without environment
            $R run a -- env -i $R run a -- env -i $R run a -- echo twice
            $R run -F a -- env -i $R run a -- echo below -F
            $R run -s a -- $R run -s a -- echo shared
            $R run a,b -- $R run b,c -- echo several
            $R run a -- $R run -n a true; echo $?
            $R run a -- $R run -F a true; echo $?
            $R run a -- $R wait a; echo $?
            $R run a -- $R run -n --nested a echo requested
            """,
            "plain\nwithout environment\ntwice\nbelow -F\nshared\nseveral\n1\n64\n64\nrequested\n",
        )

    def test_a_sandbox_between_the_calls(self) -> None:
        self.need_sandbox()
        if self.around:
            self.skipTest("bubblewrap can't mount /proc inside bubblewrap")
        self.check(
            f"""
            $R run a -- {BWRAP} $R run a -- echo with tokens
            $R run a -- {BWRAP} env -i $R run a -- echo without
            """,
            "with tokens\nwithout\n",
        )

    def outlives(self, outer: str) -> None:
        self.check(f"{outer}\n{RIVAL}", "busy\nafter\n")

    def test_a_job_under_nohup_outlives_the_outer_command(self) -> None:
        self.outlives("$R run a -c 'nohup $R run a ./job & await started'")

    def test_a_job_under_setsid_outlives_the_outer_command(self) -> None:
        self.outlives("$R run a -c 'setsid -f $R run a ./job; await started'")

    def test_a_job_outlives_an_outer_command_with_close(self) -> None:
        self.outlives("$R run -o a -c '$R run a ./job & await started'")

    def test_a_job_in_tmux_outlives_the_outer_command(self) -> None:
        self.need("tmux")
        self.outlives("""$R run a -c 'tmux -S tmux new-session -d "$R run a ./job"; await started'""")

    def test_the_job_of_a_git_hook_outlives_the_commit(self) -> None:
        self.need("git")
        self.write("hook", "#!/bin/bash\nnohup $R run a ./job &\nawait started\n")
        self.outlives(
            "git init -q . && cp hook .git/hooks/post-commit\n"
            "$R run a -- git -c user.name=a -c user.email=a@b commit -q --allow-empty -m a"
        )

    def test_background_work_nests_after_the_outer_command_has_returned(self) -> None:
        self.outlives("$R run a -c '(await returned; env -i $R run a ./job) &'; touch returned")

    def test_a_job_of_an_ended_middle_level_nests_under_the_outermost(self) -> None:
        self.write("middle", "(await ended; $R run a touch ran) &\n")
        self.check("$R run a -c '$R run -o a bash middle; touch ended; await ran; echo ran'", "ran\n")

    def test_the_targets_of_a_parallel_make_take_turns(self) -> None:
        self.need("make")
        self.write("step", "mkdir busy; sleep 0.05; rmdir busy && echo ok\n")
        self.write("Makefile", "all: 1 2 3 4\n1 2 3 4:\n\t@$(R) run a sh step\n")
        self.check("TMPDIR=$D $R run a -- make -j4 2>&1", "(ok\n){4}")

    def test_a_shared_pipeline_runs_inside_an_exclusive_lock(self) -> None:
        self.check("$R run a -c '$R run -s a seq 100000 | $R run -s a wc -l'", "100000\n")

    def test_a_time_limit_ends_the_inner_command_only(self) -> None:
        self.check("$R run a -c '$R run -t 300ms a sleep 600; echo $?; $R run a echo next'; echo $?", "76\nnext\n0\n")

    def test_a_lost_lock_stops_a_job_that_has_outlived_its_parent(self) -> None:
        self.check(
            """
            $R run -o a -c '($R run a ./job; echo $? >status; touch stopped) & await started'
            $R break a; await stopped; cat status
            """,
            "76\n",
        )

    def test_a_job_sees_the_slot_and_fence_of_each_lock(self) -> None:
        self.write("show", "echo $REDMUTEX_SLOT $REDMUTEX_SLOT_gpu_a $REDMUTEX_FENCE_gpu_a $REDMUTEX_FENCE\n")
        self.check(
            """
            $R slots gpu-a 2 >/dev/null; $R acquire --detach -t 1m gpu-a >token
            $R run gpu-a -c 'sh show; $R run data sh show; $R run data -- $R run gpu-a sh show
                             $R run data,gpu-a sh show'
            $R release gpu-a - <token
            """,
            r"2 2 (\d+) \1\n2 2 \1 (?!\1)\d+\n2 2 \1 \1\n,2 2 \1 \d+,\1\n",
        )

    def test_a_request_that_the_parent_cannot_cover_is_a_deadlock(self) -> None:
        self.check(
            """
            $R run -s a -- $R run a true 2>&1; echo $?
            $R slots gpu 3 >/dev/null
            $R run gpu -- $R run --take 2 gpu true 2>&1; echo $?
            $R run --take 2 gpu -- $R run gpu printenv REDMUTEX_SLOT
            """,
            ".*deadlock.*inside a shared one\n64\n.*deadlock.*more slots.*\n64\n1.*\n",
        )

    def test_a_command_waits_for_a_parent_that_may_release(self) -> None:
        self.check(
            """
            token=$($R acquire --pid $$ a)
            $R run --nested a echo requested
            touch line; $R run --verbose a echo ran 2>line &
            await_waiter line; head -n 1 line; $R release a $token; wait
            """,
            "requested\n.*held by a parent process.*\nran\n",
        )

    def test_script_that_waits_for_its_own_lock_is_told_to_nest(self) -> None:
        self.check(
            """
            test "$1" || { token=$($R acquire --pid $$ a); exec bash "$0" again; }
            touch line; $R acquire --verbose --pid $$ a 2>line &
            until grep -q hint line; do sleep 0.02; done; head -n 3 line; kill $!; wait
            $R acquire -n --nested --pid $$ a >/dev/null; echo $?
            """,
            f".*waiting for a .*\n{OWN_LOCK}0\n",
        )

    def test_acquire_nests_like_a_library(self) -> None:
        self.check(
            "$R run a -c '$R acquire --detach -t 1m a >token'; $R run -n a true; echo $?\n"
            "$R release a - <token; $R run -n a true; echo $?",
            "1\n0\n",
        )


class InSandbox(Situations):
    """The daemon runs outside."""

    around = BWRAP


class WithDaemonInSandbox(Situations):
    around = BWRAP_WITH_HOME
    starts_daemon = False


class RefusedScript(Base):
    def test_script_that_holds_the_lock_is_told_to_nest(self) -> None:
        self.check(
            """
            test "$1" || { token=$($R acquire --pid $$ a); exec bash "$0" again; }
            $R acquire -n --pid $$ a 2>&1; echo $?
            """,
            f"{OWN_LOCK}1\n",
        )

    def test_nesting_is_suggested_only_where_it_helps(self) -> None:
        self.check(
            """
            sleep 600 & other=$!
            token=$($R acquire --pid $$ a) token=$($R acquire --pid $other b)
            $R acquire -n --quiet --pid $$ a 2>&1
            $R acquire -n --pid $other a 2>&1
            $R acquire -n --pid $$ b 2>&1
            $R acquire -n --pid $other b 2>&1
            kill $other; echo silent
            """,
            "silent\n",
        )


class Restarts(Base):
    def test_the_daemon_ends_under_nested_jobs(self) -> None:
        for number in signal.SIGKILL, signal.SIGTERM:
            with self.subTest(signal=number):
                process = self.start(
                    f"""
                    rm -f started finish finished ready go
                    $R run -o a -c '$R run a -c "./job; env -i $R run a echo nested" & await started'
                    touch ready; await go\n{RIVAL}
                    """
                )
                world.until("the job", lambda: os.path.exists(f"{self.directory}/ready"))
                own_machine.end_daemons(number)
                os.rename(f"{self.directory}/ready", f"{self.directory}/go")
                self.expect(process, "busy\nnested\nafter\n")


class SlowDaemon(Base):
    def test_a_late_proof_does_not_bind_the_lock_to_the_guard(self) -> None:
        """The daemon sends the proof of life with sendmsg(2). A lock of the connection outlasts a killed guard."""
        self.need("strace")
        if not works("strace -e inject=sendmsg:delay_enter=1 true"):
            self.skipTest("strace does not work here")
        self.check(
            """
            daemon=$(daemon_pid); touch trace
            strace -p $daemon -e sendmsg -e inject=sendmsg:delay_enter=1500000:when=1 2>trace &
            until grep -q attached trace; do sleep 0.02; done
            $R run --quiet a -- $R info --json a | grep -o '"owner":"[^"]*"'
            kill $!; wait; grep -c DELAYED trace
            """,
            '"owner":"connection"\n1\n',
        )


class Service(Base):
    starts_daemon = False

    def serve(self, program: str = world.DAEMON, url: str = "local:") -> None:
        daemon = world.Daemon(f"[mutex *]\nurl = {url}\n", start=False)
        daemon.process = world.spawn([program, "-c", daemon.ini], daemon.log)
        self.addCleanup(daemon.end)
        daemon.until_it_listens()
        self.environment["R"] = f"{own_machine.PROGRAMS}/client/redmutex -s {daemon.path}"

    def test_nesting_has_to_be_requested(self) -> None:
        self.serve()
        self.check(
            """
            $R run a -- $R run a true 2>&1; echo $?
            $R run a -- env -i $R run a true 2>/dev/null; echo $?
            $R run a -- $R run --nested a echo nested
            """,
            ".*deadlock.*\nhint: use --nested.*\n64\n64\nnested\n",
        )

    def test_a_nested_command_follows_the_renewals_of_a_short_lease(self) -> None:
        """The second outer lock is not renewed for its own holder, but has to be for the job."""
        if not world.REDIS:
            self.skipTest("redis-server is not installed")
        with world.Redis() as redis:
            self.serve(url=redis.url)
            self.write("slow", "touch started; sleep 2.5; echo late\n")
            self.check(
                """
                $R run -t 2s --renew a -- $R run --nested a sleep 2.5 && echo renewed &
                $R run -o -t 2s b -c '$R run --nested b sh slow & await started' | cat >second
                wait; cat second
                """,
                "renewed\nlate\n",
            )

    def test_old_and_new_commands_nest_in_each_other(self) -> None:
        old = f"{releases.prefix(releases.last())}/bin/redmutex"
        self.check(
            f"""
            $R run a -- {old} --user run a echo old inside new
            {old} --user run a -- $R run a echo new inside old
            """,
            "old inside new\nnew inside old\n",
        )


class Recipes(Base):
    def test_all_combinations_with_a_sandbox_at_each_level(self) -> None:
        self.need("git")
        self.need("make")
        with open(f"{world.SRCDIR}/doc/jobs.md", encoding="utf-8") as file:
            page = file.read()

        def recipe(pattern: str) -> str:
            return re.findall(pattern, page, re.MULTILINE)[0]

        # Each level is a script that ends by running the next one, as `make test` or `./train`.
        agent = recipe(r"^ +(redmutex .*--keep.*) make test$")
        hook = recipe(r"^(#!/bin/sh\nexec redmutex .*) make test$")
        makefile = recipe(r"^(LOCK := .*\n\ntest:\n\t.*)$")
        gpu = recipe(r"^(redmutex .*CUDA_VISIBLE_DEVICES.*) \./train")
        self.write("Makefile", f"{makefile}\nrun-tests:\n\t$$AFTER_make\n")
        self.write("hook", f"{hook} $AFTER_hook\n")
        self.write("train", "#!/bin/sh\nexec $AFTER_gpu\n")
        self.write("run_agent", f"#!/bin/sh\n{agent} $AFTER_agent\n")
        self.write("run_hook", "#!/bin/sh\ngit -c user.name=a -c user.email=a@b commit -q --allow-empty -m a\n")
        self.write("run_make", "#!/bin/sh\nmake -s -j2 test\n")
        self.write("run_gpu", f"#!/bin/sh\n{gpu} ./train\n")
        self.write("run_sandbox", f"#!/bin/sh\n{BWRAP} $AFTER_sandbox\n")
        self.write("run_test", '#!/bin/sh\necho "$LEVELS $CUDA_VISIBLE_DEVICES" >>results\n')
        script = [
            "git init -q . && cp hook .git/hooks/pre-commit; $R slots gpu 2 >/dev/null",
            "$R acquire --detach -t 10m gpu >/dev/null",
        ]
        expected = ""
        for levels in self.combinations():
            after = " ".join(f"AFTER_{a}=./run_{b}" for a, b in zip(levels, [*levels[1:], "test"]))
            script.append(f"LEVELS={','.join(levels)} {after} ./run_{levels[0]}")
            expected += f"{','.join(levels)} {'1' if 'gpu' in levels else ''}\n"
        self.check("\n".join([*script, "cat results"]), re.escape(expected))

    def combinations(self) -> "list[tuple[str, ...]]":
        plain = [levels for n in range(1, 5) for levels in itertools.combinations(("gpu", "agent", "hook", "make"), n)]
        plain.append(("agent", "hook", "make", "gpu"))
        if not works(f"{BWRAP} true"):
            return plain
        return plain + [(*levels[:i], "sandbox", *levels[i:]) for levels in plain for i in range(len(levels))]
