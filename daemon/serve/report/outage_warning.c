/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/outage_warning.h"

#include <stdio.h>

#include "common/input.h"
#include "core/state/view.h"
#include "serve/session_output.h"
#include "serve/state.h"

constexpr int64_t CHECK_US = 5 * SECOND_US;
constexpr int64_t FIRST_WARNING_US = 30 * SECOND_US;

/* Return: a mutex for which the session waits in vain, or NULL if there is none. */
static const struct mutex *find_failing_mutex(const struct session *session)
{
	const struct call *call;

	if (session->n_waits == 0 || session->state != SESSION_LIVE)
		return NULL;
	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call->request.state == REQUEST_WAITING && view_wait_failure(call->mutex))
			return call->mutex;
	}
	return NULL;
}

static void warn(struct session *session, const struct mutex *mutex, int64_t lasted_us)
{
	char text[REQUEST_TEXT_SIZE + 64];

	snprintf(text, sizeof(text), "still waiting after %s of errors: %s",
		 duration_format(lasted_us / SECOND_US * 1000).s, view_wait_failure(mutex));
	session_warn(session, mutex, text);
}

static void check_session(struct session *session, int64_t now_us)
{
	struct session_outage *outage = &session->outage;
	const struct mutex *mutex = find_failing_mutex(session);

	if (!mutex) {
		outage->since_us = 0;
	} else if (outage->since_us == 0) {
		outage->since_us = now_us;
		outage->warn_after_us = FIRST_WARNING_US;
	} else if (now_us - outage->since_us >= outage->warn_after_us) {
		warn(session, mutex, now_us - outage->since_us);
		outage->warn_after_us *= 2;
	}
}

void outage_warnings_send(struct server *server, int64_t now_us)
{
	struct session *session;

	if (now_us < outage_warnings_due_us(server))
		return;
	server->report.waiters_checked_us = now_us;
	server->report.may_have_waiters = false;
	TAILQ_FOREACH (session, &server->sessions, entry) {
		check_session(session, now_us);
		server->report.may_have_waiters |= session->n_waits > 0;
	}
}

int64_t outage_warnings_due_us(const struct server *server)
{
	if (!server->report.may_have_waiters || server->is_quiescing)
		return CLOCK_NEVER;
	return server->report.waiters_checked_us + CHECK_US;
}
