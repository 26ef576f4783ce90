/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_JOB_STATES_H
#define REDMUTEXD_HISTORY_JOB_STATES_H
/*
 * What a daemon knows about each job. The history's file keeps a job's state in a line, which
 * replaces the earlier lines of that name:
 *
 *	JOB name key=number... record=text
 *
 * When there are too many jobs, a forgotten one goes first. Otherwise the user with the most loses
 * the one that is unchanged the longest.
 */
#include <stdint.h>

#include "history/job_record.h"
#include "proto/proto.h"

constexpr int JOB_STATES_MAX = 500;
constexpr int JOB_LINE_MAX = 3 * PROTO_NAME_MAX + 200 + JOB_RECORD_SIZE;

/* Times are in milliseconds since the Unix epoch; 0: never. */
struct job_state {
	char name[PROTO_NAME_MAX + 1];
	int64_t uid; /* of the first caller */
	int64_t succeeded_ms, failed_ms;

	/* The period of the last call on this host, and the end of the next; 0: no schedule. */
	int64_t start_ms, end_ms, next_end_ms;

	struct job_record record;
	int64_t scope_hash; /* of the store and key for which the record has its id */
};

struct job_states {
	struct job_node *nodes; /* by name, in the order of their last change */
	struct job_user *users;
	uint64_t n_dropped;
};

/* Return: when the job was declared removed; 0: it was not, or has been called since. */
int64_t job_state_forgotten_ms(const struct job_state *state);

void job_states_deinit(struct job_states *states);

/* Return: NULL if there is no such job. It is valid until the next change. */
const struct job_state *job_states_find(const struct job_states *states, const char *name);
/* Adds a job, or replaces the state of its name. */
void job_states_put(struct job_states *states, const struct job_state *state);
size_t job_states_count(const struct job_states *states);
/* True if a new job would displace one that is not forgotten. */
bool job_states_is_full(const struct job_states *states);
/* @after: NULL for the first. Return: NULL at the end. */
const struct job_state *job_states_next(const struct job_states *states,
					const struct job_state *after);

/* Return: the length of the line, with its LF. */
size_t job_state_format(const struct job_state *state, char line[JOB_LINE_MAX]);
/* @line: without its LF. Return: false if it is damaged, or another kind of line. */
bool job_state_parse(struct span line, struct job_state *state);

/* The same for a line of records.lua, which has only the name and the record. */
size_t job_state_format_shared(const struct job_state *state, char line[JOB_LINE_MAX]);
bool job_state_parse_shared(struct span line, struct job_state *state);

#endif
