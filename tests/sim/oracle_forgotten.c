/* SPDX-License-Identifier: MIT */
/* A lock that the server forgets in a crash keeps others out until its holder ends, and no longer.
 */
#include "config.h"

#include "losses.h"

#include <stdlib.h>
#include <string.h>

#include "core/slot/task.h"
#include "core/state/state.h"
#include "core/state/view.h"
#include "oracle.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* By this time after a restart, a daemon without faults has reached the server. */
constexpr int64_t REACHED_US = 1300 * MS;
/* A server's uptime shows its start up to this much too early. */
constexpr int64_t UPTIME_ERROR_US = 2100 * MS;
/* An ended connection may first wait for the answers to its requests. */
constexpr int64_t ENDED_US = 8 * SECOND;

/* The work of a holder with outlasts_loss. It can go on after the oracle's lock has ended. */
struct sim_work {
	struct daemon *daemon;
	struct client *client;
	enum holder_kind kind; /* of its owner, which is the client's connection or process */
	int mutex, at_key;
	char token[TOKEN_SIZE], value[TOKEN_SIZE];
	int64_t fence, granted_us;
	int64_t count;	      /* the fence as the counter has it */
	int64_t lease_end_us; /* by the daemon's clock, as last seen */
	bool is_shared;
	bool is_protected; /* nothing has happened that allows a second holder */
	bool was_restored;
	bool was_removed;   /* by a BREAK, or by a RELEASE through another daemon */
	int64_t heard_us;   /* when its daemon heard of that removal; 0: it has not */
	int64_t missing_us; /* when the server went down that has lost the value; 0: none has */
	int64_t ended_us;   /* when its daemon could see the end of the work; 0: not yet */
	struct event release;
	LIST_ENTRY(sim_work) entry;
};

static struct sim_work *find_work(struct world *world, const char *token)
{
	struct sim_work *work;

	LIST_FOREACH (work, &world->losses.works, entry)
		if (strcmp(work->token, token) == 0)
			return work;
	return NULL;
}

/* Several locks can have one value, if the daemon passes it on. Return: the last one, or NULL. */
static struct sim_work *find_work_by_value(struct world *world, const char *value)
{
	struct sim_work *work;

	LIST_FOREACH (work, &world->losses.works, entry)
		if (strcmp(work->value, value) == 0)
			return work;
	return NULL;
}

static const struct mutex *mutex_of(const struct sim_work *work)
{
	const char *name = mutex_word(work->mutex);

	return table_peek(work->daemon->table, name, strlen(name));
}

static const struct lock *lock_of(const struct sim_work *work)
{
	const struct mutex *mutex = mutex_of(work);

	return mutex ? view_find_any_lock(mutex, work->token) : NULL;
}

static void work_free(struct sim_work *work)
{
	event_cancel(work->daemon->world, &work->release);
	LIST_REMOVE(work, entry);
	free(work);
}

void oracle_work_free_all(struct world *world)
{
	while (!LIST_EMPTY(&world->losses.works))
		work_free(LIST_FIRST(&world->losses.works));
}

/* ------------------------------------------------------------------ the end of the work */
static void end_work(struct sim_work *work)
{
	work->is_protected = false;
	if (!work->ended_us)
		work->ended_us = work->daemon->world->now_us;
}

static void release(struct world *world, struct event *event)
{
	struct sim_work *work = container_of(event, struct sim_work, release);

	if (!work->ended_us && work->daemon->up && !work->daemon->stopping && !world->calm)
		client_release(work->client, work->mutex, work->token);
}

void oracle_work_lost(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	struct sim_work *work = find_work(world, held->token);

	if (!work || work->kind != HOLDER_CONNECTION)
		return;
	work->release.daemon = work->daemon;
	work->release.run = release;
	/* Some holders end while the key is being restored. */
	event_set(world, &work->release,
		  world->now_us + random_of(world, 0, chance(world, 2000) ? 20 * MS : 10 * SECOND));
}

void oracle_work_released(const struct sim_request *release)
{
	struct sim_work *work = find_work(release->daemon->world, release->request.token);

	if (work && work->daemon == release->daemon)
		end_work(work);
	else if (work)
		work->is_protected = false;
}

void oracle_work_owner_ended(const struct client *client, enum holder_kind kind)
{
	struct sim_work *work;

	LIST_FOREACH (work, &client->daemon->world->losses.works, entry)
		if (work->client == client && work->kind == kind)
			end_work(work);
}

