/* SPDX-License-Identifier: MIT */
/*
 * Hash slots of a real Redis Cluster move from one master to another, while locks in them are used.
 * No request is lost, and no lock is granted twice.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_fixture.h"
#include "proto/basics.h"
#include "store/cluster/cluster.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ while a slot moves */

static unsigned n_ready, n_free;

static void watch_ready(struct store_watch *watch)
{
	ck_assert(watch->is_ready);
	n_ready++;
}

static void watch_message(struct store_watch *, enum store_message message)
{
	if (message == STORE_MESSAGE_FREE)
		n_free++;
}

/* On a busy machine, an outdated map may first lead the store back to the old master. */
static void await_listener(struct redis_server *node, const struct store_watch *watch)
{
	AWAIT(AWAIT_MS,
	      redis_server_ask_integer(node, "PUBLISH %s:free %s", key.stem, "other") == 1 &&
		      watch->is_ready,
	      fixture_turn_for(&fixture, 10), "it does not listen to the new master");
}

START_TEST(releases_are_heard_before_and_after_the_slot_moves)
{
	struct store_watch watch = {.key = &key, .ready = watch_ready, .message = watch_message};
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;

	/* The store has no map of the cluster yet. */
	store_watch(fixture.store, &watch);
	fixture_await_count(&fixture, &n_ready, 1);
	ck_assert_int_eq(
		redis_server_ask_integer(&nodes[from], "PUBLISH %s:free %s", key.stem, "other"), 1);
	for (int i = 0; i < N_MASTERS; i++) {
		redis_server_ask(&nodes[i], "PUBLISH %s:free %b", key.stem, "free x", (size_t)6);
		fixture_await_count(&fixture, &n_free, (unsigned)i + 1);
	}
	slot_begin_to_move(slot, from, to);
	slot_end_move(slot, from, to);
	/* The store learns of the move from a MOVED reply, and then reads the new map. */
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	fixture_await_count(&fixture, &n_ready, 2);
	fixture_await_count(&fixture, &fixture.n_changed, 1);
	await_listener(&nodes[to], &watch);
	ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.contenders, 0);
	store_unwatch(fixture.store, &watch);
}
END_TEST

START_TEST(ask_redirect_is_followed)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;
	const struct answer *answer;

	slot_begin_to_move(slot, from, to);
	/* The lock has no keys yet, so they are created on the new master. */
	answer = acquire_fenced(&key, 'a');
	ck_assert_msg(answer->op.status == STORE_OK, "%s", answer->text);
	ck_assert_int_eq(redis_server_ask_integer(&nodes[from], "CLUSTER COUNTKEYSINSLOT %d", slot),
			 0);
	ck_assert_int_eq(redis_server_ask_integer(&nodes[to], "CLUSTER COUNTKEYSINSLOT %d", slot),
			 2);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, &key, 'b'), STORE_HELD);
	EXPECT_OK(STORE_CHECK, &key, 'a');
	EXPECT_OK(STORE_EXTEND, &key, 'a');
	EXPECT_OK(STORE_REPLACE, &key, 'a');
	EXPECT_OK(STORE_RELEASE, &key, 'b');
	ck_assert_int_eq(ASK(STORE_LOOK, &key, 'b'), STORE_GONE);
	slot_end_move(slot, from, to);
	ck_assert_int_gt(acquire_fenced(&key, 'c')->op.fence.value, answer->op.fence.value - 1);
}
END_TEST

START_TEST(a_key_that_has_not_moved_yet_is_served_in_place)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;

	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	slot_begin_to_move(slot, from, to);
	EXPECT_OK(STORE_CHECK, &key, 'a');
	EXPECT_OK(STORE_EXTEND, &key, 'a');
	ck_assert_int_eq(ASK(STORE_LOOK, &key, 'b'), STORE_HELD);
	ck_assert_int_eq(acquire_fenced(&key, 'b')->op.status, STORE_HELD);
	EXPECT_OK(STORE_REPLACE, &key, 'a');
	slot_move_keys(slot, from, to);
	EXPECT_OK(STORE_CHECK, &key, 'b');
	EXPECT_OK(STORE_RELEASE, &key, 'b');
	/* The counter has moved, and so nothing is in the way. */
	ck_assert_int_eq(acquire_fenced(&key, 'c')->op.status, STORE_OK);
	EXPECT_OK(STORE_RELEASE, &key, 'c');
	slot_end_move(slot, from, to);
}
END_TEST

