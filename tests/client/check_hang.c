/* SPDX-License-Identifier: MIT */
/*
 * The library while the daemon hangs or is away: losses are reported in time, by this machine's
 * clock, and nothing waits longer than asked for.
 */
#include "config.h"

#include <check.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/redmutex.h"
#include "tests/support/hosts.h"
#include "tests/support/suite.h"

#define SECTIONS                                                                                   \
	"[mutex leader]\nkey = leader\nexpiration_in_seconds = 2\nrenew = yes\n"                   \
	"[mutex never]\nkey = never\n[mutex m]\nkey = m\n[mutex order-*]\n"

enum { CHANGES = 4 };

static redmutex_t *rm;

static void connect_to(const char *path, int64_t reconnect_ms)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;

	options.reconnect_ms = reconnect_ms;
	ck_assert_int_eq(redmutex_connect_nowait(&rm, path, &options), 0);
}

/* ---- two hosts ---- */

/* A program on one of several hosts. Only the one with the lock may work, and locks a file. */
struct leader {
	char host;
	int report_fd; /* gets `host` when the work begins, or '!' if another program works */
	int file_fd;
	int interrupt;
};

static void begin_work(struct leader *leader)
{
	const char *report = flock(leader->file_fd, LOCK_EX | LOCK_NB) == 0 ? &leader->host : "!";

	if (write(leader->report_fd, report, 1) != 1)
		_exit(1);
}

static void end_work(redmutex_t *connection, const struct redmutex_event *, void *arg)
{
	struct leader *leader = arg;

	flock(leader->file_fd, LOCK_UN);
	redmutex_interrupt_one(connection, &leader->interrupt);
}

static void on_elected(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	if (result->error != 0)
		_exit(2);
	begin_work(arg);
}

static void lead_in_event_loop(struct leader *leader)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

	options.wait_ms = REDMUTEX_FOREVER;
	for (;;) {
		leader->interrupt = 0;
		if (redmutex_acquire_async(rm, "leader", &options, on_elected, leader, NULL) < 0)
			_exit(3);
		while (leader->interrupt == 0 && poll(&poll_fd, 1, -1) > 0)
			redmutex_dispatch(rm);
	}
}

/* The program waits for another mutex while it leads, as a thread of a service does. */
static void lead_in_blocking_calls(struct leader *leader)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	for (;;) {
		options.interrupt = NULL;
		leader->interrupt = 0;
		if (redmutex_acquire(rm, "leader", &options, &lock) < 0)
			_exit(4);
		begin_work(leader);
		options.interrupt = &leader->interrupt;
		if (redmutex_acquire(rm, "never", &options, &lock) != REDMUTEX_ECANCELLED)
			_exit(5);
	}
}

