/* SPDX-License-Identifier: MIT */
/* Members of a quorum that lost a value which the majority has, or never got it. */
#include "config.h"

#include "proto/basics.h"
#include "quorum_fixture.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ gaps */

START_TEST(a_member_that_came_back_empty_is_filled_again)
{
	struct asker asker;
	struct store_op *op;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_EXTEND, 'a', false);
	answer(0, STORE_GONE);
	answer(1, STORE_OK);
	test_us += 5000;
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	op = expect(0, STORE_ACQUIRE, 'a');
	ck_assert(!op->fence.wanted);
	ck_assert_int_eq(op->ttl_ms, TTL_MS - 5); /* it ends with the others */
	answer(0, STORE_OK);
	end_quorum();
}
END_TEST

START_TEST(a_slow_member_is_filled_unless_the_lock_ends)
{
	struct asker extend, release;

	begin_quorum(3);
	take('a');
	ask(&extend, STORE_EXTEND, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	expect_answer(&extend, STORE_OK);
	answer(2, STORE_GONE);
	expect(2, STORE_ACQUIRE, 'a');
	answer(2, STORE_OK);

	ask(&extend, STORE_EXTEND, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	ask(&release, STORE_RELEASE, 'a', false);
	answer(2, STORE_GONE); /* of the extension */
	expect(2, STORE_RELEASE, 'a');
	ck_assert_uint_eq(n_open(2), 1);
	for (unsigned i = 0; i < 3; i++)
		answer(i, i < 2 ? STORE_OK : STORE_GONE);
	expect_answer(&release, STORE_OK);
	expect_nothing(2);
	end_quorum();
}
END_TEST

START_TEST(a_late_answer_does_not_undo_a_later_extension)
{
	struct asker first, second;

	begin_quorum(3);
	take('a');
	ask_ttl(&first, STORE_EXTEND, 'a', false, 1000);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	ask(&second, STORE_EXTEND, 'a', false);
	/* Behind the second one it would give the key less time than that has. */
	answer(2, STORE_GONE);
	expect(2, STORE_EXTEND, 'a');
	ck_assert_uint_eq(n_open(2), 1);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	answer(2, STORE_GONE);
	ck_assert_int_eq(expect(2, STORE_ACQUIRE, 'a')->ttl_ms, TTL_MS);
	end_quorum();
}
END_TEST

START_TEST(late_extension_does_not_refill_a_lost_lock)
{
	struct asker extend, check, cleaner;

	begin_quorum(3);
	take('a');
	ask(&extend, STORE_EXTEND, 'a', false);
	ask(&check, STORE_CHECK, 'a', false);
	answer(2, STORE_GONE); /* the extension */
	answer(2, STORE_HELD);
	answer(1, STORE_OK); /* the extension; then it was lost there too */
	answer(1, STORE_HELD);
	expect_answer(&check, STORE_HELD);
	clean(&cleaner, 'a');
	answer(0, STORE_OK);
	expect_answer(&extend, STORE_OK);
	expect_nothing(2);
	answer(0, STORE_OK);
	expect(0, STORE_RELEASE, 'a');
	answer(0, STORE_OK);
	expect_nothing(0);
	end_quorum();
}
END_TEST

START_TEST(a_lost_lock_is_removed_after_a_fill_in_progress)
{
	struct asker extend, check, cleaner;

	begin_quorum(3);
	take('a');
	ask(&extend, STORE_EXTEND, 'a', false);
	ask(&check, STORE_CHECK, 'a', false);
	answer(2, STORE_GONE); /* the extension */
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	expect_answer(&extend, STORE_OK);
	answer(2, STORE_HELD); /* the check, which was asked before the fill */
	expect(2, STORE_ACQUIRE, 'a');
	answer(1, STORE_HELD); /* it was lost there too */
	expect_answer(&check, STORE_HELD);
	clean(&cleaner, 'a');
	ck_assert_uint_eq(n_open(2), 2);
	answer(2, STORE_OK);
	expect(2, STORE_RELEASE, 'a');
	answer(2, STORE_OK);
	expect_nothing(2);
	answer(0, STORE_OK);
	expect(0, STORE_RELEASE, 'a');
	end_quorum();
}
END_TEST

START_TEST(member_filled_meanwhile_does_not_count_as_a_gap)
{
	struct asker check, extend;

	begin_quorum(3);
	take('a');
	ask(&check, STORE_CHECK, 'a', false);
	ask(&extend, STORE_EXTEND, 'a', false);
	answer(2, STORE_GONE); /* it came back empty */
	answer(2, STORE_GONE);
	answer(1, STORE_UNKNOWN); /* the check only */
	answer(1, STORE_OK);
	ck_assert_uint_eq(check.n_answers + extend.n_answers, 0);
	/* Members keep their order, but a test need not. */
	{
		struct store_op *op = TAILQ_NEXT(TAILQ_FIRST(&members[0].open), entry);

		TAILQ_REMOVE(&members[0].open, op, entry);
		TAILQ_INSERT_HEAD(&members[0].open, op, entry);
	}
	answer(0, STORE_OK);
	expect_answer(&extend, STORE_OK);
	expect(2, STORE_ACQUIRE, 'a');
	answer(2, STORE_OK);
	answer(0, STORE_GONE);
	expect_answer(&check, STORE_REFUSED);
	end_quorum();
}
END_TEST

START_TEST(a_lock_lost_after_filling_is_removed)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_EXTEND, 'a', false);
	answer(0, STORE_GONE);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	ask(&asker, STORE_RELEASE, 'a', false);
	answer(0, STORE_UNKNOWN); /* the filling: it may come later */
	members[0].settled = false;
	answer(0, STORE_GONE);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	for (unsigned i = 0; i < 3; i++) {
		clean(&cleaner, 'a');
		expect(0, STORE_RELEASE, 'a');
		answer(0, STORE_GONE);
		ck_assert(cleaner.left);
	}
	end_quorum();
}
END_TEST

