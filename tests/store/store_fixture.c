/* SPDX-License-Identifier: MIT */
/* A store with its event loop, for tests. */
#include "config.h"

#include "store_fixture.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "tests/support/failure.h"
#include "tests/support/names.h"
#include "util/alloc.h"

/* The timeouts are long, since a busy machine is slow. A test may wait for one to run out. */
enum { STORE_TIMEOUT_MS = 20000, AWAIT_MS = STORE_TIMEOUT_MS + 10000 };

static int64_t fixture_now_us(struct clock *)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void fixture_fill(struct entropy *, void *buf, size_t size)
{
	ck_assert_int_eq(getrandom(buf, size, 0), (ssize_t)size);
}

static void fixture_event(struct store_listener *listener, struct store *store,
			  enum store_event event)
{
	struct store_fixture *fixture = container_of(listener, struct store_fixture, listener);

	ck_assert_ptr_eq(store, fixture->store);
	if (event == STORE_EVENT_UP)
		fixture->n_up++;
	else
		fixture->n_changed++;
}

static void fixture_env_turn(void *arg)
{
	((struct store_fixture *)arg)->n_turns++;
}

void fixture_init(struct store_fixture *fixture)
{
	signal(SIGPIPE, SIG_IGN); /* as the daemon does */
	*fixture = (struct store_fixture){0};
	fixture->base = event_base_new();
	fixture->clock.now_us = fixture_now_us;
	fixture->entropy.fill = fixture_fill;
	fixture->env = (struct store_env){
		.base = fixture->base,
		.clock = &fixture->clock,
		.entropy = &fixture->entropy,
		.daemon_id = "00000000000000000000000000000001",
		.tick = fixture_env_turn,
		.arg = fixture,
	};
	fixture->listener.event = fixture_event;
}

void fixture_deinit(struct store_fixture *fixture)
{
	fixture_close(fixture);
	event_base_free(fixture->base);
}

static struct store *open_one(struct store_fixture *fixture, const char *url,
			      void (*tune)(struct store_settings *),
			      struct store_listener *listener)
{
	struct store *store;
	struct store_settings settings = {
		.url = xstrdup(url),
		.pool_size = 1,
		.connect_timeout_ms = STORE_TIMEOUT_MS,
		.command_timeout_ms = STORE_TIMEOUT_MS,
	};
	char why[256];

	if (tune)
		tune(&settings);
	ck_assert_msg(store_settings_check(&settings, why, sizeof(why)), "%s", why);
	store = store_open(&fixture->env, &settings, listener);
	store_settings_deinit(&settings);
	return store;
}

void fixture_open(struct store_fixture *fixture, const char *url,
		  void (*tune)(struct store_settings *))
{
	fixture->store = open_one(fixture, url, tune, &fixture->listener);
}

void fixture_log_in(struct store_fixture *fixture, const char *url,
		    void (*tune)(struct store_settings *))
{
	struct store *other = open_one(fixture, url, tune, NULL);

	AWAIT(AWAIT_MS, fixture->store->class->take_login(fixture->store, other),
	      fixture_turn(fixture, 20), "timed out waiting for the new login");
	store_free(other);
}

void fixture_close(struct store_fixture *fixture)
{
	store_free(fixture->store);
	fixture->store = NULL;
}

/* ------------------------------------------------------------------ commands */

static struct store_fixture *fixture_in_use; /* of the last command or turn, for answer_done() */
static bool submitting;

static void answer_done(struct store_op *op)
{
	struct answer *answer = container_of(op, struct answer, op);

	ck_assert_msg(!submitting, "answered from inside store_submit()");
	ck_assert_msg(!answer->done, "answered twice");
	answer->done = true;
	answer->order = ++fixture_in_use->n_answers;
	if (op->status == STORE_REFUSED || op->status == STORE_UNKNOWN ||
	    (op->status == STORE_HELD && op->kind == STORE_KIND_OTHER && op->text))
		snprintf(answer->text, sizeof(answer->text), "%s", op->text);
	if (op->status == STORE_OK && op->broken)
		snprintf(answer->broken, sizeof(answer->broken), "%s", op->broken);
	if (op->status == STORE_HELD && op->look.found && op->look.found->taken &&
	    op->look.found->holder)
		snprintf(answer->holder, sizeof(answer->holder), "%s", op->look.found->holder);
}

void answer_init(struct answer *answer, enum store_verb verb, const struct store_key *key,
		 char value)
{
	*answer = (struct answer){0};
	answer->op.verb = verb;
	answer->op.key = key;
	memset(answer->op.value, value, TOKEN_LEN);
	memset(answer->op.next, value + 1, TOKEN_LEN);
	answer->op.ttl_ms = 60000;
	answer->op.done = answer_done;
}

void fixture_submit(struct store_fixture *fixture, struct answer *answer)
{
	fixture_in_use = fixture;
	submitting = true;
	store_submit(fixture->store, &answer->op);
	submitting = false;
}

void fixture_turn(struct store_fixture *fixture, int64_t wait_ms)
{
	struct timeval wait = {.tv_sec = wait_ms / 1000, .tv_usec = wait_ms % 1000 * 1000};

	fixture_in_use = fixture;
	while (store_flush(fixture->store))
		;
	event_base_loopexit(fixture->base, &wait);
	event_base_loop(fixture->base, EVLOOP_ONCE);
	while (store_flush(fixture->store))
		;
}

void fixture_await(struct store_fixture *fixture, const struct answer *answer)
{
	AWAIT(AWAIT_MS, answer->done, fixture_turn(fixture, 20), "the store did not answer %s",
	      store_verb_name(answer->op.verb));
}

void fixture_await_count(struct store_fixture *fixture, const unsigned *counter, unsigned n)
{
	AWAIT(AWAIT_MS, *counter >= n, fixture_turn(fixture, 20), "timed out after %u of %u events",
	      *counter, n);
}

void fixture_turn_for(struct store_fixture *fixture, int64_t ms)
{
	int64_t end_ms = now_ms() + ms;

	while (now_ms() < end_ms)
		fixture_turn(fixture, end_ms - now_ms());
}

static struct answer latest;

const struct answer *fixture_do(struct store_fixture *fixture, enum store_verb verb,
				const struct store_key *key, char value)
{
	answer_init(&latest, verb, key, value);
	fixture_submit(fixture, &latest);
	fixture_await(fixture, &latest);
	return &latest;
}

const struct answer *fixture_acquire(struct store_fixture *fixture, const struct store_key *key,
				     char value, int64_t ttl_ms)
{
	answer_init(&latest, STORE_ACQUIRE, key, value);
	latest.op.ttl_ms = ttl_ms;
	fixture_submit(fixture, &latest);
	fixture_await(fixture, &latest);
	return &latest;
}
