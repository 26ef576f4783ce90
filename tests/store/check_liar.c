/* SPDX-License-Identifier: MIT */
/*
 * Servers that give random answers to every command. Each op still has to be answered once, in time
 * and with valid values, and the process must not grow.
 *
 * LIAR_SECONDS=3600 tries new seeds for an hour. LIAR_SEED=N begins with this seed, which a failure
 * prints.
 */
#include "config.h"

#include <check.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fake_redis.h"
#include "proto/basics.h"
#include "store_fixture.h"
#include "tests/support/splitmix.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum {
	N_OPEN = 24, /* open ops at a time */
	N_SLOT_KEYS = 3,
	N_KEYS = 4,
	STEPS = 120, /* ticks of the loop for each seed */
	ORDINARY_SEEDS = 6,
	SAID_MAX = 1 << 16,
	GROWTH_MAX = 64 << 20,
	N_FAKES = 3, /* servers of a quorum; otherwise only the first is used */
	/* Check counts the microseconds of a test in an int, so a test can't be longer. */
	PART_SECONDS_MAX = 1800,
};

static struct store_fixture fixture;
static struct fake_redis fakes[N_FAKES], *const fake = fakes;
static struct store_key keys[N_KEYS], slot_keys[N_SLOT_KEYS];
static struct answer answers[N_OPEN];
static bool is_open[N_OPEN];
static uint64_t seed, state;
static unsigned honesty; /* percentage of usual answers */

static unsigned roll(unsigned n)
{
	return (unsigned)(splitmix_next(&state) % n);
}

/* ------------------------------------------------------------------ answers */

static char said[SAID_MAX];
static size_t said_len;

__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
	va_list ap;
	int n;

	va_start(ap, format);
	n = vsnprintf(said + said_len, sizeof(said) - said_len, format, ap);
	va_end(ap);
	ck_assert_int_ge(n, 0);
	said_len += (size_t)n;
	if (said_len >= sizeof(said))
		said_len = sizeof(said) - 1;
}

static void say_text(const char *text)
{
	say("$%zu\r\n%s\r\n", strlen(text), text);
}

static void say_number(void)
{
	static const char *const numbers[] = {
		"0",
		"1",
		"2",
		"3",
		"-1",
		"-2",
		"-3",
		"40",
		"10000000000000000",
		"9007199254740991",
		"9007199254740992",
		"9223372036854775807",
		"-9223372036854775808",
		"99999999999999999999",
		"1764561234567890",
	};

	say(":%s\r\n", numbers[roll(ARRAY_SIZE(numbers))]);
}

static void say_string(void)
{
	static const char *const texts[] = {
		"",
		"1",
		"x",
		"000",
		"123",
		"12",
		"~shared.",
		"~wish",
		"9223372036854775807",
		"-1",
		STORE_MARKER,
		"list",
		"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
		"a\nb\x01\xff",
		"0123456789012345678901234567890123456789",
		"message",
		"subscribe",
	};

	say_text(texts[roll(ARRAY_SIZE(texts))]);
}

static void say_error(void)
{
	static const char *const errors[] = {
		"ERR",
		"",
		"NOSCRIPT No matching script. Please use EVAL.",
		"WRONGTYPE Operation",
		"LOADING x",
		"READONLY x",
		"OOM x",
		"BUSY x",
		"CLUSTERDOWN x",
		"MASTERDOWN x",
		"TRYAGAIN x",
		"MOVED",
		"MOVED 1 :0",
		"ASK 1 x",
		"MOVED 1 127.0.0.1:99999",
		"CROSSSLOT x",
		"NOAUTH x",
		"WRONGPASS x",
		"NOPERM x 'eval' command",
		"DENIED x",
		"ERR unknown command 'EVALSHA', with args beginning with: 'a' ",
		"FENCE x",
		"ERR Error running script (call to f_1): @user_script:1: WRONGTYPE x",
		"ERR \x01\x02\xff binary",
		"NOREPLICAS x",
		"ERR max number of clients reached",
	};

	if (roll(8) == 0)
		say("-%s %u 127.0.0.1:%d\r\n", roll(2) ? "MOVED" : "ASK", roll(16384), fake->port);
	else
		say("-%s\r\n", errors[roll(ARRAY_SIZE(errors))]);
}

static void say_anything(unsigned depth)
{
	unsigned n;

	switch (roll(depth < 4 ? 9 : 6)) {
	case 0:
	case 1:
		say_number();
		break;
	case 2:
		say_string();
		break;
	case 3:
		say_error();
		break;
	case 4:
		say("$-1\r\n");
		break;
	case 5:
		say("+%s\r\n", roll(2) ? "OK" : "QUEUED");
		break;
	default:
		n = roll(13);
		say("*%u\r\n", n);
		while (n-- > 0)
			say_anything(depth + 1);
		break;
	}
}

/* An answer in the form of a script's, perhaps with a mistake. */
static void say_script_like(void)
{
	unsigned n = 1 + roll(11);

	say("*%u\r\n:%u\r\n", n, roll(5));
	while (--n > 0)
		roll(3) ? say_number() : say_string();
}

