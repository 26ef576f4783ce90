/* SPDX-License-Identifier: MIT */
/*
 * While a hash slot moves, the keys of a lock can be divided between the two nodes in any way. This
 * test tries each command with each division. A command may wait for the other keys, but must have
 * its usual result. And no key may exist on both nodes, since MIGRATE would refuse to move it.
 *
 * advise.lua is left out: only a quorum uses it, and a cluster cannot be part of a quorum.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_fixture.h"
#include "proto/basics.h"
#include "store/cluster/cluster.h"
#include "tests/support/suite.h"
#include "util/log.h"

enum { OLD_NODE = 0, NEW_NODE = 1 };
enum { N_SLOTS = 2, KEYS_MAX = 8, NAME_SIZE = 128, TTL_MS = 600000 };
/* After this many replies, the store has tried every way to send a command, and is waiting. */
enum { N_WAYS = 5 };

/* Far ahead of the clock, so a script that overlooks the counter gives a smaller fence. */
#define FIRST_FLOOR (STORE_FENCE_LIMIT / 2)

/* ------------------------------------------------------------------ commands */

enum option {
	FENCED = 1 << 0,
	ANNOUNCED = 1 << 1,
	PLAIN = 1 << 2,
	SHARED = 1 << 3,
	WRITER = 1 << 4,
	SLOTS = 1 << 5,
	QUEUED = 1 << 6,
	LISTING = 1 << 7,
	FOREIGN = 1 << 8,
	SUCCESSES = 1 << 9,
	RESTORES = 1 << 10,
	REPEATED = 1 << 11,
	USUAL = FENCED | ANNOUNCED,
};

struct command {
	enum store_verb verb;
	char value; /* 0: the end of a list */
	unsigned options;
};

/* One of many locks in the hash slot of `key`. The names of all its keys begin with `name`. */
struct lock {
	char name[NAME_SIZE];
	struct store_key keys[N_SLOTS];
	struct answer answer;
};

static void lock_init(struct lock *lock, const char *kind, unsigned number)
{
	snprintf(lock->name, sizeof(lock->name), "{%s}%s-%03u", key.key, kind, number);
	for (unsigned i = 0; i < N_SLOTS; i++)
		store_key_init_slot(&lock->keys[i], lock->name, i + 1);
}

static void lock_deinit(struct lock *lock)
{
	for (unsigned i = 0; i < N_SLOTS; i++)
		store_key_deinit(&lock->keys[i]);
}

static void lock_prepare(struct lock *lock, const struct command *command)
{
	static struct store_history entry = {.added = "0123456789abcdef ITEM job result=released"};
	static struct store_history success = {.added = "0 job", .is_successes = true};
	const enum store_verb verb = command->verb;
	const bool takes_lock = verb == STORE_ACQUIRE || verb == STORE_REPLACE;
	const unsigned options = command->options;
	struct store_op *op = &lock->answer.op;

	answer_init(&lock->answer, verb, lock->keys, command->value);
	op->ttl_ms = TTL_MS;
	op->shared = options & SHARED;
	op->repeated = options & REPEATED;
	op->writer_ms = options & WRITER ? TTL_MS : 0;
	op->unannounced = !(options & ANNOUNCED);
	op->acquire.plain = options & PLAIN;
	op->release.foreign = options & FOREIGN;
	if (options & ANNOUNCED && takes_lock)
		op->announce = "host=here renew=yes";
	if (options & FENCED) {
		op->fence.wanted = takes_lock;
		op->fence.keep = verb == STORE_EXTEND;
		op->fence.arms = verb == STORE_CHECK;
		op->release.fence =
			verb == STORE_RELEASE || verb == STORE_COOLDOWN ? FIRST_FLOOR : 0;
	}
	if (options & SLOTS)
		op->slots = (struct store_slots){N_SLOTS, N_SLOTS, (1U << N_SLOTS) - 1};
	if (options & QUEUED)
		op->queuing = (struct store_queuing){.on = true, .enter = true, .n_waiters = 1};
	if (options & LISTING)
		op->queuing = (struct store_queuing){.on = true, .list = true, .n_waiters = 1};
	if (verb == STORE_RAISE)
		op->fence.floor = FIRST_FLOOR;
	if (verb == STORE_OFFER || options & RESTORES) {
		/* An OFFER names the first fence. A restored lock has a later one. */
		op->fence.floor = FIRST_FLOOR + (verb == STORE_OFFER ? 1 : 2);
		op->extend.restores = options & RESTORES;
		op->announce = options & ANNOUNCED ? "host=here renew=yes" : NULL;
	}
	if (verb == STORE_HISTORY)
		op->history = options & SUCCESSES ? &success : &entry;
}

