/* SPDX-License-Identifier: MIT */
/* A quorum of real servers. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum { N_SERVERS = 5, TIMEOUT_MS = 10000, TTL_MS = 30000 };

static struct redis_server servers[N_SERVERS];
static struct store_fixture fixture;
static struct store_key key;

static void tune(struct store_settings *settings)
{
	settings->connect_timeout_ms = settings->command_timeout_ms = TIMEOUT_MS;
}

static void begin(void)
{
	char *urls = xstrdup("");

	for (int i = 0; i < N_SERVERS; i++) {
		char *longer;

		redis_server_start(&servers[i], false, NULL);
		longer = xasprintf("%s %s", urls, servers[i].unix_url);
		free(urls);
		urls = longer;
	}
	store_key_init(&key, "k");
	fixture_init(&fixture);
	fixture_open(&fixture, urls, tune);
	free(urls);
	for (int i = 0; fixture.store->stats.connects < N_SERVERS; i++) {
		ck_assert_int_lt(i, 1000);
		fixture_turn(&fixture, 10);
	}
}

static void end(void)
{
	fixture_deinit(&fixture);
	store_key_deinit(&key);
	for (int i = 0; i < N_SERVERS; i++)
		redis_server_stop(&servers[i]);
}

static unsigned n_standing(void)
{
	unsigned n = 0;

	for (int i = 0; i < N_SERVERS; i++)
		if (servers[i].pid)
			n += (unsigned)redis_server_ask_integer(&servers[i], "EXISTS k");
	return n;
}

static const struct answer *acquire(char value, int64_t *took_ms)
{
	static struct answer answer;
	int64_t from_ms = now_ms();

	answer_init(&answer, STORE_ACQUIRE, &key, value);
	answer.op.ttl_ms = TTL_MS;
	answer.op.fence.wanted = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	*took_ms = now_ms() - from_ms;
	return &answer;
}

/* Waits until this number of running servers has the key. */
static void await_standing(unsigned n)
{
	for (int i = 0; n_standing() != n; i++) {
		ck_assert_int_lt(i, 1000);
		fixture_turn_for(&fixture, 10);
	}
}

/* Sends one thorough RELEASE, as the core does. Return: whether no server has a leftover. */
static bool remove_once(char value)
{
	struct answer answer;

	answer_init(&answer, STORE_RELEASE, &key, value);
	answer.op.release.thorough = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return answer.op.status != STORE_REFUSED && answer.op.status != STORE_UNKNOWN &&
	       !answer.op.leftover;
}

/* Repeats that until no server has a leftover. All servers have to run. */
static void remove_rest(char value)
{
	for (int i = 0; !remove_once(value); i++) {
		ck_assert_int_lt(i, 1000);
		fixture_turn_for(&fixture, 10);
	}
}

