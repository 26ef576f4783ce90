/* SPDX-License-Identifier: MIT */
/* What the core reports to the journal, and recovery after a crash. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/adopt.h"
#include "core/slot/cleanup.h"
#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ the journal */

static char notes[1024];
static uint32_t last_cell;

static void note(const char *what, uint32_t cell)
{
	size_t len = strlen(notes);

	snprintf(notes + len, sizeof(notes) - len, "%s%u ", what, cell);
}

static uint32_t note_claim(struct journal *, const struct mutex *, const char *value, bool)
{
	ck_assert_uint_eq(strlen(value), TOKEN_LEN);
	note("claim", ++last_cell);
	return last_cell;
}

static bool note_grant(struct journal *, uint32_t cell, const struct lock *lock)
{
	ck_assert_uint_eq(lock->shared ? lock->journal_cell : view_lock_claim(lock)->journal_cell,
			  cell);
	note("grant", cell);
	return true;
}

static void note_drop(struct journal *, uint32_t cell)
{
	note("drop", cell);
}

static void note_revoke(struct journal *, uint32_t cell)
{
	note("revoke", cell);
}

static const struct journal_class noting_class = {
	.claim = note_claim,
	.grant = note_grant,
	.drop = note_drop,
	.revoke = note_revoke,
};
static struct journal noting = {.class = &noting_class};

#define NOTED(text)                                                                                \
	do {                                                                                       \
		ck_assert_str_eq(notes, text);                                                     \
		notes[0] = '\0';                                                                   \
	} while (0)

/* ------------------------------------------------------------------ */

/* Values that an earlier process has left in the store. */
static const char left[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
static const char left_too[] = "BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

static void setup(void)
{
	notes[0] = '\0';
	last_cell = 0;
	world_journal = &noting;
	world_store.in_process = false;
}

static void remove_left(struct mutex *mutex, const char *value, bool unsettled, int64_t after_us)
{
	struct claim claim = {.unsettled = unsettled, .journal_cell = 9};

	strcpy(claim.value, value);
	adopt_remove_claim(table, mutex, &claim, after_us);
	table_deliver(table);
}

static void note_outcome(struct lock_request *request)
{
	note("outcome", request->outcome);
}

/* @value: the value in the store */
static struct lock *adopt_as(struct mutex *mutex, struct client *client, int64_t fence,
			     const char *value)
{
	const struct lease lease = lease_make(world_now_us - 1000000, 10000000);
	struct claim claim = {.lease = lease, .journal_cell = 9};
	struct lock lock = {.fence = fence, .lease = lease, .owner = &client->holder};

	strcpy(claim.value, value);
	strcpy(lock.token, left);
	return adopt_lock(table, mutex, &lock, &claim);
}

static struct lock *adopt(struct mutex *mutex, struct client *client, int64_t fence)
{
	return adopt_as(mutex, client, fence, left);
}

START_TEST(claim_is_recorded_before_its_command_and_dropped_afterwards)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	NOTED("claim1 ");
	world_answer_ok(STORE_ACQUIRE, 7);
	NOTED("grant1 ");
	world_release(&release, acquire_a.token);
	NOTED("revoke1 ");
	world_reply(STORE_RELEASE, STORE_OK);
	NOTED("drop1 ");
	world_end();
	NOTED("");
}
END_TEST

