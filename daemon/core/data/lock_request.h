/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_LOCK_REQUEST_H
#define REDMUTEXD_CORE_DATA_LOCK_REQUEST_H
/*
 * A request of a client to a mutex, and its answer. The caller owns the request. The core answers
 * it exactly once, by calling request->done from table_deliver(), never from inside the call that
 * handed the request over.
 */
#include <stdint.h>
#include <sys/queue.h>

#include "core/data/holder.h"
#include "core/data/keys.h"
#include "proto/lock_options.h"
#include "util/tree.h"

struct mutex;
struct queue_user;

enum outcome {
	OUTCOME_OK,
#define OUTCOME(id) OUTCOME_##id,
#include "core/data/outcomes.def"
#undef OUTCOME
	N_OUTCOMES
};

enum request_kind {
	REQUEST_ACQUIRE,
	REQUEST_RELEASE,
	REQUEST_EXTEND,
	REQUEST_EXISTS,
	REQUEST_INFO,
	REQUEST_BREAK,
	REQUEST_WAIT,
	N_REQUEST_KINDS
};

constexpr int REQUEST_TEXT_SIZE = 256;

/* Progress of a request. Other parts may read it; the core changes it. */
enum request_state {
	REQUEST_IDLE,	  /* the caller has it: before mutex_request(), and from done() on */
	REQUEST_WAITING,  /* an ACQUIRE in the queue, or a WAIT: can be cancelled */
	REQUEST_WORKING,  /* in progress; ends by itself */
	REQUEST_ANSWERED, /* done() is called by the next table_deliver() */
};

typedef void request_done_fn(struct lock_request *request);

/* A slot that is held or cooling down, in the answer to INFO. */
struct slot_info {
	unsigned slot_no;
	bool here;	     /* a client of this daemon holds it */
	bool cooling;	     /* released, but closed to others until its hold is over */
	int64_t ttl_left_ms; /* -1: the key has no expiry, or it is not known */
	char *holder;	     /* what another host announces about its holder; NULL: not known */
};

/* When a request from inside a lock gets a child of that lock: see nest.h. */
enum nest_policy {
	NEST_NEVER,
	NEST_IN_JOBS, /* if the request may wait, and the lock awaits its client */
	NEST_ALWAYS,
};

constexpr int ENCLOSING_MAX = 128;

/* The locks of a mutex that a client runs inside of, the innermost first. Duplicates are fine. */
struct enclosing_locks {
	enum nest_policy policy;
	unsigned n;
	struct enclosing_lock {
		struct lock *lock;
		bool awaits_client; /* its holder won't release it before the client has ended */
	} locks[ENCLOSING_MAX];
};

/* The caller sets all bytes to 0 first, then the members that the request needs. */
struct lock_request {
	/* Set by the caller. The pointers stay valid until done() is called. */
	request_done_fn *done;
	struct holder *owner;		/* ACQUIRE: the lock ends when this holder ends */
	struct holder *acquirer;	/* ACQUIRE: is notified when the lock is lost */
	struct credentials credentials; /* of the client, for limits and INFO */
	int64_t wait_us; /* ACQUIRE, WAIT: 0: answer at once; CLOCK_NEVER: wait for ever */
	/* ACQUIRE; `renew` is ignored for HOLDER_NOBODY. EXTEND and RELEASE use `ttl_ms`. */
	struct lock_options options;
	bool may_overtake; /* ACQUIRE: its priority may overtake other users, too */
	bool is_exiting;   /* ACQUIRE: set by goodbye_cut_request() */
	const char *note;  /* ACQUIRE: text for INFO; NULL: none */
	/* ACQUIRE with keep=: the client's job, for its kept place; NULL: not known. */
	const char *command, *dir;
	const char *announce; /* ACQUIRE: tells other hosts who has the lock; NULL: none */
	/* Only used during mutex_request() of an ACQUIRE or WAIT; NULL: no enclosing locks. */
	const struct enclosing_locks *enclosing;
	/* A deadlock is reported only when the time is up, if the wait has a limit. */
	bool defers_deadlock;
	bool lacks_deadlock; /* the client knows no such error, so it gets an ordinary timeout */
	pid_t job_pid;	     /* ACQUIRE: see struct lock */
	bool is_exempt;	     /* ACQUIRE: a drain does not hold it back, see table_drain.h */
	/* RELEASE, EXTEND: names the lock. ACQUIRE, WAIT: the core notes an enclosing lock here. */
	char token[TOKEN_SIZE];
	/*
	 * RELEASE: the client's next ACQUIRE follows at once, so keep the claim for it. `ttl_ms` is
	 * the lease that this ACQUIRE will ask for.
	 */
	bool reacquires;
	bool no_cooldown;	   /* RELEASE: also end the hold, so there is no cooldown */
	bool is_done;		   /* RELEASE: the work has succeeded */
	bool is_lost;		   /* RELEASE: the lease has ended by the holder's clock */
	bool has_failed;	   /* RELEASE: the work has failed */
	bool is_unused;		   /* RELEASE: no work was done under the lock */
	bool is_forced;		   /* BREAK: see store_op.forced */
	unsigned slot_no;	   /* BREAK: only this slot; 0: all slots */
	const struct holder *from; /* RELEASE: the session that sends it; NULL: none */
	bool lists_hosts;	   /* INFO: ask the store for the other hosts that wait */
	bool is_glance;	       /* INFO without slots: of a cooldown, find out only that it is one */
	bool glances_at_queue; /* with lists_hosts: report nothing if no other host waits */
	/* INFO: instead, read the batch of the store's keys at `scan`, which is then advanced. */
	bool scans;
	struct scan_position scan;
	const char *scan_pattern; /* see store_scan.pattern; mutex_request() copies it */

