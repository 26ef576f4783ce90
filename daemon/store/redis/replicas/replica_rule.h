/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_REPLICAS_REPLICA_RULE_H
#define REDMUTEXD_STORE_REDIS_REPLICAS_REPLICA_RULE_H
/*
 * The rule for N, the number of a master's replicas that must confirm each lock. It does no I/O:
 * the caller reports what the servers have said, and reads `n_needed`.
 *
 * A lock survives a failover if each replica that can be promoted has it. But a master cannot tell
 * a dead replica from one that is being promoted on the other side of a split. Only the *judges*
 * know that: the sentinels, or the masters of a cluster. So with judges:
 *
 * 1. N is all replicas that the master or the judges know, unless a recent *verdict* allows fewer:
 *    the judges, asked afresh, vouch that they still reach the master, and are not replacing it.
 *    So a master that is cut off soon grants nothing, whatever has happened before. A replica that
 *    the daemon has seen leave counts too, even if another one has taken its place.
 * 2. A verdict is renewed while locks are taken. It ends early if a replica comes, goes, falls
 *    behind or catches up, and N always covers the replicas that are in step.
 * 3. After a verdict, N covers the replicas that are in step, and those that the judges reach and
 *    that are not excused. A late one is recognized by its address, if both use the same. If locks
 *    have lacked confirmations for REPLICA_PATIENCE_S, N is the number that does confirm, and one
 *    more replica is tried from time to time.
 *
 * Until its first report, a replica that has the data looks like one that is still loading it. A
 * WAIT makes the former report at once. So one WAIT includes it, even though N does not. That
 * delays one lock by up to 0.2 s if the replica is still loading.
 *
 * Without judges, no N makes a split safe. A lock then waits for one replica, but is granted
 * without it too. After a slow confirmation, locks stop waiting, except for those tries. If
 * the master hides its replicas, one is presumed, and it counts once such a try has succeeded. If
 * there is none, each try delays a lock by up to 0.2 s.
 */
#include <stdint.h>

/* A replica reports every second. The judges notice a silent master within this time. */
constexpr int REPLICA_LAG_S = 3;
/* This exceeds a cluster's usual node timeout, and leaves time to renew a usual lease. */
constexpr int REPLICA_PATIENCE_S = 25;
constexpr int REPLICA_SET_MAX = 8;

/* The hashes of some replicas' addresses. Further ones are left out. */
struct replica_set {
	unsigned n;
	uint64_t hashes[REPLICA_SET_MAX];
};

/* The last time that a replica left its master while in step, or may have done so unseen. */
struct replica_departure {
	unsigned n_before; /* the unexcused replicas until then; 0: none has left */
	int64_t seen_us;   /* when the daemon last saw that many */
};

/* The replicas that a master lists. */
struct replica_counts {
	unsigned n_listed;
	unsigned n_in_step;	 /* have the data, and have reported in the last REPLICA_LAG_S */
	uint64_t in_step_hash;	 /* tells which those are; 0: there is none */
	unsigned n_excused;	 /* are still copying the data, or silent for REPLICA_PATIENCE_S */
	uint64_t unexcused_hash; /* tells which the others are; 0: there is none */
	unsigned n_unreported;	 /* of the excused: were sent the data, and have yet to report */
	struct replica_set unexcused;
	struct replica_set late; /* neither in step nor excused */
	bool are_hidden;	 /* there may be replicas, but the master does not list them */
	struct replica_departure departure; /* set by the rule, in its own copy */
};

enum replica_mode {
	REPLICAS_FIXED,	   /* N never changes */
	REPLICAS_JUDGED,   /* the three steps above */
	REPLICAS_OPTIONAL, /* there are no judges */
};

/* All of this is about one master. */
struct replica_rule {
	enum replica_mode mode;
	unsigned n_needed;
	unsigned n_known;   /* by the judges, dead or alive */
	int64_t counted_us; /* when a census or a WAIT last bore out `counts` */
	struct replica_counts counts;
	struct replica_set seen; /* all that have been unexcused, and may still be promoted */
	int64_t vouched_us;	 /* when the last verdict was asked for */
	int64_t used_us;	 /* by a batch of locks */
	int64_t joined_us;   /* when a count last showed a further unexcused replica; 0: never */
	int64_t asked_us;    /* a verdict must be younger than this; 0: none is awaited */
	int64_t retry_us;    /* when to try a replica again that was too slow; 0: none was */
	int64_t took_us;     /* by the last WAIT, if it has succeeded; otherwise 0 */
	unsigned n_unpaused; /* verdicts in a row that have changed nothing, and got no pause */
	bool wants_report;   /* no WAIT has included the unreported replicas yet */

