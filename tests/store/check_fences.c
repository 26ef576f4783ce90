/* SPDX-License-Identifier: MIT */
/*
 * Tests what store/quorum/quorum.c says about its fences. Some daemons have a quorum of the same
 * nodes. The nodes are slow, stop, lose answers and data, and their clocks are wrong, all at random
 * from a seed. The daemons do not remember fences, so only the nodes can make them grow.
 *
 * After each grant, nobody else holds the lock, and the fence is greater than the last one. At the
 * end, no node has a value.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/quorum/quorum.h"
#include "tests/sim/random.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum {
	N_DAEMONS = 3,
	NODES_MAX = 5,
	TICK_US = 500,
	TTL_MS = 2000,
	TIMEOUT_MS = 200,
	RUN_US = 400 * 1000000,
	REST_US = 100 * 1000000, /* longer than a lost command can still arrive */
};

TAILQ_HEAD(op_list, store_op);

enum node_state { NODE_UP, NODE_STOPPED, NODE_DOWN };

/* A simulated server with one key. */
struct node {
	enum node_state state;
	int64_t until_us; /* the end of this state */
	int64_t clock_us; /* how far its clock is off */
	char value[TOKEN_SIZE];
	int64_t expires_us;
	int64_t fence;	  /* 0: no counter */
	int64_t delay_us; /* of each message, at most */
	int64_t weak_us;  /* until then, a command may still see that there was no counter */
};

/*
 * A daemon's connection to a node. A command arrives at op->submitted_us, and its answer at
 * op->deadline_us.
 */
struct member {
	struct store store;
	struct daemon *daemon;
	struct node *node;
	struct op_list queue;
	/* A command that was lost with its connection, and will still be carried out. */
	struct store_op late;
	bool has_late;
	uint32_t origin;		 /* the token of the connection, for store_fence.origin */
	int64_t arrived_us, answered_us; /* of the last command, since none overtakes another */
};

enum phase { IDLE, ASKING, HOLDING, EXTENDING, REPLACING, RELEASING };

struct daemon {
	struct store *quorum;
	int64_t armed_us;
	struct member members[NODES_MAX];
	enum phase phase;
	int64_t at_us; /* when its next action is due */
	struct store_op op;
	bool busy;
	int64_t sent_us, end_us;
	uint32_t origin; /* from the last grant */
	char value[TOKEN_SIZE], next[TOKEN_SIZE];
	LIST_HEAD(, removal) removals;
};

/* A value that belongs to no lock, but that a node may have. The daemon removes it. */
struct removal {
	struct store_op op;
	struct daemon *daemon;
	bool busy;
	int64_t at_us; /* when the next RELEASE is due */
	LIST_ENTRY(removal) entry;
};

static int64_t time_us;
static struct random chance;
static unsigned n_nodes;
static bool loses_data, calm;
static struct node nodes[NODES_MAX];
static struct daemon daemons[N_DAEMONS];
static struct store_key key;
static struct daemon *holder;
static int64_t last_fence;
static unsigned n_grants, n_losses, n_stops, n_unknown, n_repeats, n_counted, next_value;

static int64_t test_now_us(struct clock *)
{
	return time_us;
}

static struct clock test_clock = {.now_us = test_now_us};

/* ------------------------------------------------------------------ nodes */

static bool node_stands(struct node *node)
{
	if (*node->value && node->expires_us <= time_us)
		*node->value = '\0';
	return *node->value != '\0';
}

static void node_propose(struct node *node, struct store_op *op)
{
	const int64_t clock_us = time_us + node->clock_us;

	op->fence.value = clock_us > 0 ? clock_us : 1;
	n_counted += op->fence.origin && node->fence;
	if (op->fence.value <= node->fence || (op->fence.origin && node->fence))
		op->fence.value = node->fence + 1;
	op->fence.is_new = node->fence == 0;
}

static void node_set(struct node *node, struct store_op *op, const char *value)
{
	op->status = STORE_OK;
	strcpy(node->value, value);
	node->expires_us = time_us + op->ttl_ms * 1000;
	if (op->fence.wanted && (!op->fence.is_new || !op->fence.proposed))
		node->fence = op->fence.value;
}

