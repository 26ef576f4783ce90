/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_JOB_STATES_H
#define REDMUTEXD_HISTORY_JOB_STATES_H
/*
 * What the metrics know about each job. The history's file keeps a job's state in a line, which
 * replaces the earlier lines of that name:
 *
 *	JOB name key=number...
 *
 * When there are too many jobs, the user with the most loses the one that is unchanged the longest.
 */
#include <stdint.h>

#include "proto/proto.h"

enum { JOB_STATES_MAX = 500, JOB_LINE_MAX = 3 * PROTO_NAME_MAX + 320 };

/* Times are in milliseconds since the Unix epoch; 0: never. */
struct job_state {
	char name[PROTO_NAME_MAX + 1];
	int64_t uid; /* of the first caller */
	int64_t succeeded_ms, failed_ms;

	/* The period of the last call on this host, and the end of the next; 0: no schedule. */
	int64_t start_ms, end_ms, next_end_ms;
	int64_t due_ms;	 /* the end of the first period since the last success before this period */
	int64_t done_ms; /* when this period was found to be done, on whichever host */
	int64_t forgotten_ms;
};

struct job_states {
	struct job_node *nodes; /* by name, in the order of their last change */
	struct job_user *users;
	uint64_t n_dropped;
};

void job_states_deinit(struct job_states *states);

/* Return: NULL if there is no such job. It is valid until the next change. */
const struct job_state *job_states_find(const struct job_states *states, const char *name);
/* Adds a job, or replaces the state of its name. */
void job_states_put(struct job_states *states, const struct job_state *state);
size_t job_states_count(const struct job_states *states);
/* @after: NULL for the first. Return: NULL at the end. */
const struct job_state *job_states_next(const struct job_states *states,
					const struct job_state *after);

/* Return: the length of the line, with its LF. */
size_t job_state_format(const struct job_state *state, char line[JOB_LINE_MAX]);
/* @line: without its LF. Return: false if it is damaged, or another kind of line. */
bool job_state_parse(struct span line, struct job_state *state);

#endif
