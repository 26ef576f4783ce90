/* SPDX-License-Identifier: MIT */
/* Checks each grant: exclusion, order, fairness between hosts, and fences. */
#include "config.h"

#include "oracle.h"

#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "drain.h"
#include "nodes.h"
#include "proto/basics.h"
#include "server_queue.h"

/* ------------------------------------------------------------------ other holders */
/*
 * Promise 1: two clients never hold one mutex, or one slot, while both leases are valid, unless
 * they share it.
 */
static void check_exclusion(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	const struct sim_lock *other;

	if (held->vanished || !sim_lock_is_valid_at(held, world->now_us))
		return;
	TAILQ_FOREACH (other, &world->server.keys[held->at_key].locks, key_entry) {
		if (other != held && !other->vanished && !(other->shared && held->shared) &&
		    sim_lock_is_valid_at(other, world->now_us))
			world_fail(world, "two hold k%d: %.6s of d%d and %.6s of d%d", held->at_key,
				   other->token, other->daemon->index, held->token,
				   held->daemon->index);
	}
}

/* Promise 6: the store has the value of the holder. */
static void check_stands(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	const struct sim_key *key = world_key(world, held->at_key);

	if (oracle_relies_on(held) && !world_stands_as(world, held->at_key, held->value))
		world_fail(world, "%.6s of d%d was granted, but k%d is %.6s and not %.6s",
			   held->token, held->daemon->index, held->at_key,
			   key->stands ? key->value : "free", held->value);
}

/*
 * Did the slot have a holder when this daemon sent its ACQUIRE? Slots above n_slots are left over
 * from a reload. In those slots, only this daemon's locks count, because other daemons may not know
 * that the slots exist.
 */
static bool is_slot_held(const struct sim_lock *held, unsigned slot, unsigned n_slots)
{
	struct world *world = held->daemon->world;
	const int at_key = slot_key(held->key, slot);
	const struct sim_lock *other;

	if (at_key == held->at_key)
		return true;
	if (slot <= n_slots)
		return oracle_has_live_lock(
			world, at_key,
			daemon_true_us(held->daemon, view_lock_claim(held->lock)->lease.from_us));
	TAILQ_FOREACH (other, &world->server.keys[at_key].locks, key_entry) {
		if (other->daemon == held->daemon && !other->vanished &&
		    sim_lock_is_valid_at(other, world->now_us))
			return true;
	}
	return false;
}

/*
 * Promise 1: N slots have at most N holders, with numbers from 1 to N. After a reload has reduced
 * N, nothing is granted until fewer than N slots are taken.
 */
static void check_slots(const struct sim_lock *held, const struct sim_request *request)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	const unsigned n_slots = oracle_n_slots(world, held->mutex);
	unsigned n = 0;

	if (n_slots < 2 || request->reloads != daemon->reloads || request->moved)
		return;
	if (held->lock->slot_no > n_slots ||
	    (!held->lock->slot_no && daemon->settings[held->mutex].n_slots > 1))
		world_fail(world, "d%d: slot %u of %u was granted", daemon->index,
			   held->lock->slot_no, n_slots);
	for (unsigned slot = 1; slot <= MAX_SLOTS; slot++)
		n += is_slot_held(held, slot, n_slots);
	if (n > n_slots && !held->vanished)
		world_fail(world, "%u hold k%d, which has %u slots", n, held->key, n_slots);
}

/*
 * After a reload to one slot, no shared lock is granted while a former slot has a holder. Only the
 * first lock of a shared claim is checked, because a daemon that has not reloaded may take a slot
 * later.
 */
