/* SPDX-License-Identifier: MIT */
/* A store of a Redis Cluster whose nodes lie, hang, or send it round in circles. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/cluster/internal.h"

#include "cluster_fixture.h"
#include "fake_redis.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

enum { N_FAKES = 2 };

static struct fake_redis fakes[N_FAKES];
static char fake_map[512];		    /* the answer to CLUSTER SLOTS */
static char fake_old_map[512];		    /* the same of one that asks now; once */
static char fake_lock_answers[N_FAKES][64]; /* to locks; empty: as usual */
static unsigned n_maps, n_locks[N_FAKES];

static const char *fake_answer(struct fake_redis *fake, const redisReply *command)
{
	const int i = (int)(fake - fakes);
	static char map[sizeof(fake_old_map)];

	if (fake_is(command, "CLUSTER")) {
		n_maps++;
		strcpy(map, *fake_old_map ? fake_old_map : fake_map);
		fake_old_map[0] = '\0';
		return map;
	}
	if (!fake_is(command, "EVALSHA") && !fake_is(command, "EVAL") && !fake_is(command, "SET"))
		return fake_usual;
	n_locks[i]++;
	return *fake_lock_answers[i] ? fake_lock_answers[i] : fake_usual;
}

/* A map in which a host, as it stands in the answer, has all slots. */
static void fake_map_to(const char *host, int port)
{
	snprintf(fake_map, sizeof(fake_map),
		 "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n%s:%d\r\n$2\r\nid\r\n", host, port);
}

static const char *url_of_fakes(const char *login)
{
	static char text[128];

	snprintf(text, sizeof(text), "redis-cluster://%s@localhost:%d", login, fakes[0].port);
	return text;
}

static void setup_fakes(void)
{
	memset(fake_lock_answers, 0, sizeof(fake_lock_answers));
	memset(n_locks, 0, sizeof(n_locks));
	fake_old_map[0] = '\0';
	n_maps = 0;
	store_key_init(&key, "k");
	fixture_init(&fixture);
	for (int i = 0; i < N_FAKES; i++) {
		fake_redis_start_tcp(&fakes[i], fixture.base);
		fakes[i].answer = fake_answer;
	}
	snprintf(url, sizeof(url), "redis-cluster://localhost:%d", fakes[0].port);
	fake_map_to("$9\r\n127.0.0.1\r\n", fakes[0].port);
}

static void teardown_fakes(void)
{
	fixture_close(&fixture);
	for (int i = 0; i < N_FAKES; i++)
		fake_redis_stop(&fakes[i]);
	fixture_deinit(&fixture);
	store_key_deinit(&key);
}

/* All ways to say where a node is: itself in three, and by name. */
static const char *const hosts[] = {
	"$0\r\n\r\n", "$-1\r\n", "*-1\r\n", "$9\r\n127.0.0.1\r\n", "$9\r\nlocalhost\r\n",
};

