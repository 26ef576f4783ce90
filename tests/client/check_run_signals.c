/* SPDX-License-Identifier: MIT */
/* Signals for `redmutex run`, its guard and its command: interrupts, stops, jobs. */
#include "config.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client_shell.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

START_TEST(a_signal_ends_the_wait_and_leaves_the_queue)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGALRM, SIGPIPE};
	pid_t holder = start("$R run m sleep 20"), waiter;

	await_state("m", "true", 0);
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		waiter = start(i % 2 ? "$R run m true" : "$R acquire --detach m");
		await_state("m", "true", 1);
		kill(waiter, signals[i]);
		ck_assert_int_eq(status_of(waiter), (i % 2 ? 1000 : 128) + signals[i]);
		await_state("m", "true", 0);
	}
	waiter = start("$R acquire --detach m");
	await_state("m", "true", 1);
	kill(waiter, SIGINT);
	ck_assert_int_eq(status_of(waiter), 1000 + SIGINT);
	/* Signals that are ignored at the start stay ignored. */
	waiter = start("trap '' HUP; $R run m true");
	await_state("m", "true", 1);
	kill(waiter, SIGHUP);
	kill(holder, SIGTERM);
	ck_assert_int_eq(status_of(holder), 1000 + SIGTERM);
	ck_assert_int_eq(status_of(waiter), 0);
}
END_TEST

static const int passed_on[] = {SIGHUP,	 SIGINT,  SIGQUIT, SIGABRT, SIGUSR1, SIGSEGV,
				SIGPIPE, SIGALRM, SIGTERM, SIGUSR2, SIGWINCH};

START_TEST(a_signal_to_run_reaches_the_command)
{
	char text[256];
	pid_t run;

	snprintf(text, sizeof(text),
		 "$R run m -- sh -c 'trap \"exit 40\" %d; echo $$ > $D/pid; "
		 "while :; do sleep 0.01; done'",
		 passed_on[_i]);
	run = start(text);
	await_pid("pid");
	kill(run, passed_on[_i]);
	ck_assert_int_eq(status_of(run), 40);
}
END_TEST

START_TEST(run_works_if_its_parent_ignores_sigchld)
{
	pid_t pid = fork();

	if (pid == 0) {
		signal(SIGCHLD, SIG_IGN);
		execl(REDMUTEX, "redmutex", "run", "m", "sh", "-c", "exit 3", (char *)NULL);
		_exit(99);
	}
	ck_assert_int_eq(status_of(pid), 3);
}
END_TEST

START_TEST(a_run_that_is_stopped_does_not_outlast_its_lease)
{
	pid_t run, command;

	run = start("$R run -t 2 m -- sh -c 'trap \"\" TERM; echo $$ > $D/pid; "
		    "while :; do sleep 0.01; done' 2>/dev/null");
	command = await_pid("pid");
	kill(run, SIGSTOP);
	/* The guard ends the command. */
	while (is_alive(command))
		poll(NULL, 0, 1);
	kill(run, SIGCONT);
	ck_assert_int_eq(status_of(run), 76);
}
END_TEST

static void await_size(const char *file, long size)
{
	AWAIT(HARNESS_WAIT_MS, size_of(file) >= size, nap_ms(2), "%s does not grow to %ld", file,
	      size);
}

START_TEST(stopped_guard_continues_at_once)
{
	pid_t run, command;

	run = start("$R run -t 2 m -- sh -c 'trap \"\" TERM; echo $$ > $D/pid; "
		    "while :; do sleep 0.01; done' 2>/dev/null");
	command = await_pid("pid");
	kill(guard_of(run), SIGSTOP);
	/* The front continues the guard, which ends the command with the lease. */
	ck_assert_int_eq(status_of(run), 76);
	ck_assert(!is_alive(command));
}
END_TEST

static void await_stop(pid_t pid, bool stopped)
{
	AWAIT(HARNESS_WAIT_MS, (state_of(pid) == 'T') == stopped, nap_ms(1), "%d is %c", (int)pid,
	      state_of(pid));
}

/* Starts a command as a shell with job control does: as the leader of a group of its own. */
static pid_t start_job(const char *text)
{
	pid_t pid = fork();

	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		setpgid(0, 0);
		exec_shell(text);
	}
	setpgid(pid, pid);
	return pid;
}