struct holder *oracle_work_find_owner(struct daemon *daemon, const char *token)
{
	struct sim_work *work = find_work(daemon->world, token);

	return work && work->kind == HOLDER_PID && !work->ended_us ? &work->client->process : NULL;
}

bool oracle_work_is_trusted(const struct sim_request *request)
{
	struct daemon *daemon = request->daemon;
	const struct sim_work *work;

	LIST_FOREACH (work, &daemon->world->losses.works, entry)
		if (work->daemon == daemon && work->mutex == request->mutex && lock_of(work) &&
		    lock_of(work)->is_forgotten)
			return !oracle_is_clear(daemon, 2 * SECOND);
	return false;
}

/* A forgotten lock ends with its holder, and its lease is no longer than before the loss. */
static void check_end(struct sim_work *work, const struct lock *lock)
{
	struct daemon *daemon = work->daemon;
	struct world *world = daemon->world;
	const struct sim_key *key = &world->server.keys[work->at_key];
	/* While a lost command may still arrive, the holder's lease ends before the key does. */
	const int64_t expiry_us = lock->lease.from_us + lock->lease.ttl_us;

	if (work->ended_us && world->now_us > work->ended_us + ENDED_US &&
	    oracle_is_clear(daemon, ENDED_US) && !oracle_find(world, work->token))
		world_fail(world, "d%d: keeps the forgotten lock %.6s, whose holder has ended",
			   daemon->index, work->token);
	if (!lock->renew && !view_lock_claim(lock)->internal && key_is(key, work->value) &&
	    work->was_restored && !world->traits.slow && !world->traits.cut &&
	    !world->traits.freezes && !strings_have(&world->left, work->value) &&
	    key->expire_ms * MS > server_us(&world->server, daemon_true_us(daemon, expiry_us)) +
					  lock->lease.ttl_us / 25 + 100 * MS)
		world_fail(world, "d%d: the key of the forgotten lock %.6s outlasts its lease",
			   daemon->index, work->token);
}

void oracle_work_check(struct daemon *daemon)
{
	struct world *world = daemon->world;

	for (struct sim_work *work = LIST_FIRST(&world->losses.works), *next; work; work = next) {
		const struct lock *lock = work->daemon == daemon ? lock_of(work) : NULL;

		next = LIST_NEXT(work, entry);
		if (lock)
			work->lease_end_us = view_lock_end_us(lock);
		if (lock && lock->is_forgotten)
			check_end(work, lock);
		/* A late command may still restore the value for a while. */
		else if (!lock && work->daemon == daemon && work->ended_us &&
			 world->now_us > work->ended_us + 2 * STORE_UNSETTLED_US)
			work_free(work);
	}
}

/* ------------------------------------------------------------------ the server */
/* A message names no lock, and may be about this one until the server confirms it again. */
static bool may_seem_removed(const struct sim_work *work)
{
	const struct daemon *daemon = work->daemon;
	const int64_t heard_us =
		daemon->world->losses.removal_heard_us[daemon->index][key_base(work->at_key)];
	const struct lock *lock = daemon->up ? lock_of(work) : NULL;

	return lock && heard_us > view_lock_claim(lock)->confirmed_us;
}

/* A new process has only the uptime to tell that the server has started after the lock's grant. */
static bool may_seem_flushed(const struct sim_work *work)
{
	struct daemon *daemon = work->daemon;
	const struct lock *lock = daemon->up ? lock_of(work) : NULL;

	return lock && daemon->upgraded_us >= daemon->world->server.down_us &&
	       view_lock_claim(lock)->confirmed_us > local_now(daemon) - UPTIME_ERROR_US;
}

void oracle_work_crashing(struct world *world)
{
	struct sim_work *work;

	world->losses.up_us = world->now_us;
	LIST_FOREACH (work, &world->losses.works, entry) {
		const struct sim_lock *held = oracle_find(world, work->token);

		/* A library that holds a lock for another process may drop it after the loss. */
		if (work->kind == HOLDER_PID && !work->was_restored && (!held || held->client))
			work->is_protected = false;
		if (may_seem_removed(work) || may_seem_flushed(work))
			work->is_protected = false;
		if (!work->missing_us)
			work->missing_us = world->server.down_us;
	}
}