static pid_t leader_start(const struct hosts *hosts, int host, int report_fd,
			  void (*lead)(struct leader *leader))
{
	struct leader leader = {.host = (char)('0' + host), .report_fd = report_fd};
	char path[128];
	pid_t pid = fork();

	ck_assert_int_ge(pid, 0);
	if (pid != 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	snprintf(path, sizeof(path), "%s/work", hosts->daemons[0]->dir);
	leader.file_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	connect_to(hosts->daemons[host]->socket_path, REDMUTEX_FOREVER);
	redmutex_on_lost(rm, end_work, &leader);
	lead(&leader);
	_exit(6);
}

static int next_leader(int report_fd)
{
	struct pollfd poll_fd = {.fd = report_fd, .events = POLLIN};
	char host;

	ck_assert_int_eq(poll(&poll_fd, 1, 2 * HARNESS_WAIT_MS), 1);
	ck_assert_int_eq(read(report_fd, &host, 1), 1);
	ck_assert_msg(host != '!', "two programs work at the same time");
	return host - '0';
}

START_TEST(two_hosts_never_work_at_once_though_a_daemon_hangs)
{
	struct hosts hosts;
	pid_t leaders[2];
	int ends[2], leader;
	char path[128], *never;

	hosts_start(&hosts, 2, SECTIONS);
	/* The programs wait for this mutex in vain. */
	never = acquire(hosts.clients[0], "never");
	ck_assert_int_eq(pipe(ends), 0);
	for (int host = 0; host < 2; host++)
		leaders[host] = leader_start(&hosts, host, ends[1],
					     _i == 0 ? lead_in_event_loop : lead_in_blocking_calls);
	leader = next_leader(ends[0]);
	for (int i = 0; i < CHANGES; i++) {
		const pid_t hung = hosts.daemons[leader]->pid;
		int next;

		ck_assert_int_eq(kill(hung, SIGSTOP), 0);
		next = next_leader(ends[0]);
		ck_assert_int_ne(next, leader);
		ck_assert_int_eq(kill(hung, SIGCONT), 0);
		leader = next;
	}
	for (int host = 0; host < 2; host++) {
		ck_assert_int_eq(kill(leaders[host], SIGKILL), 0);
		ck_assert_int_eq(waitpid(leaders[host], NULL, 0), leaders[host]);
	}
	snprintf(path, sizeof(path), "%s/work", hosts.daemons[0]->dir);
	ck_assert_int_eq(unlink(path), 0);
	free(never);
	hosts_stop(&hosts);
}
END_TEST

/* ---- a daemon that hangs ---- */

static struct daemon *daemon_;

static void setup(void)
{
	daemon_ = daemon_spawn("", SECTIONS);
	connect_to(daemon_->socket_path, REDMUTEX_FOREVER);
}

static void teardown(void)
{
	redmutex_close(rm);
	daemon_stop(daemon_);
}

/* A renewed lock has a short lease only in Redis. */
static struct hosts one_host;

static void setup_redis(void)
{
	hosts_start(&one_host, 1, SECTIONS);
	daemon_ = one_host.daemons[0];
	connect_to(daemon_->socket_path, REDMUTEX_FOREVER);
}

static void teardown_redis(void)
{
	redmutex_close(rm);
	hosts_stop(&one_host);
}

/* The arguments of the last call of a callback. */
struct seen {
	int n, error;
	int64_t left_ms;
	char text[160];
};

static void on_event(redmutex_t *, const struct redmutex_event *event, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->left_ms = event->left_ms;
	snprintf(seen->text, sizeof(seen->text), "%s %s", event->name, event->reason);
}

static void on_done(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->error = result->error;
	snprintf(seen->text, sizeof(seen->text), "%s", result->text);
}

static void dispatch_until(const int *n, int until)
{
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

	while (*n < until) {
		ck_assert_int_eq(poll(&poll_fd, 1, HARNESS_WAIT_MS), 1);
		redmutex_dispatch(rm);
	}
	ck_assert_int_eq(*n, until);
}

START_TEST(lease_end_is_announced_and_reported_without_the_daemon)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen expiring = {.n = 0}, lost = {.n = 0};
	int64_t began_us;
	int exists = 1;

	redmutex_on_expiring(rm, on_event, &expiring);
	redmutex_on_lost(rm, on_event, &lost);
	began_us = redmutex_now_us();
	ck_assert_int_eq(redmutex_acquire(rm, "leader", NULL, &lock), 0);
	ck_assert_int_eq(kill(daemon_->pid, SIGSTOP), 0);
	dispatch_until(&expiring.n, 1);
	ck_assert_int_gt(expiring.left_ms, 0);
	ck_assert_int_eq(lost.n, 0);
	dispatch_until(&lost.n, 1);
	ck_assert_str_eq(lost.text, "leader expired");
	ck_assert_int_le(began_us + 1500000, redmutex_now_us());
	/* The reason is still known, and the release does not wait for the daemon. */
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_str_eq(redmutex_error_text(rm), "leader: the lock was lost: expired");
	ck_assert_int_eq(redmutex_release(rm, "leader", lock.lock), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_str_eq(redmutex_error_text(rm), "leader: the lock was lost: expired");
	/* The daemon renews the lease when it wakes up, but then it reads the release. */
	ck_assert_int_eq(kill(daemon_->pid, SIGCONT), 0);
	while (exists)
		ck_assert_int_eq(redmutex_exists(rm, "leader", &exists), 0);
	ck_assert_int_eq(lost.n, 1);
}
END_TEST

START_TEST(long_paused_program_keeps_a_lock_that_was_renewed)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen lost = {.n = 0}, pinged = {.n = 0};

	redmutex_on_lost(rm, on_event, &lost);
	ck_assert_int_eq(redmutex_acquire(rm, "leader", NULL, &lock), 0);
	poll(NULL, 0, 2500); /* works, and does not call the library */
	ck_assert_int_eq(redmutex_dispatch(rm), 0);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	dispatch_until(&pinged.n, 1);
	ck_assert_int_eq(lost.n, 0);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
}
END_TEST

START_TEST(a_program_that_ends_does_not_wait_for_each_lock)
{
	struct redmutex_lock locks[5];
	int64_t began_us;
	char name[16];

	for (int i = 0; i < 5; i++) {
		locks[i] = (struct redmutex_lock)REDMUTEX_LOCK_INIT;
		snprintf(name, sizeof(name), "order-%d", i);
		ck_assert_int_eq(redmutex_acquire(rm, name, NULL, &locks[i]), 0);
	}
	ck_assert_int_eq(kill(daemon_->pid, SIGSTOP), 0);
	redmutex_interrupt(rm);
	began_us = redmutex_now_us();
	for (int i = 0; i < 5; i++) {
		snprintf(name, sizeof(name), "order-%d", i);
		ck_assert_int_eq(redmutex_release(rm, name, locks[i].lock), REDMUTEX_ETIMEDOUT);
	}
	/* Only the first release has waited, for a second. */
	ck_assert_int_lt(redmutex_now_us() - began_us, 4000000);
	redmutex_close(rm);
	ck_assert_int_eq(kill(daemon_->pid, SIGCONT), 0);
	connect_to(daemon_->socket_path, 0);
	/* The daemon carries out the releases. */
	ck_assert_int_eq(redmutex_wait(rm, "order-4", HARNESS_WAIT_MS), 0);
}
END_TEST

