/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_PRIVATE_H
#define REDMUTEXD_STORE_REDIS_LINK_PRIVATE_H
/*
 * Shared by the files of a link:
 *
 *	link.c		the connection: connecting, failures, unsettled commands
 *	link_command.c	the ops: queue, writing, answers
 *	link_pubsub.c	the probes of Pub/Sub
 */
#include "store/redis/link.h"

static inline int64_t link_now_us(const struct link *link)
{
	return clock_now_us(link->setup->env->clock);
}

static inline bool link_nothing_in_flight(const struct link *link)
{
	return TAILQ_EMPTY(&link->sent) && link->phase == PHASE_COMMAND;
}

/* ------------------------------------------------------------------ link.c */
/* Closes the connection. Commands in flight are answered UNKNOWN. */
void link_fail(struct link *link, const char *why, bool lasting);
/* Shortens the pause before the next attempt to connect, since an op waits. */
void link_hurry(struct link *link);
/* Stops writing ops, and closes the connection after the last answer. */
void link_drain(struct link *link, const char *why);
/* Closes a draining connection if its last answer has come. */
void link_end_drained(struct link *link);

/* ------------------------------------------------------------------ link_command.c */
/*
 * Answers all ops of a list, but none that done() submits meanwhile.
 * Return: true if there were any.
 */
bool link_answer_all(struct link *link, struct link_ops *ops, enum store_status status,
		     bool lasting, const char *why);
/* Callback of deadline_timer. Fails expired ops; a timeout in flight closes the connection. */
void link_deadline_cb(evutil_socket_t fd, short what, void *arg);
/* Handles the next reply to a command. The connection may be closed on return. */
void link_command_reply(struct link *link, const redisReply *reply);

/* ------------------------------------------------------------------ link_pubsub.c */
/* Writes the probes that are due before the op, and counts them in op->link.n_ahead. */
void link_write_pubsub_probes(struct link *link, struct store_op *op);
/* Consumes the reply to such a probe. Return: false if none is outstanding. */
bool link_takes_pubsub_reply(struct link *link, struct store_op *op, const redisReply *reply);

#endif
