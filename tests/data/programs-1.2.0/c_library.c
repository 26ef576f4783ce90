/* SPDX-License-Identifier: MIT */
/* libredmutex(3): the blocking calls, the asynchronous ones, and the loss of a lock. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <redmutex.h>

#define SHOW(call) show(#call, call)

static int n_events;

static void show(const char *call, int error)
{
	printf("%.*s: %d, status %d\n", (int)strcspn(call, "("), call, error,
	       redmutex_exit_status(error));
}

static void print_info(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	printf("%s: locked %d, holder %d, waiters %d, note '%s', own %d\n", info->name, info->locked,
	       info->holder, (int)info->waiters, info->note, info->pid == getpid());
}

static void print_waiter(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	printf("waiter %d, priority %d\n", (int)info->place, (int)info->priority);
}

static int body(redmutex_t *rm, const struct redmutex_lock *lock, void *arg)
{
	return lock->fence > 0 ? 42 : 0;
}

static void on_done(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	printf("%s: %s, %d, lock %d\n", (char *)arg, result->name, result->error,
	       result->lock != NULL);
	n_events++;
}

static void on_lost(redmutex_t *rm, const struct redmutex_event *event, void *arg)
{
	printf("lost %s: %s, %s\n", event->name, event->reason, (char *)event->data);
	n_events++;
}

static void await_events(redmutex_t *rm, int n)
{
	while (n_events < n) {
		struct pollfd fd = {redmutex_fd(rm), (short)redmutex_events(rm), 0};

		poll(&fd, 1, -1);
		redmutex_dispatch(rm);
	}
}

int main(void)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT, other = REDMUTEX_LOCK_INIT;
	struct redmutex_lock both[2] = {REDMUTEX_LOCK_INIT, REDMUTEX_LOCK_INIT};
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const char *const names[] = {"stock", "pool"};
	redmutex_t *rm, *second, *user;
	int exists = 0, result = 0;
	int64_t left_ms = 0;
	uint64_t id;

	SHOW(redmutex_connect(&rm, "/tmp/work/nowhere", NULL));
	SHOW(redmutex_connect(&rm, NULL, NULL));
	SHOW(redmutex_connect(&second, NULL, NULL));
	options.note = "order 17";
	SHOW(redmutex_acquire(rm, "order", &options, &lock));
	SHOW(redmutex_acquire(second, "order", NULL, &other));
	options.wait_ms = 50;
	SHOW(redmutex_acquire(second, "order", &options, &other));
	SHOW(redmutex_wait(second, "order", 0));
	SHOW(redmutex_acquire(second, "", NULL, &other));

	options.wait_ms = REDMUTEX_FOREVER;
	options.priority = 5;
	options.data = "the data";
	redmutex_on_lost(second, on_lost, NULL);
	SHOW(redmutex_acquire_async(second, "order", &options, on_done, "cancelled", &id));
	SHOW(redmutex_cancel(second, id));
	await_events(second, 1);
	SHOW(redmutex_acquire_async(second, "order", &options, on_done, "waited", NULL));
	SHOW(redmutex_ping(second));
	if (system("machine upgrade") != 0)
		return 1;

	SHOW(redmutex_info(rm, "order", &info));
	print_info(rm, &info, NULL);
	SHOW(redmutex_list(rm, "ord*", print_info, NULL));
	SHOW(redmutex_queue(rm, "order", print_waiter, NULL));
	SHOW(redmutex_exists(rm, "order", &exists));
	SHOW(redmutex_extend(rm, "order", lock.lock, 600000, &left_ms));
	SHOW(redmutex_check(rm, lock.lock, &left_ms));
	printf("exists %d, extended %d\n", exists, left_ms > 0 && left_ms <= 600000);
	SHOW(redmutex_release(rm, "order", lock.lock));
	await_events(second, 2);
	SHOW(redmutex_release(rm, "order", lock.lock));
	SHOW(redmutex_break(rm, "order"));
	await_events(second, 3);

	SHOW(redmutex_synchronize(rm, "report", NULL, body, NULL, &result));
	SHOW(redmutex_acquire_all(rm, names, 2, NULL, both));
	printf("result %d, slots %d and %d\n", result, (int)both[0].slot, (int)both[1].slot);
	redmutex_close(rm);
	SHOW(redmutex_wait(second, "stock", 60000));
	redmutex_close(second);

	setenv("REDMUTEX_SOCKET", "user", 1);
	SHOW(redmutex_connect(&user, NULL, NULL));
	SHOW(redmutex_set_slots(user, "gpu", 2));
	SHOW(redmutex_acquire(user, "gpu", NULL, &lock));
	printf("slot %d\n", (int)lock.slot);
	redmutex_close(user);
	for (int error = -1; error >= -14; error--)
		puts(redmutex_error_name(error));
	return 0;
}