static struct answer auxiliaries;

static struct answer *submit_shared(enum store_verb verb, char value)
{
	answer_init(&auxiliaries, verb, &key, value);
	auxiliaries.op.shared = true;
	auxiliaries.op.fence.wanted = verb == STORE_ACQUIRE;
	fixture_submit(&fixture, &auxiliaries);
	return &auxiliaries;
}

static enum store_status ask_shared(enum store_verb verb, char value)
{
	fixture_await(&fixture, submit_shared(verb, value));
	return auxiliaries.op.status;
}

START_TEST(a_shared_lock_survives_the_move_of_its_slot)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;

	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'a'), STORE_OK);
	slot_begin_to_move(slot, from, to);
	/* The old master has only some of the script's keys, so the command may wait. */
	submit_shared(STORE_EXTEND, 'a');
	fixture_turn_for(&fixture, 50);
	slot_move_keys(slot, from, to);
	fixture_await(&fixture, &auxiliaries);
	ck_assert_msg(auxiliaries.op.status == STORE_OK, "%s", auxiliaries.text);
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(ask_shared(STORE_CHECK, 'a'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, &key, 'x'), STORE_HELD);
	ck_assert_int_eq(ask_shared(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(ask_shared(STORE_RELEASE, 'b'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_LOOK, &key, 'x'), STORE_GONE);
	slot_end_move(slot, from, to);
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'c'), STORE_OK);
}
END_TEST

enum { N_SLOT_KEYS = 3 };

static struct store_key places[N_SLOT_KEYS];

static void submit_places(enum store_verb verb, char value)
{
	answer_init(&auxiliaries, verb, places, value);
	auxiliaries.op.slots.n = auxiliaries.op.slots.limit = N_SLOT_KEYS;
	auxiliaries.op.slots.selected = (1U << N_SLOT_KEYS) - 1;
	auxiliaries.op.fence.wanted = verb == STORE_ACQUIRE;
	auxiliaries.op.unannounced = true;
	fixture_submit(&fixture, &auxiliaries);
}

static const struct answer *ask_places(enum store_verb verb, char value)
{
	submit_places(verb, value);
	fixture_await(&fixture, &auxiliaries);
	return &auxiliaries;
}

START_TEST(lock_slots_survive_the_move_of_their_hash_slot)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;

	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_init_slot(&places[i], key.key, i + 1);
	for (char value = 'a'; value < 'c'; value++)
		ck_assert_int_eq(ask_places(STORE_ACQUIRE, value)->op.acquire.slot_no,
				 (unsigned)(value - 'a' + 1));
	slot_begin_to_move(slot, from, to);
	EXPECT_OK(STORE_EXTEND, &places[1], 'b');
	slot_move_keys(slot, from, to);
	ck_assert_int_eq(ask_places(STORE_ACQUIRE, 'b')->op.acquire.slot_no, 2);
	ck_assert_int_eq(ask_places(STORE_ACQUIRE, 'c')->op.acquire.slot_no, 3);
	ck_assert_int_eq(ask_places(STORE_ACQUIRE, 'd')->op.status, STORE_HELD);
	ck_assert_int_eq(ask_places(STORE_RELEASE, 'a')->op.status, STORE_OK);
	slot_end_move(slot, from, to);
	ck_assert_int_eq(ask_places(STORE_ACQUIRE, 'd')->op.acquire.slot_no, 1);
	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_deinit(&places[i]);
}
END_TEST

