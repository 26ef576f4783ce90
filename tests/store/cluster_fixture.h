/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_CLUSTER_FIXTURE_H
#define REDMUTEXD_TESTS_CLUSTER_FIXTURE_H
/*
 * A real Redis Cluster for tests, and one store of it with one key.
 *
 * A cluster takes some seconds to start, so all tests of a program use the same one. Each test
 * takes keys in hash slots that no test has used before. These slots are empty, and still at their
 * first master.
 */
#include <stdint.h>

#include "store_fixture.h"
#include "tests/support/names.h"
#include "tests/support/redis_server.h"

/* ON_0 is the replica of node 0, and ON_1 that of node 1. */
enum { N_MASTERS = 3, ON_0 = 3, ON_1 = 4, N_NODES = 5 };
/* The timeout of everything that a test waits for in the cluster. */
enum { AWAIT_MS = 30000 };

extern struct redis_server nodes[N_NODES];
extern char node_ids[N_NODES][41]; /* by which nodes call each other */
extern char url[64];		   /* of the cluster; tests with other servers set it */
extern struct store_fixture fixture;
extern struct store_key key;

/* Starts the cluster, unless it runs. An unchecked fixture, for each test case that needs it. */
void start_cluster(void);
/* After this time without an answer a node counts as dead, even if only the machine is busy. */
void set_node_timeout(int ms);
/* Stops the cluster, if it was started. To be called at the end of main(). */
void stop_cluster(void);

/* Opens the store, and makes `key` for the first master. A checked fixture with close_cluster(). */
void open_cluster(void);
/* Closes the store, and frees `key`. */
void close_cluster(void);

/* The first master of the key with this name. */
int master_of(const char *name);
/* Makes a new key in an unused hash slot of this master. */
void key_on(struct store_key *in, int master, const char *prefix);
/* Waits until the word is in the answer of the node, or until it is not. */
void await_word(struct redis_server *node, const char *command, const char *word, bool there);
/* Waits until the replica of this master confirms writes. */
void await_replica(struct redis_server *master);

/* The steps in which `redis-cli --cluster reshard` moves a hash slot between two masters. */
void slot_begin_to_move(unsigned slot, int from, int to);
void slot_move_key(const char *name, int from, int to);
void slot_move_keys(unsigned slot, int from, int to);
void slot_end_move(unsigned slot, int from, int to);

/* Submits a command, and waits for its status. */
#define ASK(verb, key, value) fixture_do(&fixture, verb, key, value)->op.status

#define EXPECT_OK(verb, key, value)                                                                \
	do {                                                                                       \
		const struct answer *got = fixture_do(&fixture, verb, key, value);                 \
		ck_assert_msg(got->op.status == STORE_OK,                                          \
			      "the store answered %s, expected OK: %s",                            \
			      store_status_name(got->op.status), got->text);                       \
	} while (0)

/* Like fixture_do() with ACQUIRE, but with a fence. */
const struct answer *acquire_fenced(const struct store_key *of, char value);

#endif
