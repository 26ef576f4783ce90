/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_KEYS_H
#define REDMUTEXD_CORE_DATA_KEYS_H
/* The names of a mutex's keys in a store. */
#include <stdint.h>

/*
 * The key K of a lock. Its auxiliary keys are {K}:fence and so on, or K:fence if K has a hash tag.
 * So all these keys are in the same hash slot of a cluster.
 */
struct store_key {
	char *key;
	char *stem;			   /* common beginning of the auxiliary names: {K} */
	char holder[sizeof(":holder:64")]; /* the key STORE_HOLDER is `stem` and this suffix */
};

/*
 * The auxiliary keys of a mutex. Their names are built anew for each command, since keeping the
 * names would take as much memory as a lock.
 */
enum store_auxiliary {
	STORE_FENCE,   /* the fence counter */
	STORE_HOLDER,  /* a text that tells other hosts who has the lock */
	STORE_CHANNEL, /* the channel for messages between daemons */
	STORE_SHARED,  /* the members of a shared lock, with their expiry */
	/* Exists while a client waits for exclusive mode. Nobody can join a shared lock then. */
	STORE_WRITER,
	STORE_HOST_QUEUE, /* the daemons that wait for the mutex */
};

/* The keys of STORE_OFFER. They are named after the queue of hosts, as no lock has such a name. */
#define STORE_OFFER_SUFFIX ":host-queue:offer"
#define STORE_SHARED_OFFERS_SUFFIX ":host-queue:offers"

/* How far a walk over the keys of a store has come. All members are 0 at its start. */
struct scan_position {
	uint64_t cursor;   /* of SCAN */
	unsigned part;	   /* the server: a member of a quorum, or a hash slot of a cluster */
	unsigned n_failed; /* members of a quorum that have not answered */
	bool is_at_end;
};

constexpr int STORE_SLOTS_MAX = 64;

/* Sets up the key @name and its auxiliary names. Ends the process if memory is out. */
void store_key_init(struct store_key *key, const char *name);
/*
 * The key of a slot. In a mutex with the key K, slot 1 has the key K, slot 2 {K}:slot:2, and so on.
 * All slots have the same fence counter and channel.
 * @name: K
 * @slot_no: 1 to STORE_SLOTS_MAX
 */
void store_key_init_slot(struct store_key *key, const char *name, unsigned slot_no);
void store_key_deinit(struct store_key *key);

/* The part of an auxiliary key's name after the stem, such as :fence. Return: owned by the key. */
const char *store_key_suffix(const struct store_key *key, enum store_auxiliary auxiliary);
/* The whole name of an auxiliary key. Return: to be freed. */
[[nodiscard]] char *store_key_auxiliary(const struct store_key *key,
					enum store_auxiliary auxiliary);

/* Replaces each {name} in the key of a family by the name. Return: to be freed. */
[[nodiscard]] char *store_key_expand(const char *template, const char *name);
/*
 * The name for which store_key_expand() gives this key.
 * Return: the name, to be freed, or NULL if there is none.
 */
[[nodiscard]] char *store_key_name(const char *template, const char *key);

/*
 * Does Redis Cluster hash only a part of the key? It does if the first `{` is followed by text and
 * a `}` (https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags).
 */
bool store_key_has_tag(const char *key);

/* Is this the queue of hosts of some mutex, or one of the keys that belong to that queue? */
bool store_key_is_of_queue(const char *key);

constexpr int STORE_HOSTS_MAX = 2;

/*
 * store_key_hosts - find the lock keys whose auxiliary keys collide with @key
 * @hosts: out, those lock keys; the caller frees them
 *
 * A mutex with the key K keeps its fence counter at {K}:fence. So no mutex may have its lock there:
 * it would mistake the counter for a lock. {K} collides with K, too, since both have the same
 * auxiliary keys.
 * Return: number of keys.
 */
unsigned store_key_hosts(const char *key, char *hosts[STORE_HOSTS_MAX]);

#endif
