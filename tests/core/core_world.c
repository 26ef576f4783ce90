/* SPDX-License-Identifier: MIT */
/* Simulated time and a scripted store for one table of the core. */
#include "config.h"

#include "core_world.h"

#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/support/names.h"
#include "tests/support/splitmix.h"
#include "util/alloc.h"

struct table *table;
struct client a, b, c, d, e;
struct call acquire_a, acquire_b, acquire_c, acquire_d, acquire_e;
struct call release, second_release, extend, second_extend, breaking, info;
struct call exists, second_exists, third_exists, waiting, second_waiting;
int64_t world_now_us;
unsigned world_n_commands, world_n_listeners;
int64_t world_offered_fence;

static TAILQ_HEAD(, store_op) open_ops = TAILQ_HEAD_INITIALIZER(open_ops);
static struct store_watch *open_watch;
static uint64_t random_state;

static const struct mutex_settings default_settings = {
	.ttl_ms = 10000,
	.fence = true,
	.handoff = HANDOFF_STORE,
	.handoff_limit = 100,
	.command_timeout_ms = 1000,
	.max_waiters = 100,
};
struct mutex_settings world_settings;
struct journal *world_journal;

static int64_t now_us(struct clock *)
{
	return world_now_us;
}

static void fill(struct entropy *, void *buf, size_t size)
{
	uint8_t *p = buf;

	while (size--)
		*p++ = (uint8_t)(splitmix_next(&random_state) >> 31);
}

static struct clock world_clock = {.now_us = now_us};
static struct entropy world_entropy = {fill};

static void submit(struct store *, struct store_op *op)
{
	static const struct store_slot unannounced[STORE_SLOTS_MAX];

	world_n_commands++;
	op->fence.value = 0;
	op->settled = true;
	op->lasting = false;
	op->pttl_ms = -2;
	op->contenders = op->receivers = -1;
	op->text = "scripted: no";
	op->look.found = unannounced;
	TAILQ_INSERT_TAIL(&open_ops, op, entry);
}

static void watch(struct store *, struct store_watch *w)
{
	if (w->is_for_loss) {
		world_n_listeners++;
		return;
	}
	ck_assert_ptr_null(open_watch);
	w->is_ready = false;
	open_watch = w;
}

static void unwatch(struct store *, struct store_watch *w)
{
	if (w->is_for_loss) {
		world_n_listeners--;
		return;
	}
	ck_assert_ptr_eq(open_watch, w);
	open_watch = NULL;
}

static bool flush(struct store *)
{
	return false;
}

static void free_store(struct store *)
{
}

const char *world_store_refusal;
int world_n_confirming = -1;

static const char *refusal(struct store *, const struct store_key *)
{
	return world_store_refusal;
}

static int n_confirming(const struct store *)
{
	return world_n_confirming;
}

static const struct store_class class = {
	.n_confirming = n_confirming,
	.submit = submit,
	.watch = watch,
	.unwatch = unwatch,
	.flush = flush,
	.free = free_store,
	.refusal = refusal,
};
struct store world_store = {.class = &class, .name = "scripted:"};

static bool follows;

static bool may_follow(const struct store *store, const struct store_key *key, const char *value)
{
	ck_assert_ptr_eq(store, &world_store);
	ck_assert_str_eq(key->key, "key");
	ck_assert_uint_eq(strlen(value), TOKEN_LEN);
	return follows;
}

void world_be_several(bool yes)
{
	static const struct store_class several = {
		.submit = submit,
		.watch = watch,
		.unwatch = unwatch,
		.flush = flush,
		.free = free_store,
		.may_follow = may_follow,
	};

	follows = yes;
	world_store.class = &several;
}

static void section_free(struct section *section)
{
	free(section->name);
	free(section->key);
	free(section);
}

struct section *world_section(const char *name, const char *key,
			      const struct mutex_settings *settings)
{
	struct section *section = xcalloc(1, sizeof(*section));

	section->name = xstrdup(name);
	section->family = strchr(name, '*') != NULL;
	section->key = xstrdup(key);
	section->settings = *settings;
	section->store = &world_store;
	section->free = section_free;
	return section;
}

__attribute__((constructor)) static void world_reset(void)
{
	world_settings = default_settings;
	world_refuses = false;
	world_forgets_cooldowns = false;
	world_store_refusal = NULL;
	world_store.class = &class;
	world_store.in_process = false;
}

/* ------------------------------------------------------------------ charges */
int world_charged[CHARGE_COMMAND + 1];
bool world_forgets_cooldowns;
bool world_refuses;

static bool charge(struct ledger *, const struct credentials *, enum charge what, char *why)
{
	if (why && world_refuses) {
		strcpy(why, "too many");
		return false;
	}
	world_charged[what]++;
	return true;
}

static void give_back(struct ledger *, const struct credentials *, enum charge what)
{
	ck_assert_int_gt(world_charged[what]--, 0);
}

static bool add_cooldown(struct ledger *, const struct credentials *, bool, int64_t)
{
	return !world_forgets_cooldowns;
}

