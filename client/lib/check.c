/* SPDX-License-Identifier: MIT */
/* redmutex_check(): how long a lock is still certain to be held. */
#include "config.h"

#include "client/lib/check.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "client/lib/await.h"
#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/input.h"
#include "client/lib/lease.h"
#include "client/lib/login.h"
#include "client/lib/request.h"
#include "client/lib/system.h"
#include "client/lib/threads.h"
#include "client/lib/watch.h"
#include "proto/basics.h"
#include "proto/line.h"

/* Without a daemon, nothing reports a loss. So a check then trusts a lease for only this long. */
constexpr int64_t UNCONFIRMED_US = 60000000;
/* That time may be over when the end of the daemon is noticed. A restart still gets this long. */
constexpr int64_t RESTART_US = 5000000;

/*
 * Return: the rest of a lease in ms, or 0 if the lock is not held any more, or this is not known.
 */
static int64_t left_of(const struct rm_lease *lease)
{
	if (lease == NULL || lease->releasing || lease->guessed)
		return 0;
	return rm_ms_until(lease->until_us);
}

/* If the daemon hangs, a check waits for it only once, and not for each lock. */
static bool needs_answer(const struct redmutex *rm, const struct rm_lease *lease)
{
	if (lease == NULL || lease->releasing || left_of(lease) > 0)
		return false;
	return !rm->silent || redmutex_now_us() < lease->restart_by_us || lease->confirm_by_us != 0;
}

/*
 * Asks the daemon how much time is left of a lease that seems to be over, and waits for the answer.
 * If the answer comes so late that the time it reports has passed too, asks again.
 * Return: false when a callback closed the connection.
 */
static bool ask_at_last(struct redmutex *rm, const char *token)
{
	int64_t until_us = INT64_MAX;
	struct rm_lease *lease;

	while (needs_answer(rm, lease = rm_lease_find_held(rm, token))) {
		struct redmutex_info info = REDMUTEX_INFO_INIT;
		struct rm_wait wait = {.info = &info};
		struct rm_call *call = rm_lease_open_query(rm, lease);

		/* Another thread may wait for the answer to the open query. */
		if (call == NULL || call->ask.wait != NULL)
			call = rm_lease_query(rm, lease);
		if (call == NULL)
			break;
		until_us = min_i64(until_us, call->sent_us + RM_CHECK_WAIT_MS * 1000);
		until_us = max_i64(until_us, rm_lease_answer_by_us(lease));
		if (rm_await(rm, call, &wait, until_us) < 0 || info.ttl_ms <= 0)
			return !wait.gone;
	}
	return true;
}

/*
 * After a restart, asks the new daemon whether it has the lock, and waits for the answer. An event
 * loop gets that answer by itself. Return: false when a callback closed the connection.
 */
static bool await_resume(struct redmutex *rm, const char *token)
{
	struct rm_wait wait = {.done = false};
	struct rm_call *call;

	if (rm->loop_fd >= 0 || !rm_lease_is_absent(rm, token))
		return true;
	if (!rm_read(rm)) /* this reconnects, and sends RESUME */
		return false;
	if (rm->fd < 0 || !rm_lease_is_absent(rm, token))
		return true;
	call = rm_lease_open_query(rm, rm_lease_find(rm, token));
	if (call != NULL && call->ask.wait == NULL)
		rm_await(rm, call, &wait, call->sent_us + RM_CHECK_WAIT_MS * 1000);
	return !wait.gone;
}

/*
 * Waits for the answer to the query that is sent when half of the known lease is over.
 * Return: false when a callback closed the connection.
 */
static bool await_renewal(struct redmutex *rm, const char *token)
{
	const struct rm_lease *lease = rm_lease_find_held(rm, token);
	struct rm_call *call = lease != NULL ? rm_lease_open_query(rm, lease) : NULL;
	struct rm_wait wait = {.done = false};

	if (call != NULL && !call->unsent && !rm->silent && call->ask.wait == NULL)
		rm_await(rm, call, &wait, call->sent_us + RM_CHECK_WAIT_MS * 1000);
	return !wait.gone;
}

/* @was_alone: the end of the connection was known before this check */
static void limit_unconfirmed(struct redmutex *rm, const char *token, bool was_alone)
{
	struct rm_lease *lease = rm_lease_find_held(rm, token);
	int64_t since_us;

	/* A job's checks only watch its lease, and a stop of the daemon is reported to it. */
	if (lease == NULL || lease->releasing || lease->is_job)
		return;
	/* A connection that does not reconnect cannot tell whether a daemon is running. */
	if (rm_is_closed(rm))
		return;
	if (lease->alone_us == 0) {
		lease->seen_us = redmutex_now_us();
		return;
	}
	/* The daemon may have ended at any time since the last check. */
	since_us = was_alone ? lease->alone_us : lease->seen_us;
	rm_lease_end_by(rm, lease, since_us + UNCONFIRMED_US, lease->alone_us + RESTART_US);
}

static int note_loss(const struct redmutex *rm, struct span reason)
{
	return rm_error_note(rm, REDMUTEX_EUNLOCK_FAIL, "the lock was lost: %.*s", (int)reason.len,
			     reason.at);
}

