/* SPDX-License-Identifier: MIT */
/* The answers of a quorum: which, and when they are certain. */
#include "config.h"

#include "proto/basics.h"
#include "quorum_fixture.h"
#include "store/memory.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ all verbs, in any order */

/*
 * The answers of the members, one letter each: OK, HELD, GONE, REFUSED, UNKNOWN, `-`: none in time.
 * H: the same other value everywhere; h: another value on each member.
 * D: the member is down, and the quorum must answer without waiting for it.
 *
 * `status` is the answer of the quorum, in whatever order they come. `clean` says which members
 * then get a RELEASE for a leftover: x: yes; `.`: no; ?: depends on the order.
 */
static const struct outcome {
	enum store_verb verb;
	const char *answers;
	char status;
	bool contested;
	const char *clean;
} outcomes[] = {
	{STORE_ACQUIRE, "OOO", 'O', false, "..."},
	{STORE_ACQUIRE, "OOH", 'O', false, "..."},
	{STORE_ACQUIRE, "OOR", 'O', false, "..."},
	{STORE_ACQUIRE, "OOU", 'O', false, "..."},
	{STORE_ACQUIRE, "OO-", 'O', false, "..."},
	{STORE_ACQUIRE, "OHH", 'H', false, "x??"},
	{STORE_ACQUIRE, "Ohh", 'H', true, "x??"},
	{STORE_ACQUIRE, "OHhhh", 'H', true, "x????"},
	{STORE_ACQUIRE, "HHhh-", 'H', true, "????x"},
	{STORE_ACQUIRE, "HHH", 'H', false, "???"},
	{STORE_ACQUIRE, "HHR", 'H', false, "???"},
	{STORE_ACQUIRE, "HH-", 'H', false, "??x"},
	{STORE_ACQUIRE, "OHR", 'H', true, "x.."},
	{STORE_ACQUIRE, "OHU", 'H', true, "x.x"},
	{STORE_ACQUIRE, "ORR", 'R', false, "x??"},
	{STORE_ACQUIRE, "OUU", 'R', false, "xxx"},
	{STORE_ACQUIRE, "O--", 'R', false, "xxx"},
	{STORE_ACQUIRE, "---", 'R', false, "xxx"},
	{STORE_ACQUIRE, "RRR", 'R', false, "???"},
	{STORE_ACQUIRE, "HRU", 'R', false, "???"},
	{STORE_ACQUIRE, "OOHH-", 'H', true, "xx..x"},
	{STORE_ACQUIRE, "OOHHH", 'H', false, "xx???"},
	{STORE_ACQUIRE, "OORRR", 'R', false, "xx???"},
	{STORE_ACQUIRE, "OOO--", 'O', false, "....."},
	{STORE_ACQUIRE, "OOORU", 'O', false, "....."},
	{STORE_ACQUIRE, "OHRRR", 'R', false, "x????"},
	{STORE_ACQUIRE, "OO", 'O', false, ".."},
	{STORE_ACQUIRE, "OH", 'H', true, "x?"},
	{STORE_ACQUIRE, "OOHH", 'H', true, "xx??"},
	{STORE_ACQUIRE, "OOD", 'O', false, "..."},
	{STORE_ACQUIRE, "OHD", 'H', true, "x.x"},
	{STORE_ACQUIRE, "HHD", 'H', false, "..x"},
	{STORE_ACQUIRE, "OOHDD", 'H', true, "xx.xx"},
	{STORE_ACQUIRE, "OOHHD", 'H', true, "xx..x"},
	{STORE_ACQUIRE, "OOOHD", 'O', false, "....."},
	{STORE_ACQUIRE, "HHHHD", 'H', false, "????x"},

	{STORE_EXTEND, "OOO", 'O', false, "..."},
	{STORE_EXTEND, "OOR", 'O', false, "..."},
	{STORE_EXTEND, "OO-", 'O', false, "..."},
	{STORE_EXTEND, "OOH", 'O', false, "..."},
	{STORE_EXTEND, "OHH", 'H', false, "x.."},
	{STORE_EXTEND, "OGG", 'G', false, "x.."},
	{STORE_EXTEND, "GG-", 'G', false, "..?"},
	{STORE_EXTEND, "GGR", 'G', false, "..x"},
	{STORE_EXTEND, "ORR", 'U', false, "..."},
	{STORE_EXTEND, "OGU", 'U', false, "..."},
	{STORE_EXTEND, "RRR", 'U', false, "..."},
	{STORE_EXTEND, "O--", 'U', false, "..."},

	{STORE_CHECK, "OOH", 'O', false, "..."},
	{STORE_CHECK, "OO-", 'O', false, "..."},
	{STORE_CHECK, "OHH", 'H', false, "x.."},
	{STORE_CHECK, "GG-", 'G', false, "..?"},
	{STORE_CHECK, "ORG", 'R', false, "..."},
	{STORE_CHECK, "O--", 'R', false, "..."},

	{STORE_RELEASE, "OOO", 'O', false, "..."},
	{STORE_RELEASE, "OO-", 'O', false, "..?"},
	{STORE_RELEASE, "OOR", 'O', false, "..x"},
	{STORE_RELEASE, "OOU", 'O', false, "..x"},
	{STORE_RELEASE, "GGG", 'G', false, "..."},
	{STORE_RELEASE, "HHG", 'H', false, "..."},
	{STORE_RELEASE, "OGG", 'G', false, "..."},
	{STORE_RELEASE, "GOH", 'H', false, "..."},
	{STORE_RELEASE, "OGO", 'O', false, "..."},
	{STORE_RELEASE, "OG-", 'O', false, "..?"},
	{STORE_RELEASE, "GG-", 'G', false, "..?"},
	{STORE_RELEASE, "OGR", 'O', false, "..x"},
	{STORE_RELEASE, "ORR", 'U', false, "..."},
	{STORE_RELEASE, "RRR", 'U', false, "..."},
	{STORE_RELEASE, "O--", 'U', false, "..."},

	{STORE_LOOK, "HHG", 'H', false, "..."},
	{STORE_LOOK, "GGH", 'G', false, "..."},
	{STORE_LOOK, "HH-", 'H', false, "..."},
	{STORE_LOOK, "GG-", 'G', false, "..."},
	{STORE_LOOK, "HG-", 'H', false, "..."},
	{STORE_LOOK, "HRR", 'R', false, "..."},
	{STORE_LOOK, "---", 'R', false, "..."},

	{STORE_BREAK, "OOO", 'O', false, "..."},
	{STORE_BREAK, "OOR", 'O', false, "..."},
	{STORE_BREAK, "OO-", 'O', false, "..."},
	{STORE_BREAK, "GG-", 'G', false, "..."},
	{STORE_BREAK, "OG-", 'O', false, "..."},
	{STORE_BREAK, "ORR", 'U', false, "..."},
	{STORE_BREAK, "RRR", 'U', false, "..."},

	{STORE_COOLDOWN, "OOO", 'O', false, "..."},
	{STORE_COOLDOWN, "OO-", 'O', false, "..?"},
	{STORE_COOLDOWN, "OOR", 'O', false, "..x"},
	{STORE_COOLDOWN, "OOG", 'O', false, "..."},
	{STORE_COOLDOWN, "OGG", 'G', false, "???"},
	{STORE_COOLDOWN, "OHH", 'H', false, "???"},
	{STORE_COOLDOWN, "ORR", 'U', false, "..."},
	{STORE_COOLDOWN, "RRR", 'U', false, "..."},

	{STORE_RAISE, "OOU", 'O', false, "..."},
	{STORE_RAISE, "ORR", 'U', false, "..."},
};