START_TEST(handoff_records_both_values_until_it_is_settled)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	NOTED("claim1 grant1 ");
	world_release(&release, acquire_a.token);
	NOTED("revoke1 claim2 ");
	world_answer_ok(STORE_REPLACE, 8);
	NOTED("drop1 grant2 ");
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(failed_acquire_stays_recorded_until_its_value_is_gone)
{
	struct store_op *op;

	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	NOTED("claim1 ");
	op = world_expect(STORE_ACQUIRE);
	op->leftover = true;
	world_answer(op, STORE_REFUSED);
	world_pass_ms(20);
	NOTED("");
	/* Others hold it, or so they say. */
	op = world_expect(STORE_ACQUIRE);
	op->leftover = true;
	world_answer(op, STORE_HELD);
	NOTED("");
	op = world_expect(STORE_RELEASE);
	op->leftover = true;
	world_answer(op, STORE_HELD);
	NOTED("");
	world_pass_ms(50);
	world_reply(STORE_RELEASE, STORE_HELD);
	NOTED("drop1 ");
	ck_assert(!acquire_a.done);
	world_end();
}
END_TEST

START_TEST(released_value_stays_recorded_while_a_command_may_restore_it)
{
	struct store_op *op;

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release(&release, acquire_a.token);
	NOTED("claim1 grant1 revoke1 ");
	op = world_expect(STORE_RELEASE);
	op->leftover = true;
	op->settled = false;
	world_answer(op, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	NOTED("");
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(release_of_a_foreign_lock_is_not_recorded)
{
	world_begin();
	world_release(&release, left);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	NOTED("");
	world_end();
}
END_TEST

START_TEST(broken_lock_stays_recorded_until_it_is_gone)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	NOTED("claim1 grant1 revoke1 ");
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(local_handoff_records_the_next_holder_in_the_same_cell)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	NOTED("claim1 grant1 revoke1 grant1 ");
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(changed_lease_is_recorded)
{
	struct store_op *op;

	world_settings.renew = true;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	NOTED("claim1 grant1 ");
	world_pass_ms(3400);
	op = world_expect(STORE_EXTEND);
	NOTED("grant1 "); /* the open command */
	world_answer(op, STORE_OK);
	NOTED("grant1 ");
	extend = (struct call){.request.options.ttl_ms = 5000};
	strcpy(extend.request.token, acquire_a.token);
	world_request(&extend, REQUEST_EXTEND);
	NOTED("grant1 grant1 "); /* shorter: at once; then the open command */
	world_reply(STORE_EXTEND, STORE_OK);
	NOTED("grant1 ");
	table_drop_holder(table, &a.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(locks_held_at_exit_stay_recorded)
{
	world_begin();
	a.holder.kind = HOLDER_PID;
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	notes[0] = '\0';
	world_end();
	NOTED("");
}
END_TEST

/* Makes the core send a COOLDOWN of 5 s, for a released lock or for an earlier daemon's claim. */
static void start_cooldown(bool is_inherited)
{
	struct claim claim = {.hold_until_us = world_now_us + 5 * SECOND_US};

	if (is_inherited) {
		strcpy(claim.value, left);
		adopt_remove_claim(table, world_mutex(), &claim, 0);
		if (world_store.in_process)
			world_answer_ok(STORE_ACQUIRE, 0);
	} else {
		world_acquire_as(&acquire_a, &a, (struct lock_request){.options.hold_ms = 5000});
		world_answer_ok(STORE_ACQUIRE, 7);
		world_release(&release, acquire_a.token);
	}
	notes[0] = '\0';
}

START_TEST(cooldown_in_memory_stays_recorded_until_its_end)
{
	world_store.in_process = true;
	world_begin();
	start_cooldown(_i);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_pass_ms(4999);
	ck_assert(cleanup_has_cooldown(world_mutex()));
	NOTED("");
	world_pass_ms(1);
	ck_assert(!cleanup_has_cooldown(world_mutex()));
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(cooldown_on_a_server_is_not_recorded)
{
	world_begin();
	start_cooldown(_i);
	world_reply(STORE_COOLDOWN, STORE_OK);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(cooldown_without_a_journal_does_not_delay_a_stop)
{
	world_store.in_process = true;
	world_journal = NULL;
	world_begin();
	start_cooldown(_i);
	world_reply(STORE_COOLDOWN, STORE_OK);
	table_stop(table);
	ck_assert(table_stopped(table));
	world_end();
}
END_TEST

START_TEST(broken_cooldown_is_checked_once_and_dropped)
{
	struct call second_break = {0};

	world_store.in_process = true;
	world_begin();
	start_cooldown(false);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_request(&breaking, REQUEST_BREAK);
	world_request(&second_break, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	world_reply(STORE_BREAK, STORE_GONE);
	world_reply(STORE_COOLDOWN, STORE_GONE);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(adopted_lock_is_checked_at_once_and_released_by_token)
{
	struct lock *lock;

	world_begin();
	lock = adopt(world_mutex(), &a, 7 * 1024 + 3);
	ck_assert_ptr_nonnull(lock);
	ck_assert_int_eq(view_first_lock_left_us(world_mutex()), 8898000);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert_ptr_eq(view_first_lock(world_mutex()), lock);
	world_release(&release, left);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, left);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	NOTED("grant9 revoke9 drop9 ");
	world_end();
}
END_TEST

START_TEST(an_adopted_lock_that_the_store_lost_is_lost)
{
	world_begin();
	adopt(world_mutex(), &a, 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	ck_assert_uint_eq(a.holder.n_owned, 0);
	NOTED("grant9 revoke9 drop9 ");
	world_end();
}
END_TEST

START_TEST(only_one_of_two_conflicting_locks_is_adopted)
{
	world_begin();
	ck_assert_ptr_nonnull(adopt(world_mutex(), &a, 7));
	ck_assert_ptr_null(adopt_as(world_mutex(), &b, 8, left_too));
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 0);
	world_release_ok(left);
	world_end();
}
END_TEST

START_TEST(fences_continue_after_an_adopted_lock)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	adopt_as(world_mutex(), &a, 7 * 1024 + 3, left_too);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, left);
	ck_assert_int_eq(acquire_b.fence, 7 * 1024 + 4);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

static const struct {
	int64_t ttl_ms;
	bool renew;
} kept_leases[] = {{3000, false}, {60000, false}, {60000, true}, {LEASE_LASTING_MS, true}};

START_TEST(adopted_lock_keeps_its_lease)
{
	struct claim claim = {0};
	struct lock lock = {.renew = kept_leases[_i].renew, .owner = &a.holder};

	world_begin();
	claim.lease = lock.lease = lease_make(world_now_us, kept_leases[_i].ttl_ms * MS_US);
	strcpy(claim.value, left);
	strcpy(lock.token, left);
	adopt_lock(table, world_mutex(), &lock, &claim);
	ck_assert_int_eq(view_first_lock(world_mutex())->lease.end_us, lock.lease.end_us);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	world_end();
}
END_TEST

START_TEST(lock_that_outlasts_its_claim_is_lost_as_unavailable)
{
	struct claim claim = {0};
	struct lock lock = {.owner = &a.holder, .acquirer = &a.holder};

	world_begin();
	claim.lease = lease_make(world_now_us, SECOND_US);
	lock.lease = lease_make(world_now_us, 10 * SECOND_US);
	strcpy(claim.value, left);
	strcpy(lock.token, left_too);
	adopt_lock(table, world_mutex(), &lock, &claim);
	world_pass_ms(1000);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_UNAVAILABLE);
	world_forget();
	world_end();
}
END_TEST

/* The store's `settled` covers only the commands of this process. */
START_TEST(lock_adopted_at_a_quorum_is_removed_again_after_release)
{
	world_be_several(false);
	world_begin();
	adopt(world_mutex(), &a, 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	world_release_ok(left);
	world_pass_ms(STORE_UNSETTLED_US / MS_US);
	NOTED("grant9 revoke9 ");
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop9 ");
	world_end();
}
END_TEST

/* Adopts a shared lock under the value `left`. @initial: the first letter of its token */
static struct lock *adopt_shared(struct client *client, char initial)
{
	const struct lease lease = lease_make(world_now_us, 10 * SECOND_US);
	struct claim claim = {.lease = lease, .shared = true, .journal_cell = 9};
	struct lock lock = {.lease = lease, .owner = &client->holder};

	strcpy(claim.value, left);
	strcpy(lock.token, left);
	lock.token[0] = initial;
	return adopt_lock(table, world_mutex(), &lock, &claim);
}

START_TEST(claim_of_two_shared_locks_is_recorded_and_restored_once)
{
	world_store.in_process = true;
	world_begin();
	adopt_shared(&a, 'C');
	adopt_shared(&b, 'D');
	NOTED("claim1 grant9 grant9 ");
	world_answer_ok(STORE_ACQUIRE, 0);
	world_pass_ms(0);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_end();
}
END_TEST

START_TEST(shared_claim_admits_only_shared_locks_until_its_release)
{
	world_begin();
	adopt_shared(&a, 'C');
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert_ptr_null(adopt(world_mutex(), &b, 0));
	table_drop_holder(table, &a.holder);
	ck_assert_ptr_null(adopt_shared(&b, 'D'));
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(waiter_gets_the_lock_after_the_grace_for_a_leftover)
{
	world_begin();
	remove_left(world_mutex(), left, false, world_now_us + 1000000);
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->pttl_ms = 3600000;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_expect(STORE_ACQUIRE)->pttl_ms = 3600000;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, left);
	notes[0] = '\0';
	world_reply(STORE_RELEASE, STORE_OK);
	NOTED("drop9 claim3 ");
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	table_drop_holder(table, &a.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(breaking_another_slot_does_not_shorten_the_grace)
{
	struct claim claim = {.slot_no = 2};

	world_store.in_process = true;
	world_settings.n_slots = 2;
	world_begin();
	strcpy(claim.value, left);
	claim.hold_until_us = world_now_us + 100 * MS_US;
	adopt_remove_claim(table, world_mutex(), &claim, world_now_us + SECOND_US);
	world_give_slot(2, 0);
	breaking.request.slot_no = 1;
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_GONE);
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_removal_is_tried_until_the_store_answers)
{
	world_begin();
	remove_left(world_mutex(), left, false, 0);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	world_pass_ms(100);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	world_pass_ms(100);
	NOTED("");
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop9 ");
	world_end();
}
END_TEST

START_TEST(command_from_before_the_crash_may_always_arrive_late)
{
	unsigned n;

	world_begin();
	remove_left(world_mutex(), left, true, 0);
	for (n = 0; !*notes; n++) {
		ck_assert(!table_stopped(table) == (n == 0));
		world_reply(STORE_RELEASE, STORE_GONE); /* settled, it says */
		world_pass_ms(1000);
	}
	ck_assert_uint_ge(n, 60);
	ck_assert_uint_le(n, 62);
	NOTED("drop9 ");
	world_end();
}
END_TEST

START_TEST(foreign_leftovers_on_some_servers_are_recorded_and_block_nobody)
{
	world_begin();
	world_release(&release, left);
	world_expect(STORE_RELEASE)->leftover = true;
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	NOTED("claim1 ");
	ck_assert(table_stopped(table));
	world_pass_ms(50);
	world_reply(STORE_RELEASE, STORE_GONE);
	NOTED("drop1 ");
	world_end();
}
END_TEST

START_TEST(a_value_under_a_former_key_is_removed_there)
{
	struct mutex *mutex;

	world_begin();
	mutex = adopt_recall_mutex(table, "m", 1, &world_store, "former", 1);
	ck_assert_ptr_eq(mutex, world_mutex());
	remove_left(mutex, left, false, 0);
	mutex = adopt_recall_mutex(table, "m", 1, &world_store, "key", 1);
	remove_left(mutex, left_too, false, 0);
	ck_assert_str_eq(view_key(world_mutex())->key, "key");
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "former");
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "key");
	world_reply(STORE_RELEASE, STORE_OK);
	NOTED("drop9 drop9 ");
	world_end();
}
END_TEST

START_TEST(a_held_lock_is_not_restored_to_a_former_key)
{
	world_begin();
	world_hold(&acquire_a, &a);
	ck_assert_ptr_null(adopt_recall_mutex(table, "m", 1, &world_store, "former", 1));
	ck_assert_str_eq(view_key(world_mutex())->key, "key");
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(lock_is_adopted_at_its_former_key_until_its_release)
{
	struct mutex *mutex;

	world_begin();
	mutex = adopt_recall_mutex(table, "m", 1, &world_store, "former", 1);
	ck_assert_ptr_nonnull(adopt(mutex, &a, 0));
	ck_assert_ptr_null(adopt_recall_mutex(table, "m", 1, &world_store, "key", 1));
	world_pass_ms(0);
	ck_assert_str_eq(world_expect(STORE_CHECK)->key->key, "former");
	world_reply(STORE_CHECK, STORE_OK);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	table_drop_holder(table, &a.holder);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "former");
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "key");
	world_answer_ok(STORE_ACQUIRE, 8);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

/* Adopts an earlier daemon's lock for a client that lives. @slot: 0: the mutex has one slot */
static void adopt_slot(struct client *client, const char *value, unsigned slot)
{
	const struct lease lease = lease_make(world_now_us - 1000000, 10000000);
	struct claim claim = {.lease = lease, .journal_cell = 9, .slot_no = slot};
	struct lock lock = {.lease = lease, .owner = &client->holder, .slot_no = slot};
	struct mutex *mutex = adopt_recall_mutex(table, "m", 1, &world_store, "key", slot);
	const struct lock *adopted;

	strcpy(claim.value, value);
	strcpy(lock.token, value);
	adopted = adopt_lock(table, mutex, &lock, &claim);
	ck_assert_ptr_nonnull(adopted);
	ck_assert_uint_eq(adopted->slot_no, slot ? slot : 1);
	world_pass_ms(0);
	/* All that is held is compared. */
	while (strcmp(world_expect(STORE_CHECK)->value, value) != 0)
		world_reply(STORE_CHECK, STORE_OK);
}

START_TEST(held_slots_are_adopted_each_at_its_key)
{
	world_settings.n_slots = 3;
	world_begin();
	adopt_slot(&a, left, 3);
	ck_assert_str_eq(world_first()->key->key, "{key}:slot:3");
	world_reply(STORE_CHECK, STORE_OK);
	adopt_slot(&b, left_too, 2);
	ck_assert_str_eq(world_first()->key->key, "{key}:slot:2");
	world_reply(STORE_CHECK, STORE_OK);
	world_acquire(&acquire_a, &a, 0);
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 1;
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_acquire(&acquire_b, &a, 0);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_release(&release, left);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "{key}:slot:3");
	world_reply(STORE_RELEASE, STORE_OK);
	world_release_ok(left_too);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(slots_of_a_dead_connection_are_removed_or_cool_down)
{
	struct claim claim = {.journal_cell = 9, .slot_no = 2};
	struct store_op *op;

	world_settings.n_slots = 2;
	world_begin();
	strcpy(claim.value, left);
	adopt_remove_claim(table, world_mutex(), &claim, 0);
	op = world_expect(STORE_RELEASE);
	ck_assert_uint_eq(op->slots.n, 2);
	world_answer(op, STORE_OK);
	strcpy(claim.value, left_too);
	claim.hold_until_us = world_now_us + 1000000;
	adopt_remove_claim(table, world_mutex(), &claim, 0);
	op = world_expect(STORE_COOLDOWN);
	ck_assert_str_eq(op->key->key, "{key}:slot:2");
	world_answer(op, STORE_OK);
	/* A command that was lost may have taken another slot as well. */
	world_pass_ms(1000);
	ck_assert_uint_eq(world_expect(STORE_RELEASE)->slots.n, 2);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(a_removal_repeated_after_the_hold_searches_all_slots)
{
	struct claim claim = {.journal_cell = 9, .slot_no = 2};

	world_settings.n_slots = 2;
	world_begin();
	strcpy(claim.value, left);
	claim.hold_until_us = world_now_us + 100000;
	adopt_remove_claim(table, world_mutex(), &claim, 0);
	world_pass_ms(200);
	world_reply(STORE_COOLDOWN, STORE_UNKNOWN);
	world_pass_ms(1000);
	ck_assert_uint_eq(world_expect(STORE_RELEASE)->slots.n, 2);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(lock_in_a_removed_slot_is_still_found)
{
	struct claim claim = {.journal_cell = 9, .slot_no = 2};
	struct store_op *op;

	world_begin();
	strcpy(claim.value, left);
	adopt_remove_claim(table, adopt_recall_mutex(table, "m", 1, &world_store, "key", 2), &claim,
			   0);
	op = world_expect(STORE_RELEASE);
	ck_assert_uint_eq(op->slots.n, 2);
	world_answer(op, STORE_OK);
	adopt_slot(&b, left_too, 3);
	ck_assert_str_eq(world_first()->key->key, "{key}:slot:3");
	world_reply(STORE_CHECK, STORE_OK);
	/* It is the one that there may be. */
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release(&release, left_too);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "{key}:slot:3");
	world_reply(STORE_RELEASE, STORE_OK);
	op = world_expect(STORE_ACQUIRE);
	ck_assert_uint_eq(op->slots.n, 3);
	ck_assert_uint_eq(op->slots.limit, 1);
	op->acquire.slot_no = 1;
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* @_i: at the mutex's key, or at a former one */
START_TEST(a_pending_acquire_is_removed_from_every_former_slot)
{
	const char *key = _i ? "former" : "key";
	struct store_op *op;

	world_begin();
	remove_left(adopt_recall_mutex(table, "m", 1, &world_store, key, 4), left, true, 0);
	op = world_expect(STORE_RELEASE);
	ck_assert_str_eq(op->key->key, key);
	ck_assert_uint_eq(op->slots.n, 4);
	ck_assert_uint_eq(op->slots.selected, 0xf);
	world_answer(op, STORE_OK);
	world_pass_ms(60000);
	while (world_n_open())
		world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(lock_from_before_the_slots_is_adopted_beside_them)
{
	world_settings.n_slots = 2;
	world_begin();
	adopt_slot(&b, left_too, 2);
	world_reply(STORE_CHECK, STORE_OK);
	adopt_slot(&a, left, 0);
	world_reply(STORE_CHECK, STORE_OK);
	world_acquire(&acquire_a, &c, 0);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_release_ok(left);
	world_release_ok(left_too);
	world_end();
}
END_TEST

START_TEST(shared_locks_from_before_the_slots_are_adopted_together)
{
	static const char *const tokens[] = {
		"CAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
		"DAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
	};
	struct claim claim = {.shared = true};

	world_settings.n_slots = 2;
	world_begin();
	adopt_slot(&b, left_too, 2);
	world_reply(STORE_CHECK, STORE_OK);
	claim.lease = lease_make(world_now_us, 10000000);
	strcpy(claim.value, left);
	for (unsigned i = 0; i < 2; i++) {
		struct lock lock = {.lease = claim.lease, .owner = &a.holder};

		strcpy(lock.token, tokens[i]);
		ck_assert_ptr_nonnull(adopt_lock(table, world_mutex(), &lock, &claim));
	}
	ck_assert_uint_eq(world_mutex()->n_used_slots, 2);
	world_pass_ms(0);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_release(&release, tokens[0]);
	OUTCOME(release, OUTCOME_OK);
	world_release_ok(tokens[1]);
	world_release_ok(left_too);
	world_end();
}
END_TEST

/* No daemon writes that, but a disk may. */
START_TEST(two_holders_with_the_same_value_are_not_both_adopted)
{
	struct claim claim = {0};
	struct lock lock = {.owner = &b.holder};

	world_begin();
	ck_assert_ptr_nonnull(adopt(world_mutex(), &a, 7));
	claim.lease = lock.lease = lease_make(world_now_us, 10000000);
	strcpy(claim.value, left);
	strcpy(lock.token, left_too);
	for (int i = 0; i < 2; i++) {
		claim.shared = i == 1;
		ck_assert_ptr_null(adopt_lock(table, world_mutex(), &lock, &claim));
	}
	world_pass_ms(0);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_release_ok(left);
	world_end();
}
END_TEST

START_TEST(unconfigured_mutex_ends_with_its_leftovers)
{
	struct mutex *mutex;

	world_begin();
	mutex = adopt_recall_mutex(table, "gone", 4, &world_store, "former", 1);
	ck_assert_ptr_nonnull(mutex);
	remove_left(mutex, left, false, 0);
	ck_assert_ptr_eq(table_peek(table, "gone", 4), mutex);
	acquire_a = (struct call){.request = {.owner = &a.holder, .done = note_outcome}};
	mutex_request(mutex, &acquire_a.request, REQUEST_ACQUIRE);
	table_deliver(table);
	NOTED("outcome6 ");
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_ptr_null(table_peek(table, "gone", 4));
	NOTED("drop9 ");
	world_end();
}
END_TEST

START_TEST(unconfigured_store_is_not_contacted)
{
	struct store other = world_store;

	world_begin();
	ck_assert_ptr_null(adopt_recall_mutex(table, "m", 1, &other, "key", 1));
	ck_assert_ptr_null(adopt_recall_mutex(table, "gone", 4, &other, "key", 1));
	world_end();
}
END_TEST

START_TEST(in_memory_store_gets_its_locks_back_after_a_crash)
{
	world_store.in_process = true;
	world_begin();
	adopt(world_mutex(), &a, 0);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->value, left);
	ck_assert_int_eq(world_first()->ttl_ms, 9000);
	world_answer_ok(STORE_ACQUIRE, 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex()));
	table_drop_holder(table, &a.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	notes[0] = '\0';

	/* A key that is to stay for a time of grace is restored, too. */
	remove_left(world_mutex(), left_too, true, world_now_us + 1000000);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->value, left_too);
	world_answer_ok(STORE_ACQUIRE, 0);
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_OK);
	NOTED("drop9 ");
	world_end();
}
END_TEST

START_TEST(a_lasting_lease_is_not_adopted_without_its_owner)
{
	const int64_t ttl_ms = _i ? LEASE_LASTING_0_4_MS : LEASE_LASTING_MS;
	const struct lease lease = lease_make(world_now_us, ttl_ms * MS_US);
	struct claim claim = {.lease = lease, .journal_cell = 9};
	struct lock lock = {.lease = lease};

	world_store.in_process = true;
	world_begin();
	lock.owner = table_nobody(table);
	strcpy(claim.value, left);
	strcpy(lock.token, left);
	adopt_lock(table, world_mutex(), &lock, &claim);
	world_answer_ok(STORE_ACQUIRE, 0);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	world_jump_ms(world_settings.ttl_ms);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	world_pass_ms(3000);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

static Suite *crash_suite(void)
{
	Suite *suite = suite_create("core/crash");
	TCase *tc;

#define CASE(name)                                                                                 \
	tc = tcase_create(name);                                                                   \
	tcase_add_checked_fixture(tc, setup, NULL);                                                \
	suite_add_tcase(suite, tc)

	CASE("journal");
	tcase_add_test(tc, claim_is_recorded_before_its_command_and_dropped_afterwards);
	tcase_add_test(tc, handoff_records_both_values_until_it_is_settled);
	tcase_add_test(tc, failed_acquire_stays_recorded_until_its_value_is_gone);
	tcase_add_test(tc, released_value_stays_recorded_while_a_command_may_restore_it);
	tcase_add_test(tc, release_of_a_foreign_lock_is_not_recorded);
	tcase_add_test(tc, broken_lock_stays_recorded_until_it_is_gone);
	tcase_add_test(tc, local_handoff_records_the_next_holder_in_the_same_cell);
	tcase_add_test(tc, changed_lease_is_recorded);
	tcase_add_test(tc, locks_held_at_exit_stay_recorded);
	tcase_add_loop_test(tc, cooldown_in_memory_stays_recorded_until_its_end, 0, 2);
	tcase_add_loop_test(tc, cooldown_on_a_server_is_not_recorded, 0, 2);
	tcase_add_loop_test(tc, cooldown_without_a_journal_does_not_delay_a_stop, 0, 2);
	tcase_add_test(tc, broken_cooldown_is_checked_once_and_dropped);
	CASE("adoption");
	tcase_add_test(tc, adopted_lock_is_checked_at_once_and_released_by_token);
	tcase_add_test(tc, an_adopted_lock_that_the_store_lost_is_lost);
	tcase_add_test(tc, only_one_of_two_conflicting_locks_is_adopted);
	tcase_add_test(tc, fences_continue_after_an_adopted_lock);
	tcase_add_loop_test(tc, adopted_lock_keeps_its_lease, 0, ARRAY_SIZE(kept_leases));
	tcase_add_test(tc, lock_that_outlasts_its_claim_is_lost_as_unavailable);
	tcase_add_test(tc, lock_adopted_at_a_quorum_is_removed_again_after_release);
	tcase_add_test(tc, claim_of_two_shared_locks_is_recorded_and_restored_once);
	tcase_add_test(tc, shared_claim_admits_only_shared_locks_until_its_release);
	CASE("removal");
	tcase_add_test(tc, waiter_gets_the_lock_after_the_grace_for_a_leftover);
	tcase_add_test(tc, breaking_another_slot_does_not_shorten_the_grace);
	tcase_add_test(tc, a_removal_is_tried_until_the_store_answers);
	tcase_add_test(tc, command_from_before_the_crash_may_always_arrive_late);
	CASE("another configuration");
	tcase_add_test(tc, foreign_leftovers_on_some_servers_are_recorded_and_block_nobody);
	tcase_add_test(tc, a_value_under_a_former_key_is_removed_there);
	tcase_add_test(tc, a_held_lock_is_not_restored_to_a_former_key);
	tcase_add_test(tc, lock_is_adopted_at_its_former_key_until_its_release);
	tcase_add_test(tc, held_slots_are_adopted_each_at_its_key);
	tcase_add_test(tc, slots_of_a_dead_connection_are_removed_or_cool_down);
	tcase_add_test(tc, a_removal_repeated_after_the_hold_searches_all_slots);
	tcase_add_test(tc, lock_in_a_removed_slot_is_still_found);
	tcase_add_loop_test(tc, a_pending_acquire_is_removed_from_every_former_slot, 0, 2);
	tcase_add_test(tc, lock_from_before_the_slots_is_adopted_beside_them);
	tcase_add_test(tc, shared_locks_from_before_the_slots_are_adopted_together);
	tcase_add_test(tc, two_holders_with_the_same_value_are_not_both_adopted);
	tcase_add_test(tc, unconfigured_mutex_ends_with_its_leftovers);
	tcase_add_test(tc, unconfigured_store_is_not_contacted);
	tcase_add_loop_test(tc, a_lasting_lease_is_not_adopted_without_its_owner, 0, 2);
	tcase_add_test(tc, in_memory_store_gets_its_locks_back_after_a_crash);
	return suite;
}

int main(void)
{
	return suite_run(crash_suite());
}
