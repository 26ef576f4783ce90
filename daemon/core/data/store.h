/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_STORE_H
#define REDMUTEXD_CORE_DATA_STORE_H
/*
 * The contract between the core and stores. daemon/store/ has the implementations, and the
 * simulation has one of its own. A store keeps values under keys. Each value expires after a number
 * of milliseconds, by the store's clock.
 *
 * The caller owns a struct store_op and submits it. The store calls op->done exactly once, never
 * inside store_submit(), and at the latest shortly after the command timeout. Until then the op
 * must stay at its address. Commands for the same key are carried out in the order in which they
 * were submitted, also across reconnections. Exception: late commands, see `settled`.
 */
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/queue.h>

#include "core/data/keys.h"
#include "core/data/token.h"

/*
 * How long a command may still be carried out after its connection was lost. A server reads all
 * connections in each iteration of its loop, so only the network can delay a command. During this
 * time, a value that the command may store is removed repeatedly, and no answer about its key is
 * `settled`.
 */
constexpr int64_t STORE_UNSETTLED_US = 60000000;

/* All fences are below this limit, since Lua's numbers are doubles and not exact above it. */
constexpr int64_t STORE_FENCE_LIMIT = 9007199254740992; /* 2^53 */

enum store_verb {
	/*
	 * Stores `value` for ttl_ms if the key is free. If the key already has this value, the
	 * answer is OK and the expiry starts again: so after a lost answer, the same command can be
	 * sent again.
	 *
	 * With acquire.plain this is a bare SET NX PX, which does not recognise its own value and
	 * does not report pttl_ms. If its answer is OK with a fence of 0, the value is stored, but
	 * the fence counter is unreliable: send the command again without `plain`. A store may
	 * clear acquire.plain and carry out the full command.
	 *
	 * Answers: OK (fence) | HELD (pttl_ms, receivers)
	 */
	STORE_ACQUIRE,
	/*
	 * Replaces `value` by `next` for ttl_ms. If the key already has `next`, the answer is OK
	 * and the expiry starts again.
	 *
	 * Answers: OK (fence, contenders) | HELD | GONE
	 */
	STORE_REPLACE,
	/*
	 * If the key has `value`, deletes it and the key STORE_HOLDER, and publishes that the mutex
	 * is free.
	 *
	 * Answers: OK (contenders) | HELD | GONE
	 */
	STORE_RELEASE,
	/*
	 * Makes the key expire after ttl_ms if it has `value`. A quorum may store the value again
	 * on servers that lost it.
	 *
	 * Answers: OK (contenders) | HELD | GONE
	 */
	STORE_EXTEND,
	/*
	 * Tells whether the key has `value`. A quorum may store the value again on servers that
	 * lost it, for ttl_ms, which is what remains of its lease.
	 *
	 * Answers: OK | HELD | GONE
	 */
	STORE_CHECK,
	/*
	 * Tells whether the key has any value. With is_glance, a store may read only the kind of
	 * the value, and may answer GONE for an empty one. A refused glance is no failure of
	 * the store, and is not logged.
	 *
	 * With glances_at_queue too, it reads nothing about the key. It only sets look.hosts to ""
	 * if it is certain that no other host waits. Only this glance may have slots.
	 *
	 * Answers: HELD (pttl_ms, look, receivers) | GONE
	 */
	STORE_LOOK,
	/*
	 * Deletes the lock, whoever holds it, and publishes that. A key that is not a lock stays.
	 * If the loss channel has a subscriber, flags the counter: see
	 * store_acquire.seeks_listener.
	 *
	 * Answers: OK (broken) | GONE | HELD (STORE_KIND_OTHER)
	 */
	STORE_BREAK,
	/* For quorums: raises the fence counter to fence.floor if it is lower. Answer: OK */
	STORE_RAISE,
	/*
	 * Starts a cooldown: replaces `value` for ttl_ms by `next`, a cooldown value, and deletes
	 * the key STORE_HOLDER. If `next` is a mark, publishes STORE_MESSAGE_DONE. If the key
	 * already has `next`, the answer is OK and the expiry does not change.
	 *
	 * Answers: OK | HELD | GONE
	 */
	STORE_COOLDOWN,
	/*
	 * Only if store->has_queue: gives each free key to the first host in the queue, as its
	 * turn. Selects slots like ACQUIRE.
	 *
	 * Answer: OK (queued)
	 */
	STORE_SERVE,
	/*
	 * Not for stores in this process: reads one batch of the keys that match scan.pattern, and
	 * advances scan.position. A key may come more than once.
	 *
	 * Answer: OK (scan)
	 */
	STORE_SCAN,
	/*
	 * Not for stores in this process: adds lines to the shared history at the key, or reads it.
	 * The command is safe to repeat. The store does not log its refusal.
	 *
	 * Answer: OK (history)
	 */
	STORE_HISTORY,
	/*
	 * Only for a single key in Redis: lets store_extend.restores overwrite `value`, for as long
	 * as the counter stays at fence.floor, the fence of its ACQUIRE. So the next ACQUIRE that
	 * succeeds ends the offer, and a late OFFER does nothing. Also flags the counter, so that
	 * no refused ACQUIRE can raise it.
	 *
	 * With `shared`, other members raise the counter too. So a member's offer instead lasts
	 * until its own ACQUIRE succeeds again, which has to have `repeated`. The lock may be
	 * overwritten while all its members have made an offer.
	 *
	 * Answer: OK
	 */
	STORE_OFFER,
};

