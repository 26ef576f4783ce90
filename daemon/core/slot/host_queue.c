/* SPDX-License-Identifier: MIT */
/* This daemon's entry in the queue of hosts. */
#include "config.h"

#include "core/slot/host_queue.h"

#include "core/slot/queue.h"
#include "core/slot/task.h"
#include "proto/basics.h"
#include "util/alloc.h"

/* A turn is certainly over this long after its end. */
constexpr int64_t TURN_SLACK_US = 10 * MS_US;
/* After this time, a gap or the turn of a nearby host is over. */
constexpr int64_t TURN_OVER_US = STORE_TURN_MS * MS_US + TURN_SLACK_US;
/* After a daemon outside the queue has asked for the mutex, assume for this time that it waits. */
constexpr int64_t OUTSIDER_US = 2 * SECOND_US;
/* How long a daemon outside the queue gets to take the mutex after this daemon's cooldown. */
constexpr int64_t COOLDOWN_YIELD_US = 20 * MS_US;
/* Other hosts learn after this time that the number of waiters here has changed. */
constexpr int64_t ANNOUNCE_US = 250 * MS_US;
/* A store forgets listed waiters after a minute, so they are listed again after this time. */
constexpr int64_t RELIST_US = 30 * SECOND_US;
/* From this round trip on, a host is distant: it needs a longer turn, and enters the queue early.
 */
constexpr int64_t DISTANT_US = 4 * MS_US;
/* The longest time that a distant host stays in the queue for a client that has not returned. */
constexpr int64_t RETURN_MAX_US = 50 * MS_US;

/*
 * The most turns that a turn watch gives in a row. Hosts that cannot use their turns (for example,
 * after a reload to fewer slots) must not keep the turn watch busy for ever.
 */
constexpr int WATCHED_TURNS_MAX = 100;

static bool hears_turns(const struct mutex *mutex)
{
	return mutex->subscription && mutex->subscription->watch.is_ready &&
	       mutex->subscription->watch.hears_turns;
}

unsigned host_queue_position(const struct mutex *mutex)
{
	return mutex->subscription ? mutex->subscription->entry.position : 0;
}

bool host_queue_may_enter(const struct mutex *mutex)
{
	const struct lock_request *first = order_first(&mutex->pending->queue);

	return first && !request_is_try(first) && hears_turns(mutex);
}

int64_t host_queue_patience_us(unsigned n_before)
{
	return n_before * TURN_OVER_US;
}

/* ------------------------------------------------------------------ distant hosts */

/* Follows shorter round trips at once and longer ones slowly, since a stall is not distance. */
static void note_round_trip(struct store *store, int64_t us)
{
	if (!store->round_trip_us || us < store->round_trip_us)
		store->round_trip_us = us;
	else
		store->round_trip_us +=
			(min_i64(us, 2 * store->round_trip_us + MS_US) - store->round_trip_us) / 8;
}

/* The round trip to the store; 0: it is too short to matter. */
static int64_t distance_us(const struct mutex *mutex)
{
	const int64_t us = mutex->key_set->store->round_trip_us;

	return us >= DISTANT_US ? us : 0;
}

/* A turn has to last until its message has arrived, and the attempt has reached the store. */
static int64_t turn_ms(const struct mutex *mutex)
{
	if (!distance_us(mutex))
		return 0;
	return min_i64(STORE_TURN_MS + 2 * distance_us(mutex) / MS_US, STORE_TURN_MAX_MS);
}

/* The deadline for a client that acquires the mutex again after its release; 0: none is expected.
 */
static int64_t return_due_us(const struct mutex *mutex)
{
	const int64_t released_us = mutex->subscription->entry.released_us;

	return released_us ? released_us + min_i64(distance_us(mutex), RETURN_MAX_US) : 0;
}

/*
 * A client in a loop asks again only after its release is answered. Nearby hosts would have many
 * turns until that request reaches the store. So a distant host enters the queue with the release,
 * if its client came back at once the last time.
 */
