/* SPDX-License-Identifier: MIT */
/* The record of a job: the verdict for each course of events, merging, and the stored text. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "history/job_states.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

/* Times are in minutes since a tick. */
#define MS(minute) (INT64_C(1800000000000) + (minute) * INT64_C(60000))
enum { HOUR = 60, DAY = 24 * HOUR, WEEK = 7 * DAY, EVENTS_MAX = 6 };

enum event_kind { END, CALL, CRON_CALL, BEGIN, FAIL, SUCCEED, FORGET };

struct event {
	enum event_kind kind;
	int at;
	int start, length; /* of the period */
	int late;
};

/* What a daemon that knows nothing else sends to the store. */
static struct job_record news_of(struct event event)
{
	const int64_t at_ms = MS(event.at), start_ms = MS(event.start);
	const struct job_fact period = {at_ms,
					{start_ms},
					MS(event.start + event.length),
					MS(event.start + 2 * event.length)};
	struct job_record news = {0};

	if (event.kind == CALL || event.kind == CRON_CALL) {
		news.facts[JOB_CALLED] = period;
		news.facts[JOB_ID] = (struct job_fact){.at_ms = at_ms, .id = 1000 + event.at};
	}
	if (event.kind == CRON_CALL)
		news.facts[JOB_CRON] = (struct job_fact){.at_ms = at_ms, .start_ms = start_ms};
	if (event.late != 0)
		news.facts[JOB_LATE] = (struct job_fact){.at_ms = at_ms,
							 .late_ms = MS(event.late) - MS(0),
							 .end_ms = period.next_end_ms};
	if (event.kind == BEGIN)
		news.facts[JOB_BEGAN] = job_fact_at(at_ms);
	if (event.kind == FAIL)
		news.facts[JOB_FAILED] = (struct job_fact){.at_ms = at_ms, .start_ms = start_ms};
	if (event.kind == SUCCEED)
		news.facts[JOB_DONE] = period;
	if (event.kind == FORGET)
		news.facts[JOB_FORGOTTEN] = job_fact_at(at_ms);
	return news;
}

static void add(struct job_record *record, struct event event, int now)
{
	const struct job_record news = news_of(event);

	job_record_merge(record, &news, MS(now));
}

#define EVENT(event, minute, tick, period, ...) \
	{.kind = event, .at = minute, .start = tick, .length = period, __VA_ARGS__}
#define RAN(tick, period) EVENT(CRON_CALL, tick, tick, period), EVENT(SUCCEED, (tick) + 1, tick, period)

