/* SPDX-License-Identifier: MIT */
/*
 * Sentinels, with the timing and the memory of src/sentinel.c in Redis. Each has a connection and a
 * timer of its own for every other host, so it notices a split bit by bit.
 */
#include "config.h"

#include "tests/sim/failover.h"

#include <assert.h>
#include <stdio.h>

#include "proto/basics.h"
#include "util/alloc.h"

constexpr int64_t PING_US = SECOND_US;
constexpr int64_t HELLO_US = 2 * SECOND_US;
constexpr int64_t CRON_US = 100 * MS_US; /* a sentinel acts up to this much late */

/* ------------------------------------------------------------------ contacts */

/* A new contact looks as if it had just answered, but has an unanswered PING. */
static void contact_reset(const struct world *world, struct contact *contact)
{
	contact->is_connected = contact->has_link = false;
	contact->master_port = 0;
	contact->pong_us = contact->ping_us = contact->next_ping_us = world->now_us;
	contact->next_info_us = 0;
}

static struct contact *contacts_find(const struct contacts *contacts, int port)
{
	for (unsigned i = contacts->n; i-- > 0;) {
		if (contacts->at[i].port == port)
			return (struct contact *)&contacts->at[i];
	}
	return NULL;
}

static struct contact *contacts_add(const struct world *world, struct contacts *contacts,
				    const struct host *host)
{
	struct contact *contact = &contacts->at[contacts->n++];

	assert(contacts->n <= CONTACTS_MAX);
	*contact = (struct contact){.host = host, .port = host->port};
	contact_reset(world, contact);
	return contact;
}

static enum path contact_path(const struct world *world, const struct sentinel *sentinel,
			      const struct contact *contact)
{
	return path_to(world, sentinel->host.is_with_master, contact->host, contact->port);
}

/* Return: whether an INFO has been answered. */
static bool contact_step(struct world *world, const struct sentinel *sentinel,
			 struct contact *contact)
{
	const int64_t now_us = world->now_us;
	const bool is_across =
		world->is_split && sentinel->host.is_with_master != contact->host->is_with_master;
	const bool has_exited =
		contact->n_starts != contact->host->n_starts || !contact->host->is_alive;
	enum path path;

	/* A process that exits closes its connections. Any other break shows only at the next PING.
	 */
	if (!contact->ping_us && has_exited && !is_across && !contact->host->is_silent)
		contact->is_connected = false;
	if (now_us < contact->next_ping_us)
		return false;
	path = contact_path(world, sentinel, contact);
	contact->next_ping_us = now_us + PING_US + up_to(world, CRON_US);
	contact->is_connected = path != PATH_RESET;
	if (path != PATH_OPEN) {
		contact->ping_us = contact->ping_us ? contact->ping_us : now_us;
		return false;
	}
	contact->n_starts = contact->host->n_starts;
	contact->pong_us = now_us;
	contact->ping_us = 0;
	if (now_us < contact->next_info_us)
		return false;
	contact->next_info_us = now_us + INFO_US;
	return true;
}

static void contact_read_replica(const struct world *world, struct contact *contact)
{
	const struct replica *replica = contact->replica;
	const bool is_astray = replica && world->now_us < replica->astray_until_us;

	/* The INFO of a master has no link, so the sentinel keeps what it knew. */
	if (!replica || replica == world->promoted)
		return;
	contact->master_port = is_astray ? world->former_master.port : world->master.port;
	contact->has_link = is_astray || (replica->is_listed && replica->has_until_us);
	contact->info_us = world->now_us;
	contact->linked_us = replica->linked_us;
	if (!contact->has_link)
		contact->next_info_us = world->now_us + PING_US;
}

/* ------------------------------------------------------------------ what a sentinel learns */

bool sentinel_knows(const struct sentinel *sentinel, const struct replica *replica)
{
	return contacts_find(&sentinel->replicas, replica->host.port) != NULL;
}

/* Has it heard from each of the others, or from a predecessor, since it was last emptied? */
bool sentinel_knows_all(const struct world *world, const struct sentinel *sentinel)
{
	unsigned known = 1u << (sentinel - world->sentinels);

	for (unsigned i = 0; i < sentinel->peers.n; i++)
		known |= 1u << (container_of(sentinel->peers.at[i].host, const struct sentinel,
					     host) -
				world->sentinels);
	return known == (1u << world->n_sentinels) - 1;
}

static void sentinel_learn_replica(const struct world *world, struct sentinel *sentinel,
				   const struct replica *replica)
{
	if (!sentinel_knows(sentinel, replica))
		contacts_add(world, &sentinel->replicas, &replica->host)->replica = replica;
}

static void sentinel_learn_peer(const struct world *world, struct sentinel *sentinel,
				const struct sentinel *other)
{
	struct contact *contact = contacts_find(&sentinel->peers, other->host.port);

	if (contact && contact->id != other->id && world->keeps_old_ids) {
		contact->port = 0;
		contact = NULL;
	}
	if (!contact)
		contact = contacts_add(world, &sentinel->peers, &other->host);
	else if (contact->id != other->id)
		contact_reset(world, contact);
	contact->id = other->id;
}

