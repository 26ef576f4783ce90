/* SPDX-License-Identifier: MIT */
/* Each verb with each of its answers, on each kind of store. */
#include "config.h"

#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "proto/basics.h"
#include "proto/proto.h"
#include "store/cluster/cluster.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum kind { MEMORY, REDIS_UNIX, REDIS_TCP, CLUSTER, N_KINDS };

static struct store_fixture fixture;
/* The servers run as long as this program. Each test empties them. */
static struct redis_server plain, node, *server;
static struct store_key key, other_key, slot_keys[3];
static enum kind kind;
static unsigned n_ready, n_messages;

static void two_links(struct store_settings *settings)
{
	settings->pool_size = 2;
}

/* Starts a single server, and a cluster of one node with all hash slots. */
static void start_servers(void)
{
	static const char *const args[] = {"--cluster-enabled", "yes", NULL};
	static char command[N_HASH_SLOTS * 6 + 32];
	char *end = command + sprintf(command, "CLUSTER ADDSLOTS");

	for (int slot = 0; slot < N_HASH_SLOTS; slot++)
		end += sprintf(end, " %d", slot);
	redis_server_start(&node, true, args);
	ck_assert_str_eq(redis_server_ask(&node, command), "OK");
	redis_server_start(&plain, true, NULL);
	while (!strstr(redis_server_ask(&node, "CLUSTER INFO"), "cluster_state:ok"))
		poll(NULL, 0, 10);
	/* Each test opens its own connections. */
	redis_server_hang_up(&node);
}

static void stop_servers(void)
{
	redis_server_stop(&node);
	redis_server_stop(&plain);
}

/* Called by each test, which runs once for each kind. A fixture of Check does not know the kind. */
static void setup(int which)
{
	char url[64];

	kind = which;
	n_ready = n_messages = 0;
	store_key_init(&key, "verbs");
	store_key_init(&other_key, "a{b}c");
	for (unsigned i = 0; i < 3; i++)
		store_key_init_slot(&slot_keys[i], "places", i + 1);
	fixture_init(&fixture);
	if (kind == MEMORY) {
		fixture_open(&fixture, "local:", NULL);
		return;
	}
	server = kind == CLUSTER ? &node : &plain;
	redis_server_ask(server, "FLUSHALL");
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d", node.port);
	fixture_open(&fixture,
		     kind == CLUSTER	 ? url
		     : kind == REDIS_TCP ? server->tcp_url
					 : server->unix_url,
		     two_links);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	if (kind != MEMORY)
		redis_server_hang_up(server);
	store_key_deinit(&key);
	store_key_deinit(&other_key);
	for (unsigned i = 0; i < 3; i++)
		store_key_deinit(&slot_keys[i]);
}

#define CLAIM(name)                                                                                \
	static void name##_of_all(void);                                                           \
	START_TEST(name)                                                                           \
	{                                                                                          \
		setup(_i);                                                                         \
		name##_of_all();                                                                   \
		teardown();                                                                        \
	}                                                                                          \
	END_TEST                                                                                   \
	static void name##_of_all(void)

#define ASK(verb, value) fixture_do(&fixture, verb, &key, value)->op.status

static int64_t wall_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

CLAIM(acquire_takes_a_free_lock_and_refuses_a_held_one)
{
	const struct answer *answer = fixture_acquire(&fixture, &key, 'a', 60000);

	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert(answer->op.settled);
	ck_assert(answer->op.written);
	ck_assert_int_eq(answer->op.fence.value, 0);
	answer = fixture_acquire(&fixture, &key, 'b', 60000);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	ck_assert_int_gt(answer->op.pttl_ms, 50000);
	ck_assert_int_le(answer->op.pttl_ms, 60000);
	ck_assert_int_eq(answer->op.receivers, -1);
	ck_assert_int_eq(fixture_acquire(&fixture, &other_key, 'b', 60000)->op.status, STORE_OK);
}

CLAIM(repeated_acquire_recognizes_its_value_and_restarts_the_lease)
{
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'a', 1000)->op.status, STORE_OK);
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'a', 60000)->op.status, STORE_OK);
	ck_assert_int_gt(fixture_acquire(&fixture, &key, 'b', 1000)->op.pttl_ms, 50000);
}

CLAIM(a_plain_acquire_is_the_bare_command)
{
	struct answer answer;

	for (int i = 0; i < 2; i++) {
		answer_init(&answer, STORE_ACQUIRE, &key, 'a');
		answer.op.acquire.plain = true;
		fixture_submit(&fixture, &answer);
		fixture_await(&fixture, &answer);
		ck_assert_int_eq(answer.op.status, i == 0 ? STORE_OK : STORE_HELD);
	}
	if (kind != MEMORY) {
		ck_assert_int_eq(answer.op.pttl_ms, -2);
		ck_assert_int_eq(answer.op.receivers, -1);
		ck_assert_int_gt(redis_server_ask_integer(server, "PTTL verbs"), 50000);
	}
}

/* Each of these has its own command or script for setting an expiry. */
static const struct lease_case {
	const char *name;
	enum store_verb verb;
	bool is_held; /* before the command, with a short lease */
	bool plain, fenced, shared, is_writer, has_slots;
} lease_cases[] = {
	{"acquire", STORE_ACQUIRE, .fenced = true},
	{"plain acquire", STORE_ACQUIRE, .plain = true},
	{"plain acquire with a fence", STORE_ACQUIRE, .plain = true, .fenced = true},
	{"repeated acquire", STORE_ACQUIRE, .is_held = true},
	{"writer's acquire", STORE_ACQUIRE, .is_writer = true},
	{"writer's repeated acquire", STORE_ACQUIRE, .is_held = true, .is_writer = true},
	{"acquire of a slot", STORE_ACQUIRE, .has_slots = true},
	{"shared acquire", STORE_ACQUIRE, .shared = true},
	{"extend", STORE_EXTEND, .is_held = true},
	{"shared extend", STORE_EXTEND, .is_held = true, .shared = true},
	{"replace", STORE_REPLACE, .is_held = true},
	{"cooldown", STORE_COOLDOWN, .is_held = true},
};

