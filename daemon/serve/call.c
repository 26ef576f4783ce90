/* SPDX-License-Identifier: MIT */
/* Calls, and a pool of free ones for the next requests. */
#include "config.h"

#include "serve/call.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "serve/holders/owner.h"
#include "serve/scheduler.h"
#include "util/alloc.h"

static struct tag_list *tag_bucket(struct session *session, struct span tag)
{
	return &session->server->tags[(keyed_hash(tag.at, tag.len) + ((uintptr_t)session >> 6)) %
				      SERVER_TAG_BUCKETS];
}

struct call *call_find(struct session *session, struct span tag)
{
	struct call *call;

	LIST_FOREACH (call, tag_bucket(session, tag), tag_entry) {
		if (call->session == session && call->tag_len == tag.len &&
		    !memcmp(call->tag, tag.at, tag.len))
			return call;
	}
	return NULL;
}

struct call *call_new(struct session *session, const struct request *request)
{
	struct server *server = session->server;
	struct call *call = spares_get(&server->spare_calls, sizeof(*call));
	struct tag_list *bucket;

	call->session = session;
	call->verb = request->verb;
	call->waits = request_waits(request);
	call->request.done = server->answer;
	call->request.credentials = session_credentials(session);
	TAILQ_INSERT_TAIL(&session->calls, call, entry);
	session->n_calls++;
	session->n_waits += call->waits;
	server->report.may_have_waiters |= call->waits;
	account_charge(session->account, call->waits ? ACCOUNT_WAITERS : ACCOUNT_CALLS, 1);

	call->open = true;
	if (request->verb != VERB_QUIT)
		session->n_open++;
	if (request->tag.len > 0) {
		call->tag_len = (uint8_t)request->tag.len;
		memcpy(call->tag, request->tag.at, request->tag.len);
		/* Compute the hash once: LIST_INSERT_HEAD() evaluates `bucket` three times. */
		bucket = tag_bucket(session, request->tag);
		LIST_INSERT_HEAD(bucket, call, tag_entry);
	} else if (request->verb != VERB_QUIT) {
		session->barrier = call;
	}
	return call;
}

struct call *call_new_silent(struct session *session)
{
	struct request request = {.verb = VERB_RELEASE};
	struct call *barrier = session->barrier, *call = call_new(session, &request);

	session->barrier = barrier;
	call->open = false;
	session->n_open--;
	return call;
}

/* Has the session input, a QUIT or a LIST left to handle? An open call may have delayed these. */
static bool has_work(const struct session *session)
{
	return session->in.len > 0 || session->readable || session->eof || session->quit ||
	       !TAILQ_EMPTY(&session->listings);
}

void call_answered(struct call *call)
{
	struct session *session = call->session;

	assert(call->open);
	call->open = false;
	if (call->verb != VERB_QUIT)
		session->n_open--;
	if (call->tag_len > 0)
		LIST_REMOVE(call, tag_entry);
	if (session->barrier == call)
		session->barrier = NULL;
	if (!session->barrier && has_work(session))
		scheduler_add(session->server, session);
}

void call_free(struct call *call)
{
	struct session *session = call->session;
	struct server *server = session->server;

	assert(!call->open);
	if (call->owner)
		owner_remove_call(call->owner, call);
	if (call->warning_timer)
		event_free(call->warning_timer);
	free(call->job_token);
	free(call->note);
	free(call->announce);
	free(call->released);
	free(call->command);
	free(call->dir);
	TAILQ_REMOVE(&session->calls, call, entry);
	session->n_calls--;
	session->n_waits -= call->waits;
	account_credit(session->account, call->waits ? ACCOUNT_WAITERS : ACCOUNT_CALLS, 1);
	scheduler_relieve(server, session->account);
	if (session->quit)
		scheduler_add(server, session);
	spares_put(&server->spare_calls, call, sizeof(*call), SERVER_SPARE_CALLS);
}