/* The next permutation of [0, n) in lexicographic order. Return: false if that was the last one. */
static bool permute(unsigned *order, unsigned n)
{
	unsigned i = n - 1, j = n - 1, swap;

	while (i > 0 && order[i - 1] >= order[i])
		i--;
	if (i == 0)
		return false;
	while (order[j] <= order[i - 1])
		j--;
	swap = order[i - 1], order[i - 1] = order[j], order[j] = swap;
	for (j = n - 1; i < j; i++, j--)
		swap = order[i], order[i] = order[j], order[j] = swap;
	return true;
}

/* Is a RELEASE of the value open at this member? */
static bool is_cleaned(unsigned index, char value)
{
	struct store_op *op;
	unsigned n = 0;

	TAILQ_FOREACH (op, &members[index].open, entry)
		if (op->verb == STORE_RELEASE && op->value[0] == value)
			n++;
	return n > 0;
}

/* Cleans once, as soon as the answer reports a leftover. */
static void clean_if_left(const struct asker *asker, struct asker *cleaner, enum store_verb verb)
{
	if (asker->n_answers && asker->left && verb != STORE_BREAK && !cleaner->op.done)
		clean(cleaner, 'a');
}

static void run_outcome(const struct outcome *outcome, const unsigned *order)
{
	const unsigned n = (unsigned)strlen(outcome->answers);
	const bool is_release = outcome->verb == STORE_RELEASE;
	struct asker asker, cleaner = {0};
	unsigned n_never = 0;

	begin_quorum(n);
	if (outcome->verb != STORE_ACQUIRE && outcome->verb != STORE_LOOK)
		take('a');
	for (unsigned i = 0; i < n; i++)
		members[i].is_down = outcome->answers[i] == 'D';
	ask(&asker, outcome->verb, 'a', false);
	for (unsigned i = 0; i < n; i++) {
		const char letter = outcome->answers[order[i]];

		members[order[i]].other = letter == 'h' ? 100 + order[i] : 1;
		if (letter == '-')
			n_never++;
		else if (letter != 'D')
			answer(order[i], status_of(letter));
		clean_if_left(&asker, &cleaner, outcome->verb);
	}
	if (n_never && !asker.n_answers)
		pass_ms(TIMEOUT_MS);
	clean_if_left(&asker, &cleaner, outcome->verb);
	expect_answer(&asker, status_of(outcome->status));
	ck_assert(asker.contested == outcome->contested);
	for (unsigned i = 0; i < n; i++) {
		/* The RELEASE that is open there is the tested command itself. */
		if (outcome->answers[i] == '-' && is_release)
			continue;
		if (outcome->clean[i] != '?')
			ck_assert_msg(is_cleaned(i, 'a') == (outcome->clean[i] == 'x'),
				      "verb %d, %s: member %u", (int)outcome->verb,
				      outcome->answers, i);
	}
	end_quorum();
}

