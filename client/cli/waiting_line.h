/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_WAITING_LINE_H
#define REDMUTEX_CLI_WAITING_LINE_H
/* The line that reports a wait: redrawn in place on a terminal, or logged from time to time. */
#include <stdint.h>
#include <sys/types.h>

#include "client/lib/redmutex.h"

struct waiting_line {
	const char *name; /* of the lock */
	bool quiet;
	pid_t front; /* the process that the user has started */
	int64_t begun_us;

	struct redmutex_info info;   /* the last answer to INFO */
	struct redmutex_info oldest; /* `info`, or with slots the one that is held longest */
	int64_t seen_us;	     /* when `info` came; 0: not yet */

	int64_t log_us;	  /* when the next line for a log is due */
	bool logged;	  /* a line was logged */
	bool had_trouble; /* the last line reported a failure of the daemon or its store */
};

/* waiting_line_is_live - true if the line is redrawn in place */
bool waiting_line_is_live(const struct waiting_line *line);

/*
 * waiting_line_show - update the live line, or log a line if one is due
 * @state: shown instead of the holder; may be NULL
 * @is_trouble: @state is a failure, which is logged at once
 */
void waiting_line_show(struct waiting_line *line, const char *state, bool is_trouble);

#endif
