/* SPDX-License-Identifier: MIT */
/*
 * Writes requests and handles replies. Each request has a tag, the number of its call, so that many
 * can be open. The daemon answers them in any order, each with one final reply.
 */
#include "config.h"

#include "client/lib/internal.h"

#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"
#include "proto/name.h"

_Static_assert((int)REDMUTEX_SLOTS_MAX == PROTO_SLOTS_MAX && REDMUTEX_TAKE_ALL == LOCK_TAKE_ALL,
	       "slot constants in redmutex.h must match proto.h");

enum { RESENDS = 3 }; /* more than 1: a new connection may reach the same stopping daemon */

/* How long the RELEASE of a resumable lock waits for the next daemon. A restart takes less. */
enum { RELEASE_WAIT_MS = 2000 };

/* The tags of the first HELLO and of the one that asks for a proof. Neither has a call. */
static const struct span hello_tag = {"hello", 5}, proof_tag = {"proof", 5};

/* Copies as many whole characters of UTF-8 as fit, terminated. */
static void span_copy(struct span span, char *out, size_t size)
{
	size_t len = span.len < size ? span.len : size - 1;

	while (len > 0 && len < span.len && (span.at[len] & 0xc0) == 0x80)
		len--;
	memcpy(out, span.at, len);
	out[len] = '\0';
}

/* ---- requests ---- */

/* Appends a request to the output. */
static int append(struct redmutex *rm, const struct request *request)
{
	const int error = rm->out_size - rm->out_len < PROTO_LINE_MAX ? rm_grow_output(rm) : 0;
	char why[256];
	int len;

	if (error < 0)
		return error;
	len = request_format(request, rm->out + rm->out_len, PROTO_LINE_MAX, why, sizeof(why));
	if (len < 0)
		return rm_invalid(rm, "%s", why);
	rm->out_len += (size_t)len;
	return 0;
}

int rm_send_job(struct redmutex *rm)
{
	const size_t len = rm->job_line != NULL && rm->fd >= 0 ? strlen(rm->job_line) : 0;
	const int error = rm->out_size - rm->out_len < len ? rm_grow_output(rm) : 0;

	if (len == 0 || error < 0)
		return error;
	memcpy(rm->out + rm->out_len, rm->job_line, len);
	rm->out_len += len;
	return 0;
}

int rm_hello(struct redmutex *rm)
{
	const struct request request = {
		.verb = VERB_HELLO,
		.tag = hello_tag,
		.given = OPTION_BIT(OPTION_PROTOCOL),
		.protocol = PROTO_VERSION,
	};
	const int error = append(rm, &request);

	return error < 0 ? error : rm_send_job(rm);
}

int rm_ask_for_proof(struct redmutex *rm)
{
	if (!rm_resume_wants_proof(rm))
		return 0;
	return append(rm, &(const struct request){
				  .verb = VERB_HELLO,
				  .tag = proof_tag,
				  .given = OPTION_BIT(OPTION_RESUME),
				  .resume = true,
			  });
}

/* The milliseconds left until the deadline, rounded up. */
static int64_t wait_until(int64_t deadline_us)
{
	const int64_t left_us = rm_min(deadline_us - redmutex_now_us(), PROTO_TTL_MAX_MS * 1000);

	return left_us > 0 ? (left_us + 999) / 1000 : 0;
}

/*
 * Writes the request of a call to the output, without the words that an old daemon rejects.
 * @send: false: only validate the request, and leave the output unchanged
 */
