/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_TOPOLOGY_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_TOPOLOGY_H
/* Parses the replies in which a sentinel or a node of a cluster names another server. */
#include <hiredis/hiredis.h>
#include <stdint.h>

constexpr int TOPOLOGY_HOST_SIZE = 256;

struct named_server {
	char host[TOPOLOGY_HOST_SIZE]; /* in a cluster, "" is the node that has replied */
	int port;
};

struct hash_slot_range {
	unsigned first, last;
	struct named_server master;
	const char *master_id; /* points into the reply; "": not given */
	unsigned n_replicas;   /* without those that most masters have found failing */
};

bool named_server_equals(const struct named_server *a, const struct named_server *b);

/* The reply to SENTINEL GET-MASTER-ADDR-BY-NAME. Return: false if it names no server. */
bool topology_read_master(const redisReply *reply, struct named_server *master);
/* A sentinel's description of a server. Return: the value of a field, or "" if it has none. */
const char *topology_read_field(const redisReply *reply, const char *name);
/* True for a message on a sentinel's subscribed connection. */
bool topology_is_announcement(const redisReply *reply);

/* One element of the reply to CLUSTER SLOTS. Return: false if it is invalid, or names no server. */
bool topology_read_range(const redisReply *reply, unsigned n_hash_slots,
			 struct hash_slot_range *range);
/* Replica number @i, from 0, of such an element. Return: false if it names no server. */
bool topology_read_replica(const redisReply *reply, unsigned i, struct named_server *replica);
/* An error such as "MOVED 3999 host:port". Return: false if it names no server. */
bool topology_read_redirection(const char *error, struct named_server *target);

#endif