START_TEST(signal_to_the_whole_group_is_not_forwarded_again)
{
	char text[128];
	pid_t run;

	run = start_job("$R run m -- sh -c 'trap \"printf x >> $D/got\" USR1; echo $$ > "
			"$D/pid; while :; do sleep 0.01; done'");
	await_pid("pid");
	kill(-run, SIGUSR1);
	await_size("got", 1);
	/* A signal that is passed on would come within 30 ms of the first. */
	poll(NULL, 0, 200);
	ck_assert_int_eq(size_of("got"), 1);
	/* The guard must have forgotten the first, or the next is taken for the group's. */
	snprintf(text, sizeof(text),
		 "until grep -q '^ShdPnd:[[:space:]]*0*$' /proc/%d/status; do sleep 0.01; "
		 "done",
		 (int)child_of(run));
	ck_assert_int_eq(sh(text), 0);
	kill(run, SIGUSR1);
	await_size("got", 2);
	kill(-run, SIGTERM);
	ck_assert_int_eq(status_of(run), 1000 + SIGTERM);
}
END_TEST

START_TEST(a_signal_that_stops_run_stops_its_command_too)
{
	pid_t run, command;

	run = start_job("$R run m -- sh -c 'echo $$ > $D/pid; exec sleep 30'");
	command = await_pid("pid");
	for (int i = 0; i < 2; i++) {
		kill(run, SIGTSTP);
		await_stop(run, true);
		await_stop(command, true);
		kill(run, SIGCONT);
		await_stop(run, false);
		await_stop(command, false);
	}
	kill(run, SIGTERM);
	ck_assert_int_eq(status_of(run), 1000 + SIGTERM);
}
END_TEST

static void trace_and_pause(pid_t pid)
{
	if (ptrace(PTRACE_SEIZE, pid, NULL, NULL) < 0)
		test_skip("ptrace is not allowed");
	ck_assert_int_eq(ptrace(PTRACE_INTERRUPT, pid, NULL, NULL), 0);
	ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}

/* Lets a traced process run until it enters or leaves kill(2). */
static void run_until_kill(pid_t pid)
{
	char path[64];
	long number = -1;

	snprintf(path, sizeof(path), "/proc/%d/syscall", (int)pid);
	while (number != SYS_kill) {
		FILE *file;

		ck_assert_int_eq(ptrace(PTRACE_SYSCALL, pid, NULL, NULL), 0);
		ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
		file = fopen(path, "r");
		ck_assert(file != NULL && fscanf(file, "%ld", &number) == 1);
		fclose(file);
	}
}

/* As with Ctrl-Z just after `fg`. In the second round, only `run` gets the SIGCONT. */
START_TEST(a_late_sigcont_does_not_undo_the_next_stop)
{
	const pid_t run = start_job("$R run m -- sh -c 'echo $$ > $D/pid; exec sleep 300'");
	const pid_t command = await_pid("pid"), guard = guard_of(run);

	trace_and_pause(guard);
	kill(_i == 0 ? -run : run, SIGCONT);
	run_until_kill(guard);
	kill(-run, SIGTSTP);
	await_stop(command, true);
	run_until_kill(guard); /* the same call returns */
	await_stop(command, false);
	ck_assert_int_eq(ptrace(PTRACE_DETACH, guard, NULL, NULL), 0);

	await_stop(run, true);
	await_stop(command, true);
	kill(-run, SIGKILL);
	ck_assert_int_eq(status_of(run), 1000 + SIGKILL);
}
END_TEST

/* Waits until the guard has a witness in the job's process group. */
static void await_witness(pid_t guard, pid_t group)
{
	char command[96];

	snprintf(command, sizeof(command), "pgrep -P %d -g %d >/dev/null", (int)guard, (int)group);
	AWAIT(HARNESS_WAIT_MS, sh(command) == 0, nap_ms(10), "the guard has no witness");
}

/* Both signals come before the guard has forwarded the first. */
START_TEST(fg_just_after_ctrl_z_continues_the_commands_group)
{
	const pid_t run =
		start_job("$R run m -- timeout 300 sh -c 'echo $$ > $D/pid; exec sleep 300'");
	const pid_t worker = await_pid("pid"), guard = guard_of(run);

	await_witness(guard, run);
	trace_and_pause(guard);
	kill(-run, SIGTSTP);
	await_stop(run, true);
	kill(-run, SIGCONT);
	run_until_kill(guard);
	run_until_kill(guard); /* the same call returns */
	await_stop(worker, true);
	ck_assert_int_eq(ptrace(PTRACE_DETACH, guard, NULL, NULL), 0);

	await_stop(worker, false);
	kill(-run, SIGKILL);
	ck_assert_int_eq(status_of(run), 1000 + SIGKILL);
}
END_TEST

