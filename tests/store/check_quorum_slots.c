/* SPDX-License-Identifier: MIT */
/* A quorum for mutexes with slots. */
#include "config.h"

#include "quorum_fixture.h"
#include "store/memory.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ slots */

enum { N_SLOTS = 4 };

static struct store_key slot_keys[N_SLOTS];

static void begin_slots(void)
{
	for (unsigned i = 0; i < N_SLOTS; i++)
		store_key_init_slot(&slot_keys[i], "k", i + 1);
}

static void end_slots(void)
{
	for (unsigned i = 0; i < N_SLOTS; i++)
		store_key_deinit(&slot_keys[i]);
}

/* @slot: only this slot; 0: all of them. @meant: the selected slots, as in struct store_op */
static void ask_some_slots(struct asker *asker, enum store_verb verb, char value, unsigned slot,
			   unsigned limit, uint64_t meant)
{
	*asker = (struct asker){.op = {.verb = verb, .ttl_ms = TTL_MS, .done = asker_done}};
	store_key_init(&asker->key, "unused");
	asker->op.key = slot ? &slot_keys[slot - 1] : slot_keys;
	asker->op.slots.n = slot ? 0 : N_SLOTS;
	asker->op.slots.limit = limit;
	asker->op.slots.selected = meant;
	asker->op.release.thorough = verb == STORE_RELEASE && !slot;
	set_value(asker->op.value, value);
	store_submit(quorum, &asker->op);
	ck_assert_uint_eq(asker->n_answers, 0);
	store_flush(quorum);
}

static void ask_slots(struct asker *asker, enum store_verb verb, char value, unsigned slot,
		      unsigned limit)
{
	ask_some_slots(asker, verb, value, slot, limit, (1 << N_SLOTS) - 1);
}

