/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_LINK_H
#define REDMUTEXD_STORE_REDIS_LINK_LINK_H
/*
 * A connection for commands. It reconnects by itself and keeps the queue of ops.
 *
 * Each op is answered exactly once: with the server's answer; REFUSED if it was never written, or
 * the server declined it; UNKNOWN if it was written and no answer came. Ops are carried out in the
 * order of their submission, also over reconnections.
 */
#include <stdint.h>

#include "store/backoff.h"
#include "store/redis/commands/script.h"
#include "store/redis/conn/conn.h"
#include "store/redis/conn/login.h"
#include "store/redis/conn/server_error.h"
#include "store/redis/link/counters.h"
#include "store/redis/link/handshake.h"
#include "store/redis/replicas/confirm.h"

struct link;
struct link_setup;

TAILQ_HEAD(link_ops, store_op);

constexpr int LINK_TEXT_SIZE = 256;
constexpr int LINK_FIRST_PAUSE_MS = 20;
constexpr int LINK_MAX_PAUSE_MS = 1000;

/*
 * The members of op->link:
 *
 *	how		enum link_how: the way to write the op
 *	listens		enum link_listens: did this daemon subscribe when the op was written?
 *	n_ahead		number of replies before the op's own: to ASKING, the probe of a LOOK,
 *			MULTI and queued commands
 *	counter_ttl	the result of counters_choose() when the op was written
 *	again		the server did nothing with the op, so it is sent with the script's text
 *	returned	a node has redirected the op, or a former master has refused it
 *	follows_headcount  the first of the n_ahead replies is to a WAIT, see replicas.h
 *	probes_publish	the next of them is to a PUBLISH, see link_pubsub.c
 *	probes_loss	the next of them is to the probe of the loss channel
 *	waits		a success is answered only when the replicas have confirmed the batch
 *	follows_wait	before all of the op's replies comes one to a WAIT, see link_pipeline.c
 */

/* How to write an op that a node of a cluster has redirected. */
enum link_how {
	LINK_PLAINLY,
	/* write the op with the lock's key as its only declared key, see SCRIPT_ALONE */
	LINK_ALONE,
	/* write ASKING, then the op as for LINK_ALONE; for the node to which the hash slot moves */
	LINK_ASKING,
	/* ask whether the node has any of the op's keys, see SCRIPT_LOCATE */
	LINK_LOCATING,
};

/* Does this daemon subscribe to a channel? If so, the server counts it among the subscribers. */
enum link_listens { LINK_DEAF, LINK_LISTENS, LINK_UNSURE };

/* The uses of Pub/Sub that a server may refuse. */
enum link_pubsub {
	LINK_PUBLISH,
	LINK_SUBSCRIBE,
	LINK_REPORT_LOSS,     /* PUBSUB NUMSUB and PUBLISH, on the loss channel */
	LINK_LISTEN_FOR_LOSS, /* SUBSCRIBE to that channel */
	N_LINK_PUBSUB
};

/*
 * Callbacks for the owner. None is called from inside link_submit(). A watcher (watch.h) uses
 * where(), is_up() and tried_pubsub().
 */
