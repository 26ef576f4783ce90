/* SPDX-License-Identifier: MIT */
/* A simulated server: its keys, and each verb as the scripts of daemon/store/redis/lua/ do it. */
#include "config.h"

#include "server.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "nodes.h"
#include "proto/basics.h"
#include "server_queue.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ keys */
int key_index(const char *name)
{
	const char *slot = strstr(name, ":slot:");
	const char *k = *name == '{' ? name + 1 : name;
	/* k<n> or kf-f-<n>, see daemon.c */
	const int base = k[1] == 'f' ? 2 * N_EXACT + (k[5] - '0') : k[1] - '0';

	return slot ? slot_key(base, (unsigned)atoi(slot + strlen(":slot:"))) : base;
}

int64_t server_us(const struct sim_server *server, int64_t true_us)
{
	return server->base_us + true_us + true_us * server->ppm / 1000000;
}

static int64_t server_ms(const struct sim_server *server)
{
	return server_us(server, server->world->now_us) / 1000;
}

/* The moment in true time at which this millisecond of the server's clock began. */
static int64_t true_us_of(const struct sim_server *server, int64_t ms, int64_t not_before_us)
{
	const int64_t now_us = server->world->now_us;
	const int64_t late = server_us(server, now_us) - ms * 1000;
	const int64_t at = now_us - late + late * server->ppm / 1000000;

	return max_i64(at, not_before_us);
}

static struct sim_member *find_member(const struct sim_key *key, const char *value)
{
	struct sim_member *member;

	LIST_FOREACH (member, &key->members, entry) {
		if (!strcmp(member->value, value))
			return member;
	}
	return NULL;
}

bool key_is(const struct sim_key *key, const char *value)
{
	return key->stands && (!strcmp(key->value, value) || find_member(key, value));
}

bool key_is_shared(const struct sim_key *key)
{
	return key->stands && strcmp(key->value, STORE_MARKER) == 0;
}

bool key_is_turn(const struct sim_key *key)
{
	return key->stands && strncmp(key->value, "~turn.", 6) == 0;
}

int64_t key_expire_ms(const struct sim_key *key, const char *value)
{
	const struct sim_member *member = find_member(key, value);

	return member ? member->expire_ms : key->expire_ms;
}

const char *key_left(struct world *world, const struct sim_key *key, int at_key)
{
	const struct sim_member *member;

	LIST_FOREACH (member, &key->members, entry) {
		if (!oracle_nobody_holds(world, at_key, member->value))
			return member->value;
	}
	/* A resting token, `~...`, expires by itself. */
	return key->stands && !key->foreign && *key->value != '~' &&
			       !oracle_nobody_holds(world, at_key, key->value)
		       ? key->value
		       : NULL;
}

static void tell_removed(struct sim_server *server, int index, const char *value,
			 enum remove_cause cause, int64_t at_us)
{
	static const char *const words[] = {"expires", "is released", "is replaced", "vanishes",
					    "is lost"};
	struct world *world = server->world;

	TRACE(world, "server%d: k%d %t %s", server->node, index, trace_tag(value),
	      (intptr_t)words[cause]);
	if (server->node >= 0)
		nodes_removed(server, index, value, cause, at_us);
	else if (cause == REMOVED_VANISHED)
		oracle_vanished(world, index, value);
	else
		oracle_removed(world, index, value, cause, at_us);
}

static void remove_member(struct sim_server *server, int index, struct sim_member *member,
			  enum remove_cause cause, int64_t at_us)
{
	tell_removed(server, index, member->value, cause, at_us);
	LIST_REMOVE(member, entry);
	free(member);
}

static void expire_members(struct sim_server *server, int index)
{
	struct sim_key *key = &server->keys[index];
	struct sim_member *member, *next;

	for (member = LIST_FIRST(&key->members); member; member = next) {
		next = LIST_NEXT(member, entry);
		if (server_ms(server) >= member->expire_ms)
			remove_member(server, index, member, REMOVED_EXPIRED,
				      true_us_of(server, member->expire_ms, member->since_us));
	}
}

struct sim_key *server_key(struct sim_server *server, int index)
{
	struct sim_key *key = &server->keys[index];

	if (!key->stands)
		return key;
	expire_members(server, index);
	if (!key->forever && server_ms(server) >= key->expire_ms)
		server_remove(server, index, REMOVED_EXPIRED,
			      true_us_of(server, key->expire_ms, key->since_us));
	return key;
}

