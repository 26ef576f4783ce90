/* SPDX-License-Identifier: MIT */
/* next_action(): each row of the table above it, for a claim without a holder. */
#include "config.h"

#include <stdlib.h>

#include "core/grants/next_action.h"
#include "core/slot/queue.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

enum { NOW_MS = 1000000, TTL_MS = 10000 };

enum waiter { NOBODY, ALONE, SHARES, WANTS_LONGER };

/* Members that are not set describe a usual claim: internal, with its whole lease left. */
struct situation {
	const char *name;
	enum mutex_state state;
	enum waiter waiter;
	enum next_action expected;
	bool is_unwanted, is_closed, is_shared, is_external, is_awaited, is_leaving, asks_again;
	bool is_contended; /* another host waits, and the daemon has used up its local passes */
	int64_t blocked_ms, hold_ms, linger_left_ms;
	int64_t used_ms; /* the part of the lease that is over */
	int64_t linger_ms;
	enum handoff handoff;
};

static const struct situation situations[] = {
	/* Rows for which the waiters do not matter. */
	{.name = "declined to replace",
	 .state = MUTEX_HANDING_ON,
	 .waiter = ALONE,
	 .expected = NEXT_RELEASE,
	 .is_unwanted = true},
	{.name = "last holder may work",
	 .state = MUTEX_LINGERING,
	 .waiter = ALONE,
	 .expected = NEXT_WAIT,
	 .blocked_ms = 5},
	{.name = "lease is over",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_RELEASE,
	 .used_ms = TTL_MS},
	{.name = "others are kept out",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_RELEASE,
	 .hold_ms = 5},
	{.name = "writer elsewhere",
	 .state = MUTEX_HELD,
	 .waiter = SHARES,
	 .expected = NEXT_RELEASE,
	 .is_shared = true,
	 .is_closed = true},
	{.name = "left the configuration",
	 .state = MUTEX_LINGERING,
	 .waiter = NOBODY,
	 .expected = NEXT_RELEASE,
	 .linger_left_ms = 5,
	 .is_leaving = true},
	{.name = "turn of others",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_RELEASE,
	 .is_contended = true},
	{.name = "turn of others, but it is new",
	 .state = MUTEX_ACQUIRING,
	 .waiter = ALONE,
	 .expected = NEXT_GRANT,
	 .is_contended = true},
	/* With a waiter. */
	{.name = "other mode", .state = MUTEX_HELD, .waiter = SHARES, .expected = NEXT_RELEASE},
	{.name = "other mode of shared",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_RELEASE,
	 .is_shared = true},
	{.name = "shared again",
	 .state = MUTEX_HELD,
	 .waiter = SHARES,
	 .expected = NEXT_GRANT,
	 .is_shared = true},
	{.name = "shared, lease nearly over",
	 .state = MUTEX_HELD,
	 .waiter = SHARES,
	 .expected = NEXT_RELEASE,
	 .is_shared = true,
	 .used_ms = TTL_MS * 3 / 4},
	{.name = "acquired", .state = MUTEX_ACQUIRING, .waiter = ALONE, .expected = NEXT_GRANT},
	{.name = "acquired for another ttl",
	 .state = MUTEX_ACQUIRING,
	 .waiter = WANTS_LONGER,
	 .expected = NEXT_REPLACE},
	{.name = "acquired, string is the lock's",
	 .state = MUTEX_ACQUIRING,
	 .waiter = ALONE,
	 .expected = NEXT_GRANT,
	 .is_external = true},
	{.name = "released, handoff = local",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_GRANT,
	 .handoff = HANDOFF_LOCAL},
	{.name = "released, handoff = store",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_REPLACE},
	{.name = "released, string is the lock's",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_REPLACE,
	 .is_external = true},
	{.name = "released, lease nearly over",
	 .state = MUTEX_HELD,
	 .waiter = ALONE,
	 .expected = NEXT_REPLACE,
	 .handoff = HANDOFF_LOCAL,
	 .used_ms = TTL_MS * 3 / 4},
	{.name = "kept",
	 .state = MUTEX_LINGERING,
	 .waiter = ALONE,
	 .expected = NEXT_GRANT,
	 .linger_left_ms = 5},
	/* Without waiters. */
	{.name = "released", .state = MUTEX_HELD, .waiter = NOBODY, .expected = NEXT_RELEASE},
	{.name = "released, linger_ms",
	 .state = MUTEX_HELD,
	 .waiter = NOBODY,
	 .expected = NEXT_KEEP,
	 .linger_ms = 5},
	{.name = "released, linger_ms since a reload",
	 .state = MUTEX_HELD,
	 .waiter = NOBODY,
	 .expected = NEXT_RELEASE,
	 .linger_ms = 5,
	 .is_external = true},
	{.name = "released and asked for again",
	 .state = MUTEX_HELD,
	 .waiter = NOBODY,
	 .expected = NEXT_KEEP,
	 .asks_again = true},
	{.name = "the same, string is the lock's",
	 .state = MUTEX_HELD,
	 .waiter = NOBODY,
	 .expected = NEXT_REPLACE,
	 .asks_again = true,
	 .is_external = true},
	{.name = "replaced for who asks again",
	 .state = MUTEX_HANDING_ON,
	 .waiter = NOBODY,
	 .expected = NEXT_KEEP,
	 .is_awaited = true},
	{.name = "replaced for one that left",
	 .state = MUTEX_HANDING_ON,
	 .waiter = NOBODY,
	 .expected = NEXT_RELEASE},
	{.name = "acquired for one that left",
	 .state = MUTEX_ACQUIRING,
	 .waiter = NOBODY,
	 .expected = NEXT_RELEASE},
	{.name = "kept on",
	 .state = MUTEX_LINGERING,
	 .waiter = NOBODY,
	 .expected = NEXT_KEEP,
	 .linger_left_ms = 5},
	{.name = "kept for long enough",
	 .state = MUTEX_LINGERING,
	 .waiter = NOBODY,
	 .expected = NEXT_RELEASE},
};