static void lock_await(struct lock *lock)
{
	fixture_await(&fixture, &lock->answer);
	ck_assert_msg(op_is_answered(&lock->answer.op), "%s", lock->answer.text);
}

/* ------------------------------------------------------------------ the table */

/* The states of a lock, as the commands that lead to them. */
static const struct command released[] = {
	{STORE_ACQUIRE, 'a', USUAL},
	{STORE_RELEASE, 'a', 0}, /* leaves the announcement behind */
	{0},
};
static const struct command held[] = {
	{STORE_ACQUIRE, 'a', USUAL},
	{0},
};
static const struct command offered[] = {
	{STORE_ACQUIRE, 'a', USUAL},
	{STORE_OFFER, 'a', 0},
	{0},
};
static const struct command share_offered[] = {
	{STORE_ACQUIRE, 'a', FENCED | SHARED},
	{STORE_OFFER, 'a', SHARED},
	{0},
};
static const struct command contended[] = {
	{STORE_ACQUIRE, 'a', USUAL},
	{STORE_ACQUIRE, 'w', USUAL | WRITER | QUEUED},
	{STORE_SERVE, 'a', LISTING},
	{0},
};
static const struct command shared[] = {
	{STORE_ACQUIRE, 'a', USUAL | SHARED},
	{STORE_ACQUIRE, 'b', USUAL | SHARED},
	{0},
};
static const struct command shared_with_writer[] = {
	{STORE_ACQUIRE, 'a', USUAL | SHARED},
	{STORE_ACQUIRE, 'w', USUAL | WRITER | QUEUED},
	{0},
};
static const struct command share_broken[] = {
	{STORE_ACQUIRE, 'a', USUAL | SHARED},
	{STORE_BREAK, 'a', 0}, /* leaves the member's announcement behind */
	{0},
};
static const struct command second_slot_held[] = {
	{STORE_ACQUIRE, 'a', USUAL | SLOTS},
	{STORE_ACQUIRE, 'b', USUAL | SLOTS},
	{STORE_RELEASE, 'a', 0},
	{0},
};
static const struct command slots_contended[] = {
	{STORE_ACQUIRE, 'a', USUAL | SLOTS},
	{STORE_ACQUIRE, 'b', USUAL | SLOTS},
	{STORE_ACQUIRE, 'w', USUAL | SLOTS | QUEUED},
	{0},
};
static const struct command history[] = {
	{STORE_HISTORY, 'a', 0},
	{0},
};
static const struct command successes[] = {
	{STORE_HISTORY, 'a', SUCCESSES},
	{0},
};

