/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_ORACLE_H
#define REDMUTEXD_TESTS_SIM_ORACLE_H
/*
 * The oracle checks the promises of PROTOCOL.md. It sees everything at once: all clocks, the data
 * of all servers, each request and each answer.
 *
 *	oracle.c		locks as their holders see them, for all checks
 *	oracle_drain.c		a drain waits for all jobs, and then grants no new lock
 *	oracle_forgotten.c	a lock that is lost in a crash is kept for its holder
 *	oracle_grants.c		exclusion, order, fairness between hosts, and fences
 *	oracle_loss.c		holders hear of a loss, and get time to stop
 *	oracle_margin.c		holders get time to stop after their lease
 *	oracle_nest.c		nested locks
 *	oracle_notices.c	EXPIRING and LOST
 *	oracle_once.c		work is skipped after a success, and only then
 *	oracle_order.c		priorities, turns among users, and kept places
 *	oracle_outages.c	an outage is reported while it lasts, and only then
 *	oracle_replicas.c	a value that the replicas lack is given up
 *	oracle_requests.c	each answer is true, and arrives in time
 *	oracle_waits.c		no client waits in vain, and nothing is left at the end
 */
#include "world.h"

constexpr int64_t MS = 1000;
#define SECOND (1000 * MS)

static inline int64_t local_now(struct daemon *daemon)
{
	return daemon_local_us(daemon, daemon->world->now_us);
}

/* Could the holder rely on the lock at this moment of true time? */
bool sim_lock_is_valid_at(const struct sim_lock *held, int64_t at_us);
/* Is a lock at this key valid now that was granted at since_us or earlier? */
bool oracle_has_live_lock(struct world *world, int at_key, int64_t since_us);
/*
 * True if the daemon may still treat an ended lock as held. That happens if another daemon releases
 * the lock or the store loses it, and lasts until this daemon's next comparison.
 */
bool oracle_is_outdated(struct daemon *daemon, int key);
/* True if the daemon, its connections and the store have had no fault for the last for_us. */
bool oracle_is_clear(struct daemon *daemon, int64_t for_us);

/* Checks everything that a grant could break. */
void oracle_check_grant(struct sim_lock *held, const struct sim_request *request);
void oracle_check_promised(struct sim_lock *held);
/* For a granted request: checks that no earlier request is still waiting. */
void oracle_check_order(const struct sim_request *request);
/*
 * The next four are for ACQUIREs. If clients use priorities, turns or kept places,
 * oracle_check_exceptions() replaces oracle_check_order().
 */
bool oracle_is_outranked(const struct sim_request *request);
void oracle_order_requested(struct sim_request *request);
void oracle_order_answered(const struct sim_request *request);
void oracle_check_exceptions(const struct sim_request *request);

void oracle_once_released(struct sim_request *release, const struct sim_lock *held);
void oracle_once_answered(const struct sim_request *request);
/* Nobody is granted the lock while a mark lasts. */
void oracle_once_granted(const struct sim_lock *held);
/* A success ends the wait on all hosts at once. */
void oracle_check_once_waiters(struct daemon *daemon);

/* No command may store or renew a value that the replicas have failed to confirm. */
void oracle_check_prolonging(struct daemon *daemon, const struct store_op *op);
void oracle_check_replicated(const struct sim_lock *held);
/* After giving up a value, a daemon enters the queue of hosts at its end. */
void oracle_check_turn_used(struct daemon *daemon, const struct store_op *op, int key);

/* Notes the margin that the holder is owed, while its daemon has the lock. */
void oracle_note_margin(struct sim_lock *held);
/* The lock is about to end for its holder. */
void oracle_margin_note_end(const struct sim_lock *held);
/* Checks that the holder before this new lock has had its margin. */
void oracle_check_margin(const struct sim_lock *held);

void oracle_check_latency(struct sim_request *request, bool answered);
void oracle_check_comparisons(struct daemon *daemon);
void oracle_check_listening(struct daemon *daemon);
/* If a hung daemon still listens for an expired lock, the next holder gets a grace period. */
void oracle_expired(struct world *world, int index);
void oracle_loss_reported(const struct sim_lock *held);
/* No lock is granted while a listening holder stops, after a flush or a BREAK. */
void oracle_check_overlap(const struct sim_lock *held);
/* After a restart of the store without its data, no new claim is granted for 3 s. */
void oracle_check_restart(const struct sim_lock *held);
/* The longest grace period that the events so far can cause; 0: none. */
int64_t oracle_longest_grace_us(const struct world *world, int key);
/* How long a grace period and the command after it may keep a request beyond its wait. */
int64_t oracle_grace_allowance_us(const struct sim_request *request);
/* Checks that the answer to an ACQUIRE was delayed as long as needed, and no longer. */
void oracle_check_grace(const struct sim_request *request);
/*
 * During a grace period, the daemon keeps a value that was once confirmed, even without replicas.
 */
bool oracle_may_be_in_grace(struct daemon *daemon, int key, const char *value);
/* Checks the choice between "locked" and "unavailable" in the answer to an ACQUIRE. */
void oracle_check_outage(const struct sim_request *request);
/* Since when the slot lingers for linger_ms, by its daemon's clock; CLOCK_NEVER: it does not. */
int64_t oracle_lingering_since_us(struct daemon *daemon, const struct slot *slot);
/* True while the daemon keeps its claim, and all clients out, for a holder that may be stopping. */
bool oracle_protects_former_holder(const struct sim_request *request);
void oracle_check_waiters(struct daemon *daemon);
void oracle_check_budget(struct daemon *daemon);
/* The next daemon must find the present leases of an exclusive lock and its claim. */
void oracle_check_journal(const struct sim_lock *held);

#endif
