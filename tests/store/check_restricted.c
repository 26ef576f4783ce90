/* SPDX-License-Identifier: MIT */
/*
 * Real servers that are restricted as hosted services are: by ACL rules, renamed commands and a
 * memory limit. No test contacts such a service. An ACL rule imitates one that forbids TIME in
 * scripts.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

static struct redis_server server;
static struct store_fixture fixture;
static struct store_key key;
static struct answer answer;

static void setup(void)
{
	redis_server_start(&server, true, NULL);
	store_key_init(&key, "lock:a");
	fixture_init(&fixture);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	store_key_deinit(&key);
	redis_server_stop(&server);
}

/* @rule: what the user may do; the format of redis_server_ask() */
static void open_as_user(const char *rule)
{
	char text[256];

	snprintf(text, sizeof(text), "ACL SETUSER locker on >secret %s", rule);
	ck_assert_str_eq(redis_server_ask(&server, text), "OK");
	snprintf(text, sizeof(text), "redis://locker:secret@127.0.0.1:%d", server.port);
	fixture_open(&fixture, text, NULL);
}

static enum store_status ask(enum store_verb verb, char value, bool fence, bool shared)
{
	answer_init(&answer, verb, &key, value);
	answer.op.fence.wanted = fence;
	answer.op.shared = shared;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return answer.op.status;
}

static void expect_refusal(const char *text)
{
	ck_assert_int_eq(answer.op.status, STORE_REFUSED);
	ck_assert_msg(answer.op.lasting && strstr(answer.text, text), "%s", answer.text);
	ck_assert_str_eq(redis_server_ask(&server, "EXISTS lock:a"), "0");
}

static void note_warning(void *arg, enum store_warning kind, const char *text)
{
	ck_assert_msg(strstr(text, "redis://127.0.0.1:") == text && !strstr(text, "secret"), "%s",
		      text);
	*(unsigned *)arg |= 1u << kind;
}

static bool warns(enum store_warning kind)
{
	unsigned kinds = 0;

	store_warnings(fixture.store, note_warning, &kinds);
	return kinds & 1u << kind;
}

START_TEST(a_forbidden_time_command_is_named)
{
	open_as_user("~* +@all -time");
	ask(STORE_ACQUIRE, 'a', true, false);
	expect_refusal("TIME, which fences need");
	ask(STORE_ACQUIRE, 'a', false, true);
	expect_refusal("TIME, which shared locks need");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a', false, false), STORE_OK);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'b', false, false), STORE_HELD);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a', false, false), STORE_OK);
}
END_TEST

START_TEST(keys_that_the_acl_rule_lacks_are_named)
{
	open_as_user("~lock:* +@all");
	ask(STORE_ACQUIRE, 'a', true, false);
	expect_refusal("lock:a and {lock:a}:*");
}
END_TEST

START_TEST(a_wrong_or_missing_password_has_a_hint)
{
	char url[64];

	redis_server_ask(&server, "CONFIG SET requirepass secret");
	snprintf(url, sizeof(url), "redis://%s127.0.0.1:%d", _i ? ":wrong@" : "", server.port);
	fixture_open(&fixture, url, NULL);
	ask(STORE_ACQUIRE, 'a', true, false);
	redis_server_ask(&server, "AUTH secret");
	expect_refusal("; hint: check the password");
}
END_TEST

START_TEST(a_full_server_renews_shared_locks)
{
	fixture_open(&fixture, server.tcp_url, NULL);
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'a', true, true), STORE_OK);
	redis_server_ask(&server, "PEXPIRE lock:a 9000");
	redis_server_ask(&server, "CONFIG SET maxmemory 1");
	ck_assert_int_eq(ask(STORE_ACQUIRE, 'b', true, true), STORE_REFUSED);
	ck_assert_msg(ask(STORE_EXTEND, 'a', false, true) == STORE_OK, "%s", answer.text);
	ck_assert_int_gt(redis_server_ask_integer(&server, "PTTL lock:a"), 9000);
	ck_assert_int_eq(ask(STORE_RELEASE, 'a', false, true), STORE_OK);
}
END_TEST

