/* SPDX-License-Identifier: MIT */
/* Tests that fail on purpose. check_failures.py expects each failure in the line after FAILS. */
#include "config.h"

#include <signal.h>

#include "tests/support/harness.h"
#include "tests/support/suite.h"

static struct daemon *service;
static struct client *client;

static void setup(void)
{
	service = daemon_spawn("", "[mutex a]\n");
	client = client_connect(service);
	printf("directory: %s\n", service->dir);
	fflush(stdout);
}

START_TEST(own_assertion)
{
	/* FAILS: Assertion 'client->fd < 0' failed */
	ck_assert(client->fd < 0);
}
END_TEST

START_TEST(wrong_reply)
{
	say(client, "EXISTS a");
	/* FAILS: got "OK false", expected "OK true" */
	expect(client, "OK true");
}
END_TEST

START_TEST(death)
{
	kill(service->pid, SIGKILL);
	/* FAILS: the connection was closed; the daemon died: Killed */
	expect(client, "OK");
}
END_TEST

START_TEST(death_before_the_stop)
{
	kill(service->pid, SIGKILL);
	/* FAILS: no clean stop; the stopped daemon died: Killed */
	ck_assert_msg(daemon_stop(service) == 0, "no clean stop");
}
END_TEST

START_TEST(invalid_configuration)
{
	daemon_kill(service);
	daemon_write_conf(service, "colour = red", "[mutex a]\n");
	/* FAILS: the daemon does not listen; the daemon exited with status 78 */
	daemon_start(service);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("failing");
	TCase *tcase = tcase_create("daemon");

	tcase_add_checked_fixture(tcase, setup, NULL);
	tcase_add_test(tcase, own_assertion);
	tcase_add_test(tcase, wrong_reply);
	tcase_add_test(tcase, death);
	tcase_add_test(tcase, death_before_the_stop);
	tcase_add_test(tcase, invalid_configuration);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
