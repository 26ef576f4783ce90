/* SPDX-License-Identifier: MIT */
/*
 * The library in services that run for months, with event loops and with threads. Daemons are
 * restarted, upgraded and killed, and the service has to end in time.
 */
#include "config.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/redmutex.h"
#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"

#define SECTIONS "[mutex m]\nkey = m\n[mutex order-*]\nrenew = no\n[mutex session-*]\nrenew = yes\n"

enum { THREADS = 8 };

static struct daemon *daemon_;
static redmutex_t *rm;
static atomic_int ended;

static void connect_with(int64_t reconnect_ms)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;

	options.reconnect_ms = reconnect_ms;
	ck_assert_int_eq(redmutex_connect(&rm, daemon_->socket_path, &options), 0);
}

static void setup(void)
{
	ended = 0;
	daemon_ = daemon_spawn("", SECTIONS);
	connect_with(20000);
}

static void teardown(void)
{
	redmutex_close(rm);
	daemon_stop(daemon_);
}

static void restart(int signal_number)
{
	int status;

	ck_assert_int_eq(kill(daemon_->pid, signal_number), 0);
	ck_assert_int_eq(waitpid(daemon_->pid, &status, 0), daemon_->pid);
	ck_assert_int_eq(status, 0);
	daemon_start(daemon_);
}

static void await_waiters(const char *name, int n)
{
	struct client *asker = client_connect(daemon_);
	char wanted[32];

	snprintf(wanted, sizeof(wanted), "waiters=%d", n);
	AWAIT(HARNESS_WAIT_MS, strstr(REPLY_TO(asker, "INFO %s", name), wanted), nap_ms(0),
	      "%s never had %s", name, wanted);
	client_close(asker);
}

/* ---- event loops ---- */

/* The arguments of callbacks, for one request or for all losses. */
struct seen {
	int n, error;
	char text[128], lock[REDMUTEX_LOCK_SIZE];
	void *data;
	int opened_fd;
};

static void on_done(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->error = result->error;
	snprintf(seen->text, sizeof(seen->text), "%s", result->text);
	if (result->lock != NULL)
		strcpy(seen->lock, result->lock->lock);
}

/* Opens a descriptor, as a program does that connects to a database again. */
static void on_lost(redmutex_t *, const struct redmutex_event *event, void *arg)
{
	struct seen *seen = arg;

	seen->n++;
	seen->data = event->data;
	snprintf(seen->text, sizeof(seen->text), "%s", event->reason);
	seen->opened_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/* Runs an epoll(7) loop in which the connection was registered only once. */
static void loop_until(int loop_fd, const int *n, int until)
{
	struct epoll_event event;

	while (*n < until) {
		ck_assert_int_eq(epoll_wait(loop_fd, &event, 1, HARNESS_WAIT_MS), 1);
		redmutex_dispatch(rm);
	}
	ck_assert_int_eq(*n, until);
}

static int loop_create(void)
{
	struct epoll_event event = {.events = EPOLLIN};
	int loop_fd = epoll_create1(EPOLL_CLOEXEC);

	ck_assert_int_eq(epoll_ctl(loop_fd, EPOLL_CTL_ADD, redmutex_fd(rm), &event), 0);
	return loop_fd;
}

START_TEST(registered_descriptor_keeps_working_through_restarts)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct seen acquired = {.n = 0}, lost = {.n = 0};
	int loop_fd = loop_create(), fd = redmutex_fd(rm);

	redmutex_on_lost(rm, on_lost, &lost);
	options.data = &options;
	options.wait_ms = REDMUTEX_FOREVER;
	for (int i = 0; i < 3; i++) {
		struct client *admin;

		ck_assert_int_eq(
			redmutex_acquire_async(rm, "m", &options, on_done, &acquired, NULL), 0);
		loop_until(loop_fd, &acquired.n, i + 1);
		ck_assert_int_eq(acquired.error, 0);
		restart(SIGUSR1);
		admin = client_connect(daemon_);
		ck_assert_str_eq(REPLY_TO(admin, "BREAK m"), "OK");
		client_close(admin);
		loop_until(loop_fd, &lost.n, i + 1);
		ck_assert_ptr_eq(lost.data, &options);
		ck_assert_int_ne(lost.opened_fd, fd);
		close(lost.opened_fd);
		ck_assert_int_eq(redmutex_fd(rm), fd);
	}
	close(loop_fd);
}
END_TEST

