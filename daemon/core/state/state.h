/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_STATE_H
#define REDMUTEXD_CORE_STATE_STATE_H
/* The structs that the files of the core share. state_check() asserts which states are legal. */
#include "core/data/claim.h"
#include "core/data/fairness.h"
#include "core/data/lock_request.h"
#include "core/data/sections.h"
#include "core/data/stagger.h"
#include "core/data/store_command.h"
#include "core/state/env.h"
#include "core/state/released.h"
#include "core/state/stats.h"
#include "proto/basics.h"
#include "proto/name.h"
#include "util/spares.h"

TAILQ_HEAD(task_list, task);
TAILQ_HEAD(lock_list, lock);
TAILQ_HEAD(mutex_list, mutex);
TAILQ_HEAD(request_list, lock_request);
TAILQ_HEAD(holder_list, holder);
TAILQ_HEAD(walk_list, table_walk);
LIST_HEAD(cursor_list, table_cursor);

struct loss_listener;
struct mutex_event;

/* The ACQUIREs that wait for a mutex. The functions are in queue.h. */
struct queue {
	struct lock_request *first;   /* the request to serve next; NULL: the queue is empty */
	struct tree line;	      /* the places of all requests in order, see order.h */
	struct request_list members;  /* all requests, in the order in which they were added */
	struct request_list tries;    /* requests with wait=0, linked by try_entry */
	struct request_list writers;  /* requests for exclusive mode, linked by mode_entry */
	struct request_list sharers;  /* requests for shared mode, linked by mode_entry */
	struct request_list newest;   /* waiters with newest=, linked by newest_entry */
	struct request_list enclosed; /* requests with enclosing_slots, linked by enclosed_entry */
	unsigned n, n_tries;	      /* `n` does not count parked waiters */
	unsigned n_parked, n_parked_once; /* see park.h; those of them with once= */
	int64_t last_position;		  /* the highest request->position so far */
	bool is_reordered;		  /* the first of `members` may not be the oldest */
	bool has_pools;			  /* ordinary waiters are linked to their `users` */
	bool was_reserved;		/* a reservation has ended since a client last got a lock */
	TAILQ_HEAD(, queue_user) users; /* owned; oldest grant first, see order.h */
	struct tree placeholders;	/* owned; they keep places, see placeholder.h */
	struct tree dormant;		/* the requests of dormant placeholders; not in `n` */
	/* The latest queued_us of the requests that got a lock, or when a value was given up. */
	int64_t served_queued_us;
	/*
	 * Attempts to get the mutex from the store are numbered. An attempt counts for the requests
	 * that arrived before its command was written: see request->round.
	 */
	uint32_t round;		 /* the last attempt that was started */
	uint32_t answered_round; /* the last attempt that was answered */
	/* The last attempt that found the mutex locked, for exclusive and for shared requests. */
	uint32_t denied_round, denied_shared_round;
	unsigned denied_n_slots; /* for how many slots the last of these two attempts asked */
	uint32_t n_contested;	 /* number of `contested` answers, see store.h */
};

/*
 * A slot is one chance to hold the mutex: it has the claim that the daemon has in the store, the
 * command that changes the claim, and the locks that clients hold under it. An exclusive mutex has
 * one slot. A shared lock is one slot with many locks.
 */
struct slot {
	struct mutex *mutex;
	TAILQ_ENTRY(slot) entry;
	struct key_set *key_set; /* reference-counted keys of the claim; NULL: the slot is free */
	struct claim claim;
	/*
	 * The new value that the open REPLACE or COOLDOWN writes to the key. While a RELEASE is
	 * open: the token that the client has released, so that a second RELEASE of this token
	 * fails.
	 */
	char next[TOKEN_SIZE];
	bool next_internal;   /* becomes claim.internal when `next` is stored */
	bool reacquired_soon; /* the releasing client will soon send ACQUIRE: keep the claim */
	/* Release the claim even if clients wait: its command has failed, or settings changed. */
	bool unwanted;
	/* Another daemon released a slot, perhaps this one: compare it with the store soon. */
	bool check_soon;
	bool key_is_gone; /* while its locks end with LOST_REPLACED: the key has no value at all */
	/* The next three members are used by shared claims only. */
	/* A client of another host waits for exclusive mode, so nobody can join the lock. */
	bool writer_elsewhere;
	/* A client has joined since the store was last asked whether writers wait. */
	bool admitted;
	/* The store knows of a local writer: the last answered or the open renewal announces it. */
	bool writer_announced;
	uint32_t next_journal_cell;
	enum mutex_state state;
	enum fair_choice choice; /* whether a local client or another host is next */