static bool expects_return(const struct mutex *mutex)
{
	if (!hears_turns(mutex) || mutex->table->stopping || mutex->drain_phase)
		return false;
	return mutex->subscription->entry.client_returns && !mutex->pending->queue.n &&
	       distance_us(mutex);
}

/* Notes whether the first waiter came right after the last release. */
static void note_return(struct mutex *mutex)
{
	struct host_entry *entry = &mutex->subscription->entry;

	if (entry->released_us)
		entry->client_returns =
			order_first(&mutex->pending->queue)->arrived_us <= return_due_us(mutex);
	entry->released_us = 0;
}

/* ------------------------------------------------------------------ commands of slots */

static bool is_gap_wanted(const struct mutex *mutex)
{
	return mutex->subscription && mutex_now_us(mutex) < mutex->subscription->entry.outsider_us;
}

/* Can the next host use the key that this RELEASE frees? Not if a reload has removed the slot. */
static bool can_pass_on(const struct slot *slot, const struct store_op *op)
{
	return !op->slots.n && slot->claim.slot_no <= mutex_n_slots(slot->mutex);
}

/*
 * The time by which the store orders this host: the arrival of its first waiter. If a later request
 * has overtaken that waiter, the later arrival counts. Otherwise one old waiter with a low priority
 * would win every turn for this host, for as long as other requests overtake it.
 */
static int64_t entry_time_us(const struct queue *queue)
{
	return max_i64(order_first(queue)->queued_us, queue->served_queued_us);
}

/* Tells other hosts how many clients wait here, and since when. */
static void announce_waiters(struct mutex *mutex, struct store_queuing *queuing)
{
	queuing->n_waiters = mutex->pending->queue.n;
	for (unsigned i = 0; i < queuing->n_waiters && i < STORE_WAITERS_TIMED; i++) {
		const int64_t us = mutex_now_us(mutex) - order_at_number(mutex, i + 1)->queued_us;

		queuing->waited_ms[i] = (uint32_t)min_i64(max_i64(us / MS_US, 0), UINT32_MAX);
	}
}

void host_queue_prepare(struct slot *slot, struct store_op *op)
{
	struct mutex *mutex = slot->mutex;
	struct store_queuing *queuing = &op->queuing;

	*queuing = (struct store_queuing){0};
	if (!slot->key_set->store->has_queue)
		return;
	switch (op->verb) {
	case STORE_ACQUIRE:
		if (op->acquire.plain || (!op->shared && !op->writer_ms) ||
		    !host_queue_may_enter(mutex))
			return;
		/* Members of a quorum may have this value already, so all of them must answer. */
		if (slot->main.repeated && store_is_quorum(slot->key_set->store))
			return;
		note_return(mutex);
		if (op->announce) {
			announce_waiters(mutex, queuing);
			mutex->subscription->entry.n_announced = queuing->n_waiters;
		}
		queuing->enter = true;
		queuing->called = mutex->subscription->entry.called;
		queuing->freed = mutex->subscription->entry.freed;
		mutex->subscription->entry.called = mutex->subscription->entry.freed = false;
		break;
	case STORE_RELEASE:
		if (!can_pass_on(slot, op))
			return;
		/* Enter the queue now: the next local waiter may be older than other hosts'. */
		queuing->enter = (host_queue_may_enter(mutex) || expects_return(mutex)) &&
				 !mutex->next_key_set && !queue_lacks_replicas(mutex);
		queuing->expected = mutex->fairness.queued_us != 0;
		break;
	case STORE_COOLDOWN:
		break;
	default:
		return;
	}
	queuing->on = true;
	/* One gap for each release. With each attempt, a gap would always precede this host's turn.
	 */
	queuing->gap = is_gap_wanted(mutex) && op->verb != STORE_ACQUIRE;
	if (!queuing->enter)
		return;
	queuing->turn_ms = turn_ms(mutex);
	/* The client also waits while the command is on its way. */
	if (mutex->pending->queue.n > 0)
		queuing->waited_us = mutex_now_us(mutex) - entry_time_us(&mutex->pending->queue) +
				     distance_us(mutex) / 2;
}