START_TEST(requests_wait_for_an_absent_daemon_and_can_be_cancelled)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct seen pinged = {.n = 0}, cancelled = {.n = 0};
	int loop_fd = loop_create();
	uint64_t id;

	daemon_kill(daemon_);
	/* The connection is lost, but the library does not know it yet. */
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	/* This one does not wait. */
	ck_assert_int_eq(redmutex_acquire_async(rm, "m", NULL, on_done, &cancelled, NULL), 0);
	loop_until(loop_fd, &cancelled.n, 1);
	ck_assert_int_eq(cancelled.error, REDMUTEX_ECONNECT);
	ck_assert_str_ne(cancelled.text, "");
	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire_async(rm, "m", &options, on_done, &cancelled, &id), 0);
	ck_assert_int_eq(redmutex_cancel(rm, id), 0);
	loop_until(loop_fd, &cancelled.n, 2);
	ck_assert_int_eq(cancelled.error, REDMUTEX_ECANCELLED);
	ck_assert_int_eq(pinged.n, 0);
	daemon_start(daemon_);
	loop_until(loop_fd, &pinged.n, 1);
	ck_assert_int_eq(pinged.error, 0);
	close(loop_fd);
}
END_TEST

START_TEST(requests_for_an_absent_daemon_time_out)
{
	struct seen pinged = {.n = 0};
	int loop_fd;

	redmutex_close(rm);
	connect_with(100);
	loop_fd = loop_create();
	daemon_kill(daemon_);
	ck_assert_int_eq(redmutex_ping(rm), REDMUTEX_ECONNECT);
	ck_assert_ptr_nonnull(strstr(redmutex_error_text(rm), daemon_->socket_path));
	ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
	loop_until(loop_fd, &pinged.n, 1);
	ck_assert_int_eq(pinged.error, REDMUTEX_ECONNECT);
	daemon_start(daemon_);
	ck_assert_int_eq(redmutex_ping(rm), 0);
	close(loop_fd);
}
END_TEST

/* As programs of 0.1 and 0.2 do it: they ask for descriptor and events before each poll(2). */
START_TEST(loop_that_reconnects_by_itself_keeps_working)
{
	struct seen pinged = {.n = 0};

	redmutex_close(rm);
	connect_with(0);
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), 0);
		ck_assert_int_eq(redmutex_events(rm), POLLIN | POLLOUT);
		while (pinged.n <= i) {
			struct pollfd poll_fd = {.fd = redmutex_fd(rm),
						 .events = (short)redmutex_events(rm)};

			ck_assert_int_eq(poll(&poll_fd, 1, HARNESS_WAIT_MS), 1);
			ck_assert_int_eq(redmutex_dispatch(rm), 0);
		}
		restart(SIGTERM);
		while (redmutex_dispatch(rm) == 0)
			;
		ck_assert_int_eq(redmutex_fd(rm), REDMUTEX_ECLOSED);
		ck_assert_int_eq(redmutex_events(rm), REDMUTEX_ECLOSED);
		ck_assert_int_eq(redmutex_ping_async(rm, on_done, &pinged, NULL), REDMUTEX_ECLOSED);
		ck_assert_int_eq(redmutex_reconnect(rm), 0);
	}
}
END_TEST

/* ---- threads ---- */

static void *wait_for_m(void *arg)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int *error = arg;

	options.wait_ms = REDMUTEX_FOREVER;
	*error = redmutex_acquire(rm, "m", &options, &lock);
	if (*error == 0)
		*error = redmutex_release(rm, "m", lock.lock);
	ended++;
	return NULL;
}

START_TEST(wait_continues_through_any_kind_of_restart)
{
	pthread_t threads[THREADS];
	int errors[THREADS];

	for (int way = 0; way < 3; way++) {
		struct client *holder = client_connect_mortal(daemon_);

		free(acquire(holder, "m"));
		for (int i = 0; i < THREADS; i++)
			pthread_create(&threads[i], NULL, wait_for_m, &errors[i]);
		await_waiters("m", THREADS);
		if (way == 0) {
			restart(SIGTERM);
			expect(holder, "EVENT LOST m * shutdown");
		} else if (way == 1) {
			daemon_kill(daemon_);
			client_die(holder);
			daemon_start(daemon_);
		} else {
			ck_assert_int_eq(kill(daemon_->pid, SIGUSR2), 0);
			daemon_expect_log(daemon_, "after a pause of ");
			ck_assert_int_eq(ended, 2 * THREADS);
			say(holder, "QUIT");
		}
		for (int i = 0; i < THREADS; i++) {
			pthread_join(threads[i], NULL);
			ck_assert_int_eq(errors[i], 0);
		}
		client_close(holder);
	}
}
END_TEST

