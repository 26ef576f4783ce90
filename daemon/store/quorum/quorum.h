/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_QUORUM_QUORUM_H
#define REDMUTEXD_STORE_QUORUM_QUORUM_H
/*
 * Several independent stores as one: a lock is held if a majority of them has it. This is Redlock
 * (https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/#the-redlock-algorithm)
 * with fences. A quorum uses only core/data/store.h, so its members may be stores of any kind.
 *
 * A quorum differs from a single store as core/data/store.h describes it:
 *
 *	ACQUIRE		If too few members answer, the lock is not acquired. So the answer is
 *			REFUSED; it is UNKNOWN only if the quorum is freed meanwhile.
 *	EXTEND, REPLACE	Once a majority has the value, members that have lost it get it again.
 *	queuing		One member keeps the queue of hosts, as advice: see advice.c.
 *	leftover	Members may still have a value that is no lock. The caller removes it.
 *	settled		An answer is settled if a majority of the members gave settled answers.
 */
#include "core/data/clock.h"
#include "core/data/store.h"

/* The clock and the timer that the owner of a quorum provides. */
struct quorum_env {
	struct clock *clock;
	/*
	 * The timeout of a command, at least 1. A command with a ttl gets less if the ttl is short
	 * (see LEASE_SHARE), since waiting for a slow member uses up the lease.
	 */
	int64_t timeout_ms;
	/* Plans the next call of quorum_run(), for due_us; CLOCK_NEVER: cancels that call. */
	void (*arm)(void *arg, int64_t due_us);
	/* Called when the quorum is freed and uses `arg` no more; may be NULL. */
	void (*closed)(void *arg);
	void *arg;
};

constexpr int QUORUM_MEMBERS_MAX = 15;

/*
 * quorum_new - a quorum without members
 * @name: for messages; copied
 * @listener: gets the members' events; borrowed; may be NULL
 */
[[nodiscard]] struct store *quorum_new(const struct quorum_env *env, const char *name,
				       struct store_listener *listener);

/* Return: the listener to pass when a member is opened. */
struct store_listener *quorum_member_listener(struct store *quorum);

/* Adds a member, which the quorum will free. Add 1 to QUORUM_MEMBERS_MAX before any command. */
void quorum_add(struct store *quorum, struct store *member);

/*
 * To be called at the time that was passed to env.arm(). Answers commands whose members have not
 * answered in time, so it may call done().
 */
void quorum_run(struct store *quorum);

#endif
