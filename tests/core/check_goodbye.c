/* SPDX-License-Identifier: MIT */
/* Tests which values stay in the store if the daemon ends together with its client. */
#include "config.h"

#include "core/release_again.h"
#include "core/verbs/goodbye.h"
#include "core_world.h"
#include "tests/support/suite.h"

struct unconfirmed {
	unsigned n;
	int64_t until_us; /* of the last one */
};

static void count_unconfirmed(void *arg, const struct mutex *mutex, const char *value,
			      int64_t until_us)
{
	struct unconfirmed *unconfirmed = arg;

	ck_assert(goodbye_is_unconfirmed(mutex, value));
	unconfirmed->n++;
	unconfirmed->until_us = until_us;
}

static struct unconfirmed find_unconfirmed(void)
{
	struct unconfirmed unconfirmed = {0};

	goodbye_list_unconfirmed(world_mutex(), count_unconfirmed, &unconfirmed);
	ck_assert_int_eq(goodbye_has_unconfirmed(world_mutex()), unconfirmed.n > 0);
	return unconfirmed;
}

/* Lets time pass until the core sends a RELEASE, and answers that the value is not there. */
static void confirm_cleanup(bool settled)
{
	struct store_op *op;

	for (int ms = 0; world_n_open() == 0 && ms < 10000; ms++)
		world_pass_ms(1);
	op = world_expect(STORE_RELEASE);
	op->settled = settled;
	world_answer(op, STORE_GONE);
}

START_TEST(ended_lock_is_a_stray_until_the_store_confirms)
{
	const int64_t end_us = world_now_us + 60 * SECOND_US;

	world_hold_ttl(&acquire_a, &a, 60000, false);
	ck_assert_uint_eq(find_unconfirmed().n, 0);
	ck_assert(!goodbye_is_unconfirmed(world_mutex(), acquire_a.token));
	ck_assert_int_eq(goodbye_stays_until_us(table_lock_of(table, &a.holder)), end_us);
	world_pass_ms(1000);
	goodbye_give_up_lock(table_lock_of(table, &a.holder));
	ck_assert_int_eq(find_unconfirmed().until_us, end_us);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(find_unconfirmed().n, 0);
	ck_assert(!goodbye_is_unconfirmed(world_mutex(), acquire_a.token));
}
END_TEST

START_TEST(a_handoff_may_leave_either_value)
{
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 1000);
	goodbye_give_up_lock(table_lock_of(table, &a.holder));
	ck_assert_uint_eq(find_unconfirmed().n, 2);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_uint_eq(find_unconfirmed().n, 0);
}
END_TEST

START_TEST(a_lost_acquire_is_a_stray_while_it_can_still_arrive)
{
	world_acquire_ttl(&acquire_a, &a, 0, 600000, false);
	ck_assert_int_eq(find_unconfirmed().until_us, world_now_us + 600 * SECOND_US);
	for (int ms = 0; !acquire_a.done && ms < 10000; ms++) {
		if (world_n_open() > 0)
			world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
		world_pass_ms(1);
	}
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(find_unconfirmed().n, 1);
	ck_assert(!goodbye_is_unconfirmed(world_mutex(), "another value"));
	confirm_cleanup(false);
	ck_assert_uint_eq(find_unconfirmed().n, 1);
	confirm_cleanup(true);
	ck_assert_uint_eq(find_unconfirmed().n, 0);
}
END_TEST

START_TEST(a_later_request_gets_a_short_lease_that_covers_its_hold)
{
	static const struct {
		int64_t ttl_ms, hold_ms, cut_ms;
	} rows[] = {{60000, 0, GOODBYE_TTL_MS}, {60000, 30000, 30000}, {1000, 0, 1000}};
	struct lock_request request = {
		.options = {.ttl_ms = rows[_i].ttl_ms, .hold_ms = rows[_i].hold_ms},
	};

	goodbye_cut_request(world_mutex(), &request);
	ck_assert_int_eq(request.options.ttl_ms, rows[_i].cut_ms);
	ck_assert_int_eq(request.options.renew, rows[_i].cut_ms < rows[_i].ttl_ms);
}
END_TEST

