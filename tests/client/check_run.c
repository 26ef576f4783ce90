/* SPDX-License-Identifier: MIT */
/* The end of the command of `redmutex run`, and of all processes that it started. */
#include "config.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client_shell.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

START_TEST(run_waits_its_turn)
{
	pid_t first = start("$R run m -- sh -c '" AWAIT_GO "exit 3'"), second;

	await_state("m", "true", 0);
	second = start("$R run m -- sh -c 'exit 4'");
	await_state("m", "true", 1);
	ck_assert_int_eq(sh("touch $D/go"), 0);
	ck_assert_int_eq(status_of(first), 3);
	ck_assert_int_eq(status_of(second), 4);
}
END_TEST

START_TEST(a_daemon_that_stops_ends_the_wait)
{
	pid_t holder = start("$R run m sleep 20 2>/dev/null"), waiter;

	await_state("m", "true", 0);
	waiter = start("$R run m true 2>$D/said");
	await_state("m", "true", 1);
	kill(daemon_->pid, SIGTERM);
	ck_assert_int_eq(status_of(waiter), 75);
	ck_assert_int_eq(status_of(holder), 76);
	ck_assert_int_eq(sh("grep -q 'is stopping' $D/said"), 0);
	daemon_await(daemon_);
	shell_setup();
}
END_TEST

START_TEST(background_processes_keep_the_lock)
{
	pid_t left;

	ck_assert_int_eq(sh("$R run m -- sh -c 'sleep 30 & echo $! > $D/pid; exit 5'"), 5);
	left = await_pid("pid");
	ck_assert(is_alive(left));
	ck_assert_int_eq(sh("$X run -n m true"), 1);
	kill(left, SIGTERM);
	ck_assert_int_eq(sh("$X run m true"), 0);
}
END_TEST

/*
 * The guard kills a sleeping command 0.1 s before its lease ends. On a busy machine, either of them
 * may then still be waiting for a processor.
 */
static bool is_dead_or_being_killed(pid_t guard, pid_t command)
{
	return strchr("RD", state_of(guard)) || state_of(command) != 'S';
}

/* Runs a command that outlasts its lease of 2 s. */
static void outstay_lease(const char *command)
{
	char text[256];
	pid_t run, guard, pid;

	snprintf(text, sizeof(text), "$R run -t 2 m -- sh -c 'echo $$ > $D/pid; %s' 2>/dev/null",
		 command);
	run = start(text);
	guard = guard_of(run);
	pid = await_pid("pid");
	ck_assert_int_eq(sh("$R run m true"), 0);
	ck_assert(is_dead_or_being_killed(guard, pid));
	ck_assert_int_eq(status_of(run), 76);
}

START_TEST(a_lease_that_runs_out_ends_the_command_first)
{
	long long begin;

	outstay_lease("exec sleep 20");
	begin = now_ms();
	outstay_lease("trap \"\" TERM; exec sleep 20");
	ck_assert_int_ge(now_ms() - begin, 1700);
	/* The status is 76 even if the command exits with 0. */
	ck_assert_int_eq(sh("$R run -t 0.3 m -- sh -c 'trap \"exit 0\" TERM; while :; do "
			    "sleep 0.01; done'"),
			 76);
}
END_TEST

START_TEST(nobody_else_has_the_lock_before_the_command_is_dead)
{
	struct client *client = client_connect(daemon_);
	const pid_t run = start("$R run -t 2 m -- sh -c 'trap \"\" TERM; echo $$ > $D/pid; "
				"exec sleep 20' 2>/dev/null");
	const pid_t guard = guard_of(run), command = await_pid("pid");
	char *lock = acquire(client, "m wait=30000");

	ck_assert(is_dead_or_being_killed(guard, command));
	ck_assert_int_eq(status_of(run), 76);
	say(client, "RELEASE m %s", lock);
	expect(client, "OK");
	free(lock);
	client_close(client);
}
END_TEST

START_TEST(a_daemon_that_hangs_does_not_keep_the_command_alive)
{
	pid_t run = start("$R run -t 2 m -- sh -c 'trap \"\" TERM; echo $$ > $D/pid; "
			  "while :; do sleep 0.01; done' 2>/dev/null");
	pid_t command = await_pid("pid");

	kill(daemon_->pid, SIGSTOP);
	while (is_alive(command))
		poll(NULL, 0, 1);
	kill(daemon_->pid, SIGCONT);
	ck_assert_int_eq(status_of(run), 76);
}
END_TEST

