/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_CONFIRM_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_CONFIRM_H
/*
 * The commands that follow a batch of locks on a connection, until the replicas have confirmed it:
 *
 *	the batch, WAIT, INFO		INFO only if a census is due, or if the WAIT falls short
 *	WAIT, INFO			again while too few replicas confirm, and time is left
 *
 * Each INFO may change the number of replicas that are needed, and the last one names the replica
 * that is to blame. WAIT blocks all later commands of its connection, so the link writes its next
 * batch only afterwards, unless the replicas are quick; see link_pipeline.c.
 */
#include <hiredis/hiredis.h>

#include "store/redis/commands/resp.h"
#include "store/redis/replicas/replicas.h"

enum confirm_command { CONFIRM_NOTHING, CONFIRM_INFO, CONFIRM_WAIT };

/* The state of one link's last batch, or of its probe. */
struct confirmation {
	struct replicas *replicas;
	struct resp *out;
	struct store_stats *stats;

	enum confirm_command next, after_next; /* the commands whose replies are outstanding */
	unsigned n_passed; /* unanswered WAITs of earlier batches, which later ops have followed */
	bool is_probe;
	unsigned n_asked;     /* by the last WAIT */
	unsigned n_confirmed; /* by its reply */
	unsigned n_required;
	int64_t blocked_us; /* since when the server can have been blocked by the WAIT */
	struct replicas_outcome outcome;
	char failure[REPLICAS_TEXT_SIZE]; /* for outcome.failure */
};

/* What the link knows when a reply comes. */
struct confirm_facts {
	int64_t now_us;
	int64_t left_us; /* until the first deadline of the batch */
	int64_t round_trip_us;
	bool has_locks; /* the batch has stored or renewed any; the other ops are answered */
	/* False if the link is being closed. The rule may then be about another master. */
	bool is_current;
};

/* Writes the commands after a batch for which replicas_prepare() has returned true. */
void confirmation_begin(struct confirmation *confirmation, int64_t now_us, int64_t left_us);
/*
 * Writes a probe, which does not block. @is_in_outage: the last batch of this link has failed
 * Return: false if there is nothing to ask.
 */
bool confirmation_begin_probe(struct confirmation *confirmation, bool is_in_outage);
/*
 * Takes the next reply, and may write another command. @error: the raw text of an error reply
 * Return: whether that was the last reply. Then `outcome` is set.
 */
bool confirmation_take(struct confirmation *confirmation, const redisReply *reply,
		       const char *error, const struct confirm_facts *facts);
/* Writes a headcount, see replicas.h. It is not part of a batch, and its reply comes here. */
void confirmation_write_headcount(struct confirmation *confirmation);
void confirmation_take_headcount(struct confirmation *confirmation, const redisReply *reply,
				 const char *error);
/* Is the batch's first WAIT its only outstanding command? */
bool confirmation_is_one_wait(const struct confirmation *confirmation);
/* Further ops follow that WAIT. Its reply goes to confirmation_take_passed(). */
void confirmation_pass(struct confirmation *confirmation);
/* Return: whether the replicas have confirmed all locks before that WAIT. */
bool confirmation_take_passed(struct confirmation *confirmation, const redisReply *reply,
			      const struct confirm_facts *facts);
/* Writes the next command after a passed WAIT that has fallen short, and was the last one. */
void confirmation_resume(struct confirmation *confirmation);
/* No further reply will come. Return: whether the batch's locks may be granted all the same. */
bool confirmation_abandon(struct confirmation *confirmation, bool is_current);

#endif