static void check_alone(const struct sim_lock *held, const struct sim_request *request)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	const int64_t sent_us = daemon_true_us(daemon, view_lock_claim(held->lock)->lease.from_us);
	const struct sim_lock *other;
	char *joined;

	/* A reload updates the mutexes in batches, so read the settings from the mutex. */
	if (held->shared && view_section(held->lock->mutex)->settings.n_slots > 1)
		world_fail(world, "d%d: k%d is shared, and has slots", daemon->index, held->key);
	if (!held->shared || held->mutex >= N_EXACT || held->vanished ||
	    world->traits.ttl_ms < 1000 || world->traits.short_ttls ||
	    daemon->settings[held->mutex].linger_ms > 0)
		return;
	joined = daemon->joined[held->mutex];
	if (strcmp(joined, held->value) == 0)
		return;
	strcpy(joined, held->value);
	for (unsigned slot = 2; slot <= daemon->known_slots[held->mutex]; slot++) {
		TAILQ_FOREACH (other, &world->server.keys[slot_key(held->key, slot)].locks,
			       key_entry) {
			if (oracle_relies_on(other) && other->granted_us < request->arrived_us &&
			    other->granted_us < sent_us)
				world_fail(world, "d%d: k%d is shared, and %.6s of d%d has slot %u",
					   daemon->index, held->key, other->token,
					   other->daemon->index, slot);
		}
	}
}

/*
 * Promise 1: no slot is granted beside a shared lock from before a reload. Later shared locks are
 * not checked: their daemons do not know of the reload.
 */
static void check_beside_shared(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;
	const struct claim *claim = view_lock_claim(held->lock);
	const struct sim_lock *other;

	if (held->shared || held->vanished || held->at_key == held->key)
		return;
	TAILQ_FOREACH (other, &world->server.keys[held->key].locks, key_entry)
		if (other->shared && oracle_relies_on(other) &&
		    other->granted_us < world->server.keys[held->at_key].claimed_us)
			world_fail(world,
				   "d%d: slot %u of k%d is granted beside shared %.6s of d%d",
				   held->daemon->index, claim->slot_no, held->key, other->token,
				   other->daemon->index);
}

/* Promise 1: a lease ends before the value in the store expires. */
void oracle_check_promised(struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	const struct sim_key *key = &world->server.keys[held->at_key];
	int64_t over_us;

	/* At a quorum, nodes_check_locks() makes a stricter check. */
	if (!held->live || held->vanished || world->traits.n_nodes || !key_is(key, held->value))
		return;
	over_us = server_us(&world->server, daemon_true_us(daemon, held->end_us)) -
		  key_expire_ms(key, held->value) * MS;
	if (over_us > 0)
		world_fail(world, "d%d: the lease of %.6s ends %lld us after its key",
			   daemon->index, held->token, (long long)over_us);
	/* If the host dies, only the key keeps others out until a long hold is over. */
	if (held->lock->hold_until_us > held->lock->lease.from_us + held->lock->lease.ttl_us + MS &&
	    server_us(&world->server, daemon_true_us(daemon, held->lock->hold_until_us)) >
		    key_expire_ms(key, held->value) * MS)
		world_fail(world, "d%d: the key of %.6s expires before its hold is over",
			   daemon->index, held->token);
}

/* Nobody acquires the mutex before the hold of the last lock is over. */
static void check_rested(const struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	struct sim_key *key = &world->server.keys[held->at_key];
	const int64_t until_us = held->lock->hold_until_us;

	if (world->now_us < key->kept_until_us && !world->traits.n_nodes && !held->vanished)
		world_fail(world, "d%d: k%d was granted %lld us before a hold of it is over",
			   daemon->index, held->at_key,
			   (long long)(key->kept_until_us - world->now_us));
	key->kept_until_us = until_us && !held->vanished ? daemon_true_us(daemon, until_us) : 0;
}

/* ------------------------------------------------------------------ order */
/* Promise 2: local waiters are served first come, first served, whatever their mode. */
void oracle_check_order(const struct sim_request *request)
{
	const struct sim_request *other;

	for (other = TAILQ_FIRST(&request->daemon->requests); other != request;
	     other = TAILQ_NEXT(other, entry)) {
		if (other->mutex == request->mutex && other->request.kind == REQUEST_ACQUIRE &&
		    other->request.state == REQUEST_WAITING && !oracle_is_held_back(other))
			world_fail(request->daemon->world,
				   "d%d: %s was granted to one who came %lld us after another that "
				   "waits",
				   request->daemon->index, mutex_word(request->mutex),
				   (long long)(request->arrived_us - other->arrived_us));
	}
}