START_TEST(run_dies_only_of_the_signal_that_ended_its_command)
{
	static const int signals[] = {SIGINT, SIGQUIT, SIGTERM, SIGHUP};
	int status;

	for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
		pid_t run = start_job("cd $D; ulimit -c unlimited; X=$OLDPWD/$X; exec $X run "
				      "m -- sh -c 'echo $$ > pid; exec sleep 30'");

		await_pid("pid");
		kill(-run, signals[i]);
		ck_assert_int_eq(waitpid(run, &status, 0), run);
		ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == signals[i]);
		ck_assert(!WCOREDUMP(status));
		ck_assert_int_eq(sh("$X exists m"), 1);
	}
	/* A signal that only the command got. */
	ck_assert_int_eq(sh("$R run m -- sh -c 'kill $$'"), 128 + SIGTERM);
	/* A signal that the command handled itself. */
	{
		pid_t run = start_job("$R run m -- sh -c 'trap \"exit 3\" INT; echo $$ > "
				      "$D/pid; while :; do sleep 0.01; done'");

		await_pid("pid");
		kill(-run, SIGINT);
		ck_assert_int_eq(status_of(run), 3);
	}
}
END_TEST

START_TEST(signals_ignored_at_the_start_are_not_forwarded)
{
	pid_t run;

	run = start("trap '' HUP; $R run m -- sh -c 'echo $$ > $D/pid; " AWAIT_GO "exit 6'");
	await_pid("pid");
	kill(run, SIGHUP);
	ck_assert_int_eq(sh("sleep 0.1; touch $D/go"), 0);
	ck_assert_int_eq(status_of(run), 6);
}
END_TEST

START_TEST(stopped_waiter_does_not_delay_others)
{
	pid_t holder = start("$R run m sleep 20"), stopped, other;

	await_state("m", "true", 0);
	stopped = start_job("$R run m -- sh -c 'exit 7'");
	await_state("m", "true", 1);
	if (_i == 0) {
		/* Like Ctrl-Z: `run` sees the signal, and leaves the queue. */
		kill(-stopped, SIGTSTP);
		await_state("m", "true", 0);
	} else {
		kill(stopped, SIGSTOP);
	}
	other = start("$R run m true");
	await_state("m", "true", _i == 0 ? 1 : 2);
	kill(holder, SIGTERM);
	ck_assert_int_eq(status_of(holder), 1000 + SIGTERM);
	ck_assert_int_eq(status_of(other), 0);
	kill(stopped, SIGCONT);
	ck_assert_int_eq(status_of(stopped), 7);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/run_signals");
	TCase *run = tcase_create("run");

	tcase_add_checked_fixture(run, shell_setup, shell_teardown);
	tcase_set_timeout(run, 60);
	tcase_add_test(run, a_signal_ends_the_wait_and_leaves_the_queue);
	tcase_add_loop_test(run, a_signal_to_run_reaches_the_command, 0, ARRAY_SIZE(passed_on));
	tcase_add_test(run, run_works_if_its_parent_ignores_sigchld);
	tcase_add_test(run, a_run_that_is_stopped_does_not_outlast_its_lease);
	tcase_add_test(run, stopped_guard_continues_at_once);
	tcase_add_test(run, signal_to_the_whole_group_is_not_forwarded_again);
	tcase_add_test(run, a_signal_that_stops_run_stops_its_command_too);
	tcase_add_loop_test(run, a_late_sigcont_does_not_undo_the_next_stop, 0, 2);
	tcase_add_test(run, fg_just_after_ctrl_z_continues_the_commands_group);
	tcase_add_test(run, run_dies_only_of_the_signal_that_ended_its_command);
	tcase_add_test(run, signals_ignored_at_the_start_are_not_forwarded);
	tcase_add_loop_test(run, stopped_waiter_does_not_delay_others, 0, 2);
	suite_add_tcase(suite, run);

	return suite_run(suite);
}