/* ---- a daemon that is away ---- */

START_TEST(a_connection_can_be_used_before_there_is_a_daemon)
{
	struct seen pinged = {.n = 0};
	int exists;

	redmutex_close(rm);
	daemon_kill(daemon_);
	connect_to(daemon_->socket_path, 0);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	for (int i = 0; i < 3; i++) {
		struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

		ck_assert_int_eq(poll(&poll_fd, 1, HARNESS_WAIT_MS), 1);
		ck_assert_int_eq(redmutex_dispatch(rm), REDMUTEX_ECLOSED);
	}
	ck_assert_int_eq(pinged.n, 0);
	daemon_start(daemon_);
	dispatch_until(&pinged.n, 1);
	ck_assert_int_eq(pinged.error, 0);
	ck_assert_int_eq(redmutex_exists(rm, "m", &exists), 0);
}
END_TEST

START_TEST(no_call_waits_for_the_daemon_beyond_its_timeout)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT, other = REDMUTEX_LOCK_INIT;
	struct redmutex_lock second = REDMUTEX_LOCK_INIT;
	struct seen released = {.n = 0};

	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "order-2", NULL, &second), 0);
	daemon_kill(daemon_);
	/* With reconnect_ms = REDMUTEX_FOREVER, these would not return at all. */
	ck_assert_int_eq(redmutex_acquire(rm, "order-1", NULL, &other), REDMUTEX_ECONNECT);
	ck_assert_ptr_nonnull(strstr(redmutex_error_text(rm), daemon_->socket_path));
	options.wait_ms = 50;
	ck_assert_int_eq(redmutex_acquire(rm, "order-1", &options, &other), REDMUTEX_ECONNECT);
	ck_assert_int_eq(redmutex_wait(rm, "order-1", 0), REDMUTEX_ECONNECT);
	/* A release does not wait for a daemon either: the next one carries it out. */
	ck_assert_int_eq(
		redmutex_release_async(rm, "order-2", second.lock, on_done, &released, NULL), 0);
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
	dispatch_until(&released.n, 1);
	ck_assert_int_eq(released.error, 0);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "order-2", NULL, &lock), 0);
}
END_TEST

START_TEST(lock_not_owned_by_the_connection_outlives_a_restart)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen lost = {.n = 0}, pinged = {.n = 0};

	redmutex_on_lost(rm, on_event, &lost);
	options.owner = REDMUTEX_OWNER_PID;
	options.owner_pid = getpid();
	ck_assert_int_eq(redmutex_acquire(rm, "m", &options, &lock), 0);
	daemon_kill(daemon_);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	dispatch_until(&pinged.n, 1);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), 0);
	ck_assert_int_eq(lost.n, 0);
	/* The new daemon sends no event of this lock, and the lease is long. */
	ck_assert_int_eq(redmutex_break(rm, "m"), 0);
	dispatch_until(&lost.n, 1);
}
END_TEST

/* The new daemon sends no events of the lock. */
START_TEST(the_end_of_a_lease_is_announced_after_a_restart)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen expiring = {.n = 0}, lost = {.n = 0};

	redmutex_on_expiring(rm, on_event, &expiring);
	redmutex_on_lost(rm, on_event, &lost);
	options.owner = REDMUTEX_OWNER_NONE;
	options.ttl_ms = 6000;
	ck_assert_int_eq(redmutex_acquire(rm, "m", &options, &lock), 0);
	daemon_kill(daemon_);
	daemon_start(daemon_);
	dispatch_until(&lost.n, 1);
	ck_assert_int_eq(expiring.n, 1);
	ck_assert_int_le(expiring.left_ms, 2000);
}
END_TEST

START_TEST(try_reconnects_even_behind_the_release_of_a_lost_lock)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	ck_assert_int_eq(redmutex_break(rm, "m"), 0);
	daemon_kill(daemon_);
	ck_assert_int_eq(redmutex_check(rm, lock.lock, NULL), REDMUTEX_EUNLOCK_FAIL);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_release_nowait(rm, "m", lock.lock), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "order-1", NULL, &lock), 0);
}
END_TEST