START_TEST(renewed_lock_continues_even_if_run_is_stopped)
{
	/* Each command outlives its lease. A busy machine may delay a renewal by 1 s. */
	pid_t asked = start("$R run --renew -t 6 m sleep 7"), stopped, ignored;

	stopped = start("$R run -t 6 renewed -- sh -c 'echo $$ > $D/pid; sleep 7; "
			"echo $$ > $D/pid'");
	ignored = start("$R run --on-lost=ignore -t 1.5 other -- sh -c 'sleep 2; exit 3'");
	await_pid("pid");
	kill(stopped, SIGSTOP);
	ck_assert_int_eq(status_of(ignored), 3);
	ck_assert_int_eq(status_of(asked), 0);
	await_pid("pid");
	kill(stopped, SIGCONT);
	ck_assert_int_eq(status_of(stopped), 0);
}
END_TEST

START_TEST(a_lock_lasts_as_long_as_the_work)
{
	/* The lease of `short` is 3 s. */
	pid_t run = start("$R run short sleep 4"),
	      script = start("l=$($X acquire --pid $$ m -t 3s --renew) && sleep 4 && "
			     "$X release m $l");

	ck_assert_int_eq(sh("$R run --no-renew short sleep 9 2>/dev/null"), 76);
	ck_assert_int_eq(status_of(run), 0);
	ck_assert_int_eq(status_of(script), 0);
	ck_assert_int_eq(sh("l=$($X acquire --pid $$ short) && sleep 4 && $X release short $l"), 0);
	ck_assert_int_eq(sh("l=$($X acquire --pid $$ --no-renew short) && sleep 4 && "
			    "$X release short $l 2>/dev/null"),
			 1);
}
END_TEST

START_TEST(broken_lock_brings_sigterm_and_then_sigkill)
{
	pid_t run;
	long long begin;

	run = start("$R run --grace 9 m -- sh -c 'trap \"echo 1 > $D/term; exit 3\" TERM; "
		    "echo $$ > $D/pid; while :; do sleep 0.01; done' 2>/dev/null");
	await_pid("pid");
	ck_assert_int_eq(sh("$R break m"), 0);
	ck_assert_int_eq(status_of(run), 76);
	await_pid("term");
	run = start("$R run --grace 1.5 m -- sh -c 'trap \"\" TERM; echo $$ > $D/pid; "
		    "while :; do sleep 0.01; done' 2>/dev/null");
	await_pid("pid");
	begin = now_ms();
	ck_assert_int_eq(sh("$R break m"), 0);
	ck_assert_int_eq(status_of(run), 76);
	ck_assert_int_ge(now_ms() - begin, 1490);
}
END_TEST

START_TEST(a_command_is_never_started_without_its_lock)
{
	pid_t holder = start("$R run m sleep 20"), waiter, guard;

	await_state("m", "true", 0);
	waiter = start("$R run -t 0.1 m -- touch $D/started 2>/dev/null");
	await_state("m", "true", 1);
	/* The lease begins and ends while guard and front are stopped. */
	guard = guard_of(waiter);
	kill(waiter, SIGSTOP);
	kill(guard, SIGSTOP);
	kill(holder, SIGTERM);
	ck_assert_int_eq(status_of(holder), 1000 + SIGTERM);
	await_state("m", "false", 0);
	kill(waiter, SIGCONT);
	kill(guard, SIGCONT);
	ck_assert_int_eq(status_of(waiter), 76);
	ck_assert_int_ne(sh("test -e $D/started"), 0);
}
END_TEST

START_TEST(killing_by_the_name_of_run_spares_the_guard)
{
	struct client *client = client_connect(daemon_);
	pid_t run, command, child;
	char *lock;

	run = start("$X run m -- sh -c 'sh -c \"echo \\$\\$ > $D/child; sleep 30\" & "
		    "echo $$ > $D/pid; wait' $D");
	command = await_pid("pid");
	child = await_pid("child");
	/* Like `pkill redmutex`, but spares the processes of other tests. */
	ck_assert_int_eq(sh("exec pkill -KILL -f \"^$X run .*$D\""), 0);
	lock = acquire(client, "m wait=3000");
	ck_assert(!is_alive(command));
	ck_assert(!is_alive(child));
	free(lock);
	status_of(run);
	client_close(client);
}
END_TEST