void server_remove(struct sim_server *server, int index, enum remove_cause cause, int64_t at_us)
{
	struct sim_key *key = &server->keys[index], *base = &server->keys[key_base(index)];

	assert(key->stands);
	if ((cause == REMOVED_RELEASED || cause == REMOVED_REPLACED) && !key->foreign &&
	    !key_is_turn(key) && store_kind(key->value) == STORE_KIND_LOCK) {
		memcpy(key->removed, key->value, TOKEN_SIZE);
		key->removed_us = at_us;
		key->removed_expire_ms = key->expire_ms;
	}
	while (!LIST_EMPTY(&key->members))
		remove_member(server, index, LIST_FIRST(&key->members), cause, at_us);
	tell_removed(server, index, key->value, cause, at_us);
	key->stands = false;
	key->freed_quietly = cause != REMOVED_RELEASED || key->foreign;
	key->foreign = key->forever = false;
	key->since_us = at_us;
	key->last_stood_us = at_us;
	if (strcmp(key->value, STORE_MARKER) != 0)
		key->last_alone_us = at_us;
	else
		key->last_shared_us = at_us;
	key->announce[0] = '\0';
	if (cause != REMOVED_REPLACED)
		base->passes = 0;
	/* An expiry sends no message, so the same daemon may be the first again and again. */
	if (cause == REMOVED_EXPIRED)
		memset(base->streak, 0, sizeof(base->streak));
}

void server_set(struct sim_server *server, int index, const char *value, int64_t ttl_ms,
		bool foreign)
{
	struct world *world = server->world;
	struct sim_key *key = &server->keys[index];

	assert(!key->stands);
	TRACE(world, "server%d: k%d = %t for %d ms", server->node, index, trace_tag(value), ttl_ms);
	key->stands = true;
	key->foreign = foreign;
	key->forever = !ttl_ms;
	key->expire_ms = server_ms(server) + ttl_ms;
	key->since_us = world->now_us;
	memcpy(key->value, value, TOKEN_SIZE);
	if (foreign)
		memset(key->streak, 0, sizeof(key->streak));
}

void server_fail_over(struct sim_server *server)
{
	struct world *world = server->world;

	TRACE(world, "server%d: is another master now", server->node);
	for (int i = 0; i < N_SLOT_KEYS; i++) {
		struct sim_key *key = server_key(server, i);
		const int64_t left_ms = key->removed_expire_ms - server_ms(server);

		if (!*key->removed || key->removed_us < server->down_us - 1000000 || left_ms <= 0)
			continue;
		if (key->stands)
			server_remove(server, i, REMOVED_VANISHED, world->now_us);
		server_set(server, i, key->removed, left_ms, false);
		key->removed[0] = '\0';
	}
}

/* ------------------------------------------------------------------ what verbs have in common */
/* A smaller counter comes from an INCR of a missing one. */
enum { COUNTER_MIN = 1000000000 };
enum { FLAG_US = 2000000 };

static void count(struct sim_server *server, struct server_call *call)
{
	struct sim_key *key = &server->keys[key_base(call->key)];
	const int64_t clock = server_us(server, server->world->now_us);

	if (!call->fenced)
		return;
	if (key->prefix != PREFIX_NONE) {
		/* INCR refuses the counter. */
		if (call->counts_on && call->plain)
			return;
	} else if (call->counts_on && call->proposed) {
		call->fence = key->fence + 1;
		if (key->fence && call->fence > call->floor)
			return;
	} else if (call->counts_on) {
		call->fence = ++key->fence > call->floor ? key->fence : 0;
		if (call->fence || call->plain)
			return;
	}
	call->plain = false;
	call->has_read_clock = true;
	call->fence = key->fence + 1;
	call->was_flagged = call->seeks_listener && key->prefix == PREFIX_FLAGGED &&
			    clock < call->fence + FLAG_US;
	if (call->fence < clock && !call->was_flagged)
		call->fence = clock;
	if (call->fence < call->floor + 1)
		call->fence = call->floor + 1;
	call->fence_is_new = key->fence < (call->seeks_listener ? COUNTER_MIN : 1);
	call->has_listener =
		call->seeks_listener &&
		(call->fence_is_new || call->was_flagged || key->prefix == PREFIX_ARMED) &&
		server->keys[loss_channel(call->key)].subscribers;
}

static void set_counter(struct sim_server *server, const struct server_call *call)
{
	struct sim_key *key = &server->keys[key_base(call->key)];

	if (!call->fence || (call->proposed && call->fence_is_new))
		return;
	key->fence = call->fence;
	key->prefix = PREFIX_NONE;
}

static void arm_counter(struct sim_server *server, const struct server_call *call)
{
	struct sim_key *key = &server->keys[key_base(call->key)];

	if (call->arms && key->fence >= COUNTER_MIN)
		key->prefix = PREFIX_ARMED;
}

static void disarm_counter(struct sim_server *server, const struct server_call *call)
{
	struct sim_key *key = &server->keys[key_base(call->key)];

	if (key->prefix == PREFIX_ARMED)
		key->prefix = PREFIX_NONE;
}