	/* The command that changes the claim: ACQUIRE, REPLACE, RELEASE or COOLDOWN. */
	struct store_command main;
	/* The request for which `main` was sent; NULL: that request has left the queue. */
	struct lock_request *requester;
	char *announce; /* owned; tells other hosts who has the lock */
	/* The client's RELEASE, which is answered when the store has answered. */
	struct lock_request *release_request;

	struct lock_list locks; /* owned */
	unsigned n_locks;
	unsigned n_renewed;		/* locks with renew=yes */
	int64_t linger_us;		/* LINGERING: release the claim at this moment */
	struct credentials last_holder; /* the client that had or wanted the claim last */
	/* LINGERING, RELEASING: the claim counts towards the lock limit of last_holder. */
	bool is_charged;
	/* No grant before this time, since the last holder may still use its lock; 0: none. */
	int64_t blocked_us;

	/* Renewals and comparisons with the store, see renew.c. */
	struct task *renewal; /* the open renewal or comparison; NULL: none */
	int64_t renewal_retry_us, renewal_backoff_us;
	struct task *extension;		 /* the open EXTEND of a client; NULL: none */
	struct request_list extend_next; /* EXTENDs that arrived while one was open */

	/* The next two members are used by shared claims only. */
	int64_t needed_until_us; /* the latest end of any lock under the claim */
	int64_t min_ttl_us;	 /* the shortest lease of the locks */
	struct timer timer;	 /* for the next retry, renewal or end of lingering */
};

TAILQ_HEAD(slot_list, slot);

/* The children of a lock, and the requests that wait to become one: see nest.h. */
struct nest {
	struct lock_list children; /* owned; one exclusive lock, or any number of shared ones */
	struct request_list waiters;
	unsigned n_waiters;
	int64_t end_us; /* view_lock_end_us() of the parent when the children's timers were set */
	int64_t keep_until_us; /* an ended parent stays until then, even without children */
};

static inline bool lock_has_children(const struct lock *lock)
{
	return lock->nest && !TAILQ_EMPTY(&lock->nest->children);
}

/* Finds a shared or child lock by its token. */
struct shared_lock {
	struct lock *lock;
	UT_hash_handle hh;
};

/* Why the store did not serve the mutex the last time. */
struct failure {
	bool any, lasting;
	bool lacks_replicas; /* with `any`: see store_op.is_unreplicated */
	bool found_data;     /* the store works, but the key is not a lock; `any` is false */
	char *text;	     /* error message; owned; NULL: no failure */
};

/* Why and until when the queue of a mutex waits before its next attempt. */
struct wait_state {
	/* MUTEX_ELSEWHERE or MUTEX_YIELDING; MUTEX_FREE: the queue does not wait. */
	enum mutex_state state;
	/* The mutex may have been released while an attempt was open: start another one. */
	bool retry_at_once;
	unsigned n_contested; /* number of contested answers in a row */
	struct slot *attempt; /* the slot whose ACQUIRE is open; NULL: none */
	int64_t look_us;      /* ELSEWHERE: start an attempt at this moment */
	/* Until then, tries are retried instead of being answered "locked"; 0: no such time. */
	int64_t retry_until_us;
	int64_t cooldown_until_us; /* end of the cooldown; 0: there is none */
	/* When this daemon released the mutex that is cooling down; 0: another daemon released it.
	 */
	int64_t cooldown_ended_us;
	int64_t backoff_us; /* the pause after the next refusal by the store */
	/* When a value was last given up for lack of replicas; 0: not since the last refusal. */
	int64_t given_up_us;
	int64_t outdated_seen_us; /* since when attempts find an outdated mark; 0: they don't */
	/* The next three members are for grace.c. */
	enum grace_cause grace_cause;
	int64_t holder_seen_us; /* when the last attempt found another daemon's lock; 0: it did not
				 */
	int64_t grace_until_us; /* the open attempt leads to no grant before then; 0: no delay */
};

