/* SPDX-License-Identifier: MIT */
/*
 * A goodbye keeps rm->mutex, and drops every line but its own reply. So no callback runs in a
 * program that is being torn down, and waiting threads sleep on instead of reporting an error.
 */
#include "config.h"

#include "client/lib/goodbye.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/output.h"
#include "client/lib/system.h"
#include "client/lib/warning.h"
#include "proto/basics.h"
#include "proto/line.h"
#include "proto/percent.h"

#define TAG "bye" /* the tags of calls are numbers */

constexpr int WAIT_MIN_MS = 100; /* for each connection, even if the process has used up its time */
constexpr int REPLY_MS = 1000;	 /* how much longer than wait= the daemon may take */
constexpr int EXEC_MS = 20;	 /* for a child that was just forked to call execve(2) */

static LIST_HEAD(, redmutex) connections;
static pthread_mutex_t connections_mutex = PTHREAD_MUTEX_INITIALIZER;
/* After a goodbye has timed out, those that follow until then don't wait again. */
static _Atomic int64_t hurry_until_us;

/* ---- the exchange ---- */

/* Drops complete lines from the input, up to the reply. Return: false if it has not come yet. */
static bool find_reply(struct redmutex *rm, struct reply *reply)
{
	struct span bytes = {rm->in + rm->in_start, rm->in_end - rm->in_start}, line;

	while (line_next(&bytes, PROTO_REPLY_MAX, &line) == LINE_READY) {
		rm->in_start = rm->in_end - bytes.len;
		if (reply_parse(line, reply) && span_equals(reply->tag, TAG))
			return true;
	}
	memmove(rm->in, rm->in + rm->in_start, rm->in_end - rm->in_start);
	rm->in_end -= rm->in_start;
	rm->in_start = 0;
	return false;
}

/* Sends what it can, and reads once. Return: 0 or an error. */
static int transfer(struct redmutex *rm, int64_t until_us)
{
	const int64_t left_ms = (until_us - redmutex_now_us()) / 1000;
	struct pollfd ready = {.fd = rm->fd};
	ssize_t n;

	if (left_ms <= 0)
		return rm_error_note(
			rm, REDMUTEX_ETIMEDOUT,
			"no reply from the daemon; locks may stay until their leases end");
	rm_flush(rm);
	ready.events = rm->out_len > 0 ? POLLIN | POLLOUT : POLLIN;
	poll(&ready, 1, (int)left_ms);
	n = recv(rm->fd, rm->in + rm->in_end, sizeof(rm->in) - rm->in_end, MSG_DONTWAIT);
	if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
		return rm_error(rm, REDMUTEX_ECLOSED);
	rm->in_end += n > 0 ? (size_t)n : 0;
	return 0;
}

static int ask(struct redmutex *rm, const char *request, int64_t wait_ms, struct reply *reply)
{
	const int64_t until_us = rm_time_after(wait_ms + REPLY_MS);
	int error = rm->out_size - rm->out_len < PROTO_LINE_MAX ? rm_grow_output(rm) : 0;

	if (error == 0)
		rm->out_len += (size_t)snprintf(rm->out + rm->out_len, PROTO_LINE_MAX,
						"@" TAG " %s\n", request);
	while (error == 0 && !find_reply(rm, reply))
		error = transfer(rm, until_us);
	return error;
}

static int note_warning(const struct redmutex *rm, struct span encoded)
{
	char text[PROTO_LINE_MAX];

	if (percent_decode(encoded, text, sizeof(text)) < 0)
		return rm_error(rm, REDMUTEX_EUNAVAILABLE);
	return rm_error_note(rm, REDMUTEX_EUNAVAILABLE, "%s", text);
}

/* Return: 0, or an error whose text is the warning. */
static int exchange(struct redmutex *rm, bool release, int64_t wait_ms)
{
	struct reply reply = {.kind = REPLY_OK};
	char request[64];
	int error;

	snprintf(request, sizeof(request), "GOODBYE wait=%d release=%s", (int)wait_ms,
		 release ? "yes" : "no");
	error = ask(rm, request, wait_ms, &reply);
	if (error == 0 && reply.kind == REPLY_ERR && reply.error == PROTO_E_UNAVAILABLE)
		error = note_warning(rm, reply.text);
	return error == REDMUTEX_ECLOSED ? 0 : error;
}

static bool is_due(const struct redmutex *rm)
{
	return rm->url != NULL && rm->fd >= 0 && rm->goodbye.is_needed;
}

