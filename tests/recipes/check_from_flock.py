# SPDX-License-Identifier: MIT
"""The recipes for users of flock(1), beside flock(1). tests/client/check_situations.py has the table of differences."""

from __future__ import annotations

import itertools
import os
import re
import signal
import subprocess

from original_case import UNAVAILABLE, OriginalCase, Row, code_in, rows, section
from url_case import OTHER_HOST, URL, Holder, own_machine, world

TEXT = section("flock")
COMMANDS, NEW_WHOLE, NEW_PART = re.findall(r"(?s)```sh\n(.*?)```", TEXT)
OLD_WHOLE, OLD_PART = [code for code in code_in(TEXT) if "9>FILE" in code]
OLD_UNLOCK, OLD_TRY = [code for code in code_in(TEXT) if re.match(r"flock -. 9", code)]
TOOLS = ("flock", "redmutex run")


class FlockCase(OriginalCase):
    heading = "flock"

    def await_waiter_of(self, code: str, url: str = URL) -> None:
        if "flock" in code:
            # /proc/locks hides a lock whose flock(1) has exited, with its waiters.
            world.until(
                "the waiter", lambda: subprocess.call(["pgrep", "-xr", "S", "flock"], stdout=subprocess.DEVNULL) == 0
            )
        else:
            self.await_waiter("deploy", url)


class Commands(FlockCase):
    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test("Ctrl-C")  # tests/client/check_flock.py has that row

    @rows("`-n`")
    def test_options_have_the_same_effect(self, row: Row) -> None:
        # The arguments, and the exit status while the lock has a shared holder.
        calls = {
            "-n": ("-n a true", 1),
            "-w": ("-w 0.1 a true", 1),
            "-E": ("-n -E 9 a true", 9),
            "-x": ("-n -x a true", 1),
            "-s": ("-s a true", 0),
            "-c": ("-s a -c 'true && exit 3'", 3),
            "-o": ("-s -o a true", 0),
            "-F": ('-s -F a sh -c "test \\$\\$ = $$"', 0),
            "--verbose": ("-n --verbose a true", 1),
        }
        for tool in TOOLS:
            self.await_work(self.shell(f"{tool} -s a ./work"))
            for option in row.old:
                arguments, status = calls[option]
                with self.subTest(f"{tool} {arguments}"):
                    self.assert_exits(self.shell(f"{tool} {arguments}"), status)
        self.assert_works(self.shell(f"redmutex {' '.join(row.new)} b ./work"))

    def test_examples_print_the_same(self) -> None:
        self.assertEqual([self.shell(line).reply() for line in COMMANDS.splitlines()], ["1", "1"])

    @rows("`flock FILE true`")
    def test_wait_ends_when_the_holder_does(self, row: Row) -> None:
        for lock, wait in ("flock FILE", row.old[0]), ("redmutex run deploy", row.new[0]):
            holder = self.shell(f"{lock} ./work")
            self.await_work(holder)
            waiter = self.shell(wait, OTHER_HOST)
            self.assert_exits(self.shell(f"timeout 0.5 {wait}", OTHER_HOST), 124)
            self.assertIsNone(waiter.process.poll())
            self.finish(holder)
            self.assert_exits(waiter, 0)
        self.assert_exits(self.without_daemon(row.new[0]), UNAVAILABLE)

    @rows('`flock -n "$0"')
    def test_only_flock_takes_two_paths_for_one_lock(self, row: Row) -> None:
        for tool, second_reply in zip(TOOLS, ("^$", "^working")):
            line = row.old[0].replace("flock", tool)
            self.await_work(self.start("sh", "-c", line, "./work"))
            self.assertRegex(self.start("sh", "-c", line, f"{self.directory}/work").reply(), second_reply)

    @rows("several files")
    def test_each_of_several_locks_is_held(self, row: Row) -> None:
        for tool, line in zip(TOOLS, ("flock a flock b flock c COMMAND", row.new[0])):
            self.await_work(self.shell(line.replace("COMMAND", "./work")))
            for name in "abc":
                self.assert_runs_nothing(self.shell(f"{tool} -n {name} ./work", OTHER_HOST), 1)


