/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_SECTION_H
#define REDMUTEXD_CORE_DATA_SECTION_H
/* A section of the configuration covers one mutex, or a family of names, and has their settings. */
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "core/data/store.h"
#include "util/keyed_hash.h"

enum handoff {
	HANDOFF_STORE, /* handing the lock to the next client takes a store command */
	HANDOFF_LOCAL, /* local clients pass the lock on inside the daemon's lease */
};

enum turns {
	TURNS_NONE,  /* waiters are served in the order of their arrival */
	TURNS_USERS, /* users take turns, see order.h */
};

/* The settings of a mutex. redmutexd.ini(5) describes them. */
struct mutex_settings {
	int64_t ttl_ms; /* the default lease; at least 10 */
	/* The lease of renewed locks whose holders stop at a loss, if it is shorter; 0: none. */
	int64_t host_timeout_ms;
	bool renew;
	bool fence;
	enum handoff handoff;
	uint32_t handoff_limit; /* local passes in a row while other hosts wait; at least 1 */
	int64_t linger_ms;
	/* A request that does not wait is answered within this time. */
	int64_t command_timeout_ms;
	bool announce;
	bool listen_for_loss; /* see listen.h and grace.h */
	uint32_t max_waiters;
	/* Minimum time for which others are kept out, from the grant on; 0: none. */
	int64_t hold_ms;
	unsigned n_slots; /* how many clients can hold it at once; 0 and 1: no slots */
	enum turns turns;
};

/* Are exclusive claims internal, so that the daemon can pass them on without the store? */
static inline bool settings_want_internal(const struct mutex_settings *settings)
{
	return settings->handoff == HANDOFF_LOCAL || settings->linger_ms > 0;
}

/* The configuration reader creates sections for the table. section_unref() calls `free`. */
struct section {
	char *name; /* the name of a mutex, or a pattern with `*` */
	bool family;
	char *key; /* the lock's key; of a family: contains {name} */
	struct mutex_settings settings;
	struct store *store; /* not owned; exists for longer than the section */
	char *keyspace;	     /* same for all urls that reach the same keys; NULL: keys not shared */
	void *access;	     /* private to the server: the access rules */
	/* True if this user, who need not be connected, may keep a place. NULL: all users may. */
	bool (*allows)(const struct section *section, uid_t uid);
	void (*free)(struct section *section);

	/* Set by the table. */
	unsigned n_refs; /* references by the table, mutexes and open commands */
	/*
	 * Of several patterns that fit a name, the one with the highest rank wins. It has the most
	 * characters other than `*`, and among equals comes first in the file.
	 */
	size_t rank;
	int64_t fence_seen; /* highest fence of all its mutexes that were freed */
	UT_hash_handle hh;  /* in sections->by_name */
	/* Why the store last failed to renew or check one of its locks; "": it never has. */
	char renewal_failure[256];
};

/* Add or drop a reference. Dropping the last reference frees the section. */
struct section *section_ref(struct section *section);
void section_unref(struct section *section);
/* Remembers the fence for mutexes that are created later. */
void section_note_fence(struct section *section, int64_t fence);

/*
 * The keys of a mutex in a store. Open commands keep a reference, since the mutex may change to
 * other keys meanwhile. A key set keeps its section, and thereby its store, alive.
 */
struct key_set {
	struct section *section; /* reference-counted */
	struct store *store;
	unsigned n_refs;
	unsigned n_keys;
	struct store_key keys[]; /* one for each slot, at least one */
};

/* The keys of the mutex with this name, as configured in the section. */
[[nodiscard]] struct key_set *key_set_new(struct section *section, const char *name);
/* The key `key` and its slot keys, at least n_keys of them, in the store of the section. */
struct key_set *key_set_new_at(struct section *section, const char *key, unsigned n_keys);
struct key_set *key_set_ref(struct key_set *key_set);
/* Accepts NULL. */
void key_set_unref(struct key_set *key_set);
bool key_set_is(const struct key_set *key_set, const struct store *store, const char *key);
/* Are they the same keys of the same store? */
bool key_set_equal(const struct key_set *a, const struct key_set *b);
/* Addresses the command to one slot; 0: to all. Shared locks are always at the first key. */
void key_set_address(const struct key_set *key_set, struct store_op *op, unsigned slot_no);

#endif
