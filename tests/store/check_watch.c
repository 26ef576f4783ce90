/* SPDX-License-Identifier: MIT */
/* Messages: which subscribers get them, and that no message is lost unnoticed. */
#include "config.h"

#include <check.h>
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fake_redis.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

/* Two daemons with the same server. */
static struct store_fixture fixture, other;
static struct redis_server server;
static struct store_key key;

struct heard {
	struct store_watch watch;
	unsigned n_ready, n_free, n_want;
};

static struct heard heard, also;

static void hear_ready(struct store_watch *watch)
{
	ck_assert(watch->is_ready);
	container_of(watch, struct heard, watch)->n_ready++;
}

static void hear_message(struct store_watch *watch, enum store_message message)
{
	struct heard *by = container_of(watch, struct heard, watch);

	if (message == STORE_MESSAGE_FREE)
		by->n_free++;
	else
		by->n_want++;
}

static void heard_init(struct heard *by, const struct store_key *of)
{
	*by = (struct heard){
		.watch = {.key = of, .ready = hear_ready, .message = hear_message},
	};
}

static void setup(void)
{
	store_key_init(&key, "k");
	redis_server_start(&server, true, NULL);
	fixture_init(&fixture);
	fixture_open(&fixture, server.unix_url, NULL);
	fixture_init(&other);
	other.env.daemon_id[0] = 'f';
	fixture_open(&other, server.tcp_url, NULL);
	heard_init(&heard, &key);
	heard_init(&also, &key);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	fixture_deinit(&other);
	redis_server_stop(&server);
	store_key_deinit(&key);
}

static void listen_and_await(void)
{
	store_watch(fixture.store, &heard.watch);
	fixture_await_count(&fixture, &heard.n_ready, 1);
}

/* Turns the loop until the server gives this answer. */
static void await_answer(struct store_fixture *by, const char *question, const char *answer)
{
	AWAIT(20000, strcmp(redis_server_ask(&server, question), answer) == 0, fixture_turn(by, 10),
	      "%s: not %s", question, answer);
}

static const struct answer *ask_wanting(struct store_fixture *by, enum store_verb verb)
{
	static struct answer answer;

	answer_init(&answer, verb, &key, 'z');
	answer.op.want = true;
	fixture_submit(by, &answer);
	fixture_await(by, &answer);
	return &answer;
}

START_TEST(a_release_and_a_break_by_others_are_heard)
{
	listen_and_await();
	ck_assert_int_eq(fixture_do(&other, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&other, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	fixture_await_count(&fixture, &heard.n_free, 1);
	ck_assert_int_eq(fixture_do(&other, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&other, STORE_BREAK, &key, 'a')->op.status, STORE_OK);
	fixture_await_count(&fixture, &heard.n_free, 2);
	/* One that released nothing says nothing. */
	ck_assert_int_eq(fixture_do(&other, STORE_RELEASE, &key, 'a')->op.status, STORE_GONE);
	ck_assert_int_eq(fixture_do(&other, STORE_BREAK, &key, 'a')->op.status, STORE_GONE);
	fixture_turn_for(&fixture, 30);
	ck_assert_uint_eq(heard.n_free, 2);
	ck_assert_uint_eq(heard.n_want, 0);
	store_unwatch(fixture.store, &heard.watch);
}
END_TEST

START_TEST(wish_is_heard_by_others_and_counts_them)
{
	listen_and_await();
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(ask_wanting(&other, STORE_ACQUIRE)->op.receivers, 1);
	fixture_await_count(&fixture, &heard.n_want, 1);
	ck_assert_int_eq(ask_wanting(&other, STORE_LOOK)->op.receivers, 1);
	fixture_await_count(&fixture, &heard.n_want, 2);
	/* We do not count ourselves. */
	ck_assert_int_eq(ask_wanting(&fixture, STORE_LOOK)->op.receivers, 0);
	store_unwatch(fixture.store, &heard.watch);
	ck_assert_uint_eq(heard.n_free, 0);
}
END_TEST

START_TEST(contenders_are_the_other_subscribers)
{
	struct heard theirs;

	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.contenders, 0);
	listen_and_await();
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.contenders, 0);
	heard_init(&theirs, &key);
	store_watch(other.store, &theirs.watch);
	fixture_await_count(&other, &theirs.n_ready, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.contenders, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_REPLACE, &key, 'a')->op.contenders, 1);
	store_unwatch(fixture.store, &heard.watch);
	await_answer(&fixture, "PUBSUB NUMSUB {k}:free", "{k}:free 1");
	/* Until it was told so too, it does not know whether it is that one itself. */
	while (fixture_do(&fixture, STORE_EXTEND, &key, 'b')->op.contenders < 0)
		fixture_turn(&fixture, 10);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'b')->op.contenders, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'b')->op.status, STORE_OK);
	store_unwatch(other.store, &theirs.watch);
	await_answer(&other, "PUBSUB NUMSUB {k}:free", "{k}:free 0");
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'b')->op.contenders, 0);
}
END_TEST

