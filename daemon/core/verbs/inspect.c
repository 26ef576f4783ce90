/* SPDX-License-Identifier: MIT */
/* EXISTS and INFO. */
#include "config.h"

#include "core/verbs/inspect.h"

#include <stdlib.h>
#include <string.h>

#include "core/grants/next_action.h"
#include "core/grants/renew.h"
#include "core/slot/queue.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "core/verbs/acquire.h"
#include "proto/basics.h"
#include "util/alloc.h"

static bool slot_is_taken_here(const struct slot *slot)
{
	return slot->state == MUTEX_HELD || slot->state == MUTEX_LINGERING;
}

/* Answers the request without a command, if that is possible. */
static bool answer_from_here(struct mutex *mutex, struct lock_request *request)
{
	const struct lock *lock = view_first_lock(mutex);
	const bool is_known_here = lock ? !request->lists_hosts : mutex_lingers_freely(mutex);

	if (mutex_has_slots(mutex) || !is_known_here)
		return false;
	request->locked = lock != NULL;
	request->is_shared = lock && lock->shared;
	request->ttl_left_ms = view_first_lock_left_us(mutex) / MS_US;
	request_answer(request, OUTCOME_OK);
	return true;
}

struct task *inspect_look(struct mutex *mutex, enum task_kind kind,
			  const struct lock_request *request)
{
	struct task *task = task_new(mutex, kind, STORE_LOOK);

	if (request) {
		task->op.lists_hosts = request->lists_hosts;
		task->op.is_glance = request->is_glance && !task->op.slots.n;
	}
	if (request && request->glances_at_queue) {
		task->op.is_glance = true;
		task->op.glances_at_queue = true;
		/* A LIST may have thousands of these, which can't each wait for a reconnect. */
		task->op.fails_fast = true;
	}
	task->op.want = mutex->section->settings.linger_ms > 0;
	if (task->op.slots.n)
		task->op.slots.limit = mutex_n_slots(mutex);
	task_submit(task);
	return task;
}

static void scan_start(struct mutex *mutex, struct lock_request *request)
{
	struct task *task;

	if (request_exceeds_limit(mutex, request))
		return;
	task = task_new(mutex, TASK_INSPECT, STORE_SCAN);
	task->pattern = xstrdup(request->scan_pattern);
	task->op.scan = (struct store_scan){.pattern = task->pattern, .position = request->scan};
	TAILQ_INSERT_TAIL(&task->requests, request, entry);
	task_submit(task);
}

static void scan_done(struct task *task)
{
	const struct store_op *op = &task->op;
	struct lock_request *request = TAILQ_FIRST(&task->requests);

	if (op_is_answered(op)) {
		request->scan = op->scan.position;
		request->found = op->scan.keys ? xstrdup(op->scan.keys) : NULL;
	}
	task_answer(task, op_is_answered(op) ? OUTCOME_OK : OUTCOME_UNAVAILABLE);
	task_free(task);
}

/* Requests share a LOOK as long as it has not been written to the store. */
static bool can_share_look(const struct task *task, const struct lock_request *request)
{
	const bool is_unsent = task->command.busy && !task->op.written && !task->retry_until_us;

	if (!is_unsent || task->op.is_glance || task->op.fails_fast)
		return false;
	return task->op.lists_hosts || !request->lists_hosts;
}

void inspect_start(struct mutex *mutex, struct lock_request *request)
{
	struct task *task = mutex->pending->inspection;
	const bool must_check = request->kind == REQUEST_EXISTS &&
				renew_has_unchecked_lock(mutex, request->arrived_us);

	if (request->scans) {
		scan_start(mutex, request);
		return;
	}
	/* Another daemon may have released or broken the lock, so compare it with the store. */
	if (request->kind == REQUEST_EXISTS)
		renew_check_old(mutex);
	/* Release a lingering shared claim first: a LOOK would take it for another host's lock. */
	next_action_stop_keeping(mutex, true);
	next_action_run(mutex);
	if ((!must_check && answer_from_here(mutex, request)) ||
	    request_exceeds_limit(mutex, request))
		return;
	if (!task || !can_share_look(task, request))
		task = mutex_pending(mutex)->inspection =
			inspect_look(mutex, TASK_INSPECT, request);
	TAILQ_INSERT_TAIL(&task->requests, request, entry);
}

