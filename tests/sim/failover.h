/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_FAILOVER_H
#define REDMUTEXD_TESTS_SIM_FAILOVER_H
/* The world of failover.c: a master, its replicas, the judges and some daemons. */
#include "core/data/clock.h"
#include "store/redis/replicas/census.h"
#include "store/redis/sentinel/sentinel_choice.h"
#include "store/redis/sentinel/sentinel_opinion.h"
#include "tests/sim/random.h"

enum { REPLICAS_MAX = 4, SENTINELS_MAX = 7, N_DAEMONS = 3, CONTACTS_MAX = 40 };

constexpr int64_t TICK_US = 50 * MS_US;
constexpr int64_t INFO_US = 10 * SECOND_US;   /* between a sentinel's INFOs to a server */
constexpr int64_t SETTLED_US = 8 * SECOND_US; /* after this much calm, locks must work */

/* A server or a sentinel. All have the same host name, so a port is an address. */
struct host {
	int port;	   /* a replacement gets a new one */
	unsigned n_starts; /* tells its processes apart */
	bool is_alive;
	bool is_silent;	     /* it is dead, and its connections were not closed */
	bool is_with_master; /* in a split */
};

/* What happens to a packet. */
enum path { PATH_OPEN, PATH_RESET, PATH_SILENT };

struct replica {
	struct host host;
	bool is_listed;		 /* by the master */
	bool has_reported;	 /* that it has the data */
	int64_t connect_us;	 /* it does not connect to the master before */
	int64_t astray_until_us; /* it follows the former master until then */
	int64_t lag_us;		 /* CLOCK_NEVER: nothing gets through */
	int64_t copied_us;	 /* when it has or will have all data */
	int64_t has_until_us;	 /* it has the master's writes up to this time */
	int64_t reported_us;	 /* to the master */
	int64_t linked_us;	 /* when it last had the data and a link; 0: not since its start */

	/* Only in a cluster. */
	bool is_known;		 /* to the other masters */
	int64_t judged_until_us; /* they take it for alive until then */
};

/* What a sentinel keeps about another host. It never forgets one. */
struct contact {
	const struct host *host;
	const struct replica *replica; /* NULL: not a replica of the present master */
	int port;
	unsigned id;	   /* of a sentinel */
	unsigned n_starts; /* of the process that it is connected to */
	bool is_connected; /* or still connecting */
	bool has_link;	   /* by the last INFO of a replica */
	int master_port;   /* the same */
	int64_t info_us;   /* when that came */
	int64_t linked_us; /* as in struct replica, by that INFO */
	int64_t pong_us, next_ping_us, next_info_us;
	int64_t ping_us; /* of the oldest unanswered PING; 0: there is none */
};

struct contacts {
	unsigned n;
	struct contact at[CONTACTS_MAX];
};

enum restart { RESTART_WITH_FILE, RESTART_EMPTY, RESTART_REPLACED };

struct sentinel {
	struct host host;
	unsigned id;
	bool knows_promotion;
	int64_t leads_until_us; /* the failover that has made the present master */
	int64_t next_hello_us;
	struct contact master;
	struct contacts replicas, peers;
};

/* A daemon's connection to one address of its URL. */
struct peer {
	const struct sentinel *sentinel;
	int64_t asked_us, next_us;
	bool is_connected, is_waiting;
};

/* What a cluster's other masters have answered to a daemon. */
struct cluster_view {
	bool is_wanted, vouches;
	int64_t asked_us;
	unsigned n_known;
	struct replica_set reached;
};

struct daemon_setup {
	const char *url;      /* a sentinel's number for each address, as in "012"; "": a cluster */
	int64_t pause_max_us; /* between its locks */
	bool reaches_both_sides; /* of a split; otherwise it is with the master */
};

struct daemon {
	struct replica_rule rule;
	bool is_connected;	  /* to the master; otherwise it knows none, or follows the next */
	bool reaches_both_sides;  /* of a split; otherwise it is with the master */
	int64_t pause_max_us;	  /* between its locks */
	int64_t excused_until_us; /* the promoted replica may lack its locks until then */
	int64_t counted_us, next_lock_us, next_probe_us;
	int seen_ports[REPLICAS_MAX]; /* of each replica, when it last counted that one */

	struct cluster_view cluster;
	unsigned n_peers;
	struct peer peers[SENTINELS_MAX];
	struct opinion opinions[SENTINELS_MAX];
	struct choice choice;
	int64_t view_until_us;

	/* The open lock, if written_us is not 0. */
	int64_t written_us;
	unsigned n_asked;
	bool counts_after_wait;
	int64_t wait_began_us, wait_ends_us;
};

struct world {
	uint64_t seed;
	const char *script; /* its name; NULL: the faults are random */
	bool traces;
	struct random random;
	int64_t now_us;
	int64_t calm_since_us; /* CLOCK_NEVER: a burst is under way */
	int n_ports;
	bool is_split, split_resets;

