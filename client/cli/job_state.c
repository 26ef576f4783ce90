/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/job_state.h"

#include <string.h>
#include <time.h>

#include "common/input.h"

static bool is(const struct redmutex_job *job, const char *state)
{
	return strcmp(job->state, state) == 0;
}

enum job_severity job_severity(const struct redmutex_job *job)
{
	if (is(job, "ok") || is(job, "running"))
		return JOB_IS_FINE;
	return is(job, "missed") || is(job, "overrunning") ? JOB_HAS_MISSED : JOB_HAS_PROBLEM;
}

struct text job_time_text(int64_t time_ms)
{
	const time_t moment = (time_t)(time_ms / 1000);
	struct text text = {""};
	struct tm tm;

	if (time_ms > 0 && localtime_r(&moment, &tm) != NULL)
		strftime(text.s, sizeof(text.s), "%b %d %H:%M", &tm);
	return text;
}

struct text job_problem(const struct redmutex_job *job)
{
	if (is(job, "late"))
		return text_of("no host has started it");
	if (is(job, "failed"))
		return text_of("no host is retrying it");
	if (is(job, "missed"))
		return text_of("no success by %s", job_time_text(job->deadline_ms).s);
	if (is(job, "overrunning"))
		return text_of("not finished by %s", job_time_text(job->deadline_ms).s);
	return text_of("%s", job_severity(job) == JOB_IS_FINE ? "" : "see the daemon's manual");
}

bool job_may_be_false_alarm(const struct redmutex_job *job)
{
	return is(job, "late") || is(job, "missed");
}

struct job_filter {
	const char *pattern;
	redmutex_job_fn *fn;
	void *arg;
};

static void filter_job(redmutex_t *rm, const struct redmutex_job *job, void *arg)
{
	const struct job_filter *filter = arg;

	if (name_matches(job->name, filter->pattern))
		filter->fn(rm, job, filter->arg);
}

int jobs_find(redmutex_t *rm, const char *pattern, redmutex_job_fn *fn, void *arg)
{
	struct job_filter filter = {pattern, fn, arg};

	if (pattern == NULL || strchr(pattern, '*') == NULL)
		return redmutex_jobs(rm, pattern, fn, arg);
	return redmutex_jobs(rm, NULL, filter_job, &filter);
}
