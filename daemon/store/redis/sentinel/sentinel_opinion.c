/* SPDX-License-Identifier: MIT */
/* Reads a sentinel's replies. addReplySentinelRedisInstance() in Redis writes their fields. */
#include "config.h"

#include "store/redis/sentinel/sentinel_opinion.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "util/keyed_hash.h"

/*
 * A sentinel sends a PING every second. A new sentinel says its first hello after this
 * time, so one that was stopped before its replacement started is not counted beside that.
 */
constexpr int SILENCE_MS = 2000;
constexpr int REPLICA_SILENCE_MS = 5000; /* after this, a sentinel does not promote the replica */
constexpr int SAME_AGE_MS = 20;		 /* less than any pause between a reply and the next PING */
constexpr int COMPARED_MAX = 64; /* the most replicas among which a second address is looked for */

/* Return: the value of a field, from 0 to INT32_MAX. */
static unsigned read_number(const redisReply *server, const char *name)
{
	const long long n = strtoll(topology_read_field(server, name), NULL, 10);

	return (unsigned)min_i64(max_i64(n, 0), INT32_MAX);
}

static bool has_flag(const redisReply *server, const char *flag)
{
	return strstr(topology_read_field(server, "flags"), flag) != NULL;
}

/* Has the server answered the sentinel within the last @silence_ms? */
static bool has_answered(const redisReply *server, unsigned silence_ms)
{
	const unsigned ping_ms = read_number(server, "last-ping-sent");
	const unsigned reply_ms = read_number(server, "last-ok-ping-reply");

	if (!*topology_read_field(server, "flags") || has_flag(server, "s_down") ||
	    has_flag(server, "o_down"))
		return false;
	/* A sentinel starts as if each server had just replied, but with an open PING as old. */
	if (ping_ms > 0 && ping_ms + SAME_AGE_MS >= reply_ms)
		return false;
	return reply_ms < silence_ms;
}

static bool is_reached(const redisReply *server, unsigned silence_ms)
{
	return has_answered(server, silence_ms) && !has_flag(server, "disconnected");
}

/* The reply lists all sentinels but its sender, so their ids identify the sender. */
void opinion_read_sentinels(struct opinion *opinion, const redisReply *reply)
{
	struct sentinel_view *view = &opinion->view;

	if (reply->type != REDIS_REPLY_ARRAY) {
		view->is_refused = true;
		return;
	}
	view->sender = 1;
	view->n_sentinels_alive = 1;
	for (size_t i = 0; i < reply->elements; i++) {
		const redisReply *other = reply->element[i];
		const char *id = topology_read_field(other, "runid");

		view->sender += keyed_hash(id, strlen(id));
		/* Redis 6 keeps the former id of an emptied sentinel, with the port 0. */
		if (strcmp(topology_read_field(other, "port"), "0") == 0)
			view->n_former_ids++;
		else
			view->n_sentinels_alive += is_reached(other, SILENCE_MS);
	}
}

/* The sentinel may learn of a split from the replica, before it misses the master itself. */
static bool replica_had_link_just_now(const redisReply *replica)
{
	/* The port is 0 until the first INFO, and the time is negative if there never was a link.
	 */
	if (read_number(replica, "master-port") == 0 ||
	    *topology_read_field(replica, "master-link-down-time") == '-')
		return false;
	return read_number(replica, "master-link-down-time") +
		       read_number(replica, "info-refresh") <=
	       JUST_LOST_MS;
}

static bool replica_follows(const redisReply *replica)
{
	if (has_flag(replica, "promoted"))
		return false;
	return strcmp(topology_read_field(replica, "master-link-status"), "ok") == 0 ||
	       replica_had_link_just_now(replica);
}

static bool replica_is_alive(const redisReply *replica)
{
	return replica_follows(replica) && is_reached(replica, REPLICA_SILENCE_MS);
}

/* Did the replica answer until a moment ago? */
static bool replica_is_just_lost(const redisReply *replica)
{
	return replica_follows(replica) && !is_reached(replica, REPLICA_SILENCE_MS) &&
	       read_number(replica, "last-ok-ping-reply") <= JUST_LOST_MS;
}

/* A sentinel keeps each address that a replica has had, such as its host name and its IP. */
static bool is_second_address(const redisReply *replicas, size_t i)
{
	const char *id = topology_read_field(replicas->element[i], "runid");

	if (!*id || i >= COMPARED_MAX)
		return false;
	for (size_t k = 0; k < i; k++) {
		const redisReply *other = replicas->element[k];

		if (strcmp(topology_read_field(other, "runid"), id) == 0 && replica_is_alive(other))
			return true;
	}
	return false;
}

