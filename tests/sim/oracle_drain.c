/* SPDX-License-Identifier: MIT */
/* Promise 13: a drained daemon grants no new lock, delays no other host, and keeps its waiters. */
#include "config.h"

#include "drain.h"

#include "core/drain.h"
#include "core/state.h"
#include "core/task.h"
#include "oracle.h"

static bool is_drained(const struct daemon *daemon)
{
	return daemon->drain.until_us != 0;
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
	struct sim_request *request;

	TRACE(daemon->world, "d%d: is drained", daemon->index);
	daemon->drain.until_us = local_now(daemon) + 3600 * SECOND;
	daemon->drain.began_us = local_now(daemon);
	note_change(daemon);
	table_drain(daemon->table, daemon->drain.until_us);
	TAILQ_FOREACH (request, &daemon->requests, entry) {
		/* A try from before the drain is served as usual. */
		request->is_exempt = request->request.wait_us == 0;
		if (request->request.kind == REQUEST_ACQUIRE &&
		    request->request.state == REQUEST_WAITING && chance(daemon->world, 2000)) {
			request->is_exempt = true;
			request_set_exempt(&request->request, true);
		}
	}
}

static void end(struct daemon *daemon)
{
	TRACE(daemon->world, "d%d: the drain ends", daemon->index);
	daemon->drain.until_us = 0;
	note_change(daemon);
	table_end_drain(daemon->table);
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
	if (is_drained(daemon))
		end(daemon);
	else
		begin(daemon);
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
	table_restore_drain(daemon->table, daemon->drain.until_us);
}

void drain_choose_exempt(struct sim_request *request)
{
	if (!is_drained(request->daemon))
		return;
	request->met_drain = true;
	request->is_exempt = request->request.is_exempt = chance(request->daemon->world, 1000);
}

/* ------------------------------------------------------------------ checks */
bool oracle_is_held_back(const struct sim_request *request)
{
	return is_drained(request->daemon) && request->request.kind == REQUEST_ACQUIRE &&
	       !request->is_exempt;
}

bool oracle_drain_answered(const struct sim_request *request)
{
	struct daemon *daemon = request->daemon;
	const struct lock_request *base = &request->request;
	const bool is_early = local_now(daemon) - base->arrived_us < request->wait_us;

	if (!oracle_is_held_back(request)) {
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

static bool has_served_request(const struct daemon *daemon, int key)
{
	const struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->request.kind == REQUEST_ACQUIRE && !oracle_is_held_back(request) &&
		    (request->key == key || daemon->reloads))
			return true;
	return false;
}

void oracle_drain_submitted(struct daemon *daemon, const struct store_op *op, int key)
{
	/* A quorum sends the rounds of an earlier command to its servers later. */
	if (!is_drained(daemon) || daemon->world->traits.n_nodes || has_served_request(daemon, key))
		return;
	/* The oracle does not follow the tries of jobs, which are served as usual. */
	if (daemon->world->nested)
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

static bool has_open_acquire(const struct daemon *daemon)
{
	for (int key = 0; key < N_KEYS; key++)
		if (has_served_request(daemon, key))
			return true;
	return false;
}

void oracle_check_drain(struct daemon *daemon)
{
	struct drain_progress progress;
	bool is_done, is_left;

	if (!is_drained(daemon) || daemon->stopping || daemon->has_more)
		return;
	progress = table_drain_progress(daemon->table);
	is_done = progress.n_owned == 0 && progress.n_busy == 0;
	is_left = has_owned_claim(daemon) || has_open_acquire(daemon);
	if (is_done && is_left)
		world_fail(daemon->world, "d%d: the drain is said to be done, and is not",
			   daemon->index);
	if (!is_done && !is_left && daemon->world->traits.faultless && daemon_idle(daemon) &&
	    !daemon->world->traits.n_nodes && !has_planned_removal(daemon))
		world_fail(daemon->world, "d%d: the drain is done, and is not said to be",
			   daemon->index);
}