/* Return: whether a holder's daemon listens. */
static bool flag_counter(struct sim_server *server, const struct server_call *call)
{
	struct sim_key *key = &server->keys[key_base(call->key)];

	if (!server->keys[loss_channel(call->key)].subscribers)
		return false;
	if (key->fence < COUNTER_MIN)
		return true;
	key->prefix = PREFIX_FLAGGED;
	if (!call->has_read_clock)
		key->fence = max_i64(key->fence, server_us(server, server->world->now_us));
	return true;
}

static int64_t contenders(struct sim_server *server, const struct server_call *call)
{
	return __builtin_popcount(server->keys[key_base(call->key)].subscribers &
				  ~(1u << call->daemon));
}

static int64_t pttl_ms(struct sim_server *server, const struct sim_key *key)
{
	return !key->stands ? -2 : key->forever ? -1 : key->expire_ms - server_ms(server);
}

static void want(struct sim_server *server, struct server_call *call)
{
	if (call->queuing.on)
		hosts_enter(server, call);
	else if (call->want)
		call->receivers = server_publish(server, key_base(call->key), STORE_MESSAGE_WANT,
						 call->daemon);
}

static void publish_free(struct sim_server *server, struct server_call *call)
{
	if (call->quiet)
		return;
	if (call->verb == STORE_RELEASE)
		call->contenders = contenders(server, call);
	if (call->want)
		server_publish(server, key_base(call->key), STORE_MESSAGE_WANT, call->daemon);
	server_publish(server, key_base(call->key), STORE_MESSAGE_FREE, call->daemon);
}

static void publish_loss(struct sim_server *server, struct server_call *call)
{
	const int channel = loss_channel(call->key);

	if (call->has_listener || (call->was_deleted && call->seeks_listener))
		call->has_listener = flag_counter(server, call);
	if (call->had_holder && !flag_counter(server, call))
		disarm_counter(server, call);
	if (call->verb == STORE_BREAK)
		server_publish(server, channel, STORE_MESSAGE_BROKEN, -1);
	else if (call->has_listener)
		server_publish(server, channel, STORE_MESSAGE_FORGOTTEN, -1);
	else if (call->foreign)
		server_publish(server, channel, STORE_MESSAGE_FREE, -1);
}

/* Gives a key that was released to the next host, or publishes that it is free. */
static void pass_on(struct sim_server *server, struct server_call *call)
{
	const bool in_gap = hosts_is_gap_open(server, key_base(call->key));

	if (!call->queuing.expected) {
		publish_free(server, call);
		if (call->quiet || !server->keys[key_base(call->key)].subscribers)
			return;
	}
	hosts_open(server, call);
	if (hosts_any(server, call) && call->queuing.enter)
		hosts_enter(server, call);
	hosts_serve(server, call);
	if (call->queuing.expected && (in_gap || !call->queued.served_ms))
		publish_free(server, call);
}

/* Answers an ACQUIRE of a free key that other hosts wait for. */
static void answer_not_first(struct sim_server *server, struct server_call *call)
{
	const struct sim_key *key = &server->keys[call->key];

	call->status = STORE_HELD;
	call->other = store_other("~turn.");
	want(server, call);
	hosts_serve(server, call);
	if (!call->shared)
		call->pttl_ms = pttl_ms(server, key);
	else if (server_ms(server) < key->writer_until_ms)
		call->pttl_ms = key->writer_until_ms - server_ms(server);
}

/* Stores the value of a new claim at a key that is free, or has a turn. */
static void claim(struct sim_server *server, struct server_call *call, int index, const char *value)
{
	call->was_deleted = *call->announce && !call->shared &&
			    server_ms(server) < server->keys[index].announced_until_ms;
	if (server->keys[index].stands)
		server_remove(server, index, REMOVED_REPLACED, server->world->now_us);
	/* Other programs had their chance. */
	server->keys[key_base(index)].passes = 0;
	if (server->node < 0 && !call->shared)
		oracle_acquired(&server->world->daemons[call->daemon], key_base(index));
	oracle_claimed(server->world, index);
	server->keys[index].claimed_us = server->world->now_us;
	server_set(server, index, value, call->ttl_ms, false);
}

static void writer(struct sim_server *server, const struct server_call *call)
{
	const int64_t writer_us = call->writer_ms * 1000;

	if (!call->writer_ms)
		return;
	server->keys[call->key].writer_until_ms = server_ms(server) + call->writer_ms;
	server->keys[call->key].writer_is_queued = call->queuing.on;
	/* The server's clock may be slow. */
	server->world->server.keys[call->key].writer_latest_us =
		server->world->now_us + writer_us + lease_drift_us(writer_us);
}

