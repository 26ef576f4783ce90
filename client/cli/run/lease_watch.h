/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_LEASE_WATCH_H
#define REDMUTEX_CLI_RUN_LEASE_WATCH_H
/*
 * Watches the lease of one lock of `run`: tells the guard when to stop the command, and tells the
 * user when renewals fail.
 *
 * The decision rests on this machine's clock, since a daemon that hangs sends no warning. But the
 * daemon is asked first, because it may have renewed the lease since its last answer.
 */
#include "client/cli/run/state.h"

/* All zeros, apart from the first two members. It must outlive the use of the connection. */
struct lease_watch {
	const struct run *run;
	const struct lock_wait *wait;

	bool is_lost;	  /* the guard has dealt with the end of this lock */
	bool has_run_out; /* that end is the end of its lease */
	int64_t due_us;	  /* when lease_watch_check() has something to do */
	int64_t left_ms;  /* of the lease, at the last check */

	bool is_asking; /* a query is unanswered */
	int64_t asked_us,
		answered_us; /* when the last query, and the last answered one, were sent */
	int64_t doubt_us;    /* since when the lease seems to be ending; 0: it does not */
	int64_t verdict_us;  /* the end of the wait for an answer to that doubt */
	bool has_reported;   /* the user knows that renewals fail */
	char failure[512];   /* the store, and why it fails; "": it does not */
};

/*
 * lease_watch_check - call it when due_us has come
 *
 * Return: true if the command has to stop, or with --on-lost=ignore, if the lease has ended. The
 * library does not call on_lost for an expiry that this check finds.
 */
bool lease_watch_check(struct lease_watch *watch);

/* lease_watch_is_time_limit - true if a lease that has run out was meant to, as with -t */
bool lease_watch_is_time_limit(const struct lease_watch *watch);
/* lease_watch_reason - why the command has to stop, to follow the lock's name */
const char *lease_watch_reason(const struct lease_watch *watch);
/* lease_watch_details - the end of that message: its cause and a hint, as far as they are known */
struct text lease_watch_details(const struct lease_watch *watch);

#endif
