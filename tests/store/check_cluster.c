/* SPDX-License-Identifier: MIT */
/* Locks in a real Redis Cluster: each verb, new passwords, and nodes that die. */
#include "config.h"

#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_fixture.h"
#include "proto/basics.h"
#include "store/cluster/cluster.h"
#include "tests/support/suite.h"

static const struct {
	const char *key;
	unsigned slot;
} known_slots[] = {
	/* These are in the cluster specification, or were checked with CLUSTER KEYSLOT. */
	{"123456789", 0x31C3},	 {"foo", 12182},    {"red_mutex_lock", 0}, {"{foo}:free", 12182},
	{"a{foo}b{bar}", 12182}, {"foo{}{bar}", 0}, {"foo{{bar}}zap", 0},  {"", 0},
};

START_TEST(slots_are_those_of_the_server)
{
	struct store_key auxiliaries;

	for (size_t i = 0; i < ARRAY_SIZE(known_slots); i++) {
		unsigned slot = hash_slot_of_key(known_slots[i].key);

		if (known_slots[i].slot)
			ck_assert_uint_eq(slot, known_slots[i].slot);
		ck_assert_int_eq(redis_server_ask_integer(&nodes[0], "CLUSTER KEYSLOT %s",
							  known_slots[i].key),
				 slot);
	}
	for (int i = 0; i < 2; i++) {
		store_key_init(&auxiliaries, i == 0 ? "red_mutex_lock" : "a{b}c");
		for (unsigned j = STORE_FENCE; j <= STORE_WRITER; j++) {
			char *name = store_key_auxiliary(&auxiliaries, (enum store_auxiliary)j);

			ck_assert_uint_eq(hash_slot_of_key(auxiliaries.key),
					  hash_slot_of_key(name));
			free(name);
		}
		store_key_deinit(&auxiliaries);
	}
}
END_TEST

START_TEST(each_verb_uses_the_configured_key_on_each_master)
{
	for (int master = 0; master < N_MASTERS; master++) {
		struct redis_server *node = &nodes[master];
		struct store_key mine;
		const struct answer *answer;
		int64_t fence;

		key_on(&mine, master, "a lock ");
		answer = acquire_fenced(&mine, 'a');
		ck_assert_msg(answer->op.status == STORE_OK, "%s", answer->text);
		ck_assert(answer->op.settled);
		fence = answer->op.fence.value;
		ck_assert_int_eq(redis_server_ask_integer(node, "EXISTS %s", mine.key), 1);
		ck_assert_int_eq(redis_server_ask_integer(node, "EXISTS %s:fence", mine.stem), 1);
		ck_assert_int_eq(redis_server_ask_integer(node, "STRLEN %s", mine.key), TOKEN_LEN);
		answer = acquire_fenced(&mine, 'x');
		ck_assert_int_eq(answer->op.status, STORE_HELD);
		ck_assert_int_gt(answer->op.pttl_ms, 50000);
		ck_assert_int_eq(ASK(STORE_LOOK, &mine, 'x'), STORE_HELD);
		EXPECT_OK(STORE_EXTEND, &mine, 'a');
		EXPECT_OK(STORE_CHECK, &mine, 'a');
		EXPECT_OK(STORE_REPLACE, &mine, 'a');
		EXPECT_OK(STORE_RELEASE, &mine, 'b');
		ck_assert_int_eq(ASK(STORE_LOOK, &mine, 'x'), STORE_GONE);
		answer = acquire_fenced(&mine, 'c');
		ck_assert_int_gt(answer->op.fence.value, fence);
		EXPECT_OK(STORE_BREAK, &mine, 'z');
		EXPECT_OK(STORE_RAISE, &mine, 'z');
		ck_assert_int_eq(redis_server_ask_integer(node, "EXISTS %s", mine.key), 0);
		store_key_deinit(&mine);
	}
}
END_TEST

static void set_user(const char *rules)
{
	char command[128];

	snprintf(command, sizeof(command), "ACL SETUSER locker %s", rules);
	for (int i = 0; i < N_NODES; i++) {
		ck_assert_str_eq(redis_server_ask(&nodes[i], command), "OK");
		/* Redis 6.0 has no rules for channels, and says so. */
		redis_server_ask(&nodes[i], "ACL SETUSER locker &*");
	}
}

