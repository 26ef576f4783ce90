/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_COOLDOWNS_H
#define REDMUTEXD_SERVE_COOLDOWNS_H
/*
 * Counts the cooldowns that each user has left with once= or hold=, apart from the user's locks.
 *
 * A user may have max_locks_per_user local cooldowns, and 50 times as many in Redis. The daemon
 * remembers the mutexes of max_locks_per_user of those in Redis, for LIST, and only counts the
 * others. Root has no limits, and LIST shows all of root's cooldowns.
 */
#include <stddef.h>
#include <sys/types.h>

#include "core/data/timer.h"

struct conf;
struct record;
struct record_writer;

struct cooldowns {
	struct conf *const *conf; /* borrowed; points to the current configuration */
	struct clock *clock;
	/* For the URL daemon, which has no limit, and whose clients list the keys in Redis. */
	bool forgets_all;
	struct cooldown_user *users; /* owned; uthash */
	struct timers timers;
};

typedef void cooldown_warning_fn(void *arg, uid_t uid, const char *text);

void cooldowns_init(struct cooldowns *cooldowns, struct conf *const *conf, struct clock *clock);
void cooldowns_deinit(struct cooldowns *cooldowns);

/*
 * cooldowns_add - count a cooldown, even beyond the limit, and log a warning near the limit
 * @is_local: its store is in this process
 *
 * Return: true if the daemon should remember its mutex until @until_us.
 */
bool cooldowns_add(struct cooldowns *cooldowns, uid_t uid, bool is_local, int64_t until_us);
/* Is the user at the limit? If so, writes a message for the client to @why. */
bool cooldowns_refuse(struct cooldowns *cooldowns, uid_t uid, bool is_local, char *why,
		      size_t size);
/* Calls @fn for each limit that a user has reached or is close to. */
void cooldowns_warnings(struct cooldowns *cooldowns, cooldown_warning_fn *fn, void *arg);

/* For an upgrade: writes the records `cooldowns`. */
void cooldowns_save(const struct cooldowns *cooldowns, struct record_writer *w);
/* Reads such a record. */
void cooldowns_load(struct cooldowns *cooldowns, const struct record *record);

#endif