static int call_write(struct redmutex *rm, struct rm_call *call, bool send)
{
	static const enum request_owner owners[] = {
		[REDMUTEX_OWNER_CONNECTION] = REQUEST_OWNER_CONNECTION,
		[REDMUTEX_OWNER_NONE] = REQUEST_OWNER_NONE,
		[REDMUTEX_OWNER_PID] = REQUEST_OWNER_PID,
	};
	const struct rm_ask *ask = &call->ask;
	const struct redmutex_acquire_options *options = &ask->options;
	const char *token = ask->verb == VERB_INFO && rm->old ? NULL : ask->token;
	struct request request = {
		.verb = ask->verb,
		.tag = span_of(call->tag),
		.target = span_of(ask->target),
		.name = span_of(ask->name),
		.token = span_of(token),
		.pattern = span_of(ask->pattern),
		.wait_ms = options->wait_ms == REDMUTEX_FOREVER ? PROTO_WAIT_FOREVER
			   : options->deadline_us != 0		? wait_until(options->deadline_us)
								: options->wait_ms,
		.options.ttl_ms = options->ttl_ms,
		.options.renew = options->renew == REDMUTEX_RENEW_YES,
		.options.stoppable = options->stoppable == REDMUTEX_STOPPABLE_YES,
		.all_hosts = ask->all_hosts,
		.owner = owners[options->owner],
		.owner_pid = options->owner_pid,
		.options.shared = options->mode == REDMUTEX_MODE_SHARED,
		.options.hold_ms = options->hold_ms == REDMUTEX_NO_HOLD ? 0 : options->hold_ms,
		.options.newest = options->newest,
		.options.priority = options->priority,
		.options.keep_ms = options->keep_ms,
		.options.ticket = options->ticket,
		.options.take = options->take == 1 ? 0 : options->take, /* older daemons lack it */
		.no_cooldown = ask->no_rest && !rm->old,
		.slot = ask->slot,
		.place = ask->place,
		.n_slots = ask->n_slots,
		.before = ask->before,
	};
	/* Only connections that take locks ask for a proof, since it costs the daemon a file lock.
	 */
	int error = send && (ask->verb == VERB_ACQUIRE || ask->verb == VERB_RESUME)
			    ? rm_ask_for_proof(rm)
			    : 0;
	const size_t begin = rm->out_len;
	char parents[RM_PARENTS_SIZE];

	if (error < 0)
		return error;
	if (ask->verb == VERB_ACQUIRE && request.wait_ms != 0 && rm->resume.n_proofs > 0)
		request.options.since_us = call->since_us;
#define GIVEN(option, is_given) ((is_given) ? OPTION_BIT(OPTION_##option) : 0)
	request.given = GIVEN(WAIT, request.wait_ms != 0 || options->deadline_us != 0) |
			GIVEN(RENEW, options->renew != 0) | GIVEN(OWNER, options->owner != 0) |
			GIVEN(MODE, request.options.shared) | GIVEN(HOLD, options->hold_ms != 0) |
			GIVEN(NOTE, call->note[0] != '\0') | GIVEN(REST, request.no_cooldown) |
			GIVEN(SLOT, request.slot != 0) | GIVEN(PLACE, request.place != 0) |
			GIVEN(STOPPABLE, options->stoppable != 0) | GIVEN(HOSTS, ask->all_hosts) |
			GIVEN(BEFORE, ask->before != 0) | GIVEN(SLOTS, ask->verb == VERB_SLOTS);
#undef GIVEN
	strcpy(request.note, call->note);
	call->has_new_words = request.no_cooldown || (ask->verb == VERB_INFO && token != NULL);
	call->sent_us = redmutex_now_us();
	call->has_since = request.options.since_us != 0;
	if (send && call->since_us == 0)
		call->since_us = call->sent_us;
	call->written_at = rm->n_sent + begin;
	call->due_us = rm->timeout_ms == REDMUTEX_FOREVER || request.wait_ms == PROTO_WAIT_FOREVER
			       ? INT64_MAX
			       : call->sent_us + (rm->timeout_ms + request.wait_ms) * 1000;
	rm_nesting_add(call, &request, parents);
	if (send)
		rm_nesting_name_job(rm, &request);
	error = append(rm, &request);
	if (error < 0 && request.job_pid == REQUEST_JOB_PIDFD)
		rm_close_fd(&rm->pidfd);
	if (!send)
		rm->out_len = begin;
	if (!send || error < 0 || request.owner != REQUEST_OWNER_PID)
		return error;
	/* In another pid namespace the pid means another process: send a pidfd instead. */
	rm->out_len = begin;
	error = rm_pass_owner(rm, request.owner_pid);
	if (error > 0)
		request.owner = REQUEST_OWNER_PIDFD;
	return error < 0 ? error : append(rm, &request);
}

/* ---- calls ---- */

static struct rm_call_list *sent_list(struct redmutex *rm, uint64_t id)
{
	return &rm->sent[id % RM_BUCKETS];
}

struct rm_call *rm_call_find(struct redmutex *rm, uint64_t id)
{
	struct rm_call *call;