static const char *url_with(const char *login)
{
	static char text[128];

	snprintf(text, sizeof(text), "redis-cluster://%s@%s", login, strstr(url, "//") + 2);
	return text;
}

static bool is_asked_for_map(void)
{
	bool any = false;

	for (int i = 0; i < N_MASTERS; i++)
		any |= strstr(redis_server_ask(&nodes[i], "INFO commandstats"),
			      "cmdstat_cluster") != NULL;
	return any;
}

START_TEST(new_password_is_used_for_all_nodes_and_the_map)
{
	struct store_key keys[N_MASTERS];
	int64_t end_ms = now_ms() + AWAIT_MS;

	set_user("on >one ~* +@all");
	fixture_close(&fixture);
	fixture_open(&fixture, url_with("locker:one"), NULL);
	for (int i = 0; i < N_MASTERS; i++) {
		key_on(&keys[i], i, "login");
		EXPECT_OK(STORE_ACQUIRE, &keys[i], 'a');
	}
	set_user("resetpass >two");
	fixture_log_in(&fixture, url_with("locker:two"), NULL);
	for (int i = 0; i < N_MASTERS; i++) {
		redis_server_ask(&nodes[i], "ACL LOG RESET");
		redis_server_ask(&nodes[i], "CONFIG RESETSTAT");
		redis_server_ask(&nodes[i], "CLIENT KILL USER locker");
	}
	for (int i = 0; i < N_MASTERS; i++) {
		/* The first is written before it is known that nobody reads it. */
		AWAIT_BY(end_ms, ASK(STORE_EXTEND, &keys[i], 'a') == STORE_OK, nap_ms(0),
			 "timed out");
		EXPECT_OK(STORE_RELEASE, &keys[i], 'a');
		store_key_deinit(&keys[i]);
	}
	/* After the loss of a node, the store asks the others for the map. */
	AWAIT_BY(end_ms, is_asked_for_map(), fixture_turn_for(&fixture, 20),
		 "nobody asks for the map");
	for (int i = 0; i < N_MASTERS; i++)
		ck_assert_str_eq(redis_server_ask(&nodes[i], "ACL LOG"), "");
}
END_TEST

START_TEST(a_key_set_by_redmutex_excludes_us)
{
	struct redis_server *node = &nodes[master_of(key.key)];

	redis_server_ask(node, "SET %s foreign NX PX 50000", key.key);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, &key, 'a'), STORE_HELD);
	redis_server_ask(node, "DEL %s", key.key);
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
}
END_TEST

enum { MANY = 3000, MANY_KEYS = 60 };

START_TEST(concurrent_commands_are_answered_in_order)
{
	static struct store_key keys[MANY_KEYS];
	static struct answer answers[MANY];

	for (int i = 0; i < MANY_KEYS; i++) {
		char prefix[16];

		snprintf(prefix, sizeof(prefix), "many%d-", i);
		key_on(&keys[i], i % N_MASTERS, prefix);
	}
	for (int i = 0; i < MANY; i++) {
		static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_REPLACE,
							STORE_RELEASE};
		int step = i / MANY_KEYS % 3;

		answer_init(&answers[i], verbs[step], &keys[i % MANY_KEYS], step == 2 ? 'b' : 'a');
		fixture_submit(&fixture, &answers[i]);
	}
	for (int i = 0; i < MANY; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert_msg(answers[i].op.status == STORE_OK, "%d: %d %s", i,
			      answers[i].op.status, answers[i].text);
	}
	for (int i = 0; i < MANY_KEYS; i++)
		store_key_deinit(&keys[i]);
}
END_TEST

START_TEST(missing_database_support_is_reported)
{
	char with_db[80];
	const struct answer *answer;

	snprintf(with_db, sizeof(with_db), "%s/1", url);
	fixture_close(&fixture);
	fixture_open(&fixture, with_db, NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	/* Valkey 9 can have databases in a cluster, but has one by default. */
	ck_assert(strstr(answer->text, "SELECT is not allowed") ||
		  strstr(answer->text, "DB index is out of range"));
}
END_TEST

START_TEST(server_that_is_no_cluster_is_a_permanent_error)
{
	const struct answer *answer;
	struct redis_server server;

	fixture_init(&fixture);
	redis_server_start(&server, true, NULL);
	store_key_init(&key, "k");
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d", server.port);
	fixture_open(&fixture, url, NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "cluster support disabled"));
	close_cluster();
	redis_server_stop(&server);
}
END_TEST

