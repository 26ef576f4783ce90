/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_LINK_PRIVATE_H
#define REDMUTEXD_STORE_REDIS_LINK_LINK_PRIVATE_H
/*
 * Shared by the files of a link:
 *
 *	link.c		the connection: connecting, failures, unsettled commands
 *	link_queue.c	the ops: their order, deadlines and answers
 *	link_write.c	writing the ops
 *	link_reply.c	reading their replies
 *	link_error.c	replies that are errors
 *	link_fence.c	when a bare INCR may give a fence
 *	link_pipeline.c	writing a batch behind the WAIT of an earlier one
 *	link_pubsub.c	the probes of Pub/Sub
 */
#include <string.h>

#include "store/redis/link/link.h"

static inline int64_t link_now_us(const struct link *link)
{
	return clock_now_us(link->setup->env->clock);
}

static inline bool link_nothing_in_flight(const struct link *link)
{
	return TAILQ_EMPTY(&link->sent) && link->phase == PHASE_COMMAND;
}

/* Is the reply to a WAIT or an INFO outstanding? */
static inline bool link_is_confirming(const struct link *link)
{
	return link->phase == PHASE_CONFIRM || link->confirmation.n_passed > 0;
}

/* Do any ops wait to be resent with their script's text? Such ops are first in the queue. */
static inline bool link_has_again(const struct link *link)
{
	return !TAILQ_EMPTY(&link->waiting) && TAILQ_FIRST(&link->waiting)->link.again;
}

/* Are both ops for the same mutex? All keys of a mutex have the same stem. */
static inline bool ops_share_mutex(const struct store_op *a, const struct store_op *b)
{
	return strcmp(a->key->stem, b->key->stem) == 0;
}

/*
 * Is a test write (probe) sent before the op? A LOOK alone would not show that a server is full or
 * read-only, and so grants no locks. The probe is a SET XX, which such a server refuses. It changes
 * nothing, since its key has the name of the channel and never exists.
 */
static inline bool link_probes(const struct store_op *op)
{
	return op->verb == STORE_LOOK && !op->is_glance && op->link.how == LINK_PLAINLY;
}

/*
 * Must the op's script be sent in a transaction with a dummy write (script_caller.probes_write)?
 * Old servers ignore min-replicas-to-write for scripts, so a master that has lost its replicas
 * would grant locks.
 */
static inline bool link_probes_write(const struct link *link, const struct store_op *op)
{
	return handshake_scripts_evade_replicas(&link->shake) && script_needs_replicas(op) &&
	       !op->acquire.plain && op->link.how != LINK_LOCATING &&
	       handshake_allows_transactions(&link->shake);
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

/* ------------------------------------------------------------------ link_queue.c */
void link_answer(struct link *link, struct store_op *op);
/* Answers REFUSED or UNKNOWN. */
void link_answer_failure(struct link *link, struct store_op *op, enum store_status status,
			 bool lasting, const char *why);
/* Counts the reply to an op, and its latency. */
void link_count_reply(struct link *link, const struct store_op *op);
/*
 * Answers the ops that have waited for the replicas. After a failure, their values must not be
 * removed from here: only the core knows whether it will send the same value again.
 * @failure: NULL: the replicas have confirmed the ops
 */
void link_answer_unconfirmed(struct link *link, const char *failure);
/*
 * Answers all ops of a list, but none that done() submits meanwhile.
 * Return: true if there were any.
 */
bool link_answer_all(struct link *link, struct link_ops *ops, enum store_status status,
		     bool lasting, const char *why);
/* Callback of deadline_timer. Fails expired ops; a timeout in flight closes the connection. */
void link_deadline_cb(evutil_socket_t fd, short what, void *arg);
/* Return: the earliest deadline of the ops that are written and not answered, or CLOCK_NEVER. */
int64_t link_batch_deadline_us(const struct link *link);
/* Refuses the waiting ops with a deadline up to @until_us. Return: whether there were any. */
bool link_refuse_late(struct link *link, int64_t until_us);
/* Sets the timer for the first deadline of all ops, if there is any. */
void link_arm_deadline(struct link *link);
/* Notes that replies are outstanding which belong to no op. */
void link_expect(struct link *link, enum link_phase phase);
/*
 * Called when the server has done nothing, for example because it lacks the op's script. Queues the
 * op again. It will be written with the script's text when all ops in flight are answered.
 */
void link_requeue(struct link *link, struct store_op *op);

/* ------------------------------------------------------------------ link_reply.c */
/* Handles the next reply to a command. The connection may be closed on return. */
void link_command_reply(struct link *link, const redisReply *reply);

/* ------------------------------------------------------------------ link_error.c */
void link_op_error(struct link *link, struct store_op *op, const struct error_reply *error);
/* Handles an error in answer to EXEC. */
void link_transaction_error(struct link *link, struct store_op *op,
			    const struct error_reply *error);
/* Reconnects all links. The host name or the sentinels may lead to a new master by now. */
void link_leave_replica(struct link *link, const struct error_reply *error);

/* ------------------------------------------------------------------ link_fence.c */
/*
 * Clears fence.origin if the counter may be lost, or if the op can't be sent as a transaction with
 * an INCR. Then a script gives the fence, and compares the counter with the server's clock.
 */
void link_prepare_fence(struct link *link, struct store_op *op, enum script_form form);
/* Sets fence.origin in the answer: the token that lets the next op use a bare INCR. */
void link_note_fence_origin(const struct link *link, struct store_op *op);

/* ------------------------------------------------------------------ link_pipeline.c */
/* If the link is confirming: may the waiting ops be written all the same? */
bool link_may_pass_wait(const struct link *link);
/* To be called before @op is written behind the WAIT of PHASE_CONFIRM. Ends that phase. */
void link_pass_wait(struct link *link, struct store_op *op);
/* To be called for each op's reply while the link is confirming. */
void link_time_batch_reply(struct link *link, const struct store_op *op);
/* Handles the reply to a WAIT that an op has followed. */
void link_passed_wait_reply(struct link *link, const redisReply *reply);

/* ------------------------------------------------------------------ link_pubsub.c */
/* Writes the probes that are due before the op, and counts them in op->link.n_ahead. */
void link_write_pubsub_probes(struct link *link, struct store_op *op);
/* Consumes the reply to such a probe. Return: false if none is outstanding. */
bool link_takes_pubsub_reply(struct link *link, struct store_op *op, const redisReply *reply);

#endif
