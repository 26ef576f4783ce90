/* SPDX-License-Identifier: MIT */
/*
 * Promise 13: a drain is done only when the jobs have finished. The daemon then grants no new lock,
 * delays no other host, and keeps its waiters.
 */
#include "config.h"

#include "drain.h"

#include <limits.h>

#include "core/slot/task.h"
#include "core/state/state.h"
#include "core/state/view.h"
#include "core/table_drain.h"
#include "jobs.h"
#include "oracle.h"

constexpr int64_t DRAIN_US = 3600 * SECOND_US;
constexpr int64_t QUIET_US = 2 * SECOND_US;
constexpr int64_t HEAD_START_US = 3 * SECOND_US;

static bool is_drained(const struct daemon *daemon)
{
	return daemon->drain.until_us != 0 && !daemon->drain.is_waiting;
}

/* ------------------------------------------------------------------ the administrator */
/* Requests that were open at the beginning or end of a drain get their usual time anew. */
static void note_change(struct daemon *daemon)
{
	struct sim_request *request;

	daemon_trouble(daemon);
	for (int i = 0; i < N_KEYS; i++)
		oracle_cause(daemon, i);
	TAILQ_FOREACH (request, &daemon->requests, entry) {
		request->met_drain = true;
		request->is_exempt = false;
		request->met_foreign_us = request->first_us = 0;
	}
}

static void begin(struct daemon *daemon)
{
	TRACE(daemon->world, "d%d: a drain begins", daemon->index);
	daemon->drain.until_us = local_now(daemon) + DRAIN_US;
	daemon->drain.is_waiting = true;
	note_change(daemon);
	table_drain(daemon->table, daemon->drain.until_us);
}

/*
 * Any lock may enclose the administrator. Few worlds are ever quiet, so some drains are declared
 * done whatever is left, as a state file of 1.1.0 may do.
 */
static void finish(struct daemon *daemon)
{
	struct sim_request *request;

	if (!table_drain_can_finish(daemon->table, UINT_MAX) && !chance(daemon->world, 5000))
		return;
	TRACE(daemon->world, "d%d: is drained", daemon->index);
	daemon->drain.is_waiting = false;
	daemon->drain.began_us = local_now(daemon);
	note_change(daemon);
	table_drain_finish(daemon->table);
	/* A try from before is served as usual. */
	TAILQ_FOREACH (request, &daemon->requests, entry)
		request->is_exempt = request->request.wait_us == 0;
}

static void end(struct daemon *daemon)
{
	struct sim_request *request;

	/* A parked waiter starts anew, so a restart since its last attempt gives no grace period.
	 */
	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->request.is_parked)
			request->denied_run_id = 0;
	TRACE(daemon->world, "d%d: the drain ends", daemon->index);
	daemon->drain.until_us = 0;
	daemon->drain.is_waiting = false;
	note_change(daemon);
	table_drain_end(daemon->table);
}

static void toggle(struct world *world, struct event *event)
{
	struct daemon *daemon = container_of(event, struct daemon, drain.event);
	const int64_t limit_us = (world->slow_jobs ? 8 : 60) * world->traits.hold_us + 50 * MS;

	if (world->calm)
		return;
	event_set(world, event, world->now_us + random_of(world, 1, limit_us));
	if (!daemon->up || daemon->frozen || daemon->stopping)
		return;
	daemon_settle(daemon);
	if (!daemon->drain.until_us)
		begin(daemon);
	else if (daemon->drain.is_waiting && chance(world, 8000))
		finish(daemon);
	else
		end(daemon);
	daemon_turn(daemon);
}

void drains_begin(struct world *world)
{
	for (int i = 0; i < world->traits.n_daemons; i++) {
		world->daemons[i].drain.event.run = toggle;
		event_set(world, &world->daemons[i].drain.event,
			  world->now_us + random_of(world, 1, 20 * world->traits.hold_us));
	}
}

void drains_end(struct world *world)
{
	for (int i = 0; i < MAX_DAEMONS; i++)
		event_cancel(world, &world->daemons[i].drain.event);
}

void drain_recover(struct daemon *daemon)
{
	/* The state file has a drain, but not the end of the last lock. */
	if (!daemon->drain.until_us)
		daemon->drain.busy_until_us = 0;
	table_drain_restore(daemon->table, daemon->drain.until_us, daemon->drain.is_waiting);
}

void drain_choose_exempt(struct sim_request *request)
{
	request->met_drain = request->daemon->drain.until_us != 0;
	if (!is_drained(request->daemon))
		return;
	request->is_exempt = request->request.is_exempt = chance(request->daemon->world, 1000);
}

/* ------------------------------------------------------------------ checks */
void oracle_drain_lock_ended(struct daemon *daemon)
{
	daemon->drain.busy_until_us = local_now(daemon) + QUIET_US;
}

bool oracle_is_held_back(const struct sim_request *request)
{
	if (request->daemon->drain.is_waiting)
		return request->request.options.once_ms && request->request.is_parked;
	return is_drained(request->daemon) && request->request.kind == REQUEST_ACQUIRE &&
	       !request->is_exempt;
}

