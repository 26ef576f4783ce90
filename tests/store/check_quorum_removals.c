/* SPDX-License-Identifier: MIT */
/* A quorum removes leftovers from all of its members. */
#include "config.h"

#include "proto/basics.h"
#include "quorum_fixture.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ removals */

START_TEST(slow_member_gets_the_removal_right_after_the_command)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_HELD);
	answer(1, STORE_HELD);
	expect_answer(&asker, STORE_HELD);
	ck_assert(asker.left);
	clean(&cleaner, 'a');
	expect(2, STORE_ACQUIRE, 'a');
	ck_assert_uint_eq(n_open(2), 2);
	answer(2, STORE_OK);
	expect(2, STORE_RELEASE, 'a');
	answer(2, STORE_OK);
	expect_answer(&cleaner, STORE_OK);
	ck_assert(!cleaner.left);
	for (unsigned i = 0; i < 3; i++)
		expect_nothing(i);
	end_quorum();
}
END_TEST

START_TEST(removal_waits_for_a_removal_in_progress)
{
	struct asker asker, cleaner;

	begin_quorum(5);
	take('a');
	ask(&asker, STORE_RELEASE, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert(asker.left);
	clean(&cleaner, 'a');
	ck_assert_uint_eq(n_open(3) + n_open(4), 2);
	answer(3, STORE_OK);
	expect_nothing(3);
	ck_assert_uint_eq(cleaner.n_answers, 0);
	answer(4, STORE_REFUSED);
	expect(4, STORE_RELEASE, 'a');
	answer(4, STORE_OK);
	expect_answer(&cleaner, STORE_OK);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(removing_a_value_that_is_gone_sends_no_command)
{
	struct asker asker, cleaner, again;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_RELEASE, 'a', false);
	for (unsigned i = 0; i < 2; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
	clean(&cleaner, 'a');
	answer(2, STORE_OK);
	expect_answer(&cleaner, STORE_GONE);
	ck_assert(!cleaner.left);
	/* Of what is forgotten nothing is known. */
	clean(&again, 'a');
	for (unsigned i = 0; i < 3; i++) {
		expect(i, STORE_RELEASE, 'a');
		answer(i, STORE_GONE);
	}
	expect_answer(&again, STORE_GONE);
	end_quorum();
}
END_TEST

START_TEST(two_removals_of_one_value_are_both_answered)
{
	struct asker first, second;

	begin_quorum(3);
	clean(&first, 'a');
	clean(&second, 'a');
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_uint_eq(first.n_answers + second.n_answers, 0);
		answer(i, STORE_GONE);
		answer(i, STORE_GONE);
	}
	expect_answer(&first, STORE_GONE);
	expect_answer(&second, STORE_GONE);
	ck_assert(!second.left);
	end_quorum();
}
END_TEST

START_TEST(removal_is_answered_after_all_members_or_at_its_deadline)
{
	struct asker cleaner;

	begin_quorum(3);
	clean(&cleaner, 'a');
	answer(0, STORE_GONE);
	answer(1, STORE_GONE);
	pass_ms(TIMEOUT_MS - 1);
	ck_assert_uint_eq(cleaner.n_answers, 0);
	pass_ms(1);
	expect_answer(&cleaner, STORE_GONE);
	ck_assert(cleaner.left);
	answer(2, STORE_UNKNOWN);
	end_quorum();
}
END_TEST

START_TEST(nothing_is_left_where_nothing_was_set)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_HELD);
	answer(1, STORE_HELD);
	clean(&cleaner, 'a');
	answer(2, STORE_REFUSED); /* never written */
	answer(2, STORE_REFUSED); /* the removal: neither */
	expect_answer(&cleaner, STORE_GONE);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(value_counts_as_left_until_the_member_confirms)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_HELD);
	answer(2, STORE_HELD);
	expect_answer(&asker, STORE_HELD);
	ck_assert(asker.left);
	for (unsigned n = 0; n < 5; n++) {
		clean(&cleaner, 'a');
		expect(0, STORE_RELEASE, 'a');
		expect_nothing(1);
		expect_nothing(2);
		answer(0, STORE_REFUSED);
		expect_answer(&cleaner, STORE_GONE);
		ck_assert(cleaner.left);
	}
	quorum_member_listener(quorum)->event(quorum_member_listener(quorum), &members[0].store,
					      STORE_EVENT_UP);
	ck_assert_uint_eq(n_events, 1);
	clean(&cleaner, 'a');
	answer(0, STORE_OK);
	expect_answer(&cleaner, STORE_OK);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(a_value_that_may_still_arrive_is_remembered)
{
	struct asker asker, cleaner;
	unsigned n = 0;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_UNKNOWN); /* lost with its connection */
	answer(1, STORE_HELD);
	answer(2, STORE_HELD);
	expect_answer(&asker, STORE_HELD);
	members[0].settled = false;
	do {
		clean(&cleaner, 'a');
		expect(0, STORE_RELEASE, 'a');
		answer(0, STORE_GONE);
		ck_assert_uint_eq(cleaner.n_answers, 1);
		pass_ms(1000);
		n++;
	} while (cleaner.left);
	ck_assert_uint_ge(n, 60);
	ck_assert_uint_le(n, 62);
	end_quorum();
}
END_TEST

