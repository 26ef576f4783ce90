/* SPDX-License-Identifier: MIT */
/* The exceptions from first come, first served (promise 2): priority, turns and kept places. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "core/slot/placeholder.h"
#include "core/state/view.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

enum { KEEP_MS = 600000, JOBS = 500 };

static int64_t fence;
static unsigned taken; /* bit i: the store has slot i + 1 */

/* Lets the store carry out all open commands, as a server without other daemons would. */
static void serve(void)
{
	while (world_n_open()) {
		struct store_op *op = world_expect(world_first()->verb);

		if (op->verb == STORE_ACQUIRE && op->slots.n) {
			op->acquire.slot_no = (unsigned)__builtin_ctz(~taken) + 1;
			taken |= 1u << (op->acquire.slot_no - 1);
		} else if (op->verb == STORE_RELEASE && world_settings.n_slots > 1) {
			taken &= ~(1u << (op->key - world_mutex()->key_set->keys));
		}
		op->fence.value = ++fence;
		world_answer(op, STORE_OK);
	}
}

static void pass_s(int seconds)
{
	while (seconds--) {
		world_pass_ms(1000);
		serve();
	}
}

static void begin(enum turns turns)
{
	world_settings = (struct mutex_settings){.ttl_ms = 3600000,
						 .fence = true,
						 .handoff_limit = 100,
						 .command_timeout_ms = 1000,
						 .max_waiters = 10000,
						 .turns = turns};
	world_store.in_process = true; /* so there are no pauses for programs that poll */
	fence = taken = 0;
}

static void ask_as(struct call *call, struct client *client, uid_t uid, struct lock_request request)
{
	request.credentials.uid = uid;
	request.wait_us = request.wait_us ? request.wait_us : CLOCK_NEVER;
	world_acquire_as(call, client, request);
	serve();
}

/* Request and client i acquire as this user. Their locks' names in line_is() are '0' + i. */
#define ASK(i, uid, ...) ask_as(call_of(i), client_of(i), uid, (struct lock_request){__VA_ARGS__})
#define ASK_PLAIN(i, uid) ASK(i, uid, .options.shared = false)
#define ASK_KEEP(i, uid, number) ASK(i, uid, .options = {.keep_ms = KEEP_MS, .ticket = (number)})

static void release_lock(const struct call *call)
{
	world_release(&release, call->token);
	serve();
}

static void leave(int i)
{
	ck_assert(request_cancel(&call_of(i)->request));
	table_deliver(table);
	serve();
}

static bool holds(int i)
{
	return call_of(i)->done && view_find_lock(world_mutex(), call_of(i)->token);
}

/* Asserts the line of waiters, in which - is a placeholder. */
static void line_is(const char *expected)
{
	const struct lock_request *waiter;
	char got[16] = "";

	for (unsigned i = 0; (waiter = order_at_number(world_mutex(), i + 1)); i++) {
		got[i] = '-';
		for (int j = 0; j < UPGRADE_REQUESTS; j++)
			got[i] = waiter == &call_of(j)->request ? (char)('0' + j) : got[i];
		ck_assert_uint_eq(order_number(waiter), i + 1);
	}
	ck_assert_str_eq(got, expected);
}

/* The first of these requests holds the mutex. Asserts that the others get it in this order. */
static void served_are(const char *order)
{
	for (; *order; order++) {
		ck_assert_msg(holds(*order - '0'), "%c does not hold it", *order);
		line_is(order + 1);
		release_lock(call_of(*order - '0'));
	}
}

START_TEST(places_close_up_behind_a_waiter_that_leaves)
{
	begin(TURNS_NONE);
	upgrade_begin();
	for (int i = 0; i < 5; i++)
		ASK_PLAIN(i, 1);
	line_is("1234");
	leave(2);
	line_is("134");
	leave(4);
	ASK_PLAIN(5, 1);
	served_are("0135");
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ priority */

START_TEST(the_highest_priority_is_first_and_equal_ones_keep_their_order)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK(2, 1, .options.priority = 5);
	ASK(3, 1, .options.priority = 9);
	ASK(4, 1, .options.priority = 5);
	if (_i)
		upgrade();
	ASK(5, 1, .options.priority = 7);
	served_are("035241");
	upgrade_end();
}
END_TEST