class Scripts(FlockCase):
    def write_script(self, recipe: str, work: str = "./work", shell: str = "bash") -> None:
        """Another command follows the work, or the shell would replace itself with the work."""
        body = f"{work}; exit $?"
        if "./deploy" in recipe:
            text = f"dir=/srv\n{recipe.replace('./deploy', body)}"
        else:
            text = f"{recipe.replace('bash', shell)}\ndir=/srv\n{body}"
        self.save("script", f"#!/bin/{shell}\n{text}\n")

    def test_variables_arguments_input_and_status_are_kept(self) -> None:
        wholes = itertools.product((OLD_WHOLE, NEW_WHOLE), ("bash -u", "sh -u"))
        for recipe, shell in *wholes, (OLD_PART, "bash -u"), (NEW_PART, "bash -u"):
            self.write_script(recipe, './work "$dir/cache" "$0" $# "$1" "${LOCKED-unset}"', shell)
            job = self.start("./script", "a  *", "")
            self.assertEqual(job.expect("working").partition(" ")[2], "/srv/cache ./script 2 a  * unset")
            self.finish(job, 3)

    def test_options_of_the_shell_are_kept(self) -> None:
        for recipe in OLD_WHOLE, NEW_WHOLE:
            self.write_script(recipe, "false; ./work", "sh -e")
            self.assert_runs_nothing(self.start("./script"), 1)

    def test_second_run_waits_on_either_host(self) -> None:
        for recipe, url in itertools.product((OLD_WHOLE, NEW_WHOLE, OLD_PART, NEW_PART), (URL, OTHER_HOST)):
            self.write_script(recipe)
            first = self.start("./script")
            self.await_work(first)
            second = self.start("./script", url=url)
            self.await_waiter_of(recipe, url)
            self.assertFalse(second.has_output())
            self.finish(first)
            self.assert_works(second)

    def test_try_exits_with_1_if_the_lock_is_busy(self) -> None:
        for recipe in OLD_WHOLE, NEW_WHOLE, OLD_PART, NEW_PART:
            self.write_script(re.sub("run|acquire", r"\g<0> -n", recipe.replace("flock 9", OLD_TRY)))
            first = self.start("./script")
            self.await_work(first)
            self.assert_runs_nothing(self.start("./script"), 1)
            self.finish(first)

    def test_no_work_is_done_without_the_daemon(self) -> None:
        for recipe in NEW_WHOLE, NEW_PART:
            self.write_script(recipe)
            self.assert_runs_nothing(self.without_daemon("./script"), UNAVAILABLE)
        self.assert_page_says("nothing runs, and the exit status is 69")

    def test_lock_is_free_after_its_part(self) -> None:
        for recipe in f"{OLD_WHOLE}; ./deploy; {OLD_UNLOCK}", OLD_PART, NEW_PART:
            script = f"{recipe.replace('./deploy', ':')}\n./work; exit"
            for _ in range(2):
                self.await_work(self.start("bash", "-c", script))

    def kill_shell(self, recipe: str, shell: str = "bash", only_outer: bool = False) -> tuple[Holder, int, Holder]:
        """Kill the shell that has started the work, or else the process that the script's caller knows.

        Return that run, the pid of its work, and the next run.
        """
        self.write_script(recipe, shell=shell)
        first = self.start("./script")
        work = self.await_work(first)
        [parent] = [pid for pid in world.family_of(first.process.pid) if work in world.children_of(pid)]
        victim = first.process.pid if only_outer else parent
        os.kill(victim, signal.SIGKILL)
        world.until("the end of the shell", lambda: own_machine.has_exited(victim))
        return first, work, self.start("./script")

    def test_command_of_a_killed_script_keeps_the_lock(self) -> None:
        for recipe, only_outer in (OLD_WHOLE, True), (NEW_WHOLE, False), (OLD_PART, False), (NEW_PART, True):
            first, _, second = self.kill_shell(recipe, only_outer=only_outer)
            self.await_waiter_of(recipe)
            first.send("0")
            self.assert_works(second)

    def test_command_of_a_killed_run_ends_before_the_next(self) -> None:
        for shell in "bash", "sh":
            _, work, second = self.kill_shell(NEW_WHOLE, shell, only_outer=True)
            self.await_work(second)
            self.assertTrue(own_machine.has_exited(work))
            self.finish(second)
        self.assert_page_says("the command and its jobs are killed, and then the lock is released")

    def test_command_of_a_killed_subshell_continues_without_the_lock(self) -> None:
        _, work, second = self.kill_shell(NEW_PART)
        self.await_work(second)
        self.assertFalse(own_machine.has_exited(work))
        self.assert_page_says("This lock ends when the subshell exits or is killed")

    def test_subshell_has_the_long_lease_and_survives_a_loss(self) -> None:
        self.write_script(NEW_PART)
        job = self.start("./script")
        self.await_work(job)
        self.assertAlmostEqual(self.left_ms("deploy"), 3600_000, delta=300_000)
        self.command("break", "deploy")
        self.finish(job)
        self.assert_page_says("Losing the lock stops nothing, and a dead host keeps it for up to an hour")

    def test_detached_child_locks_when_it_runs_the_script_again(self) -> None:
        os.mkfifo(self.directory / "gate")
        self.write_script(NEW_WHOLE, """[ $# = 0 ] || exec setsid -f sh -c 'cat gate; ./script'; ./work""")
        job = self.start("./script", "detach")
        self.assert_exits(job, 0)
        world.until("the release", lambda: not self.is_held("deploy"))
        (self.directory / "gate").write_text("")
        self.await_work(job)
        self.assertTrue(self.is_held("deploy"))


class ScriptsWithService(Scripts):
    daemon_kind = "service"


class ScriptsWithUserDaemon(Scripts):
    daemon_kind = "user"