static void say_no_answer(void)
{
	static const char *const junk[] = {
		"HTTP/1.1 400 Bad Request\r\n\r\n",
		"*2147483647\r\n",
		"*-7\r\n",
		"$536870912\r\nx",
		"$-9\r\n",
		"*300000\r\n:1\r\n",
		":\r\n",
		":x\r\n",
		"$3\r\nabcd\r\n",
		"*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n:1\r\n",
		"\r\n",
		"%1\r\n+a\r\n+b\r\n",
		"_\r\n",
		">2\r\n+a\r\n+b\r\n",
		"*3\r\n:1\r\n",
		"$10\r\nabc",
	};

	say("%s", junk[roll(ARRAY_SIZE(junk))]);
}

static void say_map(void)
{
	say("*1\r\n*3\r\n:%u\r\n:%u\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n", roll(8) ? 0 : roll(20000),
	    roll(8) ? 16383 : roll(20000),
	    roll(8)   ? fake->port
	    : roll(2) ? 1
		      : 99999);
}

static const char *lie(struct fake_redis *, const redisReply *command)
{
	unsigned what = roll(100);

	said_len = 0;
	said[0] = '\0';
	if (fake_is(command, "CLUSTER") && roll(4)) {
		say_map();
		return said;
	}
	if (fake_is(command, "SENTINEL") && roll(4)) {
		say("*2\r\n$9\r\n127.0.0.1\r\n$%zu\r\n%d\r\n",
		    (size_t)snprintf(NULL, 0, "%d", fake->port), fake->port);
		return said;
	}
	if (what < honesty)
		return fake_usual;
	what = roll(100);
	if (what < 40)
		say_script_like();
	else if (what < 75)
		say_anything(0);
	else if (what < 85)
		say_error();
	else if (what < 90)
		say_no_answer();
	else if (what < 93)
		return fake_silence;
	else if (what < 95)
		return fake_drop;
	else
		for (unsigned n = roll(4); n > 0; n--)
			say_anything(0);
	return said;
}

/* ------------------------------------------------------------------ commands */

static void tune(struct store_settings *settings)
{
	settings->command_timeout_ms = 40;
	settings->connect_timeout_ms = 40;
	settings->pool_size = 1 + roll(2);
	settings->wait_replicas = roll(4) ? 0 : 1;
}

static void ask_anything(struct answer *answer)
{
	struct store_op *op = &answer->op;

	answer_init(answer, (enum store_verb)roll(STORE_COOLDOWN + 1), &keys[roll(N_KEYS)],
		    (char)('a' + roll(4)));
	op->fence.wanted = roll(2);
	op->want = roll(2);
	op->unannounced = roll(2);
	op->release.thorough = roll(2);
	op->announce = roll(3) ? NULL : "host=h";
	op->fence.floor = roll(2) ? 0 : INT64_C(1764561234567890);
	op->writer_ms = roll(3) ? 0 : 1000;
	if (op->verb == STORE_ACQUIRE && !op->fence.wanted && !op->writer_ms && roll(2))
		op->acquire.plain = true;
	switch (roll(4)) {
	case 0:
		op->key = slot_keys;
		op->slots.n = op->slots.limit = N_SLOT_KEYS;
		op->slots.selected = 1 + roll(7);
		op->acquire.plain = false;
		op->writer_ms = 0;
		break;
	case 1:
		if (op->verb == STORE_ACQUIRE || op->verb == STORE_RELEASE ||
		    op->verb == STORE_EXTEND || op->verb == STORE_CHECK) {
			op->shared = true;
			op->acquire.plain = false;
			op->writer_ms = 0;
			op->announce = NULL;
		}
		break;
	default:
		break;
	}
	fixture_submit(&fixture, answer);
}

static void check_answer(const struct answer *answer)
{
	const struct store_op *op = &answer->op;

	ck_assert_int_le(op->status, STORE_UNKNOWN);
	ck_assert_int_ge(op->fence.value, 0);
	ck_assert_int_lt(op->fence.value, INT64_C(1) << 53);
	ck_assert_int_le(op->pttl_ms, INT64_C(315360000000));
	ck_assert_int_ge(op->pttl_ms, -2);
	ck_assert_int_ge(op->contenders, -1);
	ck_assert_int_ge(op->receivers, -1);
	ck_assert_uint_le(op->acquire.slot_no, N_SLOT_KEYS);
	ck_assert_uint_eq(op->look.cooling & ~op->look.taken, 0);
	if (op->status >= STORE_REFUSED)
		ck_assert_uint_gt(strlen(answer->text), 0);
	for (const char *c = answer->text; *c; c++)
		ck_assert_msg(isprint((unsigned char)*c), "seed %llu: '%s'",
			      (unsigned long long)seed, answer->text);
}

static void watch_ready(struct store_watch *)
{
}

static void watch_message(struct store_watch *, enum store_message message)
{
	ck_assert_int_le(message, STORE_MESSAGE_WANT);
}