/* A hello goes through the master, and straight to each peer that the sender knows. */
static void sentinel_say_hello(struct world *world, const struct sentinel *sentinel)
{
	const bool uses_master = !world->denies_channel &&
				 contact_path(world, sentinel, &sentinel->master) == PATH_OPEN;

	EACH_SENTINEL (other, world) {
		const struct host *host = &other->host;

		if (other == sentinel ||
		    path_to(world, sentinel->host.is_with_master, host, host->port) != PATH_OPEN)
			continue;
		if (!uses_master && !contacts_find(&sentinel->peers, host->port))
			continue;
		sentinel_learn_peer(world, other, sentinel);
		other->knows_promotion |= sentinel->knows_promotion;
	}
}

void sentinel_start(struct world *world, struct sentinel *sentinel, enum restart how)
{
	host_start(world, &sentinel->host, how == RESTART_REPLACED);
	if (how != RESTART_WITH_FILE) {
		sentinel->id = ++world->n_ports;
		sentinel->knows_promotion = false;
		sentinel->replicas.n = sentinel->peers.n = 0;
	}
	sentinel->leads_until_us = 0;
	sentinel->next_hello_us = world->now_us + HELLO_US;
	sentinel->master = (struct contact){.host = &world->master, .port = world->master.port};
	contact_reset(world, &sentinel->master);
	for (unsigned i = 0; i < sentinel->replicas.n; i++)
		contact_reset(world, &sentinel->replicas.at[i]);
	for (unsigned i = 0; i < sentinel->peers.n; i++)
		contact_reset(world, &sentinel->peers.at[i]);
}

void sentinel_recall_failover(struct world *world, struct sentinel *sentinel)
{
	contacts_add(world, &sentinel->replicas, &world->former_master);
	EACH_REPLICA (replica, world)
		sentinel_learn_replica(world, sentinel, replica);
	EACH_SENTINEL (other, world) {
		if (other != sentinel)
			sentinel_learn_peer(world, sentinel, other);
	}
}

static void contact_plan_ping(const struct world *world, struct contact *contact,
			      const struct host *first)
{
	if (contact->host == first) {
		contact->next_ping_us = world->now_us;
	} else if (!contact->ping_us) {
		contact->pong_us = world->now_us;
		contact->next_ping_us = world->now_us + PING_US;
	}
}

void sentinel_ping_first(struct world *world, struct sentinel *sentinel, const struct host *host)
{
	contact_plan_ping(world, &sentinel->master, host);
	for (unsigned i = 0; i < sentinel->replicas.n; i++)
		contact_plan_ping(world, &sentinel->replicas.at[i], host);
	for (unsigned i = 0; i < sentinel->peers.n; i++)
		contact_plan_ping(world, &sentinel->peers.at[i], host);
}

void sentinel_step(struct world *world, struct sentinel *sentinel)
{
	if (!sentinel->host.is_alive)
		return;
	if (contact_step(world, sentinel, &sentinel->master)) {
		EACH_REPLICA (replica, world) {
			if (replica->is_listed)
				sentinel_learn_replica(world, sentinel, replica);
		}
	}
	for (unsigned i = 0; i < sentinel->replicas.n; i++) {
		if (contact_step(world, sentinel, &sentinel->replicas.at[i]))
			contact_read_replica(world, &sentinel->replicas.at[i]);
	}
	for (unsigned i = 0; i < sentinel->peers.n; i++)
		contact_step(world, sentinel, &sentinel->peers.at[i]);
	if (world->now_us >= sentinel->next_hello_us) {
		sentinel->next_hello_us = world->now_us + HELLO_US + up_to(world, CRON_US);
		sentinel_say_hello(world, sentinel);
	}
}

/* ------------------------------------------------------------------ replies */

enum { WORDS_MAX = 24 };

/* An array of strings. */
struct words {
	redisReply reply, *elements[WORDS_MAX], strings[WORDS_MAX];
	char numbers[WORDS_MAX][24];
};

static void words_init(struct words *words)
{
	words->reply = (redisReply){.type = REDIS_REPLY_ARRAY, .element = words->elements};
}

static void words_add(struct words *words, const char *text)
{
	const size_t i = words->reply.elements++;

	assert(i < WORDS_MAX);
	words->strings[i].type = REDIS_REPLY_STRING;
	words->strings[i].str = (char *)text;
	words->elements[i] = &words->strings[i];
}

/* This runs millions of times, and snprintf() is slow. */
static void words_add_number(struct words *words, int64_t n)
{
	char *at = words->numbers[words->reply.elements] + sizeof(words->numbers[0]) - 1;

	*at = '\0';
	do
		*--at = (char)('0' + n % 10);
	while ((n /= 10) > 0);
	words_add(words, at);
}

