/* SPDX-License-Identifier: MIT */
/*
 * A service with an event loop, here that of libevent. All sessions use one connection, and each
 * works in steps under its own lock. It may start before redmutexd. Restarts of redmutexd need no
 * code: requests wait until the daemon is back.
 *
 *	event_service SESSIONS
 */
#include <event2/event.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/redmutex.h"

struct session {
	char name[REDMUTEX_NAME_SIZE];
	char lock[REDMUTEX_LOCK_SIZE];
	int steps_left;
	struct event *step; /* a real service would wait for its database or its client here */
};

static redmutex_t *rm;

static void on_acquired(redmutex_t *connection, const struct redmutex_result *result, void *arg);

static void begin(struct session *session)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;

	options.wait_ms = REDMUTEX_FOREVER;
	options.renew = REDMUTEX_RENEW_YES;
	options.data = session;
	if (redmutex_acquire_async(rm, session->name, &options, on_acquired, session, NULL) < 0)
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
}

static void on_acquired(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	struct session *session = arg;

	if (result->error < 0) {
		if (result->error != REDMUTEX_ECLOSED) /* the service ends */
			fprintf(stderr, "%s: %s\n", result->name, result->text);
		return;
	}
	strcpy(session->lock, result->lock->lock);
	session->steps_left = 3;
	event_active(session->step, EV_TIMEOUT, 0);
}

static void on_step(evutil_socket_t, short, void *arg)
{
	struct session *session = arg;

	printf("%s: %d steps remaining\n", session->name, --session->steps_left);
	if (session->steps_left > 0) {
		event_active(session->step, EV_TIMEOUT, 0);
		return;
	}
	redmutex_release_nowait(rm, session->name, session->lock);
	begin(session);
}

/* Called for each lost lock, in time even if the daemon hangs. event->data is its session. */
static void on_lost(redmutex_t *, const struct redmutex_event *event, void *)
{
	struct session *session = event->data;

	fprintf(stderr, "%s: lock lost with %d steps remaining: %s\n", session->name,
		session->steps_left, event->reason);
	event_del(session->step); /* another client may have the lock: no further step */
	begin(session);
}

static void on_ready(evutil_socket_t, short, void *)
{
	redmutex_dispatch(rm); /* calls on_acquired() and on_lost() */
}

static void on_sigterm(evutil_socket_t, short, void *base)
{
	event_base_loopbreak(base);
}

int main(int argc, char **argv)
{
	struct event_base *base = event_base_new();
	int n = argc == 2 ? atoi(argv[1]) : 0;
	struct session *sessions = calloc((size_t)n + 1, sizeof(*sessions));
	struct event *ready, *sigterm;

	if (base == NULL || sessions == NULL || redmutex_connect_nowait(&rm, NULL, NULL) < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	redmutex_on_lost(rm, on_lost, NULL);
	/* The descriptor stays the same when the daemon is restarted. */
	ready = event_new(base, redmutex_fd(rm), EV_READ | EV_PERSIST, on_ready, NULL);
	event_add(ready, NULL);
	sigterm = evsignal_new(base, SIGTERM, on_sigterm, base);
	event_add(sigterm, NULL);
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (int i = 0; i < n; i++) {
		snprintf(sessions[i].name, sizeof(sessions[i].name), "session-%d", i);
		sessions[i].step = event_new(base, -1, 0, on_step, &sessions[i]);
		begin(&sessions[i]);
	}
	event_base_dispatch(base);

	redmutex_close(rm); /* releases all locks */
	for (int i = 0; i < n; i++)
		event_free(sessions[i].step);
	event_free(ready);
	event_free(sigterm);
	event_base_free(base);
	free(sessions);
	return EXIT_SUCCESS;
}