static void turn(void)
{
	fixture_turn(&fixture, 1);
	for (int i = 0; i < N_OPEN; i++) {
		if (!is_open[i] || !answers[i].done)
			continue;
		check_answer(&answers[i]);
		is_open[i] = false;
	}
}

/* The resident memory of this process, in bytes. */
static size_t memory_now(void)
{
	FILE *file = fopen("/proc/self/statm", "r");
	unsigned long pages, resident;

	ck_assert_ptr_nonnull(file);
	ck_assert_int_eq(fscanf(file, "%lu %lu", &pages, &resident), 2);
	fclose(file);
	return resident * 4096;
}

static const char *const forms[] = {
	"redis://127.0.0.1:%d",
	"redis-cluster://127.0.0.1:%d",
	"redis-sentinel://127.0.0.1:%d/m",
	"redis://127.0.0.1:%d redis://127.0.0.1:%d redis://127.0.0.1:%d",
};

static void run_seed(void)
{
	struct store_watch watch = {.ready = watch_ready, .message = watch_message};
	int64_t end_ms;
	char url[128];

	state = seed;
	honesty = roll(100);
	for (int i = 0; i < N_FAKES; i++) {
		fakes[i].answers_probes = roll(4) == 0;
		fakes[i].answer = lie;
	}
	snprintf(url, sizeof(url), forms[roll(ARRAY_SIZE(forms))], fakes[0].port, fakes[1].port,
		 fakes[2].port);
	fixture_open(&fixture, url, tune);
	watch.key = &keys[0];
	store_watch(fixture.store, &watch);
	for (int step = 0; step < STEPS; step++) {
		int i = (int)roll(N_OPEN);

		if (!is_open[i]) {
			is_open[i] = true;
			ask_anything(&answers[i]);
		}
		if (roll(16) == 0) {
			said_len = 0;
			said[0] = '\0';
			roll(2) ? say_anything(0) : say_no_answer();
			fake_redis_say(&fakes[roll(N_FAKES)], said);
		}
		turn();
	}
	/* That is longer than the timeouts, for busy machines. */
	end_ms = now_ms() + 10000;
	for (int i = 0; i < N_OPEN; i++) {
		AWAIT_BY(end_ms, !is_open[i], turn(), "seed %llu: no answer",
			 (unsigned long long)seed);
	}
	store_unwatch(fixture.store, &watch);
	for (int i = 0; i < N_OPEN; i += 3) {
		is_open[i] = true;
		ask_anything(&answers[i]);
	}
	fixture_close(&fixture);
	for (int i = 0; i < N_OPEN; i++) {
		ck_assert(!is_open[i] || answers[i].done);
		is_open[i] = false;
	}
}

static void setup(void)
{
	for (unsigned i = 0; i < N_KEYS; i++) {
		char name[8];

		snprintf(name, sizeof(name), "key%u", i);
		store_key_init(&keys[i], name);
	}
	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_init_slot(&slot_keys[i], "places", i + 1);
	fixture_init(&fixture);
	for (int i = 0; i < N_FAKES; i++)
		fake_redis_start_tcp(&fakes[i], fixture.base);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	for (int i = 0; i < N_FAKES; i++)
		fake_redis_stop(&fakes[i]);
	for (unsigned i = 0; i < N_KEYS; i++)
		store_key_deinit(&keys[i]);
	for (unsigned i = 0; i < N_SLOT_KEYS; i++)
		store_key_deinit(&slot_keys[i]);
}

static int64_t number_of(const char *name, int64_t otherwise)
{
	const char *text = getenv(name);

	return text ? strtoll(text, NULL, 10) : otherwise;
}

/* The sanitizer keeps freed memory for a while, so growth says nothing. */
#ifdef __SANITIZE_ADDRESS__
enum { MEMORY_IS_REAL = false };
#else
enum { MEMORY_IS_REAL = true };
#endif

/* Into how many tests LIAR_SECONDS is divided. */
static int n_parts(void)
{
	return 1 + (int)(number_of("LIAR_SECONDS", 0) / PART_SECONDS_MAX);
}

START_TEST(random_replies_cause_no_growth_and_one_answer_per_command)
{
	const int64_t seconds = number_of("LIAR_SECONDS", 0);
	const int64_t end_ms = now_ms() + seconds * 1000 / n_parts();
	size_t before = 0;

	seed = (uint64_t)number_of("LIAR_SEED", 1) + ((uint64_t)_i << 32);
	for (unsigned n = 0; n < ORDINARY_SEEDS || now_ms() < end_ms; n++, seed++) {
		run_seed();
		if (n == 2)
			before = memory_now();
		if (n > 2 && MEMORY_IS_REAL)
			ck_assert_msg(memory_now() < before + GROWTH_MAX, "seed %llu: it grows",
				      (unsigned long long)seed);
	}
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_liar");
	TCase *tcase = tcase_create("liar");

	tcase_set_timeout(tcase, (double)number_of("LIAR_SECONDS", 0) / n_parts() + 120);
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_loop_test(tcase, random_replies_cause_no_growth_and_one_answer_per_command, 0,
			    n_parts());
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