static void answer_held(struct sim_server *server, struct server_call *call,
			const struct sim_key *key)
{
	call->status = STORE_HELD;
	if (!call->plain) {
		call->other = store_other(key->value);
		call->other_is_foreign = key->foreign;
		call->kind = store_kind(key->value);
		call->period = token_period(key->value);
		call->pttl_ms = pttl_ms(server, key);
	}
	want(server, call);
}

/* The value expires ttl_ms from now. */
static void prolong(struct sim_server *server, const struct server_call *call, struct sim_key *key)
{
	if (call->ttl_ms < server->world->traits.ttl_ms)
		server->keys[key_base(call->key)].short_us = server->world->now_us;
	key->forever = false;
	key->expire_ms = server_ms(server) + call->ttl_ms;
}

/* The value of the command was stored: completes an ACQUIRE or REPLACE. */
static void take(struct sim_server *server, struct server_call *call, int index)
{
	struct sim_key *key = &server->keys[index];

	prolong(server, call, key);
	memcpy(key->announce, call->announce, sizeof(key->announce));
	if (*call->announce && !call->shared)
		key->announced_until_ms = key->expire_ms;
	set_counter(server, call);
	call->status = STORE_OK;
}

/* A shared lock expires with its last member. */
static void set_shared_expiry(struct sim_key *key)
{
	const struct sim_member *member;

	key->expire_ms = 0;
	LIST_FOREACH (member, &key->members, entry) {
		if (member->expire_ms > key->expire_ms)
			key->expire_ms = member->expire_ms;
	}
}

/* Adds the command's value to a shared lock, or renews it there. */
static void add_member(struct sim_server *server, const struct server_call *call,
		       struct sim_key *key)
{
	struct sim_member *member = find_member(key, call->value);

	if (!member) {
		member = xcalloc(1, sizeof(*member));
		memcpy(member->value, call->value, TOKEN_SIZE);
		member->since_us = server->world->now_us;
		LIST_INSERT_HEAD(&key->members, member, entry);
	}
	member->expire_ms = server_ms(server) + call->ttl_ms;
	set_shared_expiry(key);
}

/* ------------------------------------------------------------------ one key, one holder */
/* acquire_writer.lua expects no wish at a first attempt on a name without a counter. */
static bool skips_wish(const struct server_call *call, const struct sim_key *key)
{
	const bool is_first_attempt = !call->want && !call->queuing.on;

	return is_first_attempt && call->fence_is_new && !call->has_listener && !key->stands;
}

static void acquire(struct sim_server *server, struct server_call *call, struct sim_key *key,
		    bool same)
{
	if (!hosts_is_own_turn(call, key))
		hosts_open(server, call);
	if (key->stands && (same ? call->plain : !hosts_may_take(server, call, key))) {
		if (store_kind(key->value) == STORE_KIND_SHARED && !call->plain)
			writer(server, call);
		hosts_end_gap(server, call);
		answer_held(server, call, key);
		return;
	}
	if (!key->stands && !hosts_may_take(server, call, key)) {
		answer_not_first(server, call);
		return;
	}
	if (call->writer_ms && !call->plain && !skips_wish(call, key))
		key->writer_until_ms = 0;
	if (hosts_is_own_turn(call, key)) {
		/* The script reads no queue then. */
		call->queuing.on = false;
		call->queued.others = true;
	}
	if (!same)
		claim(server, call, call->key, call->value);
	take(server, call, call->key);
	hosts_leave(server, call, STORE_MESSAGE_FIRST, false);
}

static void replace(struct sim_server *server, struct server_call *call, struct sim_key *key,
		    bool same)
{
	if (same) {
		server_remove(server, call->key, REMOVED_REPLACED, server->world->now_us);
		server_set(server, call->key, call->next, call->ttl_ms, false);
	} else if (!key_is(key, call->next)) {
		return;
	}
	call->contenders = contenders(server, call);
	take(server, call, call->key);
}

static void remove_announcement(const struct server_call *call, struct sim_key *key)
{
	if (!call->unannounced || call->released_fence)
		key->announced_until_ms = 0;
}

static void rest(struct sim_server *server, struct server_call *call, struct sim_key *key,
		 bool same)
{
	if (same) {
		oracle_found(server->world, call->daemon, call->value);
		server_remove(server, call->key, REMOVED_REPLACED, server->world->now_us);
		server_set(server, call->key, call->next, call->ttl_ms, false);
		remove_announcement(call, key);
		if (call->released_fence)
			disarm_counter(server, call);
		if (store_kind(call->next) == STORE_KIND_DONE) {
			oracle_marked(server->world, call->key, call->value, call->ttl_ms,
				      token_period(call->next));
			server_publish(server, key_base(call->key), STORE_MESSAGE_DONE,
				       call->daemon);
		}
		hosts_open(server, call);
		hosts_tell_first(server, call, STORE_MESSAGE_TURN);
		if (call->queuing.gap)
			server_publish(server, key_base(call->key), STORE_MESSAGE_GAP,
				       call->daemon);
	} else if (!key_is(key, call->next)) {
		return;
	}
	call->status = STORE_OK;
}

