/* SPDX-License-Identifier: MIT */
/* Which commands a held lock causes, and which leases follow from renewals and EXTEND. */
#include "config.h"

#include <string.h>

#include "core/adopt.h"
#include "core/grants/renew.h"
#include "core/slot/lock.h"
#include "core/slot/slot.h"
#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "core_world.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

enum { STEP_MS = 50, HOUR_MS = 3600000 };

/* Begins with client a as the holder. */
static struct lock *begin_with(struct lock_options options)
{
	world_begin();
	world_acquire_as(&acquire_a, &a, (struct lock_request){.options = options});
	world_answer_ok(STORE_ACQUIRE, 7);
	return view_find_any_lock(world_mutex(), acquire_a.token);
}

/* Client b gets a lock inside @parent. */
static void nest_in(struct lock *parent)
{
	struct enclosing_locks enclosing = {.policy = NEST_ALWAYS, .n = 1, .locks[0].lock = parent};

	world_acquire_as(&acquire_b, &b, (struct lock_request){.enclosing = &enclosing});
	OUTCOME(acquire_b, OUTCOME_OK);
}

/* Lets time pass, and gives each command this answer. Return: the number of EXTENDs. */
static int pass_ms(int64_t ms, enum store_status status)
{
	int n_extends = 0;

	for (; ms > 0; ms -= STEP_MS) {
		world_pass_ms(STEP_MS);
		if (!world_first())
			continue;
		n_extends += world_first()->verb == STORE_EXTEND;
		world_reply(world_first()->verb, status);
	}
	return n_extends;
}

/* ------------------------------------------------------------------ renewals */

static const struct {
	struct lock_options options;
	int64_t host_timeout_ms;
	bool announce, in_process;
	int n_renewals; /* in 12 s */
} rates[] = {
	{.options = {.renew = true}, .n_renewals = 0},
	{.options = {.renew = true}, .announce = true, .n_renewals = 1},
	{.options = {.renew = true}, .announce = true, .in_process = true, .n_renewals = 0},
	{.options = {.renew = true}, .host_timeout_ms = HOUR_MS, .n_renewals = 1},
	{.options = {.renew = false}, .announce = true, .n_renewals = 0},
	{.options = {.shared = true}, .n_renewals = 0},
	/* A shared lock also asks for writers a second after its grant. */
	{.options = {.shared = true}, .announce = true, .n_renewals = 2},
	{.options = {.shared = true, .renew = true}, .announce = true, .n_renewals = 2},
};

START_TEST(long_lease_is_renewed_early_only_as_a_sign_of_life)
{
	world_settings.ttl_ms = HOUR_MS;
	world_settings.host_timeout_ms = rates[_i].host_timeout_ms;
	world_settings.announce = rates[_i].announce;
	world_store.in_process = rates[_i].in_process;
	begin_with(rates[_i].options);
	ck_assert_int_eq(pass_ms(12000, STORE_OK), rates[_i].n_renewals);
}
END_TEST

START_TEST(comparison_soon_after_a_renewal_does_not_renew)
{
	world_settings.announce = true;
	begin_with((struct lock_options){.ttl_ms = HOUR_MS, .renew = true});
	world_pass_ms(2000);
	world_acquire(&acquire_b, &b, 0);
	world_reply(STORE_CHECK, STORE_OK);
}
END_TEST

START_TEST(shared_claim_is_renewed_before_its_lock_outlasts_it)
{
	const struct lock *lock =
		begin_with((struct lock_options){.shared = true, .renew = true, .ttl_ms = 600});

	ck_assert_int_eq(pass_ms(view_lock_claim(lock)->lease.ttl_us / MS_US / 3, STORE_OK), 1);
}
END_TEST

START_TEST(reader_gets_its_whole_lease_after_a_slow_grant)
{
	world_begin();
	world_share(&acquire_a, &a, CLOCK_NEVER, 10000);
	world_pass_ms(900);
	world_answer_ok(STORE_ACQUIRE, 7);
	pass_ms(9800, STORE_OK);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 0);
}
END_TEST

