/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_LISTEN_H
#define REDMUTEXD_CORE_SLOT_LISTEN_H
/*
 * A daemon that holds a client's lock for longer than a second listens for its loss. Other daemons
 * publish on the key's loss channel when they break or release the lock, or find that the store has
 * lost it. The holder's daemon then compares the lock with the store at once.
 *
 * The subscription survives a flush, so it also shows the next daemon that somebody may still use
 * the lock: see grace.h.
 */
#include "core/state/state.h"

/* Locks with a fixed lease may be many, and must leave room for those of long jobs. */
constexpr int LISTENERS_MAX = 256;
constexpr int LISTENERS_UNRENEWED_MAX = 128;

/* How long a holder gets to stop after its lock was taken from it. */
constexpr int64_t GRACE_US = 2 * SECOND_US;

struct loss_listener {
	struct mutex *mutex;
	struct store_watch watch;
	bool is_forgotten;	/* the last message was STORE_MESSAGE_FORGOTTEN */
	bool is_released;	/* the last message was STORE_MESSAGE_FREE */
	int64_t broken_us;	/* the time of the last STORE_MESSAGE_BROKEN; 0: none */
	int64_t released_us;	/* the same for STORE_MESSAGE_FREE */
	int64_t grace_until_us; /* after a loss, the holder may work until then; 0: no loss */
	/* That holder's session, whose end shows that it has stopped; NULL: not known. */
	const struct holder *session;
	LIST_ENTRY(loss_listener) entry; /* in table->losses, while `session` is set */
};

/* Starts or stops listening. Called at the end of each event. */
void listen_update(struct mutex *mutex);
void listen_stop(struct mutex *mutex);
/* When the locks of a held slot will be old enough to listen for; or CLOCK_NEVER. */
int64_t listen_start_due_us(const struct slot *slot);
/* When the holder of a lost lock will have had its time to stop; CLOCK_NEVER: there is none. */
int64_t listen_grace_due_us(const struct mutex *mutex);
/* The same, or 0. It is also 0 if the lock was released through another daemon. */
int64_t listen_work_end_us(const struct mutex *mutex);
/* Keeps listening for GRACE_US, since the store has lost the claim of this held slot. */
void listen_note_loss(struct slot *slot);
/* Was a BREAK heard since the store last confirmed the claim of this slot? */
bool listen_heard_break(const struct slot *slot);
/* The same for a BREAK, or a RELEASE through another daemon. */
bool listen_heard_removal(const struct slot *slot);
/* Stops listening for the lost locks of a session that has ended. */
void listen_forget_session(struct table *table, const struct holder *session);

#endif