START_TEST(lock_is_set_and_removed_on_all_servers)
{
	const struct answer *answer;
	int64_t took_ms, fence;

	begin();
	answer = acquire('a', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	fence = answer->op.fence.value;
	await_standing(N_SERVERS);
	answer = acquire('x', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	ck_assert(!answer->op.acquire.contested);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	await_standing(0);
	answer = acquire('b', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	ck_assert_int_gt(answer->op.fence.value, fence);
	end();
}
END_TEST

START_TEST(a_failed_try_leaves_nothing)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	for (int i = 0; i < 3; i++)
		redis_server_ask(&servers[i], "SET k another PX 60000");
	answer = acquire('a', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	ck_assert(!answer->op.acquire.contested);
	ck_assert(answer->op.leftover);
	remove_rest('a');
	ck_assert_uint_eq(n_standing(), 3);
	/* Three who have none of it. */
	redis_server_ask(&servers[1], "SET k yet-another PX 60000");
	answer = acquire('b', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	ck_assert(answer->op.acquire.contested);
	ck_assert(answer->op.leftover);
	remove_rest('b');
	ck_assert_uint_eq(n_standing(), 3);
	end();
}
END_TEST

START_TEST(two_killed_servers_cost_one_deadline_at_most)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	redis_server_kill(&servers[0]);
	redis_server_kill(&servers[3]);
	for (char c = 'a'; c < 'f'; c++) {
		answer = acquire(c, &took_ms);
		ck_assert_int_eq(answer->op.status, STORE_OK);
		ck_assert_int_le(took_ms, TIMEOUT_MS);
		answer = fixture_do(&fixture, STORE_RELEASE, &key, c);
		ck_assert_int_eq(answer->op.status, STORE_OK);
	}
	await_standing(0);
	end();
}
END_TEST

START_TEST(missing_majority_means_unavailable_and_leaves_no_key)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	for (int i = 0; i < 3; i++)
		redis_server_kill(&servers[i]);
	answer = acquire('a', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_int_le(took_ms, TIMEOUT_MS);
	ck_assert_msg(strstr(answer->text, "of 5 servers replied (quorum is 3); unix://"), "%s",
		      answer->text);
	ck_assert(answer->op.leftover);
	/* Those that run need not wait for the others. */
	remove_once('a');
	ck_assert_uint_eq(n_standing(), 0);
	/* They are back: it continues. */
	for (int i = 0; i < 3; i++)
		redis_server_restart(&servers[i]);
	fixture_await_count(&fixture, &fixture.n_up, 3);
	remove_rest('a');
	ck_assert_uint_eq(n_standing(), 0);
	answer = acquire('b', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	end();
}
END_TEST

START_TEST(a_stopped_minority_delays_nobody)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	redis_server_pause(&servers[1]);
	redis_server_pause(&servers[4]);
	for (char c = 'a'; c < 'k'; c++) {
		answer = acquire(c, &took_ms);
		ck_assert_int_eq(answer->op.status, STORE_OK);
		ck_assert_int_lt(took_ms, TIMEOUT_MS / 2);
		answer = fixture_do(&fixture, STORE_RELEASE, &key, c);
		ck_assert_int_eq(answer->op.status, STORE_OK);
	}
	/* Stopped servers run old commands later. Those keys are removed again. */
	redis_server_resume(&servers[1]);
	redis_server_resume(&servers[4]);
	for (char c = 'a'; c < 'k'; c++)
		remove_rest(c);
	await_standing(0);
	fixture_turn_for(&fixture, 800);
	ck_assert_uint_eq(n_standing(), 0);
	end();
}
END_TEST

START_TEST(extension_refills_a_server_that_returns_empty)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	answer = acquire('a', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	await_standing(N_SERVERS);
	redis_server_kill(&servers[2]);
	redis_server_restart(&servers[2]);
	fixture_await_count(&fixture, &fixture.n_changed, 1);
	ck_assert_uint_eq(n_standing(), N_SERVERS - 1);
	answer = fixture_do(&fixture, STORE_EXTEND, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	await_standing(N_SERVERS);
	ck_assert_int_gt(redis_server_ask_integer(&servers[2], "PTTL k"), 0);
	answer = fixture_do(&fixture, STORE_RELEASE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
	await_standing(0);
	end();
}
END_TEST

/* Turns until the server's counter is at least this. */
static void await_counter(struct redis_server *server, int64_t fence)
{
	for (int i = 0; strtoll(redis_server_ask(server, "GET {k}:fence"), NULL, 10) < fence; i++) {
		ck_assert_int_lt(i, 1000);
		fixture_turn_for(&fixture, 10);
	}
}

START_TEST(only_a_grant_creates_a_counter)
{
	const struct answer *answer;
	int64_t took_ms;

	begin();
	for (int i = 0; i < 3; i++)
		redis_server_ask(&servers[i], "SET k another PX 60000");
	answer = acquire('a', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_HELD);
	/* Behind what took it where it was free. */
	remove_rest('a');
	for (int i = 0; i < N_SERVERS; i++)
		ck_assert_int_eq(redis_server_ask_integer(&servers[i], "EXISTS {k}:fence"), 0);
	for (int i = 0; i < 3; i++)
		redis_server_ask(&servers[i], "DEL k");
	answer = acquire('b', &took_ms);
	ck_assert_int_eq(answer->op.status, STORE_OK);
	for (int i = 0; i < N_SERVERS; i++)
		await_counter(&servers[i], answer->op.fence.value);
	end();
}
END_TEST

/* What the core remembers of a mutex's fences. */
struct memory {
	int64_t fence;
	uint32_t origin;
};

/* Takes and releases a lock, and waits until each server has answered. Return: the fence. */
static int64_t cycle(const struct store_key *of, struct memory *memory)
{
	struct answer answer;

	answer_init(&answer, STORE_ACQUIRE, of, 'a');
	answer.op.fence = (struct store_fence){
		.wanted = true, .floor = memory->fence, .origin = memory->origin};
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_msg(answer.op.status == STORE_OK, "%s", answer.text);
	*memory = (struct memory){answer.op.fence.value, answer.op.fence.origin};
	answer_init(&answer, STORE_RELEASE, of, 'a');
	answer.op.release.thorough = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return memory->fence;
}

/* Takes locks until the servers count on, without their clocks. */
static void cycle_until_counting(struct memory *memory)
{
	for (int i = 0;; i++) {
		const int64_t before = memory->fence;

		ck_assert_int_lt(i, 100);
		if (cycle(&key, memory) == before + 1)
			break;
	}
}

/* A server that answers only after the release gets no counter, so only a majority has one. */
static void assert_counters_expire(void)
{
	unsigned n_counters = 0;

	for (int i = 0; i < N_SERVERS; i++) {
		const long long ttl_ms = redis_server_ask_integer(&servers[i], "PTTL {k}:fence");

		ck_assert_msg(ttl_ms != -1, "the counter on server %d never expires", i);
		n_counters += ttl_ms > 0;
	}
	ck_assert_uint_gt(n_counters, N_SERVERS / 2);
}

START_TEST(the_clock_is_used_again_after_a_reconnect)
{
	struct memory memory = {0}, of_other = {0};
	struct store_key other;
	int64_t lost_fence;

	begin();
	store_key_init(&other, "other");
	cycle_until_counting(&memory);
	assert_counters_expire();
	/* Another host gets later fences. Then the servers restart with old snapshots. */
	lost_fence = cycle(&key, &(struct memory){0});
	for (int i = 0; i < N_SERVERS; i++) {
		redis_server_restart(&servers[i]);
		redis_server_ask(&servers[i], "SET {k}:fence %lld PX 600000",
				 (long long)memory.fence);
	}
	while (fixture.n_changed < N_SERVERS)
		fixture_turn(&fixture, 10);
	if (_i) /* the first lock over the new connections is for another mutex */
		cycle(&other, &of_other);
	ck_assert_int_gt(cycle(&key, &memory), lost_fence);
	store_key_deinit(&other);
	end();
}
END_TEST

START_TEST(incrementing_does_not_recreate_a_lost_counter)
{
	struct memory memory = {0};
	struct answer answer;

	begin();
	cycle_until_counting(&memory);
	for (int i = 0; i < N_SERVERS; i++)
		redis_server_ask(&servers[i], "SET k another PX 60000");
	redis_server_ask(&servers[0], "DEL {k}:fence");
	answer_init(&answer, STORE_ACQUIRE, &key, 'a');
	answer.op.fence = (struct store_fence){
		.wanted = true, .floor = memory.fence, .origin = memory.origin};
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	ck_assert_int_eq(answer.op.status, STORE_HELD);
	ck_assert_str_eq(redis_server_ask(&servers[0], "EXISTS {k}:fence"), "0");
	end();
}
END_TEST

START_TEST(the_name_has_no_password)
{
	fixture_init(&fixture);
	fixture_open(&fixture, "redis://u:secret@127.0.0.1:1 redis://u:secret@127.0.0.1:2", tune);
	ck_assert_str_eq(fixture.store->name, "redis://127.0.0.1:1 redis://127.0.0.1:2");
	fixture_deinit(&fixture);
}
END_TEST

static Suite *majority_suite(void)
{
	Suite *suite = suite_create("store_majority");
	TCase *tcase = tcase_create("servers");

	tcase_set_timeout(tcase, 60);
	tcase_add_test(tcase, the_name_has_no_password);
	if (redis_server_installed()) {
		tcase_add_test(tcase, lock_is_set_and_removed_on_all_servers);
		tcase_add_test(tcase, a_failed_try_leaves_nothing);
		tcase_add_test(tcase, two_killed_servers_cost_one_deadline_at_most);
		tcase_add_test(tcase, missing_majority_means_unavailable_and_leaves_no_key);
		tcase_add_test(tcase, a_stopped_minority_delays_nobody);
		tcase_add_test(tcase, extension_refills_a_server_that_returns_empty);
		tcase_add_test(tcase, only_a_grant_creates_a_counter);
		tcase_add_loop_test(tcase, the_clock_is_used_again_after_a_reconnect, 0, 2);
		tcase_add_test(tcase, incrementing_does_not_recreate_a_lost_counter);
	}
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(majority_suite());
}