START_TEST(priority_changes_no_place_of_another_user)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 2);
	world_pass_ms(1);
	ASK_PLAIN(2, 1);
	ASK_PLAIN(3, 2);
	ASK_PLAIN(4, 1);
	ASK_PLAIN(5, 3);
	ASK(6, 1, .options.priority = 1);
	served_are("0163254");
	upgrade_end();
}
END_TEST

START_TEST(a_waiter_that_may_overtake_passes_all_of_a_lower_rank)
{
	int64_t first_us;

	begin(_i & 1 ? TURNS_USERS : TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK(1, 2, .options.priority = 100);
	first_us = world_now_us;
	world_pass_ms(1);
	ASK(2, 3, .options.priority = 1, .may_overtake = true);
	if (_i & 2)
		upgrade();
	ASK(3, 4, .options.priority = 1, .may_overtake = true);
	ASK(4, 3, .options.priority = 2, .may_overtake = true);
	ASK(5, 5, .may_overtake = true);
	ck_assert_int_eq(view_waiting_since_us(world_mutex()), first_us);
	served_are("042315");
	upgrade_end();
}
END_TEST

START_TEST(a_newer_waiter_does_not_inherit_a_rank)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK(2, 2, .options = {.priority = 1, .newest = 1}, .may_overtake = true);
	ASK(3, 3, .options.newest = 2);
	expect_done(2, OUTCOME_SUPERSEDED);
	line_is("13");
	ASK(4, 1, .options = {.priority = 1, .newest = 3});
	served_are("041");
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ turns */

START_TEST(users_take_turns)
{
	begin(TURNS_USERS);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK_PLAIN(2, 1);
	ASK(3, 1, .options.priority = 1);
	ASK_PLAIN(4, 2);
	ASK_PLAIN(5, 2);
	if (_i)
		upgrade();
	ASK_PLAIN(6, 3);
	served_are("0463512");
	upgrade_end();
}
END_TEST

START_TEST(a_turn_is_remembered_while_others_wait)
{
	begin(TURNS_USERS);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 2);
	ASK_PLAIN(2, 1);
	ASK_PLAIN(3, 1);
	release_lock(call_of(0));
	release_lock(call_of(1));
	if (_i)
		upgrade();
	/* User 2 has been served, and user 3 has not. */
	ASK_PLAIN(4, 2);
	ASK_PLAIN(5, 3);
	served_are("2543");
	upgrade_end();
}
END_TEST