/* The kind of value that a key has, if the answer is HELD. */
enum store_kind {
	STORE_KIND_LOCK, /* a token, a turn, or the value of another program */
	/* A cooldown value: nobody holds the mutex, or can lock it before this value expires. */
	STORE_KIND_COOLDOWN,
	STORE_KIND_DONE,   /* a cooldown value that is a mark, see once.h */
	STORE_KIND_SHARED, /* a shared lock */
	STORE_KIND_OTHER,  /* the data of another program, which cannot be a lock */
};

enum store_status {
	STORE_OK,
	STORE_HELD, /* the key has another value */
	STORE_GONE, /* the key has no value */
	/*
	 * The command was not carried out and never will be: it was not sent, or the server refused
	 * it. `text` says why. If `lasting` is set, another try is of no use before an
	 * administrator changes something, such as a password, a permission or the type of the key.
	 */
	STORE_REFUSED,
	/* The command was sent but not answered: it was carried out, or may be later, or never. */
	STORE_UNKNOWN,
};

/* How long a free key is kept for the host whose turn it is, and how long a gap lasts, in ms. */
constexpr int STORE_TURN_MS = 100;
/* The longest turn, for a distant host. */
constexpr int STORE_TURN_MAX_MS = 1000;
/* The highest position that a store reports: hosts further back in the queue get it, too. */
constexpr int STORE_POSITION_FAR = 10;

/* A host announces the waiting times of this many of its waiters. */
constexpr int STORE_WAITERS_TIMED = 8;

/* How a command uses the queue of hosts, which host_queue.h explains. */
struct store_queuing {
	/*
	 * Use the queue of hosts. A quorum clears this if a refused ACQUIRE has not entered it.
	 * - ACQUIRE takes the key only if it has this daemon's turn, or if it is free and this
	 *   daemon is the first host. Then it leaves the queue. The caller must also set `enter`,
	 *   and either `shared` or writer_ms.
	 * - RELEASE of one key gives the first host a turn, instead of publishing that it is free.
	 * - COOLDOWN tells the first host to look at the key.
	 */
	bool on;
	/* ACQUIRE: enter the queue if HELD. RELEASE: enter it if hosts wait, then give the turn. */
	bool enter;
	bool leave;    /* SERVE: leave the queue first, and give up a turn */
	bool called;   /* ACQUIRE: after STORE_MESSAGE_TURN; takes a free key or any host's turn */
	bool freed;    /* ACQUIRE: after STORE_MESSAGE_FREE; the first host tries at once */
	bool expected; /* RELEASE: hosts are known to wait; false: publish first, to save time */
	bool gap;      /* a daemon outside the queue waits: if hosts wait too, a gap joins them */
	/*
	 * For quorums: a SERVE that keeps the turn in a key of its own, and changes no lock. With
	 * `ask`, it enters the queue and answers OK if this daemon may try to acquire the lock,
	 * otherwise HELD. With `vacated`, the lock counts as free; if no host gets a turn, that is
	 * published, and the answer is GONE. With `call`, the first host gets STORE_MESSAGE_TURN.
	 */
	bool advice, ask, vacated, call;
	/* SERVE does nothing but describe the waiters of this host, which holds the lock. */
	bool list;
	int64_t waited_us; /* with `enter`: how long the client has waited already */
	int64_t turn_ms;   /* with `enter`: the length of this daemon's turn; 0: STORE_TURN_MS */
	/* With `list`, or `enter` and store_op.announce: the waiters, for other hosts; 0: none */
	uint32_t n_waiters;
	uint32_t waited_ms[STORE_WAITERS_TIMED]; /* of the first ones */
};

