/* SPDX-License-Identifier: MIT */
/*
 * HISTORY goes to all members of a quorum, and a majority has to answer. Any two majorities have a
 * member in common, so a reader gets each line at least once.
 *
 * A read ends with that majority, so that a dead member does not delay it. If only some members
 * refuse to write the history, a reader may therefore see missing lines instead of that refusal.
 */
#include "config.h"

#include <stdlib.h>

#include "store/quorum/internal.h"

struct copy {
	struct broadcast *broadcast;
	struct store_history history;
	struct store_op op;
};

/* Freed when all members have answered, which may be later than the op. */
struct broadcast {
	struct quorum *quorum;
	struct store_op *op; /* NULL: it is answered */
	struct store_key *key;
	char *name, *added, *lines;
	unsigned n_done, n_failed, n_unwritable;
	struct copy copies[];
};

/* @last: the member's answer that has decided the outcome */
static void answer(struct broadcast *broadcast, const struct store_op *last)
{
	struct store_op *op = broadcast->op;

	broadcast->op = NULL;
	op->status = op_is_answered(last) ? STORE_OK : STORE_UNKNOWN;
	op->lasting = last->lasting;
	op->settled = false;
	op->text = last->text;
	op->history->lines = broadcast->lines;
	op->history->unwritable = broadcast->n_unwritable > spare(broadcast->quorum)
					  ? last->history->unwritable
					  : NULL;
	op->done(op);
}

static void copy_done(struct store_op *op)
{
	struct broadcast *broadcast = container_of(op, struct copy, op)->broadcast;
	const struct quorum *quorum = broadcast->quorum;

	if (op_is_answered(op)) {
		char *before = broadcast->lines;

		broadcast->lines = xasprintf("%s%s\n", before ? before : "",
					     op->history->lines ? op->history->lines : "");
		free(before);
		broadcast->n_unwritable += op->history->unwritable != NULL;
		broadcast->n_done++;
	} else {
		broadcast->n_failed++;
	}
	if (broadcast->op &&
	    (broadcast->n_done == majority(quorum) || broadcast->n_failed > spare(quorum)))
		answer(broadcast, op);
	if (broadcast->n_done + broadcast->n_failed < quorum->n)
		return;
	quorum_free_keys(broadcast->key, 1);
	free(broadcast->name);
	free(broadcast->added);
	free(broadcast->lines);
	free(broadcast);
}

void quorum_history(struct quorum *quorum, struct store_op *op)
{
	struct broadcast *broadcast =
		xcalloc(1, sizeof(*broadcast) + quorum->n * sizeof(*broadcast->copies));

	broadcast->quorum = quorum;
	broadcast->op = op;
	broadcast->key = quorum_copy_keys(op->key, 1);
	broadcast->name = op->history->name ? xstrdup(op->history->name) : NULL;
	broadcast->added = op->history->added ? xstrdup(op->history->added) : NULL;
	for (unsigned i = 0; i < quorum->n; i++) {
		struct copy *copy = &broadcast->copies[i];

		copy->broadcast = broadcast;
		copy->history = (struct store_history){
			.name = broadcast->name,
			.added = broadcast->added,
			.is_successes = op->history->is_successes,
			.is_records = op->history->is_records,
			.now_ms = op->history->now_ms,
		};
		copy->op = (struct store_op){
			.verb = STORE_HISTORY,
			.key = broadcast->key,
			.history = &copy->history,
			.fails_fast = op->fails_fast,
			.done = copy_done,
		};
		store_submit(quorum->members[i], &copy->op);
	}
}