	struct host master, former_master;
	bool shows_no_state; /* in INFO, like Kvrocks */
	bool has_nat;	   /* the master and the judges know the replicas by different addresses */
	bool has_stranger; /* a new replica has joined the master in the last split */
	unsigned n_replicas;
	struct replica replicas[REPLICAS_MAX];
	char info[512];	      /* the master's last one */
	struct census census; /* of that text */

	const struct sentinel *leader; /* of the last failover; NULL: it has not begun */
	const struct replica *successor,
		*promoted;	  /* the same, in the last burst and from its promotion on */
	int64_t cut_us;		  /* when the master has lost it */
	int64_t excused_until_us; /* for new daemons */
	int64_t last_grant_us;	  /* when the latest unexcused lock has been written */

	unsigned n_sentinels; /* 0: the judges are the masters of a cluster */
	unsigned quorum;
	bool keeps_old_ids;  /* like Redis 6.2, of a sentinel that was emptied */
	bool denies_channel; /* the servers refuse the sentinels' SUBSCRIBE and PUBLISH */
	struct sentinel sentinels[SENTINELS_MAX];

	/* Only in a cluster. */
	bool are_judges_down;
	int64_t notice_us;	  /* the time that the judges need to miss a silent server */
	int64_t vouched_until_us; /* they take the master for alive until then */

	struct daemon daemons[N_DAEMONS];
};

#define EACH_REPLICA(one, world) for (struct replica *one = (world)->replicas; one < (world)->replicas + (world)->n_replicas; one++)
#define EACH_SENTINEL(one, world) for (struct sentinel *one = (world)->sentinels; one < (world)->sentinels + (world)->n_sentinels; one++)

static inline int64_t up_to(struct world *world, int64_t max)
{
	return random_range(&world->random, 0, max);
}

static inline bool one_in(struct world *world, int64_t n)
{
	return random_below(&world->random, n) == 0;
}

/* ---- failover_world.c ---- */

void world_init(struct world *world, uint64_t seed, bool traces);
/* Fails if the promoted replica lacks a lock. */
void run_for(struct world *world, int64_t us);
/* The promoted replica may lack the locks of the next seconds. */
void excuse_first_seconds(struct world *world);
/* Cuts the network between the hosts that have is_with_master, and the others. */
void begin_split(struct world *world, bool resets);
void restart_sentinel(struct world *world, struct sentinel *sentinel, enum restart how);
void stop_sentinel(struct world *world, struct sentinel *sentinel, bool is_silent);
/* Starts a replica that nobody knows, on the master's side. @has_data: it needs no copy */
void add_replica(struct world *world, bool has_data);

/* ---- failover_scripts.c ---- */

/* Return: the number of scripts. The seed only varies the timers of sentinels and daemons. */
unsigned run_scripts(uint64_t seed, bool traces);

/* ---- failover_servers.c ---- */

[[gnu::format(printf, 2, 3)]] void trace(const struct world *world, const char *format, ...);
[[noreturn]] void fail(const struct world *world, const char *text);

void host_start(struct world *world, struct host *host, bool is_replacement);
/* @is_with_master: the sender's side of a split. @port: where the sender expects @host */
enum path path_to(const struct world *world, bool is_with_master, const struct host *host,
		  int port);
/* @keeps_data: it needs no copy from the master */
void replica_start(struct world *world, struct replica *replica, bool keeps_data);
void replica_stop(struct world *world, struct replica *replica, bool is_silent);
void replica_step(struct world *world, struct replica *replica);
struct replica_counts master_count(struct world *world);
unsigned master_n_confirmed(struct world *world, int64_t written_us);
unsigned cluster_n_known(struct world *world);
void cluster_answer(struct world *world, struct cluster_view *view);

/* ---- failover_sentinels.c ---- */

void sentinel_start(struct world *world, struct sentinel *sentinel, enum restart how);
/* Lets the sentinel know all hosts, as it does after a failover. */
void sentinel_recall_failover(struct world *world, struct sentinel *sentinel);
bool sentinel_knows(const struct sentinel *sentinel, const struct replica *replica);
bool sentinel_knows_all(const struct world *world, const struct sentinel *sentinel);
/* Its next PING to @host is due now, and those to the other hosts only in a second. */
void sentinel_ping_first(struct world *world, struct sentinel *sentinel, const struct host *host);
void sentinel_step(struct world *world, struct sentinel *sentinel);
/* Builds the sentinel's replies, and reads them with the product's code. */
struct opinion sentinel_answer(const struct world *world, const struct sentinel *sentinel,
			       bool with_view);

/* ---- failover_daemons.c ---- */

void daemon_start_as(struct world *world, struct daemon *daemon, const struct daemon_setup *setup);
/* With a random setup. */
void daemon_start(struct world *world, struct daemon *daemon);
void daemon_step(struct world *world, struct daemon *daemon);

#endif