START_TEST(waiter_does_not_prolong_a_fixed_lease)
{
	begin_with((struct lock_options){.shared = _i});
	world_acquire_as(&acquire_b, &b,
			 (struct lock_request){.wait_us = CLOCK_NEVER, .options.shared = !_i});
	ck_assert_int_eq(pass_ms(8000, STORE_OK), 0);
}
END_TEST

START_TEST(renewal_for_a_waiter_leaves_the_holder_its_fixed_lease)
{
	struct lock *lock;

	world_settings.handoff = HANDOFF_LOCAL;
	lock = begin_with((struct lock_options){0});
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	ck_assert_int_gt(pass_ms(8000, STORE_OK), 0);
	ck_assert_int_lt(view_lock_left_us(lock), 2 * SECOND_US);
	ck_assert_uint_eq(a.n_expiring, 1);
}
END_TEST

START_TEST(long_claim_is_cut_for_a_lock_with_the_host_timeout)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_settings.host_timeout_ms = 30000;
	begin_with((struct lock_options){.ttl_ms = HOUR_MS});
	world_acquire_ttl(&acquire_b, &b, CLOCK_NEVER, 30000, true);
	world_release(&release, acquire_a.token);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 30000);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

/* A shared lock in a server, one in memory, and an exclusive lock. */
START_TEST(writer_is_announced_only_to_hosts_that_could_join)
{
	world_store.in_process = _i == 1;
	begin_with((struct lock_options){.shared = _i < 2});
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_pass_ms(4000);
	ck_assert_int_eq(world_expect(STORE_CHECK)->writer_ms, _i == 0 ? WRITER_MS : 0);
	pass_ms(500, STORE_OK);
}
END_TEST

START_TEST(try_needs_no_comparison_with_the_memory)
{
	world_store.in_process = true;
	begin_with((struct lock_options){0});
	world_pass_ms(1);
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
}
END_TEST

START_TEST(try_needs_no_comparison_of_a_parent_that_has_ended)
{
	nest_in(begin_with((struct lock_options){0}));
	world_release(&release, acquire_a.token);
	world_pass_ms(1);
	ck_assert(!renew_has_unchecked_lock(world_mutex(), world_now_us));
}
END_TEST

START_TEST(try_needs_no_comparison_of_a_reservation)
{
	begin_with((struct lock_options){0});
	world_acquire_as(&acquire_b, &b, (struct lock_request){.options.keep_ms = HOUR_MS});
	pass_ms(STEP_MS, STORE_OK);
	world_release(&release, acquire_a.token);
	pass_ms(500, STORE_OK);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex())->placeholder);
	world_acquire(&acquire_c, &c, 0);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
}
END_TEST

START_TEST(detached_slot_is_compared_for_a_try)
{
	world_settings.n_slots = 2;
	world_begin();
	acquire_a.request = (struct lock_request){.owner = table_nobody(table)};
	world_request(&acquire_a, REQUEST_ACQUIRE);
	world_give_slot(1, 7);
	world_pass_ms(1);
	ck_assert(renew_has_unchecked_lock(world_mutex(), world_now_us));
}
END_TEST

/* The comparison is still open, or has failed. */
START_TEST(refused_client_does_not_repeat_a_comparison)
{
	begin_with((struct lock_options){0});
	world_pass_ms(3400);
	if (_i)
		world_reply(STORE_CHECK, STORE_REFUSED);
	renew_check_old(world_mutex());
	if (!_i)
		world_reply(STORE_CHECK, STORE_OK);
	ck_assert_int_gt(renew_due_us(&world_mutex()->first_slot), world_now_us);
}
END_TEST

START_TEST(idle_daemon_compares_at_multiples_of_800_ms)
{
	struct lock *lock = begin_with((struct lock_options){.ttl_ms = HOUR_MS});

	for (int i = 0; i < 2; i++) {
		world_pass_ms(100);
		world_extend(&extend, acquire_a.token, 0);
		world_reply(STORE_EXTEND, STORE_OK);
		ck_assert_int_eq(renew_due_us(lock->slot) % (800 * MS_US), 0);
	}
}
END_TEST

static const struct {
	unsigned n_mutexes;
	int64_t grid_ms;
} grids[] = {{6400, 800}, {6401, 400}, {1000000, 50}};

