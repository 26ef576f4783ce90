/* SPDX-License-Identifier: MIT */
/* Programs that were built with OLD_HEADER, the header of the last release. Structs may grow. */
#include "config.h"

#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include OLD_HEADER
#include "client_script.h"
#include "tests/support/suite.h"

#define LOCK "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
enum { BEHIND = 0x5a };

/* Bytes behind a struct of the program. The library must not change them. */
#define BEHIND_IT unsigned char behind[64]

static bool untouched(const unsigned char *behind)
{
	for (int i = 0; i < 64; i++)
		if (behind[i] != BEHIND)
			return false;
	return true;
}

static void on_lost(redmutex_t *, const struct redmutex_event *event, void *arg)
{
	ck_assert_uint_ge(event->size, sizeof(*event));
	snprintf(arg, 64, "%s %s %s", event->name, event->lock, event->reason);
}

static void on_done(redmutex_t *, const struct redmutex_result *result, void *arg)
{
	*(int *)arg = result->error == 0 ? 1 : result->error;
}

START_TEST(structs_keep_their_size)
{
	static const char *const steps[] = {
		"< ACQUIRE a wait=* ttl=70 note=n",
		"> $1 OK " LOCK " ttl=60000 fence=7 slot=3",
		"< INFO a",
		"> $1 OK locked=true holder=here waiters=3 pid=7 fence=11 mode=shared "
		"holders=2 slots=4 taken=1 resting=90",
		"< LIST",
		"> $1 ITEM a locked=true holder=here waiters=0 slots=2",
		"> $1 ITEM a slot=1 holder=here",
		"> $1 OK 1",
		"< RELEASE a " LOCK,
		"> $1 OK",
		NULL};
	struct {
		struct redmutex_lock it;
		BEHIND_IT;
	} lock = {.it = REDMUTEX_LOCK_INIT};
	struct {
		struct redmutex_info it;
		BEHIND_IT;
	} info = {.it = REDMUTEX_INFO_INIT};
	struct {
		struct redmutex_acquire_options it;
		BEHIND_IT;
	} options = {.it = REDMUTEX_ACQUIRE_OPTIONS_INIT};
	struct script script;
	redmutex_t *rm;

	memset(lock.behind, BEHIND, sizeof(lock.behind));
	memset(info.behind, BEHIND, sizeof(info.behind));
	memset(options.behind, BEHIND, sizeof(options.behind));
	script_start(&script, steps);
	ck_assert_int_eq(redmutex_connect(&rm, script.path, NULL), 0);
	options.it.deadline_us = redmutex_now_us() + 60000000;
	options.it.ttl_ms = 70;
	options.it.note = "n";
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options.it, &lock.it), 0);
	ck_assert_str_eq(lock.it.lock, LOCK);
	ck_assert_int_eq(lock.it.fence, 7);
	ck_assert(untouched(lock.behind));
	ck_assert_int_eq(redmutex_info(rm, "a", &info.it), 0);
	ck_assert_int_eq(info.it.waiters, 3);
	ck_assert_int_eq(info.it.fence, 11);
	ck_assert(untouched(info.behind));
	ck_assert_int_eq(redmutex_list(rm, NULL, NULL, NULL), 0);
	ck_assert_int_eq(redmutex_release(rm, "a", LOCK), 0);
	redmutex_close(rm);
	script_end(&script);
}
END_TEST

/* The old program asks for descriptor and events before each poll(2), and reconnects by itself. */
START_TEST(event_loop_continues_through_a_reconnection)
{
	static const char *const steps[] = {"< ACQUIRE a wait=forever",
					    "> $1 OK " LOCK " ttl=9000",
					    "< PING",
					    ".",
					    "+",
					    "< PING",
					    "> $1 OK",
					    NULL};
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	int acquired = 0, pinged = 0, again = 0, *const outcomes[] = {&acquired, &pinged, &again};
	char lost[64] = "";
	struct script script;
	redmutex_t *rm;

	script_start(&script, steps);
	ck_assert_int_eq(redmutex_connect(&rm, script.path, NULL), 0);
	redmutex_on_lost(rm, on_lost, lost);
	options.wait_ms = REDMUTEX_FOREVER;
	for (int i = 0; i < 3; i++) {
		if (i == 0)
			redmutex_acquire_async(rm, "a", &options, on_done, outcomes[i], NULL);
		else
			redmutex_ping_async(rm, on_done, outcomes[i], NULL);
		while (*outcomes[i] == 0) {
			struct pollfd poll_fd = {.fd = redmutex_fd(rm),
						 .events = (short)redmutex_events(rm)};

			ck_assert_int_eq(poll(&poll_fd, 1, 5000), 1);
			redmutex_dispatch(rm);
		}
		if (redmutex_fd(rm) == REDMUTEX_ECLOSED)
			ck_assert_int_eq(redmutex_reconnect(rm), 0);
	}
	ck_assert_int_eq(acquired, 1);
	ck_assert_int_eq(pinged, REDMUTEX_ECLOSED);
	ck_assert_int_eq(again, 1);
	ck_assert_str_eq(lost, "a " LOCK " disconnected");
	redmutex_close(rm);
	script_end(&script);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/old");
	TCase *old = tcase_create("old");

	tcase_add_test(old, structs_keep_their_size);
	tcase_add_test(old, event_loop_continues_through_a_reconnection);
	suite_add_tcase(suite, old);

	return suite_run(suite);
}
