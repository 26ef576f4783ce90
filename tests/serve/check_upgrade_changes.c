/* SPDX-License-Identifier: MIT */
/*
 * Upgrades to another program, or with another configuration. If one of them is no good, the old
 * program or the old configuration continues (promise 8).
 */
#include "config.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"
#include "upgrades.h"

/* Replaces the program by a script. */
static void put_script(const char *text)
{
	char *path;
	FILE *file;

	ck_assert_int_gt(asprintf(&path, "%s.new", program), 0);
	file = fopen(path, "we");
	ck_assert_ptr_nonnull(file);
	fputs(text, file);
	ck_assert_int_eq(fclose(file), 0);
	ck_assert_int_eq(chmod(path, 0755), 0);
	ck_assert_int_eq(rename(path, program), 0);
	free(path);
}

/* Return: the absolute path, to be freed. */
static char *tested_program(void)
{
	const char *tested = getenv("REDMUTEXD_TESTED");
	char *path = realpath(tested ? tested : "daemon/redmutexd", NULL);

	ck_assert_ptr_nonnull(path);
	return path;
}

/* The upgrade fails with this message in the log, and the old program continues. */
static void upgrade_fails(const char *text)
{
	kill(daemon_->pid, SIGUSR2);
	await_log_count(text, 1);
	say(client1, "PING");
	expect(client1, "OK");
}

START_TEST(a_program_that_fails_its_check_is_not_executed)
{
	static const struct {
		const char *script, *log;
	} cases[] = {
		{"#!/bin/sh\necho it will not do >&2\nexit 1\n",
		 "output from the new binary: it will not do"},
		{"#!/bin/sh\nexit 0\n",
		 "cannot take over: the compatibility check exited with status 0"},
		{"#!/bin/sh\nkill -SEGV $$\n", "was killed by signal 11"},
		{"#!/nowhere/to/be/found\n", "output from the new binary: "},
		/* The daemon's own are blocked: it reads them. A program that is tried can
		   be ended. */
		{"#!/bin/sh\ngrep SigBlk /proc/self/status | tr '\\t' ' ' >&2\nexit 1\n",
		 "output from the new binary: SigBlk: 0000000000000000"},
	};
	char *lock = acquire(client1, "a");

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		put_script(cases[i].script);
		ck_assert_int_eq(truncate(daemon_->log_path, 0), 0);
		upgrade_fails(cases[i].log);
	}
	unlink(program);
	ck_assert_int_eq(truncate(daemon_->log_path, 0), 0);
	upgrade_fails("No such file or directory");
	/* And a good one again. */
	copy_program();
	upgrade();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

START_TEST(program_that_is_silent_for_five_seconds_is_killed)
{
	char *lock = acquire(client1, "a");

	put_script("#!/bin/sh\nsleep 1000\n");
	test_clock_stop();
	kill(daemon_->pid, SIGUSR2);
	test_clock_advance_ms(daemon_, 4999);
	/* It continues serving meanwhile. */
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	kill(daemon_->pid, SIGUSR2);
	await_log_count("already in progress", 1);
	test_clock_advance_ms(daemon_, 1);
	await_log_count("timed out after 5 s", 1);
	test_clock_resume();
	copy_program();
	upgrade();
	free(lock);
}
END_TEST

START_TEST(invalid_configuration_stops_the_upgrade)
{
	char *lock = acquire(client1, "a");

	daemon_write_conf(daemon_, "colour = blue", sections);
	upgrade_fails("conf.ini:3:");
	/* A full disk leaves an empty file. */
	ck_assert_int_eq(truncate(daemon_->conf_path, 0), 0);
	upgrade_fails("the new configuration has no [mutex] sections");
	daemon_write_conf(daemon_, settings, sections);
	upgrade();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
}
END_TEST