START_TEST(many_mutexes_are_compared_on_a_finer_grid)
{
	struct slot *slot = begin_with((struct lock_options){.ttl_ms = HOUR_MS})->slot;
	int64_t due_us;

	table->by_name->hh.tbl->num_items = grids[_i].n_mutexes; /* for HASH_COUNT() */
	due_us = renew_due_us(slot);
	while (renew_due_us(slot) == due_us)
		slot->claim.confirmed_us += MS_US;
	ck_assert_int_eq(renew_due_us(slot) - due_us, grids[_i].grid_ms * MS_US);
	table->by_name->hh.tbl->num_items = 1;
}
END_TEST

/* A time in the past would put the comparison before the overdue timers of other locks. */
START_TEST(immediate_comparison_is_due_now)
{
	const struct lock *lock = begin_with((struct lock_options){0});

	renew_check_by(world_mutex(), 0);
	ck_assert_int_eq(renew_due_us(lock->slot), world_now_us);
}
END_TEST

START_TEST(free_mutex_is_not_compared)
{
	world_begin();
	mutex_step(world_mutex(),
		   &(struct mutex_event){EVENT_STORE_CHANGED, .by_us = world_now_us + MS_US});
	world_pass_ms(STEP_MS);
	ck_assert_uint_eq(world_n_commands, 0);
}
END_TEST

START_TEST(stopping_daemon_renews_a_lock_whose_holder_it_has_told)
{
	begin_with((struct lock_options){.renew = true});
	world_pass_ms(3000);
	table_stop(table);
	ck_assert_int_eq(a.reason, LOST_SHUTDOWN);
	ck_assert_int_eq(pass_ms(500, STORE_OK), 1);
}
END_TEST

START_TEST(fence_counter_is_kept_only_while_a_holder_listens)
{
	const bool is_shared = _i;

	world_settings.listen_for_loss = true;
	begin_with((struct lock_options){.ttl_ms = 2400, .renew = true, .shared = is_shared});
	world_pass_ms(900);
	ck_assert(!world_first()->fence.keep);
	pass_ms(200, STORE_OK);
	world_pass_ms(900);
	ck_assert_int_eq(world_first()->fence.keep, !is_shared);
	pass_ms(200, STORE_OK);
}
END_TEST

START_TEST(renewal_for_a_reader_ends_the_outage)
{
	begin_with((struct lock_options){.shared = true});
	world_share(&acquire_b, &b, CLOCK_NEVER, HOUR_MS);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_reply(STORE_EXTEND, STORE_REFUSED);
	ck_assert(world_mutex()->pending->failure.any);
	world_pass_ms(400);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert(!world_mutex()->pending->failure.any);
	pass_ms(STEP_MS, STORE_OK);
}
END_TEST

/* A server that refuses writes still answers a comparison. */
START_TEST(comparison_does_not_end_the_outage_for_a_reader)
{
	begin_with((struct lock_options){.shared = true});
	world_pass_ms(1000);
	world_share(&acquire_b, &b, CLOCK_NEVER, HOUR_MS);
	ck_assert_uint_eq(world_n_open(), 2);
	world_answer(TAILQ_NEXT(world_first(), entry), STORE_REFUSED);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert(world_mutex()->pending->failure.any);
}
END_TEST

/* A server without free memory refuses new keys, but extends the old ones. */
START_TEST(renewal_of_one_slot_does_not_end_the_outage_for_another)
{
	world_settings.n_slots = 2;
	world_settings.renew = true;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_pass_ms(3400);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 2);
	world_answer(TAILQ_NEXT(world_first(), entry), STORE_REFUSED);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert(world_mutex()->pending->failure.any);
}
END_TEST

START_TEST(long_shared_claim_is_cut_at_its_next_comparison)
{
	world_store.in_process = _i; /* then no other host waits for its end */
	world_settings.announce = true;
	begin_with((struct lock_options){.shared = true, .ttl_ms = HOUR_MS});
	world_settings.renew = !world_store.in_process;
	world_mutex()->first_slot.claim.has_margin = !_i; /* or b would cause a renewal at once */
	world_share(&acquire_b, &b, 0, 0);
	world_release(&release, acquire_a.token);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_int_eq(pass_ms(1500, STORE_OK), !world_store.in_process);
}
END_TEST