/* @fence: the last answer's fence, which a plain acquire needs; is updated */
static void send_lease(const struct lease_case *row, enum store_verb verb, int64_t ttl_ms,
		       struct store_fence *fence)
{
	struct answer answer;

	answer_init(&answer, verb, slot_keys, 'a');
	answer.op.ttl_ms = ttl_ms;
	answer.op.acquire.plain = row->plain;
	answer.op.announce = row->plain ? NULL : "host=h pid=1";
	answer.op.shared = row->shared;
	answer.op.writer_ms = row->is_writer ? 1000 : 0;
	if (row->has_slots)
		answer.op.slots = (struct store_slots){.n = 3, .limit = 3, .selected = 1};
	if (row->fenced)
		answer.op.fence = (struct store_fence){
			.wanted = true, .floor = fence->value, .origin = fence->origin};
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_OK, "%s: status %d %s", row->name, answer.op.status,
		      answer.text);
	if (row->fenced)
		*fence = answer.op.fence;
}

static void expect_longest_lease(const struct lease_case *row, const char *name, int64_t left_ms)
{
	ck_assert_msg(llabs(left_ms - PROTO_TTL_MAX_MS) < 60000, "%s: %s expires in %lld ms",
		      row->name, name, (long long)left_ms);
}

/* Checks and deletes all keys but the fence counter, which has an expiry of its own. */
static void expect_longest_lease_in_redis(const struct lease_case *row)
{
	char *names = xstrdup(redis_server_ask(server, "KEYS *"));

	for (char *name = strtok(names, " "); name; name = strtok(NULL, " ")) {
		if (strstr(name, ":fence"))
			continue;
		expect_longest_lease(row, name, redis_server_ask_integer(server, "PTTL %s", name));
		redis_server_ask(server, "DEL %s", name);
	}
	free(names);
}

/* The longest lease does not fit into 32 bits. */
CLAIM(each_command_stores_the_longest_lease)
{
	struct store_fence fence = {0};

	for (size_t i = 0; i < ARRAY_SIZE(lease_cases); i++) {
		const struct lease_case *row = &lease_cases[i];
		const struct answer *look;

		if (row->is_held)
			send_lease(row, STORE_ACQUIRE, 60000, &fence);
		send_lease(row, row->verb, PROTO_TTL_MAX_MS, &fence);
		look = fixture_do(&fixture, STORE_LOOK, slot_keys, 'z');
		expect_longest_lease(row, "the lock", look->op.pttl_ms);
		if (kind == MEMORY)
			fixture_do(&fixture, STORE_BREAK, slot_keys, 'z');
		else
			expect_longest_lease_in_redis(row);
	}
}

CLAIM(expired_lock_is_free)
{
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'a', 30)->op.status, STORE_OK);
	fixture_turn_for(&fixture, 40);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_EXTEND, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_LOOK, 'a'), STORE_GONE);
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'b', 30)->op.status, STORE_OK);
}

CLAIM(release_is_for_the_holder_only)
{
	const struct answer *answer;

	ck_assert_int_eq(ASK(STORE_RELEASE, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'b'), STORE_HELD);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_OK);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_eq(answer->op.contenders, 0);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_LOOK, 'a'), STORE_GONE);
}

CLAIM(replace_hands_the_lock_over_and_may_be_repeated)
{
	const struct answer *answer;

	ck_assert_int_eq(ASK(STORE_REPLACE, 'a'), STORE_GONE);
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'a', 10000)->op.status, STORE_OK);
	ck_assert_int_eq(ASK(STORE_REPLACE, 'x'), STORE_HELD);
	for (int i = 0; i < 2; i++) {
		answer = fixture_do(&fixture, STORE_REPLACE, &key, 'a'); /* by b */
		ck_assert_int_eq(answer->op.status, STORE_OK);
		ck_assert_int_eq(answer->op.contenders, 0);
		ck_assert_int_eq(answer->op.fence.value, 0);
	}
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_HELD);
	ck_assert_int_eq(ASK(STORE_CHECK, 'b'), STORE_OK);
	ck_assert_int_gt(fixture_do(&fixture, STORE_LOOK, &key, 'a')->op.pttl_ms, 50000);
}

CLAIM(extend_is_for_the_holder_only)
{
	const struct answer *answer;

	ck_assert_int_eq(ASK(STORE_EXTEND, 'a'), STORE_GONE);
	ck_assert_int_eq(fixture_acquire(&fixture, &key, 'a', 10000)->op.status, STORE_OK);
	ck_assert_int_eq(ASK(STORE_EXTEND, 'b'), STORE_HELD);
	ck_assert_int_le(fixture_do(&fixture, STORE_LOOK, &key, 'a')->op.pttl_ms, 10000);
	answer = fixture_do(&fixture, STORE_EXTEND, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_eq(answer->op.contenders, 0);
	ck_assert_int_gt(fixture_do(&fixture, STORE_LOOK, &key, 'a')->op.pttl_ms, 50000);
}

CLAIM(check_distinguishes_own_foreign_and_missing_locks)
{
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_CHECK, 'a'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_CHECK, 'b'), STORE_HELD);
}

CLAIM(break_removes_any_value_and_reports_it)
{
	const struct answer *answer;

	ck_assert_int_eq(ASK(STORE_BREAK, 'z'), STORE_GONE);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	answer = fixture_do(&fixture, STORE_BREAK, &key, 'z');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_uint_eq(strlen(answer->broken), TOKEN_LEN);
	ck_assert_int_eq(answer->broken[0], 'a');
	ck_assert_int_eq(ASK(STORE_LOOK, 'z'), STORE_GONE);
}

