/* SPDX-License-Identifier: MIT */
/* Handles the lines from the daemon, and hands each reply to the call that waits for it. */
#include "config.h"

#include "client/lib/reply.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/connection.h"
#include "client/lib/decode.h"
#include "client/lib/encode.h"
#include "client/lib/lease.h"
#include "client/lib/output.h"
#include "client/lib/request.h"
#include "client/lib/resume.h"
#include "client/lib/structs.h"
#include "client/lib/too_old.h"
#include "proto/name.h"
#include "proto/number.h"

static bool is_resumable(const struct redmutex *rm, const struct reply *reply)
{
	return rm->resume.proof_fd >= 0 && span_equals(reply_find(reply, MEMBER_RESUME), "yes");
}

static bool read_grant(struct redmutex *rm, struct rm_call *call, const struct reply *reply,
		       struct redmutex_lock *lock)
{
	const struct rm_ask back = {
		.verb = VERB_RELEASE, .name = call->name, .token = lock->lock, .no_rest = true};

	if (reply->n_words < 1 || reply->words[0].len >= sizeof(lock->lock))
		return false;
	*lock = (struct redmutex_lock)REDMUTEX_LOCK_INIT;
	rm_span_copy(reply->words[0], lock->lock, sizeof(lock->lock));
	lock->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, 0);
	lock->fence = rm_reply_number(reply, MEMBER_FENCE, 0);
	lock->slot = rm_reply_number(reply, MEMBER_SLOT, 0);
	lock->depth = rm_reply_number(reply, MEMBER_DEPTH, 0);
	lock->slot_mask = rm_reply_slot_mask(reply);
	rm_lease_granted(rm, call, lock, is_resumable(rm, reply));
	/* The caller has given up, and does not know the token: release the lock here. */
	if (call->abandoned && rm_start(rm, &back, NULL) == 0)
		rm_flush(rm);
	return true;
}

static void read_release(struct redmutex *rm, const struct rm_call *call,
			 struct redmutex_result *result)
{
	/* The previous daemon has released the lock, but did not live to say so. If the lease had
	 * ended, the lock may just as well have been lost. */
	if (result->error == REDMUTEX_EUNLOCK_FAIL && call->was_delivered &&
	    rm_lease_has_lasted(rm, call->token))
		*result = (struct redmutex_result){.text = ""};
	rm_lease_released(rm, call->token, result->error);
}

static bool read_count(const struct reply *reply, struct redmutex_result *result)
{
	return reply->n_words > 0 && number_parse(reply->words[0], 0, INT64_MAX, &result->count);
}

static void read_drain(const struct reply *reply, struct redmutex_drain *given)
{
	const struct redmutex_drain drain = {
		.left_ms = rm_reply_ms(reply, MEMBER_DRAINED, 0),
		.locks = rm_reply_number(reply, MEMBER_LOCKS, 0),
		.pending = rm_reply_number(reply, MEMBER_PENDING, 0),
		.detached = rm_reply_number(reply, MEMBER_DETACHED, 0),
		.enclosing = rm_reply_number(reply, MEMBER_ENCLOSING, 0),
		.survives_restart = span_equals(reply_find(reply, MEMBER_RESUME), "yes"),
		.is_waiting = span_equals(reply_find(reply, MEMBER_PHASE), "waiting"),
	};

	rm_struct_out(given, &drain, sizeof(drain));
}

/* Fills in the result from a final reply. Return: false if the reply is malformed. */
static bool read_result(struct redmutex *rm, struct rm_call *call, const struct reply *reply,
			struct redmutex_result *result, struct redmutex_lock *lock,
			struct redmutex_info *info)
{
	if (call->ask.verb == VERB_RELEASE)
		read_release(rm, call, result);
	if (result->error < 0)
		return true;
	switch (call->ask.verb) {
	case VERB_ACQUIRE:
		result->lock = lock;
		return read_grant(rm, call, reply, lock);
	case VERB_LOG: /* where the next page begins; 0: this was the last one */
		result->count = rm_reply_number(reply, MEMBER_BEFORE, 0);
		if (call->ask.wait != NULL)
			call->ask.wait->dropped_ms = rm_reply_number(reply, MEMBER_DROPPED, 0);
		return true;
	case VERB_JOBS:
		result->count = span_equals(reply_find(reply, MEMBER_FULL), "yes");
		return true;
	case VERB_LIST:
		if (call->ask.wait != NULL)
			call->ask.wait->n_omitted = rm_reply_number(reply, MEMBER_OMITTED, 0);
		return read_count(reply, result);
	case VERB_EXISTS:
		result->exists = reply->n_words > 0 && span_equals(reply->words[0], "true");
		return reply->n_words > 0;
	case VERB_EXTEND:
		result->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, 0);
		rm_lease_extended(rm, call, result->ttl_ms);
		return true;
	case VERB_RESUME:
		rm_lease_resumed(rm, call->token, is_resumable(rm, reply));
		[[fallthrough]];
	case VERB_INFO:
	case VERB_DEQUEUE:
		rm_reply_info(reply, call->name, info);
		result->info = info;
		return true;
	case VERB_QUEUE:
		rm_reply_info(reply, call->name, info);
		result->info = info;
		return read_count(reply, result);
	case VERB_DRAIN:
		if (call->ask.wait != NULL && call->ask.wait->drain != NULL)
			read_drain(reply, call->ask.wait->drain);
		return true;
	case VERB_STATS:
		return read_count(reply, result);
	default:
		return true;
	}
}