struct link_class {
	/* Gives an answered op back, with all fields of the answer set. */
	void (*done)(struct link *link, struct store_op *op);
	/*
	 * Called before each attempt to connect.
	 * Return: the address, borrowed until the next call, or NULL if it is not known. In that
	 * case @why is set to the reason, or to NULL if the address will be known in a moment.
	 * @lasting is set if that reason lasts until an administrator acts.
	 */
	const struct conn_address *(*where)(const struct link_setup *setup, const char **why,
					    bool *lasting);
	/* Return: why the server of link->shake must not be used, or NULL. May be NULL. */
	const char *(*check)(struct link *link);
	/* Is any link to the server up? */
	bool (*is_up)(const struct link_setup *setup);
	/* The connection can be used. link->shake describes the server. */
	void (*up)(struct link *link);
	/* The server has closed the idle connection. The owner may call link_postpone(). */
	void (*idled)(struct link *link);
	/* The connection was lost, or an attempt to connect has failed or is late. */
	void (*down)(struct link *link, const char *text, bool lasting);
	/* The server has become a replica. This link reconnects, and all others should, too. */
	void (*demoted)(struct link *link);
	/* The server has refused an op because its cluster is down. */
	void (*cluster_down)(struct link *link);
	/* The server refuses an op until an administrator acts. The connection stays open. */
	void (*denied)(const struct link_setup *setup, const char *text);
	/* The server has answered a use of Pub/Sub. @error: why it refused; NULL: it did not. */
	void (*tried_pubsub)(const struct link_setup *setup, enum link_pubsub use,
			     const char *error);
	/* The server has answered a write. @error: why it refused; NULL: the write succeeded. */
	void (*wrote)(const struct link_setup *setup, const struct error_reply *error);
	/* Does this daemon subscribe to that key's channel? */
	enum link_listens (*listens)(struct link *link, const struct store_key *key);
	/*
	 * The server did not carry the op out: another node has the key (MOVED, ASK), or the client
	 * should try again (TRYAGAIN). The owner gets the op back, and must submit it again or
	 * answer it. Return: false if the store is no cluster; then the link refuses the op.
	 */
	bool (*redirected)(struct link *link, struct store_op *op, const struct error_reply *error);
};

/* Settings that the links and the watcher of a server share; borrowed by them. */
struct link_setup {
	const struct store_env *env;
	const struct link_class *class;
	const char *name; /* name of the store, for messages */
	struct login login;
	int db;
	struct replicas *replicas;
	unsigned n_links;
	bool has_no_valid_host; /* as in redis://$HOST, so each failure is lasting */
	bool detects_cluster;	/* the handshake counts the masters of a cluster */
	int64_t connect_timeout_ms, command_timeout_ms;
	struct store_stats *stats;
	struct counters *counters;
	const unsigned *n_nodes; /* of the server's cluster; NULL: the store is no cluster */
	/* The digests of the scripts that another link has loaded; NULL: no link is up. */
	const struct script_names *loaded;
	int64_t n_clients;	/* connections that the server had when a link last came up */
	int64_t stays_until_us; /* until then, a probe that meets a replica causes no reconnect */
};

/*
 * link_jitter_ms - a random pause before reconnecting to a server
 *
 * Without it, all hosts would reconnect at the same time. With it, the server gets about one new
 * connection in a millisecond.
 */
int64_t link_jitter_ms(const struct link_setup *setup);

enum link_state {
	LINK_DOWN,	 /* no connection; waits until the next attempt */
	LINK_CONNECTING, /* connecting, or in the handshake; ops wait */
	LINK_UP,	 /* ops are written */
	LINK_DRAINING,	 /* writes no more ops, and closes after the last answer */
};

/* Tells which replies are outstanding besides those to the ops. */
enum link_phase {
	PHASE_COMMAND, /* none */
	PHASE_CONFIRM, /* after the ops' replies: those to INFO or WAIT, see confirm.h */
	PHASE_PROBE,   /* before the ops' replies: that to link_send_probe() */
};

struct link {
	const struct link_setup *setup;
	struct conn conn;
	enum link_state state;
	struct link_ops waiting;     /* not written yet; ops with link.again come first */
	struct link_ops sent;	     /* written and not answered, in the order of their replies */
	struct link_ops unconfirmed; /* carried out by the master; they wait for the replicas */
	struct confirmation confirmation;
	enum link_phase phase;
	int64_t phase_deadline_us;   /* for a WAIT or a probe, if no op waits for its reply */
	struct error_reply declined; /* the last error in reply to MULTI or a queued command */
	struct event deadline_timer;
	int64_t wake_us; /* the time of deadline_timer, if it is set */
	int64_t down_since_us;
	int64_t failing_since_us; /* first failure since the link was last up, if `failed` */
	int64_t retry_us;	  /* the time of the next attempt to connect, if LINK_DOWN */
	int64_t lease_ms;  /* the shortest ttl of the EXTENDs since the link was last up; 0: none */
	int64_t jitter_ms; /* random extra pause before the next attempt to connect */
	uint32_t origin;   /* token for store_fence.origin, until origin_until_us */
	int64_t origin_until_us;
	int64_t probe_publish_us; /* when to test PUBLISH (again); CLOCK_NEVER: it works */
	int64_t probe_loss_us;	  /* the same for the loss channel */
	bool failed;		  /* the connection has failed since the link was last up */
	bool has_left;		  /* the last failure only ended a drain; no attempt has failed */
	bool attempt_failed;	  /* the last failure was that of an attempt to connect */
	bool hung;		  /* the last command timed out, and no reply has come since */
	bool greets_briefly;	  /* the next connection uses handshake_resume() */
	bool resumes;		  /* the server closed an idle connection; the link reconnects */
	bool lasting;		  /* the failure lasts until an administrator acts */
	bool hit_maxclients;	  /* at the last failure, the server had no free connection */