/* The queue of hosts after a command. All members are 0 if the store did not read it. */
struct store_queued {
	unsigned char position; /* this daemon's, 1 to STORE_POSITION_FAR; 0: not queued */
	bool others;		/* other hosts are in the queue, or may be */
	uint16_t served_ms;	/* the longest turn or gap that the command has given; 0: none */
};

/*
 * The slots of a command. If n is 2 or more, store_op.key is the first key of an array for slots 1
 * to n. These commands use the array, and all others one key:
 *
 *	ACQUIRE	takes a selected slot that is free. HELD if there is none, or if `limit` slots are
 *		taken, selected or not. If a slot has `value` already, the answer is OK with this
 *		slot.
 *	LOOK	HELD if an ACQUIRE would get this answer, otherwise GONE
 *	RELEASE	removes `value` from all slots
 *	BREAK	deletes the keys of the selected slots
 *	SERVE	gives turns for the slots that an ACQUIRE could take
 *
 * With HELD, pttl_ms is the shortest of all slots.
 *
 * Only an in-process store can give one value several slots: see store_acquire.n_slots. It keeps
 * the value at the key of the lowest slot. For the commands above, that key also takes the others.
 */
struct store_slots {
	unsigned n, limit;
	uint64_t selected; /* bit i - 1 selects slot i */
};

/* The fence of an ACQUIRE or REPLACE. A RAISE uses `floor` only. */
struct store_fence {
	int64_t floor; /* the new fence has to be larger; RAISE: the new fence */
	/*
	 * The store sets this token in the answer, and the caller passes it on with the next
	 * command for the mutex. A server may have lost its fence counter, so a store compares
	 * fences with the server's clock. A valid token lets the store skip this comparison. 0: no
	 * token
	 */
	uint32_t origin;
	bool wanted; /* increase the fence counter and return it; false: the rest is unused */
	/*
	 * For quorums: do not create the fence counter on a server that has none. A RAISE that
	 * follows creates it, with the highest fence of all servers.
	 */
	bool proposed;
	/*
	 * EXTEND, without `wanted`: keep the counter for longer than the usual lease. If it expired
	 * under a holder that listens, a BREAK or the holder's death would look like a flush.
	 */
	bool keep;
	/*
	 * CHECK of an exclusive lock: if the answer is OK, arm the counter. It stays armed until
	 * the next fence, a BREAK, or a RELEASE or COOLDOWN with release.fence or release.foreign.
	 * So an armed counter beside a free key shows that the lock has not ended on purpose.
	 */
	bool arms;
	bool is_flagged; /* RAISE: the counter keeps its flag, see store_acquire.seeks_listener */

	/* The answer. */
	bool is_new;   /* there was no fence counter before */
	int64_t value; /* the new fence. If the command failed: the next possible fence, or 0 */
};

struct store_acquire {
	bool plain;	  /* try a bare SET NX PX first */
	unsigned n_slots; /* take this many slots, or none; 0: one. Only if store->in_process */
	/*
	 * With fence.wanted: look for subscribers of the loss channel if a lock may have been taken
	 * from its holder. There are four signs of that:
	 *  - the fence counter is missing, and no slot has a lock, nor is the lock shared
	 *  - the counter was flagged less than two seconds ago
	 *  - the counter is armed (see store_fence.arms), and the lock is not shared
	 *  - with `announce`, for an exclusive lock: the key is free, but STORE_HOLDER is not
	 * If there is a subscriber and the answer is OK, publish there, and flag the counter for
	 * the ACQUIREs that follow. Any other command that takes a fence removes the flag.
	 */
	bool seeks_listener;

	/* The answer. */
	bool has_listener; /* seeks_listener has found one */
	/* OK: the server may have lost the lock in a restart, unnoticed until this time; or 0. */
	int64_t doubt_until_us;
	uint8_t rival_n_slots; /* a holder has announced this other number of slots; 0: none seen */
	bool is_foreign;       /* HELD, without slots: see store_value_is_foreign() */
	bool contested;	  /* HELD: daemons may have blocked each other; retry at a random time */
	unsigned slot_no; /* OK: number of the acquired slot, from 1 on; 0: no slots */
	uint64_t extra_slots; /* OK: the other slots that were taken; bit 0 is slot 1 */
	/*
	 * HELD: store_other() of the value that the key has; 0: not known. With slots, it is set
	 * only if the value that expires first is a turn.
	 */
	uint64_t other;
	/* HELD: as store_slot.holder, but empty if nobody is announced; NULL: it was not read. */
	const char *holder;
};

