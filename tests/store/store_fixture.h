/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_STORE_FIXTURE_H
#define REDMUTEXD_TESTS_STORE_FIXTURE_H
/* A store with its event loop, for tests. The test submits commands, and runs the loop itself. */
#include <event2/event.h>

#include "store/open.h"
#include "tests/support/await.h"

/* A command and its answer. */
struct answer {
	struct store_op op; /* after done(), only the members that are no pointers are valid */
	bool done;
	unsigned order; /* 1 for the first answer that the fixture got, and so on */
	char text[256], holder[128], broken[128];
};

struct store_fixture {
	struct event_base *base;
	struct clock clock;
	struct entropy entropy;
	struct store_env env;
	struct store_listener listener;
	struct store *store;
	unsigned n_up, n_changed, n_answers, n_turns;
};

void fixture_init(struct store_fixture *fixture);
void fixture_deinit(struct store_fixture *fixture);
/* @tune: changes the settings, which are one connection and timeouts of 20 s; NULL: none */
void fixture_open(struct store_fixture *fixture, const char *url,
		  void (*tune)(struct store_settings *));
/* Changes the login of the open store, as a reload does, and waits until the new login works. */
void fixture_log_in(struct store_fixture *fixture, const char *url,
		    void (*tune)(struct store_settings *));
void fixture_close(struct store_fixture *fixture);

/* Prepares a command whose value repeats this character, and `next` the one after it. */
void answer_init(struct answer *answer, enum store_verb verb, const struct store_key *key,
		 char value);
void fixture_submit(struct store_fixture *fixture, struct answer *answer);
/* Runs the event loop once, for at most wait_ms, and flushes the store before and after. */
void fixture_turn(struct store_fixture *fixture, int64_t wait_ms);
/* Runs the loop until the command is answered. Fails the test after 20 s. */
void fixture_await(struct store_fixture *fixture, const struct answer *answer);
/* Runs the loop until *counter is at least n. Fails the test after 20 s. */
void fixture_await_count(struct store_fixture *fixture, const unsigned *counter, unsigned n);
/* Runs the loop for this time. */
void fixture_turn_for(struct store_fixture *fixture, int64_t ms);

/* Submits a command and waits for its answer, which is valid until the next call. */
const struct answer *fixture_do(struct store_fixture *fixture, enum store_verb verb,
				const struct store_key *key, char value);
const struct answer *fixture_acquire(struct store_fixture *fixture, const struct store_key *key,
				     char value, int64_t ttl_ms);

#endif