void oracle_work_disturbed(struct world *world, int at_key, bool is_crash)
{
	struct sim_work *work;

	world->losses.restored_fences[at_key] = 0;
	LIST_FOREACH (work, &world->losses.works, entry) {
		if (work->at_key != at_key || is_crash)
			continue;
		work->is_protected = false;
		/* A snapshot can undo a removal. */
		if (key_is(&world->server.keys[at_key], work->value)) {
			work->was_removed = false;
			work->heard_us = 0;
		}
	}
}

void oracle_work_counter_loaded(struct world *world, int at_key)
{
	struct sim_key *key = &world->server.keys[at_key];
	struct sim_work *work;

	/* A waiter then has only the restart as a sign of a loss. */
	if (key->fence)
		key->forgotten.was_taken = false;
	/* Before the lock has armed it, the counter looks like that of a released lock. */
	LIST_FOREACH (work, &world->losses.works, entry)
		if (work->at_key == at_key && key->fence >= work->count &&
		    key->prefix != PREFIX_ARMED)
			work->is_protected = false;
}

void oracle_work_heard(struct daemon *daemon, int key, enum store_message message)
{
	struct sim_work *work;

	if (message != STORE_MESSAGE_BROKEN && message != STORE_MESSAGE_FREE)
		return;
	daemon->world->losses.removal_heard_us[daemon->index][key] = local_now(daemon);
	LIST_FOREACH (work, &daemon->world->losses.works, entry)
		if (work->daemon == daemon && work->at_key == key && work->was_removed &&
		    !work->heard_us)
			work->heard_us = daemon->world->now_us;
}

/* An upgrade does not count if the server was down meanwhile. */
static int64_t awake_since_us(const struct daemon *daemon)
{
	const struct world *world = daemon->world;
	const bool was_in_outage = daemon->upgraded_us >= world->server.down_us &&
				   daemon->upgraded_us <= world->losses.up_us;

	return max_i64(daemon->resumed_us, was_in_outage ? 0 : daemon->upgraded_us);
}

/* oracle_removed() notices if a restored value replaces one that a daemon has granted. */
static void check_restored(struct world *world, const struct server_call *call)
{
	struct sim_work *work = find_work_by_value(world, call->value);
	struct sim_forgotten *forgotten = &world->server.keys[call->key].forgotten;

	if (!work)
		world_fail(world, "d%d: restores %.6s, whose holder may never release it",
			   call->daemon, call->value);
	if (call->overwrote_foreign)
		world_fail(world, "d%d: overwrites another program's lock with %.6s", call->daemon,
			   call->value);
	/* A daemon that was frozen may notice a restart long after it. */
	if (world->server.down_us < work->granted_us - 15 * SECOND)
		world_fail(world, "d%d: restores %.6s without a restart", call->daemon,
			   call->value);
	if (work->heard_us && call->submitted_us > work->heard_us &&
	    work->daemon->upgraded_us < work->granted_us &&
	    work->daemon->started_us < work->granted_us)
		world_fail(world, "d%d: restores %.6s, although it has heard of its removal",
			   call->daemon, call->value);
	/* The next claim comes after the end of this lock, and needs no grace period. */
	forgotten->was_taken = forgotten->was_in_use = false;
	forgotten->client = nullptr;
	/* A shared lock's readers have no order among their fences. */
	if (!call->shared)
		world->losses.restored_fences[call->key] = work->fence;
	world->n_restored++;
	LIST_FOREACH (work, &world->losses.works, entry) {
		if (strcmp(work->value, call->value) != 0)
			continue;
		work->missing_us = 0;
		work->was_restored = true;
		/* The next daemon may have found the key gone, and so have given the lock up. */
		work->is_protected &= call->submitted_us >= work->daemon->started_us;
	}
}

static bool will_remove(const struct mutex *mutex, const char *value)
{
	const struct task *task;

	TAILQ_FOREACH (task, &mutex->pending->tasks, entry)
		if (task->kind == TASK_CLEANUP && strcmp(task->op.value, value) == 0)
			return true;
	return view_find_slot(mutex, value) != NULL;
}

/* A restoring command can arrive after the lock's release, so its daemon must still expect it. */
static void check_expected(struct world *world, const struct server_call *call)
{
	const struct sim_work *work = find_work_by_value(world, call->value);
	const struct daemon *daemon = &world->daemons[call->daemon];

	if (!work || !daemon->up || daemon->stopping ||
	    max_i64(daemon->started_us, daemon->upgraded_us) >= call->submitted_us)
		return;
	if (!mutex_of(work) || !will_remove(mutex_of(work), call->value))
		world_fail(world, "d%d: would leave %.6s behind, which a late command restores",
			   call->daemon, call->value);
}

