/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/admission.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/data/sections.h"
#include "core/slot/cleanup.h"
#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "proto/error_texts.h"
#include "proto/name.h"
#include "serve/call.h"
#include "serve/server_sections.h"
#include "serve/session_end.h"
#include "serve/session_output.h"

static const char not_named[] =
	"permission denied: you are not in this lock's allow_users or allow_groups; hint: if this "
	"session started before you joined the group, log in again";

bool verb_refuse(struct session *session, const struct request *request, enum proto_error error,
		 const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	session_error(session, request->tag, error, text);
	return false;
}

/* The reason why no mutex can have this name; NULL: no section covers it. */
static const char *why_excluded(const struct table *table, struct span name)
{
	const struct section *family = table_covers(table, name.at, name.len);
	char text[PROTO_NAME_MAX + 1];

	if (!family)
		return NULL;
	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.at);
	if (section_splits_keys(family, text))
		return "in a Redis Cluster, '}' may only end a hash tag, as in "
		       "'job{42}'" PROTO_TEXT_HINT PROTO_TEXT_OTHER_NAME;
	return "this name collides with the key or an auxiliary key of another lock" PROTO_TEXT_HINT
		PROTO_TEXT_OTHER_NAME;
}

/*
 * A holder whose user has lost access may still release its lock. Otherwise the daemon would renew
 * that lock for as long as the program runs, and the users who do have access would never get it.
 */
static bool releases_own_lock(const struct session *session, const struct request *request,
			      const struct mutex *mutex)
{
	const struct lock *lock =
		mutex && request->verb == VERB_RELEASE ? verb_named_lock(mutex, request) : NULL;

	return lock && lock->credentials.uid == session->peer.uid;
}

struct mutex *verb_mutex(struct session *session, const struct request *request)
{
	struct table *table = session->server->table;
	struct section *family = NULL;
	const struct section *section;
	struct mutex *mutex;

	mutex = table_peek(table, request->name.at, request->name.len);
	if (!mutex)
		family = table_section(table, request->name.at, request->name.len);
	section = mutex ? view_section(mutex) : family;
	if (!section) {
		session_error(session, request->tag, PROTO_E_UNKNOWN_MUTEX,
			      why_excluded(table, request->name));
		return NULL;
	}
	if (!server_allows(section, session) && !releases_own_lock(session, request, mutex)) {
		verb_refuse(session, request, PROTO_E_DENIED, not_named);
		return NULL;
	}
	return mutex ? mutex : table_add_member(table, family, request->name.at, request->name.len);
}

bool verb_is_refused(struct session *session, const struct request *request, enum account_kind kind)
{
	char why[REQUEST_TEXT_SIZE];

	if (!account_refuses(session->account, kind, why, sizeof(why)))
		return false;
	verb_refuse(session, request, PROTO_E_LIMIT, "%s", why);
	return true;
}

/* True for an ACQUIRE that takes over a kept place, which is charged to its user already. */
static bool returns_to_place(const struct session *session, const struct request *request,
			     const struct mutex *mutex)
{
	return request->options.keep_ms &&
	       placeholder_find(mutex, session->peer.uid, request->options.ticket);
}

const struct lock *verb_named_lock(const struct mutex *mutex, const struct request *request)
{
	char token[TOKEN_SIZE] = "";

	if (request->token.len != TOKEN_LEN)
		return NULL;
	memcpy(token, request->token.at, TOKEN_LEN);
	return view_find_lock(mutex, token);
}

/*
 * A holder can release or extend its lock however many other requests are pending. Releases need no
 * limit of their own, since a token is valid for only one.
 */
static bool has_room_for_call(const struct session *session, const struct request *request,
			      const struct mutex *mutex)
{
	const unsigned max = session->server->conf->max_pending_per_client;

	if (session->n_calls < max)
		return true;
	if (!mutex || !verb_named_lock(mutex, request))
		return false;
	return request->verb == VERB_RELEASE || session->n_calls - max < session->holder.n_acquired;
}

struct call *verb_call(struct session *session, const struct request *request, struct mutex *mutex)
{
	struct call *call;