START_TEST(detached_process_outlives_the_command_but_not_a_lost_lease)
{
	int status = -1;
	pid_t left;

	/* Adopt the orphan, to get its exit status. */
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	ck_assert_int_eq(sh("$R run -t 2 m -- sh -c 'setsid sh -c \"trap : TERM; echo "
			    "\\$\\$ > $D/left; while :; do sleep 0.1; done\" & sleep 30' "
			    "2>/dev/null"),
			 76);
	left = await_pid("left");
	ck_assert(!is_alive(left));
	ck_assert_int_eq(sh("$R run m -- sh -c 'setsid sh -c \"echo \\$\\$ > $D/left; "
			    "exec sleep 30\" & while ! test -s $D/left; do sleep 0.01; "
			    "done; exit 4'"),
			 4);
	left = await_pid("left");
	if (!is_alive(left))
		waitpid(left, &status, 0);
	ck_assert_msg(is_alive(left), "it has ended with status %#x", (unsigned)status);
	ck_assert_int_eq(sh("$X exists m"), 1);
	kill(left, SIGKILL);
}
END_TEST

START_TEST(a_reader_that_has_stopped_keeps_no_command_alive)
{
	const long long until_ms = now_ms() + HARNESS_WAIT_MS;
	char path[256], last[4097];
	pid_t run, command;
	int fd;

	snprintf(path, sizeof(path), "%s/pipe", daemon_->dir);
	fd = pipe_full(path);
	run = start("$R run m -- sh -c 'echo $$ > $D/pid; exec sleep 30' 2>$D/pipe");
	command = await_pid("pid");
	ck_assert_int_eq(sh("$X break m"), 0);
	AWAIT_BY(until_ms, !is_alive(command), nap_ms(2), "timed out");
	/* The message comes when the pipe has room: during this call, or after it. */
	pipe_drain(fd, last, sizeof(last));
	ck_assert_int_eq(status_of(run), 76);
	if (!strstr(last, "was lost (broken)"))
		pipe_drain(fd, last, sizeof(last));
	ck_assert_ptr_nonnull(strstr(last, "lock 'm' was lost (broken); stopping the command\n"));
	close(fd);
	unlink(path);
}
END_TEST

START_TEST(nothing_is_left_to_reap)
{
	static const char *const runs[] = {
		"$R run m true",
		"$R run m sh -c 'kill $$'",
		"$R run m sh -c '$X run -n m true'",
		"$R run m nonexistent 2>/dev/null",
	};

	/* Play process 1 of a container, which does not reap orphans. */
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	for (size_t i = 0; i < 5 * ARRAY_SIZE(runs); i++) {
		sh(runs[i % ARRAY_SIZE(runs)]);
		ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), 0); /* the daemon is alive */
	}
}
END_TEST

START_TEST(background_processes_survive_on_request)
{
	pid_t left;

	ck_assert_int_eq(sh("$R run -o m -- sh -c 'sleep 30 & echo $! > $D/left; exit 5'"), 5);
	left = await_pid("left");
	ck_assert(is_alive(left));
	ck_assert_int_eq(sh("$X exists m"), 1);
	kill(left, SIGKILL);
}
END_TEST

START_TEST(background_work_is_waited_for_on_request)
{
	pid_t run = start("$R run --children m -- sh -c '(" AWAIT_GO "echo 1 > $D/done) & exit 5'"),
	      left;

	await_state("m", "true", 0);
	ck_assert_int_eq(sh("sleep 0.2; $X exists m && touch $D/go"), 0);
	ck_assert_int_eq(status_of(run), 5);
	await_pid("done");
	/* A signal or a loss ends the work in the background. */
	for (int i = 0; i < 2; i++) {
		run = start("$R run --children m -- sh -c 'sleep 30 & echo $! > $D/left; "
			    "exit 5' 2>/dev/null");
		left = await_pid("left");
		ck_assert_int_eq(sh("sleep 0.2"), 0);
		if (i == 0)
			kill(run, SIGTERM);
		else
			ck_assert_int_eq(sh("$X break m"), 0);
		ck_assert_int_eq(status_of(run), i == 0 ? 5 : 76);
		ck_assert(!is_alive(left));
	}
}
END_TEST

START_TEST(only_the_last_newest_waiter_stays)
{
	pid_t holder = start("$R run m sleep 30"), old, new;

	await_state("m", "true", 0);
	old = start("$R run --newest m -- sh -c 'exit 7' 2>$D/said");
	await_state("m", "true", 1);
	/* A stopped `run` gives up its place, and does not displace a newer one. */
	kill(old, SIGTSTP);
	await_state("m", "true", 0);
	new = start("$R run --newest -E 9 m -- sh -c 'exit 8'");
	await_state("m", "true", 1);
	kill(old, SIGCONT);
	ck_assert_int_eq(status_of(old), 1);
	ck_assert_int_eq(sh("grep -q superseded $D/said"), 0);
	old = new;
	new = start("$R run --newest m -- sh -c 'exit 6'");
	ck_assert_int_eq(status_of(old), 9);
	kill(holder, SIGTERM);
	ck_assert_int_eq(status_of(new), 6);
	status_of(holder);
}
END_TEST

