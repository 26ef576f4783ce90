/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_TASK_H
#define REDMUTEXD_CORE_SLOT_TASK_H
/*
 * Tasks are store commands that run beside the commands of the slots, with the requests that wait
 * for their result. A mutex exists for as long as it has a task.
 */
#include "core/state/state.h"

enum task_kind {
	/* Removes a value from the store, and repeats that until the store has confirmed it. */
	TASK_CLEANUP,
	/* Sends nothing: remembers the token of a lost lock while the store may still have it. */
	TASK_REVOKED,
	TASK_RESTORE, /* puts a claim back into an in-process store after a crash */
	TASK_RENEW,   /* extends a held claim, or compares it with the store */
	TASK_INSPECT,
	TASK_WAIT_CHECK, /* looks whether the mutex is free, for all requests of WAIT */
	TASK_MARK_CHECK, /* looks for the mark of a success, for parked waiters */
	TASK_EXTEND,
	TASK_BREAK,
	TASK_OFFER,  /* see STORE_OFFER */
	TASK_SERVE,  /* serves the queue of hosts, or leaves it */
	TASK_MIRROR, /* see mirror.h */
};

/* See removal_queue.h. */
enum removal_state { REMOVAL_NONE, REMOVAL_QUEUED, REMOVAL_SENT };

struct task {
	enum task_kind kind;
	struct mutex *mutex;
	struct key_set *key_set; /* reference-counted */
	struct store_command command;
	struct store_op op; /* command.op points to it */
	struct request_list requests;
	struct timer timer;
	int64_t until_us; /* CLEANUP: when the value has expired in any case */
	/* CLEANUP: until then a late command may store the value again; 0: none can. */
	int64_t unsettled_until_us;
	/* CLEANUP: a client's RELEASE of a token that this daemon does not know. Not retried. */
	bool foreign;
	/* CLEANUP: the previous process sent the commands, so `settled` does not cover them. */
	bool inherited;
	bool answered;	  /* CLEANUP: the store has answered that the value is gone */
	bool is_outdated; /* CLEANUP: the open command is older than a failover: repeat it */
	/* CLEANUP: end of the hold. Until then the command is COOLDOWN, and not RELEASE; 0: no
	 * hold. */
	int64_t hold_until_us;
	/* INSPECT: look again until then, since a claim may be released soon; 0: look once. */
	int64_t retry_until_us;
	uint32_t journal_cell; /* CLEANUP: journal entry of the value, see env.h; 0: none */
	unsigned n_turns;      /* SERVE: number of turns that the turn watch has given in a row */
	int64_t turns_over_us; /* SERVE: when all turns that it watches are over */
	char *announce;	       /* SERVE, RENEW: op.announce; owned */
	char *pattern;	       /* INSPECT: op.scan.pattern; owned */
	bool is_hashed;	       /* it is in pending->tokens */
	UT_hash_handle hh;
	enum removal_state removal;
	TAILQ_ENTRY(task) removal_entry; /* with REMOVAL_QUEUED */
	TAILQ_ENTRY(task) entry;
};

[[nodiscard]] struct task *task_new(struct mutex *mutex, enum task_kind kind, enum store_verb verb);
/* Makes a task for the claim of a slot, at its key. */
struct task *task_new_for_slot(struct slot *slot, enum task_kind kind, enum store_verb verb,
			       int64_t ttl_ms);
void task_free(struct task *task);
/* Replaces a COOLDOWN command by a RELEASE, which searches all slots for the value. */
void task_release_at_once(struct task *task);
void task_submit(struct task *task);
/* Sends the command at when_us, or now if that time has passed. */
void task_submit_at(struct task *task, int64_t when_us);
/* Plans an EVENT_TASK_DUE, at which most kinds of tasks send their command. */
void task_set_timer(struct task *task, int64_t due_us);
/* Answers all requests that wait for the task. */
void task_answer(struct task *task, enum outcome outcome);
/* Tells the requests what the key holds, if that is not a lock. */
void task_report_data(struct task *task);
/* Is the task about the keys that the mutex has now? */
bool task_is_at_current_keys(const struct task *task);
/* Is the task about the claim of this slot? */
bool task_is_about(const struct task *task, const struct slot *slot);
/* The slot whose claim the task is about; NULL: the claim has ended, or has another value now. */
struct slot *task_find_slot(const struct task *task);
/* Is the task an open EXTEND of this slot's claim? */
bool task_is_extension_of(const struct task *task, const struct slot *slot);
/* Are too many commands open for the mutex or the client? Answers the request if so. */
bool request_exceeds_limit(struct mutex *mutex, struct lock_request *request);
/* Sets the command's value to the claim's, and addresses the command to all slots. */
void task_take_claim(struct task *task, const struct claim *claim);
/* Writes a claim of the previous process back to the store, to expire after ttl_ms. */
void task_restore_claim(struct mutex *mutex, const struct claim *claim, int64_t ttl_ms);

#endif