START_TEST(a_repeated_command_may_come_though_the_first_was_never_sent)
{
	struct asker first, second, cleaner;

	begin_quorum(3);
	ask(&first, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_REFUSED);
	answer(1, STORE_REFUSED);
	expect_answer(&first, STORE_REFUSED);
	ask(&second, STORE_ACQUIRE, 'a', false);
	answer(2, STORE_REFUSED); /* the first: there was no connection in time */
	answer(0, STORE_HELD);
	answer(1, STORE_HELD);
	expect_answer(&second, STORE_HELD);
	ck_assert(second.left);
	clean(&cleaner, 'a');
	answer(2, STORE_OK); /* the second */
	expect(2, STORE_RELEASE, 'a');
	answer(2, STORE_OK);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(a_settled_answer_ends_the_doubt)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_UNKNOWN);
	answer(1, STORE_HELD);
	answer(2, STORE_HELD);
	members[0].settled = false;
	clean(&cleaner, 'a');
	answer(0, STORE_GONE);
	ck_assert(cleaner.left);
	members[0].settled = true;
	clean(&cleaner, 'a');
	answer(0, STORE_GONE);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(release_is_repeated_only_where_the_lock_may_exist)
{
	struct asker asker, cleaner;

	begin_quorum(5);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	answer(3, STORE_REFUSED); /* it is down */
	answer(4, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ask(&asker, STORE_RELEASE, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
	clean(&cleaner, 'a');
	answer(3, STORE_REFUSED);
	answer(4, STORE_REFUSED); /* now this one is down */
	expect_nothing(3);
	expect(4, STORE_RELEASE, 'a');
	answer(4, STORE_REFUSED);
	ck_assert(cleaner.left);
	clean(&cleaner, 'a');
	expect_nothing(3);
	answer(4, STORE_OK);
	ck_assert(!cleaner.left);
	end_quorum();
}
END_TEST

START_TEST(release_at_another_key_does_not_forget_the_lock)
{
	struct asker first, second, cleaner;

	begin_quorum(3);
	take('a');
	ask(&first, STORE_REPLACE, 'a', false);
	for (unsigned i = 0; i < 2; i++)
		answer(i, STORE_OK);
	expect_answer(&first, STORE_OK);
	second = (struct asker){.op = {.verb = STORE_RELEASE, .ttl_ms = TTL_MS}};
	second.op.done = asker_done;
	store_key_init(&second.key, "k2");
	second.op.key = &second.key;
	set_value(second.op.value, 'a');
	store_submit(quorum, &second.op);
	for (unsigned i = 0; i < 2; i++)
		answer(i, STORE_GONE);
	expect_answer(&second, STORE_GONE);
	clean(&cleaner, 'a');
	answer(2, STORE_UNKNOWN); /* the replacement */
	answer(2, STORE_GONE);	  /* the release over there */
	expect(2, STORE_RELEASE, 'a');
	ck_assert_str_eq(TAILQ_FIRST(&members[2].open)->key->key, "k");
	end_quorum();
}
END_TEST

START_TEST(release_of_an_unknown_value_is_repeated_where_necessary)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_RELEASE, 'a', false); /* an earlier process was granted it */
	answer(0, STORE_OK);
	answer(1, STORE_GONE);
	answer(2, STORE_REFUSED);
	ck_assert(asker.left);
	clean(&cleaner, 'a');
	expect_nothing(0);
	expect_nothing(1);
	expect(2, STORE_RELEASE, 'a');
	end_quorum();
}
END_TEST

