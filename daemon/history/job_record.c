/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "history/job_record.h"

#include <stdio.h>

#include "proto/basics.h"
#include "proto/line.h"

constexpr int MINUTE_MS = 60000;
constexpr int LATE_MS = 30 * MINUTE_MS;
/* Longer than the ten minutes after which a job is usually tried again. */
constexpr int FAILED_MS = 15 * MINUTE_MS;
constexpr int MISSED_MS = 2 * MINUTE_MS; /* allows for the time between scrapes */
constexpr int OVERRUN_MS = 30 * MINUTE_MS;
/* The next success would otherwise hide a missed period within seconds. */
constexpr int MISS_SHOWN_MS = 15 * MINUTE_MS;
/* A fact from further in the future shows that one of two clocks is wrong. */
constexpr int CLOCK_STEP_MAX_MS = MINUTE_MS;

static const struct job_fact no_fact;

static bool is_valid(struct job_fact fact, int64_t now_ms)
{
	return fact.at_ms != 0 && fact.at_ms <= now_ms + CLOCK_STEP_MAX_MS;
}

static struct job_fact valid_fact(const struct job_record *record, enum job_fact_kind kind,
				  int64_t now_ms)
{
	return is_valid(record->facts[kind], now_ms) ? record->facts[kind] : no_fact;
}

/* ------------------------------------------------------------------ merging */

static int64_t compare_contents(struct job_fact a, struct job_fact b)
{
	if (a.start_ms != b.start_ms)
		return a.start_ms - b.start_ms;
	return a.end_ms != b.end_ms ? a.end_ms - b.end_ms : a.next_end_ms - b.next_end_ms;
}

bool job_record_equals(const struct job_record *a, const struct job_record *b)
{
	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++)
		if (a->facts[kind].at_ms != b->facts[kind].at_ms ||
		    compare_contents(a->facts[kind], b->facts[kind]) != 0)
			return false;
	return true;
}

static bool older_wins(enum job_fact_kind kind, struct job_fact older, struct job_fact newer)
{
	if (kind == JOB_LATE && older.late_ms > newer.late_ms)
		return older.end_ms > newer.at_ms; /* that host is still to come */
	return kind == JOB_ID || kind == JOB_CALLED || compare_contents(older, newer) == 0;
}

/* A fact from the future is kept until another replaces it, since our clock may be the wrong one.
 */
static bool is_void(const struct job_record *record, enum job_fact_kind kind, struct job_fact fact,
		    int64_t now_ms)
{
	const struct job_fact done = valid_fact(record, JOB_DONE, now_ms);

	/* A success also answers an earlier call within its period, under a faster schedule. */
	if (kind == JOB_CALLED && done.at_ms != 0 &&
	    (fact.start_ms <= done.start_ms ||
	     (fact.at_ms <= done.at_ms && fact.start_ms < done.end_ms)))
		return true;
	return kind != JOB_FORGOTTEN &&
	       fact.at_ms <= valid_fact(record, JOB_FORGOTTEN, now_ms).at_ms;
}

/* The record's facts of earlier kinds must be merged already. */
static void merge_fact(struct job_record *record, enum job_fact_kind kind, struct job_fact other,
		       int64_t now_ms)
{
	struct job_fact *own = &record->facts[kind], older, newer;

	if (is_void(record, kind, *own, now_ms))
		*own = no_fact;
	if (!is_valid(other, now_ms) || is_void(record, kind, other, now_ms))
		return;
	if (!is_valid(*own, now_ms)) {
		*own = other;
		return;
	}
	older = newer = *own;
	if (other.at_ms != own->at_ms ? other.at_ms < own->at_ms
				      : compare_contents(other, *own) < 0)
		older = other;
	else
		newer = other;
	*own = older_wins(kind, older, newer) ? older : newer;
	if (kind == JOB_DONE && compare_contents(older, newer) != 0)
		merge_fact(record, JOB_PRIOR, older, now_ms);
}

void job_record_merge(struct job_record *into, const struct job_record *from, int64_t now_ms)
{
	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++)
		merge_fact(into, kind, from->facts[kind], now_ms);
}

/* ------------------------------------------------------------------ the verdict */