	TAILQ_FOREACH (call, sent_list(rm, id), entry)
		if (call->id == id)
			return call;
	TAILQ_FOREACH (call, &rm->unsent, entry)
		if (call->id == id)
			return call;
	return NULL;
}

void rm_call_free(struct rm_call *call)
{
	free(call->lease);
	free(call);
}

/* Puts a call into rm->unsent. The deadline for its lock also limits the wait to connect. */
static void call_defer(struct redmutex *rm, struct rm_call *call)
{
	const struct redmutex_acquire_options *options = &call->ask.options;
	struct rm_call *before;

	call->unsent = true;
	/* Still connected to a stopping daemon: reconnect_ms counts only once it has closed. */
	call->give_up_us = rm->fd >= 0 ? INT64_MAX : rm_time_after(rm->reconnect_ms);
	if (rm_call_waits(call) && options->wait_ms == 0 && options->deadline_us < call->give_up_us)
		call->give_up_us = options->deadline_us;
	if (call->ask.verb == VERB_RELEASE && rm_lease_is_absent(rm, call->token))
		call->give_up_us = rm_min(call->give_up_us, rm_time_after(RELEASE_WAIT_MS));
	TAILQ_FOREACH_REVERSE (before, &rm->unsent, rm_call_list, entry)
		if (before->outcome != 0 || before->give_up_us <= call->give_up_us)
			break;
	if (before != NULL)
		TAILQ_INSERT_AFTER(&rm->unsent, before, call, entry);
	else
		TAILQ_INSERT_HEAD(&rm->unsent, call, entry);
}

/* Moves an unsent call to the front, where rm_calls_unsent() ends it with the outcome. */
static void end_soon(struct redmutex *rm, struct rm_call *call, int outcome)
{
	TAILQ_REMOVE(&rm->unsent, call, entry);
	TAILQ_INSERT_HEAD(&rm->unsent, call, entry);
	call->outcome = outcome;
	rm_wake_all(rm);
}

static void take_unsent(struct redmutex *rm, struct rm_call *call)
{
	TAILQ_REMOVE(&rm->unsent, call, entry);
	call->unsent = false;
}

/* Copies a string of the caller's into the call. Return: false: it is too long. */
static bool keep(const char **string, char *room, size_t size)
{
	if (*string == NULL)
		return true;
	if (strlen(*string) >= size)
		return false;
	*string = strcpy(room, *string);
	return true;
}

/* Copies a request into its call. Return: NULL, or why it is invalid; call_write() checks more. */
static const char *call_fill(struct rm_call *call, const struct rm_ask *given)
{
	struct rm_ask *ask = &call->ask;
	struct redmutex_acquire_options *options = &ask->options;

	*ask = *given;
	if ((given->acquire != NULL && !rm_acquire_options(given->acquire, options)) ||
	    options->renew < 0 || options->renew > REDMUTEX_RENEW_NO || options->owner < 0 ||
	    options->owner > REDMUTEX_OWNER_PID || options->mode < 0 ||
	    options->mode > REDMUTEX_MODE_SHARED || options->nest < 0 ||
	    options->nest > REDMUTEX_NEST_NO || options->deadline_us < 0 ||
	    options->stoppable < 0 || options->stoppable > REDMUTEX_STOPPABLE_NO)
		return "invalid acquire options; hint: initialize them with "
		       "REDMUTEX_ACQUIRE_OPTIONS_INIT";
	if (!keep(&ask->name, call->name, sizeof(call->name)) ||
	    !keep(&ask->token, call->token, sizeof(call->token)) ||
	    !keep(&ask->pattern, call->token, sizeof(call->token)) ||
	    !keep(&options->note, call->note, sizeof(call->note)))
		return "name, token, pattern or note is too long";
	if (options->deadline_us != 0 && options->wait_ms != 0)
		return "wait_ms and deadline_us cannot both be set";
	if (options->wait_ms > PROTO_TTL_MAX_MS)
		return "wait_ms must be at most 10 years, or REDMUTEX_FOREVER";
	if (options->wait_ms > 0) {
		options->deadline_us = rm_time_after(options->wait_ms);
		options->wait_ms = 0;
	}
	return NULL;
}

