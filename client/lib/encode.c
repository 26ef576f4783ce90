/* SPDX-License-Identifier: MIT */
/* Writes requests to the output. */
#include "config.h"

#include "client/lib/encode.h"

#include <string.h>

#include "client/lib/error.h"
#include "client/lib/nesting.h"
#include "client/lib/output.h"
#include "client/lib/resume.h"
#include "client/lib/system.h"

_Static_assert((int)REDMUTEX_SLOTS_MAX == PROTO_SLOTS_MAX && REDMUTEX_TAKE_ALL == LOCK_TAKE_ALL,
	       "slot constants in redmutex.h must match proto.h");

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
		.tag = span_of(RM_HELLO_TAG),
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
				  .tag = span_of(RM_PROOF_TAG),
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

int rm_call_write(struct redmutex *rm, struct rm_call *call, bool send)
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