/* ------------------------------------------------------------------ SERVE */

static struct task *serve_new(struct mutex *mutex)
{
	struct task *task = task_new(mutex, TASK_SERVE, STORE_SERVE);
	struct store_op *op = &task->op;

	op->queuing.on = true;
	if (op->slots.n) {
		op->slots.limit = mutex_n_slots(mutex);
		op->slots.selected &= UINT64_MAX >> (64 - op->slots.limit);
	}
	return task;
}

/* Schedules a SERVE for the end of the turn just given, in case its host does not use the turn. */
static void watch_turn(struct mutex *mutex, int64_t served_ms, unsigned n_turns)
{
	const int64_t over_us = mutex_now_us(mutex) + served_ms * MS_US + TURN_SLACK_US;
	struct task *task = mutex->pending->turn_watch;

	if (n_turns >= WATCHED_TURNS_MAX)
		return;
	if (!task || task->command.busy || !task_is_at_current_keys(task))
		task = mutex_pending(mutex)->turn_watch = serve_new(mutex);
	task->n_turns = n_turns + 1;
	/* With slots, a longer turn that this daemon gave earlier may still be running. */
	task->turns_over_us = max_i64(task->turns_over_us, over_us);
	task_submit_at(task, task->turns_over_us);
}

/* Notes from an answer whether other hosts wait. A message newer than the command overrides it. */
static void note_others(struct mutex *mutex, const struct store_command *command)
{
	const struct store_queued *queued = &command->op->queued;

	if (!mutex->subscription)
		return;
	if (queued->others || queued->served_ms)
		mutex->fairness.queued_us = mutex_now_us(mutex);
	else if (mutex->fairness.queued_us < command->sent_us)
		mutex->fairness.queued_us = 0;
}

void host_queue_served(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const unsigned n_turns = task->n_turns;
	const bool counts = op_is_answered(&task->op) && !task->op.queuing.list &&
			    task_is_at_current_keys(task);
	const int64_t served_ms = counts ? task->op.queued.served_ms : 0;

	if (counts)
		note_others(mutex, &task->command);
	task_free(task);
	if (served_ms)
		watch_turn(mutex, served_ms, n_turns);
}

void host_queue_probe(struct mutex *mutex)
{
	if (hears_turns(mutex))
		task_submit(serve_new(mutex));
}

/* Is an attempt open, or planned, or due after the open release? */
static bool will_attempt(const struct mutex *mutex)
{
	const struct slot *slot;

	if (mutex->pending->wait.attempt || mutex->pending->wait.state != MUTEX_FREE)
		return true;
	TAILQ_FOREACH (slot, &mutex->slots, entry)
		if (slot->state == MUTEX_RELEASING)
			return mutex->pending->queue.n > 0 || expects_return(mutex);
	return false;
}

/* Until when the daemon stays in the queue for a client that it expects; or CLOCK_NEVER. */
static int64_t stay_until_us(const struct mutex *mutex)
{
	return host_queue_position(mutex) && return_due_us(mutex) > mutex_now_us(mutex)
		       ? return_due_us(mutex)
		       : CLOCK_NEVER;
}

int64_t host_queue_due_us(const struct mutex *mutex)
{
	if (!mutex->subscription || !mutex->subscription->listed.due_us)
		return stay_until_us(mutex);
	return min_i64(stay_until_us(mutex), mutex->subscription->listed.due_us);
}

/* The number of waiters that other hosts can't see in the queue, since the holder is here. */
static unsigned count_unqueued(const struct mutex *mutex)
{
	const bool is_listed = mutex->section->settings.announce && mutex->n_used_slots > 0 &&
			       !host_queue_position(mutex) && hears_turns(mutex);

	return is_listed ? mutex->pending->queue.n : 0;
}