/* A command answers "gone" only when the key can't be at the slot's other master. */
START_TEST(unmoved_key_is_not_mistaken_for_a_missing_one)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;
	const enum store_verb verbs[] = {STORE_CHECK, STORE_EXTEND, STORE_RELEASE};
	char *members = store_key_auxiliary(&key, STORE_SHARED);

	for (size_t i = 0; i < 2 * ARRAY_SIZE(verbs); i++) {
		const char *first = i % 2 ? key.key : members;

		ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'a'), STORE_OK);
		slot_begin_to_move(slot, from, to);
		/* A shared lock has two keys: the second has the members. */
		slot_move_key(first, from, to);
		submit_shared(verbs[i / 2], 'a');
		fixture_turn_for(&fixture, 50);
		ck_assert(!auxiliaries.done);
		slot_move_keys(slot, from, to);
		slot_end_move(slot, from, to);
		fixture_await(&fixture, &auxiliaries);
		ck_assert_msg(auxiliaries.op.status == STORE_OK, "%s", auxiliaries.text);
		from = to;
		to = (from + 1) % N_MASTERS;
	}
	free(members);
	/* The last member releases the lock before any key has moved. */
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'a'), STORE_OK);
	slot_begin_to_move(slot, from, to);
	ck_assert_int_eq(ask_shared(STORE_RELEASE, 'a'), STORE_OK);
	slot_move_keys(slot, from, to);
	slot_end_move(slot, from, to);
	ck_assert_int_eq(redis_server_ask_integer(&nodes[to], "EXISTS %s", key.key), 0);
	from = to;
	to = (from + 1) % N_MASTERS;

	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_init_slot(&places[i], key.key, i + 1);
	ask_places(STORE_ACQUIRE, 'a');
	ck_assert_int_eq(ask_places(STORE_ACQUIRE, 'b')->op.acquire.slot_no, 2);
	ck_assert_int_eq(ask_places(STORE_RELEASE, 'a')->op.status, STORE_OK);
	slot_begin_to_move(slot, from, to);
	submit_places(STORE_RELEASE, 'b');
	fixture_turn_for(&fixture, 50);
	slot_move_keys(slot, from, to);
	slot_end_move(slot, from, to);
	fixture_await(&fixture, &auxiliaries);
	ck_assert_int_eq(auxiliaries.op.status, STORE_OK);
	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_deinit(&places[i]);
}
END_TEST

START_TEST(no_counter_is_created_twice_while_the_slot_moves)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;
	struct answer answer;

	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	slot_begin_to_move(slot, from, to);
	/* The old master has the counter, but only the new master can create the lock. */
	answer_init(&answer, STORE_ACQUIRE, &key, 'b');
	answer.op.fence.wanted = true;
	fixture_submit(&fixture, &answer);
	fixture_turn_for(&fixture, 100);
	ck_assert(!answer.done);
	slot_move_keys(slot, from, to);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_OK, "%s", answer.text);
	slot_end_move(slot, from, to);
}
END_TEST

START_TEST(an_overtaken_command_is_not_carried_out)
{
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;
	struct answer first, second;

	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	EXPECT_OK(STORE_RELEASE, &key, 'a');
	slot_begin_to_move(slot, from, to);
	/* The old master has only the counter. That is enough for RAISE, but not for ACQUIRE. */
	answer_init(&first, STORE_ACQUIRE, &key, 'b');
	first.op.fence.wanted = true;
	answer_init(&second, STORE_RAISE, &key, 'b');
	fixture_submit(&fixture, &first);
	fixture_submit(&fixture, &second);
	fixture_await(&fixture, &first);
	fixture_await(&fixture, &second);
	ck_assert_int_eq(first.op.status, STORE_REFUSED);
	ck_assert(!first.op.lasting);
	ck_assert_ptr_nonnull(strstr(first.text, "out of order"));
	ck_assert_int_eq(second.op.status, STORE_OK);
	ck_assert_uint_lt(first.order, second.order);
	slot_move_keys(slot, from, to);
	slot_end_move(slot, from, to);
	EXPECT_OK(STORE_ACQUIRE, &key, 'c');
}
END_TEST

