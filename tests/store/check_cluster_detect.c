/* SPDX-License-Identifier: MIT */
/* A real Redis Cluster behind a redis:// url. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_fixture.h"
#include "store/cluster/cluster.h"
#include "tests/support/suite.h"

static void setup(void)
{
	key_on(&key, 1, "lock");
	fixture_init(&fixture);
}

/* Valid until the next call. */
static const char *url_of(int node, const char *login)
{
	static char text[64];

	snprintf(text, sizeof(text), "redis://%s@127.0.0.1:%d", login, nodes[node].port);
	return text;
}

static void set_user(const char *rule)
{
	char command[128];

	snprintf(command, sizeof(command), "ACL SETUSER locker reset on ~* +@all %s", rule);
	for (int i = 0; i < N_NODES; i++)
		ck_assert_str_eq(redis_server_ask(&nodes[i], command), "OK");
}

/* The url names a master, a replica, and a master that refuses INFO. */
START_TEST(the_first_lock_is_granted_at_any_master)
{
	set_user(_i == 2 ? ">one -info" : ">one");
	fixture_open(&fixture, url_of(_i == 1 ? ON_0 : 0, "locker:one"), NULL);
	for (int i = N_MASTERS - 1; i >= 0; i--) {
		const struct answer *answer;
		struct store_key mine;

		key_on(&mine, i, "first");
		answer = acquire_fenced(&mine, 'a');
		ck_assert_msg(answer->op.status == STORE_OK, "%s", answer->text);
		ck_assert(answer->op.settled);
		ck_assert_int_eq(redis_server_ask(&nodes[i], "GET %s", mine.key)[0], 'a');
		EXPECT_OK(STORE_RELEASE, &mine, 'a');
		store_key_deinit(&mine);
	}
	ck_assert(fixture.store->has_hash_slots);
	ck_assert_uint_eq(fixture.store->stats.replies, 2 * N_MASTERS);
	ck_assert_uint_eq(store_stats_open_connections(&fixture.store->stats), N_MASTERS);
}
END_TEST

START_TEST(both_spellings_share_their_locks)
{
	fixture_open(&fixture, url, NULL);
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	fixture_close(&fixture);
	fixture_open(&fixture, nodes[0].tcp_url, NULL);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, &key, 'b'), STORE_HELD);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
}
END_TEST

static unsigned n_ready;

static void note_ready(struct store_watch *)
{
	n_ready++;
}

START_TEST(an_early_subscription_moves_to_the_master_of_its_key)
{
	struct store_watch watch = {.key = &key, .ready = note_ready};

	fixture_open(&fixture, nodes[0].tcp_url, NULL);
	store_watch(fixture.store, &watch);
	while (!strstr(redis_server_ask(&nodes[1], "PUBSUB CHANNELS"), key.stem) || !watch.is_ready)
		fixture_turn(&fixture, 20);
	ck_assert_uint_gt(n_ready, 0);
	store_unwatch(fixture.store, &watch);
}
END_TEST

/* The first password is right, so that the cluster is found with it, or it is wrong. */
START_TEST(new_password_is_applied)
{
	set_user(_i ? ">one" : ">other");
	fixture_open(&fixture, url_of(0, "locker:one"), NULL);
	ck_assert_int_eq(ASK(STORE_CHECK, &key, 'a'), _i ? STORE_GONE : STORE_REFUSED);
	set_user(">two");
	fixture_log_in(&fixture, url_of(0, "locker:two"), NULL);
	for (int i = 0; i < N_MASTERS; i++)
		redis_server_ask(&nodes[i], "CLIENT KILL USER locker");
	while (ASK(STORE_CHECK, &key, 'a') != STORE_GONE)
		fixture_turn(&fixture, 20);
}
END_TEST

START_TEST(without_the_map_other_masters_name_the_missing_acl_rule)
{
	const struct answer *answer;
	struct store_key near;

	set_user(">one -cluster");
	fixture_open(&fixture, url_of(0, "locker:one"), NULL);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(strstr(answer->text, "+cluster|slots"), "%s", answer->text);
	key_on(&near, 0, "near");
	ck_assert_int_eq(ASK(STORE_CHECK, &near, 'a'), STORE_GONE);
	store_key_deinit(&near);
}
END_TEST

/* ------------------------------------------------------------------ one master */

static struct redis_server only, added;

static void start_only_master(const char *const *args)
{
	static char command[N_HASH_SLOTS * 6 + 32];
	char *end = command + sprintf(command, "CLUSTER ADDSLOTS");

	redis_server_start(&only, true, args);
	for (int slot = 0; slot < N_HASH_SLOTS; slot++)
		end += sprintf(end, " %d", slot);
	ck_assert_str_eq(redis_server_ask(&only, command), "OK");
	await_word(&only, "CLUSTER INFO", "cluster_state:ok", true);
	store_key_init(&key, "held");
	fixture_init(&fixture);
	fixture_open(&fixture, only.tcp_url, NULL);
}

/* As behind a port mapping: nothing listens at the address that the node announces. */
START_TEST(the_only_master_is_used_at_the_address_of_the_url)
{
	start_only_master((const char *[]){"--cluster-enabled", "yes", "--cluster-announce-ip",
					   "127.0.0.2", NULL});
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	close_cluster();
	redis_server_stop(&only);
}
END_TEST

START_TEST(a_master_that_is_added_later_is_used)
{
	const char *const args[] = {"--cluster-enabled", "yes", NULL};
	struct store_key moved;
	char id[41];

	start_only_master(args);
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	redis_server_start(&added, true, args);
	redis_server_ask(&added, "CLUSTER SET-CONFIG-EPOCH 1");
	redis_server_ask(&added, "CLUSTER MEET 127.0.0.1 %d", only.port);
	snprintf(id, sizeof(id), "%s", redis_server_ask(&added, "CLUSTER MYID"));
	await_word(&only, "CLUSTER NODES", id, true);
	await_word(&added, "CLUSTER INFO", "cluster_state:ok", true);
	store_key_init(&moved, "moved");
	for (int i = 0; i < 2; i++)
		ck_assert_str_eq(redis_server_ask(i ? &only : &added, "CLUSTER SETSLOT %u NODE %s",
						  hash_slot_of_key(moved.key), id),
				 "OK");

	EXPECT_OK(STORE_ACQUIRE, &moved, 'a');
	ck_assert_str_eq(redis_server_ask(&added, "EXISTS moved"), "1");
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	store_key_deinit(&moved);
	close_cluster();
	redis_server_stop(&only);
	redis_server_stop(&added);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_cluster_detect");
	TCase *several = tcase_create("several"), *one = tcase_create("one");
	int status;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_add_unchecked_fixture(several, start_cluster, NULL);
	tcase_add_checked_fixture(several, setup, close_cluster);
	tcase_set_timeout(several, 120);
	tcase_add_loop_test(several, the_first_lock_is_granted_at_any_master, 0, 3);
	tcase_add_test(several, both_spellings_share_their_locks);
	tcase_add_test(several, an_early_subscription_moves_to_the_master_of_its_key);
	tcase_add_loop_test(several, new_password_is_applied, 0, 2);
	tcase_add_test(several, without_the_map_other_masters_name_the_missing_acl_rule);
	suite_add_tcase(suite, several);
	tcase_set_timeout(one, 120);
	tcase_add_test(one, the_only_master_is_used_at_the_address_of_the_url);
	tcase_add_test(one, a_master_that_is_added_later_is_used);
	suite_add_tcase(suite, one);
	status = suite_run(suite);
	stop_cluster();
	return status;
}
