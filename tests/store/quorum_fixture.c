/* SPDX-License-Identifier: MIT */
/* Tests a quorum in simulated time. */
#include "config.h"

#include "quorum_fixture.h"
#include "tests/support/names.h"

#include "proto/basics.h"

/* ------------------------------------------------------------------ members */

int64_t test_us;
int64_t armed_us;
unsigned n_members, n_alive;
struct member members[MEMBERS_MAX];
struct store *quorum;
struct store_key key;
unsigned n_events;

static int64_t test_now_us(struct clock *)
{
	return test_us;
}

struct clock test_clock = {.now_us = test_now_us};

void test_arm(void *, int64_t due_us)
{
	armed_us = due_us;
}

static void test_event(struct store_listener *, struct store *store, enum store_event)
{
	ck_assert_ptr_eq(store, quorum);
	n_events++;
}

static struct store_listener test_listener = {test_event};

static void member_submit(struct store *store, struct store_op *op)
{
	struct member *member = container_of(store, struct member, store);

	TAILQ_INSERT_TAIL(&member->open, op, entry);
}

static void member_watch(struct store *store, struct store_watch *watch)
{
	struct member *member = container_of(store, struct member, store);

	LIST_INSERT_HEAD(&member->watches, watch, entry);
}

static void member_unwatch(struct store *, struct store_watch *watch)
{
	LIST_REMOVE(watch, entry);
}

void set_value(char *value, char c)
{
	memset(value, c, TOKEN_SIZE - 1);
	value[TOKEN_SIZE - 1] = '\0';
}

static bool member_flush(struct store *)
{
	return false;
}

void answer(unsigned index, enum store_status status)
{
	struct member *member = &members[index];
	struct store_op *op = TAILQ_FIRST(&member->open);
	char broken[TOKEN_SIZE];
	struct store_slot found[STORE_SLOTS_MAX];

	ck_assert_msg(op, "member %u was asked nothing", index);
	TAILQ_REMOVE(&member->open, op, entry);
	op->written = true;
	op->status = status;
	op->lasting = false;
	op->settled = member->settled;
	op->fence.value = op->fence.wanted && status <= STORE_GONE ? member->fence : 0;
	op->fence.is_new = op->fence.wanted && status <= STORE_GONE && member->no_counter;
	op->pttl_ms = status == STORE_HELD ? (int64_t)1000 * (index + 1) : -2;
	op->acquire.other = status == STORE_HELD ? member->other : 0;
	op->kind = status == STORE_HELD ? member->kind : STORE_KIND_LOCK;
	op->writer_waits = member->writer_waits;
	if (op->verb == STORE_LOOK && status_is_answer(status)) {
		found[0] =
			(struct store_slot){status == STORE_HELD, op->kind, op->pttl_ms, NULL, 0};
		for (unsigned i = 0; i < op->slots.n; i++)
			found[i] = (struct store_slot){.taken = member->taken >> i & 1,
						       .kind = member->kind,
						       .pttl_ms = (int64_t)1000 * (i + 1)};
		op->look.found = found;
	}
	op->contenders = op->receivers = -1;
	op->text = status == STORE_REFUSED || status == STORE_UNKNOWN ? "told to" : NULL;
	if (op->kind == STORE_KIND_OTHER)
		op->text = "another type";
	if (op->verb == STORE_BREAK && status == STORE_OK && member->stands) {
		set_value(broken, member->stands);
		op->broken = broken;
	}
	op->done(op);
}

static void member_free(struct store *store)
{
	struct member *member = container_of(store, struct member, store);

	while (!TAILQ_EMPTY(&member->open))
		answer((unsigned)(member - members), STORE_UNKNOWN);
	ck_assert(LIST_EMPTY(&member->watches));
	n_alive--;
}

static bool member_is_down(const struct store *store)
{
	return container_of(store, const struct member, store)->is_down;
}

static const struct store_class member_class = {
	.submit = member_submit,
	.watch = member_watch,
	.unwatch = member_unwatch,
	.flush = member_flush,
	.free = member_free,
	.is_down = member_is_down,
};

void begin_quorum(unsigned n)
{
	const struct quorum_env env = {
		.clock = &test_clock, .timeout_ms = TIMEOUT_MS, .arm = test_arm};

	test_us = 1000000;
	armed_us = CLOCK_NEVER;
	n_events = 0;
	n_members = n_alive = n;
	store_key_init(&key, "k");
	quorum = quorum_new(&env, "all of them", &test_listener);
	for (unsigned i = 0; i < n; i++) {
		members[i] = (struct member){
			.store = {.class = &member_class, .name = "one of them"},
			.fence = 100 + i,
			.other = 1,
			.settled = true,
		};
		TAILQ_INIT(&members[i].open);
		LIST_INIT(&members[i].watches);
		quorum_add(quorum, &members[i].store);
	}
}

void end_quorum(void)
{
	store_free(quorum);
	quorum = NULL;
	ck_assert_uint_eq(n_alive, 0);
	ck_assert(armed_us == CLOCK_NEVER);
	store_key_deinit(&key);
}

void pass_ms(int64_t ms)
{
	const int64_t until_us = test_us + ms * 1000;

	while (armed_us <= until_us) {
		test_us = max_i64(armed_us, test_us);
		armed_us = CLOCK_NEVER;
		quorum_run(quorum);
	}
	test_us = until_us;
}