/* The first waiter of a daemon, if other daemons must know of it by now; NULL: there is none. */
static const struct sim_request *contender(struct daemon *daemon, int key)
{
	struct world *world = daemon->world;
	const int64_t known = 300 * MS;
	struct sim_request *request;

	if (!daemon->up || daemon->stopping || daemon->frozen || oracle_is_outdated(daemon, key) ||
	    !sim_store_connected(daemon->stores[0]) ||
	    world->now_us - sim_store_watching_since_us(daemon->stores[0], key) < known ||
	    /* A delayed answer also delays those behind it. */
	    world->now_us - daemon->trouble_us < known + 2 * world->traits.slow_us ||
	    world->now_us - daemon->granted_us[key] < known)
		return NULL;
	TAILQ_FOREACH (request, &daemon->requests, entry) {
		/* With linger_ms, other daemons learn of a waiter only from its next attempt. */
		if (request->key == key && daemon->settings[request->mutex].linger_ms > 0 &&
		    (daemon->yielded_us[request->mutex] == CLOCK_NEVER ||
		     world->now_us - daemon->yielded_us[request->mutex] < known))
			return NULL;
		if (request->key == key && request->request.kind == REQUEST_ACQUIRE &&
		    request->request.state == REQUEST_WAITING && request->wait_us > 0 &&
		    !oracle_is_held_back(request))
			return world->now_us - request->arrived_us > known ? request : NULL;
	}
	return NULL;
}

/*
 * Promise 7: a mutex that daemons use all the time is left free now and then, for programs that
 * poll.
 */
static void check_pauses(const struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	struct sim_key *key = &world->server.keys[held->key];
	const int64_t slack_us = 2 * SECOND + 4 * world->traits.timeout_ms * MS;

	/* With long jobs, another slot can be granted before any release allows a pause. */
	if (world->slow_jobs && oracle_n_slots(world, held->mutex) > 1)
		return;
	if (key->passes++ == 0)
		key->busy_us = world->now_us;
	/* There is no pause while clients share the mutex. */
	if (!held->shared && world->now_us - key->busy_us > 4800 * MS + slack_us &&
	    !daemon->reloads && oracle_is_clear(daemon, slack_us))
		world_fail(world, "k%d was passed on for %lld ms without a pause", held->key,
			   (long long)((world->now_us - key->busy_us) / MS));
}

/*
 * True if the daemon is configured with fewer slots than n_slots, or than it had before a reload.
 * It must then wait until the number of holders is below its own limit, so other daemons may
 * overtake it.
 */
static bool awaits_fewer_slots(struct daemon *daemon, int mutex, unsigned n_slots)
{
	const unsigned configured = daemon->settings[mutex].n_slots;
	const struct mutex *known = daemon_mutex(daemon, mutex);

	return configured < n_slots || (known && view_n_keys(known) > configured);
}

/*
 * Promise 7: while another daemon has an older waiter, handoff_limit bounds the number of grants
 * that this daemon makes in a row.
 */
static void check_turns(const struct sim_lock *held, const struct sim_request *request)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	struct sim_key *key = &world->server.keys[held->key];
	const struct mutex_settings *settings = &view_section(held->lock->mutex)->settings;
	const unsigned limit =
		(3 * settings->handoff_limit + 10) * oracle_n_slots(world, held->mutex);
	const int64_t queued_us = daemon_true_us(daemon, request->request.queued_us);
	bool others = false;

	for (int i = 0; i < world->traits.n_daemons; i++) {
		const struct sim_request *waiter;

		if (i == daemon->index)
			continue;
		key->streak[i] = 0;
		waiter = contender(&world->daemons[i], held->key);
		others = others ||
			 (waiter && !waiter->met_drain && waiter->arrived_us < queued_us &&
			  !awaits_fewer_slots(&world->daemons[i], held->mutex, settings->n_slots));
	}
	if (!others || held->shared || world->now_us - daemon->trouble_us < SECOND) {
		key->streak[daemon->index] = 0;
		return;
	}
	key->streak[daemon->index]++;
	if (key->streak[daemon->index] > limit && !daemon->reloads)
		world_fail(world, "d%d got k%d %u times in a row while others wait", daemon->index,
			   held->key, key->streak[daemon->index]);
}