START_TEST(every_outcome_is_the_same_in_every_order)
{
	const struct outcome *outcome = &outcomes[_i];
	unsigned order[MEMBERS_MAX] = {0, 1, 2, 3, 4};

	do
		run_outcome(outcome, order);
	while (permute(order, (unsigned)strlen(outcome->answers)));
}
END_TEST

/* ------------------------------------------------------------------ at once */

START_TEST(majority_is_enough_and_other_answers_may_come_late)
{
	struct asker asker;

	begin_quorum(5);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(4, STORE_OK);
	answer(2, STORE_OK);
	ck_assert_uint_eq(asker.n_answers, 0);
	answer(0, STORE_OK);
	expect_answer(&asker, STORE_OK);
	answer(1, STORE_OK);
	answer(3, STORE_HELD);
	for (unsigned i = 0; i < 5; i++)
		expect_nothing(i);
	end_quorum();
}
END_TEST

START_TEST(a_refusal_is_certain_as_soon_as_no_majority_is_left)
{
	struct asker asker;

	begin_quorum(5);
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_HELD);
	answer(1, STORE_HELD);
	ck_assert_uint_eq(asker.n_answers, 0);
	answer(2, STORE_HELD);
	expect_answer(&asker, STORE_HELD);
	ck_assert(!asker.contested);
	ck_assert_int_eq(asker.pttl_ms, 3000); /* then three of five may be free */
	end_quorum();
}
END_TEST

START_TEST(members_that_are_down_are_awaited_until_a_majority_answers)
{
	struct asker asker;

	begin_quorum(3);
	members[1].is_down = members[2].is_down = true;
	ask(&asker, STORE_ACQUIRE, 'a', false);
	answer(0, STORE_OK);
	ck_assert_uint_eq(asker.n_answers, 0);
	members[1].is_down = false;
	answer(1, STORE_OK);
	expect_answer(&asker, STORE_OK);
	end_quorum();
}
END_TEST

START_TEST(a_command_is_written_when_it_is_flushed)
{
	struct asker asker = {.op = {.verb = STORE_LOOK, .done = asker_done}};

	begin_quorum(3);
	store_key_init(&asker.key, "k");
	asker.op.key = &asker.key;
	store_submit(quorum, &asker.op);
	ck_assert(!asker.op.written);
	store_flush(quorum);
	ck_assert(asker.op.written);
	for (unsigned i = 0; i < 2; i++)
		answer(i, STORE_GONE);
	expect_answer(&asker, STORE_GONE);
	end_quorum();
}
END_TEST

/* ------------------------------------------------------------------ deadlines */

