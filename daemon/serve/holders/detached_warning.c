/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/holders/detached_warning.h"

#include <stdlib.h>

#include "core/state/view.h"
#include "proto/error_texts.h"
#include "serve/scheduler.h"
#include "serve/session_output.h"
#include "util/alloc.h"
#include "util/log.h"

constexpr int WARN_AFTER_S = 10;

static void warn_waiter(struct session *waiter, const struct lock *job)
{
	char who[PEER_TEXT_SIZE];
	char *text = xasprintf(
		"waiting for the job that started this process (%s, pid %d)" PROTO_TEXT_HINT
		"if that job needs this process to finish, use the option 'nested'",
		job->note ? job->note : "redmutex run", (int)job->credentials.pid);

	log_info("%s: %s: %s", view_name(job->mutex), peer_text(&waiter->peer, who), text);
	session_warn(waiter, job->mutex, text);
	free(text);
}

static void warn_guard(const struct session *waiter, const struct lock *job)
{
	struct session *guard = container_of(job->acquirer, struct session, holder);
	char *text;

	if (guard->state != SESSION_LIVE || guard->job.is_warned)
		return;
	guard->job.is_warned = true;
	text = xasprintf(
		"a detached process of this job (pid %d) is waiting for the lock" PROTO_TEXT_HINT
		"if the job needs that process to finish, have it use the option 'nested'",
		(int)waiter->peer.pid);
	session_warn(guard, job->mutex, text);
	free(text);
}

static void on_due(evutil_socket_t, short, void *arg)
{
	struct call *call = arg;
	struct session *session = call->session;
	const struct lock *job;

	server_tick(session->server);
	if (!call->open || call->request.state != REQUEST_WAITING || session->state != SESSION_LIVE)
		return;
	job = view_find_any_lock(call->mutex, call->job_token);
	if (!job)
		return;
	warn_waiter(session, job);
	if (job->acquirer)
		warn_guard(session, job);
}

void detached_warning_start(struct call *call, const struct lock *job)
{
	const struct timeval delay = {.tv_sec = WARN_AFTER_S};

	call->job_token = xstrdup(job->token);
	call->warning_timer = evtimer_new(call->session->server->base, on_due, call);
	if (call->warning_timer)
		evtimer_add(call->warning_timer, &delay);
}