	if (!has_room_for_call(session, request, mutex)) {
		verb_refuse(
			session, request, PROTO_E_LIMIT,
			"max_pending_per_client: too many pending requests on this connection (%u)",
			session->server->conf->max_pending_per_client);
		return NULL;
	}
	if (request_waits(request) && !returns_to_place(session, request, mutex) &&
	    verb_is_refused(session, request, ACCOUNT_WAITERS))
		return NULL;
	call = call_new(session, request);
	call->mutex = mutex;
	return call;
}

struct call *verb_mutex_call(struct session *session, const struct request *request)
{
	struct mutex *mutex = verb_mutex(session, request);

	return mutex ? verb_call(session, request, mutex) : NULL;
}

static bool would_add_cooldown(const struct request *request, const struct mutex *mutex)
{
	/* A duplicate gets already_done. Behind a hold, one cooldown only follows another. */
	if (request->options.once_ms)
		return !view_is_cooling_down(mutex) && !cleanup_has_cooldown(mutex);
	if (request->options.shared)
		return false;
	if (request_has(request, OPTION_HOLD))
		return request->options.hold_ms > 0;
	return view_section(mutex)->settings.hold_ms > 0;
}

/* Checks the user's limit for cooldowns. Return: false when the request was refused. */
static bool check_cooldowns(struct session *session, const struct request *request,
			    const struct mutex *mutex)
{
	char why[REQUEST_TEXT_SIZE];

	if (!would_add_cooldown(request, mutex))
		return true;
	if (!cooldowns_refuse(&session->server->accounts.cooldowns, session->peer.uid,
			      view_store(mutex)->in_process, why, sizeof(why)))
		return true;
	return verb_refuse(session, request, PROTO_E_LIMIT, "%s", why);
}

bool verb_may_have_another_lock(struct session *session, const struct request *request,
				const struct mutex *mutex)
{
	const unsigned max = session->server->conf->max_locks_per_client;
	const struct holder *holder = &session->holder;

	if (holder->n_acquired + holder->backlog.n + holder->n_asking >= max)
		return verb_refuse(
			session, request, PROTO_E_LIMIT,
			"max_locks_per_client: too many locks on this connection (limit %u)", max);
	if (returns_to_place(session, request, mutex))
		return true;
	if (!check_cooldowns(session, request, mutex))
		return false;
	/* Clients of a user daemon bind all their locks to processes, so that these are limited
	 * like the locks of connections: by client, and by max_locks_per_user in total. */
	return !verb_is_refused(session, request, ACCOUNT_LOCKS) &&
	       (request->owner == REQUEST_OWNER_CONNECTION ||
		(session->server->env.is_single_user && request->owner != REQUEST_OWNER_NONE) ||
		!verb_is_refused(session, request, ACCOUNT_LASTING_LOCKS));
}

bool verb_may_keep_place(struct session *session, const struct request *request,
			 const struct mutex *mutex)
{
	const gid_t *groups;
	size_t n_groups;

	if (!request->options.keep_ms)
		return true;
	if (!returns_to_place(session, request, mutex) &&
	    verb_is_refused(session, request, ACCOUNT_LASTING_LOCKS))
		return false;
	groups = peer_groups(&session->peer, session->fd, &n_groups);
	account_set_groups(session->account, groups, n_groups);
	return true;
}

void verb_check_access(struct session *session)
{
	struct call *call, *next;

	for (call = TAILQ_FIRST(&session->calls); call; call = next) {
		const struct mutex *mutex;
		const char *name;

		next = TAILQ_NEXT(call, entry);
		if (!call->open || !verb_may_wait(call->verb))
			continue;
		/* table_peek() applies the reload to the mutex, so its section is the new one. */
		name = view_name(call->mutex);
		mutex = table_peek(session->server->table, name, strlen(name));
		if (server_allows(view_section(mutex), session))
			continue;
		call->request.options.keep_ms = 0; /* a denied waiter leaves no kept place */
		call_refuse(call, PROTO_E_DENIED, not_named);
	}
}