START_TEST(changed_configuration_takes_effect_with_the_upgrade)
{
	char *lock = acquire(client1, "a"), changed[sizeof(sections) + 64];

	snprintf(changed, sizeof(changed), "%s[mutex new]\nkey = new\n", sections);
	memcpy(strstr(changed, "key = a\n"), "key = A", 7);
	daemon_write_conf(daemon_, settings, changed);
	say(client2, "ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	upgrade();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "OK * ttl=*");
	/* The new key is used from the release on. */
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	ck_assert_str_ne(redis_server_ask(&redis, "GET A"), "(nil)");
	free(acquire(client1, "new"));
	free(lock);
}
END_TEST

START_TEST(lock_of_an_unconfigured_mutex_can_be_released)
{
	char *lock = acquire(client1, "a");

	daemon_write_conf(daemon_, settings, "[mutex other]\nkey = other\n");
	upgrade();
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
	say(client1, "ACQUIRE a");
	expect(client1, "ERR unknown_mutex*");
	free(lock);
}
END_TEST

START_TEST(stop_during_the_check_stops_the_daemon)
{
	put_script("#!/bin/sh\nsleep 1000\n");
	kill(daemon_->pid, SIGUSR2);
	poll(NULL, 0, 200);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	copy_program();
	daemon_ = daemon_spawn(settings, sections);
}
END_TEST

START_TEST(check_option_alone_does_nothing)
{
	char command[512];
	int status;

	snprintf(command, sizeof(command), "%s --handover-check -c %s 2>%s/said", program,
		 daemon_->conf_path, dir);
	status = system(command);
	ck_assert_int_eq(WEXITSTATUS(status), 64);
	snprintf(command, sizeof(command), "%s/said", dir);
	unlink(command);
	say(client1, "PING");
	expect(client1, "OK");
}
END_TEST

/* Between its check and its execution: it is too late to continue with the old program. */
START_TEST(configuration_broken_at_the_last_moment_loses_nothing)
{
	char *lock = acquire(client1, "a"), *real = tested_program(), *script;

	ck_assert_int_gt(asprintf(&script,
				  "#!/bin/sh\n"
				  "case \"$*\" in\n"
				  "*handover-check*) ;;\n"
				  "*) echo 'colour = blue' >>%s ;;\n"
				  "esac\n"
				  "exec %s \"$@\"\n",
				  daemon_->conf_path, real),
			 0);
	put_script(script);
	upgrade();
	daemon_expect_log(daemon_, "colour: unknown key");
	daemon_expect_log(daemon_, "keeping the previous configuration");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(acquire(client2, "fam-1"));
	daemon_reload(daemon_, settings, "[mutex other]\nkey = other\n", "reloaded");
	free(acquire(client1, "other"));
	copy_program();
	free(script);
	free(real);
	free(lock);
}
END_TEST

/* Asserts that the upgrade fails with the step to take, and that the lock and its waiter stay. */
static void expect_refusal(const char *text)
{
	char *lock = acquire(client1, "a");

	say(client2, "@1 ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	upgrade_fails(text);
	await_log_count("hint: stop the programs that hold locks, then restart the daemon", 1);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "@1 OK * ttl=*");
	copy_program();
	free(lock);
}

START_TEST(downgrade_is_refused)
{
	put_script("#!/bin/sh\necho 'ready to take over: redmutexd 1.2.10'\n");
	expect_refusal("cannot downgrade to 1.2.10 in place");
}
END_TEST

START_TEST(state_of_a_daemon_before_1_2_0_is_refused)
{
	char *real = tested_program(), *script;

	ck_assert_int_gt(asprintf(&script,
				  "#!/bin/sh -e\n"
				  "state=/proc/self/fd/$REDMUTEXD_HANDOVER_FD\n"
				  "older=$(sed '1s/program=.*/program=1.1.0/' $state)\n"
				  "echo \"$older\" >$state\n"
				  "exec %s \"$@\"\n",
				  real),
			 0);
	put_script(script);
	expect_refusal("redmutexd 1.1.0 is too old for an upgrade in place");
	free(script);
	free(real);
}
END_TEST

/* Another build of this version may have added fields to the state. */
START_TEST(additions_of_another_release_are_ignored)
{
	char *lock = acquire(client1, "a note=mine"), *real = tested_program(), *script;

	ck_assert_int_gt(asprintf(&script,
				  "#!/bin/sh -e\n"
				  "state=/proc/self/fd/$REDMUTEXD_HANDOVER_FD\n"
				  "more=$(awk '$1 == \"end\" { print \"novelty is=%%20new\"\n"
				  "	print \"end records=\" NR; next }\n"
				  "	{ print $0 \" novelty=%%FF\" }' $state)\n"
				  "echo \"$more\" >$state\n"
				  "exec %s \"$@\"\n",
				  real),
			 0);
	put_script(script);
	say(client2, "@1 ACQUIRE a wait=forever");
	await_waiters(client1, "a", 1);
	say_bytes(client2, "@2 EXI", 6);
	upgrade();
	say(client2, "STS b");
	expect(client2, "@2 OK false");
	say(client1, "INFO a");
	expect(client1, "OK locked=true holder=here waiters=1 * note=mine *");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	expect(client2, "@1 OK * ttl=*");
	copy_program();
	free(script);
	free(real);
	free(lock);
}
END_TEST

/* Starts an upgrade to this program. Return: the check waits until this pipe is closed. */
static FILE *hold_check(const char *next)
{
	char *fifo, *script;
	FILE *gate;

	ck_assert_int_gt(asprintf(&fifo, "%s/gate", dir), 0);
	ck_assert_int_eq(mkfifo(fifo, 0600), 0);
	ck_assert_int_gt(asprintf(&script,
				  "#!/bin/sh\n"
				  "case \"$*\" in *handover-check*) cat %s ;; esac\n"
				  "exec %s \"$@\"\n",
				  fifo, next),
			 0);
	put_script(script);
	kill(daemon_->pid, SIGUSR2);
	gate = fopen(fifo, "we");
	ck_assert_ptr_nonnull(gate);
	unlink(fifo);
	free(script);
	free(fifo);
	return gate;
}

enum { HOLDERS = 6, EACH = 50, ALL = HOLDERS * EACH };

/* Asserts that the holder has its locks, and that they end with its connection, and no others. */
static void expect_locks_end_with(struct client **holders, char **locks, int holder)
{
	for (int i = holder * EACH; i < ALL; i++) {
		if (!locks[i])
			continue;
		say(holders[i / EACH], "EXTEND fam-%d %s", i, locks[i]);
		expect(holders[i / EACH], "OK ttl=*");
	}
	client_close(holders[holder]);
	for (int i = holder * EACH; i < (holder + 1) * EACH; i++) {
		if (locks[i])
			free(acquire(client1, "fam-%d wait=forever", i));
		free(locks[i]);
	}
}

/* The second time, a failed attempt comes first. */
START_TEST(changes_during_the_check_are_not_lost)
{
	struct client *holders[HOLDERS];
	char *locks[ALL], *next = tested_program(), *taken;
	FILE *gate;

	for (int i = 0; i < ALL; i++) {
		if (i % EACH == 0)
			holders[i / EACH] = client_connect(daemon_);
		locks[i] = acquire(holders[i / EACH], "fam-%d ttl=600000", i);
	}
	if (_i == 1) {
		fclose(hold_check("false"));
		await_log_count("cannot take over", 1);
	}
	gate = hold_check(next);
	/* Half of the holders leave, so the last one needs another number. */
	for (int i = 0; i < 3 * EACH; i++) {
		if (i % EACH == 0)
			client_close(holders[i / EACH]);
		free(locks[i]);
	}
	/* This client gets the descriptor, and then the number, of one that has left. */
	client_close(client2);
	free(acquire(client1, "fam-%d wait=forever", 3 * EACH - 2));
	client2 = client_connect(daemon_);
	taken = acquire(client2, "fam-%d wait=forever ttl=600000", 3 * EACH - 1);
	say(holders[3], "RELEASE fam-%d %s", 3 * EACH, locks[3 * EACH]);
	expect(holders[3], "OK");
	free(locks[3 * EACH]);
	locks[3 * EACH] = NULL;
	say(holders[4], "EXTEND fam-%d %s ttl=50000", 4 * EACH, locks[4 * EACH]);
	expect(holders[4], "OK ttl=*");
	fclose(gate);
	await_log_count(pause_text, 1);

	say(holders[4], "EXTEND fam-%d %s", 4 * EACH, locks[4 * EACH]);
	ck_assert_int_le(atoi(hear(holders[4]) + strlen("OK ttl=")), 50000);
	free(acquire(client1, "fam-0"));
	free(acquire(client1, "fam-%d", 3 * EACH));
	for (int holder = 3; holder < HOLDERS; holder++)
		expect_locks_end_with(holders, locks, holder);
	say(client2, "EXTEND fam-%d %s", 3 * EACH - 1, taken);
	expect(client2, "OK ttl=*");
	free(taken);
	free(next);
}
END_TEST

static bool has_child(pid_t pid)
{
	char command[128];

	snprintf(command, sizeof(command), "grep -qs '^PPid:.%d$' /proc/[0-9]*/status", (int)pid);
	return system(command) == 0;
}

/* A child frees the memory of a large daemon. The execution fails at first. */
START_TEST(an_upgrade_of_a_large_daemon_leaves_no_process_behind)
{
	enum { CLIENTS = 10, EACH_CLIENT = 600 };
	struct client *clients[CLIENTS];
	char *real = tested_program(), *lock = acquire(client1, "a");
	FILE *gate;

	for (int i = 0; i < CLIENTS; i++) {
		clients[i] = client_connect(daemon_);
		for (int k = 0; k < EACH_CLIENT; k++)
			say(clients[i], "@%d ACQUIRE fam-%d-%d", k, i, k);
		for (int k = 0; k < EACH_CLIENT; k++)
			expect(clients[i], "@* OK *");
	}
	gate = hold_check(real);
	ck_assert_int_eq(chmod(program, 0), 0);
	fclose(gate);
	await_log_count("cannot execute", 1);
	ck_assert(!has_child(daemon_->pid));
	copy_program();
	upgrade();
	while (has_child(daemon_->pid))
		poll(NULL, 0, 10);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	for (int i = 0; i < CLIENTS; i++) {
		say(client1, "ACQUIRE fam-%d-%d", i, i);
		expect(client1, "ERR already_locked*");
		client_close(clients[i]);
		free(acquire(client1, "fam-%d-%d wait=forever", i, EACH_CLIENT - 1));
	}
	free(lock);
	free(real);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve upgrade changes");
	TCase *tcase;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase = tcase_create("no good");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, a_program_that_fails_its_check_is_not_executed);
	tcase_add_test(tcase, program_that_is_silent_for_five_seconds_is_killed);
	tcase_add_test(tcase, invalid_configuration_stops_the_upgrade);
	tcase_add_test(tcase, changed_configuration_takes_effect_with_the_upgrade);
	tcase_add_test(tcase, lock_of_an_unconfigured_mutex_can_be_released);
	tcase_add_test(tcase, stop_during_the_check_stops_the_daemon);
	tcase_add_test(tcase, check_option_alone_does_nothing);
	tcase_add_test(tcase, configuration_broken_at_the_last_moment_loses_nothing);
	tcase_add_test(tcase, downgrade_is_refused);
	tcase_add_test(tcase, state_of_a_daemon_before_1_2_0_is_refused);
	tcase_add_test(tcase, additions_of_another_release_are_ignored);
	tcase_add_test(tcase, an_upgrade_of_a_large_daemon_leaves_no_process_behind);
	tcase_add_loop_test(tcase, changes_during_the_check_are_not_lost, 0, 2);
	suite_add_tcase(suite, tcase);
	test_clock_enable();
	return suite_run(suite);
}
