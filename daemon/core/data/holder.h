/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_HOLDER_H
#define REDMUTEXD_CORE_DATA_HOLDER_H
/*
 * Locks and their holders. The owner of a lock is the connection or process with which the lock
 * ends. The acquirer is the session that sent the ACQUIRE, and is notified of a loss. Often one
 * session is both.
 */
#include <stdint.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "core/data/lease.h"
#include "core/data/timer.h"
#include "core/data/token.h"

struct lock_request;
struct holder;
struct lock;
struct mutex;
struct nest;
struct placeholder;
struct slot;

/* Why a lock was lost. serve/ has the names that the protocol uses. */
enum lost_reason {
	LOST_EXPIRED,	  /* its lease is over, and it is not renewed */
	LOST_REPLACED,	  /* the store has another value, or none */
	LOST_UNAVAILABLE, /* the store did not answer before the end of the lease */
	LOST_BROKEN,	  /* by BREAK */
	LOST_SHUTDOWN,	  /* the daemon stops */
	LOST_RELEASED,	  /* another client released it, by its token */
	N_LOST_REASONS
};

/* Why a grant waits for an earlier holder: see grace.h. */
enum grace_cause {
	GRACE_LOSS,    /* the lock was flushed, broken or deleted */
	GRACE_RESTART, /* the server may have lost its locks */
};

/* Notifications to a holder. The functions must not call the core. */
struct holder_class {
	/* The lock is freed after the call. */
	void (*lost)(struct holder *holder, const struct lock *lock, enum lost_reason reason);
	void (*expiring)(struct holder *holder, const struct lock *lock, int64_t left_ms);
	/* Called when an owner has no lock left. May be NULL. */
	void (*idle)(struct holder *holder);
	/* An ACQUIRE that has met no holder waits for a grace period. May be NULL. */
	void (*delayed)(const struct lock_request *request, enum grace_cause cause,
			int64_t left_ms);
};

enum holder_kind {
	HOLDER_CONNECTION,
	HOLDER_PID,
	HOLDER_NOBODY, /* the lock ends by a release or with its lease */
};

/* The locks that the holder owns or has acquired, and that are not loaded yet: see backlog.h. */
struct holder_backlog {
	uint32_t first, n;
};

/* Embedded in each session and each watched process. table->nobody is the one of HOLDER_NOBODY. */
struct holder {
	const struct holder_class *class;
	enum holder_kind kind;
	pid_t pid; /* HOLDER_PID */
	/*
	 * HOLDER_PID: the start time of the process (proc(5)), to detect a reused pid. If the pid
	 * is not visible: the inode number of its pidfd, or 0.
	 */
	uint64_t born;
	/*
	 * A session's proof of life: the number of a file lock that its client keeps, and that the
	 * next daemon can test. 0: none, so the next daemon treats the session as an orphan.
	 */
	uint64_t proof;
	bool resumes_by_token;	     /* the session has no proof, but will send RESUME */
	TAILQ_HEAD(, lock) owned;    /* locks that end with this holder */
	TAILQ_HEAD(, lock) acquired; /* locks whose loss this session is told of */
	unsigned n_owned, n_acquired;
	unsigned n_asking; /* number of its open ACQUIREs */
	struct holder_backlog backlog;
	bool gone;	/* it has ended, and gets no lock any more */
	bool is_absent; /* it is part of a struct absent */
	bool is_ending; /* it is in table->ending */
	TAILQ_ENTRY(holder) ending_entry;
};

void holder_init(struct holder *holder, const struct holder_class *class, enum holder_kind kind);

/* The client's process and user. */
struct credentials {
	pid_t pid;
	uid_t uid;
};

/* A lock that a client holds. The mutex owns it. */
struct lock {
	struct mutex *mutex;
	struct slot *slot; /* the slot under whose claim it was granted */
	char token[TOKEN_SIZE];
	bool renew;
	/* The holder was told that the lock is about to end, and no renewal has succeeded since. */
	bool expiring_sent;
	bool shared; /* held in shared mode */
	/* The holder was told LOST_SHUTDOWN. The lock stays until the holder ends it. */
	bool shutdown_sent;
	/* The holder was told LOST_REPLACED, but the lock still keeps others out: see forgotten.h.
	 */
	bool is_forgotten;
	bool outlasts_loss; /* see lock_options.outlasts_loss */
	bool reclaim;	    /* see lock_options.reclaim */
	/* The holder keeps the lock until the processes below it end, as `redmutex run` does. */
	bool job;
	/* The holder is done with the lock, which is only kept for its children: see nest.h. */
	bool ended;
	uint8_t slot_no; /* as reported to clients, from 1 on; 0: the mutex has no slots */
	/* The journal entry of a shared lock that can outlive its connection; 0: none. */
	uint32_t journal_cell;
	struct credentials credentials;
	pid_t job_pid; /* the job is below this process; 0: below the owner or the acquirer */
	/* The job's first process, in the job's pid namespace; 0: not known. See
	 * serve/holders/lineage.h.
	 */
	pid_t command_pid;
	pid_t drain_pid;    /* during a drain: its key in the index of drain_locks.h */
	int64_t fence;	    /* the number that clients see; 0: the mutex has no fences */
	struct lease lease; /* of this lock; the claim's lease may be longer */
	uint64_t proof; /* of the acquirer, recorded in the journal; 0: the lock is not resumable */
	int64_t request_id; /* see lock_options.id */
	int64_t granted_us;
	int64_t waited_ms;	 /* before the grant */
	int64_t hold_until_us;	 /* end of the hold, or of a margin that has begun; 0: neither */
	int64_t once_ms;	 /* see lock_options.once_ms; it counts from granted_us */
	int64_t period;		 /* see lock_options.period */
	char *note;		 /* owned; NULL: none */
	struct holder *owner;	 /* never NULL */
	struct holder *acquirer; /* NULL: that session has ended */
	/* The ACQUIRE, until its answer is delivered; then NULL. */
	struct lock_request *unreported;
	struct timer timer;	   /* for its end, renewal or expiry warning */
	struct shared_lock *index; /* shared or child lock: its entry in mutex->shared_locks */
	struct lock *parent;	   /* NULL: the lock is not nested */
	struct nest *nest;	   /* owned; NULL: it has no children and has not ended */
	/* The kept place for which this lock reserves the mutex; NULL: a client holds it. */
	struct placeholder *placeholder;
	TAILQ_ENTRY(lock) slot_entry; /* in slot->locks, or in parent->nest->children */
	TAILQ_ENTRY(lock) owned_entry;
	TAILQ_ENTRY(lock) acquired_entry;
};

/* Was the holder told that the lock is lost? Then it can only release the lock. */
static inline bool lock_is_reported_lost(const struct lock *lock)
{
	return lock->shutdown_sent || lock->is_forgotten;
}

/* Adds the lock to the lists of its owner and its acquirer. @acquirer: may be NULL */
void holder_tie_lock(struct lock *lock, struct holder *owner, struct holder *acquirer);
/* Removes the lock from the list of its acquirer. */
void holder_forget_acquirer(struct lock *lock);
/*
 * Removes the lock from the lists of its owner and its acquirer. Calls the owner's idle() if the
 * owner has no lock left.
 */
void holder_untie_lock(struct lock *lock);

#endif