START_TEST(eviction_is_a_warning)
{
	redis_server_ask(&server, "CONFIG SET maxmemory 1gb");
	redis_server_ask(&server, "CONFIG SET maxmemory-policy %s",
			 _i ? "volatile-lru" : "noeviction");
	fixture_open(&fixture, server.tcp_url, NULL);
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
	ck_assert_int_eq(warns(STORE_WARNING_EVICTION), _i);
	ck_assert(!warns(STORE_WARNING_NO_PUBSUB));
}
END_TEST

START_TEST(missing_pubsub_is_a_warning_until_it_is_allowed)
{
	open_as_user("~* +@all -publish");
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
	ck_assert(warns(STORE_WARNING_NO_PUBSUB));
	ck_assert_ptr_null(store_refusal(fixture.store, &key));

	redis_server_ask(&server, "ACL SETUSER locker +publish");
	redis_server_ask(&server, "ACL SETUSER locker &{lock:*}:*"); /* not in Redis 6.0 */
	fixture.clock.stopped_us = clock_now_us(&fixture.clock) + 11 * SECOND_US;
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
	ck_assert(!warns(STORE_WARNING_NO_PUBSUB));
}
END_TEST

static void ignore_ready(struct store_watch *)
{
}

START_TEST(a_refused_subscription_is_a_warning)
{
	struct store_watch watch = {.key = &key, .ready = ignore_ready};

	open_as_user("~* +@all -subscribe");
	store_watch(fixture.store, &watch);
	while (!warns(STORE_WARNING_NO_PUBSUB))
		fixture_turn(&fixture, 100);
	store_unwatch(fixture.store, &watch);
}
END_TEST

START_TEST(a_member_that_is_down_is_a_warning)
{
	struct redis_server others[2];
	char urls[128];

	for (int i = 0; i < 2; i++)
		redis_server_start(&others[i], true, NULL);
	snprintf(urls, sizeof(urls), "%s %s %s", server.tcp_url, others[0].tcp_url,
		 others[1].tcp_url);
	fixture_open(&fixture, urls, NULL);
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
	ck_assert(!warns(STORE_WARNING_DOWN));
	redis_server_kill(&server);
	while (!warns(STORE_WARNING_DOWN))
		fixture_turn(&fixture, 100);
	redis_server_restart(&server);
	while (warns(STORE_WARNING_DOWN))
		fixture_turn(&fixture, 100);
	for (int i = 0; i < 2; i++)
		redis_server_stop(&others[i]);
}
END_TEST

START_TEST(a_store_is_down_from_a_failure_until_it_connects)
{
	fixture_open(&fixture, server.tcp_url, NULL);
	ck_assert(!store_is_down(fixture.store));
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
	redis_server_kill(&server);
	while (!store_is_down(fixture.store))
		fixture_turn(&fixture, 100);
	redis_server_restart(&server);
	while (store_is_down(fixture.store))
		fixture_turn(&fixture, 100);
	ck_assert_int_eq(ask(STORE_LOOK, 'a', false, false), STORE_GONE);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_restricted");
	TCase *tcase = tcase_create("restricted");

	if (redis_server_installed()) {
		tcase_set_timeout(tcase, 60);
		tcase_add_checked_fixture(tcase, setup, teardown);
		tcase_add_test(tcase, a_forbidden_time_command_is_named);
		tcase_add_test(tcase, keys_that_the_acl_rule_lacks_are_named);
		tcase_add_loop_test(tcase, a_wrong_or_missing_password_has_a_hint, 0, 2);
		tcase_add_test(tcase, a_full_server_renews_shared_locks);
		tcase_add_loop_test(tcase, eviction_is_a_warning, 0, 2);
		tcase_add_test(tcase, missing_pubsub_is_a_warning_until_it_is_allowed);
		tcase_add_test(tcase, a_refused_subscription_is_a_warning);
		tcase_add_test(tcase, a_member_that_is_down_is_a_warning);
		tcase_add_test(tcase, a_store_is_down_from_a_failure_until_it_connects);
	} else {
		suite_skip("restricted servers", "redis-server is not installed");
	}
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