static void release(struct sim_server *server, struct server_call *call, int index)
{
	struct sim_key *base = &server->keys[key_base(index)];

	if (call->released_fence || call->foreign)
		disarm_counter(server, call);
	if (call->released_fence && base->fence < COUNTER_MIN)
		base->fence = call->released_fence;
	oracle_found(server->world, call->daemon, call->value);
	server_remove(server, index, REMOVED_RELEASED, server->world->now_us);
	remove_announcement(call, &server->keys[index]);
	call->status = STORE_OK;
}

static void break_key(struct sim_server *server, struct server_call *call, int index)
{
	struct sim_key *key = &server->keys[index];

	if (call->only_period) {
		if (token_period(key->value) != call->only_period)
			return;
		oracle_removing_mark(server, index);
	}
	memcpy(call->broken, key->value, TOKEN_SIZE);
	call->had_holder |= *key->value != '~' || key_is_shared(key);
	key->announced_until_ms = 0;
	oracle_breaking(server->world, index);
	server_remove(server, index, REMOVED_VANISHED, server->world->now_us);
	call->status = STORE_OK;
}

static void serve(struct sim_server *server, struct server_call *call)
{
	bool had_turn = false;

	hosts_open(server, call);
	hosts_expire_if_empty(server, call);
	for (unsigned i = 1; i <= call->n_slots || i == 1; i++) {
		const int index = slot_key(call->key, i);

		if (!hosts_is_own_turn(call, server_key(server, index)) || !call->queuing.leave)
			continue;
		server_remove(server, index, REMOVED_RELEASED, server->world->now_us);
		had_turn = true;
	}
	if (call->queuing.leave)
		hosts_leave(server, call, STORE_MESSAGE_FIRST, false);
	hosts_serve(server, call);
	if (had_turn && !call->queued.served_ms)
		publish_free(server, call);
	call->status = STORE_OK;
}

/* Notes the state of a slot for the answer. @i: from 0 on */
static void see_slot(struct sim_server *server, struct server_call *call, unsigned i)
{
	const struct sim_key *key = server_key(server, i ? slot_key(call->key, i + 1) : call->key);
	const uint64_t bit = UINT64_C(1) << i;

	call->found[i].pttl_ms = pttl_ms(server, key);
	if (!key->stands)
		return;
	call->found[i].taken = true;
	call->found[i].kind = store_kind(key->value);
	call->found[i].period = token_period(key->value);
	memcpy(call->holders[i], key->announce, sizeof(key->announce));
	call->taken |= bit;
	call->cooling |= store_kind_is_cooldown(call->found[i].kind) ? bit : 0;
}

enum { OFFER_TTL_MS = 5000, OFFERS_TTL_MS = 120000 };

/* @stands: true for an OFFER, false for a repeated ACQUIRE */
static void note_shared_offer(const struct sim_server *server, struct sim_key *key,
			      const char *value, int64_t fence, bool stands)
{
	struct sim_shared_offer *entry = &key->shared_offers[0];

	if (server_ms(server) >= key->shared_offers_until_ms)
		memset(key->shared_offers, 0, sizeof(key->shared_offers));
	/* A new member takes the oldest entry. */
	for (int i = 1; i < MAX_SHARED_OFFERS && strcmp(entry->value, value) != 0; i++)
		if (!strcmp(key->shared_offers[i].value, value) ||
		    key->shared_offers[i].fence < entry->fence)
			entry = &key->shared_offers[i];
	if (stands && !strcmp(entry->value, value) && fence < entry->fence)
		return;
	*entry = (struct sim_shared_offer){.fence = fence, .stands = stands};
	memcpy(entry->value, value, TOKEN_SIZE);
	key->shared_offers_until_ms = server_ms(server) + OFFERS_TTL_MS;
}

static bool has_offered(const struct sim_key *key, const struct sim_member *member)
{
	for (int i = 0; i < MAX_SHARED_OFFERS; i++)
		if (!strcmp(key->shared_offers[i].value, member->value))
			return key->shared_offers[i].stands;
	return false;
}

static bool have_all_members_offered(const struct sim_server *server, const struct sim_key *key)
{
	const struct sim_member *member;

	LIST_FOREACH (member, &key->members, entry)
		if (!has_offered(key, member))
			return false;
	return server_ms(server) < key->shared_offers_until_ms;
}