/* The request that the daemon serves next with this key; NULL: none waits. */
static struct sim_request *first_waiting(struct daemon *daemon, int key)
{
	struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry)
		if (request->key == key && request->request.kind == REQUEST_ACQUIRE &&
		    request->request.state == REQUEST_WAITING && !oracle_is_held_back(request))
			return request;
	return NULL;
}

/* Does the request wait for other hosts, and not for clients of its own daemon or for the store? */
static bool is_refused(const struct sim_request *request)
{
	const enum mutex_state state = view_state(request->request.mutex);

	return (state == MUTEX_ELSEWHERE || state == MUTEX_ACQUIRING) &&
	       !request->request.mutex->pending->failure.any;
}

/*
 * The waiter's time in the queue of hosts. After a value that the replicas did not confirm, its
 * daemon goes to the end of that queue.
 */
static int64_t queued_since_us(const struct sim_request *waiter)
{
	const int64_t failed_us = waiter->daemon->replication[waiter->key].failed_us;

	return max_i64(waiter->arrived_us, failed_us);
}

/*
 * Was the daemon's last entry in the queue of hosts older than this waiter of another daemon? An
 * entry keeps its place if its first waiter gives up.
 */
static bool was_ahead(const struct daemon *daemon, int key, const struct sim_request *waiter)
{
	const int64_t since_us = daemon->world->server.keys[key].entered_us[daemon->index];

	return since_us && since_us < queued_since_us(waiter) + 10 * MS;
}

/*
 * Promise 7: hosts are served in the order of arrival, so no host overtakes a waiter more than
 * twice. The queue of hosts does not apply to tries, or during a gap.
 */
void oracle_acquired(struct daemon *daemon, int key)
{
	struct world *world = daemon->world;
	const struct sim_request *winner = daemon->up ? first_waiting(daemon, key) : NULL;

	/* With other orders, a daemon's first waiter need not be its oldest. */
	if (world->traits.order != ORDER_PLAIN || !winner || !winner->request.wait_us ||
	    hosts_is_gap_open(&world->server, key) ||
	    world->traits.outsiders & 1u << daemon->index || daemon->reloads)
		return;
	for (int i = 0; i < world->traits.n_daemons; i++) {
		struct daemon *other = &world->daemons[i];
		struct sim_request *waiter =
			contender(other, key) ? first_waiting(other, key) : NULL;

		if (other == daemon || !waiter || world->traits.outsiders & 1u << i ||
		    other->reloads || waiter->met_drain || !is_refused(waiter) ||
		    !waiter->request.wait_us ||
		    queued_since_us(waiter) + world->server.keys[key].entry_delay_us[i] >
			    winner->arrived_us - 10 * MS ||
		    was_ahead(daemon, key, waiter) ||
		    awaits_fewer_slots(other, waiter->mutex,
				       daemon->settings[winner->mutex].n_slots))
			continue;
		if (++waiter->n_overtaken[daemon->index] > 2)
			world_fail(world,
				   "d%d has got k%d three times before an older request of d%d",
				   daemon->index, key, i);
	}
}

void oracle_note_writer(struct daemon *daemon, const struct store_op *op, int key)
{
	const struct sim_lock *held;

	if (!op->shared || op->status != STORE_OK)
		return;
	daemon->closed[key][0] = '\0';
	/* A command that announces a local writer says nothing about other hosts. */
	if (op->verb != STORE_CHECK || !op->writer_waits || op->writer_ms)
		return;
	TAILQ_FOREACH (held, &daemon->locks, daemon_entry)
		if (sim_lock_is_valid_at(held, daemon->world->now_us) &&
		    !strcmp(held->value, op->value))
			strcpy(daemon->closed[key], held->value);
	daemon->closed_us[key] = daemon_local_us(daemon, daemon->world->now_us);
}

/* Promise 7: no client joins a shared lock while its daemon knows of a writer on another host. */
static void check_closed(const struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;

	if (!strcmp(held->value, daemon->closed[held->key]) &&
	    held->lock->granted_us > daemon->closed_us[held->key])
		world_fail(daemon->world, "d%d: k%d is shared out, although a writer was reported",
			   daemon->index, held->key);
}