static bool fence_was_new;

static int64_t fenced(enum store_verb verb, char value, int64_t floor)
{
	struct answer answer;

	answer_init(&answer, verb, &key, value);
	answer.op.fence.wanted = true;
	answer.op.fence.floor = floor;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_OK, "%d %s", answer.op.status, answer.text);
	fence_was_new = answer.op.fence.is_new;
	return answer.op.fence.value;
}

CLAIM(fences_grow_from_grant_to_grant)
{
	int64_t before = wall_us(), last = fenced(STORE_ACQUIRE, 'a', 0), next;

	ck_assert(fence_was_new);
	ck_assert_int_ge(last, before);
	ck_assert_int_le(last, wall_us());
	for (char value = 'a'; value < 'm'; value++) {
		next = fenced(STORE_REPLACE, value, 0);
		ck_assert_int_gt(next, last);
		ck_assert(!fence_was_new);
		last = next;
	}
	ck_assert_int_eq(ASK(STORE_RELEASE, 'm'), STORE_OK);
	next = fenced(STORE_ACQUIRE, 'n', 0);
	ck_assert_int_gt(next, last);
	/* Asked again: larger still, as it must be. */
	ck_assert_int_gt(fenced(STORE_ACQUIRE, 'n', 0), next);
}

CLAIM(a_counter_outlives_its_last_use_by_an_hour)
{
	const int64_t part_us = INT64_C(600000000), part = 12000000 * part_us, ttl_ms = 4200000;
	/* what the counter shows, and whether the next fence is the first of its ten minutes */
	const struct {
		int64_t last;
		bool first;
	} counters[] = {
		{part, false},
		{part + part_us / 2, false},
		{part - 1, true},
		{part + part_us - 1, true},
	};
	const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_REPLACE};

	if (kind == MEMORY)
		return;
	fenced(STORE_ACQUIRE, 'a', 0);
	ck_assert_int_gt(redis_server_ask_integer(server, "PTTL {verbs}:fence"), ttl_ms - 60000);
	for (size_t i = 0; i < 2 * ARRAY_SIZE(counters); i++) {
		const int64_t last = counters[i / 2].last;
		int64_t left_ms;

		redis_server_ask(server, "SET {verbs}:fence %lld PX 1000000", (long long)last);
		ck_assert_int_eq(fenced(verbs[i % 2], 'a', 0), last + 1);
		left_ms = redis_server_ask_integer(server, "PTTL {verbs}:fence");
		if (counters[i / 2].first)
			ck_assert_int_gt(left_ms, ttl_ms - 60000);
		else
			ck_assert_int_le(left_ms, 1000000);
		ck_assert_int_gt(left_ms, 900000);
		ck_assert_int_eq(ASK(STORE_RELEASE, i % 2 ? 'b' : 'a'), STORE_OK);
		ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	}
}

CLAIM(fences_exceed_their_floor_and_any_raised_value)
{
	int64_t ahead = wall_us() + INT64_C(3600000000);
	struct answer raise;

	ck_assert_int_eq(fenced(STORE_ACQUIRE, 'a', ahead), ahead + 1);
	ck_assert_int_eq(fenced(STORE_REPLACE, 'a', 0), ahead + 2);
	for (int i = 0; i < 2; i++) {
		answer_init(&raise, STORE_RAISE, &key, 'a');
		raise.op.fence.floor = i == 0 ? 2 * ahead : ahead; /* the lower one does nothing */
		fixture_submit(&fixture, &raise);
		fixture_await(&fixture, &raise);
		ck_assert_int_eq(raise.op.status, STORE_OK);
	}
	ck_assert_int_eq(fenced(STORE_REPLACE, 'b', 5), 2 * ahead + 1);
	/* The floor makes up for a fence that was lost with the store's data. */
	if (kind != MEMORY) {
		redis_server_ask(server, "FLUSHALL");
		ck_assert_int_eq(ASK(STORE_CHECK, 'c'), STORE_GONE);
	}
	ck_assert_int_eq(ASK(STORE_BREAK, 'c'), kind == MEMORY ? STORE_OK : STORE_GONE);
	ck_assert_int_eq(fenced(STORE_ACQUIRE, 'a', 2 * ahead + 1), 2 * ahead + 2);
}

static enum store_status announced(enum store_verb verb, char value, const char *announce)
{
	struct answer answer;

	answer_init(&answer, verb, &key, value);
	answer.op.announce = announce;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return answer.op.status;
}

CLAIM(announcement_is_visible_until_the_holder_changes)
{
	static const char fourth[] = "dddddddddddddddddddddddddddddddddddddddddddd";

	ck_assert_int_eq(announced(STORE_ACQUIRE, 'a', "host=h note=%41 b"), STORE_OK);
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'z')->holder, "host=h note=%41 b");
	ck_assert_int_eq(ASK(STORE_EXTEND, 'a'), STORE_OK);
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'z')->holder, "host=h note=%41 b");
	ck_assert_int_eq(announced(STORE_REPLACE, 'a', "second"), STORE_OK);
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'z')->holder, "second");
	ck_assert_int_eq(announced(STORE_REPLACE, 'b', NULL), STORE_OK);
	ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'z')->holder, "");
	ck_assert_int_eq(announced(STORE_REPLACE, 'c', "third"), STORE_OK);
	if (kind != MEMORY) {
		ck_assert_int_gt(redis_server_ask_integer(server, "PTTL {verbs}:holder"), 50000);
		/* Another program's lock is not the one that was announced. */
		redis_server_ask(server, "SET verbs foreign PX 50000");
		ck_assert_str_eq(fixture_do(&fixture, STORE_LOOK, &key, 'z')->holder, "");
		redis_server_ask(server, "SET verbs %s PX 50000", fourth);
	}
	ck_assert_int_eq(ASK(STORE_RELEASE, 'd'), STORE_OK);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS {verbs}:holder"), 0);
}