START_TEST(wait_returns_when_the_lock_is_free_and_takes_nothing)
{
	pid_t holder = start("$R run m sleep 30"), waiters[3];

	await_state("m", "true", 0);
	ck_assert_int_eq(sh("$R wait -n m"), 1);
	ck_assert_int_eq(sh("$R wait -w 0.1 --condition m"), 1);
	for (int i = 0; i < 3; i++)
		waiters[i] = start("$R wait m");
	poll(NULL, 0, 50);
	kill(holder, SIGTERM);
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(status_of(waiters[i]), 0);
	status_of(holder);
	ck_assert_int_eq(sh("$R wait --condition m"), 0);
	ck_assert_int_eq(sh("$R wait --condition nope 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R -s /nonexistent wait --condition m 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R --nope wait --condition m 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R --user -s /x wait --condition m 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R wait -w soon --condition m 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R wait --nope m --cond 2>/dev/null"), 255);
	ck_assert_int_eq(sh("$R run m sh -c 'exit 7' wait --condition"), 7);
	ck_assert_int_eq(sh("$R run m -- $X wait m 2>/dev/null"), 64);
}
END_TEST

START_TEST(processes_that_keep_the_lock_are_named)
{
	ck_assert_ptr_nonnull(
		strstr(output_of("$R run other -- sh -c 'sleep 1 >/dev/null 2>&1 & exit 0'"),
		       "redmutex: 'other' stays locked until sleep (pid "));
	/* A process that ends right away is not named, unless the machine is too busy. */
	for (int i = 0; output_of("$R run m -- sh -c 'sleep 0.02 & exit 0'")[0] != '\0'; i++)
		ck_assert_int_lt(i, 20);
}
END_TEST

START_TEST(unkillable_processes_are_named_and_waited_for)
{
	char programs[] = "/var/tmp/redmutex-XXXXXX";
	struct rusage before, after;
	double cpu_s;
	int status;

	test_skip_unless_root();
	if (sh("command -v setpriv >/dev/null") != 0)
		test_skip("setpriv is not installed");
	ck_assert_ptr_nonnull(mkdtemp(programs));
	ck_assert_int_eq(chmod(daemon_->dir, 0755), 0);
	ck_assert_int_eq(chmod(daemon_->socket_path, 0666), 0);
	/* /tmp may be mounted nosuid, and other users can't enter the build directory. */
	ck_assert_int_eq(setenv("P", programs, 1), 0);
	ck_assert_int_eq(sh("cp $X $P/redmutex; cp $(command -v setpriv) $P/become; "
			    "chmod 4755 $P/become; chmod 755 $P"),
			 0);
	if (sh("setpriv --reuid 65534 --clear-groups $P/become --reuid 0 true") != 0) {
		sh("rm -r $P");
		test_skip("set-uid programs do not work in the temporary directory");
	}
	getrusage(RUSAGE_CHILDREN, &before);
	status = sh("setpriv --reuid 65534 --clear-groups $P/redmutex run -t 2 m -- "
		    "$P/become --reuid 0 sleep 4 2>$D/said");
	getrusage(RUSAGE_CHILDREN, &after);
	sh("rm -r $P");
	ck_assert_int_eq(status, 76);
	ck_assert_int_eq(sh("grep -q 'cannot kill .* to root; waiting' $D/said && test "
			    "$(wc -l <$D/said) -le 3"),
			 0);
	cpu_s = (double)(after.ru_utime.tv_sec - before.ru_utime.tv_sec + after.ru_stime.tv_sec -
			 before.ru_stime.tv_sec) +
		(double)(after.ru_utime.tv_usec - before.ru_utime.tv_usec + after.ru_stime.tv_usec -
			 before.ru_stime.tv_usec) /
			1e6;
	ck_assert_msg(cpu_s < 0.5, "%f s of CPU", cpu_s);
}
END_TEST

START_TEST(nested_shared_lock_passes_a_waiter_for_both_locks)
{
	pid_t run = start("$R run -s m -- sh -c 'echo $$ > $D/pid; " AWAIT_GO
			  "exec $X run -s m true 2>$D/said'"),
	      other;

	await_pid("pid");
	other = start("$R run m true");
	await_state("m", "true", 1);
	ck_assert_int_eq(sh("touch $D/go"), 0);
	ck_assert_int_eq(status_of(run), 64);
	ck_assert_int_eq(sh("grep -q -e '--nested' $D/said"), 0);
	ck_assert_int_eq(status_of(other), 0);
}
END_TEST