/* Promise 7: an exclusive waiter on another host keeps new shared locks out within a second. */
static void check_writers(const struct sim_lock *held, const struct sim_request *request)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	const struct sim_key *key = &world->server.keys[held->key];
	/* Both the writer's daemon and the sharing daemon check the key every 1.25 s. */
	const int64_t bound = 3 * SECOND + 2 * world->traits.timeout_ms * MS;

	if (!held->shared)
		return;
	if (world->now_us - daemon->let_in_us[held->key] > bound)
		daemon->letting_in_us[held->key] = world->now_us;
	daemon->let_in_us[held->key] = world->now_us;
	/* A host that was ahead of the writer has its turn, and learns of the writer later. */
	for (int i = 0; i < world->traits.n_daemons; i++) {
		const struct sim_request *waits = contender(&world->daemons[i], held->key);

		if (i != daemon->index && waits && was_ahead(daemon, held->key, waits))
			daemon->letting_in_us[held->key] = world->now_us;
	}
	if (!key->stands || world->now_us - key->since_us < bound ||
	    !oracle_is_clear(daemon, bound) || request->reloads || held->vanished)
		return;
	/* A local writer hides the writers of other hosts until the daemon's next check. */
	if (world->now_us - daemon->writer_left_us[held->key] < bound)
		return;
	/* A daemon checks for writers only while clients keep joining its shared lock. */
	if (world->now_us - daemon->letting_in_us[held->key] < bound)
		return;
	for (int i = 0; i < world->traits.n_daemons; i++) {
		struct daemon *other = &world->daemons[i];
		const struct sim_request *waits =
			other == daemon ? NULL : contender(other, held->key);

		/* An ACQUIRE of a slot announces no writer: see store_op.writer_ms. */
		if (waits && view_n_keys(waits->request.mutex) > 1)
			continue;
		if (waits && !waits->request.options.shared &&
		    world->now_us - waits->arrived_us > bound && waits->first_us &&
		    world->now_us - waits->first_us > bound && oracle_is_clear(other, bound))
			world_fail(world,
				   "d%d: k%d is still shared out, and d%d has waited for it alone "
				   "for %lld ms",
				   daemon->index, held->key, other->index,
				   (long long)((world->now_us - waits->arrived_us) / MS));
	}
}

/* ------------------------------------------------------------------ fences */
/*
 * May this fence be too low because nodes have lost their data? Besides the cases of
 * nodes_fence_is_excused(), that is allowed if nodes return before all leases are over, and the
 * previous grant overlapped this ACQUIRE. It is always allowed with slots: they are acquired at
 * different times, so the oracle cannot check these conditions.
 */
static bool is_fence_excused(const struct sim_lock *held, const struct sim_request *request)
{
	struct world *world = held->daemon->world;
	const int64_t sent_us =
		daemon_true_us(held->daemon, view_lock_claim(held->lock)->lease.from_us);

	return world->traits.n_nodes &&
	       (nodes_fence_is_excused(held->daemon, held->key, sent_us) ||
		(world->traits.data_loss && oracle_n_slots(world, held->mutex) > 1) ||
		(world->traits.prompt_loss &&
		 world->server.keys[held->at_key].fence_high_us >= request->arrived_us));
}

/* A daemon does not forget the highest fence that it has seen. */
static void check_fence_seen(const struct sim_lock *held)
{
	struct daemon *daemon = held->daemon;
	int64_t *seen = &daemon->fence_seen[held->at_key];

	if (held->fence < *seen || (held->fence == *seen && !held->shared))
		world_fail(daemon->world, "d%d: fence %lld of k%d after it had granted %lld",
			   daemon->index, (long long)held->fence, held->at_key, (long long)*seen);
	*seen = held->fence;
}

/* Lowers what the oracle expects of the next fence. */
static void forget_fence(struct sim_key *key, int64_t fence)
{
	key->fence_high = min_i64(key->fence_high, fence);
	key->fence_high_alone = min_i64(key->fence_high_alone, fence);
	key->slots_fence_high = min_i64(key->slots_fence_high, fence);
}