static const struct row {
	const char *what;
	const struct command *state;
	struct command command;
	enum store_status status;
} rows[] = {
	{"bare SET", released, {STORE_ACQUIRE, 'x', PLAIN}, STORE_OK},
	{"refused SET", held, {STORE_ACQUIRE, 'x', PLAIN}, STORE_HELD},
	{"SET with INCR", released, {STORE_ACQUIRE, 'x', PLAIN | FENCED}, STORE_OK},
	{"acquire", released, {STORE_ACQUIRE, 'x', USUAL}, STORE_OK},
	{"acquire without fence", released, {STORE_ACQUIRE, 'x', ANNOUNCED}, STORE_OK},
	{"repeated acquire", held, {STORE_ACQUIRE, 'a', FENCED}, STORE_OK},
	{"refused acquire", held, {STORE_ACQUIRE, 'x', USUAL}, STORE_HELD},
	{"replace", held, {STORE_REPLACE, 'a', USUAL}, STORE_OK},
	{"unannounced replace", held, {STORE_REPLACE, 'a', FENCED}, STORE_OK},
	{"check", held, {STORE_CHECK, 'a', 0}, STORE_OK},
	{"arming check", held, {STORE_CHECK, 'a', FENCED}, STORE_OK},
	{"disarming cooldown", held, {STORE_COOLDOWN, 'a', USUAL}, STORE_OK},
	{"extend", held, {STORE_EXTEND, 'a', USUAL}, STORE_OK},
	{"offer", held, {STORE_OFFER, 'a', 0}, STORE_OK},
	{"restore of a free key", released, {STORE_EXTEND, 'x', RESTORES}, STORE_OK},
	{"restore after an offer", offered, {STORE_EXTEND, 'x', RESTORES | ANNOUNCED}, STORE_OK},
	{"refused restore", held, {STORE_EXTEND, 'x', RESTORES}, STORE_HELD},
	{"raise", held, {STORE_RAISE, 'a', 0}, STORE_OK},
	{"release", held, {STORE_RELEASE, 'a', USUAL}, STORE_OK},
	{"foreign release", held, {STORE_RELEASE, 'a', ANNOUNCED | FOREIGN}, STORE_OK},
	{"break", held, {STORE_BREAK, 'x', 0}, STORE_OK},

	{"queuing", contended, {STORE_ACQUIRE, 'x', FENCED | WRITER | QUEUED}, STORE_HELD},
	{"release to a queue", contended, {STORE_RELEASE, 'a', USUAL | QUEUED}, STORE_OK},
	{"cooldown", contended, {STORE_COOLDOWN, 'a', ANNOUNCED | QUEUED}, STORE_OK},
	{"serve", contended, {STORE_SERVE, 'a', QUEUED}, STORE_OK},
	{"listing waiters", contended, {STORE_SERVE, 'a', LISTING}, STORE_OK},
	{"look", contended, {STORE_LOOK, 'x', 0}, STORE_HELD},

	{"writer", released, {STORE_ACQUIRE, 'x', USUAL | WRITER}, STORE_OK},
	{"wish", shared_with_writer, {STORE_ACQUIRE, 'w', FENCED | WRITER | QUEUED}, STORE_HELD},
	{"first share", released, {STORE_ACQUIRE, 'x', USUAL | SHARED}, STORE_OK},
	{"further share", shared, {STORE_ACQUIRE, 'x', FENCED | SHARED}, STORE_OK},
	{"repeated share", shared_with_writer, {STORE_ACQUIRE, 'a', USUAL | SHARED}, STORE_OK},
	{"share after a break", share_broken, {STORE_ACQUIRE, 'a', USUAL | SHARED}, STORE_OK},
	{"refused share", contended, {STORE_ACQUIRE, 'x', FENCED | SHARED | QUEUED}, STORE_HELD},
	{"check of a share", shared, {STORE_CHECK, 'a', SHARED | WRITER}, STORE_OK},
	{"extend of a share", shared_with_writer, {STORE_EXTEND, 'a', SHARED | WRITER}, STORE_OK},
	{"release of a share", shared, {STORE_RELEASE, 'a', SHARED | QUEUED}, STORE_OK},
	{"last release", shared_with_writer, {STORE_RELEASE, 'a', SHARED | QUEUED}, STORE_OK},
	{"offer of a share", shared, {STORE_OFFER, 'a', SHARED}, STORE_OK},
	{"end of an offer",
	 share_offered,
	 {STORE_ACQUIRE, 'a', FENCED | SHARED | REPEATED},
	 STORE_OK},
	{"restore over a share", share_offered, {STORE_EXTEND, 'x', RESTORES}, STORE_OK},
	{"first restored share", released, {STORE_EXTEND, 'x', RESTORES | SHARED}, STORE_OK},
	{"further restored share", shared, {STORE_EXTEND, 'x', RESTORES | SHARED}, STORE_OK},
	{"break of shares", shared, {STORE_BREAK, 'x', 0}, STORE_OK},

	{"free slot", second_slot_held, {STORE_ACQUIRE, 'x', USUAL | SLOTS}, STORE_OK},
	{"repeated slot", second_slot_held, {STORE_ACQUIRE, 'b', USUAL | SLOTS}, STORE_OK},
	{"refused slot", slots_contended, {STORE_ACQUIRE, 'x', SLOTS | QUEUED}, STORE_HELD},
	{"release of a slot", second_slot_held, {STORE_RELEASE, 'b', ANNOUNCED | SLOTS}, STORE_OK},
	{"break of slots", second_slot_held, {STORE_BREAK, 'x', SLOTS}, STORE_OK},
	{"look at slots", slots_contended, {STORE_LOOK, 'x', SLOTS}, STORE_HELD},

	{"history", history, {STORE_HISTORY, 'a', 0}, STORE_OK},
	{"successes", successes, {STORE_HISTORY, 'a', SUCCESSES}, STORE_OK},
};