/* A bit mask of this daemon's slots that match; bit 0 is slot 1. */
static uint64_t slots_here(const struct task *task, bool (*matches)(const struct slot *))
{
	const struct slot *slot;
	uint64_t slots = 0;

	TAILQ_FOREACH (slot, &task->mutex->slots, entry)
		if (matches(slot) && slot->claim.slot_no && !slot->claim.shared &&
		    key_set_equal(task->key_set, slot->key_set))
			slots |= claim_slot_mask(&slot->claim);
	return slots;
}

static bool is_held_here(const struct mutex *mutex, unsigned slot_no)
{
	for (const struct lock *lock = NULL; (lock = view_next_lock(mutex, lock));)
		if (view_lock_slot_mask(lock) >> (slot_no - 1) & 1)
			return true;
	return false;
}

static void report_slots(struct mutex *mutex, const struct store_op *op, uint64_t taken,
			 struct lock_request *request)
{
	request->n_taken = (unsigned)__builtin_popcountll(taken);
	if (request->kind != REQUEST_INFO || !request->n_taken)
		return;
	request->slots = xcalloc(request->n_taken, sizeof(*request->slots));
	for (unsigned i = 0; i < op->slots.n; i++) {
		const struct store_slot *slot = &op->look.found[i];

		if (!(taken >> i & 1))
			continue;
		request->slots[request->n_slot_infos++] = (struct slot_info){
			.slot_no = i + 1,
			.here = is_held_here(mutex, i + 1),
			.cooling = store_kind_is_cooldown(slot->kind),
			.ttl_left_ms = slot->pttl_ms,
			/* If memory is out, the holder is not known. */
			.holder = slot->holder ? strdup(slot->holder) : NULL,
		};
	}
}

static void forget_found(struct lock_request *request)
{
	free(request->holder);
	free(request->found);
	request->holder = request->found = NULL;
	for (unsigned i = 0; i < request->n_slot_infos; i++)
		free(request->slots[i].holder);
	free(request->slots);
	request->slots = NULL;
	request->n_slot_infos = request->n_taken = 0;
	request->cooldown_ms = -1;
	request->is_shared = false;
}

/* The text that tells who has the lock, if exactly one slot is taken; NULL otherwise. */
static const char *announced(const struct store_op *op, uint64_t taken)
{
	if (__builtin_popcountll(taken) != 1)
		return NULL;
	return op->look.found[__builtin_ctzll(taken)].holder;
}

bool inspect_is_locked(const struct task *task, uint64_t *taken)
{
	const struct store_op *op = &task->op;

	/* A lingering slot of this daemon is free for the next client, so it is not taken. */
	*taken = op->look.taken & ~(op->slots.n ? slots_here(task, slot_lingers_freely) : 0);
	return op->status == STORE_HELD &&
	       (*taken == op->look.taken ||
		(unsigned)__builtin_popcountll(*taken) >= mutex_n_slots(task->mutex));
}

static bool has_only_data(const struct store_op *op, uint64_t taken)
{
	for (uint64_t rest = taken; rest; rest &= rest - 1)
		if (op->look.found[__builtin_ctzll(rest)].kind != STORE_KIND_OTHER)
			return false;
	return taken != 0;
}

/* Writes the result of the LOOK into all requests. A second LOOK may overwrite it. */
static void report_found(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const struct store_op *op = &task->op;
	uint64_t taken;
	const bool locked = inspect_is_locked(task, &taken);
	struct lock_request *request;

	TAILQ_FOREACH (request, &task->requests, entry) {
		forget_found(request);
		/* If memory is out, no other host seems to wait. */
		if (request->lists_hosts && op->look.hosts)
			request->found = strdup(op->look.hosts);
		request->locked = locked;
		request->is_data = has_only_data(op, taken);
		request->ttl_left_ms = locked ? op->pttl_ms : -1;
		if (op->slots.n)
			report_slots(mutex, op, taken, request);
		if (!locked)
			continue;
		if (store_kind_is_cooldown(op->kind))
			request->cooldown_ms = max_i64(op->pttl_ms, 0);
		request->is_marked = op->kind == STORE_KIND_DONE;
		request->is_shared = op->kind == STORE_KIND_SHARED;
		if (request->kind == REQUEST_INFO && announced(op, taken))
			/* If memory is out, the holder is not known. */
			request->holder = strdup(announced(op, taken));
	}
}

