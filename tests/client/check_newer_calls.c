/* SPDX-License-Identifier: MIT */
/* Modes, slots, waits, nesting and several locks, with a scripted daemon. */
#include "config.h"

#include <check.h>
#include <poll.h>
#include <stdlib.h>

#include "client/lib/redmutex.h"
#include "client_script.h"
#include "tests/support/suite.h"

#define LOCK_A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define LOCK_B "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBA="
#define LOCK_C "CCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCCA="
#define STEPS(...) ((const char *const[]){__VA_ARGS__, NULL})

static struct script script;

static redmutex_t *start(const char *const *steps)
{
	redmutex_t *rm;

	script_start(&script, steps);
	ck_assert_int_eq(redmutex_connect(&rm, script.path, NULL), 0);
	return rm;
}

static void finish(redmutex_t *rm)
{
	redmutex_close(rm);
	script_end(&script);
}

START_TEST(modes_holds_and_slots_go_over_the_wire)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_release_options unused = REDMUTEX_RELEASE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	redmutex_t *rm = start(
		STEPS("< ACQUIRE a mode=shared hold=0", "> $1 OK " LOCK_A " ttl=60000 slot=3",
		      "< RELEASE a " LOCK_A " rest=no", "> $1 OK", "< ACQUIRE a hold=700",
		      "> $1 ERR already_locked it rests", "< RELEASE a x", "> $1 OK",
		      "< BREAK a slot=4", "> $1 OK", "< BREAK a", "> $1 OK", "< INFO a",
		      "> $1 OK locked=true holder=none waiters=0 mode=shared holders=2 slots=4 "
		      "taken=1 resting=90 place=2"));

	options.mode = REDMUTEX_MODE_SHARED;
	options.hold_ms = REDMUTEX_NO_HOLD;
	unused.no_rest = 1;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), 0);
	ck_assert_int_eq(lock.slot, 3);
	ck_assert_int_eq(redmutex_release_with(rm, "a", LOCK_A, &unused), 0);
	options.mode = REDMUTEX_MODE_EXCLUSIVE;
	options.hold_ms = 700;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EALREADY_LOCKED);
	ck_assert_int_eq(redmutex_release_with(rm, "a", "x", NULL), 0);
	ck_assert_int_eq(redmutex_break_slot(rm, "a", 4), 0);
	ck_assert_int_eq(redmutex_break_slot(rm, "a", -1), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_break_slot(rm, "a", 65), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_break(rm, "a"), 0);
	ck_assert_int_eq(redmutex_info(rm, "a", &info), 0);
	ck_assert_int_eq(info.mode, REDMUTEX_MODE_SHARED);
	ck_assert_int_eq(info.holders, 2);
	ck_assert_int_eq(info.slots, 4);
	ck_assert_int_eq(info.taken, 1);
	ck_assert_int_eq(info.resting_ms, 90);
	ck_assert_int_eq(info.place, 2);
	ck_assert_int_eq(info.slot, -1);
	options.mode = 2;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	options.mode = 0;
	options.hold_ms = -2;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	finish(rm);
}
END_TEST

START_TEST(wait_and_newest_requests_are_sent)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm =
		start(STEPS("< WAIT a", "> $1 ERR already_locked by another one",
			    "< WAIT a wait=[1-9]*", "> $1 OK", "< WAIT a wait=forever", "> $1 OK",
			    "< ACQUIRE a wait=forever newest=7", "> $1 ERR superseded"));

	ck_assert_int_eq(redmutex_wait(rm, "a", 0), REDMUTEX_EALREADY_LOCKED);
	ck_assert_int_eq(redmutex_wait(rm, "a", 4000), 0);
	ck_assert_int_eq(redmutex_wait(rm, "a", REDMUTEX_FOREVER), 0);
	ck_assert_int_eq(redmutex_wait(rm, "a", -2), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_wait(rm, "a", INT64_MAX), REDMUTEX_EINVAL);
	options.wait_ms = REDMUTEX_FOREVER;
	options.newest = -1;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	options.newest = 7;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_ESUPERSEDED);
	finish(rm);
}
END_TEST

START_TEST(the_tokens_of_enclosing_locks_go_over_the_wire)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm = start(STEPS(
		"< ACQUIRE a%20b", "> $1 ERR already_locked",
		"< WAIT a%20b wait=forever parent=" LOCK_C "," LOCK_A, "> $1 ERR deadlock",
		"< ACQUIRE a%20b wait=forever parent=" LOCK_C "," LOCK_A, "> $1 ERR cancelled",
		"< ACQUIRE other * nest=yes job=yes id=*", "> $1 OK " LOCK_B " ttl=60000 depth=2"));

	setenv("REDMUTEX_HELD", LOCK_A ":a%20b 12.34:x:user:a%20b " LOCK_B ":a  " LOCK_C ":a%20b x",
	       1);
	ck_assert_int_eq(redmutex_acquire(rm, "a b", &options, &lock), REDMUTEX_EALREADY_LOCKED);
	ck_assert_int_eq(redmutex_wait(rm, "a b", REDMUTEX_FOREVER), REDMUTEX_EDEADLOCK);
	options.wait_ms = REDMUTEX_FOREVER;
	ck_assert_int_eq(redmutex_acquire(rm, "a b", &options, &lock), REDMUTEX_ECANCELLED);
	options.nest = REDMUTEX_NEST_YES;
	options.job = 1;
	ck_assert_int_eq(redmutex_acquire(rm, "other", &options, &lock), 0);
	ck_assert_int_eq(lock.depth, 2);
	options.nest = 3;
	ck_assert_int_eq(redmutex_acquire(rm, "a", &options, &lock), REDMUTEX_EINVAL);
	unsetenv("REDMUTEX_HELD");
	finish(rm);
}
END_TEST

