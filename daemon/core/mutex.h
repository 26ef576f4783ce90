/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_MUTEX_H
#define REDMUTEXD_CORE_MUTEX_H
/*
 * A mutex has a name, clients that hold or want it, and keys in a store. This code knows no
 * sockets, no Redis and no protocol: it reaches the clock and the stores through interfaces.
 */
#include "core/data/lock_request.h"
#include "core/data/section.h"
#include "core/state/view.h"

struct mutex_event;
struct table;

/* ------------------------------------------------------------------ requests */
/*
 * mutex_request - hand a request over to the core, until it calls request->done
 * @mutex: from table_find()
 *
 * RELEASE takes any token. With handoff = store it also releases locks that other daemons
 * granted. Whatever the answer is, the token is of no use to its holder after this call. WAIT is
 * answered as soon as the mutex is free; the next client may hold it by then.
 */
void mutex_request(struct mutex *mutex, struct lock_request *request, enum request_kind kind);

/* Cancels a waiting ACQUIRE or WAIT. Return: false if the request is no longer waiting. */
bool request_cancel(struct lock_request *request);
/*
 * request_dequeue - remove a waiter or a kept place, on behalf of another client
 * @request: from order_at_number(); a placeholder is freed
 * @why: the text with which a waiter is answered CANCELLED. Its place is not kept.
 */
void request_dequeue(struct lock_request *request, const char *why);

/*
 * request_hang_up - stop waiting, since the client has closed its sending side
 *
 * A client may close that side directly after its request, and still read the answer. So a request
 * that the store has not had time to answer continues as if it had wait=0. Any other waiting
 * request is cancelled.
 */
void request_hang_up(struct lock_request *request);

/* ------------------------------------------------------------------ for the core */
/* Handles an event, and then everything that follows from it. */
void mutex_step(struct mutex *mutex, const struct mutex_event *event);

[[nodiscard]] struct mutex *mutex_new(struct table *table, struct section *section,
				      const char *name, size_t len);
void mutex_free(struct mutex *mutex);
/* Is the mutex unused? Then it can be freed and created again later. */
bool mutex_is_idle(const struct mutex *mutex);
void mutex_take_off_idle(struct mutex *mutex);
/* Adds the mutex to table->idle: in front if it has no section any more, to be freed first. */
void mutex_note_idle(struct mutex *mutex);
/*
 * Makes an unused mutex use the keys that it had before a crash, in the section's store. The mutex
 * returns to the configured keys when the locks at the old keys are gone.
 * @n_slots: minimum number of slots.
 * Return: false if the mutex is in use.
 */
bool mutex_put_back(struct mutex *mutex, struct section *section, const char *key,
		    unsigned n_slots);
/* Gives the mutex the keys of at least this many slots, since locks may exist there. */
void mutex_know_slots(struct mutex *mutex, unsigned n_slots);
/* Applies new settings from the next lock on, and a new key or store once the mutex is free. */
void mutex_set_section(struct mutex *mutex, struct section *section);

#endif
