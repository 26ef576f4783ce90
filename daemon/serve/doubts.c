/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/doubts.h"

#include <stdlib.h>
#include <string.h>

#include "core/goodbye.h"
#include "util/alloc.h"

static void note(void *arg, const struct mutex *mutex, const char *value, int64_t until_us)
{
	struct session_goodbye *goodbye = arg;
	struct doubt *doubt;

	HASH_FIND_STR(goodbye->doubts, value, doubt);
	if (!doubt) {
		doubt = xcalloc(1, sizeof(*doubt) + strlen(mutex_name(mutex)) + 1);
		strcpy(doubt->value, value);
		strcpy(doubt->name, mutex_name(mutex));
		HASH_ADD_STR(goodbye->doubts, value, doubt);
	}
	doubt->until_us = max_us(doubt->until_us, until_us);
}

void doubts_note_strays(struct session *session, const struct mutex *mutex)
{
	if (session->server->env.is_for_url)
		mutex_list_strays(mutex, note, &session->goodbye);
}

void doubts_note_answer(const struct call *call)
{
	if (!call_may_leave_stray(call))
		return;
	/* Even after a successful release, a lost ACQUIRE may store the value again. */
	if (call->request.outcome != OUTCOME_OK ||
	    (call->verb == VERB_RELEASE && mutex_doubts_value(call->mutex, call->request.token)))
		doubts_note_strays(call->session, call->mutex);
}

void doubts_note_lock(struct session *session, const struct lock *lock)
{
	if (session->server->env.is_for_url)
		note(&session->goodbye, lock->mutex, lock_claim(lock)->value,
		     lock_stays_until_us(lock));
}

static bool applies(struct server *server, const struct doubt *doubt)
{
	const struct mutex *mutex = table_peek(server->table, doubt->name, strlen(doubt->name));

	return mutex && server_now_us(server) < doubt->until_us &&
	       mutex_doubts_value(mutex, doubt->value);
}

static void forget(struct session *session, struct doubt *doubt)
{
	HASH_DELETE(hh, session->goodbye.doubts, doubt);
	free(doubt);
}

const struct doubt *doubts_first(struct session *session)
{
	struct doubt *doubt, *next;

	HASH_ITER (hh, session->goodbye.doubts, doubt, next) {
		if (applies(session->server, doubt))
			return doubt;
		forget(session, doubt);
	}
	return NULL;
}

unsigned doubts_sweep(struct session *session)
{
	struct doubt *doubt, *next;

	HASH_ITER (hh, session->goodbye.doubts, doubt, next) {
		if (!applies(session->server, doubt))
			forget(session, doubt);
	}
	session->goodbye.n_swept = HASH_COUNT(session->goodbye.doubts);
	return session->goodbye.n_swept;
}

void doubts_limit(struct session *session)
{
	if (HASH_COUNT(session->goodbye.doubts) > 2 * session->goodbye.n_swept)
		doubts_sweep(session);
}

void doubts_clear(struct session *session)
{
	struct doubt *doubt, *next;

	HASH_ITER (hh, session->goodbye.doubts, doubt, next)
		forget(session, doubt);
}
