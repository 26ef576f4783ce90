/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_CLUSTER_INTERNAL_H
#define REDMUTEXD_STORE_CLUSTER_INTERNAL_H
/*
 * Shared by the files of a cluster:
 *
 *	cluster.c		the nodes, and the store that consists of them
 *	redirect.c	commands for hash slots that move from one node to another
 *	map.c		which node serves which hash slot
 *	judges.c	whether the other masters vouch for one that lacks a replica
 */
#include "store/cluster/cluster.h"

#include "store/redis/conn/log_throttle.h"
#include "store/redis/link/watch.h"
#include "store/redis/redis.h"
#include "store/redis/replicas/topology.h"
#include "store/url.h"
#include "util/alloc.h"

constexpr int NODES_MAX = 1024;	   /* the largest number of nodes with a connection */
constexpr int CANDIDATES_MAX = 16; /* the most known nodes to ask for the map in one round */
constexpr int REFRESH_INTERVAL_MS = 10000;
/* The shortest time between two rounds of asking for the map. */
constexpr int REFRESH_SOON_MS = 100;
constexpr int ROUND_RETRY_MS = 500; /* pause after a round in which no node sent the map */
constexpr int PAUSE_MS = 5;	    /* pause before an op for a moving hash slot is sent again */
constexpr int QUICK_TRIES = 6;	    /* parked ops are sent this many times without a pause */
constexpr int NAME_SHOWN = 100;	    /* the most characters of a url that a message shows */
constexpr int IDLE_NODE_US = 10 * 1000000;

#define WARNING_NO_VIEWS                                                                           \
	"CLUSTER NODES is not allowed, so a failed replica stops grants until the node timeout; "  \
	"hint: add +cluster|nodes to the ACL rule, see redmutexd(8)"

struct cluster;
struct judge;

/* The most replicas of one master that are asked about their link. */
constexpr int ASKED_REPLICAS_MAX = 16;

/* A node that serves hash slots, or that served some until a moment ago. */
struct node {
	LIST_ENTRY(node) entry;
	struct cluster *cluster;
	struct store *store;
	struct store_listener listener;
	char *host;
	char *shown_host; /* for messages */
	int port;
	unsigned n_hash_slots; /* number of hash slots that the node serves */
	unsigned n_ops;	       /* number of ops that the node has not answered yet */
	bool is_scanned;       /* used inside scan_next_node() only */
	int64_t idle_since_us;
	char id[SERVER_ID_SIZE]; /* empty: not known */
	unsigned n_replicas;	 /* in the last map */
	bool lacks_votes;    /* too few masters have vouched for it, when that was last needed */
	struct judge *judge; /* owned; NULL: the node was never asked about another one */
	struct node_replica
		*replicas[ASKED_REPLICAS_MAX]; /* owned; the first n_replicas are in use */
};

/* The state of a hash slot while it moves to another node, or has an unsettled command. */
struct redirect {
	TAILQ_ENTRY(redirect) entry; /* link in cluster->closed, the list of closed hash slots */
	struct hash_slot *hash_slot;
	bool closed;		/* new ops for the hash slot are parked */
	struct link_ops parked; /* ops that wait, in the order of their submission */
	struct node *source;	/* the node that answered ASK last; NULL: none */
	struct node *target;	/* the node that the last ASK named; NULL: none */
	unsigned n_tries;
	int64_t not_before_us;
	char why[LINK_TEXT_SIZE]; /* the last redirection, for error messages */
	/* A node may still carry out a command that was lost with its connection. */
	bool in_doubt;
	/* The node of the lost command; NULL: there are several, or the node was closed. */
	struct node *unsettled;
	int64_t doubt_over_us;
};

struct hash_slot {
	struct node *node;	   /* NULL: not known */
	struct redirect *redirect; /* NULL: none */
	unsigned n_ops;		   /* ops for this hash slot that nodes have not answered */
};

struct cluster {
	struct store store;
	struct store *front;  /* the store that the core knows; usually `store` */
	int64_t unsettled_us; /* until then, commands from before cluster_open() may be late */
	const struct store_env *env;
	struct store_settings settings;
	struct url url;
	struct tls *tls; /* NULL: no TLS */
	LIST_HEAD(, node) nodes;
	unsigned n_nodes;
	TAILQ_HEAD(, redirect) closed;
	struct link_setup setup; /* used by `unplaced` and `scout`, and for the deadlines of ops */
	struct watcher unplaced; /* has the watches whose node is not known; never connects */
	struct event pause;	 /* wakes the loop to send parked ops */
	bool changed; /* hash slots got another master since the last STORE_EVENT_CHANGED */
	bool watches_may_move; /* some watches may have to move to another node */
	bool sweep;	       /* close unused nodes in the next flush */
	bool refuses_views;    /* the last answer to CLUSTER NODES was a refusal */
	bool ending;

