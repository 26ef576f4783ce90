/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_REPLICAS_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_REPLICAS_H
/*
 * What a store knows of its server's replicas. This file feeds the rule of replica_rule.h with the
 * replies of the master and of the judges, and reports when the replicas don't confirm locks.
 *
 * An outage begins when the WAIT for a lock fails, and ends when one succeeds. An idle daemon would
 * never see the end, so it probes the server during the outage. WAIT counts the replicas that have
 * the writes of its own connection, so the probes use the link whose write was not confirmed.
 *
 * A *headcount* is a WAIT for no replicas, written ahead of an op. The server answers at once, with
 * the number of replicas that have the connection's earlier writes. That shows whether WAIT works,
 * and finds the replicas of a server that refuses INFO. Kvrocks must be asked for one replica.
 */
#include <event2/event_struct.h>

#include "core/data/store.h"
#include "store/env.h"
#include "store/redis/replicas/census.h"

struct link;
struct login;

constexpr int REPLICAS_TEXT_SIZE = 256;

/* Those who decide promotions: the sentinels, or the masters of a cluster. */
struct judges {
	/* Return: the number of the master's replicas that they remember, dead or alive. */
	unsigned (*n_remembered)(void *arg);
	/*
	 * Return: that number, or a higher one if they may have forgotten a replica.
	 * @n_listed: the master's own number
	 */
	unsigned (*n_known)(void *arg, unsigned n_listed);
	/*
	 * Have enough of them vouched for the master since @since_us? If not, they are asked, and
	 * a later call may succeed.
	 * @counts: the master's own, to compare with theirs, or for judges that have none
	 * @n_alive: out; the most replicas that one of them still reaches
	 */
	bool (*vouch)(void *arg, int64_t since_us, const struct replica_counts *counts,
		      unsigned *n_alive);
	/* Return: how few of them have vouched, for people; NULL: it was not too few. Borrowed. */
	const char *(*objection)(void *arg);
	void *arg; /* NULL: there are no judges */
};

struct replicas_setup {
	const struct store *store;
	const struct store_env *env;
	const struct login *login;
	int64_t command_timeout_ms;
	bool is_auto;
	unsigned n_fixed; /* unless is_auto */
	struct judges judges;
	enum failover_risk *risk; /* in struct store; a cluster's masters share it */
	/* Sends a probe if it can. @failed_link: NULL: there is no outage */
	void (*probe)(void *arg, struct link *failed_link);
	void *arg;
};

struct replicas {
	struct replicas_setup setup;
	struct replica_rule rule;
	struct census census;		    /* the last one */
	char departed[CENSUS_ADDRESS_SIZE]; /* the last replica that has left it; may be empty */
	bool has_seen_any;		    /* this master or an earlier one has listed a replica */
	int64_t census_due_us;		    /* from then on, a census follows the next lock */
	int64_t headcount_due_us;	    /* no headcount is written before */
	int64_t headcount_pause_us;
	bool allows_wait, refuses_wait; /* by its last reply to WAIT; neither: none has come */
	bool refuses_zero;		/* so a WAIT that only counts asks for one replica */
	enum failover_risk risk;	/* of this server */

	struct link *failed_link;	  /* NULL: there is no outage */
	const char *refusal;		  /* for store_refusal(); NULL: there is no outage */
	char failure[REPLICAS_TEXT_SIZE]; /* during an outage: the reason, for people */
	struct event probe_timer;
};

/* The outcome of a batch of locks, or of a probe. */
struct replicas_outcome {
	const char *failure; /* NULL: enough replicas have the connection's writes */
	bool is_refused;     /* the reply to WAIT was no number of replicas */
	bool is_lag;	     /* the master still lists the replicas that have not confirmed */
	bool is_for_lock;    /* a command of the batch has stored or renewed a lock */
};

void replicas_init(struct replicas *replicas, const struct replicas_setup *setup);
void replicas_deinit(struct replicas *replicas);

/* A link has come up. @is_new: it leads to another server than before, or to other data */
void replicas_meet(struct replicas *replicas, const struct census *census, bool is_new);
/* Must an INFO follow the next batch of locks? */
bool replicas_want_census(const struct replicas *replicas, int64_t now_us);
/* To be called before commands are written. Return: must INFO or WAIT follow their locks? */
bool replicas_prepare(struct replicas *replicas, int64_t now_us);
/* @info: the reply to INFO; NULL: the server has refused it */
void replicas_take_census(struct replicas *replicas, const char *info);
/* See replica_rule_take_wait(). */
void replicas_take_wait(struct replicas *replicas, unsigned n_confirmed, int64_t took_us);
/* Must a headcount go ahead of the next op? If so, write one. @is_look: it may be for `status` */
bool replicas_begin_headcount(struct replicas *replicas, bool is_look, int64_t now_us);
void replicas_take_headcount(struct replicas *replicas, unsigned n);
/* The server does not support WAIT. With "auto", locks go without it until a headcount succeeds. */
void replicas_give_up(struct replicas *replicas);

/* Writes the error for a lock that too few replicas have confirmed. */
void replicas_describe_shortfall(const struct replicas *replicas, unsigned n_confirmed,
				 unsigned n_required, char text[REPLICAS_TEXT_SIZE]);
/* Logs the beginning and the end of an outage. */
void replicas_note_outcome(struct replicas *replicas, struct link *link,
			   const struct replicas_outcome *outcome);
/*
 * Return: how many replicas the judges remember, but the master did not list, outside an outage. If
 * there are any, the master is asked again, so that the next result is up to date.
 */
unsigned replicas_check_missing(const struct replicas *replicas);
/* See store_n_confirming(). */
int replicas_n_confirming(const struct replicas *replicas);

#endif