START_TEST(nested_run_waits_for_a_slot_that_others_hold)
{
	pid_t run, other = start("$R run two -- sh -c 'echo $$ > $D/other; " AWAIT_GO "'");

	await_pid("other");
	run = start("$R run two -- $X run two -- sh -c 'exit 5'");
	await_state("two", "true", 1);
	ck_assert_int_eq(sh("touch $D/go"), 0);
	ck_assert_int_eq(status_of(run), 5);
	ck_assert_int_eq(status_of(other), 0);
}
END_TEST

START_TEST(several_locks_are_held_together_or_not_at_all)
{
	pid_t holder = start("$R run other sleep 20"), waiter;

	await_state("other", "true", 0);
	/* The locks that were acquired are released. */
	ck_assert_int_eq(sh("$R run -w 0.1 m,other true"), 1);
	await_state("m", "false", 0);
	waiter = start("$R run other,m -- sh -c 'exit 3'");
	await_state("other", "true", 1);
	await_state("m", "true", 0);
	/* A lock can be lost while another one is waited for. */
	ck_assert_int_eq(sh("$X break m"), 0);
	ck_assert_int_eq(status_of(waiter), 76);
	await_state("other", "true", 0);
	kill(holder, SIGTERM);
	status_of(holder);
	waiter = start("$R run m,other,renewed sleep 20 2>/dev/null");
	await_state("renewed", "true", 0);
	ck_assert_int_eq(sh("$X break other"), 0);
	ck_assert_int_eq(status_of(waiter), 76);
	await_state("m", "false", 0);
	await_state("renewed", "false", 0);
}
END_TEST

START_TEST(script_without_an_interpreter_line_gets_all_its_arguments)
{
	ck_assert_int_eq(sh("echo 'exit $(( $# / 1000 ))' > $D/script; chmod +x $D/script"), 0);
	ck_assert_int_eq(sh("$X run m -- $D/script $(seq 20000)"), 20);
}
END_TEST

START_TEST(run_keeps_no_stream_open)
{
	/* The guard must not keep the pipe open: the reader waits for its end. */
	ck_assert_str_eq(output_of("$X run m -- sh -c 'echo a; exec >&- 2>&-; sleep 0.1' | cat"),
			 "a");
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/run");
	TCase *run = tcase_create("run");

	tcase_add_checked_fixture(run, shell_setup, shell_teardown);
	tcase_set_timeout(run, 60);
	tcase_add_test(run, run_waits_its_turn);
	tcase_add_test(run, a_daemon_that_stops_ends_the_wait);
	tcase_add_test(run, background_processes_keep_the_lock);
	tcase_add_test(run, a_lease_that_runs_out_ends_the_command_first);
	tcase_add_test(run, nobody_else_has_the_lock_before_the_command_is_dead);
	tcase_add_test(run, a_daemon_that_hangs_does_not_keep_the_command_alive);
	tcase_add_test(run, renewed_lock_continues_even_if_run_is_stopped);
	tcase_add_test(run, a_lock_lasts_as_long_as_the_work);
	tcase_add_test(run, broken_lock_brings_sigterm_and_then_sigkill);
	tcase_add_test(run, a_command_is_never_started_without_its_lock);
	tcase_add_test(run, killing_by_the_name_of_run_spares_the_guard);
	tcase_add_test(run, detached_process_outlives_the_command_but_not_a_lost_lease);
	tcase_add_test(run, a_reader_that_has_stopped_keeps_no_command_alive);
	tcase_add_test(run, nothing_is_left_to_reap);
	tcase_add_test(run, background_processes_survive_on_request);
	tcase_add_test(run, background_work_is_waited_for_on_request);
	tcase_add_test(run, only_the_last_newest_waiter_stays);
	tcase_add_test(run, wait_returns_when_the_lock_is_free_and_takes_nothing);
	tcase_add_test(run, processes_that_keep_the_lock_are_named);
	tcase_add_test(run, unkillable_processes_are_named_and_waited_for);
	tcase_add_test(run, nested_shared_lock_passes_a_waiter_for_both_locks);
	tcase_add_test(run, nested_run_waits_for_a_slot_that_others_hold);
	tcase_add_test(run, several_locks_are_held_together_or_not_at_all);
	tcase_add_test(run, script_without_an_interpreter_line_gets_all_its_arguments);
	tcase_add_test(run, run_keeps_no_stream_open);
	suite_add_tcase(suite, run);

	return suite_run(suite);
}
