/* SPDX-License-Identifier: MIT */
/* The margin by which the key of a renewed lock outlasts its lease. */
#include "config.h"

#include "core/slot/margin.h"
#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "core_world.h"
#include "tests/support/suite.h"

static void acquire(struct call *call, struct client *client, struct lock_options options)
{
	world_acquire_as(call, client,
			 (struct lock_request){.wait_us = CLOCK_NEVER, .options = options});
}

static const struct lock_options renewed = {.ttl_ms = 60000, .renew = true};
static const struct lock_options job = {.ttl_ms = 60000, .renew = true, .job = true};

static const struct {
	struct lock_options options;
	bool is_local;
	int64_t margin_ms;
} margins[] = {
	{{.ttl_ms = 60000, .renew = true}, false, 5000},
	{{.ttl_ms = 60000, .renew = true, .shared = true}, false, 5000},
	{{.ttl_ms = 3000, .renew = true}, false, 1000},
	{{.ttl_ms = 60000}, false, 0},
	{{.ttl_ms = 60000, .renew = true, .job = true}, false, 0},
	{{.ttl_ms = 60000, .renew = true}, true, 0},
};

START_TEST(only_renewed_locks_of_libraries_have_a_margin)
{
	world_store.in_process = margins[_i].is_local;
	acquire(&acquire_a, &a, margins[_i].options);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->margin_ms, margins[_i].margin_ms);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_extend(&extend, acquire_a.token, 90000);
	if (!margins[_i].is_local)
		ck_assert_int_eq(world_expect(STORE_EXTEND)->margin_ms > 0,
				 margins[_i].margin_ms > 0);
	world_forget();
}
END_TEST

START_TEST(margin_does_not_shorten_the_lease)
{
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert_int_eq(view_first_lock_left_us(world_mutex()), 59398 * MS_US);
}
END_TEST

START_TEST(library_that_gets_the_claim_of_a_job_gets_a_margin)
{
	acquire(&acquire_a, &a, job);
	acquire(&acquire_b, &b, renewed);
	request_cancel(&acquire_a.request);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_pass_ms(0);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->margin_ms, 5000);
	world_reply(STORE_EXTEND, STORE_OK);
	world_pass_ms(100);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

START_TEST(holder_that_reports_a_loss_leaves_a_cooldown_for_its_margin)
{
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	release.request = (struct lock_request){.is_lost = true};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	ck_assert_int_eq(world_expect(STORE_COOLDOWN)->ttl_ms, 5053);
	world_reply(STORE_COOLDOWN, STORE_OK);
}
END_TEST

/* The daemon was stopped, and finds the lease over, and the holder's RELEASE in its socket. */
START_TEST(late_release_of_a_lost_lock_leaves_the_key)
{
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_jump_ms(63000);
	ck_assert_uint_eq(a.n_lost, 1);
	world_pass_ms(1);
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

START_TEST(internal_claim_passes_on_only_after_the_margin)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_reload("key");
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	acquire(&acquire_b, &b, (struct lock_options){.ttl_ms = 300, .renew = true});
	acquire(&acquire_c, &c, renewed);
	world_release(&release, acquire_a.token);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_jump_ms(300);
	ck_assert_uint_eq(b.n_lost, 1);
	world_pass_ms(99);
	ck_assert(!acquire_c.done);
	world_pass_ms(1);
	OUTCOME(acquire_c, OUTCOME_OK);
}
END_TEST

START_TEST(shared_claim_is_not_shortened_below_the_margin_of_a_former_holder)
{
	struct store_op *op;

	acquire(&acquire_a, &a,
		(struct lock_options){.ttl_ms = 60000, .renew = true, .shared = true});
	world_answer_ok(STORE_ACQUIRE, 7);
	acquire(&acquire_b, &b,
		(struct lock_options){.ttl_ms = 300, .renew = true, .shared = true});
	OUTCOME(acquire_b, OUTCOME_OK);
	release.request = (struct lock_request){.is_lost = true};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	world_pass_ms(100);
	op = world_expect(STORE_EXTEND);
	ck_assert_int_ge(op->ttl_ms + op->margin_ms, 4900);
	world_forget();
}
END_TEST

START_TEST(internal_claim_exists_during_the_margin)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_reload("key");
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	release.request = (struct lock_request){.is_lost = true};
	strcpy(release.request.token, acquire_a.token);
	world_request(&release, REQUEST_RELEASE);
	world_request(&exists, REQUEST_EXISTS);
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked);
	world_forget();
}
END_TEST

START_TEST(exiting_holder_has_no_margin)
{
	acquire(&acquire_a, &a, renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	goodbye_cut_lease(view_find_any_lock(world_mutex(), acquire_a.token));
	ck_assert_int_eq(world_expect(STORE_EXTEND)->margin_ms, 0);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/margin");
	TCase *tc = tcase_create("margin");

	tcase_add_checked_fixture(tc, world_begin, world_end);
	tcase_add_loop_test(tc, only_renewed_locks_of_libraries_have_a_margin, 0,
			    ARRAY_SIZE(margins));
	tcase_add_test(tc, margin_does_not_shorten_the_lease);
	tcase_add_test(tc, library_that_gets_the_claim_of_a_job_gets_a_margin);
	tcase_add_test(tc, holder_that_reports_a_loss_leaves_a_cooldown_for_its_margin);
	tcase_add_test(tc, late_release_of_a_lost_lock_leaves_the_key);
	tcase_add_test(tc, internal_claim_passes_on_only_after_the_margin);
	tcase_add_test(tc, shared_claim_is_not_shortened_below_the_margin_of_a_former_holder);
	tcase_add_test(tc, internal_claim_exists_during_the_margin);
	tcase_add_test(tc, exiting_holder_has_no_margin);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