static void node_carry_out(struct node *node, struct store_op *op)
{
	const bool stands = node_stands(node), ours = strcmp(node->value, op->value) == 0;

	op->fence.value = 0;
	op->fence.is_new = false;
	op->acquire.other = 0;
	op->pttl_ms = -2;
	if (op->fence.wanted)
		node_propose(node, op);
	op->status = ours ? STORE_OK : stands ? STORE_HELD : STORE_GONE;
	switch (op->verb) {
	case STORE_ACQUIRE:
		if (!stands || ours)
			node_set(node, op, op->value);
		else
			op->acquire.other = store_other(node->value);
		break;
	case STORE_REPLACE:
		if (stands && (ours || strcmp(node->value, op->next) == 0))
			node_set(node, op, op->next);
		break;
	case STORE_RELEASE:
		if (ours)
			*node->value = '\0';
		break;
	case STORE_EXTEND:
		if (ours)
			node->expires_us = time_us + op->ttl_ms * 1000;
		break;
	case STORE_RAISE:
		if (node->fence == 0)
			node->weak_us = time_us + TIMEOUT_MS * 1000;
		if (node->fence < op->fence.floor)
			node->fence = op->fence.floor;
		op->status = STORE_OK;
		break;
	default:
		ck_abort_msg("a verb that this test does not use");
	}
}

/*
 * Can this node fail too? Fences only grow while those that are down or without a counter are a
 * minority, at one time or during one command.
 */
static bool may_suffer(const struct node *victim)
{
	unsigned n = 0;

	for (unsigned i = 0; i < n_nodes; i++)
		n += &nodes[i] == victim || nodes[i].state != NODE_UP || nodes[i].fence == 0 ||
		     time_us < nodes[i].weak_us;
	return n <= (n_nodes - 1) / 2;
}

static void node_suffer(struct node *node)
{
	node->clock_us = random_range(&chance, -2 * (int64_t)RUN_US, 2 * (int64_t)RUN_US);
	node->delay_us = random_chance(&chance, 3000) ? 20000 : 2000;
	if (loses_data && !may_suffer(node))
		return;
	node->state = random_chance(&chance, 5000) ? NODE_DOWN : NODE_STOPPED;
	node->until_us = time_us + random_range(&chance, 1000, 400000);
	n_stops++;
	if (loses_data && random_chance(&chance, 3000)) {
		/* It stays down until all leases are over, as after every loss of data. */
		node->state = NODE_DOWN;
		node->until_us = time_us + TTL_MS * 1000;
		*node->value = '\0';
		node->fence = 0;
		n_losses++;
	}
}

/* ------------------------------------------------------------------ members */

static void member_answer(struct member *member, struct store_op *op)
{
	TAILQ_REMOVE(&member->queue, op, entry);
	op->settled = !member->has_late;
	op->fence.origin = op->status == STORE_OK && op->fence.value ? member->origin : 0;
	op->lasting = false;
	op->contenders = op->receivers = -1;
	op->text = op->status == STORE_REFUSED || op->status == STORE_UNKNOWN ? "chance" : NULL;
	op->done(op);
}

static void member_submit(struct store *store, struct store_op *op)
{
	struct member *member = container_of(store, struct member, store);
	const int64_t delay_us = member->node->delay_us;

	op->submitted_us = time_us + random_below(&chance, delay_us);
	if (op->submitted_us < member->arrived_us)
		op->submitted_us = member->arrived_us;
	op->deadline_us = op->submitted_us + random_below(&chance, delay_us);
	if (op->deadline_us < member->answered_us)
		op->deadline_us = member->answered_us;
	member->arrived_us = op->submitted_us;
	member->answered_us = op->deadline_us;
	if (op->fence.origin != member->origin)
		op->fence.origin = 0;
	op->private = NULL; /* it was not carried out yet */
	TAILQ_INSERT_TAIL(&member->queue, op, entry);
}

/* The connection breaks. Its open commands were carried out, or are late, or lost. */
static void member_cut(struct member *member)
{
	struct store_op *op;

	member->origin++;
	while ((op = TAILQ_FIRST(&member->queue))) {
		const unsigned how = (unsigned)random_below(&chance, 3);

		if (!op->private && how == 0 && !member->has_late) {
			member->late = *op;
			member->has_late = true;
		}
		op->status = !op->private && how == 1 ? STORE_REFUSED : STORE_UNKNOWN;
		n_unknown += op->status == STORE_UNKNOWN;
		member_answer(member, op);
	}
}