static void offer(struct sim_server *server, struct server_call *call, struct sim_key *key)
{
	call->status = STORE_OK;
	if (call->shared)
		note_shared_offer(server, key, call->value, call->floor, true);
	if (key->fence != call->floor)
		return;
	memcpy(key->offer.value, call->value, TOKEN_SIZE);
	key->offer.fence = call->floor;
	key->offer.until_ms = server_ms(server) + OFFER_TTL_MS;
	key->prefix = PREFIX_FLAGGED;
}

static bool may_restore(const struct sim_server *server, const struct server_call *call,
			const struct sim_key *key)
{
	const bool has_offer =
		server_ms(server) < key->offer.until_ms && key->offer.fence == key->fence;

	if (!key->stands)
		return key->fence < call->floor || key->prefix == PREFIX_ARMED || has_offer;
	if (key_is_shared(key))
		return call->shared || have_all_members_offered(server, key);
	return !strcmp(key->value, call->value) ||
	       (has_offer && !strcmp(key->value, key->offer.value));
}

static void restore(struct sim_server *server, struct server_call *call, struct sim_key *key)
{
	const int64_t now_us = server->world->now_us;
	const char *value = call->shared ? STORE_MARKER : call->value;

	if (!may_restore(server, call, key))
		return;
	call->overwrote_foreign = key->foreign;
	if (key->stands && !key_is(key, value))
		server_remove(server, call->key, REMOVED_REPLACED, now_us);
	if (!key->stands)
		server_set(server, call->key, value, call->ttl_ms, false);
	take(server, call, call->key);
	key->fence =
		max_i64(max_i64(key->fence + call->shared, call->floor), server_us(server, now_us));
	if (call->shared) {
		add_member(server, call, key);
		call->fence = key->fence;
		call->writer_waits = server_ms(server) < key->writer_until_ms;
	}
	key->prefix = PREFIX_ARMED;
	key->offer.until_ms = 0;
	call->contenders = contenders(server, call);
}

static void execute_one(struct sim_server *server, struct server_call *call)
{
	struct sim_key *key = server_key(server, call->key);
	const bool same = key->stands && !strcmp(key->value, call->value);

	call->status = key->stands ? STORE_HELD : STORE_GONE;
	switch (call->verb) {
	case STORE_ACQUIRE:
		acquire(server, call, key, same);
		break;
	case STORE_REPLACE:
		replace(server, call, key, same);
		break;
	case STORE_RELEASE:
		if (same) {
			release(server, call, call->key);
			if (!hosts_hand_over(server, call))
				pass_on(server, call);
		}
		break;
	case STORE_OFFER:
		offer(server, call, key);
		break;
	case STORE_EXTEND:
		if (call->restores) {
			restore(server, call, key);
		} else if (same) {
			prolong(server, call, key);
			if (!call->unannounced && server_ms(server) < key->announced_until_ms)
				key->announced_until_ms = key->expire_ms;
			call->contenders = contenders(server, call);
			call->status = STORE_OK;
		}
		break;
	case STORE_CHECK:
		if (same) {
			arm_counter(server, call);
			call->status = STORE_OK;
		}
		break;
	case STORE_LOOK:
		if (key->stands) {
			answer_held(server, call, key);
			see_slot(server, call, 0);
		}
		break;
	case STORE_BREAK:
		call->status = STORE_GONE;
		if (key->stands)
			break_key(server, call, call->key);
		if (call->status == STORE_OK)
			publish_free(server, call);
		break;
	case STORE_COOLDOWN:
		rest(server, call, key, same);
		break;
	case STORE_SCAN:
	case STORE_HISTORY:
		assert(!"only LIST and LOG need these verbs, and are not part of the core");
		break;
	case STORE_SERVE:
		if (call->queuing.list)
			call->status = STORE_OK; /* only people read such a list */
		else
			serve(server, call);
		break;
	case STORE_RAISE:
		key = &server->keys[key_base(call->key)];
		if (key->fence < call->floor)
			key->prefix = call->keeps_flag ? PREFIX_FLAGGED : PREFIX_NONE;
		nodes_raise(server, key_base(call->key), call->daemon, call->floor);
		call->status = STORE_OK;
		break;
	}
}