START_TEST(value_that_no_member_knew_is_forgotten)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_RELEASE, 'a', false);
	answer(0, STORE_HELD);
	answer(1, STORE_GONE);
	answer(2, STORE_REFUSED);
	expect_answer(&asker, STORE_HELD);
	/* Or else only the last of them would be asked. */
	clean(&cleaner, 'a');
	for (unsigned i = 0; i < 3; i++)
		expect(i, STORE_RELEASE, 'a');
	end_quorum();
}
END_TEST

START_TEST(acquire_reports_whether_its_value_may_exist_somewhere)
{
	static const struct {
		const char *answers;
		enum store_status status;
		bool left;
	} cases[] = {
		{"RRR", STORE_REFUSED, true}, {"ORR", STORE_REFUSED, true},
		{"OUR", STORE_REFUSED, true}, {"RUU", STORE_REFUSED, true},
		{"OHR", STORE_HELD, true},    {"OHU", STORE_HELD, true},
		{"HHR", STORE_HELD, true},    {"HHU", STORE_HELD, true},
		{"HHH", STORE_HELD, true},    {"OOR", STORE_OK, false},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct asker asker;

		begin_quorum(3);
		ask(&asker, STORE_ACQUIRE, 'a', false);
		for (unsigned j = 0; j < 3; j++)
			answer(j, status_of(cases[i].answers[j]));
		expect_answer(&asker, cases[i].status);
		ck_assert_msg(asker.left == cases[i].left, "%s", cases[i].answers);
		end_quorum();
	}
}
END_TEST

START_TEST(a_value_that_may_arrive_after_an_answer_is_remembered)
{
	struct asker asker;
	char value[TOKEN_SIZE];

	begin_quorum(3);
	set_value(value, 'a');
	ck_assert(store_is_quorum(quorum));
	ck_assert(!store_may_follow(quorum, &key, value));
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert(store_may_follow(quorum, &key, value));
	answer(2, STORE_UNKNOWN);
	ck_assert(store_may_follow(quorum, &key, value));
	ask(&asker, STORE_CHECK, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, i < 2 ? STORE_OK : STORE_GONE);
	expect(2, STORE_ACQUIRE, 'a'); /* the member gets the lock again */
	ck_assert(store_may_follow(quorum, &key, value));
	answer(2, STORE_OK);
	ck_assert(!store_may_follow(quorum, &key, value));
	end_quorum();
}
END_TEST

START_TEST(release_reports_whether_its_value_may_come_back)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_UNKNOWN);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	/* It may come to 0 yet. */
	members[0].settled = members[1].settled = false;
	ask(&asker, STORE_RELEASE, 'a', false);
	answer(0, STORE_GONE);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert(asker.left && !asker.settled);
	clean(&cleaner, 'a');
	expect(0, STORE_RELEASE, 'a');
	members[0].settled = true;
	answer(0, STORE_OK);
	ck_assert(!cleaner.left);
	take('b');
	ask(&asker, STORE_RELEASE, 'b', false);
	answer(0, STORE_OK);
	answer(2, STORE_OK);
	ck_assert(asker.left);
	end_quorum();
}
END_TEST