/* ------------------------------------------------------------------ divisions */

/* The lock that runs a row before the hash slot moves. Each division gets a copy of its keys. */
struct model {
	struct lock lock;
	char suffixes[KEYS_MAX][NAME_SIZE];
	unsigned n_keys;
	struct store_fence fence;	 /* of the last grant before the row's command */
	char values[N_SLOTS][NAME_SIZE]; /* after the row's command */
};

static const char *value_at(int node, const char *name, const char *suffix)
{
	redis_server_ask(&nodes[node], "ASKING");
	return redis_server_ask(&nodes[node], "GET %s%s", name, suffix);
}

static void model_reach(struct model *model, const struct command *state)
{
	struct store_op *op = &model->lock.answer.op;

	for (const struct command *command = state; command->value; command++) {
		lock_prepare(&model->lock, command);
		if (command->verb != STORE_OFFER)
			op->fence.floor = FIRST_FLOOR;
		fixture_submit(&fixture, &model->lock.answer);
		lock_await(&model->lock);
		if (op->status == STORE_OK && op->fence.wanted)
			model->fence = op->fence;
	}
}

/* Asks the server for the keys, so that a new kind of key is tested without a change here. */
static void model_find_keys(struct model *model)
{
	char *names = strdup(redis_server_ask(&nodes[OLD_NODE], "KEYS %s*", model->lock.name));

	for (const char *name = strtok(names, " "); name; name = strtok(NULL, " ")) {
		ck_assert_uint_lt(model->n_keys, KEYS_MAX);
		snprintf(model->suffixes[model->n_keys++], NAME_SIZE, "%s",
			 name + strlen(model->lock.name));
	}
	ck_assert_uint_gt(model->n_keys, 0);
	free(names);
}

static void model_copy(const struct model *model, const struct lock *copy)
{
	static const char script[] =
		"return redis.call('RESTORE', KEYS[2], ARGV[1], redis.call('DUMP', KEYS[1]))";

	for (unsigned i = 0; i < model->n_keys; i++) {
		const char *suffix = model->suffixes[i];
		const char *reply =
			redis_server_ask(&nodes[OLD_NODE], "EVAL %s 2 %s%s %s%s %d", script,
					 model->lock.name, suffix, copy->name, suffix, TTL_MS);

		ck_assert_str_eq(reply, "OK");
	}
}

static void model_run(struct model *model, const struct row *row)
{
	lock_prepare(&model->lock, &row->command);
	fixture_submit(&fixture, &model->lock.answer);
	lock_await(&model->lock);
	for (unsigned i = 0; i < N_SLOTS; i++)
		snprintf(model->values[i], NAME_SIZE, "%s",
			 value_at(OLD_NODE, model->lock.keys[i].key, ""));
}

/* A row with one division of the keys. */
struct trial {
	const struct row *row;
	const struct model *model;
	struct lock lock;
	unsigned moved_first;	   /* bit i: key i moves before the command */
	char text[KEYS_MAX * 128]; /* for messages */
};

static void trial_describe(struct trial *trial)
{
	char *end = trial->text + sprintf(trial->text, "%s, after moving [", trial->row->what);

	for (unsigned i = 0; i < trial->model->n_keys; i++) {
		if (trial->moved_first >> i & 1)
			end += sprintf(end, " K%s", trial->model->suffixes[i]);
	}
	strcpy(end, " ]");
}

static void trial_move(const struct trial *trial, unsigned selected)
{
	for (unsigned i = 0; i < trial->model->n_keys; i++) {
		const char *suffix = trial->model->suffixes[i];
		const char *reply;

		if (!(selected >> i & 1))
			continue;
		reply = redis_server_ask(&nodes[OLD_NODE], "MIGRATE 127.0.0.1 %d %s%s 0 %d",
					 nodes[NEW_NODE].port, trial->lock.name, suffix, AWAIT_MS);
		ck_assert_msg(!strstr(reply, "error"), "%s: cannot move K%s: %s", trial->text,
			      suffix, reply);
	}
}

