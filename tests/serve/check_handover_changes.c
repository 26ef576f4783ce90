/* SPDX-License-Identifier: MIT */
/*
 * Upgrades to another program, or with another configuration. If one of them is no good, the old
 * program or the old configuration goes on (promise 8).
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

#include "tests/suite.h"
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

/* The upgrade fails with this message in the log, and the old program goes on. */
static void upgrade_fails(const char *text)
{
	kill(daemon_->pid, SIGUSR2);
	await_log_count(text, 1);
	say(c, "PING");
	expect(c, "OK");
}

START_TEST(a_program_that_fails_its_trial_is_not_executed)
	{
		static const struct {
			const char *script, *log;
		} cases[] = {
			{"#!/bin/sh\necho it will not do >&2\nexit 1\n", "it says: it will not do"},
			{"#!/bin/sh\nexit 0\n", "can't take over, it exited with status 0"},
			{"#!/bin/sh\nkill -SEGV $$\n", "was ended by signal 11"},
			{"#!/nowhere/to/be/found\n", "it says: "},
			/* The daemon's own are blocked: it reads them. A program that is tried can
			   be ended. */
			{"#!/bin/sh\ngrep SigBlk /proc/self/status | tr '\\t' ' ' >&2\nexit 1\n",
			 "it says: SigBlk: 0000000000000000"},
		};
		char *lock = acquire(c, "a");

		for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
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
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		free(lock);
	}
END_TEST

START_TEST(a_program_that_says_nothing_for_five_seconds_is_killed)
	{
		const long long start_ms = now_ms();
		char *lock = acquire(c, "a");

		put_script("#!/bin/sh\nsleep 1000\n");
		kill(daemon_->pid, SIGUSR2);
		poll(NULL, 0, 1000);
		/* It goes on serving meanwhile. */
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		kill(daemon_->pid, SIGUSR2);
		await_log_count("one is under way already", 1);
		await_log_count("did not say within 5 s", 1);
		ck_assert_int_ge(now_ms() - start_ms, 5000);
		ck_assert_int_le(now_ms() - start_ms, 9000);
		copy_program();
		upgrade();
		free(lock);
	}
END_TEST

START_TEST(a_faulty_configuration_stops_it)
	{
		char *lock = acquire(c, "a");

		daemon_write_conf(daemon_, "colour = blue", sections);
		upgrade_fails("conf.ini:3:");
		/* A full disk leaves an empty file. */
		ck_assert_int_eq(truncate(daemon_->conf_path, 0), 0);
		upgrade_fails("there is no [mutex] section any more");
		daemon_write_conf(daemon_, settings, sections);
		upgrade();
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		free(lock);
	}
END_TEST

START_TEST(another_configuration_takes_effect_with_it)
	{
		char *lock = acquire(c, "a"), changed[sizeof(sections) + 64];

		snprintf(changed, sizeof(changed), "%s[mutex new]\nkey = new\n", sections);
		memcpy(strstr(changed, "key = a\n"), "key = A", 7);
		daemon_write_conf(daemon_, settings, changed);
		say(d, "ACQUIRE a wait=forever");
		await_waiters(c, "a", 1);
		upgrade();
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		expect(d, "OK * ttl=*");
		/* The new key is used from the release on. */
		ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
		ck_assert_str_ne(redis_server_ask(&redis, "GET A"), "(nil)");
		free(acquire(c, "new"));
		free(lock);
	}
END_TEST

START_TEST(a_lock_of_a_mutex_that_is_gone_from_the_configuration_can_be_released)
	{
		char *lock = acquire(c, "a");

		daemon_write_conf(daemon_, settings, "[mutex other]\nkey = other\n");
		upgrade();
		ck_assert_str_eq(redis_server_ask(&redis, "GET a"), lock);
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "(nil)");
		say(c, "ACQUIRE a");
		expect(c, "ERR unknown_mutex*");
		free(lock);
	}
END_TEST

START_TEST(a_stop_during_the_trial_is_a_stop)
	{
		put_script("#!/bin/sh\nsleep 1000\n");
		kill(daemon_->pid, SIGUSR2);
		poll(NULL, 0, 200);
		ck_assert_int_eq(daemon_stop(daemon_), 0);
		copy_program();
		daemon_ = daemon_spawn(settings, sections);
	}
END_TEST

START_TEST(the_option_of_the_trial_alone_does_nothing)
	{
		char command[512];
		int status;

		snprintf(command, sizeof(command), "%s --handover-check -c %s 2>%s/said", program,
			 daemon_->conf_path, dir);
		status = system(command);
		ck_assert_int_eq(WEXITSTATUS(status), 64);
		snprintf(command, sizeof(command), "%s/said", dir);
		unlink(command);
		say(c, "PING");
		expect(c, "OK");
	}
END_TEST

/* Between its trial and its execution: it is too late to go on with the old program. */
START_TEST(a_configuration_that_is_spoilt_in_the_last_moment_costs_nothing)
	{
		char *lock = acquire(c, "a"), *real = tested_program(), *script;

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
		daemon_expect_log(daemon_, "going on with the configuration of before");
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		free(acquire(d, "fam-1"));
		daemon_reload(daemon_, settings, "[mutex other]\nkey = other\n", "read again");
		free(acquire(c, "other"));
		copy_program();
		free(script);
		free(real);
		free(lock);
	}