struct store_release {
	bool thorough; /* no client waits for the answer, so a quorum may wait for all servers */
	bool quiet;    /* publish nothing, since the value has never kept the mutex locked */
	bool foreign;  /* another daemon holds the lock, so also publish on the loss channel */
	/* Answer UNKNOWN if a replica has left the master, which may then have been replaced. */
	bool awaits_replicas;
	/* With one key: disarm the counter, and store this fence again if it has expired; 0: no. */
	int64_t fence;
};

struct store_extend {
	/*
	 * Store the value again, whose lock had the fence fence.floor. That takes an offer of the
	 * key's present value (STORE_OFFER), or a free key whose lock has not ended on purpose: the
	 * counter is missing, below that fence, armed, or still that of an offer. The counter is
	 * then armed, and raised to that fence and to the server's clock. Uses store_op.announce.
	 *
	 * A member of a shared lock also joins any other shared lock, even if a writer waits. It is
	 * not announced, and gets a new fence.
	 */
	bool restores;
	/*
	 * Set by a quorum, with OK: the key may expire after only this many ms, since an earlier
	 * command with this shorter ttl may still reach some servers; 0: no such command. Commands
	 * that were answered UNKNOWN are not included: the caller has to remember them.
	 */
	int64_t cut_ms;
};

/* The state of one slot, as LOOK has found it. */
struct store_slot {
	bool taken;	      /* the key has a value; otherwise the other members mean nothing */
	enum store_kind kind; /* of the value */
	int64_t pttl_ms;      /* as in struct store_op */
	const char *holder;   /* tells who has the lock; NULL: not known */
	int64_t period;	      /* as in struct store_op */
};

/* The answer to a LOOK. A single key counts as one slot. */
struct store_look {
	uint64_t taken, cooling;	/* bit i - 1: slot i is taken, or cools down */
	const struct store_slot *found; /* one for each slot; may be NULL if none is taken */
	/*
	 * With store_op.lists_hosts, the other hosts in the queue; NULL: none. Each has a line
	 * "<age> <n_waiters> <waited_ms>,... <announcement>", where age is that of the line in ms.
	 */
	const char *hosts;
};

struct store_scan {
	const char *pattern; /* as for MATCH in Redis */
	struct scan_position position;
	const char *keys; /* the answer: one key on each line; NULL: none */
};

/* history/shared_entries.h describes the lines. */
struct store_history {
	const char *added; /* the lines to add; NULL: read */
	const char *name;  /* read only the lines of this encoded name; NULL: all */
	/*
	 * The key has the last success of each name instead. An added line is a time on the clock
	 * of now_ms, a space, and an encoded name. A read gets a line from each server: OK, with
	 * the members of the reply to LOG success=yes.
	 */
	bool is_successes;
	/* The key has the records of jobs instead: see records.lua. now_ms is the time of day. */
	bool is_records;
	int64_t now_ms;

	/* The answer to a read. */
	const char *lines;	/* not checked, and in any order; NULL: none */
	const char *unwritable; /* why the server would refuse to add lines; NULL: it would not */
};

struct presave;
struct backlog;
struct record;
struct record_writer;
struct store;
struct store_op;
typedef void store_done_fn(struct store_op *op);

/*
 * A command and its answer. Pointers in the command have to stay valid until done() is called. The
 * answer is valid only inside done().
 */