	/* A shortfall is a WAIT that fewer than N replicas have confirmed. */
	bool is_short;	       /* the last WAIT was one */
	unsigned n_confirmed;  /* at the last shortfall */
	int64_t last_short_us; /* when that was */
	int64_t short_us;      /* how long recent shortfalls have lasted, in sum */
};

/* Does nothing if the set has that address already, or is full. */
void replica_set_add(struct replica_set *set, uint64_t hash);

/*
 * replica_counts_cover - how many confirmations include the late replicas that a judge reaches?
 *
 * The judge's own number can be too low, since it may have yet to notice a replica that is in step.
 * But only that number helps if the judge and the master know a replica by different addresses.
 *
 * Return: 0 if @reached has none of the late replicas.
 */
unsigned replica_counts_cover(const struct replica_counts *counts,
			      const struct replica_set *reached);

void replica_rule_init_fixed(struct replica_rule *rule, unsigned n_needed);
/* Starts the rule for a master that the daemon has just connected to. */
void replica_rule_init(struct replica_rule *rule, enum replica_mode mode,
		       const struct replica_counts *counts, unsigned n_known, int64_t now_us);

/* ---- events; each may change n_needed ---- */

/* To be called before each batch of locks. */
void replica_rule_take_known(struct replica_rule *rule, unsigned n_known, int64_t now_us);
void replica_rule_take_counts(struct replica_rule *rule, const struct replica_counts *counts,
			      int64_t now_us);
/* @took_us: how long the WAIT has blocked */
void replica_rule_take_wait(struct replica_rule *rule, unsigned n_confirmed, int64_t took_us,
			    int64_t now_us);
/*
 * Return: whether a verdict could lower N, or keep it low. If so, the caller asks the judges.
 * @since_us: out; only what the judges have said since then counts
 */
bool replica_rule_wants_verdict(struct replica_rule *rule, int64_t now_us, int64_t *since_us);
/*
 * The judges have vouched for the master. If N stays, the next verdict may be wanted at once.
 * @n_alive: the most replicas that one of them reaches, or that were there a moment ago
 */
void replica_rule_take_verdict(struct replica_rule *rule, unsigned n_alive, int64_t now_us);

/* ---- what the caller has to do ---- */

/* Return: the number of confirmations without which a lock is not granted. */
static inline unsigned replica_rule_n_required(const struct replica_rule *rule)
{
	return rule->mode == REPLICAS_OPTIONAL ? 0 : rule->n_needed;
}

/* Has a verdict been wanted since N last changed or was met? */
static inline bool replica_rule_awaits_verdict(const struct replica_rule *rule)
{
	return rule->mode == REPLICAS_JUDGED && rule->asked_us != 0;
}

/* Does N leave out a replica? Then counts between the locks keep the verdict recent. */
bool replica_rule_misses_replicas(const struct replica_rule *rule);

/*
 * To be called when such a count is due. An idle daemon stops counting: N rises to all known
 * replicas, so its next lock needs a verdict.
 * Return: whether to count.
 */
bool replica_rule_begin_probe(struct replica_rule *rule, int64_t now_us);

/* Must a count follow each batch of locks? A missing replica may return or be replaced at any time.
 */
bool replica_rule_doubts_counts(const struct replica_rule *rule);

/* Must a WAIT follow the next batch of locks? */
static inline bool replica_rule_wants_wait(const struct replica_rule *rule, int64_t now_us)
{
	return rule->n_needed > 0 || rule->wants_report ||
	       (rule->retry_us && now_us >= rule->retry_us);
}

/* Return: the number of replicas for the WAIT that is being written; 0: write none. */
unsigned replica_rule_begin_wait(struct replica_rule *rule, int64_t now_us);
/*
 * Return: the timeout for that WAIT.
 * @timeout_us: the command timeout, of which the batch has @left_us
 * @is_repeat: an earlier WAIT or count has not been enough for this batch
 */
int64_t replica_rule_wait_us(const struct replica_rule *rule, int64_t timeout_us, int64_t left_us,
			     bool is_repeat);
/* Return: how long the next WAIT will take, if there are judges and all is well; otherwise 0. */
int64_t replica_rule_usual_wait_us(const struct replica_rule *rule);
/* Does that command timeout leave time for REPLICAS_OPTIONAL to wait without failing a lock? */
bool replica_rule_fits_timeout(int64_t timeout_us);

#endif
