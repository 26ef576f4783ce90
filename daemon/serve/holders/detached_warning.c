/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/holders/detached_warning.h"

#include "proto/error_texts.h"
#include "serve/scheduler.h"
#include "serve/session_output.h"
#include "util/alloc.h"
#include "util/log.h"

enum { WARN_AFTER_S = 10 };

static void send_warning(evutil_socket_t fd, short what, void *arg)
{
	struct call *call = arg;
	struct session *session = call->session;
	char who[PEER_TEXT_SIZE];

	(void)fd;
	(void)what;
	server_tick(session->server);
	if (!call->open || call->request.state != REQUEST_WAITING || session->state != SESSION_LIVE)
		return;
	log_info("%s: %s: %s", mutex_name(call->mutex), peer_text(&session->peer, who),
		 call->warning);
	session_warn(session, call->mutex, call->warning);
}

void detached_warning_start(struct call *call, const struct lock *job)
{
	const struct timeval delay = {.tv_sec = WARN_AFTER_S};

	call->warning = xasprintf(
		"waiting for the job that started this process (%s, pid %d)" PROTO_TEXT_HINT
		"if that job needs this process to finish, use the option 'nested'",
		job->note ? job->note : "redmutex run", (int)job->credentials.pid);
	call->warning_timer = evtimer_new(call->session->server->base, send_warning, call);
	if (call->warning_timer)
		evtimer_add(call->warning_timer, &delay);
}
