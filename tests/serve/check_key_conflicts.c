/* SPDX-License-Identifier: MIT */
/* No lock is stored at an auxiliary key of another mutex. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

static struct redis_server server;
static struct daemon *daemon_;
static struct client *client1, *client2;

static void setup(void)
{
	char sections[512];

	redis_server_start(&server, false, NULL);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\n[mutex shop:*]\n"
		 "key = {shop}:{name}\nannounce = yes\n"
		 "[mutex counter]\nkey = {plain:x}:fence\n[mutex plain:*]\nkey = {name}\n",
		 server.unix_url);
	daemon_ = daemon_spawn("", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

static void teardown(void)
{
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	redis_server_stop(&server);
}

/* Otherwise that lock would share a key with the announcement of shop:a, and vanish with it. */
START_TEST(name_that_collides_with_an_announcement_key_is_unknown)
{
	static const char *const verbs[] = {"ACQUIRE", "EXISTS", "INFO", "BREAK"};
	char *lock = acquire(client1, "shop:a");

	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		say(client2, "%s shop:a:holder", verbs[i]);
		expect(client2, "ERR unknown_mutex *auxiliary key*");
	}
	say(client2, "RELEASE shop:a:fence %s", lock);
	expect(client2, "ERR unknown_mutex *auxiliary key*");
	say(client2, "ACQUIRE shop:a:holder:1");
	expect(client2, "OK *");
	say(client1, "RELEASE shop:a %s", lock);
	expect(client1, "OK");
	/* The name is refused even while shop:a is free. */
	say(client2, "ACQUIRE shop:a:holder");
	expect(client2, "ERR unknown_mutex *auxiliary key*");
	say(client2, "ACQUIRE shopping");
	expect(client2, "ERR unknown_mutex no such lock *");
	free(lock);
}
END_TEST

START_TEST(name_whose_auxiliary_key_is_a_configured_lock_is_unknown)
{
	say(client1, "ACQUIRE counter");
	expect(client1, "OK *");
	say(client2, "ACQUIRE plain:x");
	expect(client2, "ERR unknown_mutex *auxiliary key*");
	say(client2, "ACQUIRE plain:y");
	expect(client2, "OK *");
}
END_TEST

static Suite *key_conflicts_suite(void)
{
	Suite *suite = suite_create("serve/key_conflicts");
	TCase *tcase = tcase_create("names");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, name_that_collides_with_an_announcement_key_is_unknown);
	tcase_add_test(tcase, name_whose_auxiliary_key_is_a_configured_lock_is_unknown);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	return suite_run(key_conflicts_suite());
}
