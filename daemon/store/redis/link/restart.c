/* SPDX-License-Identifier: MIT */
/* Notices that a server may have lost its locks. */
#include "config.h"

#include "store/redis/link/restart.h"

#include <string.h>

#include "core/data/clock.h"
#include "proto/basics.h"

/*
 * A holder's daemon needs up to 1.5 s to reconnect, and its job a second to stop. That
 * counts from when the server can be reached, which may be long after its start: it loads
 * its data first, and a proxy may wait for a health check.
 */
constexpr int DOUBT_S = 3;
/* The start of an older server is not why a first attempt has failed. */
constexpr int YOUNG_S = 300;

static bool has_info(const struct restart_facts *facts)
{
	return facts->shake->uptime_s >= 0;
}

/* The log of a promoted replica lacks the locks that did not wait for it. */
static bool has_whole_log(const struct restart_facts *facts)
{
	return facts->shake->has_log && !(facts->shake->has_taken_over && facts->may_lack_writes);
}

/* Return: for how many more seconds a holder may be at work whose lock the server has lost. */
static int64_t doubt_s(const struct restart *restart, const struct restart_facts *facts)
{
	const struct handshake *shake = facts->shake;

	if (!has_info(facts))
		return restart->is_in_outage ? DOUBT_S : 0;
	if (has_whole_log(facts) && shake->has_loaded)
		return 0;
	if (facts->last)
		return strcmp(facts->last->run_id, shake->run_id) != 0 ? DOUBT_S : 0;
	if (facts->has_failed)
		return shake->uptime_s < YOUNG_S ? DOUBT_S : 0;
	/* A local server without data from disk is probably new, as in a test. */
	if (!facts->is_remote && !shake->has_loaded)
		return 0;
	return DOUBT_S - max_i64(shake->uptime_s - 1, 0);
}

void restart_note_outage(struct restart *restart)
{
	restart->is_in_outage = true;
}

void restart_note_connection(struct restart *restart, const struct restart_facts *facts)
{
	const int64_t seconds = doubt_s(restart, facts);

	/* The uptime is rounded, so take the earliest start: a later one could undo a flush. */
	if (!facts->last && has_info(facts))
		restart->started_us = facts->attempt_us - (facts->shake->uptime_s + 1) * SECOND_US;
	restart->is_in_outage = false;
	if (seconds <= 0)
		return;
	restart->doubt_until_us = facts->established_us + seconds * SECOND_US;
	restart->has_log = has_info(facts) && has_whole_log(facts);
	restart->awaits_write = facts->shake->needs_replicas;
}

void restart_note_answer(struct restart *restart, struct store_op *op, int64_t now_us)
{
	/* A log that has the counter has the lock, too. A snapshot can have only the counter. */
	const bool is_known = restart->has_log && !op->fence.is_new;
	const bool has_written =
		op->status == STORE_OK && (op->verb == STORE_ACQUIRE || op->verb == STORE_EXTEND);

	/* The replicas may have synced only a moment ago, however long the server has been up. */
	if (restart->awaits_write && has_written) {
		restart->awaits_write = false;
		restart->doubt_until_us = now_us + DOUBT_S * SECOND_US;
	}
	op->started_us = restart->started_us;
	if (op->verb == STORE_ACQUIRE && op->status == STORE_OK && !is_known)
		op->acquire.doubt_until_us = restart->doubt_until_us;
}