/* ------------------------------------------------------------------ nodes that die */

static void start_mortal_cluster(void)
{
	start_cluster();
	set_node_timeout(2000);
}

START_TEST(dead_master_affects_only_its_slots_until_the_failover)
{
	struct store_key dead, alive;
	struct answer answer;
	unsigned n_told, n_late = 0;

	key_on(&dead, 1, "dead");
	key_on(&alive, 2, "alive");
	EXPECT_OK(STORE_ACQUIRE, &dead, 'a');
	EXPECT_OK(STORE_ACQUIRE, &alive, 'a');
	ck_assert_int_eq(redis_server_ask_integer(&nodes[1], "WAIT 1 5000"), 1);
	n_told = fixture.n_changed;
	/* It hangs with a command, which is lost when it is killed. */
	redis_server_pause(&nodes[1]);
	answer_init(&answer, STORE_EXTEND, &dead, 'a');
	fixture_submit(&fixture, &answer);
	fixture_turn(&fixture, 10);
	redis_server_kill(&nodes[1]);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_UNKNOWN);
	ck_assert_ptr_nonnull(strstr(answer.text, "redis-cluster://"));
	answer = *fixture_do(&fixture, STORE_CHECK, &dead, 'a');
	ck_assert_int_eq(answer.op.status, STORE_REFUSED);
	ck_assert(!answer.op.lasting);
	/* The others have not noticed. */
	for (int i = 0; i < 20; i++) {
		int64_t start_ms = now_ms();

		EXPECT_OK(STORE_EXTEND, &alive, 'a');
		n_late += now_ms() - start_ms >= 500;
		fixture_turn_for(&fixture, 10);
	}
	ck_assert_uint_le(n_late, 3); /* on a busy machine */
	AWAIT(AWAIT_MS, fixture_do(&fixture, STORE_CHECK, &dead, 'a')->op.status == STORE_OK,
	      fixture_turn_for(&fixture, 20), "timed out");
	ck_assert_uint_gt(fixture.n_changed, n_told);
	/* Nobody has made sure of the one that died. */
	ck_assert(!fixture_do(&fixture, STORE_CHECK, &dead, 'a')->op.settled);
	ck_assert(fixture_do(&fixture, STORE_CHECK, &alive, 'a')->op.settled);
	/* It comes back, as another process: what it had is no more. */
	redis_server_restart(&nodes[1]);
	await_word(&nodes[1], "INFO replication", "role:slave", true);
	AWAIT(AWAIT_MS, fixture_do(&fixture, STORE_CHECK, &dead, 'a')->op.settled,
	      fixture_turn_for(&fixture, 20), "timed out");
	EXPECT_OK(STORE_RELEASE, &dead, 'a');
	store_key_deinit(&dead);
	store_key_deinit(&alive);
}
END_TEST

static bool is_master(int node)
{
	return strstr(redis_server_ask(&nodes[node], "INFO replication"), "role:master");
}

/* The others have little time to vote for it: then it is to be asked again. */
static void fail_over_to(int node)
{
	const int64_t end_ms = now_ms() + AWAIT_MS;

	while (!is_master(node)) {
		const int64_t again_ms = now_ms() + 6000;

		redis_server_ask(&nodes[node], "CLUSTER FAILOVER");
		while (!is_master(node) && now_ms() < again_ms)
			poll(NULL, 0, 20);
		ck_assert_int_lt(now_ms(), end_ms);
	}
}

START_TEST(manual_failover_loses_nothing)
{
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	fail_over_to(ON_0);
	EXPECT_OK(STORE_EXTEND, &key, 'a');
	fixture_await_count(&fixture, &fixture.n_changed, 1);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
}
END_TEST

/* Without votes, which nobody gives so soon after the last failover. */
static void take_over(int node)
{
	ck_assert_str_eq(redis_server_ask(&nodes[node], "CLUSTER FAILOVER TAKEOVER"), "OK");
	await_word(&nodes[node], "INFO replication", "role:master", true);
}

