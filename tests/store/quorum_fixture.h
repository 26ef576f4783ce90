/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_QUORUM_FIXTURE_H
#define REDMUTEXD_TESTS_QUORUM_FIXTURE_H
/* Tests a quorum in simulated time. The test answers each command that a member gets. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/data/store.h"
#include "store/quorum/quorum.h"
#include "tests/support/failure.h"
#include "util/alloc.h"

enum { MEMBERS_MAX = 5, TIMEOUT_MS = 1000, TTL_MS = 10000 };

TAILQ_HEAD(op_list, store_op);

/* A store of the quorum. answer() uses the members from `fence` on. */
struct member {
	struct store store;
	struct op_list open;
	LIST_HEAD(, store_watch) watches;
	bool is_down;
	int64_t fence;	 /* the answer to a fenced command */
	bool no_counter; /* that command created the fence counter */
	uint64_t other;	 /* identifies the other value, if the answer is HELD */
	enum store_kind kind;
	bool writer_waits;
	uint64_t taken; /* by slots, as in struct store_op */
	char stands;	/* the letter of the value that BREAK deletes; 0: unknown */
	bool settled;
};

extern int64_t test_us;
extern int64_t armed_us;
extern unsigned n_members, n_alive;
extern struct member members[MEMBERS_MAX];
extern struct store *quorum;
extern struct store_key key;
extern unsigned n_events;
extern struct clock test_clock; /* its time is test_us */
/* For quorum_env.arm: sets armed_us. */
void test_arm(void *arg, int64_t due_us);

/* A command and its answer. Most members are those of struct store_op. */
struct asker {
	struct store_op op;
	struct store_key key; /* freed in done(), to find later uses */
	unsigned n_answers;
	enum store_status status;
	bool contested, settled, lasting, left;
	int64_t fence, pttl_ms, cut_ms;
	char broken[TOKEN_SIZE];
	enum store_kind kind;
	bool writer_waits;
	unsigned slot;
	uint64_t taken;
	int64_t slot_pttl_ms[STORE_SLOTS_MAX]; /* with LOOK at slots */
	char text[300];
};

void set_value(char *value, char c);
/* Answers the oldest open command of a member. */
void answer(unsigned index, enum store_status status);
/* Opens a quorum with n members. */
void begin_quorum(unsigned n);
/* Closes the quorum, and asserts that it has freed each member. */
void end_quorum(void);
/* Advances the clock, and runs the quorum when it is due. */
void pass_ms(int64_t ms);
/* The number of open commands of a member. */
unsigned n_open(unsigned index);
/* Asserts that the oldest open command of a member has this verb and this letter as value. */
struct store_op *expect(unsigned index, enum store_verb verb, char value);
void expect_nothing(unsigned index);
void asker_done(struct store_op *op);
/* Submits a command. Its value repeats the letter. */
void ask(struct asker *asker, enum store_verb verb, char value, bool fenced);
void ask_ttl(struct asker *asker, enum store_verb verb, char value, bool fenced, int64_t ttl_ms);
/* Submits a command for a shared lock with this member. */
void ask_shared(struct asker *asker, enum store_verb verb, char value);
/* Asserts that the command was answered once, with this status. */
void expect_answer(const struct asker *asker, enum store_status status);
/* The status that begins with this letter. */
enum store_status status_of(char letter);
/* Submits a thorough RELEASE, as the core does until no member has a leftover. */
void clean(struct asker *asker, char value);
/* Acquires the lock, which all members grant. */
void take(char value);

#endif