START_TEST(only_a_waiter_for_the_same_lock_is_a_contender)
{
	redisContext *monitor = redisConnectUnix(server.path);
	struct heard theirs;
	char url[64];

	freeReplyObject(redisCommand(monitor, "PSUBSCRIBE *"));
	snprintf(url, sizeof(url), "%s/1", server.tcp_url);
	fixture_close(&other);
	fixture_open(&other, url, NULL);
	heard_init(&theirs, &key);
	store_watch(other.store, &theirs.watch);
	fixture_await_count(&other, &theirs.n_ready, 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.contenders, 0);
	ck_assert_int_eq(ask_wanting(&fixture, STORE_LOOK)->op.receivers, 0);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.contenders, 0);
	fixture_turn_for(&other, 30);
	ck_assert_uint_eq(theirs.n_free + theirs.n_want, 0);
	store_unwatch(other.store, &theirs.watch);
	redisFree(monitor);
}
END_TEST

START_TEST(a_release_is_heard_in_another_database_too)
{
	struct store_fixture third;
	struct heard theirs;
	char url[64];

	snprintf(url, sizeof(url), "%s/1", server.tcp_url);
	fixture_close(&other);
	fixture_open(&other, url, NULL);
	fixture_init(&third);
	fixture_open(&third, url, NULL);
	heard_init(&theirs, &key);
	store_watch(other.store, &theirs.watch);
	fixture_await_count(&other, &theirs.n_ready, 1);
	ck_assert_int_eq(fixture_do(&third, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	ck_assert_int_eq(fixture_do(&third, STORE_RELEASE, &key, 'a')->op.contenders, 1);
	fixture_await_count(&other, &theirs.n_free, 1);
	store_unwatch(other.store, &theirs.watch);
	fixture_deinit(&third);
}
END_TEST

START_TEST(uncertain_subscription_does_not_distort_the_count)
{
	struct answer answer;

	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	listen_and_await();
	store_unwatch(fixture.store, &heard.watch);
	answer_init(&answer, STORE_EXTEND, &key, 'a');
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert(answer.op.contenders == -1 || answer.op.contenders == 0);
}
END_TEST

START_TEST(two_watches_share_a_channel)
{
	listen_and_await();
	store_watch(fixture.store, &also.watch);
	fixture_await_count(&fixture, &also.n_ready, 1);
	ck_assert_uint_eq(heard.n_ready, 1);
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free somebody");
	fixture_await_count(&fixture, &also.n_free, 1);
	fixture_await_count(&fixture, &heard.n_free, 1);
	store_unwatch(fixture.store, &heard.watch);
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free somebody");
	fixture_await_count(&fixture, &also.n_free, 2);
	ck_assert_uint_eq(heard.n_free, 1);
	store_unwatch(fixture.store, &also.watch);
	await_answer(&fixture, "PUBSUB NUMSUB {k}:free", "{k}:free 0");
}
END_TEST

static void unwatch_both(struct store_watch *watch, enum store_message message)
{
	hear_message(watch, message);
	store_unwatch(fixture.store, &heard.watch);
	store_unwatch(fixture.store, &also.watch);
}

START_TEST(a_message_may_end_all_watches_of_its_channel)
{
	heard.watch.message = also.watch.message = unwatch_both;
	store_watch(fixture.store, &heard.watch);
	store_watch(fixture.store, &also.watch);
	fixture_await_count(&fixture, &heard.n_ready, 1);
	fixture_await_count(&fixture, &also.n_ready, 1);
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free somebody");
	while (heard.n_free + also.n_free == 0)
		fixture_turn(&fixture, 20);
	fixture_turn_for(&fixture, 30);
	ck_assert_uint_eq(heard.n_free + also.n_free, 1);
}
END_TEST

START_TEST(foreign_messages_are_ignored)
{
	listen_and_await();
	redis_server_ask(&server, "PUBLISH {k}:free %s", "");
	redis_server_ask(&server, "PUBLISH {k}:free %s", "later version");
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free");
	redis_server_ask(&server, "PUBLISH {k}:free %s", "want somebody");
	fixture_await_count(&fixture, &heard.n_want, 1);
	ck_assert_uint_eq(heard.n_free, 0);
	store_unwatch(fixture.store, &heard.watch);
}
END_TEST

START_TEST(watch_that_comes_and_goes_is_ready_only_once)
{
	for (unsigned i = 1; i < 20; i++) {
		store_watch(fixture.store, &heard.watch);
		if (i % 3 == 0)
			fixture_turn(&fixture, 0);
		store_unwatch(fixture.store, &heard.watch);
		if (i % 2 == 0)
			fixture_turn(&fixture, 0);
	}
	heard.n_ready = 0;
	listen_and_await();
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free somebody");
	fixture_await_count(&fixture, &heard.n_free, 1);
	ck_assert_uint_eq(heard.n_ready, 1);
	store_unwatch(fixture.store, &heard.watch);
}
END_TEST

START_TEST(watch_is_ready_again_after_a_lost_connection)
{
	listen_and_await();
	redis_server_ask(&server, "CLIENT KILL TYPE pubsub");
	fixture_await_count(&fixture, &heard.n_ready, 2);
	redis_server_restart(&server);
	fixture_await_count(&fixture, &heard.n_ready, 3);
	redis_server_ask(&server, "PUBLISH {k}:free %s", "free somebody");
	fixture_await_count(&fixture, &heard.n_free, 1);
	store_unwatch(fixture.store, &heard.watch);
}
END_TEST

START_TEST(hung_server_is_noticed_without_any_request)
{
	int64_t start_ms;

	listen_and_await();
	redis_server_pause(&server);
	start_ms = now_ms();
	while (heard.watch.is_ready)
		fixture_turn(&fixture, 20);
	/* It looks every 3 s: at the second look it asks, at the third it gives up. */
	ck_assert_int_lt(now_ms() - start_ms, 12000);
	redis_server_resume(&server);
	fixture_await_count(&fixture, &heard.n_ready, 2);
	store_unwatch(fixture.store, &heard.watch);
}
END_TEST

static const char *drop_subscribers(struct fake_redis *, const redisReply *command)
{
	return fake_is(command, "SUBSCRIBE") ? fake_drop : fake_usual;
}

START_TEST(a_server_that_hangs_up_on_subscribers_is_not_pestered)
{
	struct fake_redis fake;

	fixture_close(&fixture);
	fake_redis_start(&fake, fixture.base);
	fake.answer = drop_subscribers;
	fixture_open(&fixture, fake.url, NULL);
	store_watch(fixture.store, &heard.watch);
	fixture_turn_for(&fixture, 2000);
	/* 20 ms, and twice as long each time; one connection more is for commands. */
	ck_assert_uint_ge(fake.n_accepted, 4);
	ck_assert_uint_le(fake.n_accepted, 14);
	store_unwatch(fixture.store, &heard.watch);
	fixture_close(&fixture);
	fake_redis_stop(&fake);
}
END_TEST

enum { MANY = 5000 };

START_TEST(thousands_of_channels_are_heard)
{
	struct heard *all = calloc(MANY, sizeof(*all));
	struct store_key *keys = calloc(MANY, sizeof(*keys));

	for (int i = 0; i < MANY; i++) {
		char name[32];

		snprintf(name, sizeof(name), "key-%d", i);
		store_key_init(&keys[i], name);
		heard_init(&all[i], &keys[i]);
		store_watch(fixture.store, &all[i].watch);
	}
	for (int i = 0; i < MANY; i++)
		fixture_await_count(&fixture, &all[i].n_ready, 1);
	redis_server_ask(&server, "PUBLISH {key-%d}:free %s", MANY / 2, "free somebody");
	fixture_await_count(&fixture, &all[MANY / 2].n_free, 1);
	redis_server_ask(&server, "CLIENT KILL TYPE pubsub");
	for (int i = 0; i < MANY; i++)
		fixture_await_count(&fixture, &all[i].n_ready, 2);
	for (int i = 0; i < MANY; i++)
		store_unwatch(fixture.store, &all[i].watch);
	await_answer(&fixture, "PUBSUB CHANNELS", "");
	for (int i = 0; i < MANY; i++)
		store_key_deinit(&keys[i]);
	free(all);
	free(keys);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_watch");
	TCase *tcase = tcase_create("watch");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, a_release_and_a_break_by_others_are_heard);
	tcase_add_test(tcase, wish_is_heard_by_others_and_counts_them);
	tcase_add_test(tcase, contenders_are_the_other_subscribers);
	tcase_add_test(tcase, only_a_waiter_for_the_same_lock_is_a_contender);
	tcase_add_test(tcase, a_release_is_heard_in_another_database_too);
	tcase_add_test(tcase, uncertain_subscription_does_not_distort_the_count);
	tcase_add_test(tcase, two_watches_share_a_channel);
	tcase_add_test(tcase, a_message_may_end_all_watches_of_its_channel);
	tcase_add_test(tcase, foreign_messages_are_ignored);
	tcase_add_test(tcase, watch_that_comes_and_goes_is_ready_only_once);
	tcase_add_test(tcase, watch_is_ready_again_after_a_lost_connection);
	tcase_add_test(tcase, hung_server_is_noticed_without_any_request);
	tcase_add_test(tcase, a_server_that_hangs_up_on_subscribers_is_not_pestered);
	tcase_add_test(tcase, thousands_of_channels_are_heard);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