int rm_start(struct redmutex *rm, const struct rm_ask *ask, struct rm_call **callp)
{
	bool send = rm->fd >= 0 && !(rm->ending && ask->verb == VERB_ACQUIRE);
	const char *problem, *loss = NULL;
	struct rm_call *call;
	int error;

	if (rm->closing || rm_is_closed(rm))
		return rm_error(rm, REDMUTEX_ECLOSED);
	call = calloc(1, sizeof(*call));
	if (call != NULL && ask->verb == VERB_ACQUIRE)
		call->lease = calloc(1, sizeof(*call->lease));
	if (call == NULL || (ask->verb == VERB_ACQUIRE && call->lease == NULL)) {
		free(call);
		return rm_error(rm, REDMUTEX_ENOMEM);
	}
	call->id = ++rm->last_id;
	call->tag[number_print((int64_t)call->id, call->tag)] = '\0';
	problem = call_fill(call, ask);
	if (problem == NULL && ask->verb == VERB_RELEASE)
		loss = rm_lease_loss(rm, call->token);
	if (loss != NULL)
		send = false;
	error = problem != NULL ? rm_invalid(rm, "%s", problem) : call_write(rm, call, send);
	if (error == 0 && loss != NULL && ask->done == NULL && !ask->is_nowait)
		error = rm_error_note(rm, REDMUTEX_EUNLOCK_FAIL, "the lock was lost: %s", loss);
	if (error < 0) {
		rm_call_free(call);
		return error;
	}
	/* Never resend a list request, since callbacks may have got some of its items, or a
	 * BREAK or DEQUEUE, which could hit the next client. Each connection gets new RESUMEs. */
	if (ask->verb != VERB_LIST && ask->verb != VERB_STATS && ask->verb != VERB_BREAK &&
	    ask->verb != VERB_CANCEL && ask->verb != VERB_RESUME && ask->verb != VERB_QUEUE &&
	    ask->verb != VERB_LOG && ask->verb != VERB_DEQUEUE)
		call->resends = RESENDS;
	if (send)
		TAILQ_INSERT_TAIL(sent_list(rm, call->id), call, entry);
	else
		call_defer(rm, call);
	if (loss != NULL)
		end_soon(rm, call, REDMUTEX_EUNLOCK_FAIL);
	else if (ask->verb == VERB_RELEASE)
		rm_lease_releasing(rm, call->token);
	if (callp != NULL)
		*callp = call;
	return 0;
}

int rm_call_cancel(struct redmutex *rm, struct rm_call *call)
{
	const struct rm_ask ask = {.verb = VERB_CANCEL, .target = call->tag};

	if (!call->unsent)
		return rm_start(rm, &ask, NULL);
	end_soon(rm, call, REDMUTEX_ECANCELLED);
	return 0;
}

int64_t rm_unsent_due(const struct redmutex *rm)
{
	const struct rm_call *first = TAILQ_FIRST(&rm->unsent);

	if (first == NULL)
		return rm->fd < 0 && rm->resume.n_absent > 0 ? rm->retry_us : INT64_MAX;
	if (first->outcome != 0)
		return 0;
	return rm->fd < 0 ? rm_min(rm->retry_us, first->give_up_us) : first->give_up_us;
}

bool rm_call_waits(const struct rm_call *call)
{
	return call->ask.verb == VERB_ACQUIRE || call->ask.verb == VERB_WAIT;
}

void rm_call_abandon(struct redmutex *rm, struct rm_call *call)
{
	call->abandoned = true;
	call->ask.wait = NULL;
	call->ask.info_item = NULL;
	call->ask.stat_item = NULL;
	call->ask.reply_item = NULL;
	call->resends = 0;
	if (call->unsent) {
		if (call->ask.verb == VERB_RELEASE)
			rm_lease_abandon(rm, call->token);
		take_unsent(rm, call);
		rm_call_free(call);
	} else if (rm_call_waits(call)) {
		rm_call_cancel(rm, call);
	}
	rm_flush(rm);
}

/* ---- replies ---- */

int64_t rm_reply_number(const struct reply *reply, enum member member, int64_t otherwise)
{
	int64_t number;

	return reply_find_number(reply, member, &number) ? number : otherwise;
}

int64_t rm_reply_ms(const struct reply *reply, enum member member, int64_t otherwise)
{
	return rm_min(rm_reply_number(reply, member, otherwise), PROTO_TTL_MAX_MS);
}