/* ------------------------------------------------------------------ at rest, of another type */

CLAIM(cooldown_lasts_until_its_time_is_over)
{
	struct answer answer;

	answer_init(&answer, STORE_COOLDOWN, &key, 'a');
	answer.op.next[0] = '~';
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_GONE);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	for (int i = 0; i < 2; i++) {
		answer.done = false;
		fixture_submit(&fixture, &answer);
		fixture_await(&fixture, &answer);
		ck_assert_int_eq(answer.op.status, STORE_OK);
	}
	answer = *fixture_do(&fixture, STORE_ACQUIRE, &key, 'c');
	ck_assert_int_eq(answer.op.status, STORE_HELD);
	ck_assert_int_eq(answer.op.kind, STORE_KIND_COOLDOWN);
	ck_assert_int_le(answer.op.pttl_ms, 60000);
	answer = *fixture_do(&fixture, STORE_LOOK, &key, 'c');
	ck_assert_int_eq(answer.op.status, STORE_HELD);
	ck_assert_int_eq(answer.op.kind, STORE_KIND_COOLDOWN);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'a'), STORE_HELD);
	/* A short one. */
	ck_assert_int_eq(ASK(STORE_BREAK, 'a'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	answer_init(&answer, STORE_COOLDOWN, &key, 'a');
	answer.op.next[0] = '~';
	answer.op.ttl_ms = 30;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	fixture_turn_for(&fixture, 40);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'c'), STORE_OK);
}

CLAIM(key_that_is_no_lock_is_reported_by_its_type)
{
	static const enum store_verb verbs[] = {STORE_RELEASE, STORE_EXTEND,   STORE_REPLACE,
						STORE_CHECK,   STORE_COOLDOWN, STORE_BREAK};
	const struct answer *answer;

	if (kind == MEMORY)
		return;
	redis_server_ask(server, "RPUSH verbs x");
	redis_server_ask(server, "PEXPIRE verbs 10000000000000000");
	for (int i = 0; i < 3; i++) {
		struct answer acquire;

		answer_init(&acquire, i == 2 ? STORE_LOOK : STORE_ACQUIRE, &key, 'a');
		acquire.op.fence.wanted = i == 1;
		fixture_submit(&fixture, &acquire);
		fixture_await(&fixture, &acquire);
		ck_assert_msg(acquire.op.status == STORE_HELD, "%d: %s", acquire.op.status,
			      acquire.text);
		ck_assert_int_eq(acquire.op.kind, STORE_KIND_OTHER);
		ck_assert_str_eq(acquire.text, "the key verbs holds a list instead of a lock");
		/* As long as anything can be. */
		ck_assert_int_eq(acquire.op.pttl_ms, INT64_C(315360000000));
	}
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		answer = fixture_do(&fixture, verbs[i], &key, 'a');
		ck_assert_int_eq(answer->op.status, STORE_HELD);
		ck_assert_int_eq(answer->op.kind, STORE_KIND_OTHER);
	}
	ck_assert_uint_eq(fixture.store->stats.errors, 0);
	redis_server_ask(server, "DEL verbs");
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
}

/* ------------------------------------------------------------------ slots */

static struct answer slotted;

/* @limit: at most so many taken */
static const struct answer *ask_slots(enum store_verb verb, char value, unsigned limit,
				      uint64_t slots, const char *announce)
{
	answer_init(&slotted, verb, slot_keys, value);
	slotted.op.slots.n = 3;
	slotted.op.slots.limit = limit;
	slotted.op.slots.selected = slots;
	slotted.op.announce = announce;
	slotted.op.fence.wanted = verb == STORE_ACQUIRE && announce;
	slotted.op.want = verb == STORE_LOOK;
	fixture_submit(&fixture, &slotted);
	fixture_await(&fixture, &slotted);
	ck_assert_msg(slotted.op.status <= STORE_GONE, "%s", slotted.text);
	return &slotted;
}

static unsigned take_slot(char value, const char *announce)
{
	const struct answer *answer = ask_slots(STORE_ACQUIRE, value, 3, 7, announce);

	ck_assert_int_eq(answer->op.status, STORE_OK);
	return answer->op.acquire.slot_no;
}

CLAIM(the_lowest_free_slot_is_taken_and_none_twice)
{
	const struct answer *answer;
	int64_t fence;

	ck_assert_uint_eq(take_slot('a', "first"), 1);
	fence = slotted.op.fence.value;
	ck_assert_int_gt(fence, 0);
	ck_assert_uint_eq(take_slot('b', NULL), 2);
	ck_assert_uint_eq(take_slot('c', "third"), 3);
	ck_assert_int_gt(slotted.op.fence.value, fence);
	ck_assert_uint_eq(take_slot('b', NULL), 2); /* asked again */
	answer = ask_slots(STORE_ACQUIRE, 'd', 3, 7, NULL);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	ck_assert_int_eq(answer->op.kind, STORE_KIND_LOCK);
	ck_assert_int_gt(answer->op.pttl_ms, 50000);
	ck_assert_uint_eq(ask_slots(STORE_LOOK, 'z', 3, 7, NULL)->op.look.taken, 7);
	ck_assert_int_eq(ask_slots(STORE_RELEASE, 'a', 3, 7, NULL)->op.status, STORE_OK);
	ck_assert_int_eq(ask_slots(STORE_RELEASE, 'a', 3, 7, NULL)->op.status, STORE_HELD);
	ck_assert_uint_eq(take_slot('d', NULL), 1);
	/* Each is a lock of its own. */
	ck_assert_int_eq(fixture_do(&fixture, STORE_CHECK, &slot_keys[1], 'b')->op.status,
			 STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &slot_keys[2], 'c')->op.status,
			 STORE_OK);
	ck_assert_uint_eq(take_slot('e', NULL), 3);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS {places}:slot:3"), 1);
}

