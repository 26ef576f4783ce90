/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/unconfirmed.h"

#include <stdlib.h>
#include <string.h>

#include "core/release_again.h"
#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "proto/basics.h"
#include "util/alloc.h"

static void note(void *arg, const struct mutex *mutex, const char *value, int64_t until_us)
{
	struct session_goodbye *goodbye = arg;
	struct unconfirmed_value *entry;

	HASH_FIND_STR(goodbye->unconfirmed, value, entry);
	if (!entry) {
		entry = xcalloc(1, sizeof(*entry) + strlen(view_name(mutex)) + 1);
		strcpy(entry->value, value);
		strcpy(entry->name, view_name(mutex));
		HASH_ADD_STR(goodbye->unconfirmed, value, entry);
	}
	entry->until_us = max_i64(entry->until_us, until_us);
}

void unconfirmed_track_mutex(struct session *session, const struct mutex *mutex)
{
	if (session->server->env.is_for_url)
		goodbye_list_unconfirmed(mutex, note, &session->goodbye);
}

void unconfirmed_track_answer(const struct call *call)
{
	if (!call_may_leave_unconfirmed(call))
		return;
	/* Even after a successful release, a lost ACQUIRE may store the value again. */
	if (call->request.outcome != OUTCOME_OK ||
	    (call->verb == VERB_RELEASE &&
	     goodbye_is_unconfirmed(call->mutex, call->request.token)))
		unconfirmed_track_mutex(call->session, call->mutex);
}

void unconfirmed_track_lock(struct session *session, const struct lock *lock)
{
	if (session->server->env.is_for_url)
		note(&session->goodbye, lock->mutex, view_lock_claim(lock)->value,
		     goodbye_stays_until_us(lock));
}

void unconfirmed_repeat_releases(struct session *session)
{
	release_again_confirm(session->server->table, note, &session->goodbye);
}

static bool applies(struct server *server, const struct unconfirmed_value *entry)
{
	const struct mutex *mutex = table_peek(server->table, entry->name, strlen(entry->name));

	return mutex && server_now_us(server) < entry->until_us &&
	       goodbye_is_unconfirmed(mutex, entry->value);
}

static void forget(struct session *session, struct unconfirmed_value *entry)
{
	HASH_DELETE(hh, session->goodbye.unconfirmed, entry);
	free(entry);
}

const struct unconfirmed_value *unconfirmed_first(struct session *session)
{
	struct unconfirmed_value *entry, *next;

	HASH_ITER (hh, session->goodbye.unconfirmed, entry, next) {
		if (applies(session->server, entry))
			return entry;
		forget(session, entry);
	}
	return NULL;
}

unsigned unconfirmed_sweep(struct session *session)
{
	struct unconfirmed_value *entry, *next;

	HASH_ITER (hh, session->goodbye.unconfirmed, entry, next) {
		if (!applies(session->server, entry))
			forget(session, entry);
	}
	session->goodbye.n_swept = HASH_COUNT(session->goodbye.unconfirmed);
	return session->goodbye.n_swept;
}

void unconfirmed_limit(struct session *session)
{
	if (HASH_COUNT(session->goodbye.unconfirmed) > 2 * session->goodbye.n_swept)
		unconfirmed_sweep(session);
}

void unconfirmed_clear(struct session *session)
{
	struct unconfirmed_value *entry, *next;

	HASH_ITER (hh, session->goodbye.unconfirmed, entry, next)
		forget(session, entry);
}