/* Handles an ITEM line of LIST, QUEUE or STATS. Calls back. */
static void item(struct redmutex *rm, const struct rm_call *call, const struct reply *reply)
{
	const struct rm_ask ask = call->ask; /* a callback may close the connection */
	char name[PROTO_REPLY_MAX], decoded[REDMUTEX_NAME_SIZE], value[256] = "";
	struct span word = reply->words[0];
	struct redmutex_info info;

	if (ask.verb == VERB_STATS || !name_decode(&word, decoded))
		word = reply->words[0];
	rm_span_copy(word, name, sizeof(name));
	if (reply->n_words > 1)
		rm_span_copy(reply->words[1], value, sizeof(value));
	rm_reply_info(reply, name, &info);
	pthread_mutex_unlock(&rm->mutex);
	if (ask.info_item != NULL)
		ask.info_item(rm, &info, ask.arg);
	if (ask.stat_item != NULL)
		ask.stat_item(rm, name, value, ask.arg);
	pthread_mutex_lock(&rm->mutex);
}

/* ---- lines ---- */

/* Handles ERR shutting_down. Return: true if the call now waits for the next daemon. */
static bool defer_to_next_daemon(struct redmutex *rm, struct rm_call *call)
{
	if (call->ask.verb != VERB_RESUME)
		rm_resume_expect_no_restart(rm);
	rm_leases_note_stop(rm);
	rm->ending = rm->reconnect_ms != 0;
	if (!rm_call_may_send_again(rm, call))
		return false;
	rm_sent_remove(rm, call);
	rm_call_defer(rm, call);
	return true;
}

/* Handles the OK or ERR that answers a call. Calls back. Return: as rm_line(). */
static int final_reply(struct redmutex *rm, struct rm_call *call, const struct reply *reply)
{
	char text[RM_TEXT_SIZE];
	struct redmutex_result result = {.error = -(int)reply->error, .text = text};
	struct redmutex_lock lock;
	struct redmutex_info info;

	rm_span_copy(reply->text, text, sizeof(text));
	if (result.error == REDMUTEX_ESHUTTING_DOWN && defer_to_next_daemon(rm, call))
		return 0;
	if (result.error == 0 && call->backlog_error != 0) {
		result.error = call->backlog_error;
		result.text = "the list is too long for a callback that makes blocking calls";
	}
	if (!read_result(rm, call, reply, &result, &lock, &info))
		return -1;
	rm_sent_remove(rm, call);
	rm_call_finish(rm, call, result);
	return 0;
}

/*
 * An error that answers no request ends the connection: the daemon has too many clients, speaks
 * another protocol, or has read a line that is too long. Calls back.
 */
static void connection_refused(struct redmutex *rm, const struct reply *reply)
{
	char text[RM_TEXT_SIZE];

	rm_span_copy(reply->text, text, sizeof(text));
	rm_lost(rm, -(int)reply->error, text);
}

/* The daemon is still scanning its stores, so the timeout of such a LIST begins anew. */
static int note_scanning(struct redmutex *rm)
{
	struct rm_call *call;

	TAILQ_FOREACH (call, &rm->sent, entry) {
		if (call->ask.verb == VERB_LIST && call->due_us != INT64_MAX)
			call->due_us = redmutex_now_us() + rm->timeout_ms * 1000;
	}
	return 0;
}