START_TEST(stopping_daemon_renews_a_claim_with_a_lock_that_stays)
{
	struct lock *lock = begin_with((struct lock_options){.shared = true, .renew = true});

	acquire_b.request = (struct lock_request){.owner = table_nobody(table),
						  .options = {.shared = true, .renew = true}};
	world_request(&acquire_b, REQUEST_ACQUIRE);
	table_stop(table);
	ck_assert_int_ne(renew_due_us(lock->slot), CLOCK_NEVER);
}
END_TEST

START_TEST(reader_that_needs_a_renewal_fails_with_it)
{
	begin_with((struct lock_options){.shared = true});
	world_share(&acquire_b, &b, CLOCK_NEVER, HOUR_MS);
	world_expect(STORE_EXTEND)->lasting = true;
	world_reply(STORE_EXTEND, STORE_REFUSED);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
}
END_TEST

START_TEST(reader_behind_a_writer_of_another_host_causes_no_renewal)
{
	begin_with((struct lock_options){.shared = true});
	world_pass_ms(1000);
	world_expect(STORE_CHECK)->writer_waits = true;
	world_reply(STORE_CHECK, STORE_OK);
	world_share(&acquire_b, &b, CLOCK_NEVER, HOUR_MS);
	ck_assert_uint_eq(world_n_open(), 0);
}
END_TEST

START_TEST(hold_keeps_a_lock_through_failed_renewals_until_it_ends)
{
	struct lock *lock = begin_with((struct lock_options){.renew = true, .hold_ms = 30000});

	ck_assert_int_eq(pass_ms(4000, STORE_OK), 1);
	pass_ms(20000, STORE_REFUSED);
	ck_assert_uint_eq(a.n_lost, 0);
	ck_assert_int_le(lock->lease.end_us, lock->hold_until_us);
}
END_TEST

/* Client a has a lock whose value stays for a long hold, and a renewal is open. */
static struct lock *begin_renewal_within_hold(void)
{
	struct lock *lock = begin_with((struct lock_options){.renew = true, .hold_ms = HOUR_MS});

	pass_ms(4000, STORE_OK);
	world_pass_ms(3000);
	world_expect(STORE_EXTEND);
	return lock;
}

START_TEST(hold_renews_a_lock_whose_holder_was_told_of_a_stop)
{
	struct lock *lock = begin_renewal_within_hold();
	const int64_t end_us = view_lock_end_us(lock);

	lock_stop(lock);
	world_reply(STORE_EXTEND, STORE_REFUSED);
	ck_assert_int_gt(view_lock_end_us(lock), end_us);
}
END_TEST

/* The previous daemon renewed the lock for an owner that its journal could not identify. */
START_TEST(hold_does_not_renew_an_adopted_lock_without_an_owner)
{
	struct lock lock = {0};
	struct claim claim = {0};

	world_begin();
	token_make(table->env.entropy, claim.value);
	claim.lease = lease_make(world_now_us, HOUR_MS * MS_US);
	strcpy(lock.token, claim.value);
	lock.owner = table_nobody(table);
	lock.lease = lease_make(world_now_us, 10 * SECOND_US);
	lock.hold_until_us = claim.lease.end_us;
	adopt_lock(table, world_mutex(), &lock, &claim);
	pass_ms(5000, STORE_REFUSED);
	ck_assert_int_eq(view_lock_end_us(view_first_lock(world_mutex())), lock.lease.end_us);
}
END_TEST

START_TEST(hold_leaves_a_lock_under_an_internal_claim_to_its_timer)
{
	struct lock *lock;
	int64_t end_us;

	world_settings.handoff = HANDOFF_LOCAL;
	lock = begin_with((struct lock_options){.renew = true, .hold_ms = HOUR_MS});
	pass_ms(4000, STORE_OK);
	world_pass_ms(3000);
	end_us = view_lock_end_us(lock);
	world_reply(STORE_CHECK, STORE_REFUSED);
	ck_assert_int_eq(view_lock_end_us(lock), end_us);
}
END_TEST