/* ------------------------------------------------------------------ slots */
static void answer_slots_held(struct sim_server *server, struct server_call *call)
{
	call->status = STORE_HELD;
	call->kind =
		call->taken && call->taken == call->cooling ? STORE_KIND_COOLDOWN : STORE_KIND_LOCK;
	for (unsigned i = 0; i < call->n_slots; i++) {
		const struct sim_key *key = &server->keys[slot_key(call->key, i + 1)];
		const int64_t ms = call->found[i].pttl_ms;

		if (ms == -2 || (call->pttl_ms >= 0 && (ms < 0 || ms >= call->pttl_ms)))
			continue;
		call->pttl_ms = ms;
		call->other = key_is_turn(key) ? store_other("~turn.") : 0;
	}
	if (call->found[0].kind == STORE_KIND_DONE) {
		/* A LOOK reports the mark only if no other slot is taken. */
		const bool reports_mark = call->verb == STORE_ACQUIRE || call->taken == 1;

		call->kind = reports_mark ? STORE_KIND_DONE : STORE_KIND_LOCK;
		call->period = reports_mark ? call->found[0].period : 0;
		call->other = 0;
	}
	want(server, call);
}

static bool slots_are_full(const struct server_call *call)
{
	return !(call->slots & ~call->taken) ||
	       (unsigned)__builtin_popcountll(call->taken) >= call->slot_limit;
}

/* The slot for a new claim; 0: there is none. */
static unsigned choose_slot(struct sim_server *server, const struct server_call *call)
{
	unsigned at = 0;

	if (!slots_are_full(call)) {
		at = (unsigned)__builtin_ctzll(call->slots & ~call->taken) + 1;
		at = hosts_may_take(server, call, &server->keys[slot_key(call->key, at)]) ? at : 0;
	}
	if ((unsigned)__builtin_popcountll(call->taken) > call->slot_limit)
		return at;
	for (unsigned i = 1; i <= call->n_slots; i++) {
		const struct sim_key *key = &server->keys[slot_key(call->key, i)];

		if (key->stands && call->slots >> (i - 1) & 1 &&
		    hosts_may_take(server, call, key) && (!at || hosts_is_own_turn(call, key)))
			at = i;
	}
	return at;
}

static void acquire_slot(struct sim_server *server, struct server_call *call)
{
	unsigned at = 0;

	hosts_open(server, call);
	for (unsigned i = call->n_slots; i > 0; i--) {
		const struct sim_key *key = &server->keys[slot_key(call->key, i)];

		if (key_is(key, call->value))
			at = i;
		if (!call->was_flagged && key->stands && *key->value != '~')
			call->has_listener = false;
	}
	if (!at && (at = choose_slot(server, call)))
		claim(server, call, slot_key(call->key, at), call->value);
	if (at) {
		call->slot = at;
		call->taken |= UINT64_C(1) << (at - 1);
		take(server, call, slot_key(call->key, at));
		hosts_leave(server, call, STORE_MESSAGE_FIRST, false);
	} else {
		call->has_listener = false;
		answer_slots_held(server, call);
	}
	hosts_serve(server, call);
}

static void execute_slots(struct sim_server *server, struct server_call *call)
{
	for (unsigned i = 0; i < call->n_slots; i++)
		see_slot(server, call, i);
	if (call->found[0].taken && call->found[0].kind == STORE_KIND_SHARED)
		call->slot_limit = 0; /* a shared lock takes all slots */
	call->status = call->taken ? STORE_HELD : STORE_GONE;
	switch (call->verb) {
	case STORE_ACQUIRE:
		acquire_slot(server, call);
		return;
	case STORE_LOOK:
		if (slots_are_full(call)) {
			answer_slots_held(server, call);
			return;
		}
		call->status = STORE_GONE;
		if (call->taken)
			want(server, call);
		return;
	case STORE_RELEASE:
		for (unsigned i = 1; i <= call->n_slots; i++) {
			if (key_is(&server->keys[slot_key(call->key, i)], call->value))
				release(server, call, slot_key(call->key, i));
		}
		break;
	default: /* STORE_BREAK */
		call->status = STORE_GONE;
		for (unsigned i = call->n_slots; i > 0; i--) {
			if (call->slots & call->taken & UINT64_C(1) << (i - 1))
				break_key(server, call, slot_key(call->key, i));
		}
		break;
	}
	if (call->status == STORE_OK)
		publish_free(server, call);
}

/* ------------------------------------------------------------------ shared */
static void acquire_shared(struct sim_server *server, struct server_call *call, struct sim_key *key,
			   struct sim_member *member)
{
	const bool is_shared = key->stands && store_kind(key->value) == STORE_KIND_SHARED;
	const bool has_turn = key->stands && hosts_may_take(server, call, key);

