/* SPDX-License-Identifier: MIT */
/* Access to mutexes: for users, groups, administrators, and holders of the token. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"

static const char sections[] = "[mutex a]\nkey = a\n";

START_TEST(only_allowed_users_and_groups_may_use_a_mutex)
{
	struct daemon *daemon;
	struct client *user, *member, *other, *root;
	char text[300];

	test_skip_unless_root();
	snprintf(text, sizeof(text),
		 "[mutex users]\nkey = u\nallow_users = %d\n"
		 "[mutex groups]\nkey = g\nallow_groups = %d\n[mutex all]\nkey = all\n",
		 A_USER, A_GROUP);
	daemon = daemon_spawn("socket_mode = 0666", text);
	user = client_connect_as(daemon, A_USER, A_USER, A_USER);
	member = client_connect_as(daemon, ANOTHER_USER, ANOTHER_USER, A_GROUP);
	other = client_connect_as(daemon, ANOTHER_USER, ANOTHER_USER, ANOTHER_USER);
	root = client_connect(daemon);

	say(user, "EXISTS users");
	expect(user, "OK false");
	say(user, "ACQUIRE groups");
	expect(user, "ERR denied *");
	say(member, "ACQUIRE groups");
	expect(member, "OK *");
	say(member, "INFO users");
	expect(member, "ERR denied *");
	say(other, "ACQUIRE users");
	expect(other, "ERR denied *");
	say(other, "RELEASE groups AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	expect(other, "ERR denied *");
	say(other, "LIST");
	expect(other, "ITEM all *");
	expect(other, "OK 1");
	say(other, "BREAK all");
	expect(other, "ERR denied *");
	say(root, "ACQUIRE users");
	expect(root, "OK *");
	say(root, "BREAK groups");
	expect(root, "OK");
	expect(member, "EVENT LOST groups * broken");
	client_close(user);
	client_close(member);
	client_close(other);
	client_close(root);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(reload_refuses_waiters_that_have_lost_their_permission)
{
	struct daemon *daemon;
	struct client *client, *user, *other;
	char text[200];

	test_skip_unless_root();
	daemon = daemon_spawn("socket_mode = 0666", "[mutex a]\nkey = a\n");
	client = client_connect(daemon);
	user = client_connect_as(daemon, A_USER, A_USER, A_USER);
	other = client_connect_as(daemon, ANOTHER_USER, ANOTHER_USER, A_GROUP);
	free(acquire(client, "a"));
	say(user, "@1 ACQUIRE a wait=forever");
	say(user, "@p PING");
	expect(user, "@p OK");
	say(other, "@2 ACQUIRE a wait=forever");
	say(other, "@p PING");
	expect(other, "@p OK");
	snprintf(text, sizeof(text), "[mutex a]\nkey = a\nallow_groups = %d\n", A_GROUP);
	daemon_reload(daemon, "socket_mode = 0666", text, "reloaded");
	expect(user, "@1 ERR denied *");
	client_close(client);
	expect(other, "@2 OK *");
	client_close(user);
	client_close(other);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(a_holder_that_has_lost_its_permission_may_only_release)
{
	struct daemon *daemon;
	struct client *user, *other, *root;
	char *token;

	test_skip_unless_root();
	daemon = daemon_spawn("socket_mode = 0666", "[mutex a]\nkey = a\n");
	user = client_connect_as(daemon, A_USER, A_USER, A_USER);
	other = client_connect_as(daemon, ANOTHER_USER, ANOTHER_USER, ANOTHER_USER);
	root = client_connect(daemon);
	token = acquire(user, "a");
	daemon_reload(daemon, "socket_mode = 0666", "[mutex a]\nkey = a\nallow_users = root\n",
		      "reloaded");
	say(other, "RELEASE a %s", token);
	expect(other, "ERR denied *");
	say(user, "EXTEND a %s", token);
	expect(user, "ERR denied *");
	say(user, "RELEASE a %s\nACQUIRE a", token);
	expect(user, "OK");
	expect(user, "ERR denied *");
	free(acquire(root, "a"));
	free(token);
	client_close(user);
	client_close(other);
	client_close(root);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(the_admin_group_may_break)
{
	struct daemon *daemon;
	struct client *admin, *other;
	char text[100];

	test_skip_unless_root();
	snprintf(text, sizeof(text), "admin_group = %d\nsocket_mode = 0666", A_GROUP);
	daemon = daemon_spawn(text, sections);
	admin = client_connect_as(daemon, A_USER, A_USER, A_GROUP);
	other = client_connect_as(daemon, A_USER, A_USER, A_USER);
	say(other, "BREAK a");
	expect(other, "ERR denied *");
	say(admin, "BREAK a");
	expect(admin, "ERR unlock_fail *");
	client_close(admin);
	client_close(other);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* 44 characters that are not 32 bytes in base64 are no token. */
START_TEST(a_malformed_token_never_reaches_the_store)
{
	static const char *const strings[] = {
		"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAB=",
		"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
		"AAAAAAAAAAAAAAAAAAAAA*AAAAAAAAAAAAAAAAAAAAA=",
	};
	struct daemon *daemon =
		daemon_spawn("", "[defaults]\nurl = unix:///nowhere\n[mutex a]\nkey = a\n");
	struct client *client = client_connect(daemon);

	for (size_t i = 0; i < ARRAY_SIZE(strings); i++) {
		say(client, "RELEASE a %s", strings[i]);
		expect(client, "ERR unlock_fail*");
		say(client, "EXTEND a %s", strings[i]);
		expect(client, "ERR unlock_fail*");
	}
	say(client, "RELEASE a AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	expect(client, "ERR unavailable*");
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_access");
	TCase *tcase = tcase_create("access");

	suite_become_root();
	tcase_add_test(tcase, only_allowed_users_and_groups_may_use_a_mutex);
	tcase_add_test(tcase, reload_refuses_waiters_that_have_lost_their_permission);
	tcase_add_test(tcase, a_holder_that_has_lost_its_permission_may_only_release);
	tcase_add_test(tcase, the_admin_group_may_break);
	tcase_add_test(tcase, a_malformed_token_never_reaches_the_store);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