START_TEST(returning_master_gets_the_new_password)
{
	const int64_t end_ms = now_ms() + AWAIT_MS;
	struct store_key mine;

	key_on(&mine, 0, "back");
	set_user("on >one ~* +@all");
	fixture_close(&fixture);
	fixture_open(&fixture, url_with("locker:one"), NULL);
	EXPECT_OK(STORE_ACQUIRE, &mine, 'a');
	await_word(&nodes[0], "KEYS *", mine.key, true);
	take_over(0);
	EXPECT_OK(STORE_EXTEND, &mine, 'a');
	set_user("resetpass >two");
	fixture_log_in(&fixture, url_with("locker:two"), NULL);
	redis_server_ask(&nodes[ON_0], "CLIENT KILL USER locker");
	await_word(&nodes[ON_0], "INFO replication", "master_link_status:up", true);
	take_over(ON_0);
	AWAIT_BY(end_ms, ASK(STORE_EXTEND, &mine, 'a') == STORE_OK, nap_ms(0), "timed out");
	EXPECT_OK(STORE_RELEASE, &mine, 'a');
	store_key_deinit(&mine);
}
END_TEST

START_TEST(cluster_that_is_down_is_reported)
{
	const struct answer *answer;
	struct store_key mine;

	key_on(&mine, 2, "mine");
	EXPECT_OK(STORE_ACQUIRE, &mine, 'a');
	/* All but one master. */
	for (int i = 0; i < N_NODES; i++) {
		if (i != 2)
			redis_server_kill(&nodes[i]);
	}
	await_word(&nodes[2], "CLUSTER INFO", "cluster_state:fail", true);
	answer = fixture_do(&fixture, STORE_EXTEND, &mine, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert(!answer->op.lasting);
	ck_assert_ptr_nonnull(strstr(answer->text, "CLUSTERDOWN"));
	ck_assert_ptr_nonnull(strstr(answer->text, url));
	store_key_deinit(&mine);
}
END_TEST

START_TEST(unserved_slot_affects_only_its_own_locks)
{
	struct store_key mine;
	const struct answer *answer;
	unsigned slot;

	/* That of the key by which each connection asks whether scripts may be run. */
	store_key_init(&mine, "redmutexd");
	slot = hash_slot_of_key(mine.key);
	for (int i = 0; i < N_MASTERS; i++)
		redis_server_ask(&nodes[i], "CLUSTER DELSLOTS %u", slot);
	fixture_close(&fixture);
	fixture_open(&fixture, url, NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &mine, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_ptr_nonnull(strstr(answer->text, "CLUSTERDOWN"));
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	redis_server_ask(&nodes[master_of(mine.key)], "CLUSTER ADDSLOTS %u", slot);
	for (int i = 0; i < N_NODES; i++)
		await_word(&nodes[i], "CLUSTER INFO", "cluster_state:ok", true);
	store_key_deinit(&mine);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_cluster");
	TCase *verbs = tcase_create("verbs"), *deaths = tcase_create("deaths"),
	      *alone = tcase_create("alone");
	int status;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_add_unchecked_fixture(verbs, start_cluster, NULL);
	tcase_add_checked_fixture(verbs, open_cluster, close_cluster);
	tcase_set_timeout(verbs, 120);
	tcase_add_test(verbs, slots_are_those_of_the_server);
	tcase_add_test(verbs, each_verb_uses_the_configured_key_on_each_master);
	tcase_add_test(verbs, new_password_is_used_for_all_nodes_and_the_map);
	tcase_add_test(verbs, a_key_set_by_redmutex_excludes_us);
	tcase_add_test(verbs, concurrent_commands_are_answered_in_order);
	tcase_add_test(verbs, missing_database_support_is_reported);
	tcase_add_test(verbs, unserved_slot_affects_only_its_own_locks);
	suite_add_tcase(suite, verbs);
	tcase_add_unchecked_fixture(deaths, start_mortal_cluster, NULL);
	tcase_add_checked_fixture(deaths, open_cluster, close_cluster);
	tcase_set_timeout(deaths, 120);
	/* In this order: each leaves the cluster with other masters, or fewer. */
	tcase_add_test(deaths, manual_failover_loses_nothing);
	tcase_add_test(deaths, returning_master_gets_the_new_password);
	tcase_add_test(deaths, dead_master_affects_only_its_slots_until_the_failover);
	tcase_add_test(deaths, cluster_that_is_down_is_reported);
	suite_add_tcase(suite, deaths);
	tcase_set_timeout(alone, 120);
	tcase_add_test(alone, server_that_is_no_cluster_is_a_permanent_error);
	suite_add_tcase(suite, alone);
	status = suite_run(suite);
	stop_cluster();
	return status;
}