/* Return: when the job counts as late or failed, if nobody holds its lock; INT64_MAX: never. */
static int64_t idle_limit_ms(const struct job_fact facts[static N_JOB_FACTS], int64_t due_ms)
{
	const struct job_fact called = facts[JOB_CALLED], late = facts[JOB_LATE];
	const int64_t late_ms = due_ms < late.end_ms ? late.late_ms : 0;
	int64_t since_ms = max_i64(called.at_ms, facts[JOB_FAILED].at_ms);

	/* If the job has moved to another hour, its call waits until the old period ends. */
	if (facts[JOB_DONE].end_ms < called.end_ms && facts[JOB_BEGAN].at_ms < called.at_ms)
		since_ms = max_i64(since_ms, facts[JOB_DONE].end_ms);
	/* A job whose host has died records no failure. But it was called, and is not running. */
	if (called.at_ms != 0)
		return since_ms + FAILED_MS + late_ms;
	if (facts[JOB_CRON].at_ms != 0 && facts[JOB_CRON].start_ms >= facts[JOB_DONE].start_ms)
		return due_ms + LATE_MS + late_ms;
	return INT64_MAX;
}

struct job_verdict job_record_judge(const struct job_record *record, bool is_held, int64_t now_ms)
{
	struct job_fact facts[N_JOB_FACTS], called, done, prior;
	struct job_verdict verdict = {0};
	bool is_overrun;

	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++)
		facts[kind] = valid_fact(record, kind, now_ms);
	called = facts[JOB_CALLED];
	done = facts[JOB_DONE];
	prior = facts[JOB_PRIOR];
	if (!job_record_is_watched(record) || (called.at_ms == 0 && done.at_ms == 0))
		return verdict;

	verdict.succeeded_ms = done.at_ms;
	if (is_held && facts[JOB_BEGAN].at_ms >= max_i64(done.at_ms, facts[JOB_FAILED].at_ms))
		verdict.began_ms = facts[JOB_BEGAN].at_ms;
	verdict.due_ms = called.at_ms != 0 ? called.start_ms : done.end_ms;
	verdict.deadline_ms = min_i64(called.at_ms != 0 ? called.end_ms : INT64_MAX,
				      done.at_ms != 0 ? done.next_end_ms : INT64_MAX);
	is_overrun = is_held && facts[JOB_BEGAN].at_ms < verdict.deadline_ms;
	if (prior.at_ms != 0 && prior.next_end_ms <= done.start_ms &&
	    now_ms < done.start_ms + MISS_SHOWN_MS) {
		verdict.deadline_ms = prior.next_end_ms;
		is_overrun = false;
	}
	verdict.critical_ms = verdict.deadline_ms + (is_overrun ? OVERRUN_MS : MISSED_MS);
	verdict.warning_ms = min_i64(is_held ? INT64_MAX : idle_limit_ms(facts, verdict.due_ms),
				     verdict.critical_ms);

	if (now_ms > verdict.critical_ms)
		verdict.health = is_overrun ? JOB_OVERRUNNING : JOB_MISSED;
	else if (now_ms > verdict.warning_ms)
		verdict.health = called.at_ms != 0 ? JOB_HAS_FAILED : JOB_IS_LATE;
	else
		verdict.health = is_held ? JOB_RUNNING : JOB_OK;
	return verdict;
}

/* ------------------------------------------------------------------ text */

static const int n_numbers[N_JOB_FACTS] = {
	[JOB_FORGOTTEN] = 2, [JOB_DONE] = 4, [JOB_PRIOR] = 4, [JOB_CALLED] = 4, [JOB_ID] = 2,
	[JOB_CRON] = 2,	     [JOB_LATE] = 3, [JOB_BEGAN] = 2, [JOB_FAILED] = 2,
};

void job_record_format(const struct job_record *record, char text[JOB_RECORD_SIZE])
{
	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++) {
		const struct job_fact fact = record->facts[kind];
		const int64_t numbers[] = {fact.at_ms, fact.start_ms, fact.end_ms,
					   fact.next_end_ms};

		for (int i = 0; fact.at_ms != 0 && i < n_numbers[kind]; i++)
			text += sprintf(text, "%s%jd", i > 0 ? "," : "", (intmax_t)numbers[i]);
		*text++ = kind + 1 < N_JOB_FACTS ? '/' : '\0';
	}
}

bool job_record_parse(struct span text, struct job_record *record)
{
	struct job_record parsed;

	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++) {
		struct span word = span_take_until(&text, '/');
		const int n = word.len > 0 ? n_numbers[kind] : 0;
		int64_t numbers[4] = {0};

		for (int i = 0; i < n; i++)
			if (!number_parse(span_take_until(&word, ','), i == 0 ? 1 : 0,
					  PROTO_TIME_MAX_MS, &numbers[i]))
				return false;
		parsed.facts[kind] =
			(struct job_fact){numbers[0], {numbers[1]}, numbers[2], numbers[3]};
	}
	*record = parsed;
	return true;
}