struct store_op {
	/* The command. */
	enum store_verb verb;
	const struct store_key *key;
	struct store_slots slots;
	char value[TOKEN_SIZE];
	char next[TOKEN_SIZE]; /* REPLACE, COOLDOWN: the new value */
	/*
	 * `value` is a member of a shared lock. ACQUIRE adds the member: HELD if the key has an
	 * exclusive lock, or if a writer waits and `value` is no member yet. EXTEND and CHECK are
	 * OK only if the lock and the member exist. RELEASE removes the member. If it was the last
	 * one, the lock is deleted, and this is published.
	 */
	bool shared;
	/*
	 * Tell other daemons that a client of this daemon waits. The message is published by a
	 * RELEASE that succeeds, an ACQUIRE that is answered HELD, and a LOOK that finds a slot
	 * taken. A plain ACQUIRE cannot publish it.
	 */
	bool want;
	bool repeated;	       /* an earlier send of this command got no answer */
	bool lists_hosts;      /* LOOK: also report the queue of hosts */
	bool is_glance;	       /* LOOK: see there */
	bool glances_at_queue; /* with is_glance and lists_hosts: see LOOK */
	bool fails_fast;       /* LOOK, ACQUIRE: refuse it at once if the server is down */
	bool forced;	       /* BREAK: also delete data, if it is a string that expires */
	int64_t only_period;   /* BREAK: delete only a mark of this period; 0: any lock */
	bool unannounced;      /* RELEASE, EXTEND: the lock has no key STORE_HOLDER */
	const char *announce;  /* ACQUIRE, REPLACE: new value of the key STORE_HOLDER; NULL: none */
	/* The new ttl of the value. RELEASE: its last ttl, after which it expires anyway. */
	int64_t ttl_ms;
	/* ACQUIRE, REPLACE, EXTEND: a server keeps the value this much longer, see margin.h. */
	int64_t margin_ms;
	/*
	 * How long to announce a client that waits for exclusive mode; 0: not at all, which is
	 * cheaper. While a client is announced, nobody can join the shared lock. An ACQUIRE that
	 * succeeds with writer_ms ends the announcement.
	 *
	 * An exclusive ACQUIRE announces its client, unless it is plain or for slots. A daemon that
	 * shares the lock sends no ACQUIRE: its EXTEND and CHECK announce its client.
	 */
	int64_t writer_ms;
	struct store_queuing queuing;
	store_done_fn *done;

	/* The answer. */
	enum store_status status;
	/* HELD: the kind of the value. If taken slots have different kinds, it is LOCK. */
	enum store_kind kind;
	int64_t period; /* ACQUIRE, LOOK with STORE_KIND_DONE: token_period() of the mark */
	/* HELD: time left until the stored value expires; -1: it does not; -2: not known. */
	int64_t pttl_ms;
	bool lasting; /* REFUSED: do not retry before an administrator has changed something */
	/* UNKNOWN: a server has carried out the command, but too few replicas confirmed that. */
	bool is_unreplicated;
	/* No late command for this key is left; false: one may still be carried out. */
	bool settled;
	/*
	 * For quorums: some servers may still have a value that no client holds. This is `value`,
	 * after a failed REPLACE also `next`, and after a BREAK `broken`. The caller has to repeat
	 * a RELEASE of that value until `leftover` is false.
	 */
	bool leftover;
	/* Shared EXTEND and CHECK, and ACQUIRE with HELD: a client waits for exclusive mode. */
	bool writer_waits;
	struct store_queued queued;
	int64_t contenders; /* number of other subscribers of the channel; -1: not known */
	/* Number of daemons that got the message that a client waits (`want`); -1: not known. */
	int64_t receivers;
	/*
	 * The server that has answered has not started before this time; 0: not known. This shows a
	 * restart from before the first connection, which causes no STORE_EVENT_CHANGED.
	 */
	int64_t started_us;
	/*
	 * REFUSED and UNKNOWN: an error message with the store and the reason. HELD with the kind
	 * STORE_KIND_OTHER: says what the key holds. Never NULL in these cases, unless a LOOK has
	 * found only strings that expire: they could be locks.
	 */
	const char *text;

	/* Parts that only some verbs use. Not a union: callers change the verb of a filled op. */
	struct store_fence fence;
	struct store_acquire acquire;
	struct store_release release;
	struct store_extend extend;
	struct store_look look;
	struct store_scan scan;
	struct store_history *history;
	/* BREAK with OK: the deleted value (with slots: of the lowest one). May be NULL. */
	const char *broken;

	/* Private to the store. The caller may read only `written`. */
	/* The command was sent or may have been: later requests cannot share its answer. */
	bool written;
	TAILQ_ENTRY(store_op) entry;
	int64_t deadline_us;
	int64_t submitted_us;
	void *private;
	/* Only for stores in Redis. store/redis/link/link.h describes the members. */
	struct {
		unsigned char how, listens, n_ahead, counter_ttl;
		bool again : 1, returned : 1, probes_publish : 1, probes_loss : 1, waits : 1,
			follows_wait : 1, follows_headcount : 1;
	} link;
};