static int64_t now_us(struct clock *)
{
	return NOW_MS * MS_US;
}

START_TEST(each_row_gives_its_expected_action)
{
	const struct situation *is = &situations[_i];
	struct clock clock = {.now_us = now_us};
	struct store store = {.name = "store"};
	struct table table = {.env = {.clock = &clock}};
	struct section section = {
		.settings = {.ttl_ms = TTL_MS,
			     .handoff = is->handoff,
			     .handoff_limit = 3,
			     .linger_ms = is->linger_ms},
	};
	struct key_set key_set = {.section = &section, .store = &store, .n_keys = 1};
	struct subscription subscription = {.watch = {.is_ready = true}};
	struct mutex mutex = {.table = &table,
			      .section = &section,
			      .key_set = &key_set,
			      .subscription = &subscription,
			      .leaving = is->is_leaving,
			      .pending = &no_pending};
	struct lock_request waiter = {.options.shared = is->waiter == SHARES,
				      .options.hold_ms = -1};
	struct lock_request release = {.reacquires = is->asks_again};
	struct slot slot = {
		.mutex = &mutex,
		.key_set = &key_set,
		.state = is->state,
		.unwanted = is->is_unwanted,
		.writer_elsewhere = is->is_closed,
		.reacquired_soon = is->is_awaited,
		.release_request = &release,
		.requester = &waiter,
		.claim = {.value = "stands",
			  .shared = is->is_shared,
			  .internal = !is->is_external,
			  .ttl_ms = TTL_MS},
	};

	if (is->is_contended) {
		mutex.fairness.contender_us = (NOW_MS + 1) * MS_US;
		mutex.fairness.passes_in_row = 4;
	}
	if (is->blocked_ms)
		slot.blocked_us = (NOW_MS + is->blocked_ms) * MS_US;
	if (is->hold_ms)
		slot.claim.hold_until_us = (NOW_MS + is->hold_ms) * MS_US;
	if (is->linger_left_ms)
		slot.linger_us = (NOW_MS + is->linger_left_ms) * MS_US;
	slot.claim.lease = lease_make((NOW_MS - is->used_ms) * MS_US, TTL_MS * MS_US);
	if (is->waiter == WANTS_LONGER)
		waiter.options.ttl_ms = 2 * TTL_MS;
	waiter.mutex = &mutex;
	waiter.round = 1;
	if (is->waiter != NOBODY)
		order_add(&waiter);
	ck_assert_msg(next_action(&slot) == is->expected, "%s: %d", is->name,
		      (int)next_action(&slot));
	if (is->waiter != NOBODY)
		free((struct pending *)mutex.pending);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/next_action");
	TCase *tc = tcase_create("table");

	suite_add_tcase(suite, tc);
	tcase_add_loop_test(tc, each_row_gives_its_expected_action, 0, ARRAY_SIZE(situations));
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
