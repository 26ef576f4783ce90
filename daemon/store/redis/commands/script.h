/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_COMMANDS_SCRIPT_H
#define REDMUTEXD_STORE_REDIS_COMMANDS_SCRIPT_H
/*
 * The commands and Lua scripts that carry out the verbs of a store, and functions that turn their
 * replies into answers.
 */
#include <hiredis/hiredis.h>

#include "core/data/store.h"
#include "store/redis/commands/resp.h"

/*
 * The scripts that carry out the verbs in a Redis server. The build makes each from a file in lua/
 * and the functions that it includes: see lua/README.md.
 *
 * Only ACQUIRE and RELEASE have separate scripts for one key and for several slots, since they run
 * for every lock and must be fast. For a single key, the server would need twice as long with the
 * ACQUIRE script for slots, and a tenth longer with a combined RELEASE script.
 */
enum script_id {
	SCRIPT_ACQUIRE,
	SCRIPT_ACQUIRE_WRITER,
	SCRIPT_ACQUIRE_SLOT,
	SCRIPT_REPLACE,
	SCRIPT_RELEASE,
	SCRIPT_RELEASE_SLOT,
	SCRIPT_EXTEND,
	SCRIPT_LOOK,
	SCRIPT_BREAK,
	SCRIPT_RAISE,
	SCRIPT_COOLDOWN,
	SCRIPT_ACQUIRE_SHARED,
	SCRIPT_RELEASE_SHARED,
	SCRIPT_EXTEND_SHARED,
	SCRIPT_SERVE,
	SCRIPT_ADVISE,
	/* Many daemons never need the next scripts, so they are sent with each command. */
	N_LOADED_SCRIPTS,
	SCRIPT_HISTORY = N_LOADED_SCRIPTS,
	SCRIPT_SUCCESSES,
	SCRIPT_RECORDS,
	SCRIPT_ARM,
	SCRIPT_OFFER,
	SCRIPT_RESTORE,
	N_SCRIPTS
};

/*
 * The first member of the array that a script answers. Frequent scripts report success by a bare
 * number instead, which costs less.
 *
 * The scripts use the constants of this file too, so their values must be literals.
 */
enum script_outcome {
	SCRIPT_DONE = 0,
	SCRIPT_HELD = 1,  /* the key has another value */
	SCRIPT_GONE = 2,  /* the key is free */
	SCRIPT_OTHER = 3, /* the key holds data */
	/* Followed by the usual reply, and by the members of store_op.queued. */
	SCRIPT_QUEUED = 4,
	/*
	 * Followed by the usual reply to an ACQUIRE, by store_acquire.has_listener, and perhaps by
	 * rival_n_slots and holder. All this may be inside SCRIPT_QUEUED.
	 */
	SCRIPT_NOTED = 5,
};

/* A refusal has this many bytes of the key's value. */
constexpr int SCRIPT_PREFIX_LEN = 45;
static_assert(SCRIPT_PREFIX_LEN == TOKEN_LEN + 1, "see store_value_is_foreign()");

/* The byte of a selected slot in a mask. */
#define SCRIPT_SELECTED '1'
/* The kind of data that could be a lock after all. */
#define SCRIPT_EXPIRING_STRING "expiring string"

extern const char *const script_texts[N_SCRIPTS];

constexpr int SCRIPT_SHA_LEN = 40;

/* The digests by which the server knows the scripts; empty: send the script's text. */
struct script_names {
	char sha[N_SCRIPTS][SCRIPT_SHA_LEN + 1];
};

/* Facts about the daemon and the connection, for script_write(). */
struct script_caller {
	const struct script_names *names;
	const char *daemon_id;
	int db;
	bool is_in_cluster;	/* the server is one of several masters, and not a proxy for them */
	int64_t round_trip_us;	/* 0: not known */
	int64_t counter_ttl_ms; /* for a fence counter that is made or renewed */
	/*
	 * Send the script in a transaction, after a write that changes nothing. This makes the
	 * server check min-replicas-to-write. SCRIPT_N_QUEUED replies come before the script's own.
	 */
	bool probes_write;
};

/*
 * The name of a key's channel. All databases of a server share its channels, so the name ends with
 * the number of the database, unless that is 0. Return: to be freed.
 */
[[nodiscard]] char *script_channel(const struct store_key *key, int db);
/* The same for the loss channel: see store_watch.is_for_loss. */
char *script_loss_channel(const struct store_key *key, int db);

enum script_form {
	SCRIPT_SHORT, /* EVALSHA */
	SCRIPT_WHOLE, /* EVAL with the script's text, after which EVALSHA works again */
	/*
	 * EVAL with the lock's key as the only declared key. The others are arguments. While a hash
	 * slot moves, a node refuses a command if it has only some of the declared keys. A script
	 * that needs a key of another node ends before its first write.
	 */
	SCRIPT_ALONE,
	/*
	 * A script that changes nothing, and always fails: with ASK if the node has none of the
	 * op's keys, and with TRYAGAIN if it has at least one.
	 */
	SCRIPT_LOCATE,
};

/* Writes the command that carries out an op. */
void script_write(struct resp *out, const struct store_op *op, const struct script_caller *caller,
		  enum script_form form);

/*
 * Return: the script's own reply within @reply, which answers the EXEC of a script with
 * caller->probes_write.
 */
const redisReply *script_probed_reply(const redisReply *reply);

/* Does the op grant or renew a lock? Then wait_replicas and min-replicas-to-write apply. */
bool script_needs_replicas(const struct store_op *op);

/* Is the op written as a transaction? Then SCRIPT_N_QUEUED replies come before its answer. */
bool script_is_transaction(const struct store_op *op);
constexpr int SCRIPT_N_QUEUED = 3;

/* Memory for the parts of an answer that can't point into the reply. */
struct script_room {
	struct store_slot found[STORE_SLOTS_MAX];
	char text[256];
	char *keys; /* of the last SCAN; owned */
};

void script_room_deinit(struct script_room *room);

/*
 * script_read - turn a reply that is not an error into the answer to an op
 *
 * Sets all fields of the answer but `settled`. Texts and arrays point into @reply and @room. The
 * numbers of contenders and receivers still include this daemon if it subscribes to the channel.
 * All numbers are in their ranges and all texts are printable, whatever the server sent.
 *
 * Return: false if this can't be a reply to the op's command.
 */
bool script_read(struct store_op *op, const redisReply *reply, struct script_room *room);
/* Answers HELD for a key that is no lock, since it has another type. @type: NULL: not known */
void script_read_other_type(struct store_op *op, struct script_room *room, const char *type);

#endif