/* The value of a key that is kept for a host: this prefix, and the id of the host's daemon. */
#define STORE_TURN_PREFIX "~turn."
/* The value of a key with a shared lock. */
#define STORE_SHARED_PREFIX "~shared."
#define STORE_MARKER STORE_SHARED_PREFIX "...................................."
/*
 * After the mutex is free, a waiting writer excludes shared requests for this time, in ms. The
 * writer's daemon may first leave the mutex to other hosts (fairness.c). That takes less time, so
 * no shared request gets ahead of the writer.
 */
constexpr int STORE_WRITER_LEFT_MS = 300;

/* The kind of a value. token.h describes the values of cooldowns. */
static inline enum store_kind store_kind(const char *value)
{
	if (*value != '~' || strncmp(value, STORE_TURN_PREFIX, strlen(STORE_TURN_PREFIX)) == 0)
		return STORE_KIND_LOCK;
	if (strncmp(value, TOKEN_MARK_PREFIX, strlen(TOKEN_MARK_PREFIX)) == 0)
		return STORE_KIND_DONE;
	if (strncmp(value, STORE_SHARED_PREFIX, strlen(STORE_SHARED_PREFIX)) == 0)
		return STORE_KIND_SHARED;
	return STORE_KIND_COOLDOWN;
}

static inline bool store_kind_is_cooldown(enum store_kind kind)
{
	return kind == STORE_KIND_COOLDOWN || kind == STORE_KIND_DONE;
}

/* Has another library written this value? Its first TOKEN_LEN + 1 bytes are enough to tell. */
static inline bool store_value_is_foreign(const char *value)
{
	return *value != '~' && !token_is_well_formed(value);
}

/* Identifies a value by its first 8 bytes, for store_acquire.other. */
static inline uint64_t store_other(const char *value)
{
	uint64_t other = 0;

	for (int n = 0; n < 8 && *value; n++)
		other = other << 8 | (unsigned char)*value++;
	return other;
}

/* Is `other` the store_other() of a turn? That is "~turn." and maybe 2 bytes of a daemon's id. */
static inline bool store_other_is_turn(uint64_t other)
{
	const uint64_t prefix = store_other(STORE_TURN_PREFIX);

	return other == prefix || other >> 16 == prefix;
}

/* Messages about a key. Of a daemon's own messages, a store delivers only TURN and FIRST. */
enum store_message {
	STORE_MESSAGE_FREE,  /* the mutex was released */
	STORE_MESSAGE_WANT,  /* another daemon waits for the mutex, outside the queue of hosts */
	STORE_MESSAGE_ENTER, /* another daemon has entered the queue, which was empty */
	STORE_MESSAGE_TURN,  /* it is this daemon's turn */
	STORE_MESSAGE_FIRST, /* this daemon has become the first in the queue */
	STORE_MESSAGE_GAP,   /* the mutex was released, and is left to programs outside the queue */
	STORE_MESSAGE_DONE,  /* a mark has replaced the lock */
	STORE_MESSAGE_FORGOTTEN, /* on a loss channel: an ACQUIRE has found the lock lost */
	STORE_MESSAGE_BROKEN,	 /* on a loss channel: a BREAK has removed the lock, or a slot */
};

/*
 * A subscription to the channel of a key. The caller owns the struct; the store uses it from
 * store_watch() to store_unwatch(). These two functions call no callbacks.
 */
struct store_watch {
	const struct store_key *key;
	/*
	 * Subscribe to the key's loss channel instead, where subscribers don't count as waiters.
	 * Its messages are FORGOTTEN, BROKEN, and FREE after a foreign RELEASE. The daemon gets
	 * its own messages, too.
	 */
	bool is_for_loss;
	bool queues; /* also subscribe to this daemon's own channel, for TURN and FIRST */
	/* The subscription works (again). Earlier messages may be lost, so look at the key. */
	void (*ready)(struct store_watch *watch);
	void (*message)(struct store_watch *watch, enum store_message message);

	/* Private to the store. */
	LIST_ENTRY(store_watch) entry;
	void *private;
	bool is_ready;	  /* set by the store: no message is lost at present */
	bool hears_turns; /* set with is_ready: `queues` is set, and the server allows it */
};

enum store_event {
	STORE_EVENT_UP, /* the store can be reached again: retry what failed */
	/* The store may have lost data, as after a restart or failover: compare all locks. */
	STORE_EVENT_CHANGED,
};

/* Receives the events of a store, but never from inside another call to the store. */
struct store_listener {
	void (*event)(struct store_listener *listener, struct store *store, enum store_event event);
};

constexpr int UNRELEASED_MAX = 10000;