START_TEST(hold_does_not_revive_a_lock_that_has_expired)
{
	world_now_us = view_lock_end_us(begin_renewal_within_hold());
	world_reply(STORE_EXTEND, STORE_REFUSED);
	pass_ms(500, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 1);
}
END_TEST

START_TEST(reply_to_a_renewal_keeps_the_lease_of_a_later_extend)
{
	struct lock *lock = begin_renewal_within_hold();

	world_extend(&extend, acquire_a.token, 0);
	OUTCOME(extend, OUTCOME_OK);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_eq(view_lock_left_us(lock) / MS_US, extend.request.ttl_left_ms);
}
END_TEST

/* The parent renews its own lease after the command was sent, and then takes its child's ttl. */
START_TEST(reply_to_a_renewal_keeps_the_later_lease_of_a_parent)
{
	struct lock *lock;
	int64_t end_us;

	world_settings.handoff = HANDOFF_LOCAL;
	lock = begin_with(
		(struct lock_options){.renew = true, .ttl_ms = world_settings.ttl_ms - 1});
	nest_in(lock);
	world_pass_ms(3400);
	world_release(&release, acquire_a.token);
	end_us = lock->lease.end_us;
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_eq(lock->lease.end_us, end_us);
}
END_TEST

START_TEST(goodbye_overrides_an_extend_whose_reply_was_lost)
{
	struct lock *lock = begin_with((struct lock_options){.ttl_ms = GOODBYE_TTL_MS + 500});

	world_extend(&extend, acquire_a.token, HOUR_MS);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	goodbye_cut_lease(lock);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, GOODBYE_TTL_MS);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

/* ------------------------------------------------------------------ EXTEND */

static const struct {
	int64_t ttl_ms;
	bool renew, in_process;
} not_lasting[] = {
	{LEASE_LASTING_MS, .renew = false, .in_process = true},
	{LEASE_LASTING_MS, .renew = true, .in_process = false},
	{LEASE_LASTING_MS + 1, .renew = true, .in_process = true},
};

START_TEST(extend_shortens_a_long_lease_that_the_client_chose)
{
	world_store.in_process = not_lasting[_i].in_process;
	begin_with((struct lock_options){.ttl_ms = not_lasting[_i].ttl_ms,
					 .renew = not_lasting[_i].renew});
	world_extend(&extend, acquire_a.token, 5000);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 5000);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

START_TEST(extend_within_a_hold_needs_a_command_only_for_a_new_ttl)
{
	begin_with((struct lock_options){.renew = true, .hold_ms = HOUR_MS});
	pass_ms(4000, STORE_OK);
	world_extend(&extend, acquire_a.token, 0);
	OUTCOME(extend, OUTCOME_OK);
	world_extend(&extend, acquire_a.token, 20000);
	world_reply(STORE_EXTEND, STORE_OK);
}
END_TEST

START_TEST(extend_needs_a_command_if_the_store_lacks_the_hold_of_a_child)
{
	struct lock *lock = begin_with((struct lock_options){0});
	struct enclosing_locks enclosing = {.policy = NEST_ALWAYS, .n = 1, .locks[0].lock = lock};

	world_acquire_as(
		&acquire_b, &b,
		(struct lock_request){.options.hold_ms = HOUR_MS, .enclosing = &enclosing});
	world_pass_ms(2000);
	world_extend(&extend, acquire_a.token, 0);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_gt(extend.request.ttl_left_ms, 9000);
}
END_TEST

START_TEST(extend_sets_the_ttl_even_if_the_end_stays_the_same)
{
	const struct lock *lock = begin_with((struct lock_options){0});

	world_now_us = view_lock_end_us(lock) - lease_make(0, 8 * SECOND_US).end_us;
	world_extend(&extend, acquire_a.token, 8000);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_eq(lock->lease.ttl_us, 8 * SECOND_US);
}
END_TEST