static void add_text(struct words *words, const char *name, const char *text)
{
	words_add(words, name);
	words_add(words, text);
}

static void add_number(struct words *words, const char *name, int64_t n)
{
	words_add(words, name);
	words_add_number(words, n);
}

/* @flags: while the contact is connected */
static void describe(const struct world *world, const struct contact *contact, const char *flags,
		     struct words *words)
{
	/* A server that refuses SUBSCRIBE loses that connection, but still gets its PINGs. */
	const bool is_deaf = world->denies_channel && !contact->id;

	words_init(words);
	add_text(words, "flags", contact->is_connected && !is_deaf ? flags : "disconnected");
	add_number(words, "last-ok-ping-reply", (world->now_us - contact->pong_us) / MS_US);
	add_number(words, "last-ping-sent",
		   contact->ping_us ? max_i64((world->now_us - contact->ping_us) / MS_US, 1) : 0);
	add_number(words, "port", contact->port);
	add_text(words, "ip", "h");
}

static void describe_link(const struct world *world, const struct contact *contact,
			  struct words *words)
{
	add_text(words, "master-link-status", contact->has_link ? "ok" : "err");
	add_number(words, "runid", contact->port);
	add_text(words, "master-host", "h");
	add_number(words, "master-port", contact->master_port);
	add_number(words, "info-refresh", (world->now_us - contact->info_us) / MS_US);
	if (contact->linked_us)
		add_number(words, "master-link-down-time",
			   (contact->info_us - contact->linked_us) / SECOND_US * 1000);
	else
		add_text(words, "master-link-down-time", "-1000");
}

static bool is_finishing_failover(const struct world *world, const struct sentinel *sentinel)
{
	return world->now_us < sentinel->leads_until_us;
}

static void read_peers(const struct world *world, const struct sentinel *sentinel,
		       struct opinion *opinion)
{
	static struct words rows[CONTACTS_MAX];
	redisReply *elements[CONTACTS_MAX];

	for (unsigned i = 0; i < sentinel->peers.n; i++) {
		describe(world, &sentinel->peers.at[i], "sentinel", &rows[i]);
		add_number(&rows[i], "runid", sentinel->peers.at[i].id);
		elements[i] = &rows[i].reply;
	}
	opinion_read_sentinels(opinion, &(redisReply){.type = REDIS_REPLY_ARRAY,
						      .elements = sentinel->peers.n,
						      .element = elements});
}

static void read_replicas(const struct world *world, const struct sentinel *sentinel,
			  struct opinion *opinion)
{
	static struct words rows[CONTACTS_MAX];
	redisReply *elements[CONTACTS_MAX];

	for (unsigned i = 0; i < sentinel->replicas.n; i++) {
		const struct contact *contact = &sentinel->replicas.at[i];

		/* Until its failover ends, the leader shows the two masters in their old roles. */
		if (contact->host == &world->former_master &&
		    is_finishing_failover(world, sentinel))
			describe(world, &sentinel->master, "slave,promoted", &rows[i]);
		else
			describe(world, contact, "slave", &rows[i]);
		describe_link(world, contact, &rows[i]);
		elements[i] = &rows[i].reply;
	}
	opinion_read_replicas(opinion, &(redisReply){.type = REDIS_REPLY_ARRAY,
						     .elements = sentinel->replicas.n,
						     .element = elements});
}

static void read_master(const struct world *world, const struct sentinel *sentinel,
			struct opinion *opinion)
{
	struct words words;

	words_init(&words);
	words_add(&words, "h");
	words_add_number(&words, sentinel->knows_promotion ? world->promoted->host.port
							   : world->master.port);
	opinion_read_address(opinion, &words.reply);

	if (is_finishing_failover(world, sentinel)) {
		describe(world, contacts_find(&sentinel->replicas, world->former_master.port),
			 "failover_in_progress", &words);
		add_text(&words, "failover-state", "reconf_slaves");
	} else {
		const bool is_promoting = sentinel == world->leader && !world->promoted;

		describe(world, &sentinel->master, is_promoting ? "failover_in_progress" : "master",
			 &words);
	}
	add_number(&words, "config-epoch", sentinel->knows_promotion);
	add_number(&words, "quorum", world->quorum);
	add_number(&words, "num-other-sentinels", sentinel->peers.n);
	add_number(&words, "num-slaves", sentinel->replicas.n);
	opinion_read_master(opinion, &words.reply);
}

struct opinion sentinel_answer(const struct world *world, const struct sentinel *sentinel,
			       bool with_view)
{
	struct opinion opinion = {0};

	if (with_view) {
		opinion.view.asked_us = world->now_us;
		read_peers(world, sentinel, &opinion);
		read_replicas(world, sentinel, &opinion);
	}
	read_master(world, sentinel, &opinion);
	return opinion;
}
