/* SPDX-License-Identifier: MIT */
/* What the daemon tells systemd. The test listens on $NOTIFY_SOCKET. */
#include "config.h"

#ifdef HAVE_LIBSYSTEMD

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

static const char sections[] = "[mutex a]\nkey = a\n";

static char path[64];
static int fd; /* the notification socket */
static char message[512];

static void setup(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	snprintf(path, sizeof(path), "/tmp/redmutexd-notify-%d", (int)getpid());
	unlink(path);
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	strcpy(address.sun_path, path);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	setenv("NOTIFY_SOCKET", path, 1);
	unsetenv("WATCHDOG_USEC");
	unsetenv("WATCHDOG_PID");
}

static void teardown(void)
{
	close(fd);
	unlink(path);
	unsetenv("NOTIFY_SOCKET");
	unsetenv("WATCHDOG_USEC");
}

/* Return: the next message, or NULL after a timeout. */
static const char *told(int wait_ms)
{
	struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
	ssize_t n;

	if (poll(&poll_fd, 1, wait_ms) <= 0)
		return NULL;
	n = recv(fd, message, sizeof(message) - 1, 0);
	ck_assert_int_gt(n, 0);
	message[n] = '\0';
	return message;
}

/* Asserts that the next message begins with this text. */
static const char *expect_told(const char *text)
{
	const char *heard = told(HARNESS_WAIT_MS);

	ck_assert_msg(heard && strncmp(heard, text, strlen(text)) == 0,
		      "told \"%s\", expected \"%s\"", heard ? heard : "nothing", text);
	return heard;
}

static void expect_untold(int ms)
{
	const char *heard = told(ms);

	ck_assert_msg(!heard, "told \"%s\", expected nothing", heard);
}

START_TEST(daemon_reports_ready_when_it_serves)
{
	struct daemon *service = daemon_spawn("", sections);
	int status;
	pid_t pid;

	expect_told("READY=1");
	daemon_kill(service);
	/* Again, with somebody who connects the moment he hears of it. */
	pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		struct client *client;

		expect_told("READY=1");
		client = client_connect(service);
		free(acquire(client, "a"));
		_exit(0);
	}
	daemon_start(service);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
	ck_assert_int_eq(daemon_stop(service), 0);
}
END_TEST

START_TEST(daemon_that_cannot_serve_never_reports_ready)
{
	struct daemon *service = daemon_spawn("", sections);

	expect_told("READY=1");
	ck_assert_int_ne(daemon_spawn_second(service), 0);
	daemon_write_conf(service, "max_clients = none", sections);
	ck_assert_int_eq(WEXITSTATUS(daemon_spawn_second(service)), 78);
	expect_untold(0);
	ck_assert_int_eq(daemon_stop(service), 0);
}
END_TEST

START_TEST(reload_is_reported_at_its_start_and_end)
{
	struct daemon *service = daemon_spawn("", sections);
	long long usec, before = now_ms();

	expect_told("READY=1");
	daemon_reload(service, "", "[mutex b]\nkey = b\n", "reloaded");
	ck_assert_int_eq(
		sscanf(expect_told("RELOADING=1\n"), "RELOADING=1\nMONOTONIC_USEC=%lld", &usec), 1);
	ck_assert_int_ge(usec / 1000, before);
	ck_assert_int_le(usec / 1000, now_ms());
	expect_told("READY=1");
	/* One that is refused is over as well. */
	daemon_reload(service, "nonsense = 1", sections, "reload failed");
	expect_told("RELOADING=1\n");
	expect_told("READY=1");
	expect_untold(0);
	ck_assert_int_eq(daemon_stop(service), 0);
}
END_TEST

START_TEST(stop_is_reported_when_it_begins)
{
	struct daemon *service = daemon_spawn("", sections);
	struct client *client = client_connect(service);
	siginfo_t ended = {0};
	long long began;

	expect_told("READY=1");
	free(acquire(client, "a"));
	began = now_ms();
	kill(service->pid, SIGTERM);
	expect_told("STOPPING=1");
	/* It waits a second for the holder, so it can't have ended. */
	waitid(P_PID, (id_t)service->pid, &ended, WEXITED | WNOHANG | WNOWAIT);
	ck_assert(ended.si_pid == 0 || now_ms() - began >= 1000);
	client_close(client);
	ck_assert_int_eq(daemon_await(service), 0);
	expect_untold(0);
}
END_TEST

START_TEST(the_watchdog_is_fed_twice_in_each_interval)
{
	enum { HALF_INTERVAL_MS = 15000 };
	struct daemon *service;

	setenv("WATCHDOG_USEC", "30000000", 1);
	test_clock_enable(); /* only here: another test compares MONOTONIC_USEC with real time */
	test_clock_stop();
	service = daemon_spawn("", sections);
	expect_told("READY=1");
	expect_told("WATCHDOG=1");
	for (int i = 0; i < 3; i++) {
		test_clock_advance_ms(service, HALF_INTERVAL_MS - 1);
		expect_untold(0);
		test_clock_advance_ms(service, 1);
		expect_told("WATCHDOG=1");
	}
	ck_assert_int_eq(daemon_stop(service), 0);
}
END_TEST

/* The service manager's timer runs on while the program is replaced, and knows no new one. */
START_TEST(each_upgrade_feeds_the_watchdog_before_and_after)
{
	struct daemon *service;

	setenv("WATCHDOG_USEC", "600000000", 1);
	service = daemon_spawn("", sections);
	expect_told("READY=1");
	expect_told("WATCHDOG=1");
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(kill(service->pid, SIGUSR2), 0);
		expect_told("WATCHDOG=1");
		expect_told("RELOADING=1\n");
		expect_told("READY=1");
		expect_told("WATCHDOG=1");
	}
	expect_untold(0);
	ck_assert_int_eq(daemon_stop(service), 0);
}
END_TEST

START_TEST(no_watchdog_message_is_sent_without_a_watchdog)
{
	struct daemon *service = daemon_spawn("", sections);

	expect_told("READY=1");
	expect_untold(300);
	ck_assert_int_eq(daemon_stop(service), 0);
	expect_told("STOPPING=1");
}
END_TEST

static Suite *systemd_suite(void)
{
	Suite *suite = suite_create("serve/systemd");
	TCase *notify = tcase_create("notify");

	tcase_add_checked_fixture(notify, setup, teardown);
	tcase_add_test(notify, daemon_reports_ready_when_it_serves);
	tcase_add_test(notify, daemon_that_cannot_serve_never_reports_ready);
	tcase_add_test(notify, reload_is_reported_at_its_start_and_end);
	tcase_add_test(notify, stop_is_reported_when_it_begins);
	tcase_add_test(notify, the_watchdog_is_fed_twice_in_each_interval);
	tcase_add_test(notify, each_upgrade_feeds_the_watchdog_before_and_after);
	tcase_add_test(notify, no_watchdog_message_is_sent_without_a_watchdog);
	suite_add_tcase(suite, notify);
	return suite;
}

int main(void)
{
	return suite_run(systemd_suite());
}

#else

#include "tests/support/suite.h"

int main(void)
{
	return suite_skip_all("built without libsystemd");
}

#endif
