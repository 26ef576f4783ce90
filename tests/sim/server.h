/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_SERVER_H
#define REDMUTEXD_TESTS_SIM_SERVER_H
/*
 * A command at a simulated server, and its answer. The server does what the scripts of
 * daemon/store/redis/lua/ do; scripts/check_scripts.c compares the two.
 */
#include "world.h"

struct server_call {
	enum store_verb verb;
	int key;       /* with slots, the key of the first */
	int daemon;    /* the sender */
	unsigned born; /* its process */
	int64_t submitted_us;
	char value[TOKEN_SIZE], next[TOKEN_SIZE], announce[24];
	int64_t ttl_ms, floor, writer_ms, released_fence, only_period;
	bool fenced, plain, want, quiet, proposed, shared, foreign, seeks_listener, keeps_flag,
		arms, restores, unannounced, repeated;
	bool counts_on;		      /* the counter need not be compared with the clock */
	unsigned n_slots, slot_limit; /* as in struct store_op; 0: there are no slots */
	uint64_t slots;
	struct store_queuing queuing;

	/* The answer: */
	bool has_read_clock, has_read_queue, was_deleted, had_holder, was_flagged,
		overwrote_foreign;
	enum store_status status;
	bool lasting, settled, fence_is_new, writer_waits, has_listener;
	struct store_queued queued;
	uint64_t other;
	bool other_is_foreign;
	enum store_kind kind;
	int64_t period, fence, pttl_ms, contenders, receivers;
	char broken[TOKEN_SIZE];
	unsigned slot;
	uint64_t taken, cooling;
	struct store_slot found[MAX_SLOTS]; /* `holder` points into `holders` */
	char holders[MAX_SLOTS][24];
};

/* Copies the command, since it may outlive the op. The caller adds the sender. */
void server_call_init(struct server_call *call, const struct store_op *op);
void server_execute(struct sim_server *server, struct server_call *call);
/* Completes the answer of an op whose status is set. The answer points into the call. */
void server_call_answer(struct server_call *call, struct store_op *op);

/* Sends a message to all subscribers except the daemon `from`. Return: how many get it. */
int64_t server_publish(struct sim_server *server, int key, enum store_message what, int from);
bool server_listens(const struct sim_server *server, int key, const struct sim_host *host);
/* Sends a message to one host. Return: whether it listens. */
bool server_tell(struct sim_server *server, int key, enum store_message what,
		 const struct sim_host *to);

#endif
