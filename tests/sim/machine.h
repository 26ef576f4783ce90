/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_MACHINE_H
#define REDMUTEXD_TESTS_SIM_MACHINE_H
/*
 * The simulation of one machine: a table of the core, the real store of `url = local:`, and jobs
 * that compete for the slots of one mutex with take=, priorities, turns and kept places. The daemon
 * is reloaded, upgraded and killed meanwhile. The seed decides everything, so it repeats a run.
 */
#include "core/slot/placeholder.h"
#include "core/table.h"
#include "journal/journal.h"
#include "random.h"
#include "store/env.h"

enum { MACHINE_JOBS_MAX = 14, MACHINE_USERS = 4, MACHINE_SLOTS_MAX = 6 };

enum job_phase { JOB_IDLE, JOB_WAITING, JOB_RUNNING, JOB_RELEASING };

/* A client that asks for the mutex again and again. */
struct job {
	struct machine *machine;
	struct holder holder;
	struct lock_request request;
	enum job_phase phase;
	uid_t uid;
	int64_t due_us; /* of its next action */
	char token[TOKEN_SIZE];
	int64_t request_id; /* of its last ACQUIRE */
	uint64_t slots;	    /* that it was told to use */
	int64_t hold_until_us;
	struct job *outer; /* the running job that waits for the end of this one; NULL: none */
	bool is_inner;	   /* its last request came from inside another job */
	bool is_at_other_key;

	/* For the checks. */
	uint64_t arrival_no;		   /* the number of its request, or of its kept place */
	int64_t kept_until_us;		   /* its place must be kept until then; 0: it has none */
	bool has_reserved;		   /* its kept place has reserved the mutex */
	unsigned passed_by[MACHINE_USERS]; /* grants to other users while it was its user's first */
};

struct machine {
	uint64_t seed;
	bool verbose;
	struct random random;
	int64_t now_us;

	/* The character of the run. Probabilities are in 1/10000. */
	unsigned n_jobs, n_users;
	unsigned takes, priorities, keeps, inners, mishaps;
	struct mutex_settings settings;
	bool has_other_key; /* a reload has moved the mutex */

	struct clock clock;
	struct entropy entropy;
	struct journal_file *journal;
	struct ledger ledger;
	struct store_env store_env;
	struct store *store;
	struct table *table; /* NULL while the daemon is being replaced */
	int n_charged;
	int64_t n_requests;
	struct job jobs[MACHINE_JOBS_MAX];

	/* For the checks. */
	uint64_t n_arrivals, n_grants, n_large_grants, n_reservations;
	unsigned n_reserving;	   /* reservations at the last check */
	bool was_idled;		   /* a reservation has ended since the last job began */
	int64_t cooldown_until_us; /* until then, free slots may be cooling down */
	int64_t closed_until_us[2]
			       [MACHINE_SLOTS_MAX]; /* by key and slot: the end of the last hold */
};

/* Reports a broken promise with the seed, and exits with 1. */
[[noreturn]] void machine_fail(const struct machine *machine, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
struct mutex *machine_mutex(const struct machine *machine);
bool key_is_other(const char *key);

/* machine_checks.c: each function calls machine_fail() if a promise is broken. */
/* Called before the job's request is handed to the core. */
void check_request(struct job *job);
/* Called inside the core at the moment of a grant, while the request is still in the queue. */
void check_grant(struct machine *machine, const struct lock *lock);
/* Called when a job's ACQUIRE is answered. */
void check_answer(struct job *job);
/* Called after a crash, before a running job has resumed its lock. */
void check_lock_without_client(const struct job *job);
/* Called when the daemon has nothing left to do at this moment. */
void check_settled(struct machine *machine);

#endif