static bool is_replica_of(const redisReply *replica, const redisReply *other)
{
	return read_number(replica, "master-port") == read_number(other, "port") &&
	       strcmp(topology_read_field(replica, "master-host"),
		      topology_read_field(other, "ip")) == 0;
}

/*
 * After a failover, a replica may follow the former master for minutes. The leader then lists the
 * new master as promoted, and the other sentinels list the former one as a replica.
 */
static bool follows_former_master(const redisReply *replicas, const redisReply *replica)
{
	for (size_t k = 0; k < replicas->elements && k < COMPARED_MAX; k++) {
		const redisReply *other = replicas->element[k];
		const bool is_new_master = has_flag(other, "promoted");

		if (other == replica)
			continue;
		if (is_new_master ? !is_replica_of(replica, other) : is_replica_of(replica, other))
			return true;
	}
	return false;
}

static uint64_t replica_hash(const redisReply *replica)
{
	const char *host = topology_read_field(replica, "ip");

	return census_hash_address(host, strlen(host), read_number(replica, "port"));
}

static void view_add_alive(struct sentinel_view *view, const redisReply *replica)
{
	view->n_replicas_alive++;
	view->alive_hash += replica_hash(replica);
}

void opinion_read_replicas(struct opinion *opinion, const redisReply *reply)
{
	struct sentinel_view *view = &opinion->view;

	if (reply->type != REDIS_REPLY_ARRAY) {
		view->is_refused = true;
		return;
	}
	for (size_t i = 0; i < reply->elements; i++) {
		const redisReply *replica = reply->element[i];

		view->n_replicas_shown++;
		view->n_replicas_lost += replica_is_just_lost(replica);
		if (replica_is_alive(replica) || replica_is_just_lost(replica))
			replica_set_add(&view->reached, replica_hash(replica));
		if (has_flag(replica, "promoted"))
			view->reaches_promoted = is_reached(replica, SILENCE_MS);
		else if (replica_is_alive(replica) && !is_second_address(reply, i) &&
			 !follows_former_master(reply, replica))
			view_add_alive(view, replica);
	}
}

void opinion_read_address(struct opinion *opinion, const redisReply *reply)
{
	opinion->state =
		topology_read_master(reply, &opinion->master) ? OPINION_GIVEN : OPINION_MISSING;
}

/*
 * Has the leader of a failover named the new master? Its failover goes on until the other replicas
 * have that master's data, which can take minutes.
 */
static bool names_promoted(const struct opinion *opinion, const redisReply *old_master)
{
	if (strcmp(topology_read_field(old_master, "failover-state"), "reconf_slaves") != 0)
		return false;
	return strcmp(topology_read_field(old_master, "ip"), opinion->master.host) != 0 ||
	       (int)read_number(old_master, "port") != opinion->master.port;
}

/* The leader of a failover describes the old master here, but with the new epoch. */
void opinion_read_master(struct opinion *opinion, const redisReply *reply)
{
	const bool is_leader = has_flag(reply, "failover_in_progress");
	const bool has_promoted = names_promoted(opinion, reply);
	const int64_t n_others = read_number(reply, "num-other-sentinels");

	opinion->epoch = strtoll(topology_read_field(reply, "config-epoch"), NULL, 10);
	opinion->quorum = read_number(reply, "quorum");
	opinion->n_sentinels = 1 + (unsigned)max_i64(n_others - opinion->view.n_former_ids, 0);
	opinion->n_replicas = read_number(reply, "num-slaves");
	opinion->is_alone = opinion->n_sentinels < opinion->quorum;
	opinion->reaches_master =
		has_promoted ? opinion->view.reaches_promoted : is_reached(reply, SILENCE_MS);
	opinion->hears_master = !is_leader && has_answered(reply, SILENCE_MS);
	opinion->leads_failover = is_leader && !has_promoted;
	opinion->silence_ms = read_number(reply, "last-ok-ping-reply");
	snprintf(opinion->run_id, sizeof(opinion->run_id), "%s",
		 is_leader ? "" : topology_read_field(reply, "runid"));
}

void opinion_lose(struct opinion *opinion, enum opinion_state state, int64_t now_us)
{
	if (opinion->state == OPINION_GIVEN)
		opinion->lost_us = now_us;
	opinion->state = state;
}

void opinion_update(struct opinion *opinion, const struct opinion *answer)
{
	const unsigned n_before = opinion->n_sentinels;

	*opinion = *answer;
	/* The sentinels that this one has forgotten can still replace the master. */
	if (opinion->is_alone && opinion->n_sentinels < n_before)
		opinion->n_sentinels = n_before;
}
