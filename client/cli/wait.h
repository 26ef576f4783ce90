/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_WAIT_H
#define REDMUTEX_CLI_WAIT_H
/* Waits for one lock, and obeys signals meanwhile. */

#include "client/cli/connection.h"
#include "client/cli/wait_options.h"
#include "client/cli/waiting_line.h"

enum wait_purpose {
	WAIT_TO_RUN,
	WAIT_TO_ACQUIRE,
	WAIT_UNTIL_FREE, /* takes no lock */
};

/* The wait for a lock. It must outlive the use of the connection, as its exchange must. */
struct lock_wait {
	/* Set by the caller. */
	struct connection *conn;
	const struct wait_options *options;
	const char *name;
	enum wait_purpose purpose;
	const bool *aborted; /* the wait ends when this becomes true; may be NULL */
	/* Called while the request is queued; may be NULL. */
	void (*on_queued)(const struct redmutex_info *info, void *arg);
	/* Called before lock_wait_or_exit() exits; may be NULL. */
	void (*on_exit)(void *arg);
	void *arg;

	bool has_job;		  /* the history keeps the lock even if its command cannot start */
	struct exchange exchange; /* has the lock, or the error or signal that ended the wait */

	struct waiting_line line;
	int64_t refresh_us; /* when to update the line */
	bool info_pending;  /* an INFO is unanswered */
	bool has_suggested_nesting;
};

/*
 * lock_wait_run - wait for the lock
 * @signals: a signal ends or pauses the wait; also used by later requests of wait->exchange
 * @front: the process that the user has started
 *
 * Return: true if the caller may proceed.
 */
bool lock_wait_run(struct lock_wait *wait, const struct signal_source *signals, pid_t front);

/* lock_wait_report - print why lock_wait_run() has failed. Return: the exit status. */
int lock_wait_report(const struct lock_wait *wait);

/* lock_wait_break_command - the command that breaks this lock, for use in a hint */
struct text lock_wait_break_command(const struct lock_wait *wait);

/* lock_wait_or_exit - lock_wait_run() in a process that handles its own signals */
void lock_wait_or_exit(struct lock_wait *wait);

/* lock_wait_undo - release a lock that was never used, without its cooldown */
void lock_wait_undo(struct lock_wait *wait);

#endif
