/* SPDX-License-Identifier: MIT */
/* Tests how long the mark of a success lasts (promise 12). */
#include "config.h"

#include "core_world.h"
#include "tests/support/suite.h"

static void succeed_after(int64_t work_ms, int64_t once_ms)
{
	world_acquire_as(&ra, &a,
			 (struct lock_request){.options = {.ttl_ms = 60000, .once_ms = once_ms}});
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(work_ms);
	released = (struct call){.request.is_done = true};
	strcpy(released.request.token, ra.token);
	world_request(&released, REQUEST_RELEASE);
}

static void expect_mark(int64_t ms)
{
	struct store_op *op = world_expect(STORE_COOLDOWN);

	ck_assert_int_eq(store_kind(op->next), STORE_KIND_DONE);
	ck_assert_int_eq(op->ttl_ms, ms + lease_drift_us(ms * MS_US) / MS_US + 1);
	world_answer(op, STORE_OK);
}

START_TEST(the_time_counts_from_the_grant_so_that_the_next_tick_runs)
	{
		succeed_after(6000, 25000);
		expect_mark(19000);
	}
END_TEST

START_TEST(work_that_outlasts_the_time_is_still_marked)
	{
		succeed_after(6000, 1000);
		expect_mark(5000);
	}
END_TEST

START_TEST(an_outage_that_outlasts_the_time_only_delays_the_mark)
	{
		succeed_after(0, 1000);
		world_reply(STORE_COOLDOWN, STORE_REFUSED);
		OUTCOME(released, OUTCOME_UNAVAILABLE);
		world_jump_ms(20000);
		expect_mark(5000);
	}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/once");
	TCase *tc = tcase_create("once");

	tcase_add_checked_fixture(tc, world_begin, world_end);
	tcase_add_test(tc, the_time_counts_from_the_grant_so_that_the_next_tick_runs);
	tcase_add_test(tc, work_that_outlasts_the_time_is_still_marked);
	tcase_add_test(tc, an_outage_that_outlasts_the_time_only_delays_the_mark);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
