/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "cluster_fixture.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "store/cluster/cluster.h"

struct redis_server nodes[N_NODES];
char node_ids[N_NODES][41];
char url[64];
struct store_fixture fixture;
struct store_key key;

static bool *is_used; /* by hash slot; memory that the processes of all tests share */

static int first_slot(int master)
{
	return N_HASH_SLOTS * master / N_MASTERS;
}

int master_of(const char *name)
{
	int slot = (int)hash_slot_of_key(name), master = N_MASTERS - 1;

	while (slot < first_slot(master))
		master--;
	return master;
}

void await_word(struct redis_server *node, const char *command, const char *word, bool there)
{
	AWAIT(AWAIT_MS, (strstr(redis_server_ask(node, command), word) != NULL) == there,
	      nap_ms(20), "%s: no %s: %s", command, word, redis_server_ask(node, command));
}

static void add_slots(int master)
{
	static char command[N_HASH_SLOTS * 6 + 32];
	char *end = command + sprintf(command, "CLUSTER ADDSLOTS");

	for (int slot = first_slot(master); slot < first_slot(master + 1); slot++)
		end += sprintf(end, " %d", slot);
	ck_assert_str_eq(redis_server_ask(&nodes[master], command), "OK");
}

void await_replica(struct redis_server *master)
{
	int64_t end_ms = now_ms() + AWAIT_MS;

	/* The first answer may be too early. */
	for (int i = 0; i < 2; i++)
		AWAIT_BY(end_ms, redis_server_ask_integer(master, "WAIT 1 2000") >= 1, nap_ms(0),
			 "the replica does not come");
}

static void start_nodes(void)
{
	char known[32];

	/* The long node timeout keeps a new node from being forgotten before it answers. */
	for (int i = 0; i < N_NODES; i++) {
		redis_server_start(&nodes[i], true,
				   (const char *[]){"--cluster-enabled", "yes",
						    "--cluster-node-timeout", "10000",
						    "--cluster-require-full-coverage", "no",
						    "--repl-diskless-sync-delay", "0", NULL});
		snprintf(node_ids[i], sizeof(node_ids[i]), "%s",
			 redis_server_ask(&nodes[i], "CLUSTER MYID"));
		redis_server_ask(&nodes[i], "CLUSTER SET-CONFIG-EPOCH %d", i + 1);
		if (i < N_MASTERS)
			add_slots(i);
		if (i > 0)
			redis_server_ask(&nodes[i], "CLUSTER MEET 127.0.0.1 %d", nodes[0].port);
	}
	snprintf(known, sizeof(known), "cluster_known_nodes:%d", N_NODES);
	for (int i = 0; i < N_NODES; i++) {
		await_word(&nodes[i], "CLUSTER INFO", known, true);
		/* Without full coverage, a node's state is ok before it knows all hash slots. */
		await_word(&nodes[i], "CLUSTER INFO", "cluster_slots_assigned:16384", true);
	}
	for (int i = N_MASTERS; i < N_NODES; i++) {
		ck_assert_str_eq(redis_server_ask(&nodes[i], "CLUSTER REPLICATE %s",
						  node_ids[i - N_MASTERS]),
				 "OK");
		await_word(&nodes[i], "INFO replication", "master_link_status:up", true);
		await_word(&nodes[1], "CLUSTER NODES", " slave ", true);
	}
	for (int i = 0; i < N_NODES; i++)
		await_word(&nodes[i], "CLUSTER INFO", "cluster_state:ok", true);
	for (int i = N_MASTERS; i < N_NODES; i++)
		await_replica(&nodes[i - N_MASTERS]);
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d", nodes[1].port,
		 nodes[2].port);
}

void set_node_timeout(int ms)
{
	for (int i = 0; i < N_NODES; i++) {
		redis_server_ask(&nodes[i], "CONFIG SET cluster-node-timeout %d", ms);
		redis_server_hang_up(&nodes[i]);
	}
}

void start_cluster(void)
{
	if (is_used)
		return;
	is_used =
		mmap(NULL, N_HASH_SLOTS, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ck_assert(is_used != MAP_FAILED);
	start_nodes();
	set_node_timeout(3000);
}

void stop_cluster(void)
{
	for (int i = 0; i < N_NODES; i++) {
		if (*nodes[i].dir)
			redis_server_stop(&nodes[i]);
	}
}

void key_on(struct store_key *in, int master, const char *prefix)
{
	char name[64];
	unsigned n = 0;

	do
		snprintf(name, sizeof(name), "%s%u", prefix, n++);
	while (master_of(name) != master || is_used[hash_slot_of_key(name)]);
	is_used[hash_slot_of_key(name)] = true;
	store_key_init(in, name);
}

void open_cluster(void)
{
	key_on(&key, 0, "red_mutex_lock");
	fixture_init(&fixture);
	fixture_open(&fixture, url, NULL);
}

void close_cluster(void)
{
	fixture_deinit(&fixture);
	store_key_deinit(&key);
}

const struct answer *acquire_fenced(const struct store_key *of, char value)
{
	static struct answer answer;

	answer_init(&answer, STORE_ACQUIRE, of, value);
	answer.op.fence.wanted = true;
	fixture_submit(&fixture, &answer);
	fixture_await(&fixture, &answer);
	return &answer;
}

/* ------------------------------------------------------------------ moving hash slots */

void slot_begin_to_move(unsigned slot, int from, int to)
{
	ck_assert_str_eq(redis_server_ask(&nodes[to], "CLUSTER SETSLOT %d IMPORTING %s", slot,
					  node_ids[from]),
			 "OK");
	ck_assert_str_eq(redis_server_ask(&nodes[from], "CLUSTER SETSLOT %d MIGRATING %s", slot,
					  node_ids[to]),
			 "OK");
}

void slot_move_key(const char *name, int from, int to)
{
	/* The key may expire or be released meanwhile, which is not an error. */
	const char *answer = redis_server_ask(&nodes[from], "MIGRATE 127.0.0.1 %d %s 0 5000",
					      nodes[to].port, name);

	ck_assert_msg(!strstr(answer, "error"), "%s: %s", name, answer);
}

void slot_move_keys(unsigned slot, int from, int to)
{
	char one[128];

	for (;;) {
		snprintf(one, sizeof(one), "%s",
			 redis_server_ask(&nodes[from], "CLUSTER GETKEYSINSLOT %d 1", slot));
		if (!*one)
			return;
		slot_move_key(one, from, to);
	}
}

void slot_end_move(unsigned slot, int from, int to)
{
	ck_assert_str_eq(
		redis_server_ask(&nodes[to], "CLUSTER SETSLOT %d NODE %s", slot, node_ids[to]),
		"OK");
	ck_assert_str_eq(
		redis_server_ask(&nodes[from], "CLUSTER SETSLOT %d NODE %s", slot, node_ids[to]),
		"OK");
}