START_TEST(a_replacement_fills_gaps_and_removes_what_it_replaced)
{
	struct asker asker, cleaner;

	begin_quorum(5);
	take('a');
	ask(&asker, STORE_REPLACE, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_GONE);
	answer(2, STORE_REFUSED);
	answer(3, STORE_OK);
	ck_assert_uint_eq(asker.n_answers, 0);
	answer(4, STORE_OK);
	expect_answer(&asker, STORE_OK);
	ck_assert(asker.left);
	clean(&cleaner, 'a');
	expect_nothing(0);
	expect(1, STORE_ACQUIRE, 'b');
	expect(2, STORE_RELEASE, 'a');
	ck_assert_uint_eq(n_open(2), 1);
	end_quorum();
}
END_TEST

START_TEST(failed_replacement_is_retried_undisturbed)
{
	struct asker asker;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_REPLACE, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_UNKNOWN);
	answer(2, STORE_REFUSED);
	expect_answer(&asker, STORE_UNKNOWN);
	pass_ms(5000);
	for (unsigned i = 0; i < 3; i++)
		expect_nothing(i);
	ask(&asker, STORE_REPLACE, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
	end_quorum();
}
END_TEST

START_TEST(a_replacement_of_a_lost_lock_leaves_nothing)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_REPLACE, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_HELD);
	answer(2, STORE_GONE);
	expect_answer(&asker, STORE_HELD);
	ck_assert(asker.left);
	clean(&cleaner, 'b');
	expect(0, STORE_RELEASE, 'b');
	ck_assert_uint_eq(n_open(0), 1);
	expect_nothing(1);
	expect_nothing(2);
	end_quorum();
}
END_TEST

/* ------------------------------------------------------------------ rests, shared locks */