void inspect_check_missing(const struct task *task)
{
	const struct store_op *op = &task->op;
	const int64_t sent_us = task->command.sent_us;
	struct slot *slot;

	TAILQ_FOREACH (slot, &task->mutex->slots, entry) {
		const unsigned slot_no = op->slots.n ? slot->claim.slot_no : 1;
		const bool is_known = slot->claim.confirmed_us >= sent_us ||
				      (slot->renewal && slot->renewal->command.sent_us >= sent_us);

		if (slot->state == MUTEX_HELD && slot_no && !is_known &&
		    key_set_equal(task->key_set, slot->key_set) &&
		    !(op->look.taken & UINT64_C(1) << (slot_no - 1)))
			renew_check_now(slot);
	}
}

/* Does an INFO wait for the task? An INFO reports each slot, even if the mutex is not locked. */
static bool wants_all_slots(const struct task *task)
{
	const struct lock_request *request = TAILQ_FIRST(&task->requests);

	while (request && request->kind != REQUEST_INFO)
		request = TAILQ_NEXT(request, entry);
	return request;
}

/*
 * May the LOOK have found another daemon's lingering claim? The LOOK has asked that daemon to
 * release the claim, so a second LOOK may find the mutex free.
 */
static bool may_linger(const struct task *task)
{
	const struct store_op *op = &task->op;
	const uint64_t ours = slots_here(task, slot_is_taken_here);

	if (!op_is_answered(op) || !op->want || op->receivers == 0)
		return false;
	if (op->slots.n)
		return (op->look.taken & ~op->look.cooling & ~ours) &&
		       (op->status == STORE_HELD || wants_all_slots(task));
	return op->status == STORE_HELD &&
	       (op->kind == STORE_KIND_LOCK || op->kind == STORE_KIND_SHARED);
}

/* Without the store, EXISTS can still report the lock of a local client. */
static void answer_failed_look(struct task *task)
{
	struct lock_request *request, *next;

	for (request = TAILQ_FIRST(&task->requests); request; request = next) {
		next = TAILQ_NEXT(request, entry);
		if (request->kind != REQUEST_EXISTS || mutex_has_slots(task->mutex) ||
		    !view_first_lock(task->mutex))
			continue;
		TAILQ_REMOVE(&task->requests, request, entry);
		request->locked = true;
		request_answer(request, OUTCOME_OK);
	}
	task_answer(task, OUTCOME_UNAVAILABLE);
}

/* False if a whole LOOK has to follow the glance. */
static bool glance_is_enough(const struct store_op *op)
{
	if (op->glances_at_queue)
		return op_is_answered(op) && op->look.hosts;
	return op->status == STORE_HELD && store_kind_is_cooldown(op->kind);
}

void inspect_done(struct task *task)
{
	struct mutex *mutex = task->mutex;
	const struct store_op *op = &task->op;
	const int64_t now_us = mutex_now_us(mutex);

	if (TAILQ_EMPTY(&task->requests)) {
		/* The answer came too late: task_run_due() has answered all requests. */
		task_free(task);
		return;
	}
	if (op->verb == STORE_SCAN) {
		scan_done(task);
		return;
	}
	if (op->is_glance && !glance_is_enough(op)) {
		task->op.is_glance = false;
		task->op.glances_at_queue = false;
		task_submit(task);
		return;
	}
	if (op->glances_at_queue) {
		task_answer(task, OUTCOME_OK);
		task_free(task);
		return;
	}
	if (op_is_answered(op)) {
		report_found(task);
		task_report_data(task);
		inspect_check_missing(task);
	}
	if (may_linger(task) && (!task->retry_until_us || now_us < task->retry_until_us)) {
		if (!task->retry_until_us)
			task->retry_until_us = now_us + GIVE_UP_US;
		task_set_timer(task, min_i64(now_us + GIVE_UP_US / 4, task->retry_until_us));
		return;
	}
	if (op_is_answered(op))
		task_answer(task, OUTCOME_OK);
	else
		answer_failed_look(task);
	task_free(task);
}
