/* SPDX-License-Identifier: MIT */
/* Options of requests that override a setting of the mutex, in both directions. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

enum { STEP_S = 10, FOREVER_S = 100 };

#define LEASE "expiration_in_seconds = 35\n"
#define HOLD "hold_seconds = 35\n"

static const struct {
	const char *settings;
	const char *acquire_options;
	const char *next_verb, *next_options; /* sent at once, with the token */
	int free_after_s;		      /* rounded up to a multiple of STEP_S */
} cases[] = {
	{LEASE, "", "INFO", "", 40},
	{LEASE, " ttl=15000", "INFO", "", 20},
	{LEASE, " ttl=55000", "INFO", "", 60},
	{LEASE, "", "EXTEND", " ttl=15000", 20},
	{LEASE, "", "EXTEND", " ttl=55000", 60},
	{LEASE, " ttl=15000", "EXTEND", "", 20},
	{LEASE, " ttl=55000", "EXTEND", "", 60},
	{LEASE, " hold=55000", "INFO", "", 60},

	{LEASE "renew = no", "", "INFO", "", 40},
	{LEASE "renew = no", " renew=yes", "INFO", "", FOREVER_S},
	{LEASE "renew = yes", "", "INFO", "", FOREVER_S},
	{LEASE "renew = yes", " renew=no", "INFO", "", 40},
	{LEASE "renew = yes", " owner=none", "INFO", "", 40},

	{"hold_seconds = 0", "", "RELEASE", "", 0},
	{"hold_seconds = 0", " hold=15000", "RELEASE", "", 20},
	{HOLD, "", "RELEASE", "", 40},
	{HOLD, " hold=0", "RELEASE", "", 0},
	{HOLD, " hold=15000", "RELEASE", "", 20},
	{HOLD, " hold=55000", "RELEASE", "", 60},
	{HOLD, " mode=shared", "RELEASE", "", 0},
	{HOLD, " once=15000", "RELEASE", " done=yes", 20},
	{HOLD, " once=55000", "RELEASE", " done=yes", 60},
	{HOLD, "", "RELEASE", " rest=no", 0},
};

static int seconds_until_free(struct daemon *daemon)
{
	struct client *client = client_connect(daemon);
	int passed_s = 0;

	while (passed_s < FOREVER_S && strcmp(REPLY_TO(client, "EXISTS a"), "OK true") == 0) {
		test_clock_advance_ms(daemon, STEP_S * INT64_C(1000));
		passed_s += STEP_S;
	}
	client_close(client);
	return passed_s;
}

START_TEST(option_overrides_the_setting)
{
	struct daemon *daemon;
	struct client *holder;
	char section[200], *token;

	snprintf(section, sizeof(section), "[mutex a]\n%s\n", cases[_i].settings);
	daemon = daemon_spawn("", section);
	holder = client_connect(daemon);
	test_clock_stop();
	token = acquire(holder, "a%s", cases[_i].acquire_options);
	say(holder, "%s a %s%s", cases[_i].next_verb, token, cases[_i].next_options);
	expect(holder, "OK*");
	ck_assert_int_eq(seconds_until_free(daemon), cases[_i].free_after_s);
	free(token);
	client_close(holder);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_overrides");
	TCase *tcase = tcase_create("overrides");

	test_clock_enable();
	tcase_add_loop_test(tcase, option_overrides_the_setting, 0, ARRAY_SIZE(cases));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