CLAIM(no_slot_is_granted_beyond_the_limit_or_the_selection)
{
	ck_assert_uint_eq(ask_slots(STORE_ACQUIRE, 'a', 2, 4, NULL)->op.acquire.slot_no, 3);
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'b', 2, 4, NULL)->op.status, STORE_HELD);
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'b', 1, 3, NULL)->op.status, STORE_HELD);
	ck_assert_uint_eq(ask_slots(STORE_ACQUIRE, 'b', 2, 3, NULL)->op.acquire.slot_no, 1);
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'c', 2, 7, NULL)->op.status, STORE_HELD);
	ck_assert_int_eq(ask_slots(STORE_LOOK, 'c', 2, 7, NULL)->op.status, STORE_HELD);
	ck_assert_int_eq(ask_slots(STORE_LOOK, 'c', 3, 7, NULL)->op.status, STORE_GONE);
	ck_assert_int_eq(ask_slots(STORE_LOOK, 'c', 3, 5, NULL)->op.status, STORE_HELD);
	ck_assert_uint_eq(slotted.op.look.taken, 5);
	ck_assert_int_eq(slotted.op.receivers, 0);
}

CLAIM(no_slot_is_granted_beside_a_shared_lock)
{
	struct answer sharer;

	answer_init(&sharer, STORE_ACQUIRE, slot_keys, 'a');
	sharer.op.shared = true;
	fixture_submit(&fixture, &sharer);
	fixture_await(&fixture, &sharer);
	ck_assert_int_eq(sharer.op.status, STORE_OK);
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'b', 3, 7, NULL)->op.status, STORE_HELD);
	ck_assert_int_eq(ask_slots(STORE_LOOK, 'b', 3, 7, NULL)->op.status, STORE_HELD);
}

/* Kept while the answer is valid. */
static int64_t seen_pttl_ms[3];
static char seen_holders[3][32];

static void see_slots(struct store_op *op)
{
	struct answer *answer = container_of(op, struct answer, op);

	ck_assert_ptr_nonnull(op->look.found);
	for (int i = 0; i < 3; i++) {
		const struct store_slot *slot = &op->look.found[i];

		seen_pttl_ms[i] = slot->taken ? slot->pttl_ms : -2;
		snprintf(seen_holders[i], sizeof(*seen_holders), "%s",
			 slot->taken && slot->holder ? slot->holder : "");
	}
	answer->done = true;
}

CLAIM(query_of_slots_reports_holders_leases_and_cooldowns)
{
	struct answer answer;

	take_slot('a', "first");
	take_slot('b', "second");
	answer_init(&answer, STORE_COOLDOWN, &slot_keys[1], 'b');
	answer.op.next[0] = '~';
	answer.op.ttl_ms = 5000;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_OK);
	answer_init(&answer, STORE_LOOK, slot_keys, 'z');
	answer.op.slots.n = answer.op.slots.limit = 3;
	answer.op.slots.selected = 7;
	answer.op.done = see_slots;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_GONE);
	ck_assert_uint_eq(answer.op.look.taken, 3);
	ck_assert_uint_eq(answer.op.look.cooling, 2);
	ck_assert_int_gt(seen_pttl_ms[0], 50000);
	ck_assert_int_le(seen_pttl_ms[1], 5000);
	ck_assert_int_eq(seen_pttl_ms[2], -2);
	ck_assert_int_le(answer.op.pttl_ms, 5000);
	ck_assert_str_eq(seen_holders[0], "first");
	ck_assert_str_eq(seen_holders[1], "");
}

CLAIM(break_removes_only_the_selected_slots)
{
	const struct answer *answer;

	ck_assert_int_eq(ask_slots(STORE_BREAK, 'z', 3, 7, NULL)->op.status, STORE_GONE);
	take_slot('a', "first");
	take_slot('b', "second");
	take_slot('c', NULL);
	answer = ask_slots(STORE_BREAK, 'z', 3, 2, NULL);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_eq(answer->broken[0], 'b');
	ck_assert_int_eq(ask_slots(STORE_BREAK, 'z', 3, 2, NULL)->op.status, STORE_GONE);
	answer = ask_slots(STORE_BREAK, 'z', 3, 7, NULL);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_eq(answer->broken[0], 'a');
	ck_assert_uint_eq(ask_slots(STORE_LOOK, 'z', 3, 7, NULL)->op.look.taken, 0);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "DBSIZE"), 1); /* the counter */
}

CLAIM(a_slot_of_another_type_is_taken)
{
	if (kind == MEMORY)
		return;
	redis_server_ask(server, "RPUSH places x");
	ck_assert_uint_eq(take_slot('a', NULL), 2);
	ck_assert_uint_eq(ask_slots(STORE_LOOK, 'z', 3, 7, NULL)->op.look.taken, 3);
	ck_assert_int_eq(slotted.op.kind, STORE_KIND_LOCK);
	ck_assert_int_eq(ask_slots(STORE_RELEASE, 'a', 3, 7, NULL)->op.status, STORE_OK);
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'a', 3, 1, NULL)->op.status, STORE_HELD);
	ck_assert_int_eq(slotted.op.kind, STORE_KIND_OTHER);
	ck_assert_ptr_nonnull(
		strstr(slotted.text, "the key places holds a value of the wrong type"));
	redis_server_ask(server, "RENAME places {places}:slot:2");
	ck_assert_int_eq(ask_slots(STORE_LOOK, 'z', 1, 7, NULL)->op.kind, STORE_KIND_OTHER);
	ck_assert_ptr_nonnull(strstr(slotted.text, "the key {places}:slot:2 holds a list"));
}

