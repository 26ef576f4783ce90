/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_LEDGER_H
#define REDMUTEXD_CORE_DATA_LEDGER_H
/*
 * The core charges its clients for locks and commands. The core knows neither users nor limits: the
 * ledger looks them up by the client's credentials.
 */
#include "core/data/holder.h"

enum charge {
	/* A lock that ends with its connection at the latest. Charged from its ACQUIRE on. */
	CHARGE_LOCK,
	CHARGE_LASTING_LOCK, /* a lock that can outlive its connection */
	CHARGE_PLACE,	     /* a kept place, as a waiter; it is also charged as a lasting lock */
	CHARGE_COMMAND,	     /* a command at a store, for a request other than ACQUIRE */
};

/* How a lock of this owner is charged. */
static inline enum charge holder_charge(const struct holder *owner)
{
	return owner->kind == HOLDER_CONNECTION ? CHARGE_LOCK : CHARGE_LASTING_LOCK;
}

struct ledger;

struct ledger_class {
	/*
	 * Charges a lock or a command.
	 * Return: false if a limit refuses it. Nothing is charged then, and the limit is named in
	 * @why, which has REQUEST_TEXT_SIZE bytes. Pass NULL as @why to charge in any case, for a
	 * lock or command that already exists.
	 */
	bool (*charge)(struct ledger *ledger, const struct credentials *credentials,
		       enum charge what, char *why);
	/* Ends a charge. Called exactly once for each charge. */
	void (*give_back)(struct ledger *ledger, const struct credentials *credentials,
			  enum charge what);
	/* Charges n locks of the previous process, ignoring limits. Each gets its give_back(). */
	void (*inherit)(struct ledger *ledger, const struct credentials *credentials,
			enum charge what, uint32_t n);
	/*
	 * Counts the cooldown that a lock leaves. @is_local: its store is in this process
	 *
	 * Return: false if the mutex may be freed before @until_us. The store still has the
	 * cooldown.
	 */
	bool (*add_cooldown)(struct ledger *ledger, const struct credentials *credentials,
			     bool is_local, int64_t until_us);
};

/* The first member of an implementation's struct. */
struct ledger {
	const struct ledger_class *class;
};

#endif