START_TEST(ask_from_an_earlier_move_is_not_followed)
{
	const unsigned slot = hash_slot_of_key(key.key);
	const struct store_stats *stats = &fixture.store->stats;
	char *counter = store_key_auxiliary(&key, STORE_FENCE);
	struct answer first, second;
	struct store_key neighbour;
	uint64_t n_replies;
	char name[64];

	snprintf(name, sizeof(name), "neighbour{%s}", key.key);
	store_key_init(&neighbour, name);
	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	EXPECT_OK(STORE_RELEASE, &key, 'a');

	/* The first command waits for its counter. The second gets ASK, and waits behind it. */
	slot_begin_to_move(slot, 0, 1);
	answer_init(&first, STORE_ACQUIRE, &key, 'b');
	first.op.fence.wanted = true;
	answer_init(&second, STORE_ACQUIRE, &neighbour, 'b');
	second.op.acquire.plain = true;
	n_replies = stats->replies;
	fixture_submit(&fixture, &first);
	fixture_submit(&fixture, &second);
	AWAIT(AWAIT_MS, stats->replies >= n_replies + 2, fixture_turn(&fixture, 20), "no replies");

	/* While the store does not run, another host takes the lock, and the slot moves on. */
	slot_move_keys(slot, 0, 1);
	slot_end_move(slot, 0, 1);
	ck_assert_str_eq(redis_server_ask(&nodes[1], "SET %s other", name), "OK");
	slot_begin_to_move(slot, 1, 2);
	slot_move_key(counter, 1, 2);

	fixture_await(&fixture, &first);
	fixture_await(&fixture, &second);
	ck_assert_int_eq(second.op.status, STORE_HELD);
	slot_move_keys(slot, 1, 2);
	slot_end_move(slot, 1, 2);
	store_key_deinit(&neighbour);
	free(counter);
}
END_TEST

/* ------------------------------------------------------------------ under load */

enum { N_WORKERS = 24 };

/* Acquires, extends, hands over and releases a lock in a loop. Every command must succeed. */
struct worker {
	struct store_key key;
	struct answer answer;
	int step;
	unsigned n_rounds;
	int64_t fence;
};

static struct worker workers[N_WORKERS];

static void worker_ask(struct worker *worker)
{
	static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_EXTEND, STORE_REPLACE,
						STORE_RELEASE};

	answer_init(&worker->answer, verbs[worker->step], &worker->key,
		    worker->step == 3 ? 'b' : 'a');
	worker->answer.op.fence.wanted = worker->step == 0 || worker->step == 2;
	fixture_submit(&fixture, &worker->answer);
}

static void worker_go_on(struct worker *worker)
{
	if (!worker->answer.done)
		return;
	ck_assert_msg(worker->answer.op.status == STORE_OK, "%s, step %d: %d %s", worker->key.key,
		      worker->step, worker->answer.op.status, worker->answer.text);
	if (worker->answer.op.fence.wanted) {
		ck_assert_int_gt(worker->answer.op.fence.value, worker->fence);
		worker->fence = worker->answer.op.fence.value;
	}
	worker->step = (worker->step + 1) % 4;
	worker->n_rounds += worker->step == 0;
	worker_ask(worker);
}

static void workers_turn_for(int64_t ms)
{
	int64_t end_ms = now_ms() + ms;

	while (now_ms() < end_ms) {
		fixture_turn(&fixture, 1);
		for (int i = 0; i < N_WORKERS; i++)
			worker_go_on(&workers[i]);
	}
}

/* Runs the loop until each worker has completed a whole new round. */
static void workers_turn_a_round(void)
{
	unsigned ends[N_WORKERS];

	for (int i = 0; i < N_WORKERS; i++)
		ends[i] = workers[i].n_rounds + 2;
	for (int i = 0; i < N_WORKERS; i++) {
		while (workers[i].n_rounds < ends[i])
			workers_turn_for(1);
	}
}