/* The local state of this daemon's entry in the queue of hosts, see host_queue.h. */
struct host_entry {
	unsigned position;     /* last reported by the store; 0: not in the queue */
	unsigned n_announced;  /* the number of waiters that the last attempt has announced */
	bool called;	       /* its turn has come, and no attempt was sent since */
	bool freed;	       /* a release gave no turn, and no attempt was sent since */
	bool is_overtaken;     /* a FIRST or TURN message may be newer than the answer */
	bool was_used;	       /* the daemon has entered the queue under this subscription */
	int64_t told_first_us; /* time of the last STORE_MESSAGE_FIRST; 0: never */
	/* When the last release without a local waiter was answered; 0: a client came since. */
	int64_t released_us;
	bool client_returns; /* last time, a client came right after such a release */
	int64_t outsider_us; /* until then, assume that a daemon waits outside the queue */
};

/* The waiters behind a local holder, as they were last announced to other hosts. */
struct listed_waiters {
	unsigned n;
	int64_t first_queued_us;
	int64_t due_us; /* when to tell them again; 0: not planned */
};

/* The subscription to the channel on which other daemons publish releases and requests. */
struct subscription {
	struct mutex *mutex;
	struct store_watch watch;
	struct host_entry entry; /* a store drops the entry of a daemon that does not listen */
	struct listed_waiters listed;
	struct stagger stagger; /* used instead of `entry` at a quorum */
	/* When to end the unused subscription; CLOCK_NEVER: not planned. */
	int64_t unwatch_us;
};

/*
 * The parts of a mutex that exist only while clients wait or tasks run. Most mutexes that are held
 * have none of this, which saves memory.
 */
struct pending {
	struct queue queue;
	struct wait_state wait;
	struct failure failure;
	struct task_list tasks;
	struct task_list renewals; /* tasks of the kinds TASK_RENEW and TASK_EXTEND */
	/* uthash: the cleanups and the tasks of the kind TASK_REVOKED, by their token. */
	struct task *tokens;
	unsigned n_tasks;		   /* length of `tasks`, see request_exceeds_limit() */
	struct request_list wait_requests; /* requests of WAIT, in the order of their arrival */
	unsigned n_wait_requests;
	int64_t wait_check_us;	 /* when to send the next LOOK for the requests of WAIT */
	struct task *wait_check; /* the LOOK that is open for all requests of WAIT; NULL: none */
	/* A LOOK that is not sent yet, so more requests can share its answer; NULL: none. */
	struct task *inspection;
	struct task *turn_watch; /* gives the next host a turn if one expires; NULL: none */
	/* When to look for a mark for parked waiters; CLOCK_NEVER: that LOOK is open. */
	int64_t mark_check_us;
	/* When the last attempt or that LOOK found another daemon's lock; 0: it did not. */
	int64_t rival_seen_us;
};

/* See table_drain.h. */
enum drain_phase : uint8_t { DRAIN_NONE, DRAIN_WAITING, DRAIN_DONE };

struct mutex {
	struct table *table;
	struct section *section; /* reference-counted; the settings */
	struct key_set *key_set; /* reference-counted keys in the store */
	/* The keys of a new configuration, in use as soon as the mutex is free; NULL: no change. */
	struct key_set *next_key_set;
	char *name; /* in the same allocation, behind the struct */
	UT_hash_handle hh;
	TAILQ_ENTRY(mutex) entry;      /* in table->mutexes */
	TAILQ_ENTRY(mutex) idle_entry; /* in table->idle, if is_idle */
	struct cursor_list cursors;    /* cursors that return this mutex next */

