/* SPDX-License-Identifier: MIT */
/* SCAN at a quorum reads one member after the other. A lock is on a majority, so some may fail. */
#include "config.h"

#include <stdlib.h>

#include "store/quorum/internal.h"

/* A SCAN of one member. Freed when the op is answered. */
struct scan {
	struct quorum *quorum;
	struct store_op *op;
	struct store_op sub;
};

static void scan_done(struct store_op *sub)
{
	struct scan *scan = container_of(sub, struct scan, sub);
	struct store_op *op = scan->op;
	struct scan_position *position = &op->scan.position;
	const bool failed = !op_is_answered(sub);

	position->n_failed += failed;
	position->cursor = failed ? 0 : sub->scan.position.cursor;
	position->part += position->cursor == 0;
	position->is_at_end = position->part >= scan->quorum->n;
	op->scan.keys = failed ? NULL : sub->scan.keys;
	op->status = position->n_failed > spare(scan->quorum) ? STORE_REFUSED : STORE_OK;
	op->settled = false;
	op->lasting = false;
	op->text = sub->text;
	op->done(op);
	free(scan);
}

void quorum_scan(struct quorum *quorum, struct store_op *op)
{
	struct scan *scan = xcalloc(1, sizeof(*scan));

	scan->quorum = quorum;
	scan->op = op;
	scan->sub = *op;
	scan->sub.done = scan_done;
	store_submit(quorum->members[op->scan.position.part % quorum->n], &scan->sub);
}