static void inherit(struct ledger *, const struct credentials *, enum charge what, uint32_t n)
{
	world_charged[what] += (int)n;
}

static struct ledger ledger = {
	&(const struct ledger_class){charge, give_back, inherit, add_cooldown}};

struct table *world_table(const char *key)
{
	struct table_env env = {
		.clock = &world_clock,
		.entropy = &world_entropy,
		.journal = world_journal,
		.ledger = &ledger,
	};
	struct table *made = table_new(&env);
	struct section *section = world_section("m", key, &world_settings);

	table_configure(made, &section, 1);
	return made;
}

void world_forget(void)
{
	struct store_op *op;

	while ((op = TAILQ_FIRST(&open_ops))) {
		TAILQ_REMOVE(&open_ops, op, entry);
		op->status = STORE_UNKNOWN;
		op->done(op);
	}
}

static void clients_begin(void)
{
	struct client *const clients[] = {&a, &b, &c, &d, &e};
	struct call *const requests[] = {
		&acquire_a,	&acquire_b,    &acquire_c,	&acquire_d,
		&acquire_e,	&release,      &second_release, &extend,
		&second_extend, &breaking,     &info,		&exists,
		&second_exists, &third_exists, &waiting,	&second_waiting,
	};

	for (size_t i = 0; i < ARRAY_SIZE(clients); i++)
		client_init(clients[i]);
	for (size_t i = 0; i < ARRAY_SIZE(requests); i++)
		*requests[i] = (struct call){0};
}

void world_begin(void)
{
	clients_begin();
	world_now_us = INT64_C(1000000000);
	world_n_commands = 0;
	world_offered_fence = 0;
	random_state = 1;
	table = world_table("key");
}

void world_end(void)
{
	ck_assert_msg(!world_first(), "the core sent %s, expected nothing",
		      store_verb_name(world_first()->verb));
	table_abandon(table);
	while (table_deliver(table))
		;
	ck_assert_ptr_null(open_watch);
	ck_assert_uint_eq(world_n_listeners, 0);
	table_free(table);
	table = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(world_charged); i++)
		ck_assert_int_eq(world_charged[i], 0);
	world_reset();
}

void world_reload(const char *key)
{
	struct section *section = world_section("m", key, &world_settings);

	table_configure(table, &section, 1);
	table_deliver(table);
}

struct mutex *world_mutex(void)
{
	return table_find(table, "m", 1);
}

static void turn(void)
{
	table_tick(table);
	table_deliver(table);
}

void world_pass_ms(int64_t ms)
{
	const int64_t end_us = world_now_us + ms * 1000;

	while (table_next_us(table) <= end_us) {
		if (table_next_us(table) > world_now_us)
			world_now_us = table_next_us(table);
		turn();
	}
	world_now_us = end_us;
	turn();
}

void world_jump_ms(int64_t ms)
{
	world_now_us += ms * 1000;
	turn();
}

static void lost(struct holder *holder, const struct lock *lock, enum lost_reason reason)
{
	struct client *client = container_of(holder, struct client, holder);

	client->n_lost++;
	client->reason = reason;
	strcpy(client->lost, lock->token);
}

static void expiring(struct holder *holder, const struct lock *, int64_t left_ms)
{
	struct client *client = container_of(holder, struct client, holder);

	client->n_expiring++;
	client->left_ms = left_ms;
}

static const struct holder_class holder_class = {.lost = lost, .expiring = expiring};

void client_init(struct client *client)
{
	*client = (struct client){0};
	holder_init(&client->holder, &holder_class, HOLDER_CONNECTION);
}

static void request_done(struct lock_request *request)
{
	struct call *call = container_of(request, struct call, request);

	ck_assert_msg(!call->done, "a request was answered twice");
	call->done = true;
	if (request->outcome == OUTCOME_OK && request->lock) {
		strcpy(call->token, request->lock->token);
		call->fence = request->lock->fence;
	}
}

void world_acquire_in(struct mutex *mutex, struct call *call, struct client *client,
		      struct lock_request options)
{
	*call = (struct call){.request = options};
	call->request.done = request_done;
	call->request.owner = call->request.acquirer = &client->holder;
	mutex_request(mutex, &call->request, REQUEST_ACQUIRE);
	table_deliver(table);
}

void world_acquire_as(struct call *call, struct client *client, struct lock_request options)
{
	world_acquire_in(world_mutex(), call, client, options);
}

static int64_t wait_us(int64_t wait_ms)
{
	return wait_ms == CLOCK_NEVER ? CLOCK_NEVER : wait_ms * MS_US;
}

void world_acquire_ttl(struct call *call, struct client *client, int64_t wait_ms, int64_t ttl_ms,
		       bool renew)
{
	world_acquire_as(call, client,
			 (struct lock_request){.wait_us = wait_us(wait_ms),
					       .options.ttl_ms = ttl_ms,
					       .options.renew = renew});
}