START_TEST(cooldown_is_filled_in_for_its_remaining_time)
{
	struct asker asker, cleaner;
	struct store_op *op;

	begin_quorum(3);
	take('a');
	ask_ttl(&asker, STORE_COOLDOWN, 'a', false, 5000);
	answer(0, STORE_OK);
	answer(1, STORE_GONE);
	test_us += 5000;
	answer(2, STORE_OK);
	expect_answer(&asker, STORE_OK);
	op = expect(1, STORE_ACQUIRE, 'b');
	ck_assert(!op->fence.wanted);
	ck_assert_int_eq(op->ttl_ms, 5000 - 5);
	answer(1, STORE_UNKNOWN);
	/* Breaking the lock removes it from that server too. */
	clean(&cleaner, 'b');
	expect(1, STORE_RELEASE, 'b');
	end_quorum();
}
END_TEST

START_TEST(cooldown_missing_on_most_members_is_removed)
{
	struct asker asker, cleaner;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_COOLDOWN, 'a', false);
	answer(0, STORE_OK);
	answer(1, STORE_GONE);
	answer(2, STORE_HELD);
	expect_answer(&asker, STORE_HELD);
	ck_assert(asker.left);
	clean(&cleaner, 'b');
	expect(0, STORE_RELEASE, 'b');
	end_quorum();
}
END_TEST

START_TEST(majority_decides_which_value_is_stored)
{
	static const struct {
		enum store_kind kinds[3], kind;
	} cases[] = {
		{{STORE_KIND_LOCK, STORE_KIND_COOLDOWN, STORE_KIND_COOLDOWN}, STORE_KIND_COOLDOWN},
		{{STORE_KIND_SHARED, STORE_KIND_SHARED, STORE_KIND_LOCK}, STORE_KIND_SHARED},
		{{STORE_KIND_OTHER, STORE_KIND_OTHER, STORE_KIND_OTHER}, STORE_KIND_OTHER},
		{{STORE_KIND_LOCK, STORE_KIND_LOCK, STORE_KIND_OTHER}, STORE_KIND_LOCK},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct asker asker;

		begin_quorum(3);
		ask(&asker, STORE_LOOK, 'a', false);
		for (unsigned j = 0; j < 3; j++)
			members[j].kind = cases[i].kinds[j];
		/* The second of them makes a majority. */
		answer(1, STORE_HELD);
		answer(i == 1 ? 0 : 2, STORE_HELD);
		ck_assert_int_eq(asker.status, STORE_HELD);
		if (i == 3)
			ck_assert_int_ne(asker.kind, STORE_KIND_SHARED);
		else
			ck_assert_int_eq(asker.kind, cases[i].kind);
		if (asker.kind == STORE_KIND_OTHER)
			ck_assert_str_eq(asker.text, "another type");
		end_quorum();
	}
}
END_TEST