static void rest_slot(unsigned slot_no, char value, int64_t ttl_ms)
{
	struct answer answer;

	answer_init(&answer, STORE_COOLDOWN, &slot_keys[slot_no - 1], value);
	answer.op.next[0] = '~';
	answer.op.ttl_ms = ttl_ms;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_OK);
}

CLAIM(slots_report_a_cooldown_only_if_all_taken_ones_do)
{
	static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_LOOK};

	take_slot('a', NULL);
	take_slot('b', NULL);
	rest_slot(2, 'b', 30000);
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(ask_slots(verbs[i], 'x', 2, 7, NULL)->op.status, STORE_HELD);
		ck_assert_int_eq(slotted.op.kind, STORE_KIND_LOCK);
		ck_assert(slotted.op.pttl_ms > 0 && slotted.op.pttl_ms <= 30000);
	}
	rest_slot(1, 'a', 50000);
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(ask_slots(verbs[i], 'x', 2, 7, NULL)->op.status, STORE_HELD);
		ck_assert_int_eq(slotted.op.kind, STORE_KIND_COOLDOWN);
		ck_assert(slotted.op.pttl_ms > 0 && slotted.op.pttl_ms <= 30000);
	}
}

CLAIM(slots_report_a_turn_only_if_it_ends_first)
{
	if (kind == MEMORY) /* it has no queue of hosts */
		return;
	take_slot('a', NULL);
	redis_server_ask(server, "SET {places}:slot:2 ~turn.another PX 600000");
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'x', 2, 7, NULL)->op.status, STORE_HELD);
	ck_assert(!store_other_is_turn(slotted.op.acquire.other));
	redis_server_ask(server, "PEXPIRE {places}:slot:2 30000");
	ck_assert_int_eq(ask_slots(STORE_ACQUIRE, 'x', 2, 7, NULL)->op.status, STORE_HELD);
	ck_assert(store_other_is_turn(slotted.op.acquire.other));
	ck_assert_int_eq(slotted.op.kind, STORE_KIND_LOCK);
}

CLAIM(a_lock_without_a_fence_is_announced_and_makes_no_counter)
{
	ck_assert_int_eq(announced(STORE_ACQUIRE, 'a', "first"), STORE_OK);
	ck_assert_int_eq(announced(STORE_REPLACE, 'a', "second"), STORE_OK);
	if (kind == MEMORY)
		return;
	ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS verbs {verbs}:holder"), 2);
	ck_assert_int_eq(redis_server_ask_integer(server, "DBSIZE"), 2);
}

/* ------------------------------------------------------------------ shared */

static struct answer sharing;

static const struct answer *ask_shared(enum store_verb verb, char value, int64_t ttl_ms)
{
	answer_init(&sharing, verb, &key, value);
	sharing.op.shared = true;
	sharing.op.ttl_ms = ttl_ms;
	sharing.op.fence.wanted = verb == STORE_ACQUIRE;
	fixture_submit(&fixture, &sharing);
	fixture_await(&fixture, &sharing);
	ck_assert_msg(sharing.op.status <= STORE_GONE, "%s", sharing.text);
	return &sharing;
}

#define SHARED(verb, value) ask_shared(verb, value, 60000)->op.status

/* Asks for the exclusive lock, and registers as a waiting writer if it is shared. */
static const struct answer *ask_as_writer(char value, int64_t writer_ms)
{
	answer_init(&sharing, STORE_ACQUIRE, &key, value);
	sharing.op.writer_ms = writer_ms;
	sharing.op.fence.wanted = true;
	fixture_submit(&fixture, &sharing);
	fixture_await(&fixture, &sharing);
	ck_assert_msg(sharing.op.status <= STORE_GONE, "%s", sharing.text);
	return &sharing;
}

CLAIM(last_of_many_sharers_removes_the_lock)
{
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'a'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'c'), STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'c'), STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'c'), STORE_HELD);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'x'), STORE_HELD);
	ck_assert_int_eq(fixture_do(&fixture, STORE_LOOK, &key, 'x')->op.kind, STORE_KIND_SHARED);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'b'), STORE_OK);
	ck_assert_int_eq(sharing.op.contenders, 0);
	ck_assert(!sharing.op.writer_waits);
	if (kind != MEMORY)
		ck_assert_str_eq(redis_server_ask(server, "GET verbs"), STORE_MARKER);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'b'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_LOOK, 'x'), STORE_GONE);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "DBSIZE"), 1); /* the counter */
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'x'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_HELD);
	ck_assert_int_eq(sharing.op.kind, STORE_KIND_LOCK);
	ck_assert_int_gt(sharing.op.pttl_ms, 50000);
}

CLAIM(shared_fences_lie_between_exclusive_fences)
{
	int64_t last = fenced(STORE_ACQUIRE, 'x', 0);

	ck_assert_int_eq(ASK(STORE_RELEASE, 'x'), STORE_OK);
	for (char value = 'a'; value < 'd'; value++) {
		ck_assert_int_eq(SHARED(STORE_ACQUIRE, value), STORE_OK);
		ck_assert_int_ge(sharing.op.fence.value, last + (value == 'a'));
		last = sharing.op.fence.value;
	}
	for (char value = 'a'; value < 'd'; value++)
		ck_assert_int_eq(SHARED(STORE_RELEASE, value), STORE_OK);
	ck_assert_int_gt(fenced(STORE_ACQUIRE, 'x', 0), last);
}