static void member_run(struct member *member)
{
	struct node *node = member->node;
	struct store_op *op;

	if (node->state == NODE_UP && member->has_late) {
		node_carry_out(node, &member->late);
		member->has_late = false;
	}
	op = TAILQ_FIRST(&member->queue);
	if (!op)
		return;
	if (!calm && random_chance(&chance, 2) && (!loses_data || may_suffer(node))) {
		node->weak_us = time_us + TIMEOUT_MS * 1000;
		member_cut(member);
		return;
	}
	if (node->state == NODE_DOWN || time_us > op->submitted_us + TIMEOUT_MS * 1000) {
		member_cut(member);
		return;
	}
	TAILQ_FOREACH (op, &member->queue, entry) {
		if (node->state != NODE_UP || op->submitted_us > time_us)
			break;
		if (!op->private)
			node_carry_out(node, op);
		op->private = op;
	}
	while ((op = TAILQ_FIRST(&member->queue)) && op->private && op->deadline_us <= time_us)
		member_answer(member, op);
}

static bool member_flush(struct store *)
{
	return false;
}

static void member_free(struct store *store)
{
	struct member *member = container_of(store, struct member, store);
	struct store_op *op = TAILQ_FIRST(&member->queue);

	ck_assert_msg(!op, "verb %d is open at %lld us, to arrive at %lld us", op ? op->verb : 0,
		      (long long)time_us, op ? (long long)op->submitted_us : 0);
}

static const struct store_class member_class = {
	.submit = member_submit,
	.flush = member_flush,
	.free = member_free,
};

/* ------------------------------------------------------------------ daemons */

static void make_value(char *value)
{
	memset(value, 0, TOKEN_SIZE);
	snprintf(value, TOKEN_SIZE, "%08u%036d", ++next_value, 0);
}

static void daemon_done(struct store_op *op);

static void removal_done(struct store_op *op)
{
	struct removal *removal = container_of(op, struct removal, op);

	removal->busy = false;
	if (op->status != STORE_REFUSED && op->status != STORE_UNKNOWN && !op->leftover) {
		LIST_REMOVE(removal, entry);
		free(removal);
		return;
	}
	n_repeats++;
	removal->at_us = time_us + random_below(&chance, 100000);
}

static void removal_act(struct removal *removal)
{
	if (removal->busy || time_us < removal->at_us)
		return;
	removal->busy = true;
	removal->op.verb = STORE_RELEASE;
	removal->op.key = &key;
	removal->op.ttl_ms = TTL_MS;
	removal->op.release.thorough = true;
	removal->op.done = removal_done;
	store_submit(removal->daemon->quorum, &removal->op);
}

/* Sends RELEASE until no node has the value, as the core does. */
static void daemon_remove(struct daemon *daemon, const char *value)
{
	struct removal *removal = xcalloc(1, sizeof(*removal));

	removal->daemon = daemon;
	strcpy(removal->op.value, value);
	LIST_INSERT_HEAD(&daemon->removals, removal, entry);
	removal_act(removal);
}

/* Removes the values that an answer reports as leftovers. */
static void daemon_note_left(struct daemon *daemon, const struct store_op *op)
{
	if (!op->leftover)
		return;
	daemon_remove(daemon, op->value);
	if (op->verb == STORE_REPLACE && op->status != STORE_OK)
		daemon_remove(daemon, op->next);
}

static void daemon_ask(struct daemon *daemon, enum phase phase, enum store_verb verb)
{
	ck_assert(!daemon->busy);
	daemon->phase = phase;
	daemon->busy = true;
	daemon->sent_us = time_us;
	daemon->op = (struct store_op){
		.verb = verb,
		.key = &key,
		.ttl_ms = TTL_MS,
		.fence.wanted = true,
		.fence.origin = daemon->origin,
		.done = daemon_done,
	};
	strcpy(daemon->op.value, daemon->value);
	strcpy(daemon->op.next, daemon->next);
	store_submit(daemon->quorum, &daemon->op);
}