START_TEST(members_time_out_after_a_fifth_of_the_lease)
{
	struct asker asker = {.op = {.verb = STORE_ACQUIRE, .ttl_ms = 500, .done = asker_done}};

	begin_quorum(3);
	store_key_init(&asker.key, "k");
	asker.op.key = &asker.key;
	set_value(asker.op.value, 'a');
	store_submit(quorum, &asker.op);
	answer(0, STORE_OK);
	pass_ms(99);
	ck_assert_uint_eq(asker.n_answers, 0);
	pass_ms(1);
	expect_answer(&asker, STORE_REFUSED);
	ck_assert_ptr_nonnull(strstr(asker.text, "only 1 of 3 servers replied (quorum is 2)"));
	ck_assert_ptr_nonnull(strstr(asker.text, "one of them: no reply within 100 ms"));
	end_quorum();
}
END_TEST

START_TEST(a_repeated_command_gets_the_whole_timeout)
{
	struct asker asker = {
		.op = {.verb = STORE_ACQUIRE, .ttl_ms = 10, .repeated = true, .done = asker_done}};

	begin_quorum(3);
	store_key_init(&asker.key, "k");
	asker.op.key = &asker.key;
	set_value(asker.op.value, 'a');
	store_submit(quorum, &asker.op);
	pass_ms(TIMEOUT_MS - 1);
	ck_assert_uint_eq(asker.n_answers, 0);
	pass_ms(1);
	expect_answer(&asker, STORE_REFUSED);
	end_quorum();
}
END_TEST

START_TEST(a_command_takes_no_longer_than_its_timeout)
{
	struct asker asker;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', false); /* a fifth of 10 s would be more */
	pass_ms(TIMEOUT_MS - 1);
	ck_assert_uint_eq(asker.n_answers, 0);
	pass_ms(1);
	expect_answer(&asker, STORE_REFUSED);
	end_quorum();
}
END_TEST

/* ------------------------------------------------------------------ listening */

struct listener {
	struct store_watch watch;
	unsigned n_ready, n_free, n_want;
};

static void listener_ready(struct store_watch *watch)
{
	container_of(watch, struct listener, watch)->n_ready++;
}

static void listener_message(struct store_watch *watch, enum store_message message)
{
	struct listener *listener = container_of(watch, struct listener, watch);

	if (message == STORE_MESSAGE_FREE)
		listener->n_free++;
	else
		listener->n_want++;
}

static void say(unsigned index, enum store_message message)
{
	struct store_watch *watch = LIST_FIRST(&members[index].watches);

	watch->message(watch, message);
}

static void say_ready(unsigned index)
{
	struct store_watch *watch = LIST_FIRST(&members[index].watches);

	watch->ready(watch);
}

START_TEST(a_watch_is_ready_when_a_majority_is)
{
	struct listener listener = {
		.watch = {.key = &key, .ready = listener_ready, .message = listener_message}};

	begin_quorum(3);
	store_watch(quorum, &listener.watch);
	say_ready(0);
	ck_assert(!listener.watch.is_ready);
	ck_assert_uint_eq(listener.n_ready, 0);
	say_ready(2);
	ck_assert(listener.watch.is_ready);
	ck_assert_uint_eq(listener.n_ready, 1);
	say_ready(1);
	ck_assert_uint_eq(listener.n_ready, 1);
	say_ready(1); /* it was interrupted */
	ck_assert_uint_eq(listener.n_ready, 2);
	store_unwatch(quorum, &listener.watch);
	ck_assert(!listener.watch.is_ready);
	end_quorum();
}
END_TEST

START_TEST(release_is_heard_once_a_majority_has_released)
{
	struct listener listener = {
		.watch = {.key = &key, .ready = listener_ready, .message = listener_message}};

	begin_quorum(5);
	store_watch(quorum, &listener.watch);
	say(0, STORE_MESSAGE_FREE);
	say(0, STORE_MESSAGE_FREE);
	say(1, STORE_MESSAGE_FREE);
	ck_assert_uint_eq(listener.n_free, 0);
	say(4, STORE_MESSAGE_FREE);
	ck_assert_uint_eq(listener.n_free, 1);
	say(2, STORE_MESSAGE_FREE);
	say(3, STORE_MESSAGE_FREE);
	ck_assert_uint_eq(listener.n_free, 1);
	pass_ms(1000); /* these two are forgotten */
	say(0, STORE_MESSAGE_FREE);
	ck_assert_uint_eq(listener.n_free, 1);
	say(3, STORE_MESSAGE_WANT);
	ck_assert_uint_eq(listener.n_want, 1);
	store_unwatch(quorum, &listener.watch);
	end_quorum();
}
END_TEST