void rm_reply_text(const struct reply *reply, enum member member, char *out, size_t size)
{
	struct span value = reply_find(reply, member);

	if (value.len == 0 || percent_decode(value, out, size) < 0)
		out[0] = '\0';
}

/* The slots in slot_list=, or else the one in slot=. Bit 0 is slot 1. */
static uint64_t slot_mask_of(const struct reply *reply)
{
	const uint64_t mask = reply_find_slots(reply, MEMBER_SLOT_LIST);

	return mask != 0 ? mask : reply_find_slots(reply, MEMBER_SLOT);
}

static void read_info(const struct reply *reply, const char *name, struct redmutex_info *info)
{
	struct span locked = reply_find(reply, MEMBER_LOCKED);
	struct span holder = reply_find(reply, MEMBER_HOLDER);
	struct span blocker = reply_find(reply, MEMBER_BLOCKER);

	*info = (struct redmutex_info)REDMUTEX_INFO_INIT;
	span_copy(span_of(name), info->name, sizeof(info->name));
	span_copy(span_of(name), info->short_name, sizeof(info->short_name));
	info->locked = span_equals(locked, "true")	? REDMUTEX_LOCKED
		       : span_equals(locked, "unknown") ? REDMUTEX_LOCKED_UNKNOWN
							: REDMUTEX_FREE;
	info->holder = span_equals(holder, "here")	  ? REDMUTEX_HOLDER_HERE
		       : span_equals(holder, "elsewhere") ? REDMUTEX_HOLDER_ELSEWHERE
							  : REDMUTEX_HOLDER_NONE;
	info->waiters = rm_reply_number(reply, MEMBER_WAITERS, -1);
	info->pid = rm_reply_number(reply, MEMBER_PID, -1);
	info->uid = rm_reply_number(reply, MEMBER_UID, -1);
	info->held_ms = rm_reply_ms(reply, MEMBER_HELD, -1);
	info->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, -1);
	info->fence = rm_reply_number(reply, MEMBER_FENCE, -1);
	info->members = rm_reply_number(reply, MEMBER_MEMBERS, -1);
	info->mode = span_equals(reply_find(reply, MEMBER_MODE), "shared")
			     ? REDMUTEX_MODE_SHARED
			     : REDMUTEX_MODE_EXCLUSIVE;
	info->holders = rm_reply_number(reply, MEMBER_HOLDERS, -1);
	info->slots = rm_reply_number(reply, MEMBER_SLOTS, -1);
	info->taken = rm_reply_number(reply, MEMBER_TAKEN, -1);
	info->resting_ms = rm_reply_ms(reply, MEMBER_RESTING, -1);
	info->slot = rm_reply_number(reply, MEMBER_SLOT, -1);
	info->slot_mask = slot_mask_of(reply);
	info->take = rm_reply_number(reply, MEMBER_TAKE, -1);
	info->place = rm_reply_number(reply, MEMBER_PLACE, -1);
	info->waited_ms = rm_reply_ms(reply, MEMBER_WAITED, -1);
	info->away_ms = rm_reply_ms(reply, MEMBER_AWAY, -1);
	info->waiters_elsewhere = rm_reply_number(reply, MEMBER_WAITERS_ELSEWHERE, -1);
	info->ahead_elsewhere = rm_reply_number(reply, MEMBER_AHEAD_ELSEWHERE, -1);
	info->silent_ms = rm_reply_ms(reply, MEMBER_SILENT, -1);
	info->priority = rm_reply_number(reply, MEMBER_PRIORITY, -1);
	info->usual_ms = rm_reply_ms(reply, MEMBER_USUAL, -1);
	info->children = rm_reply_number(reply, MEMBER_CHILDREN, -1);
	info->blocker = span_equals(blocker, "ancestor")  ? REDMUTEX_BLOCKER_ANCESTOR
			: span_equals(blocker, "sibling") ? REDMUTEX_BLOCKER_SIBLING
							  : REDMUTEX_BLOCKER_OTHER;
	rm_reply_text(reply, MEMBER_COMM, info->comm, sizeof(info->comm));
	rm_reply_text(reply, MEMBER_NOTE, info->note, sizeof(info->note));
	rm_reply_text(reply, MEMBER_COMMAND, info->command, sizeof(info->command));
	rm_reply_text(reply, MEMBER_DIR, info->directory, sizeof(info->directory));
	rm_reply_text(reply, MEMBER_OWNER, info->owner, sizeof(info->owner));
	rm_reply_text(reply, MEMBER_HOST, info->host, sizeof(info->host));
	rm_reply_text(reply, MEMBER_USER, info->user, sizeof(info->user));
	rm_reply_text(reply, MEMBER_STORE, info->store, sizeof(info->store));
}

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
	span_copy(reply->words[0], lock->lock, sizeof(lock->lock));
	lock->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, 0);
	lock->fence = rm_reply_number(reply, MEMBER_FENCE, 0);
	lock->slot = rm_reply_number(reply, MEMBER_SLOT, 0);
	lock->depth = rm_reply_number(reply, MEMBER_DEPTH, 0);
	lock->slot_mask = slot_mask_of(reply);
	rm_lease_granted(rm, call, lock, is_resumable(rm, reply));
	/* The caller has given up, and does not know the token: release the lock here. */
	if (call->abandoned && rm_start(rm, &back, NULL) == 0)
		rm_flush(rm);
	return true;
}

