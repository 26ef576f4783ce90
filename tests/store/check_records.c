/* SPDX-License-Identifier: MIT */
/* records.lua merges the records of jobs exactly as history/job_record.c does. */
#include "config.h"

#include <check.h>
#include <stdlib.h>

#include "history/job_states.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

enum { N_NAMES = 300, N_WRITES = 6 };

/* Few values, so that many are equal. One time in eight lies in the future. */
static struct job_record random_record(unsigned *seed)
{
	struct job_record record = {0};
	char text[JOB_RECORD_SIZE];

	for (enum job_fact_kind kind = 0; kind < N_JOB_FACTS; kind++)
		if (rand_r(seed) % (kind == JOB_FORGOTTEN ? 8 : 2) == 0)
			record.facts[kind] = (struct job_fact){
				.at_ms = rand_r(seed) % 8 == 0 ? 100000 : 1 + rand_r(seed) % 6,
				.start_ms = rand_r(seed) % 3,
				.end_ms = 3 * (rand_r(seed) % 3),
				.next_end_ms = rand_r(seed) % 2,
			};
	job_record_format(&record, text); /* drops the numbers that a kind does not use */
	ck_assert(job_record_parse(span_of(text), &record));
	return record;
}

static void write_record(struct store_fixture *fixture, const struct job_state *job, int64_t now_ms)
{
	char line[JOB_LINE_MAX];
	struct store_history history = {.added = line, .is_records = true, .now_ms = now_ms};
	struct store_key key;
	struct answer answer;

	job_state_format_shared(job, line);
	store_key_init(&key, "k");
	answer_init(&answer, STORE_HISTORY, &key, 'a');
	answer.op.history = &history;
	fixture_submit(fixture, &answer);
	fixture_await(fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_OK);
	store_key_deinit(&key);
}

START_TEST(server_and_daemon_merge_alike)
{
	struct store_fixture fixture;
	struct redis_server server;
	unsigned seed = 1;

	redis_server_start(&server, false, NULL);
	fixture_init(&fixture);
	fixture_open(&fixture, server.unix_url, NULL);
	for (int i = 0; i < N_NAMES; i++) {
		struct job_state merged = {.name = "a"}, sent = merged;
		char line[JOB_LINE_MAX];

		for (int k = 0; k < N_WRITES; k++) {
			const int64_t now_ms = rand_r(&seed) % 4 == 0 ? 100000 : 10;

			sent.record = random_record(&seed);
			write_record(&fixture, &sent, now_ms);
			job_record_merge(&merged.record, &sent.record, now_ms);
		}
		line[job_state_format_shared(&merged, line) - 1] = '\0';
		ck_assert_str_eq(
			redis_server_ask(&server, "EVAL return(redis.call('ZPOPMIN','k')[1]) 0"),
			line);
	}
	fixture_deinit(&fixture);
	redis_server_stop(&server);
}
END_TEST

int main(void)
{
	Suite *suite;
	TCase *tcase;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	suite = suite_create("store_records");
	tcase = tcase_create("records");
	tcase_add_test(tcase, server_and_daemon_merge_alike);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