/* ------------------------------------------------------------------ the end, and the beginning */

START_TEST(closing_answers_all_open_commands)
{
	struct asker asked, flushed, late, removed;

	begin_quorum(3);
	take('r');
	ask(&removed, STORE_EXTEND, 'r', false);
	answer(0, STORE_GONE);
	answer(1, STORE_GONE);
	ask(&flushed, STORE_ACQUIRE, 'a', true);
	ask(&late, STORE_ACQUIRE, 'c', true);
	asked = (struct asker){.op = {.verb = STORE_ACQUIRE, .ttl_ms = TTL_MS, .done = asker_done}};
	store_key_init(&asked.key, "k");
	asked.op.key = &asked.key;
	set_value(asked.op.value, 'b');
	store_submit(quorum, &asked.op);
	end_quorum();
	expect_answer(&removed, STORE_GONE);
	expect_answer(&flushed, STORE_UNKNOWN);
	expect_answer(&late, STORE_UNKNOWN);
	expect_answer(&asked, STORE_REFUSED);
}
END_TEST

START_TEST(a_request_during_the_close_is_refused)
{
	struct asker asker;

	begin_quorum(3);
	ask(&asker, STORE_ACQUIRE, 'a', true);
	answer(0, STORE_OK);
	answer(1, STORE_OK);
	/* The raise is open when the members are freed. */
	end_quorum();
	expect_answer(&asker, STORE_UNKNOWN);
}
END_TEST

START_TEST(answers_are_counted)
{
	struct asker asker;

	begin_quorum(3);
	take('a');
	ask(&asker, STORE_CHECK, 'a', false);
	for (unsigned i = 0; i < 3; i++)
		answer(i, STORE_REFUSED);
	expect_answer(&asker, STORE_REFUSED);
	ask(&asker, STORE_EXTEND, 'a', false);
	pass_ms(TIMEOUT_MS);
	expect_answer(&asker, STORE_UNKNOWN);
	ck_assert_uint_eq(quorum->stats.commands, 3);
	ck_assert_uint_eq(quorum->stats.replies, 1);
	ck_assert_uint_eq(quorum->stats.errors, 1);
	ck_assert_uint_eq(quorum->stats.timeouts, 1);
	ck_assert_uint_eq(quorum->stats.latency_buckets[0], 1);
	end_quorum();
}
END_TEST

/* ------------------------------------------------------------------ over real members */

static void do_over_memory(struct asker *asker, enum store_verb verb, char value)
{
	ask(asker, verb, value, true);
	while (store_flush(quorum))
		;
}

START_TEST(every_verb_works_over_members_in_memory)
{
	const struct quorum_env env = {
		.clock = &test_clock, .timeout_ms = TIMEOUT_MS, .arm = test_arm};
	const struct store_env store_env = {.clock = &test_clock};
	struct listener listener = {
		.watch = {.key = &key, .ready = listener_ready, .message = listener_message}};
	struct asker asker;
	int64_t fence;

	store_key_init(&key, "k");
	quorum = quorum_new(&env, "in memory", NULL);
	for (unsigned i = 0; i < 3; i++)
		quorum_add(quorum, memory_open(&store_env, quorum_member_listener(quorum)));
	store_watch(quorum, &listener.watch);
	do_over_memory(&asker, STORE_LOOK, 'a');
	expect_answer(&asker, STORE_GONE);
	ck_assert(listener.watch.is_ready);
	store_unwatch(quorum, &listener.watch);
	do_over_memory(&asker, STORE_ACQUIRE, 'a');
	expect_answer(&asker, STORE_OK);
	ck_assert_int_gt(asker.fence, 0);
	fence = asker.fence;
	do_over_memory(&asker, STORE_ACQUIRE, 'x');
	expect_answer(&asker, STORE_HELD);
	ck_assert(!asker.contested);
	ck_assert_int_eq(asker.pttl_ms, TTL_MS);
	do_over_memory(&asker, STORE_LOOK, 'x');
	expect_answer(&asker, STORE_HELD);
	do_over_memory(&asker, STORE_CHECK, 'a');
	expect_answer(&asker, STORE_OK);
	do_over_memory(&asker, STORE_EXTEND, 'a');
	expect_answer(&asker, STORE_OK);
	do_over_memory(&asker, STORE_REPLACE, 'a');
	expect_answer(&asker, STORE_OK);
	ck_assert_int_gt(asker.fence, fence);
	do_over_memory(&asker, STORE_CHECK, 'a');
	expect_answer(&asker, STORE_HELD);
	do_over_memory(&asker, STORE_RELEASE, 'b');
	expect_answer(&asker, STORE_OK);
	do_over_memory(&asker, STORE_RELEASE, 'b');
	expect_answer(&asker, STORE_GONE);
	do_over_memory(&asker, STORE_ACQUIRE, 'c');
	do_over_memory(&asker, STORE_BREAK, 'x');
	expect_answer(&asker, STORE_OK);
	do_over_memory(&asker, STORE_LOOK, 'x');
	expect_answer(&asker, STORE_GONE);
	store_free(quorum);
	store_key_deinit(&key);
}
END_TEST