START_TEST(asynchronous_requests_outlive_a_planned_restart)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct seen lost = {.n = 0}, acquired = {.n = 0};

	redmutex_on_lost(rm, on_event, &lost);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire_async(rm, "m", &options, on_done, &acquired, NULL), 0);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	ck_assert_int_eq(kill(daemon_->pid, SIGUSR1), 0);
	ck_assert_int_eq(waitpid(daemon_->pid, NULL, 0), daemon_->pid);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
	dispatch_until(&acquired.n, 1);
	ck_assert_int_eq(lost.n, 0);
	ck_assert_int_eq(acquired.error, 0);
}
END_TEST

/* ---- threads ---- */

struct waiter {
	pthread_t thread;
	int interrupt, error;
};

static void *wait_for_never(void *arg)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct waiter *waiter = arg;

	options.wait_ms = REDMUTEX_FOREVER;
	options.interrupt = &waiter->interrupt;
	waiter->error = redmutex_acquire(rm, "never", &options, &lock);
	return NULL;
}

START_TEST(event_loop_does_not_wake_for_the_locks_of_threads)
{
	struct waiter waiters[4] = {{.error = 0}};
	struct client *holder = client_connect(daemon_);

	free(acquire(holder, "never"));
	/* The last one is interrupted before it begins. */
	ck_assert_int_eq(redmutex_interrupt_one(rm, &waiters[3].interrupt), 0);
	for (int i = 0; i < 4; i++)
		pthread_create(&waiters[i].thread, NULL, wait_for_never, &waiters[i]);
	pthread_join(waiters[3].thread, NULL);
	for (int i = 0; i < 3; i++) {
		say(holder, "INFO never");
		while (strstr(hear(holder), i == 0 ? "waiters=3" : "waiters=") == NULL)
			say(holder, "INFO never");
		ck_assert_int_eq(redmutex_interrupt_one(rm, &waiters[i].interrupt), 0);
		pthread_join(waiters[i].thread, NULL);
		for (int other = 0; other < 4; other++)
			ck_assert_int_eq(waiters[other].error,
					 other <= i || other == 3 ? REDMUTEX_ECANCELLED : 0);
	}
	client_close(holder);
}
END_TEST

static void *lock_often(void *arg)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	for (int i = 0; i < 500; i++) {
		ck_assert_int_eq(redmutex_acquire(rm, "order-1", NULL, &lock), 0);
		ck_assert_int_eq(redmutex_release(rm, "order-1", lock.lock), 0);
	}
	atomic_store((atomic_int *)arg, 1);
	return NULL;
}

START_TEST(an_event_loop_does_not_wake_for_the_locks_of_threads)
{
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};
	atomic_int ended = 0;
	int woken = 0;
	pthread_t thread;

	ck_assert_int_eq(redmutex_ping(rm), 0);
	pthread_create(&thread, NULL, lock_often, &ended);
	while (ended == 0) {
		if (poll(&poll_fd, 1, 20) > 0) {
			redmutex_dispatch(rm);
			woken++;
		}
	}
	pthread_join(thread, NULL);
	ck_assert_int_lt(woken, 50); /* of 1000 answers */
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/hang");
	TCase *hung = tcase_create("hung");

	if (redis_server_installed()) {
		TCase *hosts = tcase_create("hosts"), *leases = tcase_create("leases");

		tcase_set_timeout(hosts, 120);
		tcase_add_loop_test(hosts, two_hosts_never_work_at_once_though_a_daemon_hangs, 0,
				    2);
		suite_add_tcase(suite, hosts);
		tcase_add_checked_fixture(leases, setup_redis, teardown_redis);
		tcase_set_timeout(leases, 60);
		tcase_add_test(leases, lease_end_is_announced_and_reported_without_the_daemon);
		tcase_add_test(leases, long_paused_program_keeps_a_lock_that_was_renewed);
		suite_add_tcase(suite, leases);
	} else {
		suite_skip("hosts and leases", "redis-server is not installed");
	}

	tcase_add_checked_fixture(hung, setup, teardown);
	tcase_set_timeout(hung, 60);
	tcase_add_test(hung, a_program_that_ends_does_not_wait_for_each_lock);
	tcase_add_test(hung, a_connection_can_be_used_before_there_is_a_daemon);
	tcase_add_test(hung, no_call_waits_for_the_daemon_beyond_its_timeout);
	tcase_add_test(hung, lock_not_owned_by_the_connection_outlives_a_restart);
	tcase_add_test(hung, the_end_of_a_lease_is_announced_after_a_restart);
	tcase_add_test(hung, try_reconnects_even_behind_the_release_of_a_lost_lock);
	tcase_add_test(hung, asynchronous_requests_outlive_a_planned_restart);
	tcase_add_test(hung, event_loop_does_not_wake_for_the_locks_of_threads);
	tcase_add_test(hung, an_event_loop_does_not_wake_for_the_locks_of_threads);
	suite_add_tcase(suite, hung);

	return suite_run(suite);
}