	/* Owned. To change it, get a writable pointer from mutex_pending(). */
	const struct pending *pending;
	struct fairness fairness;
	struct subscription *subscription; /* owned; NULL: none */
	struct loss_listener *listener;	   /* owned; NULL: none */
	/* Part of this struct, so that a mutex with one slot needs no second allocation. */
	struct slot first_slot;
	struct slot_list slots;		  /* all slots in use, first_slot included */
	unsigned n_used_slots;		  /* number of slots that are not MUTEX_FREE */
	unsigned n_locks;		  /* locks that clients hold, in all slots */
	struct shared_lock *shared_locks; /* uthash, by token; parents before children */
	unsigned n_jobs;		  /* locks with job=yes, children included */
	enum drain_phase drain_phase;	  /* park_phase_of(), as of its last event */
	bool delays_drain;		  /* it counts in table->drain.n_busy */
	int64_t fence_seen;		  /* the highest fence that the store has given */
	uint32_t fence_origin;		  /* the last store_fence.origin; 0: none */
	/* The value of table->configured when the mutex last got its settings. */
	uint32_t configured;
	bool leaving; /* no section covers the name any more: the mutex ends when it is free */
	bool is_idle; /* the mutex is in table->idle, but may be in use */
	/* Its cooldown does not keep the mutex in memory: see ledger_class.add_cooldown. */
	bool forgets_cooldown;
	/* For table_presave.c: the list that the mutex is in, and the number of its index entry. */
	uint8_t presave_list;
	uint32_t presave_no;
	TAILQ_ENTRY(mutex) presave_entry;

	struct timer timer; /* for the next attempt, LOOK or end of the subscription */
};

/* Keeps track of the mutexes whose records an upgrade has written ahead. */
struct presave_watch {
	void (*changed)(struct mutex *mutex); /* called at the end of each event */
	void (*freed)(struct mutex *mutex);
};

/* The lock that has ended last. */
struct ended_lock {
	pid_t pid; /* of its holder; 0: none, or not visible */
	uid_t uid;
	char name[PROTO_NAME_MAX + 1]; /* "": none has ended yet */
};

/* See table_drain.h. */
struct drain {
	int64_t until_us; /* 0: there is no drain */
	bool is_waiting;  /* it is not done yet */
	int64_t quiet_us; /* until then, a client whose lock has ended may ask for its next one */
	struct ended_lock last;
	struct timer timer;
	struct tree locks; /* see drain_locks.h */
	unsigned n_busy;   /* see struct drain_progress */
};

constexpr int TABLE_SPARE_OPS = 64;

struct table {
	struct table_env env;
	/* Points to mutex_step(), so that the files which mutex.c uses can report events. */
	void (*step)(struct mutex *mutex, const struct mutex_event *event);
	struct timers timers;
	struct mutex *by_name; /* uthash */
	struct mutex_list mutexes;
	/* Unused mutexes of families, least recently used first. */
	struct mutex_list idle;
	unsigned n_idle;
	struct sections *sections;
	uint32_t configured; /* number of times that the table got a configuration */
	struct request_list answers;
	unsigned n_commands;		   /* store commands that are not answered */
	unsigned n_checks;		   /* how many of these commands are CHECKs */
	unsigned n_breaks;		   /* open BREAKs */
	unsigned n_nests;		   /* locks that have children, or have ended */
	unsigned n_listeners;		   /* mutexes that listen at a server */
	LIST_HEAD(, loss_listener) losses; /* the listeners that wait for the end of a session */
	struct holder nobody;
	struct absent *absent; /* owned; uthash */
	/* After a start, waiters may return until rejoin_until_us: see queue_is_gathering(). */
	int64_t gather_until_us, rejoin_until_us;
	/* Mutexes of the previous process that are not loaded yet; NULL: none. */
	struct backlog *backlog;
	/* Claims of a crashed process that are not handled yet; NULL: none. See adopt.h. */
	struct backlog *inherited;
	/* While `inherited` is set: links to its entries that are handled before inherited_from_us.
	 */
	struct holder_backlog *urgent;
	int64_t inherited_from_us;
	struct timer inherited_timer;
	int64_t inherited_taken_us;		   /* when the last batch was taken */
	LIST_HEAD(, removal_queue) removal_queues; /* owned; see removal_queue.h */
	struct presave_watch *presave;		   /* NULL: no upgrade writes ahead */
	struct holder_list ending; /* holders that have ended, and still have locks */
	struct walk_list walks;	   /* events that are reported to many mutexes */
	bool stopping;
	bool has_no_successor; /* see table_expect_no_successor() */
	bool abandoned;
	int64_t tick_us;      /* time of the last table_tick() */
	bool has_late_timers; /* timers were still due after the last run_timers() */
	int64_t compared_us;  /* when the last comparison after an upgrade is due; 0: none */
	/*
	 * Until then, late commands of the previous process may still be carried out. The stores of
	 * this process do not know of them, so `settled` in an answer is not reliable.
	 */
	int64_t unsettled_until_us;
	struct table_stats stats;
	struct drain drain;
	struct released_list released;
	/* The entries of `released` below this number are still to be removed once more. */
	uint64_t release_again;
	struct timer again_timer;
	struct spares spare_ops; /* for slot_new_op() */
};