static const struct row {
	const char *situation;
	struct event events[EVENTS_MAX];
	bool is_held;
	/* The job has the state `before` until that minute, and `after` from then on. */
	enum job_health before;
	int minute;
	enum job_health after;
} rows[] = {
	{"cron starts nothing", {RAN(0, DAY)}, false, JOB_OK, DAY + 30, JOB_IS_LATE},
	{"it still starts nothing", {RAN(0, DAY)}, false, JOB_IS_LATE, 2 * DAY + 2, JOB_MISSED},
	{"an interval is never late",
	 {EVENT(CALL, 180, 0, DAY), EVENT(SUCCEED, 181, 0, DAY)},
	 false,
	 JOB_OK,
	 2 * DAY + 2,
	 JOB_MISSED},
	{"cron's fields become an interval",
	 {RAN(0, DAY), EVENT(CALL, DAY, DAY, DAY), EVENT(SUCCEED, DAY + 1, DAY, DAY)},
	 false,
	 JOB_OK,
	 3 * DAY + 2,
	 JOB_MISSED},
	{"a five-minute job is no longer started", {RAN(0, 5)}, false, JOB_OK, 12, JOB_MISSED},
	{"the job fails",
	 {RAN(0, DAY), EVENT(CRON_CALL, DAY, DAY, DAY), EVENT(FAIL, DAY + 5, DAY, DAY)},
	 false,
	 JOB_OK,
	 DAY + 20,
	 JOB_HAS_FAILED},
	{"it is tried every ten minutes, and fails",
	 {EVENT(CALL, 0, 0, DAY), EVENT(FAIL, 1, 0, DAY), EVENT(CALL, 10, 0, DAY),
	  EVENT(FAIL, 11, 0, DAY)},
	 false,
	 JOB_OK,
	 16,
	 JOB_HAS_FAILED},
	{"a new job never succeeds",
	 {EVENT(CALL, 0, 0, HOUR), EVENT(CALL, HOUR, HOUR, HOUR)},
	 false,
	 JOB_HAS_FAILED,
	 HOUR + 2,
	 JOB_MISSED},
	{"its host dies",
	 {RAN(0, DAY), EVENT(CRON_CALL, DAY, DAY, DAY), EVENT(BEGIN, DAY, DAY, DAY)},
	 false,
	 JOB_OK,
	 DAY + 15,
	 JOB_HAS_FAILED},
	{"a five-minute job hangs",
	 {RAN(0, 5), EVENT(CRON_CALL, 5, 5, 5), EVENT(BEGIN, 5, 5, 5), EVENT(CRON_CALL, 35, 35, 5)},
	 true,
	 JOB_RUNNING,
	 40,
	 JOB_OVERRUNNING},
	{"a run of the next period does not excuse a failed one",
	 {EVENT(CALL, 0, 0, HOUR), EVENT(FAIL, 1, 0, HOUR), EVENT(BEGIN, HOUR, HOUR, HOUR)},
	 true,
	 JOB_RUNNING,
	 HOUR + 2,
	 JOB_MISSED},
	{"the next success does not hide a missed period",
	 {RAN(0, HOUR), RAN(2 * HOUR, HOUR)},
	 false,
	 JOB_MISSED,
	 2 * HOUR + 15,
	 JOB_OK},
	{"calls may come late",
	 {EVENT(CRON_CALL, 40, 0, DAY, .late = 60), EVENT(SUCCEED, 41, 0, DAY)},
	 false,
	 JOB_OK,
	 DAY + 90,
	 JOB_IS_LATE},
	{"a call has come late once",
	 {EVENT(CRON_CALL, 300, 0, DAY), EVENT(SUCCEED, 301, 0, DAY)},
	 false,
	 JOB_OK,
	 DAY + 30,
	 JOB_IS_LATE},
	{"the latest of three hosts is still to come",
	 {RAN(0, DAY), EVENT(CRON_CALL, 60, 0, DAY, .late = 60), EVENT(CRON_CALL, DAY, DAY, DAY),
	  EVENT(CRON_CALL, DAY + 20, DAY, DAY, .late = 20)},
	 false,
	 JOB_OK,
	 DAY + 75,
	 JOB_HAS_FAILED},
	{"--late was removed",
	 {EVENT(CRON_CALL, 0, 0, DAY, .late = 60), RAN(DAY, DAY)},
	 false,
	 JOB_OK,
	 2 * DAY + 30,
	 JOB_IS_LATE},
	{"a weekly job becomes hourly, and always fails",
	 {RAN(0, WEEK), EVENT(CRON_CALL, DAY, DAY, HOUR),
	  EVENT(CRON_CALL, DAY + HOUR, DAY + HOUR, HOUR)},
	 false,
	 JOB_HAS_FAILED,
	 DAY + HOUR + 2,
	 JOB_MISSED},
	{"a daily job becomes weekly, and succeeds",
	 {RAN(DAY, DAY), EVENT(CALL, DAY + 9, 0, WEEK), EVENT(SUCCEED, DAY + 9, 0, WEEK)},
	 false,
	 JOB_OK,
	 WEEK + 30,
	 JOB_IS_LATE},
	{"a job moves to an earlier hour, and waits for the old period to end",
	 {RAN(0, DAY), EVENT(CRON_CALL, DAY - 300, DAY - 300, DAY)},
	 false,
	 JOB_OK,
	 DAY + 15,
	 JOB_HAS_FAILED},
	{"that wait is broken off, and the job fails",
	 {RAN(0, DAY), EVENT(CRON_CALL, DAY - 300, DAY - 300, DAY), EVENT(BEGIN, DAY - 200, 0, 0),
	  EVENT(FAIL, DAY - 199, DAY - 300, DAY)},
	 false,
	 JOB_OK,
	 DAY - 184,
	 JOB_HAS_FAILED},
	{"a weekly job becomes daily, and its call gives up",
	 {RAN(0, WEEK), EVENT(CRON_CALL, DAY, DAY, DAY)},
	 false,
	 JOB_OK,
	 DAY + 15,
	 JOB_HAS_FAILED},
	{"a forgotten job owes nothing before its next call",
	 {RAN(0, HOUR), EVENT(FORGET, DAY, 0, 0), EVENT(CALL, WEEK, WEEK, HOUR)},
	 false,
	 JOB_OK,
	 WEEK + 15,
	 JOB_HAS_FAILED},
};

static void assert_verdicts(const struct row *row, const struct job_record *record)
{
	const int64_t change_ms = MS(row->minute);

	ck_assert_msg(job_record_judge(record, row->is_held, change_ms - 1).health == row->before,
		      "%s: before", row->situation);
	ck_assert_msg(job_record_judge(record, row->is_held, change_ms + 1).health == row->after,
		      "%s: after", row->situation);
}

START_TEST(verdict_changes_at_its_time)
{
	const struct row *row = &rows[_i];
	struct job_record record = {0};

	for (const struct event *event = row->events; event->kind != END; event++)
		add(&record, *event, event->at);
	assert_verdicts(row, &record);
}
END_TEST

/* Each host has seen only some events. They exchange their copies with the store until all agree.
 */