	/*
	 * The map from hash slots to nodes. In a round, one node after the other is asked for the
	 * map until one answers. `scout` is a connection for this only, so that commands for locks
	 * don't wait. The timer of `scout` tells when to ask the next node.
	 */
	struct conn scout;
	struct url_host asked; /* the node that was asked last for the map; owned */
	unsigned n_rounds, n_asked;
	int64_t reuse_ms; /* for this long, further rounds may use the connection to `asked` */
	bool is_wanted;	  /* cluster_refresh() has been called since the last round */
	bool in_round;
	int64_t node_wait_ms; /* how long this round waits for a node that is late */
	unsigned probed_seed; /* index of the url's node that gets the probes of `scout` */
	uint64_t n_connects;  /* of all nodes, when `scout` was opened */
	int64_t round_ended_us;
	bool known; /* a map has been received */
	bool lasting;
	char failure[LINK_TEXT_SIZE]; /* why the last round got no map; empty: it got one */
	struct log_throttle log_throttle;
	struct hash_slot hash_slots[N_HASH_SLOTS];
};

static inline int64_t cluster_now_us(const struct cluster *cluster)
{
	return clock_now_us(cluster->env->clock);
}

static inline struct hash_slot *cluster_hash_slot(struct cluster *cluster,
						  const struct store_key *key)
{
	return &cluster->hash_slots[hash_slot_of_key(key->key)];
}

/* The hash slot whose node gets the op. A SCAN has no key: it names a slot of each node in turn. */
static inline struct hash_slot *cluster_hash_slot_of_op(struct cluster *cluster,
							const struct store_op *op)
{
	if (op->verb == STORE_SCAN)
		return &cluster->hash_slots[op->scan.position.part % N_HASH_SLOTS];
	return cluster_hash_slot(cluster, op->key);
}

/* ------------------------------------------------------------------ cluster.c */
void cluster_notify(struct cluster *cluster, enum store_event event);
/* Finds the node at that address, or opens it. Return: NULL if there are too many. */
struct node *cluster_node(struct cluster *cluster, const char *host, int port);
/* Return: a host for messages, to be freed. Secrets are masked, unless the url names that host. */
[[nodiscard]] char *cluster_shown_host(const struct cluster *cluster, const char *host);

/* ------------------------------------------------------------------ redirect.c */
/* Parks all ops that are submitted for the hash slot from now on. */
struct redirect *hash_slot_close(struct cluster *cluster, struct hash_slot *hash_slot);
/* Notes which node serves the hash slot; NULL: none. */
void hash_slot_assign(struct cluster *cluster, struct hash_slot *hash_slot, struct node *node);
/* Notes that a command for the hash slot was lost with the connection to this node. */
void hash_slot_doubt(struct cluster *cluster, struct hash_slot *hash_slot, struct node *node);
/*
 * Return: false if a late command for this hash slot may still be carried out. @node is the node
 * that has answered the op, or NULL if the op is refused here.
 */
bool hash_slot_is_settled(struct cluster *cluster, struct hash_slot *hash_slot,
			  const struct node *node);
/* Notes that @source has answered ASK, and named @target. */
void redirect_note_ask(struct redirect *redirect, struct node *source, struct node *target);
/* Parks an op that a node has redirected. op->link.how says how to send it again. */
void redirect_park_returned(struct redirect *redirect, struct store_op *op);
/* Refuses all parked ops of a hash slot. Ops that done() submits meanwhile stay parked. */
void redirect_refuse_all(struct cluster *cluster, struct redirect *redirect, const char *why,
			 bool lasting);
/*
 * Called when an op for @key may have been carried out. Refuses the earlier ops of the same mutex
 * that a node has redirected, since they would now be carried out in the wrong order.
 */
void redirect_refuse_overtaken(struct cluster *cluster, struct redirect *redirect,
			       const struct store_key *key);
/* Sends parked ops, and refuses those near their deadline. Return: whether it called done(). */
bool cluster_continue(struct cluster *cluster);

/* ------------------------------------------------------------------ map.c */
void cluster_map_init(struct cluster *cluster);
/* Asks the nodes for a new map, but not sooner than REFRESH_SOON_MS after the last round. */
void cluster_refresh(struct cluster *cluster);

/* ------------------------------------------------------------------ judges.c */
/* Return: the other masters, as the judges of this one. */
struct judges node_judges(struct node *node);
void node_free_judges(struct node *node);
/* Keeps the address of replica number @i from the map. @server: port 0: it is not known */
void node_name_replica(struct node *node, unsigned i, const struct named_server *server);
/* Does a replica's INFO show that it has had no link to its master for REPLICA_PATIENCE_S? */
bool cluster_info_shows_no_link(const char *info);
/*
 * Does a reply to CLUSTER NODES show the node as a master that answers, and that has hash slots?
 * @listed: the master's own counts
 * @n_alive: out; the number of its replicas that answer, or more; see replica_counts_cover()
 */
bool cluster_view_vouches(const char *view, const char *master_id,
			  const struct replica_counts *listed, unsigned *n_alive);
/* Return: one number for the n_alive of @n judges, of whom a verdict needs @n_needed. Sorts them.
 */
unsigned cluster_settle_count(unsigned *counts, unsigned n, unsigned n_needed);

#endif