START_TEST(fence_of_a_shared_lock_is_written_to_the_counter)
{
	struct asker asker = {.op = {.verb = STORE_ACQUIRE,
				     .ttl_ms = TTL_MS,
				     .shared = true,
				     .fence.wanted = true,
				     .done = asker_done}};

	begin_quorum(3);
	store_key_init(&asker.key, "k");
	asker.op.key = &asker.key;
	set_value(asker.op.value, 'a');
	store_submit(quorum, &asker.op);
	store_flush(quorum);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	/* Not a question about the member. */
	ck_assert(!expect(0, STORE_RAISE, 'a')->shared);
	for (unsigned i = 0; i < 3; i++)
		if (n_open(i))
			answer(i, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	end_quorum();
}
END_TEST

START_TEST(a_member_of_a_shared_lock_joins_where_it_is_missing)
{
	struct asker asker, cleaner;

	begin_quorum(5);
	ask_shared(&asker, STORE_ACQUIRE, 'a');
	for (unsigned i = 0; i < 5; i++) {
		ck_assert(expect(i, STORE_ACQUIRE, 'a')->shared);
		answer(i, i < 3 ? STORE_OK : STORE_REFUSED);
	}
	ck_assert_int_eq(asker.status, STORE_OK);
	ask_shared(&asker, STORE_EXTEND, 'a');
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	/* On the fourth others share it, the fifth is empty. */
	answer(3, STORE_HELD);
	answer(4, STORE_GONE);
	for (unsigned i = 3; i < 5; i++) {
		ck_assert(expect(i, STORE_ACQUIRE, 'a')->shared);
		answer(i, STORE_OK);
	}
	/* It leaves all of them. */
	ask_shared(&asker, STORE_RELEASE, 'a');
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	ck_assert(asker.left);
	answer(3, STORE_REFUSED);
	answer(4, STORE_OK);
	ask_shared(&cleaner, STORE_RELEASE, 'a');
	ck_assert(expect(3, STORE_RELEASE, 'a')->shared);
	end_quorum();
}
END_TEST

START_TEST(wish_is_forwarded_and_one_member_suffices_to_report_it)
{
	struct asker asker = {.op = {.verb = STORE_ACQUIRE,
				     .ttl_ms = TTL_MS,
				     .writer_ms = 3000,
				     .done = asker_done}};

	begin_quorum(3);
	store_key_init(&asker.key, "k");
	asker.op.key = &asker.key;
	set_value(asker.op.value, 'a');
	store_submit(quorum, &asker.op);
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_int_eq(expect(i, STORE_ACQUIRE, 'a')->writer_ms, 3000);
		members[i].kind = STORE_KIND_SHARED;
		answer(i, STORE_HELD);
	}
	ck_assert_int_eq(asker.kind, STORE_KIND_SHARED);
	members[1].writer_waits = true;
	ask_shared(&asker, STORE_CHECK, 'b');
	for (unsigned i = 0; i < 2; i++)
		answer(i, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert(asker.writer_waits);
	end_quorum();
}
END_TEST

START_TEST(slot_keeps_the_auxiliary_keys_that_it_came_with)
{
	struct asker asker = {.op = {.verb = STORE_LOOK, .ttl_ms = TTL_MS, .done = asker_done}};
	const struct store_op *op;

	begin_quorum(3);
	store_key_init_slot(&asker.key, "k", 2);
	asker.op.key = &asker.key;
	store_submit(quorum, &asker.op);
	op = TAILQ_FIRST(&members[0].open);
	ck_assert_str_eq(op->key->key, asker.key.key);
	ck_assert_str_eq(op->key->stem, key.stem);
	ck_assert_str_eq(op->key->holder, asker.key.holder);
	end_quorum();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("quorum_gaps");
	TCase *tcase = tcase_create("all");

	tcase_add_test(tcase, a_member_that_came_back_empty_is_filled_again);
	tcase_add_test(tcase, a_slow_member_is_filled_unless_the_lock_ends);
	tcase_add_test(tcase, a_late_answer_does_not_undo_a_later_extension);
	tcase_add_test(tcase, late_extension_does_not_refill_a_lost_lock);
	tcase_add_test(tcase, a_lost_lock_is_removed_after_a_fill_in_progress);
	tcase_add_test(tcase, member_filled_meanwhile_does_not_count_as_a_gap);
	tcase_add_test(tcase, a_lock_lost_after_filling_is_removed);
	tcase_add_test(tcase, a_replacement_fills_gaps_and_removes_what_it_replaced);
	tcase_add_test(tcase, failed_replacement_is_retried_undisturbed);
	tcase_add_test(tcase, a_replacement_of_a_lost_lock_leaves_nothing);
	tcase_add_test(tcase, cooldown_is_filled_in_for_its_remaining_time);
	tcase_add_test(tcase, cooldown_missing_on_most_members_is_removed);
	tcase_add_test(tcase, majority_decides_which_value_is_stored);
	tcase_add_test(tcase, fence_of_a_shared_lock_is_written_to_the_counter);
	tcase_add_test(tcase, a_member_of_a_shared_lock_joins_where_it_is_missing);
	tcase_add_test(tcase, wish_is_forwarded_and_one_member_suffices_to_report_it);
	tcase_add_test(tcase, slot_keeps_the_auxiliary_keys_that_it_came_with);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