/* The other checks excuse a waiter with once= while it is parked. This one demands that it was. */
static void check_head_start_given(const struct sim_request *request)
{
	struct daemon *daemon = request->daemon;
	const struct lock_request *base = &request->request;
	const int64_t granted_us = base->lock->granted_us;

	if (request->hung_up_us >= 0)
		return; /* it has become a try */
	if (base->options.once_ms && granted_us > daemon->drain.until_us - DRAIN_US &&
	    granted_us - base->arrived_us < min_i64(request->wait_us, HEAD_START_US))
		world_fail(daemon->world, "d%d: other hosts got no head start for %s",
			   daemon->index, mutex_word(request->mutex));
}

bool oracle_drain_answered(const struct sim_request *request)
{
	struct daemon *daemon = request->daemon;
	const struct lock_request *base = &request->request;
	const bool is_early = local_now(daemon) - base->arrived_us < request->wait_us;

	if (daemon->drain.is_waiting && base->outcome == OUTCOME_OK) {
		if (base->kind == REQUEST_ACQUIRE && base->lock)
			check_head_start_given(request);
		/* A script continues only now, however long the store has taken. */
		if (base->kind == REQUEST_RELEASE && request->was_live && !request->of_other)
			oracle_drain_lock_ended(daemon);
	}
	if (!is_drained(daemon) || !oracle_is_held_back(request)) {
		if (base->is_parked && base->outcome == OUTCOME_ALREADY_LOCKED)
			world_fail(daemon->world,
				   "d%d: %s was refused for a drain that does not apply",
				   daemon->index, mutex_word(request->mutex));
		return false;
	}
	if (base->outcome == OUTCOME_OK)
		world_fail(daemon->world, "d%d: %s was granted during a drain", daemon->index,
			   mutex_word(request->mutex));
	if (base->outcome == OUTCOME_ALREADY_LOCKED && is_early)
		world_fail(daemon->world, "d%d: a drain has ended a wait for %s", daemon->index,
			   mutex_word(request->mutex));
	return base->outcome == OUTCOME_ALREADY_LOCKED;
}

void oracle_drain_job_granted(const struct job *job)
{
	const struct lock_request *request = &job->acquire;
	const int64_t done_us = job->daemon->drain.began_us;

	if (!is_drained(job->daemon) || request->lock->parent ||
	    request->lock->granted_us <= done_us)
		return;
	if (request->wait_us != 0 || request->arrived_us > done_us)
		world_fail(job->daemon->world, "d%d: %s was granted to a job during a drain",
			   job->daemon->index, mutex_word(job->mutex));
}

/* True if the job of this daemon waits for a lock that is not a child. */
static bool is_queued_at(const struct job *job, const struct daemon *daemon)
{
	return job->daemon == daemon && job->phase == JOB_WAITING &&
	       job->acquire.state == REQUEST_WAITING && !job->acquire.parent;
}

/* No job is exempt, so only its try from before the drain was done is still served. */
static bool has_served_job(const struct daemon *daemon)
{
	const struct world *world = daemon->world;

	for (const struct job *job = world->jobs; job < world->jobs + world->n_jobs; job++)
		if (is_queued_at(job, daemon) && job->acquire.wait_us == 0)
			return true;
	return false;
}

static bool has_served_request(const struct daemon *daemon, int key)
{
	const struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->request.kind == REQUEST_ACQUIRE && !oracle_is_held_back(request) &&
		    (request->key == key || daemon->reloads))
			return true;
	return has_served_job(daemon);
}

void oracle_drain_submitted(struct daemon *daemon, const struct store_op *op, int key)
{
	/* A quorum sends the rounds of an earlier command to its servers later. */
	if (!is_drained(daemon) || daemon->world->traits.n_nodes || has_served_request(daemon, key))
		return;
	/* The requests of an upgrade are in no list while its table is loaded. */
	if (daemon->upgraded_us == daemon->world->now_us)
		return;
	if (op->verb == STORE_ACQUIRE || op->queuing.enter)
		world_fail(daemon->world, "d%d: asks for k%d during a drain", daemon->index, key);
}

/* True if the daemon has any claim but those of detached locks. */
static bool has_owned_claim(struct daemon *daemon)
{
	const struct mutex *mutex;
	const struct slot *slot;

	TAILQ_FOREACH (mutex, &daemon->table->mutexes, entry) {
		TAILQ_FOREACH (slot, &mutex->slots, entry) {
			const struct lock *lock;

			if (slot->state != MUTEX_FREE && slot->n_locks == 0)
				return true;
			TAILQ_FOREACH (lock, &slot->locks, slot_entry)
				if (lock->owner->kind != HOLDER_NOBODY || lock->placeholder)
					return true;
		}
	}
	return false;
}

/* The value of a lock whose lease has ended is removed only after the holder's time to stop. */
static bool has_planned_removal(struct daemon *daemon)
{
	const struct mutex *mutex;
	const struct task *task;

	TAILQ_FOREACH (mutex, &daemon->table->mutexes, entry)
		TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
			if (task->kind == TASK_CLEANUP && !task->answered)
				return true;
	return false;
}