START_TEST(shutdown_shortens_a_claim_that_outlasts_its_lock)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_reload("key");
	world_hold_ttl(&acquire_a, &a, 3600000, true);
	world_acquire_ttl(&acquire_b, &b, CLOCK_NEVER, 60000, true);
	world_release(&release, acquire_a.token);
	OUTCOME(acquire_b, OUTCOME_OK);
	table_expect_shutdown(table);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 60000);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

/* ------------------------------------------------------------------ repeated releases */

static void begin_with_sentinel(void)
{
	world_store.has_judges = true;
	world_store.failover_risk = FAILOVER_RISK_NONE;
	world_store.changed_us = 0;
	world_store_refusal = NULL;
	world_n_confirming = 1;
	world_begin();
	world_hold(&acquire_a, &a);
	world_release_ok(acquire_a.token);
}

/* Return: the number of values for which a GOODBYE has to wait. */
static unsigned confirm_releases(void)
{
	struct unconfirmed unconfirmed = {0};

	release_again_confirm(table, count_unconfirmed, &unconfirmed);
	return unconfirmed.n;
}

START_TEST(last_release_is_repeated_once_for_all_who_leave)
{
	world_hold(&acquire_b, &b);
	world_release_ok(acquire_b.token);
	ck_assert_uint_eq(confirm_releases(), 1);
	ck_assert_uint_eq(confirm_releases(), 1);
	ck_assert_uint_eq(world_n_open(), 1);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, acquire_b.token);
	ck_assert(world_first()->release.awaits_replicas);
	confirm_cleanup(true);
	ck_assert_uint_eq(confirm_releases(), 0);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

START_TEST(repeat_goes_on_until_the_new_master_has_answered)
{
	confirm_releases();
	world_expect(STORE_RELEASE)->is_unreplicated = true;
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	ck_assert_uint_eq(find_unconfirmed().n, 1);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(200);
	ck_assert(!world_expect(STORE_RELEASE)->release.awaits_replicas);
	while (world_n_open() > 0) {
		confirm_cleanup(true);
		world_pass_ms(1);
	}
	ck_assert_uint_eq(find_unconfirmed().n, 0);
}
END_TEST

START_TEST(release_before_a_known_failover_is_repeated_at_once)
{
	world_n_confirming = 0;
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	ck_assert_uint_eq(confirm_releases(), 1);
	ck_assert(!world_expect(STORE_RELEASE)->release.awaits_replicas);
	confirm_cleanup(true);
}
END_TEST

enum { PLAIN_URL, NO_REPLICA, HIDDEN_REPLICA, OUTAGE, LONG_AGO, N_EXCEPTIONS };

START_TEST(release_is_not_repeated_where_that_would_be_useless)
{
	world_store.has_judges = _i != PLAIN_URL;
	world_n_confirming = _i != NO_REPLICA;
	world_store.failover_risk =
		_i == HIDDEN_REPLICA ? FAILOVER_RISK_NO_INFO : FAILOVER_RISK_NONE;
	world_store_refusal = _i == OUTAGE ? "too_few_replicas" : NULL;
	world_pass_ms(_i == LONG_AGO ? 3001 : 0);
	ck_assert_uint_eq(confirm_releases(), 0);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/goodbye");
	TCase *tc = tcase_create("goodbye");

	tcase_add_checked_fixture(tc, world_begin, world_end);
	tcase_add_test(tc, ended_lock_is_a_stray_until_the_store_confirms);
	tcase_add_test(tc, a_handoff_may_leave_either_value);
	tcase_add_test(tc, a_lost_acquire_is_a_stray_while_it_can_still_arrive);
	tcase_add_loop_test(tc, a_later_request_gets_a_short_lease_that_covers_its_hold, 0, 3);
	tcase_add_test(tc, shutdown_shortens_a_claim_that_outlasts_its_lock);
	suite_add_tcase(suite, tc);
	tc = tcase_create("repeats");
	tcase_add_checked_fixture(tc, begin_with_sentinel, world_end);
	tcase_add_test(tc, last_release_is_repeated_once_for_all_who_leave);
	tcase_add_test(tc, repeat_goes_on_until_the_new_master_has_answered);
	tcase_add_test(tc, release_before_a_known_failover_is_repeated_at_once);
	tcase_add_loop_test(tc, release_is_not_repeated_where_that_would_be_useless, 0,
			    N_EXCEPTIONS);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