START_TEST(break_reports_the_majoritys_value_and_possible_leftovers)
{
	struct asker asker;

	begin_quorum(5);
	for (unsigned i = 0; i < 5; i++)
		members[i].stands = i == 0 ? 'b' : 'a';
	ask(&asker, STORE_BREAK, 'x', false);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	answer(2, STORE_REFUSED);
	ck_assert_uint_eq(asker.n_answers, 0);
	answer(4, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert_int_eq(asker.broken[0], 'a');
	ck_assert(asker.left);
	/* Never the command itself again: another lock may stand there by then. */
	answer(3, STORE_UNKNOWN);
	pass_ms(10000);
	for (unsigned i = 0; i < 5; i++)
		expect_nothing(i);
	end_quorum();
}
END_TEST

START_TEST(an_answer_that_no_member_can_give_decides_nothing)
{
	static const struct {
		enum store_verb verb;
		enum store_status status;
	} cases[] = {
		{STORE_BREAK, STORE_HELD}, {STORE_LOOK, STORE_OK},	{STORE_RAISE, STORE_HELD},
		{STORE_RAISE, STORE_GONE}, {STORE_ACQUIRE, STORE_GONE},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct asker asker;

		begin_quorum(3);
		ask(&asker, cases[i].verb, 'a', false);
		for (unsigned j = 0; j < 3; j++)
			answer(j, cases[i].status);
		pass_ms(TIMEOUT_MS);
		ck_assert_uint_eq(asker.n_answers, 1);
		ck_assert_int_ne(asker.status, STORE_OK);
		end_quorum();
	}
}
END_TEST

START_TEST(answer_is_settled_when_a_majority_is_settled)
{
	struct asker asker;

	begin_quorum(3);
	take('a');
	members[0].settled = false;
	ask(&asker, STORE_RELEASE, 'a', false);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	ck_assert(asker.settled);
	answer(0, STORE_OK);
	take('b');
	ask(&asker, STORE_RELEASE, 'b', false);
	answer(0, STORE_OK);
	answer(2, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert(!asker.settled);
	end_quorum();
}
END_TEST

START_TEST(extension_reports_how_much_a_lost_extension_may_cut_off)
{
	struct asker asker;

	begin_quorum(3);
	take('a');
	ask_ttl(&asker, STORE_EXTEND, 'a', false, 100);
	answer(0, STORE_OK);
	answer(1, STORE_UNKNOWN);
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert_int_eq(asker.cut_ms, 0);
	/* With the one that may yet get the lost one. */
	ask(&asker, STORE_EXTEND, 'a', false);
	members[1].settled = false;
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert_int_eq(asker.cut_ms, 100);
	answer(2, STORE_REFUSED);
	/* Without it. */
	ask(&asker, STORE_EXTEND, 'a', false);
	answer(0, STORE_OK);
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert_int_eq(asker.cut_ms, 0);
	/* When it can't. */
	members[1].settled = true;
	answer(1, STORE_OK);
	ask(&asker, STORE_EXTEND, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert_int_eq(asker.cut_ms, 0);
	answer(2, STORE_OK);
	end_quorum();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("quorum_removals");
	TCase *tcase = tcase_create("all");

	tcase_add_test(tcase, slow_member_gets_the_removal_right_after_the_command);
	tcase_add_test(tcase, removal_waits_for_a_removal_in_progress);
	tcase_add_test(tcase, removing_a_value_that_is_gone_sends_no_command);
	tcase_add_test(tcase, two_removals_of_one_value_are_both_answered);
	tcase_add_test(tcase, removal_is_answered_after_all_members_or_at_its_deadline);
	tcase_add_test(tcase, nothing_is_left_where_nothing_was_set);
	tcase_add_test(tcase, value_counts_as_left_until_the_member_confirms);
	tcase_add_test(tcase, a_value_that_may_still_arrive_is_remembered);
	tcase_add_test(tcase, a_repeated_command_may_come_though_the_first_was_never_sent);
	tcase_add_test(tcase, a_settled_answer_ends_the_doubt);
	tcase_add_test(tcase, release_is_repeated_only_where_the_lock_may_exist);
	tcase_add_test(tcase, release_at_another_key_does_not_forget_the_lock);
	tcase_add_test(tcase, release_of_an_unknown_value_is_repeated_where_necessary);
	tcase_add_test(tcase, value_that_no_member_knew_is_forgotten);
	tcase_add_test(tcase, acquire_reports_whether_its_value_may_exist_somewhere);
	tcase_add_test(tcase, a_value_that_may_arrive_after_an_answer_is_remembered);
	tcase_add_test(tcase, release_reports_whether_its_value_may_come_back);
	tcase_add_test(tcase, break_reports_the_majoritys_value_and_possible_leftovers);
	tcase_add_test(tcase, an_answer_that_no_member_can_give_decides_nothing);
	tcase_add_test(tcase, answer_is_settled_when_a_majority_is_settled);
	tcase_add_test(tcase, extension_reports_how_much_a_lost_extension_may_cut_off);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