/* Moves the workers' slot from one node to another and back again and again. */
static void move_slot_under_load(int n_moves, int n_nodes)
{
	unsigned slot = hash_slot_of_key(key.key), n_requests = 0;

	for (int i = 0; i < N_WORKERS; i++) {
		char name[64];

		snprintf(name, sizeof(name), "worker%d{%s}", i, key.key);
		workers[i] = (struct worker){0};
		store_key_init(&workers[i].key, name);
		worker_ask(&workers[i]);
	}
	workers_turn_for(50);
	for (int i = 0; i < n_moves; i++) {
		int from = i % n_nodes, to = (from + 1) % n_nodes;

		slot_begin_to_move(slot, from, to);
		workers_turn_for(20);
		slot_move_keys(slot, from, to);
		workers_turn_for(5);
		slot_move_keys(slot, from, to);
		slot_end_move(slot, from, to);
		workers_turn_for(40);
		workers_turn_a_round();
	}
	for (int i = 0; i < N_WORKERS; i++) {
		fixture_await(&fixture, &workers[i].answer);
		ck_assert_int_eq(workers[i].answer.op.status, STORE_OK);
		store_key_deinit(&workers[i].key);
		n_requests += 4 * workers[i].n_rounds + (unsigned)workers[i].step + 1;
	}
	printf("%u requests while a slot moved %d times, none lost\n", n_requests, n_moves);
	fixture_await_count(&fixture, &fixture.n_changed, 1);
}

START_TEST(slots_move_under_load_and_no_request_is_lost)
{
	move_slot_under_load(12, N_MASTERS);
}
END_TEST

START_TEST(commands_for_a_closed_slot_are_answered_in_order)
{
	struct answer answers[6];
	unsigned slot = hash_slot_of_key(key.key);
	int from = master_of(key.key), to = (from + 1) % N_MASTERS;

	EXPECT_OK(STORE_ACQUIRE, &key, 'z');
	EXPECT_OK(STORE_RELEASE, &key, 'z');
	slot_begin_to_move(slot, from, to);
	slot_end_move(slot, from, to);
	for (int i = 0; i < 6; i++) {
		static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_REPLACE,
							STORE_RELEASE};

		answer_init(&answers[i], verbs[i % 3], &key, i % 3 == 2 ? 'b' : 'a');
		fixture_submit(&fixture, &answers[i]);
		if (i == 2)
			fixture_turn(&fixture, 0);
	}
	for (int i = 0; i < 6; i++) {
		fixture_await(&fixture, &answers[i]);
		ck_assert_msg(answers[i].op.status == STORE_OK, "%d: %s", i, answers[i].text);
		ck_assert(i == 0 || answers[i].order > answers[i - 1].order);
	}
}
END_TEST

/* ------------------------------------------------------------------ replicas */

/* WAIT gets half of the timeout, and uses it up if the replicas are paused. */
static void with_replicas(struct store_settings *settings)
{
	settings->command_timeout_ms = 3000;
	settings->wait_replicas = 1;
	settings->pool_size = 2;
}

/* The key's slot, which moves from master 0 to master 1. */
static unsigned moving_slot;

static void setup_with_replicas(void)
{
	struct store_key other;

	for (int i = N_MASTERS; i < N_NODES; i++)
		await_replica(&nodes[i - N_MASTERS]);
	key_on(&key, 0, "replicated");
	fixture_init(&fixture);
	fixture_open(&fixture, url, with_replicas);
	moving_slot = hash_slot_of_key(key.key);
	/* The first command makes the store read the map. */
	key_on(&other, 0, "other");
	EXPECT_OK(STORE_ACQUIRE, &other, 'z');
	store_key_deinit(&other);
}