CLAIM(dead_member_is_gone_when_its_own_lease_ends)
{
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'a', 60000)->op.status, STORE_OK);
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'b', 60)->op.status, STORE_OK);
	ck_assert_int_gt(fixture_do(&fixture, STORE_LOOK, &key, 'x')->op.pttl_ms, 50000);
	/* The member with the longest lease leaves, so the remaining time shrinks. */
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_le(fixture_do(&fixture, STORE_LOOK, &key, 'x')->op.pttl_ms, 60);
	fixture_turn_for(&fixture, 70);
	ck_assert_int_eq(ASK(STORE_LOOK, 'x'), STORE_GONE);
	/* Other members do not extend a dead member's lease. */
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'a', 60)->op.status, STORE_OK);
	ck_assert_int_eq(ask_shared(STORE_ACQUIRE, 'b', 60000)->op.status, STORE_OK);
	fixture_turn_for(&fixture, 70);
	ck_assert_int_eq(ask_shared(STORE_EXTEND, 'b', 30000)->op.status, STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_HELD);
	ck_assert_int_le(fixture_do(&fixture, STORE_LOOK, &key, 'x')->op.pttl_ms, 30000);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "ZCARD {verbs}:shared"), 1);
}

CLAIM(wish_keeps_out_new_members_but_not_current_ones)
{
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(ask_as_writer('x', 0)->op.status, STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(ask_as_writer('x', 60000)->op.status, STORE_HELD);
	ck_assert_int_eq(sharing.op.kind, STORE_KIND_SHARED);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'c'), STORE_HELD);
	ck_assert_int_eq(sharing.op.kind, STORE_KIND_SHARED);
	ck_assert(sharing.op.writer_waits);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_OK);
	ck_assert(sharing.op.writer_waits);
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'a'), STORE_OK);
	ck_assert(sharing.op.writer_waits);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'a'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_RELEASE, 'b'), STORE_OK);
	/* The lock is free, but reserved for the writer for a moment, which may be over. */
	if (SHARED(STORE_ACQUIRE, 'c') == STORE_HELD) {
		ck_assert_int_eq(sharing.op.kind, STORE_KIND_SHARED);
		ck_assert_int_le(sharing.op.pttl_ms, STORE_WRITER_LEFT_MS);
	} else {
		ck_assert_int_eq(SHARED(STORE_RELEASE, 'c'), STORE_OK);
	}
	ck_assert_int_eq(ask_as_writer('x', 60000)->op.status, STORE_OK);
	ck_assert_int_gt(sharing.op.fence.value, 0);
	ck_assert_int_eq(ask_as_writer('x', 60000)->op.status, STORE_OK);
	ck_assert_int_eq(ask_as_writer('y', 60000)->op.status, STORE_HELD);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'x'), STORE_OK);
	/* The wish was fulfilled. */
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'c'), STORE_OK);
	ck_assert(!sharing.op.writer_waits);
}

CLAIM(member_can_wish_for_another_client)
{
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	answer_init(&sharing, STORE_CHECK, &key, 'a');
	sharing.op.shared = true;
	sharing.op.writer_ms = 60000;
	fixture_submit(&fixture, &sharing);
	fixture_await(&fixture, &sharing);
	ck_assert_int_eq(sharing.op.status, STORE_OK);
	ck_assert(!sharing.op.writer_waits);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_OK);
	ck_assert(sharing.op.writer_waits);
}

CLAIM(wish_expires)
{
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(ask_as_writer('x', 60000)->op.status, STORE_HELD);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_HELD);
	ck_assert_int_eq(ask_as_writer('x', 30)->op.status, STORE_HELD);
	fixture_turn_for(&fixture, 40);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
}

CLAIM(break_ends_a_shared_lock_for_all)
{
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(ASK(STORE_BREAK, 'z'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'b'), STORE_GONE);
	if (kind != MEMORY)
		ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS {verbs}:shared"), 0);
	/* Members of the former shared lock are not members of the next. */
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'c'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_HELD);
}

CLAIM(members_of_a_deleted_lock_do_not_join_the_next)
{
	if (kind == MEMORY)
		return;
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	redis_server_ask(server, "DEL verbs");
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
	ck_assert_int_eq(SHARED(STORE_CHECK, 'a'), STORE_HELD);
	ck_assert_int_eq(redis_server_ask_integer(server, "ZCARD {verbs}:shared"), 1);
	redis_server_ask(server, "FLUSHALL");
	ck_assert_int_eq(SHARED(STORE_EXTEND, 'b'), STORE_GONE);
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'b'), STORE_OK);
}

CLAIM(shared_lock_with_only_expired_members_keeps_nobody_out)
{
	if (kind == MEMORY)
		return;
	ck_assert_int_eq(SHARED(STORE_ACQUIRE, 'a'), STORE_OK);
	/* The member's time is over; the marker is still there, as after a clock was set back. */
	ck_assert_int_eq(redis_server_ask_integer(server, "ZADD {verbs}:shared XX CH 1 %s",
						  sharing.op.value),
			 1);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'x'), STORE_HELD);
	ck_assert_int_eq(ask_as_writer('x', 1000)->op.status, STORE_OK);
	ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS {verbs}:shared {verbs}:wish"), 0);
}

CLAIM(invalid_member_set_is_refused_and_left_unchanged)
{
	if (kind == MEMORY)
		return;
	redis_server_ask(server, "SET {verbs}:shared x");
	answer_init(&sharing, STORE_ACQUIRE, &key, 'a');
	sharing.op.shared = true;
	fixture_submit(&fixture, &sharing);
	fixture_await(&fixture, &sharing);
	ck_assert_int_eq(sharing.op.status, STORE_REFUSED);
	ck_assert(sharing.op.lasting);
	ck_assert_int_eq(redis_server_ask_integer(server, "EXISTS verbs"), 0);
}

/* ------------------------------------------------------------------ messages, and many */

static void count_ready(struct store_watch *watch)
{
	ck_assert(watch->is_ready);
	n_ready++;
}

