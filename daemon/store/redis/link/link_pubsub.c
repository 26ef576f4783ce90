/* SPDX-License-Identifier: MIT */
/* Finds out whether the server allows Pub/Sub. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include <stdlib.h>

#include "util/alloc.h"

/* How long a probe that has failed is not repeated. */
constexpr int64_t PROBE_PAUSE_US = 10 * SECOND_US;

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
	link->probe_publish_us = link_now_us(link) + PROBE_PAUSE_US;
}

static void link_publish_reply(struct link *link, const redisReply *reply)
{
	const char *error = reply->type == REDIS_REPLY_ERROR ? reply->str : NULL;

	if (!error)
		link->probe_publish_us = CLOCK_NEVER;
	if (!error || server_error_is_lasting(link->conn.error.raw))
		link->setup->class->tried_pubsub(link->setup, LINK_PUBLISH, error);
}

/* A rule that was written before there was a loss channel may allow only the other channels. */
static bool link_probes_loss(const struct link *link, const struct store_op *op)
{
	return link->probe_loss_us != CLOCK_NEVER &&
	       (op->verb == STORE_LOOK || op->acquire.seeks_listener) &&
	       op->link.how == LINK_PLAINLY && link->probe_loss_us <= link_now_us(link);
}

/*
 * The probe is a script, like the real uses: a proxy may not know PUBSUB as a command. It returns
 * 1, or the error of one of its commands as a string.
 */
static void link_write_loss_probe(struct link *link, struct store_op *op)
{
	static const char script[] = "local reply = redis.pcall('PUBSUB', 'NUMSUB', ARGV[1])\n"
				     "if reply.err then return reply.err end\n"
				     "reply = redis.pcall('PUBLISH', ARGV[1], '')\n"
				     "return type(reply) == 'number' and 1 or reply.err";
	char *channel = script_loss_channel(op->key, link->setup->db);

	resp_command(&link->conn.out, "EVAL", 4);
	resp_text(&link->conn.out, script);
	resp_integer(&link->conn.out, 1);
	resp_text(&link->conn.out, op->key->key);
	resp_text(&link->conn.out, channel);
	free(channel);
	op->link.n_ahead++;
	op->link.probes_loss = true;
	link->probe_loss_us = link_now_us(link) + PROBE_PAUSE_US;
}

static void link_loss_reply(struct link *link, const redisReply *reply)
{
	const struct link_setup *setup = link->setup;

	if (reply->type == REDIS_REPLY_INTEGER) {
		link->probe_loss_us = CLOCK_NEVER;
		setup->class->tried_pubsub(setup, LINK_REPORT_LOSS, NULL);
	} else if (reply->type == REDIS_REPLY_STRING && server_error_is_lasting(reply->str)) {
		setup->class->tried_pubsub(setup, LINK_REPORT_LOSS, "refused in a script");
	}
}

void link_write_pubsub_probes(struct link *link, struct store_op *op)
{
	if (link_probes_publish(link, op))
		link_write_publish_probe(link, op);
	if (link_probes_loss(link, op))
		link_write_loss_probe(link, op);
}

bool link_takes_pubsub_reply(struct link *link, struct store_op *op, const redisReply *reply)
{
	if (op->link.probes_publish) {
		op->link.probes_publish = false;
		link_publish_reply(link, reply);
		return true;
	}
	if (op->link.probes_loss) {
		op->link.probes_loss = false;
		link_loss_reply(link, reply);
		return true;
	}
	return false;
}