/* The lease starts again with the last command. Return: false if it is over already. */
static bool daemon_prolong(struct daemon *daemon)
{
	daemon->end_us = daemon->sent_us + TTL_MS * 1000 - TTL_MS * 10 - 2000;
	daemon->at_us = time_us + random_below(&chance, 30000);
	return time_us < daemon->end_us;
}

static void daemon_granted(struct daemon *daemon)
{
	if (!daemon_prolong(daemon)) {
		daemon_ask(daemon, RELEASING, STORE_RELEASE);
		return;
	}
	ck_assert_msg(!holder || holder == daemon || time_us >= holder->end_us,
		      "two hold it at %lld us", (long long)time_us);
	ck_assert_msg(daemon->op.fence.value > last_fence, "fence %lld after %lld at %lld us",
		      (long long)daemon->op.fence.value, (long long)last_fence, (long long)time_us);
	holder = daemon;
	last_fence = daemon->op.fence.value;
	daemon->origin = daemon->op.fence.origin;
	n_grants++;
	daemon->phase = HOLDING;
}

static void daemon_idle(struct daemon *daemon)
{
	if (holder == daemon)
		holder = NULL;
	daemon->phase = IDLE;
	daemon->at_us = time_us + random_below(&chance, 20000);
}

static void daemon_done(struct store_op *op)
{
	struct daemon *daemon = container_of(op, struct daemon, op);
	const bool answered = op->status != STORE_REFUSED && op->status != STORE_UNKNOWN;

	daemon->busy = false;
	daemon_note_left(daemon, op);
	switch (daemon->phase) {
	case ASKING:
		ck_assert_int_ne(op->status, STORE_UNKNOWN);
		if (op->status == STORE_OK)
			daemon_granted(daemon);
		else
			daemon_idle(daemon);
		break;
	case EXTENDING:
		if (op->status == STORE_OK)
			daemon_prolong(daemon);
		else if (answered)
			daemon_idle(daemon);
		daemon->phase = daemon->phase == IDLE ? IDLE : HOLDING;
		break;
	case REPLACING:
		if (op->status == STORE_OK) {
			strcpy(daemon->value, daemon->next);
			daemon_granted(daemon);
		} else if (answered) {
			daemon_idle(daemon);
		} else {
			daemon->at_us = time_us + random_below(&chance, 50000);
		}
		break;
	case RELEASING:
		if (answered)
			daemon_idle(daemon);
		else
			daemon->at_us = time_us + random_below(&chance, 50000);
		break;
	default:
		ck_abort_msg("nothing was asked");
	}
}

static void daemon_act(struct daemon *daemon)
{
	struct removal *removal;

	LIST_FOREACH (removal, &daemon->removals, entry)
		removal_act(removal);
	if (daemon->busy || time_us < daemon->at_us)
		return;
	switch (daemon->phase) {
	case IDLE:
		if (calm)
			return;
		make_value(daemon->value);
		daemon_ask(daemon, ASKING, STORE_ACQUIRE);
		break;
	case HOLDING:
		if (!calm && random_chance(&chance, 3000)) {
			daemon_ask(daemon, EXTENDING, STORE_EXTEND);
			break;
		}
		if (holder == daemon)
			holder = NULL;
		if (calm || random_chance(&chance, 6000)) {
			daemon_ask(daemon, RELEASING, STORE_RELEASE);
			break;
		}
		make_value(daemon->next);
		daemon_ask(daemon, REPLACING, STORE_REPLACE);
		break;
	case REPLACING:
		daemon_ask(daemon, REPLACING, STORE_REPLACE);
		break;
	case RELEASING:
		daemon_ask(daemon, RELEASING, STORE_RELEASE);
		break;
	default:
		break;
	}
}

static void daemon_arm(void *arg, int64_t due_us)
{
	((struct daemon *)arg)->armed_us = due_us;
}