START_TEST(extend_whose_reply_was_lost_limits_a_longer_one)
{
	struct lock *lock = begin_with((struct lock_options){0});

	world_extend(&extend, acquire_a.token, 20000);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	world_extend(&extend, acquire_a.token, HOUR_MS);
	world_expect(STORE_EXTEND)->settled = false; /* the first one may still arrive */
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_lt(lease_left_us(&lock->lease, world_now_us), 20 * SECOND_US);
}
END_TEST

START_TEST(extend_that_succeeds_after_the_release_makes_the_expiry_unknown)
{
	const enum store_status status = _i ? STORE_OK : STORE_REFUSED;
	const struct slot *slot = begin_with((struct lock_options){0})->slot;

	world_extend(&extend, acquire_a.token, HOUR_MS);
	world_release(&release, acquire_a.token);
	world_reply(STORE_EXTEND, status);
	ck_assert_int_eq(slot_gone_us(slot) == CLOCK_NEVER, status == STORE_OK);
	world_reply(STORE_RELEASE, STORE_OK);
}
END_TEST

START_TEST(extend_of_a_child_sends_no_command)
{
	nest_in(begin_with((struct lock_options){0}));
	world_extend(&extend, acquire_b.token, 1000);
	OUTCOME(extend, OUTCOME_OK);
}
END_TEST

START_TEST(lock_that_has_ended_is_not_extended)
{
	struct lock *lock = begin_with((struct lock_options){0});

	if (_i == 0) {
		lock_stop(lock);
	} else if (_i == 1) {
		nest_in(lock);
		world_release(&release, acquire_a.token);
	} else {
		world_now_us = view_lock_end_us(lock); /* its timer has not run yet */
	}
	world_extend(&extend, acquire_a.token, HOUR_MS);
	OUTCOME(extend, OUTCOME_UNLOCK_FAIL);
	ck_assert_int_eq(pass_ms(STEP_MS, STORE_OK), 0);
}
END_TEST

START_TEST(open_extend_fails_if_only_a_child_keeps_the_lock)
{
	nest_in(begin_with((struct lock_options){0}));
	world_extend(&extend, acquire_a.token, HOUR_MS);
	world_release(&release, acquire_a.token);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_UNLOCK_FAIL);
}
END_TEST

static bool was_key_gone;

static void note_end(void *, const struct lock *lock, const enum lost_reason *,
		     struct lock_request *)
{
	was_key_gone = lock->slot->key_is_gone;
}