static inline int64_t mutex_now_us(const struct mutex *mutex)
{
	return clock_now_us(mutex->table->env.clock);
}

/* Does the mutex have keys for several slots? It keeps them after a reload to fewer slots. */
static inline bool mutex_has_slots(const struct mutex *mutex)
{
	return mutex->key_set->n_keys > 1;
}

/* How many clients can hold the mutex at once, as configured. */
static inline unsigned mutex_n_slots(const struct mutex *mutex)
{
	return max_i64(mutex->section->settings.n_slots, 1);
}

/* True if the claim has no holder, but its last holder may use the lock until blocked_us. */
static inline bool slot_is_blocked(const struct slot *slot)
{
	return slot->state == MUTEX_LINGERING && slot->blocked_us;
}

/* True if the claim has no holder, and is free for the next local client. */
static inline bool slot_lingers_freely(const struct slot *slot)
{
	return slot->state == MUTEX_LINGERING && !slot->blocked_us;
}

/* True if the mutex's only key lingers here for the next exclusive lock, so that EXISTS says false.
 */
static inline bool mutex_lingers_freely(const struct mutex *mutex)
{
	const struct slot *slot = &mutex->first_slot;

	return !mutex_has_slots(mutex) && slot_lingers_freely(slot) && !slot->claim.shared;
}

/* The slots that a claim keeps from others. A shared one, from before a reload, takes all. */
static inline unsigned slot_n_taken(const struct slot *slot)
{
	if (slot->claim.shared)
		return mutex_n_slots(slot->mutex);
	return claim_n_slots(&slot->claim);
}

/* The number of slots that an ACQUIRE asks for. With take=all it follows the configuration. */
static inline unsigned options_n_slots(const struct lock_options *options,
				       const struct mutex *mutex)
{
	if (options->take == LOCK_TAKE_ALL)
		return mutex_n_slots(mutex);
	return options->take > 1 ? (unsigned)options->take : 1;
}

static inline unsigned request_n_slots(const struct lock_request *request)
{
	return options_n_slots(&request->options, request->mutex);
}

/* Charges a lock to the client that acquires or holds it. */
static inline void table_charge_lock(struct table *table, const struct credentials *credentials,
				     const struct holder *owner)
{
	struct ledger *ledger = table->env.ledger;

	ledger->class->charge(ledger, credentials, holder_charge(owner), NULL);
}

/* Stops counting a lock towards its user's limits. */
static inline void table_credit_lock(struct table *table, const struct credentials *credentials,
				     const struct holder *owner)
{
	struct ledger *ledger = table->env.ledger;

	ledger->class->give_back(ledger, credentials, holder_charge(owner));
}

/* Is `settled` reliable in the answers of stores? See unsettled_until_us. */
static inline bool table_trusts_settled(const struct table *table)
{
	return !table->unsettled_until_us ||
	       clock_now_us(table->env.clock) >= table->unsettled_until_us;
}

/* ------------------------------------------------------------------ pending work */
/*
 * `mutex->pending` is allocated while there is pending work. Otherwise it points to no_pending, an
 * empty struct that all mutexes share, so that readers need no check.
 */
extern const struct pending no_pending;