/* Fills in the result from a final reply. Return: false: the reply is malformed. */
static bool read_result(struct redmutex *rm, struct rm_call *call, const struct reply *reply,
			struct redmutex_result *result, struct redmutex_lock *lock,
			struct redmutex_info *info)
{
	/* The previous daemon has released the lock, but did not live to say so. */
	if (call->ask.verb == VERB_RELEASE && result->error == REDMUTEX_EUNLOCK_FAIL &&
	    call->was_delivered && rm_lease_is_absent(rm, call->token))
		*result = (struct redmutex_result){.text = ""};
	if (call->ask.verb == VERB_RELEASE)
		rm_lease_released(rm, call->token, result->error);
	if (result->error < 0)
		return true;
	switch (call->ask.verb) {
	case VERB_ACQUIRE:
		result->lock = lock;
		return read_grant(rm, call, reply, lock);
	case VERB_LOG: /* where the next page begins; 0: this was the last one */
		result->count = rm_reply_number(reply, MEMBER_BEFORE, 0);
		return true;
	case VERB_EXISTS:
		result->exists = reply->n_words > 0 && span_equals(reply->words[0], "true");
		return reply->n_words > 0;
	case VERB_EXTEND:
		result->ttl_ms = rm_reply_ms(reply, MEMBER_TTL, 0);
		rm_lease_extended(rm, call, result->ttl_ms);
		return true;
	case VERB_RESUME:
		rm_lease_resumed(rm, call->token, is_resumable(rm, reply));
		__attribute__((fallthrough));
	case VERB_INFO:
	case VERB_DEQUEUE:
		read_info(reply, call->name, info);
		result->info = info;
		return true;
	case VERB_QUEUE:
		read_info(reply, call->name, info);
		result->info = info;
		__attribute__((fallthrough));
	case VERB_LIST:
	case VERB_STATS:
		return reply->n_words > 0 &&
		       number_parse(reply->words[0], 0, INT64_MAX, &result->count);
	default:
		return true;
	}
}

/* Hands the outcome to the caller, and frees the call, which is in no list. Calls back. */
static void finish(struct redmutex *rm, struct rm_call *call, struct redmutex_result *result)
{
	const struct rm_ask *ask = &call->ask;
	redmutex_release_failed_fn *failed =
		ask->is_nowait && result->error < 0 ? rm->on_release_failed : NULL;
	void *failed_arg = rm->on_release_failed_arg;

	result->size = sizeof(*result);
	result->name = call->name;
	if (result->error < 0 && result->text[0] == '\0')
		result->text = redmutex_strerror(result->error);
	if (ask->wait != NULL)
		rm_wake(ask->wait, result);
	if ((ask->verb == VERB_INFO && ask->token != NULL) || ask->verb == VERB_RESUME)
		rm_lease_answered(rm, call, result);
	if (ask->done != NULL || failed != NULL) {
		pthread_mutex_unlock(&rm->mutex);
		if (ask->done != NULL)
			ask->done(rm, result, ask->arg);
		else
			failed(rm, call->name, call->token, result->error, result->text,
			       failed_arg);
		pthread_mutex_lock(&rm->mutex);
	}
	rm_call_free(call);
}