START_TEST(locks_are_acquired_in_name_order_or_not_at_all)
{
	static const char *const names[] = {"b", "a", "c"}, *const twice[] = {"a", "a"};
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock locks[3] = {REDMUTEX_LOCK_INIT, REDMUTEX_LOCK_INIT,
					 REDMUTEX_LOCK_INIT};
	redmutex_t *rm = start(
		STEPS("< ACQUIRE a wait=*", "> $1 OK " LOCK_A " ttl=3600000", "< ACQUIRE b wait=*",
		      "> $1 OK " LOCK_B " ttl=3600000", "< ACQUIRE c wait=*",
		      "> $1 OK x ttl=3600000", "< ACQUIRE a", "> $1 OK " LOCK_A " ttl=3600000",
		      "< ACQUIRE b", "> $1 ERR already_locked by another one",
		      "< RELEASE a " LOCK_A " rest=no unused=yes", "> $1 OK", "< ACQUIRE a",
		      "> $1 OK " LOCK_C " ttl=3600000", "< ACQUIRE b",
		      "> EVENT LOST a " LOCK_C " broken", "> $1 OK " LOCK_B " ttl=3600000",
		      "< RELEASE b " LOCK_B " rest=no unused=yes", "> $1 OK"));

	options.wait_ms = 4000;
	ck_assert_int_eq(redmutex_acquire_all(rm, names, 3, &options, locks), 0);
	ck_assert_str_eq(locks[0].lock, LOCK_B);
	ck_assert_str_eq(locks[1].lock, LOCK_A);
	ck_assert_str_eq(locks[2].lock, "x");
	ck_assert_int_eq(redmutex_acquire_all(rm, twice, 2, NULL, locks), REDMUTEX_EINVAL);
	ck_assert_int_eq(redmutex_acquire_all(rm, names, 2, NULL, locks), REDMUTEX_EALREADY_LOCKED);
	ck_assert_str_eq(redmutex_error_text(rm), "b: by another one");
	/* The first one is lost while the second is waited for. */
	ck_assert_int_eq(redmutex_acquire_all(rm, names, 2, NULL, locks), REDMUTEX_EUNLOCK_FAIL);
	ck_assert_int_eq(redmutex_acquire_all(rm, names, 0, NULL, locks), 0);
	finish(rm);
}
END_TEST

START_TEST(several_locks_share_one_timeout)
{
	static const char *const names[] = {"a", "b"};
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock locks[2] = {REDMUTEX_LOCK_INIT, REDMUTEX_LOCK_INIT};
	redmutex_t *rm =
		start(STEPS("< ACQUIRE a wait=*", "SLEEP", "> $1 OK " LOCK_A " ttl=3600000",
			    "< ACQUIRE b wait=3?????", "> $1 OK " LOCK_B " ttl=3600000", "EOF"));
	int error;

	options.wait_ms = 400050; /* under 400000 after the SLEEP */
	error = redmutex_acquire_all(rm, names, 2, &options, locks);
	finish(rm); /* first, because it names an unexpected request */
	ck_assert_int_eq(error, 0);
}
END_TEST

START_TEST(a_grant_after_the_timeout_is_released_without_a_cooldown)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	struct pollfd poll_fd = {.events = POLLIN};
	redmutex_t *rm;

	script_start(&script, STEPS("< ACQUIRE a", "< CANCEL *", "> $2 OK " LOCK_A " ttl=900",
				    "> $1 ERR syntax none is open",
				    "< RELEASE a " LOCK_A " rest=no", "> $1 OK"));
	options.timeout_ms = 50;
	ck_assert_int_eq(redmutex_connect(&rm, script.path, &options), 0);
	ck_assert_int_eq(redmutex_acquire(rm, "a", NULL, &lock), REDMUTEX_ETIMEDOUT);
	poll_fd.fd = redmutex_fd(rm);
	while (redmutex_dispatch(rm) == 0)
		ck_assert_int_eq(poll(&poll_fd, 1, 5000), 1);
	finish(rm);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/newer_calls");
	TCase *growth = tcase_create("growth");

	tcase_add_test(growth, modes_holds_and_slots_go_over_the_wire);
	tcase_add_test(growth, wait_and_newest_requests_are_sent);
	tcase_add_test(growth, the_tokens_of_enclosing_locks_go_over_the_wire);
	tcase_add_test(growth, locks_are_acquired_in_name_order_or_not_at_all);
	tcase_add_test(growth, several_locks_share_one_timeout);
	tcase_add_test(growth, a_grant_after_the_timeout_is_released_without_a_cooldown);
	suite_add_tcase(suite, growth);

	return suite_run(suite);
}
