/* SPDX-License-Identifier: MIT */
/* Host names: a name server that hangs only delays connections to that name. */
#include "config.h"

#include <check.h>
#include <dirent.h>
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fake_redis.h"
#include "store/redis/conn/resolve.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

/*
 * While the gate is closed, the lookup of names that end in .hang does not return. Names that end
 * in .two have two addresses.
 */
static pthread_mutex_t gate_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t gate_opened = PTHREAD_COND_INITIALIZER;
static bool gate_is_open;
static unsigned n_lookups;

/* Replaces the function of the C library. */
int getaddrinfo(const char *restrict host, const char *restrict service,
		const struct addrinfo *restrict hints, struct addrinfo **restrict list)
{
	int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
	const char *tail = strrchr(host, '.');

	*(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
	if (tail && strcmp(tail, ".two") == 0) {
		if (hints->ai_flags & AI_NUMERICHOST)
			return EAI_NONAME;
		if (real("127.0.0.2", service, hints, list) != 0)
			return EAI_FAIL;
		return real("127.0.0.1", service, hints, &(*list)->ai_next);
	}
	if (!tail || strcmp(tail, ".hang") != 0)
		return real(host, service, hints, list);
	if (hints->ai_flags & AI_NUMERICHOST)
		return EAI_NONAME;
	pthread_mutex_lock(&gate_lock);
	n_lookups++;
	while (!gate_is_open)
		pthread_cond_wait(&gate_opened, &gate_lock);
	pthread_mutex_unlock(&gate_lock);
	return real("127.0.0.1", service, hints, list);
}

static void set_gate(bool is_open)
{
	pthread_mutex_lock(&gate_lock);
	gate_is_open = is_open;
	pthread_cond_broadcast(&gate_opened);
	pthread_mutex_unlock(&gate_lock);
}

static struct store_fixture fixture;
static struct redis_server server;
static struct store_key key;
static char hanging_url[64];

enum { CONNECT_MS = 300 };

static void tune(struct store_settings *settings)
{
	settings->connect_timeout_ms = CONNECT_MS;
}

static void tune_many(struct store_settings *settings)
{
	tune(settings);
	settings->pool_size = 50;
	settings->wait_replicas = 1; /* so that all connect at once */
}

static void setup(void)
{
	set_gate(false);
	n_lookups = 0;
	store_key_init(&key, "k");
	fixture_init(&fixture);
	redis_server_start(&server, true, NULL);
	snprintf(hanging_url, sizeof(hanging_url), "redis://host.hang:%d", server.port);
}

static void teardown(void)
{
	set_gate(true);
	fixture_deinit(&fixture);
	redis_server_stop(&server);
	store_key_deinit(&key);
}

static unsigned count_threads(void)
{
	DIR *dir = opendir("/proc/self/task");
	unsigned n = 0;

	while (readdir(dir))
		n++;
	closedir(dir);
	return n - 2; /* . and .. */
}

START_TEST(lookup_times_out_but_its_late_answer_is_used)
{
	const struct answer *answer;
	int64_t began_ms = now_ms();

	fixture_open(&fixture, hanging_url, tune);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(strstr(answer->text, "cannot resolve the host name within 300 ms") != NULL,
		      "%s", answer->text);
	ck_assert_int_ge(now_ms() - began_ms, CONNECT_MS - 20);
	/* The command itself would wait for longer. */
	ck_assert_int_lt(now_ms() - began_ms, 10000);
	fixture_turn_for(&fixture, 4 * CONNECT_MS);
	/* Whatever it was tried, the same look-up is waited for: one thread. */
	ck_assert_uint_eq(n_lookups, 1);
	set_gate(true);
	fixture_await_count(&fixture, &fixture.n_up, 1);
	answer = fixture_do(&fixture, STORE_ACQUIRE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_OK);
}
END_TEST

static unsigned n_answers;

static void count_answer(struct resolver *, struct addresses *all, const char *error)
{
	ck_assert_ptr_null(error);
	n_answers++;
	free(all);
}

START_TEST(an_answer_that_comes_between_two_attempts_is_used_once)
{
	const unsigned n_threads = count_threads();
	struct resolver resolver;

	fixture_open(&fixture, server.unix_url, NULL); /* fixture_turn() needs a store */
	resolver_init(&resolver, &fixture.env, count_answer);
	resolver_start(&resolver, "host.hang", 1);
	resolver_cancel(&resolver);
	set_gate(true);
	while (count_threads() > n_threads)
		fixture_turn(&fixture, 1);
	fixture_turn(&fixture, 1);
	for (unsigned n = 1; n <= 2; n++) {
		resolver_start(&resolver, "host.hang", 1);
		fixture_await_count(&fixture, &n_answers, n);
		ck_assert_uint_eq(n_lookups, n);
	}
	resolver_deinit(&resolver);
}
END_TEST

START_TEST(connections_to_one_host_share_a_thread)
{
	fixture_open(&fixture, hanging_url, tune_many);
	fixture_turn_for(&fixture, 4 * CONNECT_MS);
	ck_assert_uint_le(count_threads(), 1 + 2);
	set_gate(true);
	fixture_await_count(&fixture, &fixture.n_up, 50);
}
END_TEST

START_TEST(many_hung_hosts_cannot_exhaust_the_threads)
{
	enum { N_STORES = 60 };
	struct store *stores[N_STORES];

	for (int i = 0; i < N_STORES; i++) {
		char url[40];
		struct store_settings settings = {
			.url = url,
			.pool_size = 3,
			.connect_timeout_ms = CONNECT_MS,
			.command_timeout_ms = CONNECT_MS,
		};

		snprintf(url, sizeof(url), "redis://host%d.hang", i);
		stores[i] = store_open(&fixture.env, &settings, NULL);
	}
	fixture_open(&fixture, server.tcp_url, NULL);
	fixture_turn_for(&fixture, 4 * CONNECT_MS);
	ck_assert_uint_ge(n_lookups, 30);
	ck_assert_uint_le(count_threads(), LOOKUPS_MAX + 1);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	for (int i = 0; i < N_STORES; i++)
		store_free(stores[i]);
}
END_TEST

START_TEST(hung_hosts_of_a_cluster_occupy_few_threads)
{
	snprintf(hanging_url, sizeof(hanging_url), "redis-cluster://a.hang,b.hang,c.hang");
	fixture_open(&fixture, hanging_url, tune);
	fixture_turn_for(&fixture, 8 * CONNECT_MS);
	ck_assert_uint_le(count_threads(), 5);
}
END_TEST

START_TEST(closing_a_store_abandons_its_lookup)
{
	fixture_open(&fixture, hanging_url, tune);
	fixture_turn_for(&fixture, 50);
	fixture_close(&fixture);
	set_gate(true);
	fixture_open(&fixture, server.tcp_url, NULL);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

static void watch_ready(struct store_watch *)
{
}

/* As a name without an address of its own has them in Kubernetes. */
START_TEST(master_is_found_among_several_addresses)
{
	struct store_watch watch = {.key = &key, .ready = watch_ready};
	struct fake_redis replica;
	int64_t began_ms;
	char url[64];

	fake_redis_start_beside(&replica, fixture.base, server.port);
	replica.role = "slave";
	snprintf(url, sizeof(url), "redis://host.two:%d", server.port);
	fixture_open(&fixture, url, NULL);
	began_ms = now_ms();
	store_watch(fixture.store, &watch);
	while (fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status != STORE_OK)
		ck_assert_int_lt(now_ms() - began_ms, 1000);
	while (!strstr(redis_server_ask(&server, "PUBSUB NUMSUB {k}:free"), " 1"))
		fixture_turn(&fixture, 100);
	store_unwatch(fixture.store, &watch);
	fixture_close(&fixture);
	fake_redis_stop(&replica);
}
END_TEST

START_TEST(hung_lookup_does_not_affect_other_stores)
{
	struct store_settings settings = {
		.url = hanging_url,
		.pool_size = 50,
		.connect_timeout_ms = CONNECT_MS,
		.command_timeout_ms = CONNECT_MS,
	};
	struct store *hanging = store_open(&fixture.env, &settings, NULL);
	int64_t end_ms, worst_ms = 0;
	unsigned n = 0, n_late = 0;

	fixture_open(&fixture, server.unix_url, NULL);
	ck_assert_int_eq(fixture_do(&fixture, STORE_ACQUIRE, &key, 'a')->op.status, STORE_OK);
	for (end_ms = now_ms() + 2000; now_ms() < end_ms; n++) {
		int64_t began_ms = now_ms(), took_ms;

		ck_assert_int_eq(fixture_do(&fixture, STORE_EXTEND, &key, 'a')->op.status,
				 STORE_OK);
		took_ms = now_ms() - began_ms;
		n_late += took_ms >= CONNECT_MS;
		if (took_ms > worst_ms)
			worst_ms = took_ms;
		store_flush(hanging);
	}
	printf("%u commands beside a name server that hangs, the slowest %lld ms\n", n,
	       (long long)worst_ms);
	/* A busy machine may hold up one or two; who waited for names would hold up all. */
	ck_assert_uint_lt(n_late, 3);
	store_free(hanging);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_resolve");
	TCase *tcase = tcase_create("resolve");

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	tcase_set_timeout(tcase, 60);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, lookup_times_out_but_its_late_answer_is_used);
	tcase_add_test(tcase, an_answer_that_comes_between_two_attempts_is_used_once);
	tcase_add_test(tcase, connections_to_one_host_share_a_thread);
	tcase_add_test(tcase, many_hung_hosts_cannot_exhaust_the_threads);
	tcase_add_test(tcase, hung_hosts_of_a_cluster_occupy_few_threads);
	tcase_add_test(tcase, closing_a_store_abandons_its_lookup);
	tcase_add_test(tcase, master_is_found_among_several_addresses);
	tcase_add_test(tcase, hung_lookup_does_not_affect_other_stores);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