/* Allocates mutex->pending, which the mutex must not have yet. */
struct pending *pending_begin(struct mutex *mutex);
/* Frees mutex->pending if nothing in it is needed any more. */
void pending_trim(struct mutex *mutex);
/* Frees mutex->pending. No client may wait, and no task may be left. */
void pending_end(struct mutex *mutex);

static inline bool mutex_has_pending(const struct mutex *mutex)
{
	return mutex->pending != &no_pending;
}

/* True if a request or a placeholder waits. */
static inline bool pending_has_waiters(const struct pending *pending)
{
	return pending->queue.line.root || pending->n_wait_requests > 0 ||
	       pending->queue.placeholders.root;
}

/* True if a request or a placeholder waits, or a task is left. */
static inline bool pending_has_work(const struct pending *pending)
{
	return pending_has_waiters(pending) || !TAILQ_EMPTY(&pending->tasks) ||
	       !TAILQ_EMPTY(&pending->renewals);
}

/* Return: a writable mutex->pending, allocated if needed. It is valid until pending_trim(). */
static inline struct pending *mutex_pending(struct mutex *mutex)
{
	return mutex_has_pending(mutex) ? (struct pending *)mutex->pending : pending_begin(mutex);
}

/* ------------------------------------------------------------------ events */
/*
 * Everything that can happen to a mutex. The part that notices an event reports it with
 * mutex_report(). mutex_step() handles it: there is no other way to change a mutex.
 */
enum event_kind {
	/* Events of a request. */
	EVENT_REQUEST,
	EVENT_CANCELLED,
	EVENT_HUNG_UP,
	EVENT_WAIT_OVER,
	/* Events of a slot. */
	EVENT_REPLIED, /* the store answered the slot's command */
	EVENT_SLOT_DUE,
	/* Events of a lock. */
	EVENT_OWNER_GONE,
	EVENT_LOCK_DUE,
	/* Events of a task. */
	EVENT_TASK_REPLIED,
	EVENT_TASK_DUE,
	/* Events of the mutex itself. */
	EVENT_MUTEX_DUE,
	EVENT_SUBSCRIBED,    /* the subscription works: no message is missed from now on */
	EVENT_MESSAGE,	     /* a message of another daemon, or of the queue of hosts */
	EVENT_STORE_CHANGED, /* the store may have lost its data */
	EVENT_STORE_BACK,    /* the store can be reached again */
	EVENT_DRAIN,	     /* a drain has begun, is done, or has ended */
	EVENT_CHANGED,	     /* a function of the table has changed the mutex */
};

struct mutex_event {
	enum event_kind kind;
	union {
		struct lock_request *request;
		struct slot *slot;
		struct lock *lock;
		struct task *task;
		enum store_message message;
		/* STORE_CHANGED: compare all locks with the store by this time; 0: now. */
		int64_t by_us;
	};
};

static inline void mutex_report(struct mutex *mutex, struct mutex_event event)
{
	mutex->table->step(mutex, &event);
}

/* ------------------------------------------------------------------ legal states */
/* Asserts that the mutex is in a legal state. Called at the end of each event. */
void state_check(const struct mutex *mutex);
/* Is a mutex that was loaded from records in a legal state? */
bool state_makes_sense(const struct mutex *mutex);

/* ------------------------------------------------------------------ the journal */
/*
 * Notes in the journal that `value` may be stored soon.
 * Return: the entry, or 0 if there is no journal.
 */
static inline uint32_t mutex_journal_claim(struct mutex *mutex, const char *value, bool shared)
{
	struct journal *journal = mutex->table->env.journal;

	return journal ? journal->class->claim(journal, mutex, value, shared) : 0;
}

/* Notes in the journal that the value of *entry is gone, and sets *entry to 0. */
static inline void mutex_journal_drop(struct mutex *mutex, uint32_t *entry)
{
	if (*entry && !mutex->table->abandoned)
		mutex->table->env.journal->class->drop(mutex->table->env.journal, *entry);
	*entry = 0;
}

/* Notes that a store has removed the value of this claim, which a failover may bring back. */
static inline void mutex_note_removed(struct mutex *mutex, const struct claim *claim)
{
	if (!mutex->key_set->store->in_process)
		released_note(&mutex->table->released, mutex->name, claim, mutex_now_us(mutex));
}

#endif