static void expect_on_replica(int replica, char value)
{
	const char *found;

	/*
	 * The replica of an importing master has the key, but does not serve it yet. Redis 8.6
	 * leaves it out of KEYS, and only counts it.
	 */
	ck_assert(strstr(redis_server_ask(&nodes[replica], "KEYS *"), key.key) ||
		  (!value &&
		   strstr(redis_server_ask(&nodes[replica], "INFO keyspace"), "db0:keys=")));
	if (!value)
		return;
	ck_assert_str_eq(redis_server_ask(&nodes[replica], "READONLY"), "OK");
	/* Redis 6 tells replicas later who has the slot now. */
	AWAIT(AWAIT_MS,
	      !strstr(found = redis_server_ask(&nodes[replica], "GET %s", key.key), "MOVED"),
	      nap_ms(0), "%s", found);
	ck_assert_msg(*found == value, "%s", found);
}

static void expect_too_few(enum store_verb verb, char value)
{
	struct answer answer;

	answer_init(&answer, verb, &key, value);
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_UNKNOWN, "%d %s", answer.op.status, answer.text);
	ck_assert(!answer.op.lasting);
	ck_assert_msg(strstr(answer.text, "only 0 of 1 replicas confirmed the lock") != NULL, "%s",
		      answer.text);
	EXPECT_OK(STORE_RELEASE, &key, verb == STORE_REPLACE ? (char)(value + 1) : value);
	ck_assert_str_eq(redis_server_ask(&nodes[1], "ASKING"), "OK");
	ck_assert_int_eq(redis_server_ask_integer(&nodes[1], "EXISTS %s", key.key), 0);
}

START_TEST(moved_slot_waits_for_the_replicas_of_its_new_master)
{
	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	expect_on_replica(ON_0, 'a');
	slot_begin_to_move(moving_slot, 0, 1);
	slot_move_keys(moving_slot, 0, 1);
	slot_end_move(moving_slot, 0, 1);
	EXPECT_OK(STORE_REPLACE, &key, 'a');
	expect_on_replica(ON_1, 'b');
	EXPECT_OK(STORE_EXTEND, &key, 'b');
	redis_server_pause(&nodes[ON_1]);
	ck_assert_int_eq(ASK(STORE_EXTEND, &key, 'b'), STORE_UNKNOWN);
	expect_too_few(STORE_REPLACE, 'b');
	expect_too_few(STORE_ACQUIRE, 'c');
	redis_server_resume(&nodes[ON_1]);
	EXPECT_OK(STORE_ACQUIRE, &key, 'c');
}
END_TEST

START_TEST(redirected_first_command_waits_at_its_target)
{
	slot_begin_to_move(moving_slot, 0, 1);
	slot_end_move(moving_slot, 0, 1);
	redis_server_pause(&nodes[ON_1]);
	expect_too_few(STORE_ACQUIRE, 'a');
	redis_server_resume(&nodes[ON_1]);
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	expect_on_replica(ON_1, 'a');
}
END_TEST

START_TEST(an_ask_redirect_waits_for_the_replicas_of_its_target)
{
	slot_begin_to_move(moving_slot, 0, 1);
	ck_assert_int_eq(acquire_fenced(&key, 'a')->op.status, STORE_OK);
	expect_on_replica(ON_1, 0);
	EXPECT_OK(STORE_EXTEND, &key, 'a');
	EXPECT_OK(STORE_REPLACE, &key, 'a');
	EXPECT_OK(STORE_RELEASE, &key, 'b');
	slot_end_move(moving_slot, 0, 1);
	EXPECT_OK(STORE_ACQUIRE, &key, 'c');
}
END_TEST

START_TEST(an_unreplicated_lock_is_released_at_the_redirect_target)
{
	slot_begin_to_move(moving_slot, 0, 1);
	redis_server_pause(&nodes[ON_1]);
	expect_too_few(STORE_ACQUIRE, 'a');
	redis_server_resume(&nodes[ON_1]);
	EXPECT_OK(STORE_ACQUIRE, &key, 'a');
	redis_server_pause(&nodes[ON_1]);
	expect_too_few(STORE_REPLACE, 'a');
	redis_server_resume(&nodes[ON_1]);
	slot_end_move(moving_slot, 0, 1);
	EXPECT_OK(STORE_ACQUIRE, &key, 'c');
}
END_TEST

