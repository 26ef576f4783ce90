/* SPDX-License-Identifier: MIT */
/* Tells the daemon which locks a request comes from inside of. The daemon decides the rest. */
#include "config.h"

#include "client/lib/nesting.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/output.h"
#include "proto/basics.h"
#include "proto/name.h"

constexpr int TOKEN_STEP = PROTO_TOKEN_LEN + 1;

/* True if a word of REDMUTEX_HELD, TOKEN:NAME, is about this name. */
static bool is_about(struct span word, struct span name)
{
	char decoded[PROTO_NAME_MAX + 1];
	struct span encoded;

	if (word.len <= TOKEN_STEP || word.at[PROTO_TOKEN_LEN] != ':' ||
	    !token_valid((struct span){word.at, PROTO_TOKEN_LEN}))
		return false;
	encoded = (struct span){word.at + TOKEN_STEP, word.len - TOKEN_STEP};
	return name_decode(&encoded, decoded) && encoded.len == name.len &&
	       memcmp(encoded.at, name.at, name.len) == 0;
}

/* Lists the tokens of the enclosing locks of a name, the innermost first. Return: the length. */
static size_t list_parents(struct span name, char out[RM_PARENTS_SIZE])
{
	const char *const held = secure_getenv("REDMUTEX_HELD");
	const char *end = held != NULL ? held + strlen(held) : NULL;
	size_t len = 0;

	while (end != held && len < RM_PARENTS_SIZE) {
		const char *space = memrchr(held, ' ', (size_t)(end - held));
		const char *word = space != NULL ? space + 1 : held;

		if (is_about((struct span){word, (size_t)(end - word)}, name)) {
			memcpy(out + len, word, PROTO_TOKEN_LEN);
			out[len + PROTO_TOKEN_LEN] = ',';
			len += TOKEN_STEP;
		}
		end = space != NULL ? space : held;
	}
	return len > 0 ? len - 1 : 0;
}

/* Drops the outermost tokens until the request fits into a line. */
static void fit_parents(struct request *request)
{
	char line[PROTO_LINE_MAX - sizeof(" job=pid:2147483647")];

	while (request->parents.len > 0 &&
	       request_format(request, line, sizeof(line), NULL, 0) < 0) {
		request->parents.len -= min_i64((int64_t)request->parents.len, TOKEN_STEP);
		if (request->parents.len == 0)
			request->given &= ~OPTION_BIT(OPTION_PARENT);
	}
}

void rm_nesting_add(const struct rm_call *call, struct request *request,
		    char parents[RM_PARENTS_SIZE])
{
	const struct redmutex_acquire_options *options = &call->ask.options;

	if (!rm_call_waits(call))
		return;
	request->nest = options->nest == REDMUTEX_NEST_YES;
	request->options.job = options->job != 0;
	if (options->nest != REDMUTEX_NEST_DEFAULT)
		request->given |= OPTION_BIT(OPTION_NEST);
	if (request->options.job)
		request->given |= OPTION_BIT(OPTION_JOB);
	/* A request that neither waits nor asks to nest is an ordinary one everywhere. */
	if (request->wait_ms != 0 || request->nest)
		request->parents = (struct span){parents, list_parents(request->name, parents)};
	if (request->parents.len > 0)
		request->given |= OPTION_BIT(OPTION_PARENT);
	fit_parents(request);
}

void rm_nesting_name_job(struct redmutex *rm, struct request *request)
{
	int passed;

	/* Otherwise the daemon knows the process already: as the owner, or as its client. */
	if (!request->options.job || request->owner != REQUEST_OWNER_CONNECTION ||
	    rm->pid == rm->client)
		return;
	passed = rm_pass_owner(rm, rm->pid);
	if (passed >= 0)
		request->job_pid = passed ? REQUEST_JOB_PIDFD : rm->pid;
}