	/* Set by the core, valid in done(). */
	enum outcome outcome;
	char text[REQUEST_TEXT_SIZE]; /* why the request failed, for people; may be empty */
	/* ACQUIRE: the new lock, owned by the core; NULL: it was lost before done() */
	struct lock *lock;
	/* EXISTS, INFO: somebody holds the mutex. ALREADY_LOCKED: it is described as for INFO. */
	bool locked;
	/* EXTEND, INFO: remaining time of the lock; below 0: not known, or it does not expire. */
	int64_t ttl_left_ms;
	/* INFO: what another host says about its holder, freed after done(); NULL: not known. */
	char *holder;
	/* INFO: store_look.hosts or store_scan.keys, freed after done(); NULL: none. */
	char *found;
	/* EXISTS, INFO, ALREADY_LOCKED: the time left in the cooldown; -1: there is none. */
	int64_t cooldown_ms;
	bool is_marked;	       /* INFO: the cooldown is a mark, see once.h */
	bool is_shared;	       /* INFO: held in shared mode */
	bool is_data;	       /* INFO: the keys that are taken hold data, and no lock */
	uint8_t rival_n_slots; /* ACQUIRE: see struct store_acquire */
	unsigned n_taken;      /* INFO: number of slots that are held or cooling down */
	/* INFO: the slots that are held or cooling down, ordered by number; freed after done() */
	struct slot_info *slots;
	unsigned n_slot_infos;

	/* Private to the core. */
	enum request_kind kind;
	enum request_state state;
	struct mutex *mutex; /* NULL: the core does not have the request */
	struct lock *parent; /* it waits for a child of this lock, not in the queue; NULL: no */
	int64_t position;    /* of the place that is stored here: the lowest is served first */
	int64_t seniority;   /* orders one user's waiters of equal priority: the lowest is first */
	/*
	 * Number of the first attempt whose answer counts for the request, see struct queue. WAIT
	 * uses this member as a flag: 1 if the mutex was found locked.
	 */
	uint32_t round;
	uint32_t n_contested; /* value of queue->n_contested when the request arrived */
	/* ACQUIRE without a time limit: the slots of the jobs that await its client, see take.h. */
	uint64_t enclosing_slots;
	int64_t arrived_us;
	int64_t queued_us; /* arrived_us, or the arrival of the waiter whose place it took */
	struct timer timer;
	bool is_charged;	 /* the request counts as an open command, see ledger.h */
	bool is_pinned;		 /* it is due to be served: no request may overtake it */
	bool is_placeholder;	 /* it belongs to a struct placeholder, and to no client */
	bool is_parked;		 /* a drain holds it back; in done(): did so until the answer */
	bool has_met_holder;	 /* an attempt for it has found another daemon's lock, see once.h */
	struct queue_user *user; /* the pool that it has joined (order.h); NULL: none */
	/* Link in the queue or in a task's list, later in the table's list of answers. */
	TAILQ_ENTRY(lock_request) entry;
	/* While the request is REQUEST_WAITING: its links in struct queue and struct queue_user. */
	TAILQ_ENTRY(lock_request) try_entry;
	TAILQ_ENTRY(lock_request) mode_entry;
	TAILQ_ENTRY(lock_request) newest_entry;
	TAILQ_ENTRY(lock_request) enclosed_entry;
	struct tree_node line_node, place_node, waiter_node;
};

/* True if host_timeout_seconds limits the lease of an ACQUIRE with these options. */
bool request_has_host_timeout(const struct mutex *mutex, const struct lock_request *request);

#endif