START_TEST(a_node_is_found_however_its_host_is_written)
{
	fake_map_to(hosts[_i], fakes[0].port);
	fixture_open(&fixture, url, NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	ck_assert_uint_eq(n_locks[0], 1);
}
END_TEST

START_TEST(a_hash_slot_is_assigned_only_once_in_a_map)
{
	snprintf(fake_map, sizeof(fake_map),
		 "*2\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$-1\r\n:%d\r\n"
		 "*3\r\n:0\r\n:16383\r\n*2\r\n$-1\r\n:%d\r\n",
		 fakes[0].port, fakes[1].port);
	fixture_open(&fixture, url, NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	ck_assert_uint_eq(n_locks[0], 1);
}
END_TEST

static const char *const nonsense[] = {
	"*0\r\n",
	"*1\r\n:1\r\n",
	"*1\r\n*0\r\n",
	"*1\r\n*3\r\n:-5\r\n:16383\r\n*2\r\n$1\r\nh\r\n:1\r\n",
	"*1\r\n*3\r\n:0\r\n:99999\r\n*2\r\n$1\r\nh\r\n:1\r\n",
	"*1\r\n*3\r\n:9\r\n:1\r\n*2\r\n$1\r\nh\r\n:1\r\n",
	"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\n?\r\n:1\r\n",
	"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$1\r\nh\r\n:70000\r\n",
	"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n:1\r\n:1\r\n",
	"*1\r\n*3\r\n:0\r\n:16383\r\n*1\r\n$1\r\nh\r\n",
	"$5\r\nhello\r\n",
	"-ERR what\r\n",
};

START_TEST(invalid_map_is_reported_and_requested_again)
{
	const struct answer *answer;

	snprintf(fake_map, sizeof(fake_map), "%s", nonsense[_i]);
	fixture_open(&fixture, url, NULL);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	fake_map_to(hosts[0], fakes[0].port);
	for (int i = 0; fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status != STORE_OK;
	     i++) {
		ck_assert_int_lt(i, 1000);
		fixture_turn_for(&fixture, 20);
	}
}
END_TEST

/*
 * The first fake hands the slot over to the second. It has the lock, or nothing, and answers as the
 * versions before 7.0.3 do: ASK as soon as one key of a command is missing.
 */
static bool is_lock_there;

static const char *hand_over_answer(struct fake_redis *fake, const redisReply *command)
{
	static char ask[64];
	int n_keys;

	if (fake == &fakes[1] || (!fake_is(command, "EVALSHA") && !fake_is(command, "EVAL")))
		return fake_answer(fake, command);
	n_keys = atoi(command->element[2]->str);
	if (n_keys == 0)
		return is_lock_there ? "-TRYAGAIN some\r\n" : "-ASK none\r\n";
	if (n_keys == 1 && is_lock_there)
		return "*6\r\n:1\r\n:50000\r\n:0\r\n$8\r\nabcdefgh\r\n:5\r\n:0\r\n";
	snprintf(ask, sizeof(ask), "-ASK 7629 127.0.0.1:%d\r\n", fakes[1].port);
	return ask;
}

static void open_handing_over(const char *version, bool has_lock)
{
	is_lock_there = has_lock;
	for (int i = 0; i < N_FAKES; i++) {
		fakes[i].version = version;
		fakes[i].answer = hand_over_answer;
	}
	snprintf(fake_lock_answers[1], sizeof(fake_lock_answers[1]), ":7\r\n");
	fixture_open(&fixture, url, NULL);
}

static const char *const versions_that_ask_early[] = {"6.0.16", "6.2.14", "7.0.0", "7.0.2"};

START_TEST(a_lock_that_has_not_moved_excludes_others_on_old_versions)
{
	open_handing_over(versions_that_ask_early[_i], true);
	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_HELD);
	ck_assert_uint_eq(n_locks[1], 0);
}
END_TEST

START_TEST(old_versions_grant_a_free_lock_while_its_slot_moves)
{
	const struct answer *answer;

	open_handing_over(versions_that_ask_early[_i], false);
	answer = acquire_fenced(&key, 'a');
	ck_assert_msg(answer->op.status == STORE_OK, "%s", answer->text);
	ck_assert_int_eq(answer->op.fence.value, 7);
}
END_TEST

static const char *forget_slot_once(struct fake_redis *fake, const redisReply *command)
{
	const unsigned n_before = n_locks[0];
	const char *answer = fake_answer(fake, command);

	return n_locks[0] == 1 && n_before == 0 ? "-CLUSTERDOWN Hash slot not served\r\n" : answer;
}

START_TEST(briefly_unknown_slot_is_retried)
{
	fakes[0].answer = forget_slot_once;
	fixture_open(&fixture, url, NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	ck_assert_uint_eq(n_locks[0], 2);
}
END_TEST

static const char *const logins_in_redirection[] = {":local", ":ASK"};

START_TEST(redirection_that_contains_the_password_is_followed)
{
	const char *login = logins_in_redirection[_i];
	const struct answer *answer;

	snprintf(fake_lock_answers[0], sizeof(fake_lock_answers[0]), "-ASK 7629 localhost:%d\r\n",
		 fakes[1].port);
	snprintf(url, sizeof(url), "redis-cluster://%s@127.0.0.1:%d", login, fakes[0].port);
	fixture_open(&fixture, url, NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	ck_assert_uint_eq(n_locks[1], 1);

	strcpy(fake_lock_answers[1], "-OOM full\r\n");
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_msg(strstr(answer->text, "host:"), "%s", answer->text);
	ck_assert_msg(!strstr(answer->text, login + 1), "%s", answer->text);
}
END_TEST

static char selected[8];

static const char *note_database(struct fake_redis *fake, const redisReply *command)
{
	if (fake_is(command, "SELECT"))
		snprintf(selected, sizeof(selected), "%s", command->element[1]->str);
	return fake_answer(fake, command);
}

/* Valkey 9 has several in a cluster; others refuse SELECT, which is told. */
START_TEST(a_database_of_a_cluster_is_used_at_its_nodes)
{
	char with_db[80];

	fakes[0].answer = note_database;
	snprintf(with_db, sizeof(with_db), "%s/1", url);
	fixture_open(&fixture, with_db, NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	ck_assert_str_eq(selected, "1");
}
END_TEST

enum { SHORT_MS = 1600 }; /* of which the last quarter is for an answer */

static void with_short_timeouts(struct store_settings *settings)
{
	settings->command_timeout_ms = settings->connect_timeout_ms = SHORT_MS;
}

/* Sent from one to the other and back: where to, and by which word. */
static const char *const circles[] = {"MOVED 7629 127.0.0.1", "ASK 7629 127.0.0.1", "MOVED 7629 "};

START_TEST(a_redirect_loop_is_refused_in_time)
{
	const struct answer *answer;
	int64_t began_ms;

	for (int i = 0; i < N_FAKES; i++) {
		snprintf(fake_lock_answers[i], sizeof(fake_lock_answers[i]), "-%s:%d\r\n",
			 circles[_i], fakes[1 - i].port);
	}
	fixture_open(&fixture, url, with_short_timeouts);
	began_ms = now_ms();
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_int_lt(now_ms() - began_ms, 2 * SHORT_MS);
	ck_assert_ptr_nonnull(strstr(answer->text, _i == 1 ? "ASK" : "MOVED"));
	/* A few at once, and then with pauses. */
	ck_assert_uint_le(n_locks[0] + n_locks[1], 480);
}
END_TEST

START_TEST(a_redirect_to_nowhere_is_refused_until_the_next_map)
{
	const struct answer *answer;

	snprintf(fake_lock_answers[0], sizeof(fake_lock_answers[0]), "-MOVED 7629 127.0.0.1:1\r\n");
	fixture_open(&fixture, url, with_short_timeouts);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_ptr_nonnull(strstr(answer->text, "127.0.0.1:1"));
	fake_lock_answers[0][0] = '\0';
	for (int64_t began_ms = now_ms();
	     fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status != STORE_OK;) {
		ck_assert_int_lt(now_ms() - began_ms, 8000);
		fixture_turn_for(&fixture, 20);
	}
}
END_TEST

START_TEST(former_master_does_not_block_a_new_password)
{
	int64_t began_ms;

	fake_map_to(hosts[3], fakes[1].port);
	fixture_open(&fixture, url_of_fakes("locker:one"), NULL);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	fake_map_to(hosts[3], fakes[0].port);
	fake_redis_go_away(&fakes[1]);
	while (fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status != STORE_OK)
		fixture_turn_for(&fixture, 20);
	/* A new connection first gets the old map, with the former master. */
	fake_map_to(hosts[3], fakes[1].port);
	strcpy(fake_old_map, fake_map);
	fake_map_to(hosts[3], fakes[0].port);
	began_ms = now_ms();
	fixture_log_in(&fixture, url_of_fakes("locker:two"), NULL);
	ck_assert_int_lt(now_ms() - began_ms, 8000);
	ck_assert_uint_eq(fake_old_map[0], '\0');
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	fake_redis_come_back(&fakes[1]);
}
END_TEST

START_TEST(absent_cluster_is_reported_and_found_later)
{
	const struct answer *answer;

	fake_redis_go_away(&fakes[0]);
	fixture_open(&fixture, url, NULL);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "Connection refused"));
	fake_redis_come_back(&fakes[0]);
	while (fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status != STORE_OK)
		fixture_turn_for(&fixture, 20);
}
END_TEST

static const char *say_nothing(struct fake_redis *, const redisReply *)
{
	return fake_silence;
}

START_TEST(a_first_node_that_hangs_costs_one_connect_timeout)
{
	int64_t began_ms = now_ms();

	fake_map_to("$9\r\n127.0.0.1\r\n", fakes[1].port);
	fakes[0].answer = say_nothing;
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d", fakes[0].port,
		 fakes[1].port);
	fixture_open(&fixture, url, with_short_timeouts);
	while (fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status != STORE_OK)
		ck_assert_int_lt(now_ms() - began_ms, 2 * SHORT_MS);
}
END_TEST

static void connect_briefly(struct store_settings *settings)
{
	settings->connect_timeout_ms = 100;
}

START_TEST(a_node_that_comes_back_ends_the_wait_for_another)
{
	fake_map_to("$9\r\n127.0.0.1\r\n", fakes[1].port);
	fakes[0].answer = say_nothing;
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d", fakes[0].port,
		 fakes[1].port);
	fixture_open(&fixture, url, connect_briefly);
	/* As after an hour in which no node has answered. */
	container_of(fixture.store, struct cluster, store)->node_wait_ms = 3600000;
	fixture_await_count(&fixture, &n_maps, 1);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_cluster_lies");
	TCase *lies = tcase_create("lies");

	tcase_add_checked_fixture(lies, setup_fakes, teardown_fakes);
	tcase_set_timeout(lies, 60);
	tcase_add_loop_test(lies, a_node_is_found_however_its_host_is_written, 0,
			    ARRAY_SIZE(hosts));
	tcase_add_test(lies, a_hash_slot_is_assigned_only_once_in_a_map);
	tcase_add_loop_test(lies, invalid_map_is_reported_and_requested_again, 0,
			    ARRAY_SIZE(nonsense));
	tcase_add_loop_test(lies, a_lock_that_has_not_moved_excludes_others_on_old_versions, 0,
			    ARRAY_SIZE(versions_that_ask_early));
	tcase_add_loop_test(lies, old_versions_grant_a_free_lock_while_its_slot_moves, 0,
			    ARRAY_SIZE(versions_that_ask_early));
	tcase_add_loop_test(lies, redirection_that_contains_the_password_is_followed, 0,
			    ARRAY_SIZE(logins_in_redirection));
	tcase_add_test(lies, briefly_unknown_slot_is_retried);
	tcase_add_test(lies, a_database_of_a_cluster_is_used_at_its_nodes);
	tcase_add_loop_test(lies, a_redirect_loop_is_refused_in_time, 0, ARRAY_SIZE(circles));
	tcase_add_test(lies, a_redirect_to_nowhere_is_refused_until_the_next_map);
	tcase_add_test(lies, a_first_node_that_hangs_costs_one_connect_timeout);
	tcase_add_test(lies, a_node_that_comes_back_ends_the_wait_for_another);
	tcase_add_test(lies, former_master_does_not_block_a_new_password);
	tcase_add_test(lies, absent_cluster_is_reported_and_found_later);
	suite_add_tcase(suite, lies);
	return suite_run(suite);
}
