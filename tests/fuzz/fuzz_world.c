/* SPDX-License-Identifier: MIT */
/* A table whose store gives random answers. */
#include "config.h"

#include "fuzz_world.h"

#include <string.h>
#include <sys/queue.h>

#include "fuzz.h"
#include "tests/support/splitmix.h"
#include "util/alloc.h"

enum { N_STEPS = 60 };

static int64_t now_us;
static uint64_t random_state;
static TAILQ_HEAD(, store_op) open_ops = TAILQ_HEAD_INITIALIZER(open_ops);
struct holder holders[N_HOLDERS];
struct lock_request requests[N_REQUESTS];
struct table *table;

static uint64_t below(uint64_t n)
{
	return splitmix_next(&random_state) % n;
}

static int64_t clock_now(struct clock *)
{
	return now_us;
}

struct clock world_clock = {.now_us = clock_now};

static void fill(struct entropy *, void *buf, size_t size)
{
	for (uint8_t *p = buf; size > 0; size--)
		*p++ = (uint8_t)below(256);
}

static void submit(struct store *, struct store_op *op)
{
	TAILQ_INSERT_TAIL(&open_ops, op, entry);
}

/* No message ever comes, so the table has to look by itself. */
static void watch(struct store *, struct store_watch *watch)
{
	watch->is_ready = false;
}

static void unwatch(struct store *, struct store_watch *)
{
}

static const struct store_class store_class = {
	.submit = submit, .watch = watch, .unwatch = unwatch};
static struct store store = {.class = &store_class, .name = WORLD_STORE};

static void answer(struct store_op *op, enum store_status status)
{
	TAILQ_REMOVE(&open_ops, op, entry);
	op->status = status;
	op->settled = below(2) > 0;
	op->lasting = status == STORE_REFUSED && below(8) == 0;
	op->fence.value = op->fence.wanted ? op->fence.floor + 1 : 0;
	op->fence.is_new = op->acquire.contested = false;
	op->acquire.other = below(3);
	op->pttl_ms = (int64_t)below(3000) - 2;
	op->contenders = (int64_t)below(3) - 1;
	op->receivers = (int64_t)below(3) - 1;
	op->text = "fuzz: no";
	op->done(op);
}

/* A random answer that this verb can get. */
static enum store_status any_status(enum store_verb verb)
{
	switch (below(5)) {
	case 0:
		return STORE_REFUSED;
	case 1:
		return STORE_UNKNOWN;
	case 2:
		return verb == STORE_BREAK || verb == STORE_ACQUIRE ? STORE_OK : STORE_GONE;
	case 3:
		return verb == STORE_BREAK ? STORE_GONE : STORE_HELD;
	default:
		return verb == STORE_LOOK ? STORE_HELD : STORE_OK;
	}
}

static void lost(struct holder *holder, const struct lock *lock, enum lost_reason)
{
	CHECK(lock->acquirer == holder);
}

static void expiring(struct holder *holder, const struct lock *lock, int64_t)
{
	CHECK(lock->acquirer == holder);
}

static const struct holder_class holder_class = {.lost = lost, .expiring = expiring};

static void request_done(struct lock_request *request)
{
	CHECK(request->outcome < N_OUTCOMES);
	free(request->holder);
}

static void free_section(struct section *section)
{
	free(section->name);
	free(section->key);
	free(section);
}

static struct section *section_new(const char *name, const char *key, enum handoff handoff)
{
	struct section *section = xcalloc(1, sizeof(*section));

	section->name = xstrdup(name);
	section->family = strchr(name, '*') != NULL;
	section->key = xstrdup(key);
	section->store = &store;
	section->free = free_section;
	section->settings = (struct mutex_settings){
		.ttl_ms = 10000,
		.fence = true,
		.handoff = handoff,
		.handoff_limit = 100,
		.linger_ms = handoff == HANDOFF_LOCAL ? 50 : 0,
		.command_timeout_ms = 1000,
		.max_waiters = 100,
	};
	return section;
}

/* The ledger has no limits, and counts nothing. */
static bool charge(struct ledger *, const struct credentials *, enum charge, char *)
{
	return true;
}

static void give_back(struct ledger *, const struct credentials *, enum charge)
{
}

static bool add_cooldown(struct ledger *, const struct credentials *, bool, int64_t)
{
	return true;
}

static void inherit(struct ledger *, const struct credentials *, enum charge, uint32_t)
{
}

void world_begin(uint64_t seed, struct journal *journal)
{
	static struct entropy entropy = {fill};
	static const struct ledger_class ledger_class = {charge, give_back, inherit, add_cooldown};
	static struct ledger ledger = {&ledger_class};
	const struct table_env env = {
		.clock = &world_clock, .entropy = &entropy, .journal = journal, .ledger = &ledger};
	struct section *sections[] = {
		section_new("m", "key", HANDOFF_STORE),
		section_new("own", "own", HANDOFF_LOCAL),
		section_new("f-*", "f:{name}", HANDOFF_STORE),
	};

	random_state = seed;
	world_clock.stopped_us = 0; /* an input that ended by longjmp(3) left it set */
	now_us = INT64_C(1000000000);
	table = table_new(&env);
	table_configure(table, sections, 3);
	for (int i = 0; i < N_HOLDERS; i++)
		holder_init(&holders[i], &holder_class, HOLDER_CONNECTION);
	for (int i = 0; i < N_REQUESTS; i++) {
		requests[i] = (struct lock_request){
			.done = request_done,
			.owner = &holders[i % N_HOLDERS],
			.acquirer = &holders[i % N_HOLDERS],
			.options.renew = i % 2,
		};
		memset(requests[i].token, 'a' + i, TOKEN_LEN);
	}
}

void world_deliver(void)
{
	while (table_deliver(table))
		;
}

void world_live_on(void)
{
	for (int i = 0; i < N_STEPS; i++) {
		struct store_op *op = TAILQ_FIRST(&open_ops);
		const int64_t next_us = table_next_us(table);

		if (op && below(4) > 0) {
			op->written = true;
			answer(op, any_status(op->verb));
		} else {
			now_us = next_us > now_us && next_us < now_us + 100000000
					 ? next_us
					 : now_us + (int64_t)below(1000000);
			table_tick(table);
		}
		world_deliver();
	}
	table_drop_holder(table, &holders[0]);
	world_deliver();
}

void world_end(void)
{
	struct store_op *op;

	table_abandon(table);
	while ((op = TAILQ_FIRST(&open_ops)))
		answer(op, STORE_UNKNOWN);
	world_deliver();
	table_free(table);
}