static void send_list(struct mutex *mutex, unsigned n)
{
	struct task *task = serve_new(mutex);

	task->op.queuing.list = true;
	if (n > 0) {
		const char *announce = order_first(&mutex->pending->queue)->announce;

		announce_waiters(mutex, &task->op.queuing);
		task->op.announce = task->announce = announce ? xstrdup(announce) : NULL;
	}
	task_submit(task);
}

/* Tells other hosts of the waiters behind a local holder, ANNOUNCE_US after they have changed. */
static void list_waiters(struct mutex *mutex)
{
	struct listed_waiters *listed = &mutex->subscription->listed;
	const unsigned n = count_unqueued(mutex);
	const int64_t first_queued_us = n > 0 ? order_first(&mutex->pending->queue)->queued_us : 0;
	const int64_t now_us = mutex_now_us(mutex);

	if (listed->due_us && now_us >= listed->due_us) {
		if ((n > 0 || listed->n > 0) && !mutex->table->stopping)
			send_list(mutex, n);
		*listed =
			(struct listed_waiters){n, first_queued_us, n > 0 ? now_us + RELIST_US : 0};
	} else if (n != listed->n || first_queued_us != listed->first_queued_us) {
		listed->due_us = min_i64(listed->due_us ? listed->due_us : CLOCK_NEVER,
					 now_us + ANNOUNCE_US);
	}
}

/* Brings the next attempt forward if the announced number of waiters is out of date. */
static void announce_soon(struct mutex *mutex)
{
	const unsigned n_announced = mutex->subscription->entry.n_announced;
	const int64_t due_us = mutex_now_us(mutex) + ANNOUNCE_US;
	const struct pending *pending = mutex->pending;
	const bool is_outdated =
		mutex->section->settings.announce && n_announced && n_announced != pending->queue.n;
	const bool is_waiting = pending->wait.state == MUTEX_ELSEWHERE && !pending->failure.any;

	if (is_outdated && is_waiting && due_us < pending->wait.look_us)
		mutex_pending(mutex)->wait.look_us = due_us;
}

void host_queue_update(struct mutex *mutex)
{
	struct task *task;

	if (!mutex->subscription)
		return;
	if (mutex->section->settings.announce || mutex->subscription->listed.due_us)
		list_waiters(mutex);
	if (host_queue_position(mutex))
		announce_soon(mutex);
	if (!host_queue_position(mutex) || will_attempt(mutex) ||
	    stay_until_us(mutex) != CLOCK_NEVER)
		return;
	mutex->subscription->entry.position = 0;
	mutex->subscription->entry.called = false;
	task = serve_new(mutex);
	task->op.queuing.leave = true;
	task_submit(task);
}

/* ------------------------------------------------------------------ answers and messages */

void host_queue_note_answer(struct slot *slot)
{
	struct mutex *mutex = slot->mutex;
	const struct store_op *op = slot->main.op;
	struct host_entry *entry;

	if (!op_is_answered(op) || !slot->key_set->store->has_queue)
		return;
	note_round_trip(slot->key_set->store, mutex_now_us(mutex) - slot->main.sent_us);
	if (!op->queuing.on)
		return;
	if (op->verb == STORE_RELEASE && mutex->subscription && !mutex->pending->queue.n)
		mutex->subscription->entry.released_us = mutex_now_us(mutex);
	if (op->queued.served_ms)
		watch_turn(mutex, op->queued.served_ms, 0);
	if (op->verb != STORE_ACQUIRE && op->status != STORE_OK)
		return;
	note_others(mutex, &slot->main);
	if (!op->queuing.enter || !mutex->subscription)
		return;
	entry = &mutex->subscription->entry;
	entry->was_used |= op->queued.position > 0;
	entry->position = op->queued.position;
	if (op->verb == STORE_ACQUIRE && op->status == STORE_OK) {
		entry->called = false;
		return;
	}
	/* Messages use another connection, so a TURN or FIRST may be newer than this answer. */
	entry->is_overtaken = entry->called || entry->told_first_us >= slot->main.sent_us;
	if (entry->is_overtaken)
		entry->position = 1;
}