START_TEST(a_fifth_user_waits_for_one_turn_behind_four_long_queues)
{
	static struct call jobs[4][JOBS];
	unsigned next[4] = {0};

	begin(TURNS_USERS);
	world_settings.n_slots = 4;
	world_begin();
	for (int i = 0; i < 4 * JOBS; i++)
		ask_as(&jobs[i / JOBS][i % JOBS], &a, (uid_t)(1 + i / JOBS),
		       (struct lock_request){0});
	/* The first user got all four slots. Each that ends goes to another user. */
	for (; next[0] < 4; next[0]++) {
		release_lock(&jobs[0][next[0]]);
		OUTCOME(jobs[(next[0] + 1) % 4][next[0] == 3 ? 4 : 0], OUTCOME_OK);
	}
	/* The user with short jobs gets its slot back, since the others hold one each. */
	for (; next[1] < 10; next[1]++) {
		release_lock(&jobs[1][next[1]]);
		OUTCOME(jobs[1][next[1] + 1], OUTCOME_OK);
	}
	ask_as(&acquire_b, &b, 5, (struct lock_request){0});
	ck_assert_uint_eq(order_number(&acquire_b.request), 1);
	release_lock(&jobs[_i][next[_i]]);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(all_waiting_sharers_join_a_shared_turn)
{
	begin(TURNS_USERS);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK(2, 1, .options.shared = true);
	ASK(3, 2, .options.shared = true);
	ASK_PLAIN(4, 3);
	ASK(5, 4, .options.shared = true);
	release_lock(call_of(0));
	ck_assert(holds(2) && holds(3) && holds(5));
	/* A sharer that comes later waits behind the writers. */
	ASK(6, 2, .options.shared = true);
	release_lock(call_of(2));
	release_lock(call_of(3));
	release_lock(call_of(5));
	ck_assert(holds(4) && !call_of(6)->done);
	upgrade_end();
}
END_TEST

START_TEST(sharer_joining_a_turn_does_not_delay_its_users_writer)
{
	begin(TURNS_USERS);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK(2, 2, .options.shared = true);
	ASK(3, 1, .options.shared = true);
	release_lock(call_of(0));
	ck_assert(holds(2) && holds(3));
	ASK(4, 2, .options.shared = true);
	ck_assert(!call_of(4)->done);
	release_lock(call_of(2));
	release_lock(call_of(3));
	served_are("14");
	upgrade_end();
}
END_TEST

START_TEST(with_turns_the_newest_replaces_only_its_own_user)
{
	begin(TURNS_USERS);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK(1, 2, .options.newest = 5);
	ASK(2, 3, .options.newest = 1);
	ASK(3, 2, .options.newest = 6);
	expect_done(1, OUTCOME_SUPERSEDED);
	served_are("032");
	upgrade_end();
}
END_TEST

START_TEST(a_reload_begins_and_ends_the_turns)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_PLAIN(1, 1);
	ASK_PLAIN(2, 1);
	ASK_PLAIN(3, 2);
	world_settings.turns = TURNS_USERS;
	world_reload("key");
	line_is("312");
	world_settings.turns = TURNS_NONE;
	world_reload("key");
	served_are("0123");
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ kept places */

/* 0 holds the mutex; a placeholder of user 1 with ticket 7 waits, and after it 2 and 3. */
static void begin_with_a_kept_place(void)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK_KEEP(1, 1, 7);
	ASK_PLAIN(2, 1);
	ASK_PLAIN(3, 1);
	leave(1);
	line_is("-23");
}

START_TEST(the_same_user_with_the_same_ticket_gets_the_old_place)
{
	int64_t queued_us;

	begin_with_a_kept_place();
	queued_us = world_now_us;
	pass_s(KEEP_MS / 1000 - 1);
	if (_i)
		upgrade();
	ASK_KEEP(4, 2, 7);
	ASK_KEEP(5, 1, 8);
	ASK_KEEP(1, 1, 7);
	ck_assert_int_eq(call_of(1)->request.queued_us, queued_us);
	served_are("012345");
	upgrade_end();
}
END_TEST

START_TEST(place_is_kept_after_a_timeout_or_a_full_queue)
{
	begin(TURNS_NONE);
	world_settings.max_waiters = 2;
	upgrade_begin();
	ASK_PLAIN(0, 1);
	world_acquire_as(call_of(1), client_of(1),
			 (struct lock_request){.options.keep_ms = KEEP_MS});
	ASK_PLAIN(2, 1);
	pass_s(1);
	expect_done(1, OUTCOME_ALREADY_LOCKED);
	ASK_KEEP(3, 1, 0);
	expect_done(3, OUTCOME_LIMIT);
	ASK_KEEP(1, 0, 0);
	served_are("012");
	upgrade_end();
}
END_TEST

START_TEST(a_place_is_given_up_when_its_time_is_over)
{
	begin_with_a_kept_place();
	pass_s(KEEP_MS / 1000);
	ASK_KEEP(1, 1, 7);
	served_are("0231");
	upgrade_end();
}
END_TEST

START_TEST(mutex_is_reserved_for_an_absent_waiters_turn)
{
	begin_with_a_kept_place();
	release_lock(call_of(0));
	pass_s(PLACEHOLDER_RESERVE_MS / 1000 - 1);
	if (_i)
		upgrade();
	ASK(4, 2, .options.priority = 9, .may_overtake = true);
	line_is("423");
	ASK_KEEP(1, 1, 7);
	served_are("1423");
	upgrade_end();
}
END_TEST

START_TEST(after_half_a_minute_an_absent_waiter_moves_behind_the_next)
{
	begin_with_a_kept_place();
	release_lock(call_of(0));
	if (_i)
		upgrade();
	pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	ck_assert(holds(2));
	line_is("-3");
	ASK_KEEP(1, 1, 7);
	served_are("213");
	upgrade_end();
}
END_TEST

