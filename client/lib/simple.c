/* SPDX-License-Identifier: MIT */
/* One lock on a connection of its own, with the defaults of `redmutex run`. */
#include "config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/check.h"
#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/lease.h"
#include "client/lib/login.h"
#include "client/lib/request.h"
#include "client/lib/resume.h"
#include "client/lib/synchronize.h"
#include "client/lib/system.h"
#include "client/lib/warning.h"

constexpr int RESTART_WAIT_MS = 15000; /* how long a call waits for its daemon to come back */

struct redmutex_simple {
	struct redmutex *rm; /* owned */
	struct redmutex_lock lock;
	char name[];
};

/*
 * The last lock of which this thread was told that Redis has lost it. The daemon may keep it until
 * it is released, so a thread that asks for it again would wait for itself.
 */
static thread_local struct {
	pid_t pid; /* a forked child must wait for its parent, which may still be working */
	char name[PROTO_NAME_MAX + 1];
	char token[sizeof(((struct redmutex_lock *)NULL)->lock)];
} last_lost;

static void note_loss(struct redmutex_simple *simple)
{
	const struct rm_lease *loss;

	if (rm_enter(simple->rm) < 0)
		return;
	loss = rm_lease_find_lost(simple->rm, simple->lock.lock);
	if (loss != NULL && strcmp(loss->reason, "replaced") == 0) {
		last_lost.pid = simple->rm->pid;
		strcpy(last_lost.name, simple->name);
		strcpy(last_lost.token, simple->lock.lock);
	}
	rm_leave(simple->rm);
}

/* Keeps errno and the text of the last error, which a failed goodbye would replace. */
static void simple_free(struct redmutex_simple *simple)
{
	const int saved = errno;
	char text[RM_TEXT_SIZE];

	snprintf(text, sizeof(text), "%s", redmutex_error_text(NULL));
	redmutex_close(simple->rm);
	free(simple);
	if (strcmp(text, redmutex_error_text(NULL)) != 0)
		rm_error_note(NULL, 0, "%s", text);
	errno = saved;
}

/* Waits for the first login of a URL daemon for as long as for the lock. */
static int simple_connect(struct redmutex_simple *simple, int64_t wait_ms)
{
	const struct redmutex_connect_options options = {
		.size = sizeof(options),
		.restart_wait_ms = RESTART_WAIT_MS,
		.login_wait_ms = wait_ms,
	};
	const int error = rm_connect_private(&simple->rm, NULL, &options, rm_warning_print);

	if (error < 0)
		return error;
	/* The user daemon may exit at any time, so its stop must not end a wait either. */
	if (simple->rm->own_daemon) {
		simple->rm->reconnect_ms = RESTART_WAIT_MS;
		rm_resume_init(simple->rm, 0);
	}
	redmutex_warnings(simple->rm, rm_warning_print, NULL);
	return 0;
}

static int simple_acquire(struct redmutex_simple *simple, int64_t wait_ms)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int error;

	options.renew = REDMUTEX_RENEW_YES;
	if (wait_ms > 0)
		options.deadline_us = rm_time_after(wait_ms); /* the login counts too */
	else
		options.wait_ms = wait_ms;
	error = simple_connect(simple, wait_ms);
	if (error < 0)
		return error;
	if (last_lost.pid == simple->rm->pid && strcmp(last_lost.name, simple->name) == 0) {
		redmutex_release_nowait(simple->rm, simple->name, last_lost.token);
		last_lost.pid = 0;
	}
	return rm_acquire_for_work(simple->rm, simple->name, &options, &simple->lock);
}

int redmutex_simple_lock(redmutex_simple_t **lock, const char *name, int64_t wait_ms)
{
	struct redmutex_simple *simple;
	int error;

	if (lock == NULL)
		return rm_invalid(NULL, "the lock pointer must not be NULL");
	*lock = NULL;
	if (name == NULL)
		return rm_invalid(NULL, "the name must not be NULL");
	if (wait_ms < REDMUTEX_FOREVER || wait_ms > PROTO_TTL_MAX_MS)
		return rm_invalid(NULL, "wait_ms must be from 0 to 10 years, or REDMUTEX_FOREVER");
	simple = calloc(1, sizeof(*simple) + strlen(name) + 1);
	if (simple == NULL)
		return rm_error(NULL, REDMUTEX_ENOMEM);
	simple->lock.size = sizeof(simple->lock);
	strcpy(simple->name, name);
	error = simple_acquire(simple, wait_ms);
	if (error < 0)
		simple_free(simple);
	else
		*lock = simple;
	return error;
}

int redmutex_simple_check(redmutex_simple_t *lock)
{
	int error;

	if (lock == NULL)
		return rm_error(NULL, REDMUTEX_EUNLOCK_FAIL);
	error = redmutex_check(lock->rm, lock->lock.lock, NULL);
	if (error < 0)
		note_loss(lock);
	return error;
}

int64_t redmutex_simple_fence(const redmutex_simple_t *lock)
{
	return lock != NULL ? lock->lock.fence : 0;
}

int64_t redmutex_simple_slot(const redmutex_simple_t *lock)
{
	return lock != NULL ? lock->lock.slot : 0;
}

int64_t redmutex_simple_left_ms(redmutex_simple_t *lock)
{
	int64_t left_ms = 0;

	if (lock == NULL)
		rm_error(NULL, REDMUTEX_EUNLOCK_FAIL);
	else if (rm_check_before_long_step(lock->rm, lock->lock.lock, &left_ms) < 0)
		note_loss(lock);
	return left_ms;
}

/* The daemon may keep a lost lock, and a forked child may keep the connection open. */
static void release_lost(struct redmutex_simple *simple)
{
	if (rm_enter(simple->rm) < 0)
		return;
	rm_release_if_kept(simple->rm, simple->lock.lock);
	if (strcmp(last_lost.token, simple->lock.lock) == 0)
		last_lost.pid = 0;
	rm_leave(simple->rm);
}

int redmutex_simple_unlock(redmutex_simple_t **lock)
{
	struct redmutex_simple *simple = lock != NULL ? *lock : NULL;
	const int saved = errno;
	int error;

	if (simple == NULL)
		return 0;
	*lock = NULL;
	error = rm_check_after_work(simple->rm, simple->lock.lock);
	if (error == 0)
		error = rm_release_after_work(simple->rm, simple->name, simple->lock.lock, false);
	else
		release_lost(simple);
	simple_free(simple);
	errno = saved;
	return error;
}