END_TEST

/* A downgrade succeeds although the later release has added fields to the state. */
START_TEST(what_another_release_has_added_is_ignored)
	{
		char *lock = acquire(c, "a note=mine"), *real = tested_program(), *script;

		ck_assert_int_gt(
			asprintf(&script,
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
		say(d, "@1 ACQUIRE a wait=forever");
		await_waiters(c, "a", 1);
		say_bytes(d, "@2 EXI", 6);
		upgrade();
		say(d, "STS b");
		expect(d, "@2 OK false");
		say(c, "INFO a");
		expect(c, "OK locked=true holder=here waiters=1 * note=mine *");
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		expect(d, "@1 OK * ttl=*");
		copy_program();
		free(script);
		free(real);
		free(lock);
	}
END_TEST

/* Plays release 0.2.0, which refuses a state with a WAIT. */
START_TEST(a_release_without_wait_takes_over_all_but_the_waits)
	{
		char *lock = acquire(c, "a"), *real = tested_program(), *script;

		ck_assert_int_gt(
			asprintf(
				&script,
				"#!/bin/sh\n"
				"grep -q verb=WAIT /proc/self/fd/$REDMUTEXD_HANDOVER_FD && exit 1\n"
				"case \"$*\" in\n"
				"*handover-check*) echo 'ready to take over: redmutexd 0.2.0' ;;\n"
				"*) exec %s \"$@\" ;;\n"
				"esac\n",
				real),
			0);
		put_script(script);
		say(d, "@1 WAIT a wait=forever");
		say(d, "@2 ACQUIRE a wait=forever");
		await_waiters(c, "a", 1);
		upgrade();
		expect(d, "@1 ERR unknown_command *no WAIT*");
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		expect(d, "@2 OK * ttl=*");
		copy_program();
		free(script);
		free(real);
		free(lock);
	}
END_TEST

/* Variables that name installations of the releases 0.2.0 and 0.3.0. */
static const char *const releases[] = {"REDMUTEX_0_2", "REDMUTEX_0_3"};

static void go_to_release(const char *variable)
{
	char command[1024];

	snprintf(command, sizeof(command), "cp %s/sbin/redmutexd %s.new && mv %s.new %s",
		 getenv(variable), program, program, program);
	ck_assert_int_eq(system(command), 0);
	upgrade();
}

START_TEST(locks_and_waiters_go_to_an_earlier_release_and_come_back)
	{
		enum { N = 600 };
		const bool has_wait = _i == 1;
		struct client *gone = client_connect(daemon_), *holder = client_connect(daemon_);
		char *lock = acquire(c, "a"), *locks[N];

		free(acquire(gone, "b"));
		for (int i = 0; i < N; i++)
			locks[i] = acquire(holder, "fam-%d", i);
		client_close(gone);
		say(d, "@1 WAIT fam-0 wait=forever");
		say(d, "@2 ACQUIRE a wait=forever");
		await_waiters(c, "a", 1);
		go_to_release(releases[_i]);
		if (!has_wait)
			expect(d, "@1 ERR unknown_command *");
		say(holder, "EXTEND fam-1 %s", locks[1]);
		expect(holder, "OK ttl=*");
		copy_program();
		upgrade();
		for (int i = 0; i < N; i++) {
			say(holder, "EXTEND fam-%d %s", i, locks[i]);
			expect(holder, "OK ttl=*");
			free(locks[i]);
		}
		client_close(holder);
		if (has_wait)
			expect(d, "@1 OK*");
		say(c, "RELEASE a %s", lock);
		expect(c, "OK");
		expect(d, "@2 OK * ttl=*");
		free(lock);
	}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve handover changes");
	TCase *tcase;

	if (!redis_server_installed())
		return 77;
	tcase = tcase_create("no good");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, a_program_that_fails_its_trial_is_not_executed);
	tcase_add_test(tcase, a_program_that_says_nothing_for_five_seconds_is_killed);
	tcase_add_test(tcase, a_faulty_configuration_stops_it);
	tcase_add_test(tcase, another_configuration_takes_effect_with_it);
	tcase_add_test(tcase,
		       a_lock_of_a_mutex_that_is_gone_from_the_configuration_can_be_released);
	tcase_add_test(tcase, a_stop_during_the_trial_is_a_stop);
	tcase_add_test(tcase, the_option_of_the_trial_alone_does_nothing);
	tcase_add_test(tcase, a_configuration_that_is_spoilt_in_the_last_moment_costs_nothing);
	tcase_add_test(tcase, what_another_release_has_added_is_ignored);
	tcase_add_test(tcase, a_release_without_wait_takes_over_all_but_the_waits);
	for (int i = 0; i < 2; i++)
		if (getenv(releases[i]))
			tcase_add_loop_test(
				tcase, locks_and_waiters_go_to_an_earlier_release_and_come_back, i,
				i + 1);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