/* Return: as exchange(). */
static int say(struct redmutex *rm, bool release, int64_t until_us)
{
	const int64_t now_us = redmutex_now_us();
	const int64_t left_ms = now_us < hurry_until_us ? 0 : (until_us - now_us) / 1000;
	const int error = exchange(rm, release, max_i64(left_ms, WAIT_MIN_MS));

	rm->goodbye.is_needed = false;
	if (error < 0)
		hurry_until_us = rm_time_after(PROTO_GOODBYE_MS);
	return error;
}

static void say_or_warn(struct redmutex *rm, bool release, int64_t until_us)
{
	if (say(rm, release, until_us) < 0)
		rm_warning_print(redmutex_error_text(rm), NULL);
}

int redmutex_goodbye(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	if (is_due(rm))
		error = say(rm, true, rm_time_after(PROTO_GOODBYE_MS));
	rm_leave(rm);
	return error;
}

/* ---- other users of the locks ---- */

/* True if a parent or child has the connection too. It may have called redmutex_take_over(). */
static bool is_shared(struct redmutex *rm)
{
	struct pollfd end = {.fd = rm->goodbye.fork_pipe[0]};

	rm_close_fd(&rm->goodbye.fork_pipe[1]);
	return poll(&end, 1, EXEC_MS) <= 0;
}

/* No child outlives pid 1. */
static bool ends_with_process(struct redmutex *rm)
{
	return rm->pid == 1 || !is_shared(rm);
}

static bool has_waiters(const struct redmutex *rm)
{
	const struct rm_call *call;

	TAILQ_FOREACH (call, &rm->sent, entry)
		if (rm_call_waits(call))
			return true;
	return false;
}

/* ---- the exit ---- */

/* Gives up after a second, since a signal handler may call exit(3) while its thread has @mutex. */
static bool lock_at_exit(pthread_mutex_t *mutex)
{
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec++;
	return pthread_mutex_timedlock(mutex, &until) == 0;
}

static void cancel_waiters(struct redmutex *rm, int64_t)
{
	if (has_waiters(rm) && exchange(rm, false, 0) == REDMUTEX_ETIMEDOUT)
		hurry_until_us = rm_time_after(PROTO_GOODBYE_MS);
}

/* The locks last until the socket closes, since stdio and other libraries have yet to flush. */
static void leave(struct redmutex *rm, int64_t until_us)
{
	say_or_warn(rm, false, until_us);
}

/* Calls @fn for the connections that end with this process. */
static void for_each_ending(void (*fn)(struct redmutex *, int64_t), int64_t until_us)
{
	struct redmutex *rm;

	LIST_FOREACH (rm, &connections, goodbye.entry) {
		if (rm->pid != getpid() || !lock_at_exit(&rm->mutex))
			continue;
		if (is_due(rm) && ends_with_process(rm))
			fn(rm, until_us);
		pthread_mutex_unlock(&rm->mutex);
	}
}

/* Runs after the program's exit handlers and destructors, which may still need their locks. */
__attribute__((destructor(101))) static void say_at_exit(void)
{
	const int64_t until_us = rm_time_after(PROTO_GOODBYE_MS);

	if (!lock_at_exit(&connections_mutex))
		return;
	/* Otherwise the lock of one connection could pass to a waiter of another. */
	for_each_ending(cancel_waiters, until_us);
	for_each_ending(leave, until_us);
	pthread_mutex_unlock(&connections_mutex);
}

/* ---- the list of connections ---- */

static void lock_connections(void)
{
	pthread_mutex_lock(&connections_mutex);
}

static void unlock_connections(void)
{
	pthread_mutex_unlock(&connections_mutex);
}

static void prepare_for_forks(void)
{
	pthread_atfork(lock_connections, unlock_connections, unlock_connections);
}

bool rm_goodbye_open(struct redmutex *rm)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	int *ends = rm->goodbye.fork_pipe;

	if (rm->url == NULL)
		return true;
	if (pipe2(ends, O_CLOEXEC) < 0)
		return false;
	ends[0] = rm_above_streams(ends[0]);
	ends[1] = rm_above_streams(ends[1]);
	if (ends[0] < 0 || ends[1] < 0)
		return false;
	pthread_once(&once, prepare_for_forks);
	lock_connections();
	LIST_INSERT_HEAD(&connections, rm, goodbye.entry);
	unlock_connections();
	return true;
}

void rm_goodbye_close(struct redmutex *rm)
{
	if (rm->url == NULL || rm->closing)
		return;
	lock_connections();
	LIST_REMOVE(rm, goodbye.entry);
	unlock_connections();
	if (rm_is_forked(rm))
		return;
	pthread_mutex_lock(&rm->mutex);
	if (is_due(rm) && ends_with_process(rm))
		say_or_warn(rm, !is_shared(rm), rm_time_after(PROTO_GOODBYE_MS));
	pthread_mutex_unlock(&rm->mutex);
}
