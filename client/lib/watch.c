/* SPDX-License-Identifier: MIT */
/*
 * Watches the leases of a connection by this machine's clock.
 *
 * The daemon reports a loss by an event. If it hangs, only this machine's clock tells that a lease
 * is over. So the library asks the daemon for the end of a lease when half of it is left. If the
 * lease ends without an answer, the lock is lost. The library still sends a RELEASE, since the
 * daemon may wake up and renew the lock. The same holds while no daemon runs: a resumable lock
 * lasts as long as its lease.
 */
#include "config.h"

#include "client/lib/watch.h"

#include "client/lib/kept.h"
#include "client/lib/lease.h"
#include "client/lib/output.h"
#include "client/lib/request.h"
#include "proto/basics.h"

void rm_lease_expire(struct redmutex *rm, struct rm_lease *lease)
{
	const struct rm_ask ask = {
		.verb = VERB_RELEASE, .name = lease->name, .token = lease->token, .is_lost = true};

	if (rm_start(rm, &ask, NULL) == 0)
		rm_flush(rm);
	/* `releasing` suppresses the callback: set it if redmutex_check() reports the loss. */
	lease->releasing = lease->checked;
	rm_lease_lose(rm, lease, "expired");
}

struct rm_call *rm_lease_open_query(struct redmutex *rm, const struct rm_lease *lease)
{
	return lease->query_id != 0 ? rm_call_find(rm, lease->query_id) : NULL;
}

struct rm_call *rm_lease_query(struct redmutex *rm, struct rm_lease *lease)
{
	const struct rm_ask ask = {.verb = lease->absent && rm->fd >= 0 ? VERB_RESUME : VERB_INFO,
				   .name = lease->name,
				   .token = lease->token};
	struct rm_call *call;

	if (rm_start(rm, &ask, &call) < 0)
		return NULL;
	lease->query_id = call->id;
	rm_flush(rm);
	return call;
}

/* Asks the daemon whether it has renewed a lease. Calls back. */
static void ask_for_renewal(struct redmutex *rm, struct rm_lease *lease, int64_t now_us)
{
	const bool asked =
		rm_lease_open_query(rm, lease) != NULL || rm_lease_query(rm, lease) != NULL;
	/* The daemon gets a moment to report a renewal before the user is warned. */
	const int64_t silent_us = now_us + min_i64((lease->until_us - now_us) / 8, RM_LATE_US);

	if (now_us < lease->until_us && lease->warning == WARNED_NOT)
		rm_lease_schedule(rm, lease, LEASE_WARN,
				  max_i64(rm_lease_warning_due_us(lease), silent_us));
	else if (now_us < lease->until_us)
		rm_lease_schedule(rm, lease, LEASE_END, lease->until_us);
	else if (asked)
		rm_lease_schedule(rm, lease, LEASE_END, now_us + RM_CHECK_WAIT_MS * 1000);
	else
		rm_lease_expire(rm, lease);
}

void rm_leases_due(struct redmutex *rm)
{
	struct rm_lease *lease;
	int64_t now_us;

	while ((lease = TAILQ_FIRST(&rm->held)) != NULL &&
	       (now_us = redmutex_now_us()) >= lease->due_us) {
		if (lease->step == LEASE_ASK ||
		    (lease->step == LEASE_END && rm_lease_open_query(rm, lease) == NULL &&
		     now_us > lease->due_us + RM_LATE_US)) {
			ask_for_renewal(rm, lease, now_us);
		} else if (lease->step == LEASE_END && now_us < rm_lease_answer_by_us(lease)) {
			rm_lease_schedule(rm, lease, LEASE_END, rm_lease_answer_by_us(lease));
		} else if (lease->step == LEASE_END) {
			rm_lease_expire(rm, lease);
		} else {
			rm_lease_schedule(rm, lease, LEASE_END, lease->until_us);
			rm_lease_warn_by_clock(rm, lease, now_us);
		}
	}
	rm_kept_warn(rm);
}

bool rm_leases_in_doubt(const struct redmutex *rm)
{
	const int64_t now_us = redmutex_now_us();
	const struct rm_lease *lease;

	TAILQ_FOREACH (lease, &rm->held, turn) {
		if (lease->due_us > now_us + RM_CHECK_WAIT_MS * 1000)
			return false;
		if (lease->until_us <= now_us && lease->query_id != 0)
			return true;
	}
	return false;
}

void rm_leases_connected(struct redmutex *rm)
{
	const int64_t now_us = redmutex_now_us();
	struct rm_lease *lease;

	TAILQ_FOREACH (lease, &rm->held, turn) {
		lease->polled = !lease->absent;
		lease->step = LEASE_ASK;
		lease->due_us = now_us;
		if (lease->absent)
			rm_lease_query(rm, lease);
	}
}
