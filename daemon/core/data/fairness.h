/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_FAIRNESS_H
#define REDMUTEXD_CORE_DATA_FAIRNESS_H
/*
 * Fairness between hosts (promise 7). Other daemons that wait get the mutex after a limited time
 * or number of grants to local clients. Programs that poll the store cannot say that they wait. So
 * if local clients use a mutex without a break, this daemon leaves it free briefly now and then.
 */
#include <stdint.h>

struct fairness {
	int64_t contender_us; /* until then, assume that another daemon waits for the mutex */
	/* When other hosts were last seen in the queue of hosts; 0: none is known to be there. */
	int64_t queued_us;
	unsigned passes_in_row; /* number of local grants since other daemons had a chance */
	int64_t slice_us;	/* the time of the first of these grants */
	bool pausing;		/* the last release began a pause for programs that poll */
	int64_t busy_us;	/* start of uninterrupted use by local clients; 0: not in use */
	/* The mutex is left free for pollers after this time of constant use; 0: after 1 s. */
	int64_t pause_after_us;
	/* Until this time, this daemon leaves the mutex to other hosts; 0: it may acquire it. */
	int64_t yield_until_us;
	/* When requests last waited for other holders. Any wait after that is for the store. */
	int64_t yielded_us;
};

/* The next holder of the mutex, after a local client has released it. */
enum fair_choice {
	FAIR_LOCAL,  /* the next local client */
	FAIR_REMOTE, /* other daemons, which are known to wait */
	FAIR_PAUSE,  /* nobody for a short time, so that programs that poll can acquire it */
};

enum fair_choice fairness_choose(const struct fairness *fairness, uint32_t handoff_limit,
				 int64_t now_us);
/*
 * fairness_is_slice_over - have local clients used up their time, while other hosts queue?
 * @next_queued_us: the arrival of the next local waiter; CLOCK_NEVER: there is none
 * @pass_us: how long it takes to pass the mutex to a local client
 */
bool fairness_is_slice_over(const struct fairness *fairness, int64_t next_queued_us,
			    int64_t pass_us, int64_t now_us);
/* Is another daemon believed to wait? */
bool fairness_is_contended(const struct fairness *fairness, int64_t now_us);
/* Is another daemon believed to wait outside the queue of hosts? */
bool fairness_has_outsider(const struct fairness *fairness, int64_t now_us);
/* Does this daemon hold back its attempts for now, so that others can get the mutex? */
bool fairness_is_yielding(const struct fairness *fairness, int64_t now_us);

/* Notes that a local client got a lock. */
void fairness_note_grant(struct fairness *fairness, int64_t now_us);
void fairness_note_contender(struct fairness *fairness, int64_t now_us);
/* Notes that this daemon got the mutex from the store. */
void fairness_note_taken(struct fairness *fairness);
/* Notes that another daemon has, or had, the mutex. */
void fairness_note_others(struct fairness *fairness);
/* Notes that the claim was released. @choice: what fairness_choose() returned for it */
void fairness_note_freed(struct fairness *fairness, enum fair_choice choice, int64_t now_us);

#endif