/* Calls back. */
static void report_item(struct redmutex *rm, const struct rm_call *call, const struct reply *reply)
{
	if (call->ask.reply_item != NULL)
		call->ask.reply_item(rm, reply, call->ask.arg);
	else
		item(rm, call, reply);
}

/* Return: 0 or an error. */
static int keep_item(struct rm_backlog *backlog, struct span line)
{
	struct rm_kept_line *kept;

	if (backlog->size + line.len > RM_BACKLOG_MAX)
		return REDMUTEX_ELIMIT;
	kept = malloc(sizeof(*kept) + line.len);
	if (kept == NULL)
		return REDMUTEX_ENOMEM;
	memcpy(kept->text, line.at, line.len);
	kept->len = line.len;
	backlog->size += line.len;
	TAILQ_INSERT_TAIL(&backlog->items, kept, entry);
	return 0;
}

/* The call leaves rm->sent, so that it succeeds even if the connection is lost from now on. */
static void keep_ok(struct redmutex *rm, struct rm_call *call, struct span line)
{
	rm_sent_remove(rm, call);
	memcpy(call->backlog->ok, line.at, line.len);
	call->backlog->ok_len = line.len;
}

/*
 * Reports an item. If the callback makes a blocking call, that call reads the following items.
 * They are kept until the callback has returned, since nested callbacks for a long list would
 * overflow the stack. Calls back. Return: as rm_line().
 */
static int report_items(struct redmutex *rm, struct rm_call *call, struct reply *reply)
{
	const int64_t began_us = redmutex_now_us();
	struct rm_backlog backlog;
	struct rm_kept_line *kept;

	backlog.call = call;
	backlog.size = backlog.ok_len = 0;
	TAILQ_INIT(&backlog.items);
	/* cppcheck-suppress autoVariables ; cleared below, unless the call is freed */
	call->backlog = &backlog;
	report_item(rm, call, reply);
	while ((kept = TAILQ_FIRST(&backlog.items)) != NULL) {
		TAILQ_REMOVE(&backlog.items, kept, entry);
		backlog.size -= kept->len;
		if (backlog.call != NULL && !rm->closing &&
		    reply_parse((struct span){kept->text, kept->len}, reply))
			report_item(rm, call, reply);
		free(kept);
	}
	if (backlog.call == NULL)
		return 0;
	call->backlog = NULL;
	/* The timeout leaves out the time in the callbacks, which may block on a pager. */
	if (call->due_us != INT64_MAX)
		call->due_us += redmutex_now_us() - began_us;
	if (backlog.ok_len == 0)
		return 0;
	rm_sent_add(rm, call);
	if (rm->closing) {
		rm_calls_lost(rm, REDMUTEX_ECLOSED, "");
		return 0;
	}
	reply_parse((struct span){backlog.ok, backlog.ok_len}, reply);
	return final_reply(rm, call, reply);
}

int rm_line(struct redmutex *rm, struct span line)
{
	struct reply reply;
	struct rm_call *call;
	int64_t id;

	if (line.len == 0)
		return 0;
	if (!reply_parse(line, &reply))
		return -1;
	if (rm_daemon_is_too_old(rm)) {
		rm_too_old_continue(rm, &reply);
		return 0;
	}
	if (reply.kind == REPLY_EVENT)
		return span_equals(reply.words[0], "SCANNING") ? note_scanning(rm)
							       : rm_lease_event(rm, &reply);
	if (span_equals(reply.tag, RM_JOB_TAG) || span_equals(reply.tag, RM_OUTLAST_TAG))
		return 0;
	if (span_equals(reply.tag, RM_PROOF_TAG)) {
		rm_resume_answered(rm);
		return 0;
	}
	if (reply.tag.len == 0 || span_equals(reply.tag, RM_HELLO_TAG)) {
		if (reply.kind == REPLY_ERR)
			connection_refused(rm, &reply);
		else
			rm_too_old_check(rm, &reply);
		return 0;
	}

	call = number_parse(reply.tag, 1, INT64_MAX, &id) ? rm_call_find(rm, (uint64_t)id) : NULL;
	if (call == NULL || call->unsent)
		return -1;
	if (reply.kind == REPLY_OK && call->backlog != NULL) {
		keep_ok(rm, call, line);
		return 0;
	}
	if (reply.kind != REPLY_ITEM)
		return final_reply(rm, call, &reply);
	if (call->backlog_error != 0)
		return 0;
	if (call->backlog == NULL)
		return report_items(rm, call, &reply);
	call->backlog_error = keep_item(call->backlog, line);
	return 0;
}
