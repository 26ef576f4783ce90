/* SPDX-License-Identifier: MIT */
/*
 * moves: the simulation of hosts whose reloads change `url` between two servers, at random times.
 * One server has two urls. Each host has one job, which tries the lock, works, and releases it.
 */
#include "config.h"

#include <inttypes.h>
#include <string.h>

#include "core/table.h"
#include "proto/basics.h"
#include "random.h"
#include "replay.h"
#include "store/memory.h"
#include "util/alloc.h"
#include "util/log.h"

enum { N_HOSTS = 3, N_SERVERS = 2, N_URLS = 3, N_STEPS = 200, LEASE_MS = 30000 };

/* A store that passes its commands to a server, and so is not in this process. */
struct url {
	struct store store;
	struct store *server;
};

struct host {
	struct world *world;
	struct table *table;
	struct url *url;
	struct holder holder;
	struct lock_request request;

	bool holds, is_shared;
	unsigned slot_no;
	char token[TOKEN_SIZE];
};

struct world {
	uint64_t seed;
	struct random random;
	struct clock clock;
	struct entropy entropy;
	struct ledger ledger;
	int64_t now_us;

	struct store *servers[N_SERVERS];
	struct url urls[N_URLS];
	struct host hosts[N_HOSTS];
	unsigned n_slots;
	bool has_readers;

	int64_t leftover_until_us; /* until then, a server may have the value of a lost lock */
	uint64_t n_grants, n_losses;
};

/* ------------------------------------------------------------------ checks */

[[noreturn]] static void fail(const struct host *host, const char *problem)
{
	const struct world *world = host->world;

	printf("FAIL: seed %" PRIu64 ": host %td %s", world->seed, host - world->hosts, problem);
	replay_print_program();
	printf(" --seeds %" PRIu64 "-%" PRIu64 "\n", world->seed, world->seed);
	exit(1);
}

static bool are_rivals(const struct host *a, const struct host *b)
{
	return a != b && a->holds && b->holds && !(a->is_shared && b->is_shared) &&
	       a->slot_no == b->slot_no;
}

static void check_one_holder(const struct world *world)
{
	for (const struct host *a = world->hosts; a < world->hosts + N_HOSTS; a++)
		for (const struct host *b = world->hosts; b < a; b++)
			if (are_rivals(a, b) && a->url->server == b->url->server)
				fail(a, "has a rival, although both urls lead to the same server");
}

static void check_loss(const struct host *host)
{
	const struct world *world = host->world;

	for (const struct host *other = world->hosts; other < world->hosts + N_HOSTS; other++)
		if (are_rivals(host, other))
			return;
	if (world->now_us >= world->leftover_until_us)
		fail(host, "has lost its lock without a rival");
}

static void check_refusal(const struct host *host)
{
	const struct world *world = host->world;

	for (const struct host *other = world->hosts; other < world->hosts + N_HOSTS; other++)
		if (other->holds)
			return;
	if (world->now_us >= world->leftover_until_us)
		fail(host, "is refused a lock that nobody holds");
}

/* ------------------------------------------------------------------ the core's surroundings */

static int64_t read_clock(struct clock *clock)
{
	return container_of(clock, struct world, clock)->now_us;
}

static void fill(struct entropy *entropy, void *buf, size_t size)
{
	struct world *world = container_of(entropy, struct world, entropy);

	for (unsigned char *byte = buf; size > 0; size--)
		*byte++ = (unsigned char)random_next(&world->random);
}

static bool charge(struct ledger *, const struct credentials *, enum charge, char *)
{
	return true;
}

static void give_back(struct ledger *, const struct credentials *, enum charge)
{
}

static void url_submit(struct store *store, struct store_op *op)
{
	store_submit(container_of(store, struct url, store)->server, op);
}

static void url_watch(struct store *store, struct store_watch *watch)
{
	store_watch(container_of(store, struct url, store)->server, watch);
}

static void url_unwatch(struct store *store, struct store_watch *watch)
{
	store_unwatch(container_of(store, struct url, store)->server, watch);
}

static void section_free(struct section *section)
{
	free(section);
}

/* ------------------------------------------------------------------ hosts */

static void reload(struct host *host, struct url *url)
{
	static char name[] = "m";
	struct section *section = xcalloc(1, sizeof(*section));

	section->name = section->key = name;
	section->settings = (struct mutex_settings){
		.ttl_ms = LEASE_MS,
		.handoff_limit = 1,
		.command_timeout_ms = 1000,
		.max_waiters = 1,
		.n_slots = host->world->n_slots,
	};
	section->store = &url->store;
	section->free = section_free;
	host->url = url;
	table_configure(host->table, &section, 1);
}

static void lost(struct holder *holder, const struct lock *, enum lost_reason)
{
	struct host *host = container_of(holder, struct host, holder);
	struct world *world = host->world;

	check_loss(host);
	host->holds = false;
	world->leftover_until_us = world->now_us + 2 * LEASE_MS * MS_US;
	world->n_losses++;
}

static void expiring(struct holder *holder, const struct lock *, int64_t)
{
	fail(container_of(holder, struct host, holder), "does not renew its lock");
}