START_TEST(query_of_slots_counts_what_a_majority_has)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	/* The first on all, the second on two, the third on one. */
	members[0].taken = 7;
	members[1].taken = 3;
	members[2].taken = 1;
	ask_slots(&asker, STORE_LOOK, 'x', 0, N_SLOTS);
	answer(0, STORE_GONE);
	answer(1, STORE_GONE);
	ck_assert_uint_eq(asker.n_answers, 0); /* of the third nothing is certain */
	answer(2, STORE_GONE);
	ck_assert_int_eq(asker.status, STORE_GONE);
	ck_assert_uint_eq(asker.taken, 3);
	ck_assert_int_eq(asker.slot_pttl_ms[1], 2000);
	ck_assert_int_eq(asker.slot_pttl_ms[2], -2);
	ask_slots(&asker, STORE_LOOK, 'x', 0, 2);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert_int_eq(asker.pttl_ms, 1000);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(a_failed_slot_is_cleaned_before_the_next_is_tried)
{
	struct asker asker;
	const char *first;

	begin_quorum(3);
	begin_slots();
	for (unsigned i = 0; i < 3; i++)
		members[i].taken = 3;
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_uint_eq(expect(i, STORE_LOOK, 'a')->slots.n, N_SLOTS);
		answer(i, STORE_HELD);
	}
	first = expect(0, STORE_ACQUIRE, 'a')->key->key;
	ck_assert(!strcmp(first, slot_keys[2].key) || !strcmp(first, slot_keys[3].key));
	first = !strcmp(first, slot_keys[2].key) ? slot_keys[2].key : slot_keys[3].key;
	/* Others were quicker there. */
	answer(0, STORE_OK);
	answer(1, STORE_HELD);
	answer(2, STORE_HELD);
	ck_assert_str_eq(expect(0, STORE_RELEASE, 'a')->key->key, first);
	expect_nothing(1);
	answer(0, STORE_OK);
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_str_ne(expect(i, STORE_ACQUIRE, 'a')->key->key, first);
		answer(i, STORE_OK);
	}
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert_uint_eq(asker.slot, first == slot_keys[2].key ? 4 : 3);
	ck_assert(!asker.left);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(cooldown_is_reported_only_if_no_slot_is_free)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	for (unsigned i = 0; i < 3; i++) {
		members[i].taken = 7;
		members[i].kind = STORE_KIND_COOLDOWN;
	}
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, 3);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_HELD);
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert_int_eq(asker.kind, STORE_KIND_COOLDOWN);
	/* The fourth slot is free, but another daemon takes it first. */
	ask_slots(&asker, STORE_ACQUIRE, 'b', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++) {
		answer(i, STORE_GONE);
		members[i].kind = STORE_KIND_LOCK;
	}
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_HELD);
	while (n_open(2) > 0)
		answer(2, STORE_GONE); /* the removal from the last member */
	ck_assert_uint_eq(asker.n_answers, 1);
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert_int_eq(asker.kind, STORE_KIND_LOCK);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(query_of_slots_gives_a_silent_member_half_its_timeout)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	members[0].taken = 1;
	ask_slots(&asker, STORE_LOOK, 'x', 0, N_SLOTS);
	answer(0, STORE_GONE);
	answer(1, STORE_GONE);
	pass_ms(TIMEOUT_MS / 2 - 1);
	ck_assert_uint_eq(asker.n_answers, 0);
	pass_ms(1);
	expect_answer(&asker, STORE_GONE);
	ck_assert_uint_eq(asker.taken, 1);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(a_slot_that_cannot_be_cleaned_ends_the_try)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	answer(0, STORE_OK);
	answer(1, STORE_HELD);
	answer(2, STORE_HELD);
	answer(0, STORE_REFUSED); /* the removal */
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert(asker.left && asker.contested);
	/* The release covers all slots, since the rest may be in any of them. */
	ask_slots(&asker, STORE_RELEASE, 'a', 0, N_SLOTS);
	ck_assert_uint_eq(expect(0, STORE_RELEASE, 'a')->slots.n, N_SLOTS);
	expect_nothing(1);
	expect_nothing(2);
	answer(0, STORE_OK);
	ck_assert_int_eq(asker.n_answers, 1);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(value_is_still_found_at_a_removed_slot)
{
	struct asker asker;
	const char *first;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	first = expect(0, STORE_ACQUIRE, 'a')->key->key;
	ck_assert_str_ne(first, slot_keys[0].key);
	answer(0, STORE_OK);
	answer(1, STORE_REFUSED);
	answer(2, STORE_REFUSED);
	ck_assert_int_eq(asker.status, STORE_REFUSED);
	ck_assert(asker.left);
	/* A reload has left one slot, and another host has that. */
	ask_some_slots(&asker, STORE_ACQUIRE, 'a', 0, 1, 1);
	for (unsigned i = 0; i < 3; i++) {
		members[i].taken = 1;
		answer(i, STORE_HELD);
	}
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_str_ne(expect(i, STORE_ACQUIRE, 'a')->key->key, slot_keys[0].key);
		answer(i, STORE_OK);
	}
	ck_assert_int_eq(asker.status, STORE_OK);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(a_leftover_at_the_second_slot_is_removed_as_well)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	for (unsigned n = 0; n < N_SLOTS; n++) {
		/* At each of them others are quicker. */
		answer(0, STORE_OK);
		answer(1, STORE_HELD);
		answer(2, STORE_HELD);
		expect(0, STORE_RELEASE, 'a');
		answer(0, STORE_OK);
	}
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert(!asker.left);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(release_reports_whether_its_value_may_reach_a_slot)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	answer(0, STORE_UNKNOWN);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	members[0].settled = false;
	ask_slots(&asker, STORE_RELEASE, 'a', 0, N_SLOTS);
	answer(0, STORE_GONE);
	answer(1, STORE_OK);
	answer(2, STORE_OK);
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert(asker.left);
	/* It is asked again, until the member is sure. */
	members[0].settled = true;
	ask_slots(&asker, STORE_RELEASE, 'a', 0, N_SLOTS);
	answer(0, STORE_GONE);
	ck_assert(!asker.left);
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(untried_slots_are_not_reported_as_taken)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	/* The process stood still. */
	test_us += TIMEOUT_MS * 1000;
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_GONE);
	ck_assert_int_eq(asker.status, STORE_REFUSED);
	ck_assert_str_ne(asker.text, "");
	end_slots();
	end_quorum();
}
END_TEST

