/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_JOB_RECORD_H
#define REDMUTEXD_HISTORY_JOB_RECORD_H
/*
 * What all hosts know about a scheduled job, and the verdict on it. No I/O. A record never decides
 * whether a job runs.
 *
 * A record is a list of facts. Copies of a record are merged fact by fact, so a write may repeat or
 * arrive late. Its text has slashes between the facts, and commas between the numbers of a fact. A
 * missing fact is empty. That is a stored format, so new facts go at the end.
 */
#include <stdint.h>

#include "proto/number.h"

/* records.lua has the same list. */
enum job_fact_kind {
	JOB_FORGOTTEN, /* voids all earlier facts; from job_fact_at() */
	JOB_DONE,      /* the latest period that has succeeded */
	JOB_PRIOR,     /* the one before that; the same if that is unknown */
	JOB_CALLED,    /* the first period after JOB_DONE for which the job was called */
	JOB_ID,	       /* a random id, which tells the job from a namesake in another store */
	JOB_CRON,      /* start_ms of the latest period whose calls were due at its start */
	JOB_LATE,      /* calls may come late_ms later, for ticks before end_ms */
	JOB_BEGAN,     /* the latest run; from job_fact_at() */
	JOB_FAILED,    /* start_ms of the latest period in which a run has failed */
	N_JOB_FACTS
};

/* Times are in milliseconds since the Unix epoch. Numbers that a kind does not use are 0. */
struct job_fact {
	int64_t at_ms; /* when it was first seen; 0: there is no such fact */
	union {
		int64_t start_ms, id, late_ms;
	};
	int64_t end_ms, next_end_ms;
};

struct job_record {
	struct job_fact facts[N_JOB_FACTS];
};

/* All facts together have 25 numbers, each of up to 16 digits. */
constexpr int JOB_RECORD_SIZE = 25 * 17;

enum job_health { JOB_OK, JOB_RUNNING, JOB_IS_LATE, JOB_HAS_FAILED, JOB_OVERRUNNING, JOB_MISSED };

struct job_verdict {
	enum job_health health;
	int64_t due_ms;	     /* the tick of the run that is awaited */
	int64_t deadline_ms; /* the end of the first period without a success */
	/* If nothing changes, the job deserves these alerts from then on. */
	int64_t warning_ms, critical_ms;
	int64_t succeeded_ms; /* 0: never */
	int64_t began_ms;     /* of the present run; 0: there is none, or it is not recorded */
};

/* A fact that is new each time, even if nothing else has changed. */
static inline struct job_fact job_fact_at(int64_t at_ms)
{
	return (struct job_fact){.at_ms = at_ms, .start_ms = at_ms};
}

/* True if the job has been called, and has not been forgotten since. */
static inline bool job_record_is_watched(const struct job_record *record)
{
	return record->facts[JOB_ID].at_ms != 0;
}

bool job_record_equals(const struct job_record *a, const struct job_record *b);

/* records.lua has the same rules. */
void job_record_merge(struct job_record *into, const struct job_record *from, int64_t now_ms);

/*
 * @is_held: the job's lock has a holder, on any host
 * Return: all 0 unless the job is watched, and a period of it is known.
 */
struct job_verdict job_record_judge(const struct job_record *record, bool is_held, int64_t now_ms);

void job_record_format(const struct job_record *record, char text[JOB_RECORD_SIZE]);
bool job_record_parse(struct span text, struct job_record *record);

#endif