START_TEST(repeated_writes_and_stale_copies_change_nothing)
{
	const struct row *row = &rows[_i];
	unsigned seed = (unsigned)_i;

	for (int round = 0; round < 200; round++) {
		struct job_record hosts[3] = {0}, store = {0};

		for (const struct event *event = row->events; event->kind != END; event++) {
			add(&hosts[rand_r(&seed) % 3], *event, event->at);
			add(&store, *event, event->at);
			add(&store, row->events[rand_r(&seed) % (event - row->events + 1)],
			    event->at);
		}
		for (int i = 0, first = rand_r(&seed) % 3; i < 6; i++) {
			job_record_merge(&store, &hosts[(first + i) % 3], MS(row->minute));
			job_record_merge(&hosts[(first + i) % 3], &store, MS(row->minute));
		}
		assert_verdicts(row, &store);
		for (int i = 0; i < 3; i++)
			ck_assert_mem_eq(&hosts[i], &store, sizeof(store));
	}
}
END_TEST

START_TEST(success_after_forget_does_not_revive_the_job)
{
	struct job_record record = {0};

	add(&record, (struct event)EVENT(CALL, 0, 0, HOUR), 0);
	add(&record, (struct event)EVENT(FORGET, 1, 0, 0), 1);
	add(&record, (struct event)EVENT(SUCCEED, 2, 0, HOUR), 2);
	ck_assert_int_eq(job_record_judge(&record, false, MS(WEEK)).deadline_ms, 0);
}
END_TEST

START_TEST(host_with_a_wrong_clock_silences_nothing)
{
	struct job_record record = {0};

	add(&record, (struct event)EVENT(SUCCEED, WEEK, WEEK, HOUR), WEEK);
	add(&record, (struct event)EVENT(FORGET, WEEK - 1, 0, 0), WEEK);
	add(&record, (struct event)EVENT(CALL, 0, 0, HOUR), 0);
	ck_assert_int_eq(job_record_judge(&record, false, MS(16)).health, JOB_HAS_FAILED);
}
END_TEST

START_TEST(unset_clock_erases_nothing)
{
	struct job_record record = {0}, before;

	add(&record, (struct event)EVENT(CALL, 0, 0, HOUR), 0);
	add(&record, (struct event)EVENT(SUCCEED, 1, 0, HOUR), 1);
	before = record;
	job_record_merge(&record, &before, 1000);
	ck_assert_mem_eq(&record, &before, sizeof(record));
}
END_TEST

START_TEST(longest_line_comes_back)
{
	struct job_state state = {.uid = UINT32_MAX, .scope_hash = UINT32_MAX}, again;
	char line[JOB_LINE_MAX], text[1024] = "";

	for (int i = 0; i < 4 * N_JOB_FACTS; i++)
		strcat(text, i % 4 < 3 ? "9007199254740992," : "9007199254740992/");
	ck_assert(job_record_parse(span_of(text), &state.record));
	memset(state.name, '%', PROTO_NAME_MAX);
	state.succeeded_ms = state.failed_ms = PROTO_TIME_MAX_MS;
	state.start_ms = state.end_ms = state.next_end_ms = PROTO_TIME_MAX_MS;
	ck_assert(job_state_parse((struct span){line, job_state_format(&state, line) - 1}, &again));
	ck_assert_mem_eq(&again, &state, sizeof(state));
}
END_TEST

START_TEST(line_of_1_2_0_keeps_its_deadline)
{
	static const struct {
		const char *times;
		int64_t deadline_ms;
	} lines[] = {
		{"due=5000 done=4001 forgotten=0", 6000},
		{"due=5000 done=0 forgotten=0", 5000},
		{"due=3000 done=0 forgotten=0", 3000},
		{"due=3000 done=0 forgotten=4500", 0},
	};

	for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
		char line[JOB_LINE_MAX] = "JOB a uid=0 start=4000 end=5000 next_end=6000 ";
		struct job_state state;

		ck_assert(job_state_parse(span_of(strcat(line, lines[i].times)), &state));
		ck_assert_int_eq(job_record_judge(&state.record, false, MS(0)).deadline_ms,
				 lines[i].deadline_ms);
	}
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("util_job_record");
	TCase *tcase = tcase_create("record");

	tcase_add_loop_test(tcase, verdict_changes_at_its_time, 0, ARRAY_SIZE(rows));
	tcase_add_loop_test(tcase, repeated_writes_and_stale_copies_change_nothing, 0,
			    ARRAY_SIZE(rows));
	tcase_add_test(tcase, success_after_forget_does_not_revive_the_job);
	tcase_add_test(tcase, host_with_a_wrong_clock_silences_nothing);
	tcase_add_test(tcase, unset_clock_erases_nothing);
	tcase_add_test(tcase, longest_line_comes_back);
	tcase_add_test(tcase, line_of_1_2_0_keeps_its_deadline);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