/* Ends an unanswered call with call->outcome if that is set, else with @error. Calls back. */
static void fail(struct redmutex *rm, struct rm_call *call, int error, const char *text)
{
	struct redmutex_result result = {.error = call->outcome != 0 ? call->outcome : error,
					 .text = call->outcome != 0 ? "" : text};

	if (call->ask.verb == VERB_RESUME) /* no refusal: the next daemon is asked again */
		result.error = REDMUTEX_ESHUTTING_DOWN;
	if (call->ask.verb == VERB_RELEASE && call->outcome == 0 && !rm->closing &&
	    rm_lease_abandon(rm, call->token))
		result = (struct redmutex_result){.text = ""};
	finish(rm, call, &result);
}

/* Handles an ITEM line of LIST, QUEUE or STATS. Calls back. */
static void item(struct redmutex *rm, const struct rm_call *call, const struct reply *reply)
{
	const struct rm_ask ask = call->ask; /* a callback may close the connection */
	char name[REDMUTEX_NAME_SIZE], decoded[REDMUTEX_NAME_SIZE], value[256] = "";
	struct span word = reply->words[0];
	struct redmutex_info info;

	if (ask.verb == VERB_STATS || !name_decode(&word, decoded))
		word = reply->words[0];
	span_copy(word, name, sizeof(name));
	if (reply->n_words > 1)
		span_copy(reply->words[1], value, sizeof(value));
	read_info(reply, name, &info);
	pthread_mutex_unlock(&rm->mutex);
	if (ask.info_item != NULL)
		ask.info_item(rm, &info, ask.arg);
	if (ask.stat_item != NULL)
		ask.stat_item(rm, name, value, ask.arg);
	pthread_mutex_lock(&rm->mutex);
}

/*
 * May a call be sent again on another connection? The number of repeats is limited, since the
 * request itself may have made the daemon crash. While the call has time left to wait for its
 * mutex, repeats are not counted.
 */
static bool may_send_again(const struct redmutex *rm, struct rm_call *call)
{
	const struct redmutex_acquire_options *options = &call->ask.options;

	if (call->resends == 0 || rm->reconnect_ms == 0 || rm->closing ||
	    (rm->interrupted && call->ask.wait != NULL))
		return false;
	if (options->wait_ms == 0 && options->deadline_us <= redmutex_now_us())
		call->resends--;
	return true;
}

