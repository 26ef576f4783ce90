/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/kept.h"

#include <string.h>

#include "client/lib/system.h"
#include "client/lib/warning.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

constexpr int SLOW_STOP_S = 10; /* from a loss until the warning that its block has not ended */

bool rm_kept_needs_promise(const struct redmutex *rm, const struct rm_call *call)
{
	const struct redmutex_acquire_options *options = &call->ask.options;

	if (call->ask.verb != VERB_ACQUIRE || options->job != 0)
		return false;
	return options->owner == REDMUTEX_OWNER_CONNECTION ||
	       (options->owner == REDMUTEX_OWNER_PID && options->owner_pid == rm->client);
}

static bool is_own(const struct rm_lease *loss, pthread_t thread, const char *name)
{
	return pthread_equal(loss->thread, thread) && strcmp(loss->name, name) == 0;
}

static bool may_be_kept(const struct rm_lease *loss)
{
	/* A later daemon sends no event for a lock that this process owns, but only denies it. */
	if (strcmp(loss->reason, "disconnected") == 0)
		return loss->is_promised && !loss->bound;
	return strcmp(loss->reason, "replaced") == 0 && (loss->is_promised || loss->is_job);
}

/* The holder may have asked for the lock again before it has read of the loss. */
static bool is_holder_waiting(const struct redmutex *rm, const struct rm_lease *loss)
{
	const struct rm_call *call;

	TAILQ_FOREACH (call, &rm->sent, entry)
		if (call->lease != NULL && call->ask.wait != NULL &&
		    is_own(loss, call->lease->thread, call->name))
			return true;
	return false;
}

void rm_kept_add(struct redmutex *rm, struct rm_lease *loss)
{
	if (!may_be_kept(loss))
		return;
	loss->is_kept = true;
	LIST_INSERT_HEAD(&rm->kept, loss, kept_entry);
	loss->slow_stop_us = loss->is_in_block ? rm_time_after(SLOW_STOP_S * 1000) : INT64_MAX;
	rm->slow_stop_us = min_i64(rm->slow_stop_us, loss->slow_stop_us);
	if (is_holder_waiting(rm, loss))
		rm_kept_give_up(rm, loss);
}

void rm_kept_remove(struct rm_lease *loss)
{
	if (loss->is_kept)
		LIST_REMOVE(loss, kept_entry);
	loss->is_kept = false;
}

void rm_kept_give_up(struct redmutex *rm, struct rm_lease *loss)
{
	LIST_REMOVE(loss, kept_entry);
	LIST_INSERT_HEAD(&rm->given_up, loss, kept_entry);
}

void rm_kept_note_told(struct redmutex *rm, struct rm_lease *loss)
{
	if (loss->is_kept && !loss->is_in_block && !loss->is_job)
		rm_kept_give_up(rm, loss);
}

void rm_kept_give_up_own(struct redmutex *rm, const char *name)
{
	struct rm_lease *loss, *next;

	for (loss = LIST_FIRST(&rm->kept); loss != NULL; loss = next) {
		next = LIST_NEXT(loss, kept_entry);
		if (is_own(loss, pthread_self(), name))
			rm_kept_give_up(rm, loss);
	}
}

/* Return: the kept lock whose warning is due first, or NULL. */
static struct rm_lease *next_slow_stop(struct redmutex *rm)
{
	struct rm_lease *loss, *first = NULL;

	rm->slow_stop_us = INT64_MAX;
	LIST_FOREACH (loss, &rm->kept, kept_entry) {
		if (loss->slow_stop_us < rm->slow_stop_us) {
			first = loss;
			rm->slow_stop_us = loss->slow_stop_us;
		}
	}
	return first;
}

void rm_kept_warn(struct redmutex *rm)
{
	struct rm_lease *loss;

	if (rm->slow_stop_us == INT64_MAX)
		return;
	while ((loss = next_slow_stop(rm)) != NULL && redmutex_now_us() >= loss->slow_stop_us) {
		loss->slow_stop_us = INT64_MAX;
		rm_warn(rm,
			"lock '%s' was lost %ds ago, but its work has not ended" PROTO_TEXT_HINT
			"return from the callback, or unlock; until then, the lock may keep others "
			"out",
			loss->name, SLOW_STOP_S);
	}
}