START_TEST(a_redirected_command_does_not_wait_behind_another)
{
	struct store_key other;
	struct answer waits, looks;
	char prefix[16];

	/* One of the two connections is blocked by WAIT. The key's name decides which. */
	snprintf(prefix, sizeof(prefix), "waits%d-", _i);
	key_on(&other, 1, prefix);
	slot_begin_to_move(moving_slot, 0, 1);
	slot_end_move(moving_slot, 0, 1);
	ck_assert_int_eq(ASK(STORE_CHECK, &other, 'w'), STORE_GONE);
	redis_server_pause(&nodes[ON_1]);
	answer_init(&waits, STORE_ACQUIRE, &other, 'w');
	fixture_submit(&fixture, &waits);
	fixture_turn_for(&fixture, 20);
	answer_init(&looks, STORE_LOOK, &key, 'a');
	fixture_submit(&fixture, &looks);
	fixture_await(&fixture, &looks);
	ck_assert_int_eq(looks.op.status, STORE_GONE);
	ck_assert(!waits.done);
	redis_server_resume(&nodes[ON_1]);
	fixture_await(&fixture, &waits);
	store_key_deinit(&other);
}
END_TEST

static void with_many_links(struct store_settings *settings)
{
	with_replicas(settings);
	settings->pool_size = 12;
	settings->command_timeout_ms = 20000;
}

START_TEST(slots_move_under_load_and_no_replicated_request_is_lost)
{
	fixture_close(&fixture);
	fixture_open(&fixture, url, with_many_links);
	/* Only the first two masters have replicas. */
	move_slot_under_load(6, 2);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_cluster_moves");
	TCase *moves = tcase_create("moves"), *replicas = tcase_create("replicas");
	int status;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_add_unchecked_fixture(moves, start_cluster, NULL);
	tcase_add_checked_fixture(moves, open_cluster, close_cluster);
	tcase_set_timeout(moves, 120);
	tcase_add_test(moves, releases_are_heard_before_and_after_the_slot_moves);
	tcase_add_test(moves, ask_redirect_is_followed);
	tcase_add_test(moves, a_key_that_has_not_moved_yet_is_served_in_place);
	tcase_add_test(moves, unmoved_key_is_not_mistaken_for_a_missing_one);
	tcase_add_test(moves, no_counter_is_created_twice_while_the_slot_moves);
	tcase_add_test(moves, a_shared_lock_survives_the_move_of_its_slot);
	tcase_add_test(moves, lock_slots_survive_the_move_of_their_hash_slot);
	tcase_add_test(moves, an_overtaken_command_is_not_carried_out);
	tcase_add_test(moves, ask_from_an_earlier_move_is_not_followed);
	tcase_add_test(moves, slots_move_under_load_and_no_request_is_lost);
	tcase_add_test(moves, commands_for_a_closed_slot_are_answered_in_order);
	suite_add_tcase(suite, moves);
	tcase_add_unchecked_fixture(replicas, start_cluster, NULL);
	tcase_add_checked_fixture(replicas, setup_with_replicas, close_cluster);
	tcase_set_timeout(replicas, 120);
	tcase_add_test(replicas, moved_slot_waits_for_the_replicas_of_its_new_master);
	tcase_add_test(replicas, redirected_first_command_waits_at_its_target);
	tcase_add_test(replicas, an_ask_redirect_waits_for_the_replicas_of_its_target);
	tcase_add_test(replicas, an_unreplicated_lock_is_released_at_the_redirect_target);
	tcase_add_loop_test(replicas, a_redirected_command_does_not_wait_behind_another, 0, 4);
	tcase_add_test(replicas, slots_move_under_load_and_no_replicated_request_is_lost);
	suite_add_tcase(suite, replicas);
	status = suite_run(suite);
	stop_cluster();
	return status;
}