/* 0 holds the mutex; the places of tickets 1 to 3 are kept, and 4, 5 and 6 wait after them. */
static void begin_with_three_kept_places(void)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	for (int i = 1; i <= 3; i++) {
		ASK_KEEP(i, 1, i);
		leave(i);
	}
	for (int i = 4; i <= 6; i++)
		ASK_PLAIN(i, 1);
}

START_TEST(abandoned_places_idle_the_mutex_once)
{
	begin_with_three_kept_places();
	release_lock(call_of(0));
	if (_i == 1)
		upgrade();
	pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	ck_assert(holds(4));
	if (_i == 2)
		upgrade();
	line_is("---56");
	release_lock(call_of(4));
	ck_assert(holds(5));
	release_lock(call_of(5));
	ck_assert(holds(6));
	upgrade_end();
}
END_TEST

START_TEST(dormant_places_keep_their_order)
{
	begin_with_three_kept_places();
	release_lock(call_of(0));
	pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	ASK_KEEP(1, 1, 1);
	ASK_KEEP(3, 1, 3);
	if (_i)
		upgrade();
	ASK_KEEP(2, 1, 2);
	served_are("412356");
	upgrade_end();
}
END_TEST

START_TEST(the_next_place_reserves_after_a_waiter_has_returned)
{
	begin_with_three_kept_places();
	release_lock(call_of(0));
	ASK_KEEP(1, 1, 1);
	release_lock(call_of(1));
	pass_s(PLACEHOLDER_RESERVE_MS / 1000 - 1);
	ASK_KEEP(2, 1, 2);
	ck_assert(holds(2));
	upgrade_end();
}
END_TEST

/* A reservation counts as use, so a pause for programs that poll is due after a second. */
START_TEST(a_short_wait_keeps_its_reservation)
{
	begin_with_a_kept_place();
	world_store.in_process = false;
	release_lock(call_of(0));
	pass_s(2);
	ASK(1, 1, .wait_us = MS_US, .options = {.keep_ms = KEEP_MS, .ticket = 7});
	ck_assert(holds(1));
	/* The pause is only put off. */
	release_lock(call_of(1));
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	upgrade_end();
}
END_TEST

START_TEST(a_stop_releases_a_reservation)
{
	begin_with_a_kept_place();
	release_lock(call_of(0));
	ck_assert_ptr_nonnull(view_first_lock(world_mutex())->placeholder);
	table_stop(table);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(table_stopped(table));
	upgrade_end();
}
END_TEST

START_TEST(breaking_a_reservation_ends_its_place)
{
	begin_with_a_kept_place();
	release_lock(call_of(0));
	if (_i)
		upgrade();
	world_request(&breaking, REQUEST_BREAK);
	serve();
	ck_assert(holds(2));
	pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	ck_assert_int_eq(world_charged[CHARGE_PLACE], 0);
	served_are("23");
	upgrade_end();
}
END_TEST

/* The place is queued, or reserving. */
START_TEST(a_place_ends_when_its_returning_waiter_is_superseded)
{
	begin_with_a_kept_place();
	ASK(4, 1, .options.newest = 2);
	if (_i)
		release_lock(call_of(0));
	ASK(1, 1, .options = {.keep_ms = KEEP_MS, .ticket = 7, .newest = 1});
	expect_done(1, OUTCOME_SUPERSEDED);
	pass_s(1);
	ck_assert_int_eq(world_charged[CHARGE_PLACE], 0);
	served_are(_i ? "234" : "0234");
	upgrade_end();
}
END_TEST

static bool allows_user_2(const struct section *, uid_t uid)
{
	return uid == 2;
}

/* The place is queued, reserving or dormant. */
START_TEST(a_place_ends_with_its_users_permission)
{
	struct section *section;

	begin_with_a_kept_place();
	ASK_KEEP(4, 2, 1);
	leave(4);
	if (_i > 0)
		release_lock(call_of(0));
	if (_i > 1)
		pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	section = world_section("m", "key", &world_settings);
	section->allows = allows_user_2;
	table_configure(table, &section, 1);
	pass_s(1);
	ck_assert_int_eq(world_charged[CHARGE_PLACE], 1);
	line_is(_i ? "3-" : "23-");
	upgrade_end();
}
END_TEST