int rm_line(struct redmutex *rm, struct span line)
{
	struct redmutex_result result = {0};
	struct redmutex_lock lock;
	struct redmutex_info info;
	struct reply reply;
	struct rm_call *call;
	char text[RM_TEXT_SIZE];
	int64_t id;

	if (line.len == 0)
		return 0;
	if (!reply_parse(line, &reply))
		return -1;
	if (reply.kind == REPLY_EVENT)
		return rm_lease_event(rm, &reply);

	span_copy(reply.text, text, sizeof(text));
	result.text = text;
	result.error = reply.kind == REPLY_ERR ? -(int)reply.error : 0;
	if (span_equals(reply.tag, RM_JOB_TAG))
		return 0;
	if (span_equals(reply.tag, proof_tag.at)) {
		rm_resume_answered(rm);
		return 0;
	}
	if (reply.tag.len == 0 || span_equals(reply.tag, hello_tag.at)) {
		/* An error that answers no request ends the connection: the daemon has too many
		 * clients, speaks another protocol, or has read a line that is too long. */
		if (reply.kind == REPLY_ERR)
			rm_lost(rm, result.error, text);
		return 0;
	}

	call = number_parse(reply.tag, 1, INT64_MAX, &id) ? rm_call_find(rm, (uint64_t)id) : NULL;
	if (call == NULL || call->unsent)
		return -1;
	if (reply.kind == REPLY_ITEM) {
		if (call->ask.reply_item != NULL)
			call->ask.reply_item(rm, &reply, call->ask.arg);
		else
			item(rm, call, &reply);
		return 0;
	}
	if (rm_nesting_refused(call, &result) && call_write(rm, call, true) == 0)
		return 0;
	/* An older daemon has replaced the one that gave the proof: resend without since=. */
	if (result.error == REDMUTEX_ESYNTAX && call->has_since) {
		call->since_us = 0;
		if (call_write(rm, call, true) == 0)
			return 0;
	}
	/* A daemon before 0.5.0 has no host timeout, and so needs no stoppable=. */
	if (result.error == REDMUTEX_ESYNTAX && call->ask.options.stoppable != 0) {
		call->ask.options.stoppable = 0;
		if (call_write(rm, call, true) == 0)
			return 0;
	}
	if (result.error == REDMUTEX_ESYNTAX && call->ask.all_hosts &&
	    strstr(text, "hosts") != NULL)
		result.text = "the daemon is older than 0.5.0 and cannot list locks on other "
			      "hosts; hint: upgrade it";
	/* Daemon 0.1.0 refuses rest= and the lock in INFO, without effect: resend without them. */
	if (result.error == REDMUTEX_ESYNTAX && call->has_new_words) {
		rm->old = true;
		if (call_write(rm, call, true) == 0)
			return 0;
	}
	if (result.error == REDMUTEX_ESYNTAX && strstr(text, PROTO_TEXT_OLD_NAME_RULE) != NULL)
		result.text =
			"the daemon is older than 0.4.0 and does not support this name; hint: "
			"upgrade it, or use up to 128 characters of A-Z a-z 0-9 . _ - : /";
	if (result.error == REDMUTEX_ESHUTTING_DOWN) {
		if (call->ask.verb != VERB_RESUME)
			rm_resume_expect_no_restart(rm);
		rm->ending = rm->reconnect_ms != 0;
		/* Ask the next daemon instead. */
		if (may_send_again(rm, call)) {
			TAILQ_REMOVE(sent_list(rm, call->id), call, entry);
			call_defer(rm, call);
			return 0;
		}
	}
	if (!read_result(rm, call, &reply, &result, &lock, &info))
		return -1;
	TAILQ_REMOVE(sent_list(rm, call->id), call, entry);
	finish(rm, call, &result);
	return 0;
}

bool rm_calls_unsent(struct redmutex *rm, int error, const char *text)
{
	struct rm_call *call;
	bool ended = false;

	while ((call = TAILQ_FIRST(&rm->unsent)) != NULL) {
		const bool send = rm->fd >= 0 && !rm->ending;

		if (call->outcome == 0 && !send && call->give_up_us > redmutex_now_us())
			break;
		take_unsent(rm, call);
		if (call->outcome == 0 && send)
			call->outcome = call_write(rm, call, true);
		if (call->outcome == 0 && send) {
			TAILQ_INSERT_TAIL(sent_list(rm, call->id), call, entry);
			continue;
		}
		ended = true;
		fail(rm, call, rm->fd >= 0 ? REDMUTEX_ESHUTTING_DOWN : error, text);
	}
	return ended;
}

/* Moves all calls to a local list first: a callback may reconnect and start new calls. */
void rm_calls_lost(struct redmutex *rm, int error, const char *text)
{
	struct rm_call_list gone = TAILQ_HEAD_INITIALIZER(gone);
	struct rm_call_list open = TAILQ_HEAD_INITIALIZER(open);
	struct rm_call *call;

	TAILQ_CONCAT(&open, &rm->unsent, entry);
	for (unsigned i = 0; i < RM_BUCKETS; i++)
		TAILQ_CONCAT(&open, &rm->sent[i], entry);
	while ((call = TAILQ_FIRST(&open)) != NULL) {
		const bool again = call->unsent
					   ? !rm->closing
					   : error == REDMUTEX_ECLOSED && may_send_again(rm, call);

		TAILQ_REMOVE(&open, call, entry);
		call->was_delivered |= !call->unsent && call->written_at < rm->n_sent;
		/* The lock has ended with the connection: don't wait for the next daemon. */
		if (again && call->ask.verb == VERB_RELEASE && rm_lease_is_bound(rm, call->token))
			call->outcome = REDMUTEX_EUNLOCK_FAIL;
		if (again && call->outcome == 0)
			call_defer(rm, call);
		else
			TAILQ_INSERT_TAIL(&gone, call, entry);
	}
	while ((call = TAILQ_FIRST(&gone)) != NULL) {
		TAILQ_REMOVE(&gone, call, entry);
		fail(rm, call, error, text);
	}
}
