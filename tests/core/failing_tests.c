/* SPDX-License-Identifier: MIT */
/* Tests that fail on purpose. check_failures.py expects each failure in the line after FAILS. */
#include "config.h"

#include "core_world.h"
#include "tests/support/suite.h"

START_TEST(wrong_verb)
{
	world_acquire(&acquire_a, &a, 0);
	/* FAILS: the core sent ACQUIRE, expected COOLDOWN */
	world_reply(STORE_COOLDOWN, STORE_OK);
}
END_TEST

START_TEST(wrong_outcome)
{
	world_hold(&acquire_a, &a);
	/* FAILS: the core answered OK, expected DEADLOCK */
	OUTCOME(acquire_a, OUTCOME_DEADLOCK);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("failing");
	TCase *tcase = tcase_create("core");

	tcase_add_checked_fixture(tcase, world_begin, NULL);
	tcase_add_test(tcase, wrong_verb);
	tcase_add_test(tcase, wrong_outcome);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
