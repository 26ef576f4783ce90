/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/too_old.h"

#include <string.h>

#include "client/lib/connection.h"
#include "client/lib/decode.h"
#include "client/lib/encode.h"
#include "client/lib/output.h"
#include "client/lib/request.h"
#include "common/old_daemon.h"
#include "proto/number.h"

#define UNDO_TAG "undo"

static void send_undo(struct redmutex *rm, struct request request)
{
	request.tag = span_of(UNDO_TAG);
	if (rm_append(rm, &request) == 0)
		rm->too_old.n_replies_due++;
}

/* Calls back. */
static void end_when_undone(struct redmutex *rm)
{
	char text[sizeof(rm->too_old.text)]; /* a callback may reconnect */

	rm_flush(rm);
	if (rm->too_old.n_replies_due == 0)
		rm_lost(rm, REDMUTEX_EUNSUPPORTED, strcpy(text, rm->too_old.text));
}

void rm_too_old_check(struct redmutex *rm, const struct reply *hello)
{
	const struct rm_call *call;
	char version[32];

	rm_span_copy(reply_find(hello, MEMBER_VERSION), version, sizeof(version));
	if (!old_daemon_is_refused(version))
		return;
	old_daemon_explain(version, rm_reply_number(hello, MEMBER_PID, 0), rm->too_old.text,
			   sizeof(rm->too_old.text));
	TAILQ_FOREACH (call, &rm->sent, entry) {
		if (call->ask.verb != VERB_ACQUIRE)
			continue;
		rm->too_old.n_replies_due++;
		send_undo(rm, (struct request){.verb = VERB_CANCEL, .target = span_of(call->tag)});
	}
	end_when_undone(rm);
}

static const struct rm_call *find_acquire(struct redmutex *rm, struct span tag)
{
	const struct rm_call *call = NULL;
	int64_t id;

	if (number_parse(tag, 1, INT64_MAX, &id))
		call = rm_call_find(rm, (uint64_t)id);
	return call != NULL && call->ask.verb == VERB_ACQUIRE ? call : NULL;
}

void rm_too_old_continue(struct redmutex *rm, const struct reply *reply)
{
	const struct rm_call *acquire = find_acquire(rm, reply->tag);

	if (acquire == NULL && !span_equals(reply->tag, UNDO_TAG))
		return;
	if (acquire != NULL && reply->kind == REPLY_OK && reply->n_words > 0)
		send_undo(rm, (struct request){.verb = VERB_RELEASE,
					       .name = span_of(acquire->name),
					       .token = reply->words[0],
					       .given = OPTION_BIT(OPTION_REST),
					       .no_cooldown = true});
	rm->too_old.n_replies_due--;
	end_when_undone(rm);
}
