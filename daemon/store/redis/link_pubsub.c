/* SPDX-License-Identifier: MIT */
/* Finds out whether the server allows Pub/Sub. */
#include "config.h"

#include "store/redis/link_private.h"

#include <stdlib.h>

#include "util/alloc.h"

/* How long a refused PUBLISH is not tested again. */
#define PROBE_PUBLISH_US (10 * SECOND_US)

/*
 * Is a test PUBLISH sent before the op? Scripts ignore a refusal, but people must learn of it. The
 * handshake can't test it, since an ACL rule may allow only the channels of locks.
 */
static bool link_probes_publish(const struct link *link, const struct store_op *op)
{
	return link->probe_publish_us != CLOCK_NEVER && (op->verb == STORE_LOOK || op->want) &&
	       op->link.how == LINK_PLAINLY && link->probe_publish_us <= link_now_us(link);
}

/* Publishes an empty message, which has no effect, to this daemon's own channel. */
static void link_write_publish_probe(struct link *link, struct store_op *op)
{
	char *channel = script_channel(op->key, link->setup->db);
	char *own = xasprintf("%s:%s", channel, link->setup->env->daemon_id);

	resp_command(&link->conn.out, "PUBLISH", 2);
	resp_text(&link->conn.out, own);
	resp_text(&link->conn.out, "");
	free(own);
	free(channel);
	op->link.n_ahead++;
	op->link.probes_publish = true;
	link->probe_publish_us = link_now_us(link) + PROBE_PUBLISH_US;
}

static void link_publish_reply(struct link *link, const redisReply *reply)
{
	const char *error = reply->type == REDIS_REPLY_ERROR ? reply->str : NULL;

	if (!error)
		link->probe_publish_us = CLOCK_NEVER;
	if (!error || server_error_is_lasting(error))
		link->setup->class->tried_pubsub(link->setup, LINK_PUBLISH, error);
}

void link_write_pubsub_probes(struct link *link, struct store_op *op)
{
	if (link_probes_publish(link, op))
		link_write_publish_probe(link, op);
}

bool link_takes_pubsub_reply(struct link *link, struct store_op *op, const redisReply *reply)
{
	if (op->link.probes_publish) {
		op->link.probes_publish = false;
		link_publish_reply(link, reply);
		return true;
	}
	return false;
}