START_TEST(slot_count_is_respected_over_members_in_memory)
{
	const struct quorum_env env = {
		.clock = &test_clock, .timeout_ms = TIMEOUT_MS, .arm = test_arm};
	const struct store_env store_env = {.clock = &test_clock};
	struct asker asker;
	uint64_t got = 0;
	unsigned last = 0;

	begin_slots();
	quorum = quorum_new(&env, "in memory", NULL);
	for (unsigned i = 0; i < 3; i++)
		quorum_add(quorum, memory_open(&store_env, quorum_member_listener(quorum)));
	for (unsigned i = 0; i < N_SLOTS; i++) {
		ask_slots(&asker, STORE_ACQUIRE, (char)('a' + i), 0, N_SLOTS);
		while (store_flush(quorum))
			;
		ck_assert_int_eq(asker.status, STORE_OK);
		ck_assert(asker.slot >= 1 && asker.slot <= N_SLOTS);
		got |= UINT64_C(1) << (asker.slot - 1);
		last = asker.slot;
	}
	ck_assert_uint_eq(got, (1 << N_SLOTS) - 1);
	ask_slots(&asker, STORE_ACQUIRE, 'x', 0, N_SLOTS);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert_int_eq(asker.pttl_ms, TTL_MS);
	ask_slots(&asker, STORE_RELEASE, 'a' + N_SLOTS - 1, last, 0);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_OK);
	/* Not above the limit. */
	ask_slots(&asker, STORE_ACQUIRE, 'x', 0, N_SLOTS - 1);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_HELD);
	ask_slots(&asker, STORE_ACQUIRE, 'y', 0, N_SLOTS);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_OK);
	ck_assert_uint_eq(asker.slot, last);
	ask_slots(&asker, STORE_BREAK, 'z', 0, 0);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_OK);
	store_free(quorum);
	end_slots();
}
END_TEST

/* @_i: the number of members that are down */
START_TEST(attempt_waits_for_members_only_if_a_majority_is_down)
{
	struct asker asker;

	begin_quorum(3);
	begin_slots();
	ask_slots(&asker, STORE_ACQUIRE, 'a', 0, N_SLOTS);
	answer(0, STORE_GONE);
	for (int i = 0; i < _i; i++)
		members[i].is_down = true;
	answer(1, STORE_GONE);
	answer(2, STORE_GONE);
	ck_assert_int_eq(expect(0, STORE_ACQUIRE, 'a')->fails_fast, _i < 2);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
	end_slots();
	end_quorum();
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("quorum_slots");
	TCase *tcase = tcase_create("all");

	tcase_add_test(tcase, query_of_slots_counts_what_a_majority_has);
	tcase_add_test(tcase, a_failed_slot_is_cleaned_before_the_next_is_tried);
	tcase_add_test(tcase, cooldown_is_reported_only_if_no_slot_is_free);
	tcase_add_test(tcase, query_of_slots_gives_a_silent_member_half_its_timeout);
	tcase_add_test(tcase, a_slot_that_cannot_be_cleaned_ends_the_try);
	tcase_add_test(tcase, value_is_still_found_at_a_removed_slot);
	tcase_add_test(tcase, a_leftover_at_the_second_slot_is_removed_as_well);
	tcase_add_test(tcase, release_reports_whether_its_value_may_reach_a_slot);
	tcase_add_test(tcase, untried_slots_are_not_reported_as_taken);
	tcase_add_test(tcase, slot_count_is_respected_over_members_in_memory);
	tcase_add_loop_test(tcase, attempt_waits_for_members_only_if_a_majority_is_down, 1, 3);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
