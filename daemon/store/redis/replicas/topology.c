/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/replicas/topology.h"

#include <stdlib.h>
#include <string.h>

constexpr int PORT_MAX = 65535;

static const char *text_of(const redisReply *reply)
{
	const bool is_text = reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS;

	return is_text ? reply->str : "";
}

static long long integer_of(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_INTEGER ? reply->integer : -1;
}

static size_t count_elements(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_ARRAY ? reply->elements : 0;
}

static bool set_server(struct named_server *server, const char *host, size_t len, long long port)
{
	if (port < 1 || port > PORT_MAX || len >= sizeof(server->host))
		return false;
	if (len == 1 && *host == '?') /* the host is unknown */
		return false;
	memcpy(server->host, host, len);
	server->host[len] = '\0';
	server->port = (int)port;
	return true;
}

bool named_server_equals(const struct named_server *a, const struct named_server *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

bool topology_read_master(const redisReply *reply, struct named_server *master)
{
	const char *host;

	if (count_elements(reply) != 2)
		return false;
	host = text_of(reply->element[0]);
	if (!*host)
		return false;
	return set_server(master, host, strlen(host),
			  strtoll(text_of(reply->element[1]), NULL, 10));
}

const char *topology_read_field(const redisReply *reply, const char *name)
{
	for (size_t i = 0; i + 1 < count_elements(reply); i += 2)
		if (strcmp(text_of(reply->element[i]), name) == 0)
			return text_of(reply->element[i + 1]);
	return "";
}

bool topology_is_announcement(const redisReply *reply)
{
	return count_elements(reply) == 3 && strcmp(text_of(reply->element[0]), "message") == 0;
}

static bool read_node(const redisReply *node, struct named_server *server)
{
	const char *host;

	if (count_elements(node) < 2)
		return false;
	host = text_of(node->element[0]);
	return set_server(server, host, strlen(host), integer_of(node->element[1]));
}

/* A range has its first and last hash slot, the master (host, port, ...), and the replicas. */
bool topology_read_range(const redisReply *reply, unsigned n_hash_slots,
			 struct hash_slot_range *range)
{
	const redisReply *master;
	long long first, last;

	if (count_elements(reply) < 3)
		return false;
	first = integer_of(reply->element[0]);
	last = integer_of(reply->element[1]);
	if (first < 0 || first > last || last >= n_hash_slots)
		return false;
	master = reply->element[2];
	if (!read_node(master, &range->master))
		return false;
	range->first = (unsigned)first;
	range->last = (unsigned)last;
	range->master_id = count_elements(master) > 2 ? text_of(master->element[2]) : "";
	range->n_replicas = (unsigned)count_elements(reply) - 3;
	return true;
}

bool topology_read_replica(const redisReply *reply, unsigned i, struct named_server *replica)
{
	return 3 + (size_t)i < count_elements(reply) && read_node(reply->element[3 + i], replica);
}

/* https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#moved-redirection */
bool topology_read_redirection(const char *error, struct named_server *target)
{
	const char *space = strrchr(error, ' ');
	const char *colon = space ? strrchr(space, ':') : NULL;

	if (!colon)
		return false;
	return set_server(target, space + 1, (size_t)(colon - space - 1),
			  strtoll(colon + 1, NULL, 10));
}