static void count_message(struct store_watch *, enum store_message)
{
	n_messages++;
}

CLAIM(watch_reports_readiness_but_not_our_own_releases)
{
	struct store_watch watch = {.key = &key, .ready = count_ready, .message = count_message};
	struct answer answer;

	store_watch(fixture.store, &watch);
	ck_assert_uint_eq(n_ready, 0);
	fixture_await_count(&fixture, &n_ready, 1);
	ck_assert_int_eq(ASK(STORE_ACQUIRE, 'a'), STORE_OK);
	answer_init(&answer, STORE_ACQUIRE, &key, 'b');
	answer.op.want = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_HELD);
	ck_assert_int_eq(answer.op.receivers, 0);
	ck_assert_int_eq(fixture_do(&fixture, STORE_REPLACE, &key, 'a')->op.contenders, 0);
	ck_assert_int_eq(ASK(STORE_RELEASE, 'b'), STORE_OK);
	fixture_turn_for(&fixture, 30);
	ck_assert_uint_eq(n_messages, 0);
	ck_assert_uint_eq(n_ready, 1);
	store_unwatch(fixture.store, &watch);
	ck_assert(!watch.is_ready);
}

enum { MANY = 10000 };

CLAIM(ten_thousand_concurrent_commands_are_answered_in_order)
{
	struct answer *answers = calloc(MANY, sizeof(*answers));
	unsigned last = 0;

	for (int i = 0; i < MANY; i++) {
		/* acquire a, replace a by b, release b, and so on: each needs the one before. */
		static const enum store_verb verbs[] = {STORE_ACQUIRE, STORE_REPLACE,
							STORE_RELEASE};

		answer_init(&answers[i], verbs[i % 3], &key, i % 3 == 2 ? 'b' : 'a');
		answers[i].op.fence.wanted = i % 2 == 0;
		fixture_submit(&fixture, &answers[i]);
	}
	fixture_await(&fixture, &answers[MANY - 1]);
	for (int i = 0; i < MANY; i++) {
		ck_assert_msg(answers[i].op.status == STORE_OK, "%d: %d %s", i,
			      answers[i].op.status, answers[i].text);
		ck_assert_uint_gt(answers[i].order, last);
		last = answers[i].order;
	}
	ck_assert_uint_eq(fixture.store->stats.replies, MANY);
	free(answers);
}

static int run(int first, int end)
{
	Suite *suite = suite_create("store_verbs");
	TCase *tcase = tcase_create("verbs");

	tcase_set_timeout(tcase, 120);
	if (end > REDIS_UNIX)
		tcase_add_unchecked_fixture(tcase, start_servers, stop_servers);
#define ADD(name) tcase_add_loop_test(tcase, name, first, end)
	ADD(acquire_takes_a_free_lock_and_refuses_a_held_one);
	ADD(repeated_acquire_recognizes_its_value_and_restarts_the_lease);
	ADD(a_plain_acquire_is_the_bare_command);
	ADD(each_command_stores_the_longest_lease);
	ADD(expired_lock_is_free);
	ADD(release_is_for_the_holder_only);
	ADD(replace_hands_the_lock_over_and_may_be_repeated);
	ADD(extend_is_for_the_holder_only);
	ADD(check_distinguishes_own_foreign_and_missing_locks);
	ADD(break_removes_any_value_and_reports_it);
	ADD(fences_grow_from_grant_to_grant);
	ADD(a_counter_outlives_its_last_use_by_an_hour);
	ADD(fences_exceed_their_floor_and_any_raised_value);
	ADD(announcement_is_visible_until_the_holder_changes);
	ADD(cooldown_lasts_until_its_time_is_over);
	ADD(key_that_is_no_lock_is_reported_by_its_type);
	ADD(the_lowest_free_slot_is_taken_and_none_twice);
	ADD(no_slot_is_granted_beyond_the_limit_or_the_selection);
	ADD(no_slot_is_granted_beside_a_shared_lock);
	ADD(query_of_slots_reports_holders_leases_and_cooldowns);
	ADD(break_removes_only_the_selected_slots);
	ADD(a_slot_of_another_type_is_taken);
	ADD(slots_report_a_cooldown_only_if_all_taken_ones_do);
	ADD(slots_report_a_turn_only_if_it_ends_first);
	ADD(a_lock_without_a_fence_is_announced_and_makes_no_counter);
	ADD(last_of_many_sharers_removes_the_lock);
	ADD(shared_fences_lie_between_exclusive_fences);
	ADD(dead_member_is_gone_when_its_own_lease_ends);
	ADD(wish_keeps_out_new_members_but_not_current_ones);
	ADD(member_can_wish_for_another_client);
	ADD(wish_expires);
	ADD(break_ends_a_shared_lock_for_all);
	ADD(members_of_a_deleted_lock_do_not_join_the_next);
	ADD(shared_lock_with_only_expired_members_keeps_nobody_out);
	ADD(invalid_member_set_is_refused_and_left_unchanged);
	ADD(watch_reports_readiness_but_not_our_own_releases);
	ADD(ten_thousand_concurrent_commands_are_answered_in_order);
	suite_add_tcase(suite, tcase);
	return suite_run(suite) != EXIT_SUCCESS;
}

int main(void)
{
	int failed;

	if (!redis_server_installed())
		suite_skip("Redis", "redis-server is not installed");
	failed = run(MEMORY, redis_server_installed() ? N_KINDS : REDIS_UNIX);

	/* Also test the other compatible servers that are installed. */
	for (size_t i = 1; redis_server_programs[i] && !redis_server_is_given(); i++) {
		if (redis_server_choose(redis_server_programs[i])) {
			printf("with %s\n", redis_server_programs[i]);
			failed += run(REDIS_UNIX, N_KINDS);
		}
	}
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