/* Returns when the command is answered, or waits for the other keys. */
static void trial_submit(struct trial *trial)
{
	const struct store_stats *stats = &fixture.store->stats;
	const uint64_t enough_replies = stats->replies + N_WAYS;
	struct answer *answer = &trial->lock.answer;

	lock_prepare(&trial->lock, &trial->row->command);
	if (answer->op.acquire.plain)
		answer->op.fence.origin = trial->model->fence.origin;
	fixture_submit(&fixture, answer);
	AWAIT(AWAIT_MS, answer->done || stats->replies >= enough_replies,
	      fixture_turn(&fixture, 20), "%s: no reply", trial->text);
}

/* The holder of an exclusive lock can keep it and end it, however long the move takes. */
static bool may_wait(const struct command *command)
{
	if (command->options & (SHARED | SLOTS | RESTORES))
		return true;
	return command->verb == STORE_ACQUIRE || command->verb == STORE_REPLACE ||
	       command->verb == STORE_OFFER;
}

static void trial_check(const struct trial *trial)
{
	const struct model *model = trial->model;
	const struct lock *lock = &trial->lock;
	const struct store_op *op = &lock->answer.op;
	int64_t last_fence = model->fence.value;

	ck_assert_msg(op->status == trial->row->status, "%s: status %d instead of %d %s",
		      trial->text, op->status, trial->row->status, lock->answer.text);
	for (unsigned i = 0; i < N_SLOTS; i++) {
		const char *value = value_at(NEW_NODE, lock->keys[i].key, "");

		ck_assert_msg(strcmp(value, model->values[i]) == 0,
			      "%s: slot %u has %s instead of %s", trial->text, i + 1, value,
			      model->values[i]);
	}
	if (op->status == STORE_OK && op->fence.wanted) {
		ck_assert_msg(op->fence.value > last_fence, "%s: the fence has not grown",
			      trial->text);
		last_fence = op->fence.value;
	}
	ck_assert_msg(strtoll(value_at(NEW_NODE, lock->name, ":fence"), NULL, 10) >= last_fence,
		      "%s: the counter is behind the last fence", trial->text);
}

static void trial_run(struct trial *trial)
{
	trial_describe(trial);
	trial_move(trial, trial->moved_first);
	trial_submit(trial);
	ck_assert_msg(trial->lock.answer.done || may_wait(&trial->row->command),
		      "%s: the command waits", trial->text);
	trial_move(trial, ~trial->moved_first);
	fixture_await(&fixture, &trial->lock.answer);
	trial_check(trial);
}

START_TEST(no_division_leaves_a_key_on_both_nodes)
{
	static struct trial trials[1U << KEYS_MAX];
	const unsigned hash_slot = hash_slot_of_key(key.key);
	const struct row *row = &rows[_i];
	struct model model = {0};
	unsigned n_divisions;

	lock_init(&model.lock, "model", 0);
	model_reach(&model, row->state);
	model_find_keys(&model);
	n_divisions = 1U << model.n_keys;
	for (unsigned i = 0; i < n_divisions; i++) {
		trials[i] = (struct trial){.row = row, .model = &model, .moved_first = i};
		lock_init(&trials[i].lock, "copy", i);
		model_copy(&model, &trials[i].lock);
	}
	model_run(&model, row);

	slot_begin_to_move(hash_slot, OLD_NODE, NEW_NODE);
	for (unsigned i = 0; i < n_divisions; i++) {
		trial_run(&trials[i]);
		lock_deinit(&trials[i].lock);
	}
	slot_move_keys(hash_slot, OLD_NODE, NEW_NODE);
	slot_end_move(hash_slot, OLD_NODE, NEW_NODE);
	lock_deinit(&model.lock);
}
END_TEST

/* No node fails here, so none may be taken for dead on a busy machine. */
static void start_patient_cluster(void)
{
	start_cluster();
	set_node_timeout(TTL_MS);
}

int main(void)
{
	Suite *suite = suite_create("store_cluster_divisions");
	TCase *divisions = tcase_create("divisions");
	int status;

	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	log_set_level(LOG_LEVEL_ERROR);
	tcase_add_unchecked_fixture(divisions, start_patient_cluster, NULL);
	tcase_add_checked_fixture(divisions, open_cluster, close_cluster);
	tcase_set_timeout(divisions, 120);
	tcase_add_loop_test(divisions, no_division_leaves_a_key_on_both_nodes, 0, ARRAY_SIZE(rows));
	suite_add_tcase(suite, divisions);
	status = suite_run(suite);
	stop_cluster();
	return status;
}
