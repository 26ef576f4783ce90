/* SPDX-License-Identifier: MIT */
/*
 * Signals that come during an upgrade reach the new program. And the daemon does not depend on its
 * standard streams.
 */
#include "config.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/suite.h"

/* A signal is sent at this many evenly spaced moments of an upgrade. */
enum { N_MOMENTS = 200 };

static struct daemon *daemon_;
static struct client *client;

static const char sections[] = "[mutex a]\nkey = a\n";

static void setup(void)
{
	daemon_ = daemon_spawn("", sections);
	client = client_connect(daemon_);
}

static void teardown(void)
{
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
}

static long long now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

static void sleep_us(long long us)
{
	const struct timespec time = {us / 1000000, us % 1000000 * 1000};

	nanosleep(&time, NULL);
}

/* The value of a counter in STATS. */
static long long stat_of(const char *name)
{
	const size_t len = strlen(name);
	long long number = -1;
	const char *line;

	say(client, "STATS");
	while (strncmp(line = hear(client), "ITEM ", 5) == 0) {
		if (strncmp(line + 5, name, len) == 0 && line[5 + len] == ' ')
			number = atoll(line + 5 + len);
	}
	return number;
}

static void await_stat(const char *name, long long number)
{
	long long found;

	AWAIT(2LL * HARNESS_WAIT_MS, (found = stat_of(name)) >= number, nap_ms(1),
	      "%s stays %lld, and %lld was to come", name, found, number);
	ck_assert_msg(found == number, "%s is %lld, and %lld was to come", name, found, number);
}

/* Upgrades the daemon. Return: the time until the new program answers. */
static long long upgrade_us(void)
{
	const long long from_us = now_us(), n = stat_of("redmutexd_upgrades_total");

	kill(daemon_->pid, SIGUSR2);
	await_stat("redmutexd_upgrades_total", n + 1);
	return now_us() - from_us;
}

START_TEST(no_reload_is_lost_at_any_moment_of_an_upgrade)
{
	const long long all_us = upgrade_us();
	char *lock = acquire(client, "a");
	const long long upgrades = stat_of("redmutexd_upgrades_total"),
			reloads = stat_of("redmutexd_reloads_total");

	for (int i = 1; i <= N_MOMENTS; i++) {
		kill(daemon_->pid, SIGUSR2);
		sleep_us(all_us * i / N_MOMENTS);
		kill(daemon_->pid, SIGHUP);
		await_stat("redmutexd_upgrades_total", upgrades + i);
		await_stat("redmutexd_reloads_total", reloads + i);
	}
	say(client, "RELEASE a %s", lock);
	expect(client, "OK");
	free(lock);
}
END_TEST

START_TEST(no_stop_is_lost_at_any_moment_of_an_upgrade)
{
	const long long all_us = upgrade_us();

	for (int i = 0; i < N_MOMENTS; i++) {
		kill(daemon_->pid, SIGUSR2);
		sleep_us(all_us * i / N_MOMENTS);
		client_close(client);
		ck_assert_int_eq(daemon_stop(daemon_), 0);
		setup();
	}
}
END_TEST

START_TEST(daemon_without_standard_streams_can_be_upgraded)
{
	char *lock;

	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	close(STDIN_FILENO);
	close(STDOUT_FILENO);
	setup();
	lock = acquire(client, "a");
	upgrade_us();
	say(client, "RELEASE a %s", lock);
	expect(client, "OK");
	free(lock);
}
END_TEST

START_TEST(daemon_that_may_not_write_files_continues)
{
	char script[256];
	FILE *file;

	client_close(client);
	daemon_kill(daemon_);
	snprintf(script, sizeof(script), "%s/script", daemon_->dir);
	file = fopen(script, "we");
	fputs("#!/bin/sh\nulimit -f 0\nexec daemon/redmutexd \"$@\"\n", file);
	ck_assert_int_eq(fclose(file), 0);
	ck_assert_int_eq(chmod(script, 0755), 0);
	setenv("REDMUTEXD", script, 1);
	daemon_start(daemon_);
	unlink(script);
	client = client_connect(daemon_);
	free(acquire(client, "a"));
}
END_TEST

START_TEST(a_log_that_nobody_reads_stops_nobody)
{
	char last[4097];
	int fd;

	client_close(client);
	daemon_kill(daemon_);
	unlink(daemon_->log_path);
	fd = pipe_full(daemon_->log_path);
	daemon_start(daemon_);
	client = client_connect(daemon_);
	for (int i = 1; i <= 3; i++) {
		kill(daemon_->pid, SIGHUP);
		await_stat("redmutexd_reloads_total", i);
	}
	pipe_drain(fd, last, sizeof(last));
	kill(daemon_->pid, SIGHUP);
	await_stat("redmutexd_reloads_total", 4);
	pipe_drain(fd, last, sizeof(last));
	ck_assert_ptr_nonnull(
		strstr(last, "5 log lines were dropped because the output was blocked"));
	ck_assert_ptr_nonnull(strstr(last, "reloaded"));
	close(fd);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("serve signals");
	TCase *tcase = tcase_create("signals and streams");

	tcase_set_timeout(tcase, 900);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, no_reload_is_lost_at_any_moment_of_an_upgrade);
	tcase_add_test(tcase, no_stop_is_lost_at_any_moment_of_an_upgrade);
	tcase_add_test(tcase, daemon_without_standard_streams_can_be_upgraded);
	tcase_add_test(tcase, daemon_that_may_not_write_files_continues);
	tcase_add_test(tcase, a_log_that_nobody_reads_stops_nobody);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
