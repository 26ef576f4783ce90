/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_CORE_WORLD_H
#define REDMUTEXD_TESTS_CORE_WORLD_H
/*
 * Runs one table of the core in simulated time. The test moves the clock, and answers each command
 * that the table sends to the store.
 */
#include "core/table.h"
#include "tests/support/failure.h"

struct client {
	struct holder holder;
	unsigned n_lost, n_expiring;
	/* Of the last notices of a loss and of a coming end. */
	enum lost_reason reason;
	char lost[TOKEN_SIZE];
	int64_t left_ms;
};

struct call {
	struct lock_request request;
	bool done;
	/* Of the granted lock. */
	char token[TOKEN_SIZE];
	int64_t fence;
};

/* Open charges of clients, indexed by enum charge. */
extern int world_charged[];
/* If set, limits refuse each new charge with the text "too many". */
extern bool world_refuses;
/* If set, the ledger leaves each new cooldown to the store. */
extern bool world_forgets_cooldowns;
extern struct table *table;
/* Clients and requests for the tests. world_begin() resets them. */
extern struct client a, b, c, d, e;
extern struct call acquire_a, acquire_b, acquire_c, acquire_d, acquire_e;
extern struct call release, second_release, extend, second_extend, breaking, info;
extern struct call exists, second_exists, third_exists, waiting, second_waiting;
extern struct store world_store;
extern const char *world_store_refusal; /* the result of store_refusal() */
extern int world_n_confirming;		/* the result of store_n_confirming() */
/* Makes the store act as one with several servers. @may_follow: its answer to store_may_follow() */
void world_be_several(bool may_follow);
extern int64_t world_now_us;

/*
 * Settings of "m" for the next world_begin(), world_table() or world_reload(). world_end() resets
 * them.
 */
extern struct mutex_settings world_settings;
/* The journal for the next table; NULL: none. */
extern struct journal *world_journal;

void world_begin(void);
/* Frees the table. Asserts that it left no open command, subscription or charge. */
void world_end(void);

/* A second table on the same clock and store. The caller frees it. */
struct table *world_table(const char *key);
/* Answers all open commands with UNKNOWN, as if their process had ended. */
void world_forget(void);

struct section *world_section(const char *name, const char *key,
			      const struct mutex_settings *settings);
/* Reloads the configuration: the key of "m" becomes `key`, and its settings world_settings. */
void world_reload(const char *key);
struct mutex *world_mutex(void);

/* Advances the clock, and runs each timer at its time. */
void world_pass_ms(int64_t ms);
/* Advances the clock in one step, as after a suspend. Timers run late. */
void world_jump_ms(int64_t ms);

void client_init(struct client *client);

/*
 * These functions send a request, and deliver the answers that the core has by then. So call->done
 * may be true on return.
 */
void world_acquire_in(struct mutex *mutex, struct call *call, struct client *client,
		      struct lock_request options);
void world_acquire_as(struct call *call, struct client *client, struct lock_request options);
void world_acquire(struct call *call, struct client *client, int64_t wait_ms);
void world_acquire_ttl(struct call *call, struct client *client, int64_t wait_ms, int64_t ttl_ms,
		       bool renew);
/* Acquires in shared mode. @ttl_ms: 0: the ttl of the mutex */
void world_share(struct call *call, struct client *client, int64_t wait_ms, int64_t ttl_ms);
void world_release(struct call *call, const char *token);
void world_request(struct call *call, enum request_kind kind);
void world_extend(struct call *call, const char *token, int64_t ttl_ms);

/* Asserts that the request was answered with this outcome. */
void world_expect_outcome(const struct call *call, enum outcome expected);
#define OUTCOME(call, expected) world_expect_outcome(&(call), expected)
/* These functions assert that the request succeeds. The store answers OK at once, with fence 7. */
void world_hold(struct call *call, struct client *client);
void world_hold_ttl(struct call *call, struct client *client, int64_t ttl_ms, bool renew);
void world_release_ok(const char *token);
/* The store grants the open ACQUIRE in this slot. */
void world_give_slot(unsigned slot, int64_t fence);
void world_hold_slot(struct call *call, struct client *client, unsigned slot, int64_t fence);

/* Number of open commands, and the oldest of them; NULL: none. */
unsigned world_n_open(void);
struct store_op *world_first(void);
/* Asserts that the oldest open command has this verb, and marks it as written. */
struct store_op *world_expect(enum store_verb verb);
/*
 * Answers the command, and delivers the answers of requests. Set other members of the answer
 * before.
 */
void world_answer(struct store_op *op, enum store_status status);
/* Like world_answer(), but requests are answered later, by the next table_deliver(). */
void world_answer_undelivered(struct store_op *op, enum store_status status);
void world_answer_ok(enum store_verb verb, int64_t fence);
/* world_expect() and world_answer() in one call. */
void world_reply(enum store_verb verb, enum store_status status);
/* The store answers HELD: the mutex has no holder, but rests for pttl_ms. */
void world_reply_resting(enum store_verb verb, int64_t pttl_ms);

/* The table's subscription to the channel of the key; NULL: none. */
struct store_watch *world_watch(void);
extern unsigned world_n_listeners; /* subscriptions to loss channels */
void world_watch_ready(void);
void world_message(enum store_message message);

/* Number of commands that were submitted since world_begin(). */
extern unsigned world_n_commands;
/* The fence of the last STORE_OFFER, which world_answer() answers by itself; 0: none. */
extern int64_t world_offered_fence;

#endif