/* Counters for STATS and the metrics. */
struct store_stats {
	uint64_t commands; /* sent to servers */
	uint64_t replies;
	uint64_t errors;	   /* answers with REFUSED */
	uint64_t timeouts;	   /* commands without an answer in time */
	uint64_t connects;	   /* connections that became usable */
	uint64_t disconnects;	   /* usable connections that ended */
	uint64_t closed_by_daemon; /* at an upgrade, or as unused; not in `disconnects` */
	uint64_t latency_us_sum;   /* from submission to answer */
	/* Bucket i counts times up to 2^i * 64 us, without lower buckets. The last has no limit. */
	uint64_t latency_buckets[16];
};

static inline uint64_t store_stats_open_connections(const struct store_stats *stats)
{
	return stats->connects - stats->disconnects - stats->closed_by_daemon;
}

enum store_warning {
	STORE_WARNING_EVICTION,	 /* a server may evict held locks */
	STORE_WARNING_NO_PUBSUB, /* known after the first LOOK, or when the first client waits */
	STORE_WARNING_NO_LOSS_CHANNEL, /* matters only with listen_for_loss */
	STORE_WARNING_DOWN,	       /* a member of a quorum, or a master of a cluster, is down */
	STORE_WARNING_OTHER,
};

/* @text: "URL: problem", perhaps followed by "; hint: ..."; valid only during the call */
typedef void store_warning_fn(void *arg, enum store_warning kind, const char *text);

struct store_class {
	void (*submit)(struct store *store, struct store_op *op);
	void (*watch)(struct store *store, struct store_watch *watch);
	void (*unwatch)(struct store *store, struct store_watch *watch);
	/*
	 * Called at the end of each iteration of the event loop: sends the submitted commands, and
	 * completes those that need no server. May call done() and other callbacks.
	 * Return: whether it called any.
	 */
	bool (*flush)(struct store *store);
	/* Frees a store that has no subscriptions. Open commands first get REFUSED or UNKNOWN. */
	void (*free)(struct store *store);
	/*
	 * Takes over the user and password of `other`, a store with the same servers, as soon as
	 * `other` has logged in with them. Open commands continue.
	 * Return: false if the caller has to try again later. The function is NULL if the store has
	 * no login.
	 */
	bool (*take_login)(struct store *store, const struct store *other);
	/* See store_refusal(). NULL: the store never refuses. */
	const char *(*refusal)(struct store *store, const struct store_key *key);
	/* See store_warnings(). NULL: the store never has any. */
	void (*warnings)(const struct store *store, store_warning_fn *fn, void *arg);
	/* See store_n_confirming(). NULL: the store has no replicas. */
	int (*n_confirming)(const struct store *store);
	/* See store_is_down(). Needed only for the members of a quorum; NULL: never. */
	bool (*is_down)(const struct store *store);
	/*
	 * For stores with their data in this process; NULL for others. save() writes the data as
	 * records of the type `stored`, and load() reads one of them.
	 *
	 * write_presave() writes at most n keys to `presave`, and returns whether more are left.
	 * From then on, the store marks the record of a key as outdated when the key changes, and
	 * save() leaves out the keys whose records are up to date. A call with `presave` NULL ends
	 * this mode.
	 */
	bool (*write_presave)(struct store *store, struct presave *presave, size_t n);
	void (*save)(struct store *store, struct record_writer *w);
	void (*load)(struct store *store, const struct record *record);
	/*
	 * For quorums, which answer a command before all servers have answered; NULL for others.
	 * May one of the missing servers still store `value`? The answer is valid only in the
	 * process that sent the command. After an upgrade or a crash, assume yes.
	 */
	bool (*may_follow)(const struct store *store, const struct store_key *key,
			   const char *value);
};

/* Why wait_replicas = auto cannot make a store's failovers safe. A later value takes precedence. */
enum failover_risk {
	FAILOVER_RISK_NONE,
	FAILOVER_RISK_NO_JUDGES,    /* neither sentinels nor a cluster decide about promotions */
	FAILOVER_RISK_NEEDS_NUMBER, /* the same, but WAIT works, and the server lists a replica */
	FAILOVER_RISK_NO_INFO,	    /* there are judges, but the server hides its replicas */
	FAILOVER_RISK_NO_WAIT,
};