	struct handshake shake; /* the first commands, and what their replies have told */

	/*
	 * Set if an earlier connection ended with commands in flight. The server may still carry
	 * them out, until it has confirmed the end of that connection.
	 */
	struct {
		bool open;
		int64_t client_id;
		char run_id[SERVER_ID_SIZE];
		int64_t over_us; /* the server carries out none of the lost commands after this */
	} doubt;

	char text[LINK_TEXT_SIZE]; /* for op->text; overwritten by each answer */
	struct script_room room;   /* for arrays of an answer; overwritten by each answer */
	char last_failure[LINK_TEXT_SIZE];
	int64_t opened_us;     /* when the handshake, or its last PING, was sent */
	unsigned n_pings;      /* PINGs after the handshake */
	int64_t round_trip_us; /* the time until its first reply; 0: none yet */
	int64_t quickest_us;   /* the least time from an op's submission to its reply, in a batch */
};

/* @delay_ms: the delay before the first attempt to connect */
void link_init(struct link *link, const struct link_setup *setup, int64_t delay_ms);
/* Closes the connection, and fails all ops. No op may be submitted afterwards. */
void link_deinit(struct link *link);

/* Sets the op's deadline, and clears op->link. */
void link_prepare_op(const struct link_setup *setup, struct store_op *op);
/* Adds an op to the queue. Its deadline and op->link must be set, as link_prepare_op() does. */
void link_submit(struct link *link, struct store_op *op);
/* Moves the waiting ops of @from to @link. @from is not connected; @link has no waiting ops. */
void link_take_waiting_ops(struct link *link, struct link *from);
/* Submits the waiting ops to another store. */
void link_forward_waiting_ops(struct link *link, struct store *store);
/* Has the link neither waiting ops nor ops in flight? Then a new op can be written at once. */
bool link_has_no_ops(const struct link *link);
/* Has the link any op for the same mutex as @op? */
bool link_has_op_for_mutex(const struct link *link, const struct store_op *op);
/*
 * link_fail_op - set the answer of an op to REFUSED or UNKNOWN, with @text as the reason
 *
 * The op must not be in a queue. The caller sets `settled` and calls done().
 */
void link_fail_op(struct store_op *op, enum store_status status, bool lasting, const char *text);
/* Has the server confirmed the end of all connections that were lost with commands in flight? */
bool link_is_settled(struct link *link);
/*
 * link_note_server_alive - the server has answered on another link
 *
 * The server is alive. So the commands that this link has lost count as settled after
 * STORE_UNSETTLED_US, even if the link can't connect, for example because of too many clients.
 */
void link_note_server_alive(struct link *link);
/* If the link is up and idle, asks about the replicas. See confirmation_begin_probe(). */
void link_probe_replicas(struct link *link, bool is_in_outage);
/* Sends a test write on a link that is up and idle. Later, wrote() gets the result. */
void link_send_probe(struct link *link, const struct store_key *key);
/* Writes the waiting ops. Return: whether done() was called. */
bool link_flush(struct link *link);
/* Postpones the next attempt to connect: it is due in @ms. A running attempt continues. */
void link_postpone(struct link *link, int64_t ms);
/*
 * link_reconnect - connect again, because the server or the login has changed
 *
 * Commands in flight still get their answers first. A link that is down connects at once.
 */
void link_reconnect(struct link *link);

#endif