START_TEST(extend_reports_a_key_that_is_gone_or_taken)
{
	begin_with((struct lock_options){0});
	table->env.lock_ended = note_end;
	world_extend(&extend, acquire_a.token, HOUR_MS);
	world_reply(STORE_EXTEND, _i ? STORE_GONE : STORE_HELD);
	OUTCOME(extend, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(was_key_gone, _i);
}
END_TEST

START_TEST(readers_that_extend_together_get_their_own_leases)
{
	const int64_t b_ms = _i ? 30000 : 60000, c_ms = _i ? 90000 : 15000;
	struct call third_extend;

	begin_with((struct lock_options){.shared = true});
	world_share(&acquire_b, &b, 0, 0);
	world_share(&acquire_c, &c, 0, 0);
	world_extend(&extend, acquire_a.token, 20000);
	world_extend(&second_extend, acquire_b.token, b_ms);
	world_extend(&third_extend, acquire_c.token, c_ms);
	while (world_first())
		world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_eq(extend.request.ttl_left_ms, lease_make(0, 20 * SECOND_US).end_us / MS_US);
	ck_assert_int_eq(second_extend.request.ttl_left_ms,
			 lease_make(0, b_ms * MS_US).end_us / MS_US);
	ck_assert_int_eq(third_extend.request.ttl_left_ms,
			 lease_make(0, c_ms * MS_US).end_us / MS_US);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("renew");
	TCase *tc = tcase_create("renew");

	tcase_add_checked_fixture(tc, NULL, world_end);
	tcase_add_loop_test(tc, long_lease_is_renewed_early_only_as_a_sign_of_life, 0,
			    ARRAY_SIZE(rates));
	tcase_add_test(tc, comparison_soon_after_a_renewal_does_not_renew);
	tcase_add_test(tc, shared_claim_is_renewed_before_its_lock_outlasts_it);
	tcase_add_test(tc, reader_gets_its_whole_lease_after_a_slow_grant);
	tcase_add_loop_test(tc, waiter_does_not_prolong_a_fixed_lease, 0, 2);
	tcase_add_test(tc, renewal_for_a_waiter_leaves_the_holder_its_fixed_lease);
	tcase_add_test(tc, long_claim_is_cut_for_a_lock_with_the_host_timeout);
	tcase_add_loop_test(tc, writer_is_announced_only_to_hosts_that_could_join, 0, 3);
	tcase_add_test(tc, try_needs_no_comparison_with_the_memory);
	tcase_add_test(tc, try_needs_no_comparison_of_a_parent_that_has_ended);
	tcase_add_test(tc, try_needs_no_comparison_of_a_reservation);
	tcase_add_test(tc, detached_slot_is_compared_for_a_try);
	tcase_add_loop_test(tc, refused_client_does_not_repeat_a_comparison, 0, 2);
	tcase_add_test(tc, idle_daemon_compares_at_multiples_of_800_ms);
	tcase_add_loop_test(tc, many_mutexes_are_compared_on_a_finer_grid, 0, ARRAY_SIZE(grids));
	tcase_add_test(tc, immediate_comparison_is_due_now);
	tcase_add_test(tc, free_mutex_is_not_compared);
	tcase_add_test(tc, stopping_daemon_renews_a_lock_whose_holder_it_has_told);
	tcase_add_loop_test(tc, fence_counter_is_kept_only_while_a_holder_listens, 0, 2);
	tcase_add_test(tc, renewal_for_a_reader_ends_the_outage);
	tcase_add_test(tc, comparison_does_not_end_the_outage_for_a_reader);
	tcase_add_test(tc, renewal_of_one_slot_does_not_end_the_outage_for_another);
	tcase_add_loop_test(tc, long_shared_claim_is_cut_at_its_next_comparison, 0, 2);
	tcase_add_test(tc, stopping_daemon_renews_a_claim_with_a_lock_that_stays);
	tcase_add_test(tc, reader_that_needs_a_renewal_fails_with_it);
	tcase_add_test(tc, reader_behind_a_writer_of_another_host_causes_no_renewal);
	tcase_add_test(tc, hold_keeps_a_lock_through_failed_renewals_until_it_ends);
	tcase_add_test(tc, hold_renews_a_lock_whose_holder_was_told_of_a_stop);
	tcase_add_test(tc, hold_does_not_renew_an_adopted_lock_without_an_owner);
	tcase_add_test(tc, hold_leaves_a_lock_under_an_internal_claim_to_its_timer);
	tcase_add_test(tc, hold_does_not_revive_a_lock_that_has_expired);
	tcase_add_test(tc, reply_to_a_renewal_keeps_the_lease_of_a_later_extend);
	tcase_add_test(tc, reply_to_a_renewal_keeps_the_later_lease_of_a_parent);
	tcase_add_test(tc, goodbye_overrides_an_extend_whose_reply_was_lost);
	tcase_add_loop_test(tc, extend_shortens_a_long_lease_that_the_client_chose, 0,
			    ARRAY_SIZE(not_lasting));
	tcase_add_test(tc, extend_within_a_hold_needs_a_command_only_for_a_new_ttl);
	tcase_add_test(tc, extend_needs_a_command_if_the_store_lacks_the_hold_of_a_child);
	tcase_add_test(tc, extend_sets_the_ttl_even_if_the_end_stays_the_same);
	tcase_add_test(tc, extend_whose_reply_was_lost_limits_a_longer_one);
	tcase_add_loop_test(tc, extend_that_succeeds_after_the_release_makes_the_expiry_unknown, 0,
			    2);
	tcase_add_test(tc, extend_of_a_child_sends_no_command);
	tcase_add_loop_test(tc, lock_that_has_ended_is_not_extended, 0, 3);
	tcase_add_test(tc, open_extend_fails_if_only_a_child_keeps_the_lock);
	tcase_add_loop_test(tc, extend_reports_a_key_that_is_gone_or_taken, 0, 2);
	tcase_add_loop_test(tc, readers_that_extend_together_get_their_own_leases, 0, 2);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