/* The first member of an implementation's struct. */
struct store {
	const struct store_class *class;
	struct store_listener *listener; /* may be NULL */
	const char *name;		 /* the url without its password, for logs and errors */
	bool in_process;		 /* the data end with this process */
	bool has_queue;	     /* the store keeps a queue of hosts, see struct store_queuing */
	bool has_hash_slots; /* a cluster: the keys of one command must be in one hash slot */
	bool has_judges;     /* sentinels or a cluster tell the daemon of a failover */
	enum failover_risk failover_risk;
	/*
	 * Set by the core: number of claims whose release was not answered in time. At
	 * UNRELEASED_MAX, no new claims are made, so that a hanging store cannot use up the
	 * daemon's memory.
	 */
	unsigned n_unreleased;
	/* Set by the core: the usual time until a command is answered; 0: not known yet. */
	int64_t round_trip_us;
	int64_t changed_us; /* set by the core: the time of the last STORE_EVENT_CHANGED; 0: none */
	/* Set by the core: the keys of an in-process store that are not loaded yet; NULL: none. */
	struct backlog *backlog;
	struct store_stats stats;
};

/* Clears the answer, before the store sets the members that it knows. */
static inline void store_op_clear(struct store_op *op)
{
	op->kind = STORE_KIND_LOCK;
	op->period = 0;
	op->pttl_ms = -2;
	op->is_unreplicated = false;
	op->leftover = op->writer_waits = false;
	op->queued = (struct store_queued){0};
	op->contenders = op->receivers = -1;
	op->started_us = 0;
	op->fence.is_new = false;
	op->fence.value = 0;
	op->acquire = (struct store_acquire){
		.plain = op->acquire.plain,
		.n_slots = op->acquire.n_slots,
		.seeks_listener = op->acquire.seeks_listener,
	};
	op->extend = (struct store_extend){.restores = op->extend.restores};
	op->look = (struct store_look){0};
	op->broken = NULL;
}

static inline void store_submit(struct store *store, struct store_op *op)
{
	op->written = false;
	store_op_clear(op);
	store->class->submit(store, op);
}

/*
 * May a server of a quorum that has not answered yet still store `value`? The store can tell only
 * if this process sent the commands with `value`. For other values, assume yes if
 * store_is_quorum().
 */
static inline bool store_may_follow(const struct store *store, const struct store_key *key,
				    const char *value)
{
	return store->class->may_follow && store->class->may_follow(store, key, value);
}

static inline bool store_is_quorum(const struct store *store)
{
	return store->class->may_follow;
}

/* For implementations: passes an event to the store's listener, if it has one. */
static inline void store_notify(struct store *store, enum store_event event)
{
	if (store->listener)
		store->listener->event(store->listener, store, event);
}

static inline void store_watch(struct store *store, struct store_watch *watch)
{
	store->class->watch(store, watch);
}

static inline void store_unwatch(struct store *store, struct store_watch *watch)
{
	store->class->unwatch(store, watch);
}

static inline bool store_flush(struct store *store)
{
	return store->class->flush(store);
}

/* The value of store= in INFO: why the store refuses new locks at this key; NULL: it does not. */
static inline const char *store_refusal(struct store *store, const struct store_key *key)
{
	return store->class->refusal ? store->class->refusal(store, key) : NULL;
}

/* Calls @fn for each warning that holds at present. Sends no command. */
static inline void store_warnings(const struct store *store, store_warning_fn *fn, void *arg)
{
	if (store->class->warnings)
		store->class->warnings(store, fn, arg);
}

/*
 * Return: the number of replicas for which a lock waits at present, or -1 if none is known. With
 * several masters, that is the lowest number of those that have replicas.
 */
static inline int store_n_confirming(const struct store *store)
{
	return store->class->n_confirming ? store->class->n_confirming(store) : -1;
}

/* Return: the lower one of two such numbers. */
static inline int store_fewer_confirming(int a, int b)
{
	return a < 0 || (b >= 0 && b < a) ? b : a;
}

/* True from a failure that left the store without a connection, until it has one again. */
static inline bool store_is_down(const struct store *store)
{
	return store->class->is_down && store->class->is_down(store);
}

static inline void store_free(struct store *store)
{
	if (store)
		store->class->free(store);
}

/* Is this an answer about the key, and not a failure? */
static inline bool status_is_answer(enum store_status status)
{
	return status != STORE_REFUSED && status != STORE_UNKNOWN;
}

static inline bool op_is_answered(const struct store_op *op)
{
	return status_is_answer(op->status);
}

/* Does the key hold data instead of a lock? Then op->text says so. */
static inline bool op_found_data(const struct store_op *op)
{
	return op->status == STORE_HELD && op->kind == STORE_KIND_OTHER && op->text;
}

#endif