static void answered(struct lock_request *request)
{
	struct host *host = container_of(request, struct host, request);

	if (request->kind != REQUEST_ACQUIRE)
		return;
	if (request->outcome != OUTCOME_OK) {
		check_refusal(host);
		return;
	}
	host->holds = true;
	host->is_shared = request->options.shared;
	host->slot_no = request->lock->slot_no;
	strcpy(host->token, request->lock->token);
	host->world->n_grants++;
}

static void acquire_or_release(struct host *host)
{
	struct world *world = host->world;
	const enum request_kind kind = host->holds ? REQUEST_RELEASE : REQUEST_ACQUIRE;

	host->request = (struct lock_request){
		.done = answered,
		.owner = &host->holder,
		.acquirer = &host->holder,
		.options.renew = true,
		.options.shared = world->has_readers && random_chance(&world->random, 5000),
	};
	strcpy(host->request.token, host->token);
	host->holds = false;
	mutex_request(table_find(host->table, "m", 1), &host->request, kind);
}

/* ------------------------------------------------------------------ the world */

/* Runs all daemons until they have nothing left to do at this moment. */
static void settle(struct world *world)
{
	for (bool worked = true; worked;) {
		worked = false;
		for (struct host *host = world->hosts; host < world->hosts + N_HOSTS; host++) {
			table_tick(host->table);
			worked |= table_deliver(host->table);
			worked |= table_continue(host->table);
		}
		for (unsigned i = 0; i < N_SERVERS; i++)
			worked |= store_flush(world->servers[i]);
	}
	check_one_holder(world);
}

static void pass_time(struct world *world, int64_t duration_us)
{
	const int64_t end_us = world->now_us + duration_us;

	while (world->now_us < end_us) {
		int64_t next_us = end_us;

		for (struct host *host = world->hosts; host < world->hosts + N_HOSTS; host++)
			next_us = min_i64(next_us, table_next_us(host->table));
		world->now_us = max_i64(next_us, world->now_us + 1);
		settle(world);
	}
}

static void world_init(struct world *world)
{
	static const char *const names[N_URLS] = {"a", "b", "another name of b"};
	static const struct store_class url_class = {
		.submit = url_submit, .watch = url_watch, .unwatch = url_unwatch};
	static const struct ledger_class ledger_class = {.charge = charge, .give_back = give_back};
	static const struct holder_class holder_class = {.lost = lost, .expiring = expiring};
	const struct table_env env = {
		.clock = &world->clock, .entropy = &world->entropy, .ledger = &world->ledger};

	random_seed(&world->random, world->seed);
	world->clock.now_us = read_clock;
	world->entropy.fill = fill;
	world->ledger.class = &ledger_class;
	world->now_us = 1000 * SECOND_US;
	world->n_slots = world->seed % 3 == 0 ? 2 : 1;
	world->has_readers = world->seed % 3 == 1;
	for (unsigned i = 0; i < N_SERVERS; i++)
		world->servers[i] = memory_open(&(struct store_env){.clock = &world->clock}, NULL);
	for (unsigned i = 0; i < N_URLS; i++)
		world->urls[i] = (struct url){{.class = &url_class, .name = names[i]},
					      world->servers[i > 0]};
	for (struct host *host = world->hosts; host < world->hosts + N_HOSTS; host++) {
		host->world = world;
		host->table = table_new(&env);
		holder_init(&host->holder, &holder_class, HOLDER_CONNECTION);
		reload(host, &world->urls[0]);
	}
}

static void world_deinit(struct world *world)
{
	for (struct host *host = world->hosts; host < world->hosts + N_HOSTS; host++) {
		table_abandon(host->table);
		table_free(host->table);
	}
	for (unsigned i = 0; i < N_SERVERS; i++)
		store_free(world->servers[i]);
}

static void step(struct world *world)
{
	struct random *random = &world->random;
	struct host *host = &world->hosts[random_below(random, N_HOSTS)];

	if (random_chance(random, 3000))
		reload(host, &world->urls[random_below(random, N_URLS)]);
	else
		acquire_or_release(host);
	settle(world);
	pass_time(world, random_below(random, random_chance(random, 1000) ? 200000 : 3000) * MS_US);
}

int main(int argc, char **argv)
{
	uint64_t from = 1, to = 300, n_grants = 0, n_losses = 0;

	if (argc > 1 && (argc != 3 || strcmp(argv[1], "--seeds") != 0 ||
			 sscanf(argv[2], "%" SCNu64 "-%" SCNu64, &from, &to) != 2)) {
		fputs("usage: moves [--seeds A-B]\n", stderr);
		return 64;
	}
	log_set_level(LOG_LEVEL_ERROR);
	for (uint64_t seed = from; seed <= to; seed++) {
		struct world world = {.seed = seed};

		world_init(&world);
		for (unsigned i = 0; i < N_STEPS; i++)
			step(&world);
		n_grants += world.n_grants;
		n_losses += world.n_losses;
		world_deinit(&world);
	}
	printf("%" PRIu64 " worlds: %" PRIu64 " grants, %" PRIu64 " losses\n", to - from + 1,
	       n_grants, n_losses);
	return 0;
}