/*
 * Promise 9: an exclusive lock has a higher fence than all earlier locks of its slot. A shared lock
 * has a higher fence than all earlier exclusive locks.
 */
static void check_fence_order(const struct sim_lock *held, const struct sim_request *request)
{
	struct world *world = held->daemon->world;
	struct sim_key *key = &world->server.keys[held->at_key];
	const int64_t above = held->shared ? key->fence_high_alone : key->fence_high;

	/* Accept an excused fence from now on, since clients that join later get it too. */
	if (held->fence <= key->fence_high && is_fence_excused(held, request))
		forget_fence(key, held->fence - 1);
	else if (held->fence <= above)
		world_fail(world, "fence %lld of k%d after %lld", (long long)held->fence,
			   held->at_key, (long long)above);
	if (held->fence > key->fence_high || !held->shared)
		key->fence_high = held->fence;
	if (!held->shared)
		key->fence_high_alone = held->fence;
	key->fence_high_us = world->now_us;
}

/*
 * Promise 9: if the store passes the mutex on, the fence is greater than those of all slots that
 * were granted before the ACQUIRE was sent.
 */
static void check_fence_of_slots(const struct sim_lock *held, const struct sim_request *request)
{
	struct world *world = held->daemon->world;
	struct sim_key *key = &world->server.keys[held->key];
	const int64_t sent_us =
		daemon_true_us(held->daemon, view_lock_claim(held->lock)->lease.from_us);

	if (!held->shared && held->fence <= key->slots_fence_high &&
	    key->slots_fence_high_us < sent_us && held->fence % FENCE_STEP == 0) {
		/* The mutex may have had slots before a reload. */
		if (is_fence_excused(held, request) ||
		    (world->traits.n_nodes && world->traits.data_loss)) {
			for (unsigned slot = 1; slot <= MAX_SLOTS; slot++)
				forget_fence(&world->server.keys[slot_key(held->key, slot)],
					     held->fence);
			return;
		}
		world_fail(world, "fence %lld of k%d after %lld of another slot",
			   (long long)held->fence, held->at_key, (long long)key->slots_fence_high);
	}
	if (held->fence > key->slots_fence_high) {
		key->slots_fence_high = held->fence;
		key->slots_fence_high_us = world->now_us;
	}
}

static void check_fences(const struct sim_lock *held, const struct sim_request *request)
{
	struct daemon *daemon = held->daemon;
	struct world *world = daemon->world;
	/*
	 * A client that joins a shared lock gets the existing fence, so no node stores a new one.
	 */
	const bool is_old =
		held->shared && held->fence <= world->server.keys[held->at_key].fence_high;

	if (!view_section(held->lock->mutex)->settings.fence) {
		if (held->fence)
			world_fail(world, "d%d: a fence where there is none", daemon->index);
		return;
	}
	if (held->fence <= 0)
		world_fail(world, "d%d: a lock without a fence", daemon->index);
	/* With slots, a daemon may notice late that the store lost a value. */
	if (!held->vanished || oracle_n_slots(world, held->mutex) == 1)
		check_fence_seen(held);
	if (held->vanished)
		return;
	check_fence_order(held, request);
	check_fence_of_slots(held, request);
	nodes_fence_granted(world, held->key, held->fence, is_old ? 0 : request->arrived_us);
}

void oracle_check_grant(struct sim_lock *held, const struct sim_request *request)
{
	check_exclusion(held);
	check_stands(held);
	oracle_check_replicated(held);
	check_slots(held, request);
	check_alone(held, request);
	check_beside_shared(held);
	check_rested(held);
	oracle_check_margin(held);
	oracle_check_overlap(held);
	oracle_check_restart(held);
	oracle_once_granted(held);
	oracle_check_promised(held);
	check_fences(held, request);
	/* With a quorum, chance decides which daemon is next. */
	if (held->daemon->world->traits.n_nodes)
		return;
	check_pauses(held);
	check_turns(held, request);
	check_closed(held);
	check_writers(held, request);
	/* An entry in the queue of hosts is good for one grant. */
	held->daemon->world->server.keys[held->key].entered_us[held->daemon->index] = 0;
}