/* Has this command taken or left the key in a way that no OFFER follows? */
static bool makes_no_offer(struct world *world, const struct server_call *call)
{
	const struct sim_key *key = &world->server.keys[call->key];

	if (call->verb == STORE_RELEASE)
		return !key->stands && key->offer.fence != key->fence; /* it has left at once */
	if (call->verb != STORE_ACQUIRE)
		return false;
	return !call->fenced || call->n_slots > 1 || world->traits.outsiders & 1u << call->daemon;
}

void oracle_work_note_command(struct world *world, const struct server_call *call)
{
	struct sim_work *work;

	if (call->restores)
		check_expected(world, call);
	if (call->status != STORE_OK)
		return;
	if (call->restores)
		check_restored(world, call);
	LIST_FOREACH (work, &world->losses.works, entry) {
		const char *removed = call->foreign ? call->value : call->broken;

		work->was_removed |= strcmp(work->value, removed) == 0;
		if (work->at_key == call->key && work->missing_us &&
		    !strings_have(&world->left, call->value) && makes_no_offer(world, call))
			work->is_protected = false;
	}
}

/* ------------------------------------------------------------------ grants */
/* Has each daemon reached the new server in time, and could it then carry out all its commands? */
static bool was_undisturbed(const struct sim_work *work)
{
	struct world *world = work->daemon->world;
	const struct sim_server *server = &world->server;
	const int64_t reached_us = max_i64(world->losses.up_us, server->synced_us) + REACHED_US;
	const bool has_refused = server->refuse_until_us > work->missing_us &&
				 server->refuse_until_us != server->synced_us;

	if (world->traits.cut || world->traits.slow || world->traits.foreign ||
	    world->traits.reloads || has_refused)
		return false;
	for (int i = 0; i < world->traits.n_daemons; i++) {
		struct daemon *daemon = &world->daemons[i];

		if (!oracle_is_clear(daemon, 0) || daemon->trouble_us > reached_us ||
		    awake_since_us(daemon) > work->missing_us - SECOND)
			return false;
	}
	return true;
}

static bool may_be_restored(const struct sim_lock *held)
{
	const struct mutex *mutex = held->lock->mutex;
	const struct mutex_settings *settings = &view_section(mutex)->settings;

	return !held->vanished && view_n_keys(mutex) == 1 && settings->fence &&
	       settings->listen_for_loss;
}

static void check_alone(struct sim_work *work, const struct sim_lock *held)
{
	struct world *world = work->daemon->world;

	if (!work->is_protected || local_now(work->daemon) >= work->lease_end_us)
		return;
	if (work->missing_us ? was_undisturbed(work) : work->was_restored)
		world_fail(world, "d%d: k%d was granted beside the forgotten lock %.6s of d%d",
			   held->daemon->index, held->at_key, work->token, work->daemon->index);
	work->is_protected = false;
}

void oracle_work_granted(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	struct sim_work *work;

	LIST_FOREACH (work, &world->losses.works, entry)
		if (work->at_key == held->at_key && !held->vanished &&
		    !(work->is_shared && held->shared))
			check_alone(work, held);
	if (view_lock_claim(held->lock)->missing_us)
		world_fail(world, "d%d: grants k%d, although it knows that the server lacks it",
			   held->daemon->index, held->at_key);
	/* This holds even if the server's clock is behind the one before. */
	if (held->fence && !held->vanished &&
	    held->fence <= world->losses.restored_fences[held->at_key])
		world_fail(world, "d%d: the fence of k%d is below that of a restored lock",
			   held->daemon->index, held->at_key);
	if (!held->lock->outlasts_loss)
		return;
	work = xcalloc(1, sizeof(*work));
	*work = (struct sim_work){
		.daemon = held->daemon,
		.client = held->client,
		.kind = held->kind,
		.mutex = held->mutex,
		.at_key = held->at_key,
		.fence = held->fence,
		.count = view_lock_claim(held->lock)->fence,
		.granted_us = world->now_us,
		.lease_end_us = held->end_us,
		.is_shared = held->shared,
		.is_protected = may_be_restored(held),
	};
	strcpy(work->token, held->token);
	strcpy(work->value, held->value);
	LIST_INSERT_HEAD(&world->losses.works, work, entry);
	if (held->kind == HOLDER_CONNECTION && !held->client->session_open)
		end_work(work);
}