static void on_sigterm(int)
{
	redmutex_interrupt(rm);
}

START_TEST(a_signal_handler_ends_every_wait_and_locks_can_be_released)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct sigaction action = {.sa_handler = on_sigterm, .sa_flags = SA_RESTART};
	pthread_t threads[THREADS];
	int errors[THREADS], exists;

	ck_assert_int_eq(sigaction(SIGTERM, &action, NULL), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	for (int i = 0; i < THREADS; i++)
		pthread_create(&threads[i], NULL, wait_for_m, &errors[i]);
	await_waiters("m", THREADS);
	errno = 0;
	ck_assert_int_eq(kill(getpid(), SIGTERM), 0);
	for (int i = 0; i < THREADS; i++) {
		pthread_join(threads[i], NULL);
		ck_assert_int_eq(errors[i], REDMUTEX_ECANCELLED);
	}
	ck_assert_int_eq(errno, 0);
	ck_assert_int_eq(redmutex_release(rm, "m", lock.lock), 0);
	ck_assert_int_eq(redmutex_exists(rm, "m", &exists), 0);
	ck_assert_int_eq(exists, 0);
	/* An interrupt is final. */
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), REDMUTEX_ECANCELLED);
	ck_assert_str_ne(redmutex_error_text(rm), "");
}
END_TEST

START_TEST(interrupt_ends_the_wait_for_an_absent_daemon)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	pthread_t threads[THREADS];
	int errors[THREADS];

	redmutex_close(rm);
	connect_with(REDMUTEX_FOREVER);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
	for (int i = 0; i < THREADS; i++)
		pthread_create(&threads[i], NULL, wait_for_m, &errors[i]);
	await_waiters("m", THREADS);
	daemon_kill(daemon_);
	poll(NULL, 0, 50);
	redmutex_interrupt(rm);
	for (int i = 0; i < THREADS; i++) {
		pthread_join(threads[i], NULL);
		ck_assert_int_eq(errors[i], REDMUTEX_ECANCELLED);
	}
	ck_assert_int_lt(redmutex_release(rm, "m", lock.lock), 0);
	daemon_start(daemon_);
}
END_TEST

static void interrupt_on_result(redmutex_t *connection, const struct redmutex_result *, void *)
{
	redmutex_interrupt(connection);
}

/* The callback interrupts just when the waiting thread learns that the daemon has ended. */
START_TEST(interrupt_takes_precedence_over_the_end_of_the_daemon)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct client *holder = client_connect(daemon_);
	pthread_t thread;
	int error;

	redmutex_close(rm);
	connect_with(0);
	free(acquire(holder, "m"));
	options.wait_ms = REDMUTEX_FOREVER;
	error = redmutex_acquire_async(rm, "m", &options, interrupt_on_result, NULL, NULL);
	ck_assert_int_eq(error, 0);
	pthread_create(&thread, NULL, wait_for_m, &error);
	await_waiters("m", 2);
	daemon_kill(daemon_);
	pthread_join(thread, NULL);
	ck_assert_int_eq(error, REDMUTEX_ECANCELLED);
	client_close(holder);
	daemon_start(daemon_);
}
END_TEST

START_TEST(interrupt_ends_the_wait_for_a_free_mutex)
{
	struct sigaction action = {.sa_handler = on_sigterm, .sa_flags = SA_RESTART};
	struct client *holder = client_connect(daemon_);
	pid_t child;

	ck_assert_int_eq(redmutex_wait(rm, "m", 0), 0);
	free(acquire(holder, "m"));
	ck_assert_int_eq(redmutex_wait(rm, "m", 10), REDMUTEX_EALREADY_LOCKED);
	ck_assert_int_eq(sigaction(SIGTERM, &action, NULL), 0);
	child = fork();
	if (child == 0) {
		poll(NULL, 0, 50);
		_exit(kill(getppid(), SIGTERM));
	}
	ck_assert_int_eq(redmutex_wait(rm, "m", REDMUTEX_FOREVER), REDMUTEX_ECANCELLED);
	ck_assert_int_eq(waitpid(child, NULL, 0), child);
	client_close(holder);
}
END_TEST

START_TEST(a_child_that_handles_a_signal_does_not_interrupt_its_parent)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	int status;
	pid_t child = fork();

	if (child == 0) {
		redmutex_interrupt(rm);
		_exit(redmutex_ping(rm) == REDMUTEX_EFORKED && redmutex_error_text(rm)[0] != '\0'
			      ? 0
			      : 1);
	}
	ck_assert_int_eq(waitpid(child, &status, 0), child);
	ck_assert_int_eq(status, 0);
	ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
}
END_TEST

