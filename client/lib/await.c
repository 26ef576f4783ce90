/* SPDX-License-Identifier: MIT */
/* Blocking calls: a thread waits for the outcome of its request, and reads if no other does. */
#include "config.h"

#include "client/lib/await.h"

#include <poll.h>
#include <stdio.h>
#include <time.h>

#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/input.h"
#include "client/lib/loop.h"
#include "client/lib/output.h"
#include "client/lib/request.h"
#include "client/lib/system.h"
#include "client/lib/threads.h"
#include "proto/basics.h"

constexpr int ROOM_MS = 10;	     /* between two tries to send while another thread reads */
constexpr int LAST_ANSWER_MS = 1000; /* how long to wait for an answer after redmutex_interrupt() */

/* Sleeps until the outcome has come, this thread has to read, or the deadline has passed. */
static void sleep_wait(struct redmutex *rm, struct rm_wait *wait, int64_t deadline_us)
{
	const int64_t left_us = deadline_us - redmutex_now_us();
	pthread_condattr_t attributes;
	struct timespec until;

	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_cond_init(&wait->cond, &attributes);
	pthread_condattr_destroy(&attributes);
	LIST_INSERT_HEAD(&rm->waiting, wait, entry);
	wait->linked = true;
	if (deadline_us == INT64_MAX) {
		pthread_cond_wait(&wait->cond, &rm->mutex);
	} else if (left_us > 0) {
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_nsec += left_us % 1000000 * 1000;
		until.tv_sec += left_us / 1000000 + until.tv_nsec / 1000000000;
		until.tv_nsec %= 1000000000;
		pthread_cond_timedwait(&wait->cond, &rm->mutex, &until);
	}
	LIST_REMOVE(wait, entry);
	wait->linked = false;
	pthread_cond_destroy(&wait->cond);
}

/* Has redmutex_interrupt() or redmutex_interrupt_one() ended the wait of this blocking call? */
static bool is_interrupted(const struct redmutex *rm, const struct rm_call *call)
{
	const int *interrupt = call->ask.options.interrupt;

	return (interrupt != NULL && *interrupt != 0) ||
	       (rm->interrupted && (call->unsent || rm_call_waits(call)));
}

static bool is_daemon_gone(int error)
{
	return error == REDMUTEX_ECLOSED || error == REDMUTEX_ESHUTTING_DOWN;
}

static int note_interrupt(struct redmutex *rm)
{
	return rm_error_note(rm, REDMUTEX_ECANCELLED, "the wait was interrupted");
}

int rm_await(struct redmutex *rm, struct rm_call *call, struct rm_wait *wait, int64_t until_us)
{
	const int64_t began_us = redmutex_now_us();
	const bool waits_for_mutex = rm_call_waits(call);
	bool hurried = false;

	call->ask.wait = wait;
	if (!rm_may_read(rm))
		rm_flush(rm);
	while (!wait->done) {
		int64_t due_us;

		if (is_interrupted(rm, call)) {
			rm_call_abandon(rm, call);
			return note_interrupt(rm);
		}
		/* The program is about to end: shorten the wait. If the daemon hangs, it carries
		 * out the request when it continues. */
		if (rm->interrupted && !hurried) {
			until_us =
				min_i64(until_us, rm_time_after(rm->silent ? 0 : LAST_ANSWER_MS));
			hurried = true;
		}
		due_us = call->unsent ? until_us : min_i64(call->due_us, until_us);
		if (redmutex_now_us() >= due_us) {
			rm->silent = true;
			rm_call_abandon(rm, call);
			return rm_error_note(rm, REDMUTEX_ETIMEDOUT,
					     "no reply from the daemon for %lld ms",
					     (long long)(redmutex_now_us() - began_us) / 1000);
		}
		if (rm_may_read(rm)) {
			rm_reader_enter(rm);
			rm_loop_update(rm);
			rm_receive(rm, true, due_us);
			wait->gone = !rm_reader_leave(rm);
			/* If a callback has closed the connection, a grant is worth nothing. */
			if (wait->gone || (rm->closing && waits_for_mutex))
				return rm_error(rm, REDMUTEX_ECLOSED);
		} else if (rm->out_len > 0) {
			/* The reading thread may have gone to sleep before there was output, so it
			 * does not notice when the socket has room. */
			rm_sleep(rm, POLLOUT, rm_time_after(ROOM_MS));
			rm_flush(rm);
		} else {
			sleep_wait(rm, wait, due_us);
		}
	}
	/* At a shutdown, the daemon may end before this thread has seen the interrupt. */
	if (rm->interrupted && waits_for_mutex && is_daemon_gone(wait->result.error))
		return note_interrupt(rm);
	return wait->result.error < 0 ? rm_error_note(rm, wait->result.error, "%s", wait->text) : 0;
}

/*
 * The release of a lost lock awaits no reply. If its daemon has gone, the next one keeps that lock
 * until this connection reads, and closes its proof. Keeps the text of the last error.
 * Return: as rm_read().
 */
static bool notice_disconnection(struct redmutex *rm)
{
	char text[RM_TEXT_SIZE];

	snprintf(text, sizeof(text), "%s", redmutex_error_text(rm));
	if (!rm_read(rm))
		return false;
	rm_error_note(rm, 0, "%s", text);
	return true;
}

int rm_submit(struct redmutex *rm, const struct rm_ask *ask, uint64_t *id)
{
	struct rm_call *call;
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	error = rm_start(rm, ask, &call);
	if (error == REDMUTEX_EUNLOCK_FAIL && ask->wait != NULL && rm->out_broken)
		ask->wait->gone = !notice_disconnection(rm);
	if (error == 0 && id != NULL)
		*id = call->id;
	if (error == 0 && ask->wait != NULL)
		error = rm_await(rm, call, ask->wait, INT64_MAX);
	if (ask->wait == NULL || !ask->wait->gone)
		rm_leave(rm);
	return error < 0 ? rm_error_about(ask->name, error) : 0;
}