START_TEST(a_place_outlasts_its_turn_while_nobody_waits)
{
	begin_with_a_kept_place();
	leave(2);
	leave(3);
	release_lock(call_of(0));
	pass_s(PLACEHOLDER_RESERVE_MS / 1000);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	line_is("-");
	if (_i == 1)
		pass_s(KEEP_MS / 1000);
	ASK_PLAIN(2, 1);
	ASK_PLAIN(3, 1);
	ASK_KEEP(1, 1, 7);
	served_are(_i == 1 ? "231" : "213");
	upgrade_end();
}
END_TEST

START_TEST(kept_place_counts_as_a_lock_and_a_waiter)
{
	begin(TURNS_NONE);
	upgrade_begin();
	ASK_PLAIN(0, 1);
	ASK(1, 1, .options.keep_ms = 5000);
	leave(1);
	ck_assert_int_eq(world_charged[CHARGE_LASTING_LOCK], 1);
	ck_assert_int_eq(world_charged[CHARGE_PLACE], 1);
	release_lock(call_of(0));
	pass_s(5);
	ck_assert_int_eq(world_charged[CHARGE_LASTING_LOCK], 0);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	upgrade_end();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/order");
	TCase *tc = tcase_create("priority");

	/* In most loops, the second round has an upgrade. */
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, places_close_up_behind_a_waiter_that_leaves);
	tcase_add_loop_test(tc, the_highest_priority_is_first_and_equal_ones_keep_their_order, 0,
			    2);
	tcase_add_test(tc, priority_changes_no_place_of_another_user);
	tcase_add_loop_test(tc, a_waiter_that_may_overtake_passes_all_of_a_lower_rank, 0, 4);
	tcase_add_test(tc, a_newer_waiter_does_not_inherit_a_rank);

	tc = tcase_create("turns");
	suite_add_tcase(suite, tc);
	tcase_add_loop_test(tc, users_take_turns, 0, 2);
	tcase_add_loop_test(tc, a_turn_is_remembered_while_others_wait, 0, 2);
	tcase_add_loop_test(tc, a_fifth_user_waits_for_one_turn_behind_four_long_queues, 0, 4);
	tcase_add_test(tc, all_waiting_sharers_join_a_shared_turn);
	tcase_add_test(tc, sharer_joining_a_turn_does_not_delay_its_users_writer);
	tcase_add_test(tc, with_turns_the_newest_replaces_only_its_own_user);
	tcase_add_test(tc, a_reload_begins_and_ends_the_turns);

	tc = tcase_create("kept places");
	suite_add_tcase(suite, tc);
	tcase_add_loop_test(tc, the_same_user_with_the_same_ticket_gets_the_old_place, 0, 2);
	tcase_add_test(tc, place_is_kept_after_a_timeout_or_a_full_queue);
	tcase_add_test(tc, a_place_is_given_up_when_its_time_is_over);
	tcase_add_loop_test(tc, mutex_is_reserved_for_an_absent_waiters_turn, 0, 2);
	tcase_add_loop_test(tc, after_half_a_minute_an_absent_waiter_moves_behind_the_next, 0, 2);
	tcase_add_loop_test(tc, abandoned_places_idle_the_mutex_once, 0, 3);
	tcase_add_loop_test(tc, dormant_places_keep_their_order, 0, 2);
	tcase_add_test(tc, the_next_place_reserves_after_a_waiter_has_returned);
	tcase_add_test(tc, a_short_wait_keeps_its_reservation);
	tcase_add_test(tc, a_stop_releases_a_reservation);
	tcase_add_loop_test(tc, breaking_a_reservation_ends_its_place, 0, 2);
	tcase_add_loop_test(tc, a_place_ends_when_its_returning_waiter_is_superseded, 0, 2);
	tcase_add_loop_test(tc, a_place_ends_with_its_users_permission, 0, 3);
	tcase_add_loop_test(tc, a_place_outlasts_its_turn_while_nobody_waits, 0, 2);
	tcase_add_test(tc, kept_place_counts_as_a_lock_and_a_waiter);
	return suite_run(suite);
}