START_TEST(cooldowns_and_shared_locks_exclude_over_members_in_memory)
{
	const struct quorum_env env = {
		.clock = &test_clock, .timeout_ms = TIMEOUT_MS, .arm = test_arm};
	const struct store_env store_env = {.clock = &test_clock};
	struct asker asker, cleaner;
	static const char shared[] = "ab";

	store_key_init(&key, "k");
	quorum = quorum_new(&env, "in memory", NULL);
	for (unsigned i = 0; i < 3; i++)
		quorum_add(quorum, memory_open(&store_env, quorum_member_listener(quorum)));
	for (const char *p = shared; *p; p++) {
		ask_shared(&asker, STORE_ACQUIRE, *p);
		while (store_flush(quorum))
			;
		ck_assert_int_eq(asker.status, STORE_OK);
	}
	do_over_memory(&asker, STORE_ACQUIRE, 'x');
	ck_assert_int_eq(asker.status, STORE_HELD);
	ck_assert_int_eq(asker.kind, STORE_KIND_SHARED);
	for (const char *p = shared; *p; p++) {
		ask_shared(&asker, STORE_RELEASE, *p);
		while (store_flush(quorum))
			;
		ck_assert_int_eq(asker.status, STORE_OK);
	}
	do_over_memory(&asker, STORE_ACQUIRE, 'x');
	ck_assert_int_eq(asker.status, STORE_OK);
	ask_shared(&asker, STORE_ACQUIRE, 'a');
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_HELD);
	ask_ttl(&asker, STORE_COOLDOWN, 'x', false, 100);
	while (store_flush(quorum))
		;
	ck_assert_int_eq(asker.status, STORE_OK);
	clean(&cleaner, 'x');
	while (store_flush(quorum))
		;
	ck_assert(!cleaner.left);
	do_over_memory(&asker, STORE_ACQUIRE, 'z');
	ck_assert_int_eq(asker.status, STORE_HELD);
	test_us += 101 * 1000;
	do_over_memory(&asker, STORE_ACQUIRE, 'z');
	ck_assert_int_eq(asker.status, STORE_OK);
	store_free(quorum);
	store_key_deinit(&key);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("quorum");
	TCase *tcase = tcase_create("all");

	tcase_add_loop_test(tcase, every_outcome_is_the_same_in_every_order, 0,
			    (int)ARRAY_SIZE(outcomes));
	tcase_add_test(tcase, majority_is_enough_and_other_answers_may_come_late);
	tcase_add_test(tcase, a_refusal_is_certain_as_soon_as_no_majority_is_left);
	tcase_add_test(tcase, members_that_are_down_are_awaited_until_a_majority_answers);
	tcase_add_test(tcase, a_command_is_written_when_it_is_flushed);
	tcase_add_test(tcase, members_time_out_after_a_fifth_of_the_lease);
	tcase_add_test(tcase, a_repeated_command_gets_the_whole_timeout);
	tcase_add_test(tcase, a_command_takes_no_longer_than_its_timeout);
	tcase_add_test(tcase, a_watch_is_ready_when_a_majority_is);
	tcase_add_test(tcase, release_is_heard_once_a_majority_has_released);
	tcase_add_test(tcase, closing_answers_all_open_commands);
	tcase_add_test(tcase, a_request_during_the_close_is_refused);
	tcase_add_test(tcase, answers_are_counted);
	tcase_add_test(tcase, every_verb_works_over_members_in_memory);
	tcase_add_test(tcase, cooldowns_and_shared_locks_exclude_over_members_in_memory);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
