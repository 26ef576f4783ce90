/* SPDX-License-Identifier: MIT */
/*
 * The daemon caches the groups of one client, which it recognizes by the address of its session.
 * This program is linked with --wrap for calloc() and free(), so that each session gets the address
 * of the previous one, whatever the allocator would do.
 */
#include "config.h"

#include <event2/event.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/data/sections.h"
#include "process/clock.h"
#include "process/random.h"
#include "serve/session.h"
#include "serve/session_end.h"
#include "server.h"
#include "store/open.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"

static struct session only_session;
static volatile bool is_opening_session; /* the compiler assumes that calloc() ignores it */

void *real_calloc(size_t n, size_t size) __asm__("__real_calloc");
void real_free(void *block) __asm__("__real_free");
__attribute__((used)) void *wrap_calloc(size_t n, size_t size) __asm__("__wrap_calloc");
__attribute__((used)) void wrap_free(void *block) __asm__("__wrap_free");

void *wrap_calloc(size_t n, size_t size)
{
	if (!is_opening_session)
		return real_calloc(n, size);
	is_opening_session = false;
	return memset(&only_session, 0, sizeof(only_session));
}

void wrap_free(void *block)
{
	if (block != &only_session)
		real_free(block);
}

/* Opens and ends a session. Return: whether the daemon took its client for a member of A_GROUP. */
static bool counts_as_member(struct server *server, gid_t gid)
{
	const struct peer peer = {.uid = A_USER, .gid = gid};
	struct session *session;
	bool is_member;
	int fds[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
	is_opening_session = true;
	session = session_open(server, fds[0], &peer, false);
	ck_assert(!is_opening_session);
	is_member = peer_in_group(&session->peer, session->fd, A_GROUP);
	session_kill(session);
	ck_assert(session_reap(session));
	close(fds[1]);
	return is_member;
}

static void fail_to_load(void *, const char *file, int line, const char *text)
{
	ck_abort_msg("%s:%d: %s", file, line, text);
}

static struct server *server_with(const char *conf_text)
{
	const struct server_env env = {
		.clock = boot_clock(),
		.entropy = kernel_entropy(),
		.open_store = store_open,
	};

	return server_new(&env, server_base_new(), conf_load_text(conf_text, fail_to_load));
}

static void server_end(struct server *server)
{
	struct event_base *base = server->base;

	server_free(server);
	event_base_free(base);
}

START_TEST(client_does_not_inherit_the_groups_of_the_previous_one)
{
	struct server *server = server_with("");

	ck_assert(counts_as_member(server, A_GROUP));
	ck_assert(!counts_as_member(server, A_GROUP + 1));
	ck_assert(counts_as_member(server, A_GROUP));
	server_end(server);
}
END_TEST

START_TEST(client_whose_groups_cannot_be_read_has_only_its_primary_group)
{
	const struct peer peer = {.uid = A_USER, .gid = A_GROUP};
	size_t n;

	ck_assert_uint_eq(peer_groups(&peer, -1, &n)[0], A_GROUP);
	ck_assert_uint_eq(n, 1);
	peer_deinit(&peer);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_group_cache");
	TCase *tcase = tcase_create("group_cache");

	tcase_add_test(tcase, client_does_not_inherit_the_groups_of_the_previous_one);
	tcase_add_test(tcase, client_whose_groups_cannot_be_read_has_only_its_primary_group);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