unsigned n_open(unsigned index)
{
	struct store_op *op;
	unsigned n = 0;

	TAILQ_FOREACH (op, &members[index].open, entry)
		n++;
	return n;
}

struct store_op *expect(unsigned index, enum store_verb verb, char value)
{
	struct store_op *op = TAILQ_FIRST(&members[index].open);

	ck_assert_msg(op, "member %u was asked nothing, expected %s", index, store_verb_name(verb));
	ck_assert_msg(op->verb == verb, "member %u got %s, expected %s", index,
		      store_verb_name(op->verb), store_verb_name(verb));
	ck_assert_msg(op->value[0] == value, "member %u got the value '%.1s', expected '%c'", index,
		      op->value, value);
	return op;
}

void expect_nothing(unsigned index)
{
	const struct store_op *op = TAILQ_FIRST(&members[index].open);

	ck_assert_msg(!op, "member %u got %s, expected nothing", index, store_verb_name(op->verb));
}

/* ------------------------------------------------------------------ commands */

void asker_done(struct store_op *op)
{
	struct asker *asker = container_of(op, struct asker, op);

	asker->n_answers++;
	asker->status = op->status;
	asker->contested = op->acquire.contested;
	asker->settled = op->settled;
	asker->lasting = op->lasting;
	asker->fence = op->fence.value;
	asker->pttl_ms = op->pttl_ms;
	asker->left = op->leftover;
	strcpy(asker->broken, op->broken ? op->broken : "");
	asker->kind = op->kind;
	asker->writer_waits = op->writer_waits;
	asker->slot = op->acquire.slot_no;
	asker->taken = op->look.taken;
	for (unsigned i = 0; op->look.found && i < op->slots.n; i++)
		asker->slot_pttl_ms[i] = op->look.found[i].taken ? op->look.found[i].pttl_ms : -2;
	asker->cut_ms = op->extend.cut_ms;
	asker->text[0] = '\0';
	if (op->text)
		strncpy(asker->text, op->text, sizeof(asker->text) - 1);
	/* The caller may free the command in done(), so the store must not use it any more. */
	store_key_deinit(&asker->key);
	memset(op, 0xee, sizeof(*op));
}

void ask_ttl(struct asker *asker, enum store_verb verb, char value, bool fenced, int64_t ttl_ms)
{
	*asker = (struct asker){
		.op = {.verb = verb, .ttl_ms = ttl_ms, .fence.wanted = fenced, .done = asker_done}};
	store_key_init(&asker->key, "k");
	asker->op.key = &asker->key;
	set_value(asker->op.value, value);
	set_value(asker->op.next, (char)(value + 1));
	store_submit(quorum, &asker->op);
	ck_assert_uint_eq(asker->n_answers, 0);
	store_flush(quorum);
}

void ask_shared(struct asker *asker, enum store_verb verb, char value)
{
	*asker = (struct asker){
		.op = {.verb = verb, .ttl_ms = TTL_MS, .shared = true, .done = asker_done}};
	store_key_init(&asker->key, "k");
	asker->op.key = &asker->key;
	set_value(asker->op.value, value);
	store_submit(quorum, &asker->op);
	store_flush(quorum);
}

void ask(struct asker *asker, enum store_verb verb, char value, bool fenced)
{
	ask_ttl(asker, verb, value, fenced, TTL_MS);
}

void expect_answer(const struct asker *asker, enum store_status status)
{
	bool all_settled = true;

	for (unsigned i = 0; i < n_members; i++)
		all_settled = all_settled && members[i].settled;
	ck_assert_uint_eq(asker->n_answers, 1);
	ck_assert_msg(asker->status == status, "the quorum answered %s, expected %s",
		      store_status_name(asker->status), store_status_name(status));
	if (status == STORE_REFUSED || status == STORE_UNKNOWN)
		ck_assert(!asker->settled);
	else if (all_settled)
		ck_assert(asker->settled);
	ck_assert(!!*asker->text == (status == STORE_REFUSED || status == STORE_UNKNOWN));
}

enum store_status status_of(char letter)
{
	switch (letter) {
	case 'O':
		return STORE_OK;
	case 'H':
	case 'h':
		return STORE_HELD;
	case 'G':
		return STORE_GONE;
	case 'R':
		return STORE_REFUSED;
	case 'U':
		return STORE_UNKNOWN;
	}
	ck_abort_msg("no such answer: %c", letter);
}

void clean(struct asker *asker, char value)
{
	*asker = (struct asker){.op = {.verb = STORE_RELEASE,
				       .ttl_ms = TTL_MS,
				       .release.thorough = true,
				       .done = asker_done}};
	store_key_init(&asker->key, "k");
	asker->op.key = &asker->key;
	set_value(asker->op.value, value);
	store_submit(quorum, &asker->op);
	ck_assert_uint_eq(asker->n_answers, 0);
	store_flush(quorum);
}

void take(char value)
{
	struct asker asker;

	ask(&asker, STORE_ACQUIRE, value, false);
	for (unsigned i = 0; i < n_members; i++)
		answer(i, STORE_OK);
	expect_answer(&asker, STORE_OK);
}