/* True if the line is EVENT LOST for this lock. It is then parsed into @reply. */
static bool is_loss_of(const struct rm_lease *lease, struct span line, struct reply *reply)
{
	static const char prefix[] = "EVENT LOST ";

	if (line.len < strlen(prefix) || memcmp(line.at, prefix, strlen(prefix)) != 0)
		return false;
	return reply_parse(line, reply) && reply->n_words >= 4 &&
	       span_equals(reply->words[2], lease->token);
}

static size_t n_bytes_waiting(int fd)
{
	int n;

	return ioctl(fd, FIONREAD, &n) == 0 ? (size_t)n : 0;
}

/*
 * While another thread reads, a slow callback may keep it from the news of a loss. This looks for
 * that news, and leaves it in place for that thread. Return: 0, or the error for a loss.
 */
static int peek_for_loss(const struct redmutex *rm, const struct rm_lease *lease)
{
	struct pollfd end = {.fd = rm->fd, .events = POLLRDHUP};
	struct span bytes = {.len = rm->in_end - rm->in_start}, line;
	const size_t n_waiting = n_bytes_waiting(rm->fd);
	char *unread = malloc(bytes.len + n_waiting + 1);
	struct reply reply;
	int error = 0;

	if (lease->bound && !lease->resumable && poll(&end, 1, 0) > 0)
		error = note_loss(rm, span_of("disconnected"));
	if (unread == NULL)
		return error;
	bytes.at = memcpy(unread, rm->in + rm->in_start, bytes.len);
	bytes.len += (size_t)max_i64(
		recv(rm->fd, unread + bytes.len, n_waiting, MSG_PEEK | MSG_DONTWAIT), 0);
	while (line_next(&bytes, PROTO_REPLY_MAX, &line) == LINE_READY)
		if (is_loss_of(lease, line, &reply))
			error = note_loss(rm, reply.words[3]);
	free(unread);
	return error;
}

/* Return: 0, or the error for a loss that has happened, but that no thread has handled yet. */
static int find_pending_loss(const struct redmutex *rm, const struct rm_lease *lease)
{
	if (lease->bound && lease->stale)
		return note_loss(rm, span_of("disconnected"));
	if (rm_may_read(rm))
		return 0;
	/* A reader that sleeps is woken by the news, and passes it to on_lost at once. */
	if (rm->reader_sleeps)
		return 0;
	return peek_for_loss(rm, lease);
}

enum purpose { BEFORE_STEP, BEFORE_LONG_STEP, AFTER_WORK };

static int check(struct redmutex *rm, const char *token, enum purpose purpose, int64_t *left_ms)
{
	char name[REDMUTEX_NAME_SIZE] = "";
	struct rm_lease *lease;
	int64_t left;
	bool was_alone;
	int error = rm_enter(rm);

	if (left_ms != NULL)
		*left_ms = 0;
	if (error < 0)
		return error;
	if (token == NULL) {
		rm_leave(rm);
		return rm_invalid(rm, "the token must not be NULL");
	}
	lease = rm_lease_find_held(rm, token);
	if (lease != NULL)
		lease->checked = true;
	if (lease != NULL && purpose == AFTER_WORK && !rm_lease_is_running(rm, token))
		lease->confirm_by_us = rm_time_after(rm->timeout_ms);
	was_alone = lease != NULL && lease->alone_us != 0;
	if (!rm_read(rm) || !await_resume(rm, token))
		return REDMUTEX_ECLOSED;
	if (purpose != AFTER_WORK)
		limit_unconfirmed(rm, token, was_alone);
	if (!ask_at_last(rm, token))
		return REDMUTEX_ECLOSED;
	if (purpose == BEFORE_LONG_STEP && !await_renewal(rm, token))
		return REDMUTEX_ECLOSED;

	lease = rm_lease_find_held(rm, token);
	left = left_of(lease);
	/* The daemon did not say when the lease began, but it was not before the request. */
	if (lease != NULL && lease->guessed && !lease->releasing)
		left = rm_ms_until(lease->certain_us);
	if (left == 0 && lease != NULL && !lease->releasing)
		rm_lease_expire(rm, lease);
	lease = rm_lease_find(rm, token);
	if (lease != NULL) {
		lease->checked = false;
		lease->confirm_by_us = 0;
		strcpy(name, lease->name);
	}
	if (left == 0 && lease != NULL && rm_lease_is_lost(lease))
		error = rm_lease_loss_error(rm, lease);
	else if (left == 0)
		error = rm_error_note(rm, REDMUTEX_EUNLOCK_FAIL,
				      "the lock is not held by this connection");
	else if (lease != NULL && (error = find_pending_loss(rm, lease)) < 0)
		lease->reported = true;
	if (error < 0)
		rm_release_after_report(rm, token);
	rm_leave(rm);
	if (left_ms != NULL && error == 0)
		*left_ms = left;
	return error < 0 ? rm_error_about(name, error) : 0;
}

int redmutex_check(redmutex_t *rm, const char *token, int64_t *left_ms)
{
	return check(rm, token, BEFORE_STEP, left_ms);
}

int rm_check_before_long_step(struct redmutex *rm, const char *token, int64_t *left_ms)
{
	return check(rm, token, BEFORE_LONG_STEP, left_ms);
}

int rm_check_after_work(struct redmutex *rm, const char *token)
{
	return check(rm, token, AFTER_WORK, NULL);
}