/* A lock that has ended keeps its claim for its children. */
static bool has_kept_parent(struct daemon *daemon)
{
	const struct mutex *mutex;

	TAILQ_FOREACH (mutex, &daemon->table->mutexes, entry)
		for (const struct lock *lock = NULL; (lock = view_next_any_lock(mutex, lock));)
			if (lock->ended && lock_has_children(lock))
				return true;
	return false;
}

static bool has_open_acquire(const struct daemon *daemon)
{
	for (int key = 0; key < N_KEYS; key++)
		if (has_served_request(daemon, key))
			return true;
	return false;
}

/* A head start ends with the first look at the key after 3 s. */
static void check_head_starts(struct daemon *daemon)
{
	struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry) {
		if (!oracle_is_held_back(request))
			continue;
		request->excused_us = daemon->world->now_us;
		if (daemon->world->traits.faultless &&
		    local_now(daemon) - request->request.arrived_us > 4500 * MS)
			world_fail(daemon->world, "d%d: a waiting drain blocks %s", daemon->index,
				   mutex_word(request->mutex));
	}
}

/* The number of owned locks that their holders still rely on. */
static unsigned count_running(struct daemon *daemon)
{
	const struct world *world = daemon->world;
	const struct sim_lock *held;
	unsigned n = 0;

	TAILQ_FOREACH (held, &daemon->locks, daemon_entry)
		n += held->known && held->kind != HOLDER_NOBODY && !held->vanished &&
		     !held->died_us && sim_lock_is_valid_at(held, world->now_us);
	for (const struct job *job = world->jobs; job < world->jobs + world->n_jobs; job++)
		n += job->daemon == daemon && job->phase == JOB_HOLDING && job_lock(job);
	return n;
}

/* A reboot would end this waiter. It must be scheduled, or have no slot beside this host's locks.
 */
static void check_left_behind(struct daemon *daemon, const struct lock_request *request, int mutex)
{
	/* A shared lock keeps out all of the slots that a reload has added. */
	const bool is_shared =
		request->mutex->n_locks > 0 && request->mutex->first_slot.claim.shared;
	const bool is_behind_locks =
		is_shared || request->mutex->n_locks >= mutex_n_slots(request->mutex);

	if (request->wait_us == 0 || !(request->options.once_ms || is_behind_locks))
		world_fail(daemon->world, "d%d: the drain does not wait for a client of %s",
			   daemon->index, mutex_word(mutex));
}

static void check_waiters_left_behind(struct daemon *daemon)
{
	const struct world *world = daemon->world;
	const struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->request.kind == REQUEST_ACQUIRE &&
		    request->request.state == REQUEST_WAITING)
			check_left_behind(daemon, &request->request, request->mutex);
	for (const struct job *job = world->jobs; job < world->jobs + world->n_jobs; job++)
		if (is_queued_at(job, daemon))
			check_left_behind(daemon, &job->acquire, job->mutex);
}

/*
 * If a waiting drain could be done now, no job may be unfinished. Its conditions rarely hold
 * together, so each is also checked alone.
 */
static void check_promise(struct daemon *daemon)
{
	const struct drain_progress progress = table_drain_progress(daemon->table);
	const bool needs_only_holders = table_drain_can_finish(daemon->table, UINT_MAX);
	const unsigned n_running = count_running(daemon);

	if ((needs_only_holders || progress.is_quiet) &&
	    local_now(daemon) < daemon->drain.busy_until_us)
		world_fail(daemon->world, "d%d: the drain does not wait for a client's next lock",
			   daemon->index);
	if (!needs_only_holders && progress.n_busy > 0)
		return;
	check_waiters_left_behind(daemon);
	if (progress.n_owned < n_running ||
	    (n_running > 0 && table_drain_can_finish(daemon->table, n_running - 1)))
		world_fail(daemon->world, "d%d: the drain does not wait for a holder",
			   daemon->index);
}

/* A second drain waits exactly as long as the daemon has anything left. */
static void check_progress(struct daemon *daemon)
{
	const struct drain_progress progress = table_drain_progress(daemon->table);
	const bool is_done = progress.n_owned == 0 && progress.n_busy == 0;
	const bool is_left = has_owned_claim(daemon) || has_open_acquire(daemon);

	if (is_done && is_left)
		world_fail(daemon->world, "d%d: the drain is said to be done, and is not",
			   daemon->index);
	if (!is_done && !is_left && daemon->world->traits.faultless && daemon_idle(daemon) &&
	    !daemon->world->traits.n_nodes && !has_planned_removal(daemon) &&
	    !has_kept_parent(daemon))
		world_fail(daemon->world, "d%d: the drain is done, and is not said to be",
			   daemon->index);
}

static void check_daemon(struct daemon *daemon)
{
	if (daemon->drain.is_waiting) {
		check_head_starts(daemon);
		check_promise(daemon);
	} else if (is_drained(daemon) && !daemon->stopping && !daemon->has_more) {
		check_progress(daemon);
	}
}

void oracle_check_drains(struct world *world)
{
	for (int i = 0; i < world->traits.n_daemons; i++)
		if (world->daemons[i].up)
			check_daemon(&world->daemons[i]);
}
