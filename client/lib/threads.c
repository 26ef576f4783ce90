/* SPDX-License-Identifier: MIT */
/* Which thread reads from the socket, and how the others sleep and are woken. */
#include "config.h"

#include "client/lib/threads.h"

#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/lib/structs.h"
#include "proto/basics.h"

constexpr int SLEEP_MAX_MS = 3600000;

/* The longest poll(2) while a lock is held: its timeout pauses in suspend, leases don't. */
constexpr int LEASE_SLEEP_MAX_MS = 1000;

bool rm_may_read(const struct redmutex *rm)
{
	return rm->reading == 0 || pthread_equal(rm->reader, pthread_self());
}

void rm_reader_enter(struct redmutex *rm)
{
	rm->reader = pthread_self();
	rm->reading++;
}

void rm_wake_all(struct redmutex *rm)
{
	struct rm_wait *wait;

	LIST_FOREACH (wait, &rm->waiting, entry)
		pthread_cond_signal(&wait->cond);
	if (!rm_may_read(rm))
		eventfd_write(rm->wake_fd, 1); /* fails only if it is readable already */
}

void rm_wake(struct rm_wait *wait, const struct redmutex_result *result)
{
	wait->done = true;
	wait->result = *result;
	if (result->error < 0)
		snprintf(wait->text, sizeof(wait->text), "%s", result->text);
	if (result->lock != NULL)
		wait->lock = *result->lock;
	if (result->info != NULL && wait->info != NULL)
		rm_struct_out(wait->info, result->info, sizeof(*result->info));
	if (wait->linked)
		pthread_cond_signal(&wait->cond);
}

void rm_sleep(struct redmutex *rm, short events, int64_t until_us)
{
	struct pollfd fds[] = {
		{.fd = rm->fd, .events = events},
		{.fd = rm->wake_fd, .events = POLLIN},
	};
	const int64_t max_ms = TAILQ_EMPTY(&rm->held) ? SLEEP_MAX_MS : LEASE_SLEEP_MAX_MS;
	uint64_t count;
	bool woken;
	int64_t left_ms =
		until_us == INT64_MAX ? max_ms : (until_us - redmutex_now_us() + 999) / 1000;

	if (left_ms <= 0)
		return;
	pthread_mutex_unlock(&rm->mutex);
	woken = poll(fds, 2, (int)min_i64(left_ms, max_ms)) > 0 && fds[1].revents != 0 &&
		read(rm->wake_fd, &count, sizeof(count)) > 0;
	pthread_mutex_lock(&rm->mutex);
	if (woken) /* perhaps by a signal handler, which can't wake the other threads itself */
		rm_wake_all(rm);
}
