/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_JOB_STATE_H
#define REDMUTEX_CLI_JOB_STATE_H
/* The daemon's verdict on a scheduled job, in words; for `jobs` and `check`. */

#include "client/cli/text.h"
#include "client/lib/redmutex.h"

/* A state that only a newer daemon knows is a problem too. */
enum job_severity { JOB_IS_FINE, JOB_HAS_PROBLEM, JOB_HAS_MISSED };

enum job_severity job_severity(const struct redmutex_job *job);

/* job_time_text - `Jan 06 03:00`, in the zone that time_zone_enter() has loaded */
struct text job_time_text(int64_t time_ms);

/* job_problem - a few words about what is wrong, to follow the job's state; "": nothing */
struct text job_problem(const struct redmutex_job *job);

/* job_may_be_false_alarm - true if removing the job, or making it slower, causes this state too */
bool job_may_be_false_alarm(const struct redmutex_job *job);

#define JOB_REMOVED_HINT "if a job was removed, use 'redmutex forget NAME'"
#define JOB_SLOWER_HINT "if its schedule has become slower, run it once with the new one"

/*
 * jobs_find - like redmutex_jobs(), but only for the names that match
 * @pattern: `*` matches any text; NULL: all jobs
 */
int jobs_find(redmutex_t *rm, const char *pattern, redmutex_job_fn *fn, void *arg);

#endif