	if (key->writer_is_queued && hosts_is_first(server, call))
		call->writer_waits = false;
	if (!has_turn &&
	    (key->stands ? !is_shared || (call->writer_waits && !member) : call->writer_waits)) {
		if (key->stands) {
			answer_held(server, call, key);
			return;
		}
		call->status = STORE_HELD;
		call->other = store_other(STORE_MARKER);
		call->kind = STORE_KIND_SHARED;
		call->pttl_ms = key->writer_until_ms - server_ms(server);
		want(server, call);
		if (key->writer_is_queued)
			hosts_serve(server, call);
		return;
	}
	if (!key->stands && !hosts_may_take(server, call, key)) {
		answer_not_first(server, call);
		return;
	}
	call->has_listener &= call->was_flagged || !is_shared;
	if (!is_shared)
		claim(server, call, call->key, STORE_MARKER);
	take(server, call, call->key);
	add_member(server, call, key);
	if (call->repeated && call->fenced && !call->proposed)
		note_shared_offer(server, key, call->value, call->fence, false);
	hosts_leave(server, call, STORE_MESSAGE_TURN, has_turn);
}

/* The writer acquires soon, or has given up. A wish that was about to expire gets longer. */
static void end_wish_soon(struct sim_server *server, int index)
{
	const int64_t left_us = STORE_WRITER_LEFT_MS * MS_US;
	int64_t *latest_us = &server->world->server.keys[index].writer_latest_us;

	server->keys[index].writer_until_ms = server_ms(server) + STORE_WRITER_LEFT_MS;
	*latest_us = max_i64(*latest_us, server->world->now_us + left_us + lease_drift_us(left_us));
}

static void release_shared(struct sim_server *server, struct server_call *call, struct sim_key *key,
			   struct sim_member *member)
{
	oracle_found(server->world, call->daemon, call->value);
	remove_member(server, call->key, member, REMOVED_RELEASED, server->world->now_us);
	if (!LIST_EMPTY(&key->members)) {
		if (!call->quiet)
			call->contenders = contenders(server, call);
		set_shared_expiry(key);
		if (call->queuing.enter && server_ms(server) < key->writer_until_ms) {
			hosts_open(server, call);
			hosts_enter(server, call);
		}
		return;
	}
	server_remove(server, call->key, REMOVED_RELEASED, server->world->now_us);
	if (server_ms(server) < key->writer_until_ms)
		end_wish_soon(server, call->key);
	pass_on(server, call);
}

static void execute_shared(struct sim_server *server, struct server_call *call)
{
	struct sim_key *key = server_key(server, call->key);
	struct sim_member *member = key->stands ? find_member(key, call->value) : NULL;

	if (call->verb != STORE_RELEASE)
		call->writer_waits = server_ms(server) < key->writer_until_ms;
	if (call->verb == STORE_ACQUIRE) {
		hosts_open(server, call);
		acquire_shared(server, call, key, member);
		call->has_listener &= call->status == STORE_OK;
		return;
	}
	call->status = member ? STORE_OK : key->stands ? STORE_HELD : STORE_GONE;
	if (!member)
		return;
	if (call->verb != STORE_RELEASE)
		writer(server, call);
	if (call->verb == STORE_RELEASE) {
		release_shared(server, call, key, member);
	} else if (call->verb == STORE_EXTEND) {
		member->expire_ms = server_ms(server) + call->ttl_ms;
		prolong(server, call, key);
		set_shared_expiry(key);
		call->contenders = contenders(server, call);
	}
}

/* ------------------------------------------------------------------ all of them */
static bool refuses(const struct sim_server *server, const struct server_call *call)
{
	if (server->world->now_us >= server->refuse_until_us)
		return false;
	if (server->world->now_us < server->synced_us)
		return call->verb != STORE_CHECK && call->verb != STORE_LOOK;
	if (!server->refuse_writes_only)
		return true;
	/* Only commands that may need memory. */
	return call->verb == STORE_ACQUIRE || call->verb == STORE_REPLACE ||
	       call->verb == STORE_COOLDOWN || call->verb == STORE_RAISE ||
	       call->verb == STORE_OFFER || (call->verb == STORE_EXTEND && call->shared);
}

/* These verbs look at all slots, the others at one key. */
static bool is_of_slots(const struct server_call *call)
{
	return call->n_slots > 1 && (call->verb == STORE_ACQUIRE || call->verb == STORE_LOOK ||
				     call->verb == STORE_RELEASE || call->verb == STORE_BREAK);
}

void server_execute(struct sim_server *server, struct server_call *call)
{
	server->world->n_commands++;
	call->pttl_ms = -2;
	call->contenders = call->receivers = -1;
	call->lasting = false;
	if (refuses(server, call)) {
		call->status = STORE_REFUSED;
		call->lasting = server->refuse_lasting;
		return;
	}
	count(server, call);
	if (call->queuing.advice)
		hosts_advise(server, call);
	else if (call->shared && call->verb != STORE_OFFER && !call->restores)
		execute_shared(server, call);
	else if (is_of_slots(call))
		execute_slots(server, call);
	else
		execute_one(server, call);
	if (call->status == STORE_OK)
		publish_loss(server, call);
	hosts_answer(server, call);
}