/* ---- services with threads, and with an event loop ---- */

struct service {
	pid_t pid;
	int out; /* its output: one line for each step of work */
};

static struct service service_start(const char *program, const char *a, const char *b)
{
	struct service service;
	int ends[2];

	ck_assert_int_eq(pipe(ends), 0);
	service.out = ends[0];
	service.pid = fork();
	ck_assert_int_ge(service.pid, 0);
	if (service.pid == 0) {
		setenv("REDMUTEX_SOCKET", daemon_->socket_path, 1);
		dup2(ends[1], STDOUT_FILENO);
		close(ends[0]);
		close(ends[1]);
		execl(program, program, a, b, (char *)NULL);
		_exit(127);
	}
	close(ends[1]);
	return service;
}

/* Reads output of the service. Return: the number of lines, or -1 if the service has ended. */
static int read_lines(const struct service *service)
{
	struct pollfd poll_fd = {.fd = service->out, .events = POLLIN};
	char bytes[65536];
	int lines = 0;
	ssize_t n;

	ck_assert_int_eq(poll(&poll_fd, 1, HARNESS_WAIT_MS), 1);
	n = read(service->out, bytes, sizeof(bytes));
	for (ssize_t i = 0; i < n; i++)
		lines += bytes[i] == '\n';
	return n > 0 ? lines : -1;
}

/* Waits until the service has done new work. The pipe may hold some 2,000 older lines. */
static void expect_progress(const struct service *service)
{
	int lines = 0, n;

	while (lines < 3000) {
		n = read_lines(service);
		ck_assert_msg(n >= 0, "a service has ended");
		lines += n;
	}
}

START_TEST(services_survive_upgrades_restarts_and_crashes)
{
	struct service services[2];
	const int n = ARRAY_SIZE(services);
	struct client *asker;
	int status;

	/* The services start before the daemon, as after a boot. */
	daemon_kill(daemon_);
	services[0] = service_start("tests/client/order_pool", "8", "20");
	services[1] = service_start("tests/client/event_service", "50", NULL);
	poll(NULL, 0, 100);
	daemon_start(daemon_);
	for (int event = 0; event < 5; event++) {
		if (event == 1) {
			ck_assert_int_eq(kill(daemon_->pid, SIGUSR2), 0);
			daemon_expect_log(daemon_, "after a pause of ");
		} else if (event == 2) {
			restart(SIGTERM);
		} else if (event > 2) {
			daemon_kill(daemon_);
			poll(NULL, 0, event == 3 ? 0 : 500);
			daemon_start(daemon_);
		}
		for (int i = 0; i < n; i++)
			expect_progress(&services[i]);
	}
	/* The services end soon, though the daemon hangs. */
	ck_assert_int_eq(kill(daemon_->pid, SIGSTOP), 0);
	for (int i = 0; i < n; i++) {
		ck_assert_int_eq(kill(services[i].pid, SIGTERM), 0);
		while (read_lines(&services[i]) >= 0)
			;
		ck_assert_int_eq(waitpid(services[i].pid, &status, 0), services[i].pid);
		ck_assert_int_eq(status, 0);
		close(services[i].out);
	}
	ck_assert_int_eq(kill(daemon_->pid, SIGCONT), 0);
	asker = client_connect(daemon_);
	say(asker, "WAIT order-1 wait=%d", HARNESS_WAIT_MS);
	expect(asker, "OK");
	client_close(asker);
}
END_TEST

/* ---- the end ---- */

static void on_release_failed(redmutex_t *, const char *name, const char *, int error,
			      const char *text, void *arg)
{
	ck_assert_msg(arg != arg, "%s: %d, %s", name, error, text);
}

START_TEST(a_release_that_close_overtakes_has_not_failed)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;

	redmutex_on_release_failed(rm, on_release_failed, NULL);
	for (int i = 0; i < 20; i++) {
		ck_assert_int_eq(redmutex_acquire(rm, "m", NULL, &lock), 0);
		ck_assert_int_eq(redmutex_release_nowait(rm, "m", lock.lock), 0);
		if (i % 2 == 0)
			ck_assert_int_eq(redmutex_flush(rm), 0);
		redmutex_close(rm);
		connect_with(0);
		redmutex_on_release_failed(rm, on_release_failed, NULL);
	}
}
END_TEST