void host_queue_note_contenders(struct mutex *mutex, const struct store_op *op)
{
	if (op->contenders <= 0 || mutex->section->settings.linger_ms > 0)
		return;
	/* A turn at a quorum does not keep this daemon out, so it has to ask the queue by itself.
	 */
	if (mutex->key_set->store->has_queue && store_is_quorum(mutex->key_set->store))
		mutex->fairness.queued_us = mutex_now_us(mutex);
	/* With a subscription, WANT messages already reveal the daemons outside the queue. */
	if (!hears_turns(mutex))
		fairness_note_contender(&mutex->fairness, mutex_now_us(mutex));
	else if (op->verb != STORE_RELEASE)
		mutex->fairness.queued_us = mutex_now_us(mutex);
}

void host_queue_note_message(struct mutex *mutex, enum store_message message)
{
	struct host_entry *entry = &mutex->subscription->entry;
	const int64_t now_us = mutex_now_us(mutex);

	switch (message) {
	case STORE_MESSAGE_FREE:
	case STORE_MESSAGE_GAP:
		/*
		 * If the lock came from a daemon outside the queue, that daemon has had its gap. At
		 * a quorum, it would win every race against a host that asks the queue first.
		 */
		entry->freed =
			message == STORE_MESSAGE_FREE && entry->position == 1 &&
			(now_us < entry->outsider_us || store_is_quorum(mutex->key_set->store));
		break;
	case STORE_MESSAGE_WANT:
		entry->outsider_us = now_us + OUTSIDER_US;
		break;
	case STORE_MESSAGE_ENTER:
		mutex->fairness.queued_us = now_us;
		break;
	case STORE_MESSAGE_TURN:
		entry->called = true;
		entry->position = 1;
		break;
	case STORE_MESSAGE_DONE:
	case STORE_MESSAGE_FORGOTTEN: /* only for listen.c */
	case STORE_MESSAGE_BROKEN:
		break;
	case STORE_MESSAGE_FIRST:
		entry->told_first_us = now_us;
		entry->position = 1;
		break;
	}
}

/*
 * The delay of the attempt for the end of a cooldown, while a daemon outside the queue waits. That
 * daemon tries just after the key has expired. So that the two alternate, this daemon is late
 * after its own lock, and on time after the other's.
 */
static int64_t cooldown_race_us(const struct mutex *mutex, int64_t left_us)
{
	if (mutex->pending->wait.cooldown_ended_us)
		return left_us + COOLDOWN_YIELD_US;
	return max_i64(left_us - mutex->key_set->store->round_trip_us, MS_US / 4);
}

int64_t host_queue_look_us(const struct mutex *mutex, const struct store_op *op, int64_t usual_us)
{
	const unsigned position = op->queuing.on ? host_queue_position(mutex) : 0;

	if (position == 1 && store_kind_is_cooldown(op->kind) && is_gap_wanted(mutex) &&
	    op->pttl_ms >= 0 && op->pttl_ms * MS_US < usual_us)
		return cooldown_race_us(mutex, op->pttl_ms * MS_US);
	if (position == 1 && mutex->subscription->entry.is_overtaken)
		return min_i64(usual_us, TURN_OVER_US);
	/* A writer keeps new readers out only as long as it repeats its attempt. */
	if (position <= 1 || (op->kind == STORE_KIND_SHARED && !op->shared))
		return usual_us;
	/*
	 * Check soon after the key expires: no message announces that, and the hosts ahead may have
	 * ended. An expired turn needs no such check: its turn watch serves the next host.
	 */
	if (position < STORE_POSITION_FAR && op->pttl_ms >= 0 &&
	    !store_other_is_turn(op->acquire.other))
		return min_i64(position * SECOND_US,
			       op->pttl_ms * MS_US + host_queue_patience_us(position - 1));
	return max_i64(usual_us, SECOND_US) + (position - 1) * SECOND_US;
}
