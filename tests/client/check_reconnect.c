/* SPDX-License-Identifier: MIT */
/* A connection that outlives its daemon: the guide's advice, and the hint in the error. */
#include "config.h"

#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "client/lib/redmutex.h"
#include "client_script.h"
#include "client_shell.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

#define LOST "the connection to the daemon was lost"
#define HINT "; hint: call redmutex_reconnect(), or set reconnect_ms in the connect options"

/* Return: the options that doc/c.md advises for a connection that stays open. */
static struct redmutex_connect_options options_of_guide(void)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	const char *field =
		output_of("sed -n 's/.*keep a connection open, set `\\([a-z_]*\\)`.*/\\1/p' "
			  "\"${srcdir:-..}/doc/c.md\"");

	ck_assert_str_eq(field, "reconnect_ms");
	options.reconnect_ms = 15000;
	return options;
}

static void stop_and_start(void)
{
	kill(daemon_->pid, SIGTERM);
	ck_assert_int_eq(waitpid(daemon_->pid, NULL, 0), daemon_->pid);
	daemon_start(daemon_);
}

/* One round of a worker. Return: 0, or the error of its acquisition. */
static int work(redmutex_t *rm)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int error;

	options.wait_ms = 60000;
	options.renew = REDMUTEX_RENEW_YES;
	error = redmutex_acquire(rm, "m", &options, &lock);
	if (error == 0)
		ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
	return error;
}

static void stop_and_start_under_a_lock(redmutex_t *rm)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	stop_and_start();
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
}

START_TEST(a_worker_that_follows_the_guide_outlives_stops_of_the_daemon)
{
	const struct redmutex_connect_options options = options_of_guide();
	redmutex_t *rm;

	ck_assert_int_eq(redmutex_connect(&rm, NULL, &options), 0);
	stop_and_start(); /* before its first lock */
	ck_assert_int_eq(work(rm), 0);
	stop_and_start(); /* between two locks */
	ck_assert_int_eq(work(rm), 0);
	stop_and_start_under_a_lock(rm);
	ck_assert_int_eq(work(rm), 0);
	redmutex_close(rm);
}
END_TEST

static const int64_t restart_waits_ms[] = {0, 15000};

START_TEST(without_reconnect_ms_calls_fail_with_a_hint_until_it_is_followed)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm;

	options.restart_wait_ms = restart_waits_ms[_i];
	ck_assert_int_eq(redmutex_connect(&rm, NULL, &options), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	stop_and_start();
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECLOSED);
	ck_assert_int_eq(work(rm), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(rm), "m: " LOST HINT);
	ck_assert_int_eq(redmutex_dispatch(rm), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(rm), LOST HINT);
	ck_assert_int_eq(redmutex_reconnect(rm), 0);
	ck_assert_int_eq(work(rm), 0);
	redmutex_close(rm);
}
END_TEST

START_TEST(a_thread_does_not_wait_for_a_lock_that_it_has_kept_through_a_stop)
{
	const bool is_crash = _i;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT, other = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	ck_assert_int_eq(redmutex_connect(&rm, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	kill(daemon_->pid, is_crash ? SIGKILL : SIGTERM);
	while (redmutex_acquire(rm, "m", NULL, &other) == REDMUTEX_EALREADY_LOCKED)
		nap_ms(1);
	ck_assert_int_eq(work(rm), REDMUTEX_EDEADLOCK);
	daemon_kill(daemon_);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_reconnect(rm), 0);
	ck_assert_int_eq(work(rm), REDMUTEX_EDEADLOCK);
	ck_assert_ptr_nonnull(
		strstr(redmutex_error_text(rm), "m: this thread still holds the lock"));
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
	ck_assert_int_eq(work(rm), 0);
	redmutex_close(rm);
}
END_TEST

START_TEST(a_shutdown_ends_once_the_lost_lock_is_released)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	ck_assert_int_eq(redmutex_connect(&rm, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	kill(daemon_->pid, SIGPWR);
	AWAIT(HARNESS_WAIT_MS, redmutex_check(rm, lock.lock, NULL) < 0, nap_ms(1), "no loss");
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(waitpid(daemon_->pid, NULL, 0), daemon_->pid);
	daemon_start(daemon_);
	ck_assert_int_eq(sh("$R run -n m -- true"), 0);
	redmutex_close(rm);
}
END_TEST

START_TEST(the_call_that_finds_the_loss_has_the_hint_too)
{
	redmutex_t *rm;

	ck_assert_int_eq(redmutex_connect(&rm, NULL, NULL), 0);
	ck_assert_int_eq(work(rm), 0);
	stop_and_start();
	ck_assert_int_eq(work(rm), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(rm), "m: " LOST HINT);
	redmutex_close(rm);
}
END_TEST

static void expect_no_hint(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	ck_assert_str_eq(result->text, LOST);
	++*(int *)arg;
}

START_TEST(there_is_no_hint_with_reconnect_ms_or_at_a_close)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	redmutex_t *rm;
	int n_results = 0;

	options.reconnect_ms = 15000;
	ck_assert_int_eq(redmutex_connect(&rm, NULL, &options), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	stop_and_start();
	ck_assert_int_eq(redmutex_list(rm, NULL, NULL, NULL), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(rm), LOST);
	redmutex_close(rm);

	ck_assert_int_eq(redmutex_connect(&rm, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, expect_no_hint, &n_results, NULL), 0);
	redmutex_close(rm);
	ck_assert_int_eq(n_results, 1);
}
END_TEST

/* Plays a daemon that closes the connection at the first request. */
static void start_failing_daemon(struct script *script)
{
	static const char *const steps[] = {"< *", ".", NULL};

	script_start(script, steps);
	ck_assert_int_eq(setenv("REDMUTEX_SOCKET", script->path, 1), 0);
}

START_TEST(the_simple_interface_omits_the_hint)
{
	redmutex_simple_t *lock;
	struct script script;

	start_failing_daemon(&script);
	ck_assert_int_eq(redmutex_simple_lock(&lock, "m", 0), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(NULL), "m: " LOST);
	script_end(&script);
}
END_TEST

static const char *const commands[] = {"$R ping", "$R list", "$R info m", "$R check m"};

START_TEST(the_command_omits_the_hint)
{
	struct script script;
	const char *output;

	start_failing_daemon(&script);
	output = output_of(commands[_i]);
	ck_assert_msg(strstr(output, LOST) && !strstr(output, "reconnect"), "%s", output);
	script_end(&script);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/reconnect");
	TCase *tcase = tcase_create("reconnect");

	tcase_add_checked_fixture(tcase, shell_setup, shell_teardown);
	tcase_add_test(tcase, a_worker_that_follows_the_guide_outlives_stops_of_the_daemon);
	tcase_add_loop_test(tcase, without_reconnect_ms_calls_fail_with_a_hint_until_it_is_followed,
			    0, ARRAY_SIZE(restart_waits_ms));
	tcase_add_loop_test(
		tcase, a_thread_does_not_wait_for_a_lock_that_it_has_kept_through_a_stop, 0, 2);
	tcase_add_test(tcase, a_shutdown_ends_once_the_lost_lock_is_released);
	tcase_add_test(tcase, the_call_that_finds_the_loss_has_the_hint_too);
	tcase_add_test(tcase, there_is_no_hint_with_reconnect_ms_or_at_a_close);
	tcase_add_test(tcase, the_simple_interface_omits_the_hint);
	tcase_add_loop_test(tcase, the_command_omits_the_hint, 0, ARRAY_SIZE(commands));
	suite_add_tcase(suite, tcase);

	return suite_run(suite);
}
