/* SPDX-License-Identifier: MIT */
/* The daemon and the script of the shared history agree on which entries are failures. */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "history/work_result.h"
#include "proto/basics.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

static const struct {
	const char *members;
	enum work_result result;
} cases[] = {
	{"result=released status=0", WORK_SUCCEEDED},
	{"result=owner_ended status=0", WORK_SUCCEEDED},
	{"result=released status=0 note=a%20failed=yes", WORK_SUCCEEDED},
	{"result=released", WORK_UNKNOWN},
	{"result=unknown", WORK_UNKNOWN},
	{"result=released status=10", WORK_FAILED},
	{"result=released failed=yes", WORK_FAILED},
	{"result=released status=0 failed=yes", WORK_FAILED},
	{"result=owner_ended", WORK_FAILED},
	{"result=owner_ended status=1", WORK_FAILED},
	{"result=owner_ended note=status=0", WORK_FAILED},
	{"result=replaced status=0", WORK_FAILED},
	{"result=expired failed=yes", WORK_FAILED},
	{"result=broken", WORK_FAILED},
	{"result=a_later_reason status=0", WORK_FAILED},
};
enum { N_CASES = ARRAY_SIZE(cases), LINES_PER_NAME = 10 };

START_TEST(the_daemon_classifies_each_end)
{
	struct reply item;
	char line[128];

	snprintf(line, sizeof(line), "ITEM a %s", cases[_i].members);
	ck_assert(reply_parse(span_of(line), &item));
	ck_assert_int_eq(work_result_of_item(&item), cases[_i].result);
}
END_TEST

static struct redis_server server;
static struct store_fixture fixture;
static unsigned n_reads;
static bool has_oldest;

static void add_line(int id, const char *members)
{
	char line[128];

	snprintf(line, sizeof(line), "%016x ITEM a start=%d held=0 %s", (unsigned)id, id, members);
	redis_server_ask(&server, "ZADD history %d %s", id, line);
}

static void read_done(struct store_op *op)
{
	ck_assert_int_eq(op->status, STORE_OK);
	has_oldest = strstr(op->history->lines, " start=1 ") != NULL;
	n_reads++;
}

/* Beyond a name's newest lines, the script keeps only its last failure. */
static bool is_failure_for_script(const char *members)
{
	struct store_history history = {0};
	struct store_key key;
	struct store_op op = {.verb = STORE_HISTORY, .key = &key, .done = read_done};

	redis_server_ask(&server, "DEL history");
	add_line(1, members);
	for (int i = 0; i < LINES_PER_NAME; i++)
		add_line(2 + i, "result=released");
	store_key_init(&key, "history");
	op.history = &history;
	store_submit(fixture.store, &op);
	fixture_await_count(&fixture, &n_reads, n_reads + 1);
	store_key_deinit(&key);
	return has_oldest;
}

START_TEST(the_script_keeps_the_same_failures)
{
	redis_server_start(&server, false, NULL);
	fixture_init(&fixture);
	fixture_open(&fixture, server.unix_url, NULL);
	for (size_t i = 0; i < N_CASES; i++) {
		const bool is_failure = is_failure_for_script(cases[i].members);

		ck_assert_msg(is_failure == (cases[i].result == WORK_FAILED), "%s",
			      cases[i].members);
	}
	fixture_close(&fixture);
	fixture_deinit(&fixture);
	redis_server_stop(&server);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store/work_result");
	TCase *tcase = tcase_create("work_result");

	tcase_set_timeout(tcase, 60);
	tcase_add_loop_test(tcase, the_daemon_classifies_each_end, 0, N_CASES);
	if (redis_server_installed())
		tcase_add_test(tcase, the_script_keeps_the_same_failures);
	else
		suite_skip("the script", "redis-server is not installed");
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
