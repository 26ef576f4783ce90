/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_QUEUE_H
#define REDMUTEXD_CORE_SLOT_QUEUE_H
/*
 * The queue of a mutex: waiting ACQUIREs in the order in which they are served, see order.h.
 * ACQUIREs with wait=0 (tries) are in the queue, too. They leave it with the first answer to an
 * attempt that was sent after they arrived.
 */
#include "core/slot/order.h"
#include "proto/basics.h"

static inline unsigned queue_n_waiting(const struct queue *queue)
{
	return queue->n - queue->n_tries;
}

/* True if an exclusive request is first, or has waited longer than this shared one. */
static inline bool queue_has_writer_before(const struct queue *queue,
					   const struct lock_request *request)
{
	const struct lock_request *writer = TAILQ_FIRST(&queue->writers);

	return writer && request != queue->first &&
	       (!queue->first->options.shared || writer->seniority < request->seniority);
}

/* Has an attempt been answered that was sent after the request arrived? */
static inline bool queue_has_answered(const struct queue *queue, const struct lock_request *request)
{
	return (int32_t)(queue->answered_round - request->round) >= 0;
}

/* The last attempt that found the mutex locked for the mode of this request. */
static inline uint32_t queue_denied_round(const struct queue *queue,
					  const struct lock_request *request)
{
	return request->options.shared ? queue->denied_shared_round : queue->denied_round;
}

/* Did an attempt that counts for the request find the mutex locked? */
static inline bool queue_has_denied(const struct queue *queue, const struct lock_request *request)
{
	return (int32_t)(queue_denied_round(queue, request) - request->round) >= 0;
}

/* True if the last attempt that was denied asked for more slots than this request needs. */
static inline bool queue_denied_more(const struct queue *queue, const struct lock_request *request)
{
	return queue->denied_n_slots > request_n_slots(request);
}

/* Did the store answer `contested` since the request arrived? */
static inline bool queue_was_contested(const struct queue *queue,
				       const struct lock_request *request)
{
	return queue->n_contested != request->n_contested;
}

/*
 * Clears since_us unless the new request may claim an earlier arrival. A wait that would end while
 * the waiters gather counts as new, or it would find a free lock busy.
 */
static inline void request_check_since(struct lock_request *request)
{
	const struct table *table = request->mutex->table;
	const bool ends_early = request->wait_us <= table->gather_until_us - request->arrived_us;

	if (request_is_try(request) || ends_early || request->arrived_us >= table->rejoin_until_us)
		request->options.since_us = 0;
}

/* True if the request has returned from the previous daemon, and older ones may still follow. */
static inline bool request_is_gathering(const struct lock_request *request)
{
	return request->options.since_us &&
	       mutex_now_us(request->mutex) < request->mutex->table->gather_until_us;
}

/* No lock is granted meanwhile, or the fastest to reconnect would win (promise 2). */
static inline bool queue_is_gathering(const struct mutex *mutex)
{
	const struct lock_request *first = order_first(&mutex->pending->queue);

	return first && request_is_gathering(first);
}

/* Notes that until now other holders have delayed the waiters, and not a slow store. */
static inline void queue_note_wait_for_holders(struct mutex *mutex)
{
	if (mutex->pending->queue.n > 0)
		mutex->fairness.yielded_us = mutex_now_us(mutex);
}

/*
 * A shared claim lasts a little longer than its newest lock, so that further clients can join
 * without a command. The extra time is short, since a dead host's claim blocks other hosts.
 */
constexpr int SHARED_SLACK_MS = 500;
#define SHARED_TTL_MS(ttl_ms)                                                                      \
	min_i64((ttl_ms) + min_i64((ttl_ms) / 2, SHARED_SLACK_MS), LEASE_MAX_MS)

/* Answers an ACQUIRE whose take= the configuration rules out. Return: true if it was answered. */
bool queue_refuse_take(struct lock_request *request);
/*
 * queue_refuse_new - refuse a new ACQUIRE if a waiter has a higher newest=, or the queue is full
 *
 * Return: true if it was answered.
 */
bool queue_refuse_new(struct lock_request *request);
/*
 * queue_join - add a new ACQUIRE to the queue, and answer the waiter that it supersedes
 * @round: the number of the first attempt whose answer applies to the request
 *
 * Return: the reservation of the request's placeholder, which the caller releases; or NULL.
 */
struct lock *queue_join(struct lock_request *request, uint32_t round);
/* Answers a request: the next table_deliver() calls its done(). */
void request_answer(struct lock_request *request, enum outcome outcome);
void request_answer_text(struct lock_request *request, enum outcome outcome, const char *format,
			 ...) __attribute__((format(printf, 3, 4)));
/* The request's ttl, or the default. LEASE_LASTING_MS for most renewed in-process locks. */
int64_t request_ttl_ms(const struct mutex *mutex, const struct lock_request *request);
/* The ttl of the request's value in the store: its lease, or a hold beyond the host timeout. */
int64_t request_claim_ttl_ms(const struct mutex *mutex, const struct lock_request *request);
/* The minimum time for which the request keeps others out, or the default. */
int64_t request_hold_ms(const struct mutex *mutex, const struct lock_request *request);
/* The once_ms of a lock that is granted now. For a period, that is the time until its end. */
int64_t request_once_ms(const struct lock_request *request);
/*
 * The deadline of a wait that begins at from_us. A try gets command_timeout_ms for the store, after
 * any grace period (grace.h).
 */
int64_t request_due_us(const struct lock_request *request, int64_t from_us);
/* Like request_answer(), but also says why the store failed, or how long the cooldown lasts. */
void request_refuse(struct lock_request *request, enum outcome outcome);
/*
 * Answers UNAVAILABLE to the tries that arrived before the last answered attempt was sent.
 * @max_ttl_ms: tries that ask for a longer lease are spared
 */
void queue_fail_tries(struct mutex *mutex, int64_t max_ttl_ms);
/*
 * Answers "locked" to the tries that ask for the mode which the store has just denied. A try behind
 * a waiter gets this answer in any mode, since the waiter comes first.
 * @op: the attempt that was denied
 * @any_mode: the mutex is locked for both modes
 */
void queue_refuse_tries_of(struct mutex *mutex, const struct store_op *op, bool any_mode);
/* Answers all tries with "locked": a local client holds the mutex. @shared: shared tries, too */
void queue_refuse_all_tries(struct mutex *mutex, bool shared);
/* Answers all waiting ACQUIREs and WAITs, and frees the placeholders. */
void queue_refuse_waiters(struct mutex *mutex, enum outcome outcome);
/* Applies a new configuration to the queue: answers the requests that it does not allow. */
void queue_refuse_unfit(struct mutex *mutex);
/*
 * The request to serve next; NULL: none. First removes requests from the head whose owner has
 * ended, and placeholders that may not reserve the mutex.
 */
struct lock_request *queue_first_waiter(struct mutex *mutex);
/* Remembers why the store refused or lost a command, or what data it found, for later answers. */
void queue_note_failure(struct mutex *mutex, const struct store_op *op);
/* Forgets the failure, since the store has answered. */
void queue_note_success(struct mutex *mutex);
/* Has the last attempt or handoff failed because too few replicas confirmed it? */
bool queue_lacks_replicas(const struct mutex *mutex);
/* After queue_note_failure(): answers the tries, and all waiters if the failure is permanent. */
void queue_store_failed(struct mutex *mutex);

#endif