static void daemon_begin(struct daemon *daemon)
{
	const struct quorum_env env = {
		.clock = &test_clock,
		.timeout_ms = TIMEOUT_MS,
		.arm = daemon_arm,
		.arg = daemon,
	};

	*daemon = (struct daemon){.armed_us = CLOCK_NEVER};
	LIST_INIT(&daemon->removals);
	daemon->quorum = quorum_new(&env, "nodes", NULL);
	for (unsigned i = 0; i < n_nodes; i++) {
		struct member *member = &daemon->members[i];

		*member = (struct member){
			.store = {.class = &member_class, .name = "node"},
			.daemon = daemon,
			.node = &nodes[i],
			.origin = 1,
		};
		TAILQ_INIT(&member->queue);
		quorum_add(daemon->quorum, &member->store);
	}
}

/* ------------------------------------------------------------------ the run */

static void tick(void)
{
	time_us += TICK_US;
	for (unsigned i = 0; i < n_nodes; i++) {
		if (nodes[i].state != NODE_UP && time_us >= nodes[i].until_us) {
			nodes[i].state = NODE_UP;
			nodes[i].weak_us = time_us + TIMEOUT_MS * 1000;
		}
		if (!calm && nodes[i].state == NODE_UP && random_chance(&chance, 20))
			node_suffer(&nodes[i]);
	}
	for (unsigned i = 0; i < N_DAEMONS; i++) {
		struct daemon *daemon = &daemons[i];

		for (unsigned j = 0; j < n_nodes; j++)
			member_run(&daemon->members[j]);
		if (daemon->armed_us <= time_us) {
			daemon->armed_us = CLOCK_NEVER;
			quorum_run(daemon->quorum);
		}
		daemon_act(daemon);
		store_flush(daemon->quorum);
	}
}

static void live(uint64_t seed, unsigned n, bool loses)
{
	random_seed(&chance, seed);
	n_nodes = n;
	loses_data = loses;
	calm = loses; /* until all nodes know the first fence */
	holder = NULL;
	time_us = RUN_US;
	last_fence = 0;
	n_grants = n_losses = n_stops = n_unknown = n_repeats = n_counted = 0;
	store_key_init(&key, "k");
	for (unsigned i = 0; i < n; i++)
		nodes[i] = (struct node){.delay_us = 2000};
	for (unsigned i = 0; i < N_DAEMONS; i++)
		daemon_begin(&daemons[i]);
	if (loses) {
		make_value(daemons[0].value);
		daemon_ask(&daemons[0], ASKING, STORE_ACQUIRE);
		while (time_us < RUN_US + 1000000)
			tick();
		ck_assert_uint_eq(n_grants, 1);
		calm = false;
	}
	while (time_us < 2 * RUN_US)
		tick();
	calm = true;
	while (time_us < 2 * RUN_US + REST_US)
		tick();
	for (unsigned i = 0; i < n; i++)
		ck_assert_msg(!node_stands(&nodes[i]), "%s stands on %u", nodes[i].value, i);
	for (unsigned i = 0; i < N_DAEMONS; i++) {
		ck_assert_int_eq(daemons[i].phase, IDLE);
		ck_assert(LIST_EMPTY(&daemons[i].removals));
		ck_assert(daemons[i].armed_us == CLOCK_NEVER);
		store_free(daemons[i].quorum);
	}
	store_key_deinit(&key);
	ck_assert_msg(n_grants > 1000 && n_stops > 100 && n_unknown > 100 && n_repeats > 100,
		      "%u grants, %u, %u, %u", n_grants, n_stops, n_unknown, n_repeats);
	ck_assert(!loses || n_losses > 3);
	ck_assert_uint_gt(n_counted, 1000);
}

START_TEST(fences_grow_whatever_minority_is_down)
{
	live(1000 + (uint64_t)_i, _i % 2 ? 3 : 5, false);
}
END_TEST

START_TEST(fences_grow_while_nodes_lose_their_data_in_turn)
{
	live(2000 + (uint64_t)_i, _i % 2 ? 3 : 5, true);
}
END_TEST

static Suite *fences_suite(void)
{
	Suite *suite = suite_create("quorum_fences");
	TCase *tcase = tcase_create("worlds");
	const char *worlds = getenv("QUORUM_WORLDS");
	const int n = worlds ? atoi(worlds) : 4;

	tcase_set_timeout(tcase, 0);
	tcase_add_loop_test(tcase, fences_grow_whatever_minority_is_down, 0, n);
	tcase_add_loop_test(tcase, fences_grow_while_nodes_lose_their_data_in_turn, 0, n);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(fences_suite());
}
