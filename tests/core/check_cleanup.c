/* SPDX-License-Identifier: MIT */
/* Which commands a cleanup sends, when it ends, and whom it wakes (promise 5). */
#include "config.h"

#include "core/slot/cleanup.h"
#include "core_world.h"
#include "tests/support/suite.h"

#define VALUE "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

static void expect_command_after_ms(int64_t ms)
{
	world_pass_ms(ms - 1);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 1);
}

static void expect_no_more_commands(void)
{
	world_pass_ms(2 * STORE_UNSETTLED_US / MS_US);
	ck_assert_uint_eq(world_n_open(), 0);
}

static const struct {
	unsigned n_slots;
	bool shared, unsettled;
	enum store_verb verb;
	bool release_follows;
} holds[] = {
	{.n_slots = 1, .verb = STORE_COOLDOWN},
	{.n_slots = 2, .verb = STORE_COOLDOWN},
	{.n_slots = 1, .unsettled = true, .verb = STORE_COOLDOWN},
	{.n_slots = 2, .unsettled = true, .verb = STORE_COOLDOWN, .release_follows = true},
	{.n_slots = 1, .shared = true, .verb = STORE_RELEASE},
};

START_TEST(release_follows_a_cooldown_if_another_slot_may_be_taken)
{
	const struct claim claim = {
		.value = VALUE,
		.shared = holds[_i].shared,
		.unsettled = holds[_i].unsettled,
		.hold_until_us = world_now_us + 5 * SECOND_US,
	};

	world_settings.n_slots = holds[_i].n_slots;
	world_reload("key");
	cleanup_start(world_mutex(), &claim, 0, CLOCK_NEVER);
	world_reply(holds[_i].verb, STORE_OK);
	if (holds[_i].release_follows) {
		expect_command_after_ms(1000);
		ck_assert_uint_eq(world_expect(STORE_RELEASE)->slots.n, 2);
		world_reply(STORE_RELEASE, STORE_GONE);
	}
	expect_no_more_commands();
}
END_TEST

static const struct {
	enum store_status status;
	bool leftover, unsettled;
} unconfirmed[] = {
	{.status = STORE_REFUSED},
	{.status = STORE_REFUSED, .unsettled = true},
	{.status = STORE_GONE, .leftover = true},
	{.status = STORE_GONE, .leftover = true, .unsettled = true},
};

START_TEST(expired_value_is_given_up_unless_it_may_return)
{
	const struct claim claim = {.value = VALUE, .unsettled = unconfirmed[_i].unsettled};

	cleanup_start(world_mutex(), &claim, 0, world_now_us);
	world_expect(STORE_RELEASE)->leftover = unconfirmed[_i].leftover;
	world_reply(STORE_RELEASE, unconfirmed[_i].status);
	if (claim.unsettled) {
		world_pass_ms(1000);
		world_reply(STORE_RELEASE, STORE_GONE);
	}
	expect_no_more_commands();
}
END_TEST

START_TEST(unsettled_value_at_a_quorum_is_removed_with_growing_pauses)
{
	const struct claim claim = {.value = VALUE, .unsettled = true};

	world_be_several(false);
	cleanup_start(world_mutex(), &claim, 0, CLOCK_NEVER);
	for (int64_t pause_ms = 50; pause_ms <= 400; pause_ms *= 2) {
		world_expect(STORE_RELEASE)->settled = false;
		world_reply(STORE_RELEASE, STORE_GONE);
		expect_command_after_ms(pause_ms);
	}
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_no_more_commands();
}
END_TEST

static const struct {
	const char *waiter_key;
	bool quiet, wakes;
} removals[] = {
	{.waiter_key = "key", .wakes = true},
	{.waiter_key = "key", .quiet = true},
	{.waiter_key = "other"},
};

START_TEST(removal_wakes_the_waiters_for_its_key_unless_quiet)
{
	const struct claim claim = {.value = VALUE};
	struct store_op *removal;

	cleanup_leftovers(world_mutex(), &claim, CLOCK_NEVER, removals[_i].quiet);
	removal = world_expect(STORE_RELEASE);
	world_reload(removals[_i].waiter_key);
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_answer(TAILQ_NEXT(removal, entry), STORE_HELD);
	world_answer(removal, STORE_OK);
	if (removals[_i].wakes)
		world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

START_TEST(command_sent_after_a_failover_is_not_repeated)
{
	const struct claim claim = {.value = VALUE};

	cleanup_start(world_mutex(), &claim, 0, CLOCK_NEVER);
	ck_assert(cleanup_repeat(world_mutex(), VALUE, world_now_us - 1));
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_no_more_commands();
}
END_TEST

START_TEST(revoked_token_does_not_count_as_a_cleanup)
{
	cleanup_note_revoked(world_mutex(), VALUE, world_now_us + SECOND_US);
	ck_assert(!cleanup_repeat(world_mutex(), VALUE, world_now_us));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/cleanup");
	TCase *tc = tcase_create("cleanup");

	tcase_add_checked_fixture(tc, world_begin, world_end);
	tcase_add_loop_test(tc, release_follows_a_cooldown_if_another_slot_may_be_taken, 0,
			    ARRAY_SIZE(holds));
	tcase_add_loop_test(tc, expired_value_is_given_up_unless_it_may_return, 0,
			    ARRAY_SIZE(unconfirmed));
	tcase_add_test(tc, unsettled_value_at_a_quorum_is_removed_with_growing_pauses);
	tcase_add_loop_test(tc, removal_wakes_the_waiters_for_its_key_unless_quiet, 0,
			    ARRAY_SIZE(removals));
	tcase_add_test(tc, command_sent_after_a_failover_is_not_repeated);
	tcase_add_test(tc, revoked_token_does_not_count_as_a_cleanup);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