START_TEST(null_is_an_error_and_no_crash)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const char *const names[] = {"m", NULL};
	int exists;

	ck_assert_int_eq(redmutex_connect(NULL, NULL, NULL), REDMUTEX_EINVAL);
	redmutex_close(NULL);
	redmutex_interrupt(NULL);
	redmutex_take_over(NULL);
	redmutex_on_lost(NULL, on_lost, NULL);
	for (int i = 0; i < 2; i++) {
		redmutex_t *it = i == 0 ? NULL : rm;

		ck_assert_int_eq(redmutex_acquire(it, i == 0 ? "m" : NULL, NULL, &lock),
				 REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_acquire(it, "m", NULL, NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_release(it, "m", NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_release_with(it, "m", NULL, NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_release_nowait(it, "m", NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_extend(it, "m", NULL, 0, NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_check(it, NULL, NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_exists(it, "m", NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_exists(it, NULL, &exists), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_info(it, "m", NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_info(it, NULL, &info), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_break(it, NULL), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_synchronize(it, "m", NULL, NULL, NULL, NULL),
				 REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_acquire_all(it, names, 2, NULL, &lock), REDMUTEX_EINVAL);
		ck_assert_int_eq(redmutex_acquire_all(it, names, 1, NULL, NULL), REDMUTEX_EINVAL);
		ck_assert_str_ne(redmutex_error_text(it), "");
	}
	ck_assert_int_eq(redmutex_fd(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_events(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_dispatch(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_flush(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_ping(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_reconnect(NULL), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_cancel(NULL, 0), REDMUTEX_EINVAL);
}
END_TEST

START_TEST(each_error_has_a_text_that_names_the_mutex)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct client *holder = client_connect(daemon_);

	redmutex_close(rm);
	connect_with(0);
	free(acquire(holder, "order-7"));
	ck_assert_int_eq(redmutex_acquire(rm, "order-7", NULL, &lock), REDMUTEX_EALREADY_LOCKED);
	ck_assert_str_eq(redmutex_error_text(rm), "order-7: the lock is already held");
	ck_assert_int_eq(redmutex_release(rm, "order-7", "x"), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_ptr_eq(strstr(redmutex_error_text(rm), "order-7: "), redmutex_error_text(rm));
	ck_assert_int_eq(redmutex_acquire_async(rm, "order\n7", NULL, NULL, NULL, NULL),
			 REDMUTEX_EINVAL);
	ck_assert_ptr_eq(strstr(redmutex_error_text(rm), "a name must be "),
			 redmutex_error_text(rm));
	daemon_kill(daemon_);
	ck_assert_int_eq(redmutex_acquire(rm, "order-7", NULL, &lock), REDMUTEX_ECLOSED);
	ck_assert_str_eq(redmutex_error_text(rm),
			 "order-7: the connection to the daemon was lost; hint: call "
			 "redmutex_reconnect(), or set reconnect_ms in the connect options");
	client_close(holder);
	daemon_start(daemon_);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/service");
	TCase *loops = tcase_create("loops"), *threads = tcase_create("threads");
	TCase *ends = tcase_create("ends");

	tcase_add_checked_fixture(loops, setup, teardown);
	tcase_set_timeout(loops, 60);
	tcase_add_test(loops, registered_descriptor_keeps_working_through_restarts);
	tcase_add_test(loops, requests_wait_for_an_absent_daemon_and_can_be_cancelled);
	tcase_add_test(loops, requests_for_an_absent_daemon_time_out);
	tcase_add_test(loops, loop_that_reconnects_by_itself_keeps_working);
	suite_add_tcase(suite, loops);

	tcase_add_checked_fixture(threads, setup, teardown);
	tcase_set_timeout(threads, 60);
	tcase_add_test(threads, wait_continues_through_any_kind_of_restart);
	tcase_add_test(threads, a_signal_handler_ends_every_wait_and_locks_can_be_released);
	tcase_add_test(threads, interrupt_ends_the_wait_for_an_absent_daemon);
	tcase_add_test(threads, interrupt_takes_precedence_over_the_end_of_the_daemon);
	tcase_add_test(threads, interrupt_ends_the_wait_for_a_free_mutex);
	tcase_add_test(threads, a_child_that_handles_a_signal_does_not_interrupt_its_parent);
	tcase_add_test(threads, services_survive_upgrades_restarts_and_crashes);
	suite_add_tcase(suite, threads);

	tcase_add_checked_fixture(ends, setup, teardown);
	tcase_set_timeout(ends, 60);
	tcase_add_test(ends, a_release_that_close_overtakes_has_not_failed);
	tcase_add_test(ends, null_is_an_error_and_no_crash);
	tcase_add_test(ends, each_error_has_a_text_that_names_the_mutex);
	suite_add_tcase(suite, ends);

	return suite_run(suite);
}