void world_share(struct call *call, struct client *client, int64_t wait_ms, int64_t ttl_ms)
{
	world_acquire_as(call, client,
			 (struct lock_request){.wait_us = wait_us(wait_ms),
					       .options.ttl_ms = ttl_ms,
					       .options.renew = world_settings.renew,
					       .options.shared = true});
}

void world_acquire(struct call *call, struct client *client, int64_t wait_ms)
{
	world_acquire_ttl(call, client, wait_ms, 0, world_settings.renew);
}

void world_release(struct call *call, const char *token)
{
	*call = (struct call){.request = {.done = request_done}};
	strcpy(call->request.token, token);
	mutex_request(world_mutex(), &call->request, REQUEST_RELEASE);
	table_deliver(table);
}

void world_request(struct call *call, enum request_kind kind)
{
	call->done = false;
	call->request.done = request_done;
	mutex_request(world_mutex(), &call->request, kind);
	table_deliver(table);
}

void world_extend(struct call *call, const char *token, int64_t ttl_ms)
{
	*call = (struct call){.request = {.options.ttl_ms = ttl_ms}};
	strcpy(call->request.token, token);
	world_request(call, REQUEST_EXTEND);
}

static const char *const outcome_names[N_OUTCOMES] = {
	"OK",
#pragma push_macro("OUTCOME")
#undef OUTCOME
#define OUTCOME(id) #id,
#include "core/data/outcomes.def"
#pragma pop_macro("OUTCOME")
};

void world_expect_outcome(const struct call *call, enum outcome expected)
{
	const enum outcome outcome = call->request.outcome;

	ck_assert_msg(call->done, "the request has no answer, expected %s",
		      outcome_names[expected]);
	ck_assert_msg(outcome == expected, "the core answered %s, expected %s",
		      outcome_names[outcome], outcome_names[expected]);
}

unsigned world_n_open(void)
{
	struct store_op *op;
	unsigned n = 0;

	TAILQ_FOREACH (op, &open_ops, entry)
		n++;
	return n;
}

struct store_op *world_first(void)
{
	return TAILQ_FIRST(&open_ops);
}

struct store_op *world_expect(enum store_verb verb)
{
	struct store_op *op = world_first();

	ck_assert_msg(op, "the core sent nothing, expected %s", store_verb_name(verb));
	ck_assert_msg(op->verb == verb, "the core sent %s, expected %s", store_verb_name(op->verb),
		      store_verb_name(verb));
	op->written = true;
	return op;
}

void world_answer_undelivered(struct store_op *op, enum store_status status)
{
	TAILQ_REMOVE(&open_ops, op, entry);
	op->status = status;
	op->done(op);
}

static void answer_offer(void)
{
	struct store_op *op;

	TAILQ_FOREACH (op, &open_ops, entry)
		if (op->verb == STORE_OFFER) {
			world_offered_fence = op->fence.floor;
			world_answer_undelivered(op, STORE_OK);
			return;
		}
}

void world_answer(struct store_op *op, enum store_status status)
{
	world_answer_undelivered(op, status);
	answer_offer();
	table_deliver(table);
}

void world_answer_ok(enum store_verb verb, int64_t fence)
{
	struct store_op *op = world_expect(verb);

	op->fence.value = fence;
	world_answer(op, STORE_OK);
}

void world_reply(enum store_verb verb, enum store_status status)
{
	world_answer(world_expect(verb), status);
}

void world_reply_resting(enum store_verb verb, int64_t pttl_ms)
{
	struct store_op *op = world_expect(verb);

	op->kind = STORE_KIND_COOLDOWN;
	op->pttl_ms = pttl_ms;
	world_answer(op, STORE_HELD);
}

void world_hold_ttl(struct call *call, struct client *client, int64_t ttl_ms, bool renew)
{
	world_acquire_ttl(call, client, 0, ttl_ms, renew);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(*call, OUTCOME_OK);
}

void world_hold(struct call *call, struct client *client)
{
	world_hold_ttl(call, client, 0, world_settings.renew);
}

void world_release_ok(const char *token)
{
	struct call call;

	world_release(&call, token);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(call, OUTCOME_OK);
}

void world_give_slot(unsigned slot, int64_t fence)
{
	world_expect(STORE_ACQUIRE)->acquire.slot_no = slot;
	world_answer_ok(STORE_ACQUIRE, fence);
}

void world_hold_slot(struct call *call, struct client *client, unsigned slot, int64_t fence)
{
	world_acquire(call, client, 0);
	world_give_slot(slot, fence);
	OUTCOME(*call, OUTCOME_OK);
}

struct store_watch *world_watch(void)
{
	return open_watch;
}

void world_watch_ready(void)
{
	ck_assert_msg(open_watch, "the core has not subscribed");
	open_watch->is_ready = true;
	open_watch->ready(open_watch);
	table_deliver(table);
}

void world_message(enum store_message message)
{
	ck_assert_msg(open_watch, "the core has not subscribed");
	open_watch->message(open_watch, message);
	table_deliver(table);
}
