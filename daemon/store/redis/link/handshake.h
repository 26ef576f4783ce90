/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_HANDSHAKE_H
#define REDMUTEXD_STORE_REDIS_LINK_HANDSHAKE_H
/*
 * The first commands after the login. They select the database, name the connection and load the
 * scripts. Their replies tell which server this is, and which commands it allows.
 */
#include <hiredis/hiredis.h>
#include <stddef.h>
#include <stdint.h>

#include "store/redis/commands/resp.h"
#include "store/redis/commands/script.h"
#include "store/redis/conn/error_reply.h"
#include "store/redis/replicas/census.h"

constexpr int SERVER_ID_SIZE = 41;
constexpr int HANDSHAKE_TEXT_SIZE = 256;

struct handshake {
	unsigned step, last_step; /* the command whose reply comes next, and the last command */

	/* Learned from the replies. */
	struct script_names names;
	int64_t client_id;	      /* id of this connection, from CLIENT ID; 0: not known */
	char run_id[SERVER_ID_SIZE];  /* id of the server's process; empty: not known */
	char history[SERVER_ID_SIZE]; /* replication id (master_replid); empty: not known */
	int64_t n_clients;	      /* connections of all clients; 0: not known */
	int64_t uptime_s;	      /* rounded up or down; -1: not known */
	bool has_loaded;	      /* it has read keys from disk; known since Redis 7.0 */
	bool has_taken_over; /* it continues the data of a former master, or of a snapshot */
	bool is_stale;	     /* see handshake_resume() */
	bool is_replica;
	struct census census;
	bool may_be_cluster; /* INFO says so, or was refused */
	bool asks_map;	     /* handshake_ask_map() was called */
	unsigned n_masters; /* in the map of the cluster: 1, or 2 for several; 0: there is no map */
	bool has_no_memory_limit;  /* INFO says that maxmemory is 0 */
	char maxmemory_policy[32]; /* empty: not known */
	/* Does the server write an append-only file, and snapshots? True if not known. */
	bool has_log, has_snapshots;
	int version;	     /* see SERVER_VERSION(); 0: not known */
	bool needs_replicas; /* min-replicas-to-write is set */
	uint32_t missing;    /* a bit for each command that the server refused */
	bool kills;	     /* handshake_kill() was called */
	bool killed;	     /* the server has confirmed that the killed connection has ended */

	/* The reason for HANDSHAKE_FAILED, and whether it lasts until an administrator acts. */
	bool lasting;
	char why[HANDSHAKE_TEXT_SIZE];
};

/* A version of Redis as a number. Valkey reports a compatible version of Redis. */
#define SERVER_VERSION(major, minor, patch) ((major)*10000 + (minor)*100 + (patch))

enum handshake_result { HANDSHAKE_CONTINUES, HANDSHAKE_DONE, HANDSHAKE_FAILED };

/*
 * Writes the first commands.
 * @loaded: the digests of scripts that the server has already; NULL: loads the scripts
 */
void handshake_begin(struct handshake *shake, int db, const struct script_names *loaded,
		     struct resp *out);
/*
 * Like handshake_begin(), but keeps what the last handshake has learned, and only asks whether the
 * server is still the same process. If it is not, `is_stale` is set: begin again.
 */
void handshake_resume(struct handshake *shake, int db, struct resp *out);
/* To be called after HANDSHAKE_DONE. Writes a CLIENT KILL. Its reply goes to handshake_take(). */
void handshake_kill(struct handshake *shake, int64_t client_id, struct resp *out);
/* To be called after HANDSHAKE_DONE. Writes CLUSTER SLOTS. Its reply goes to handshake_take(). */
void handshake_ask_map(struct handshake *shake, struct resp *out);
/* To be called after HANDSHAKE_DONE. Writes PING. Its reply goes to handshake_take(). */
void handshake_ping(struct handshake *shake, struct resp *out);
/* Is the server a node of a cluster, and are some of the locks at another node? */
bool handshake_needs_cluster(const struct handshake *shake);
/*
 * Reads the next reply. To be called for each reply until the result is not HANDSHAKE_CONTINUES.
 * @error: the texts of the reply, if it is an error
 */
enum handshake_result handshake_take(struct handshake *shake, const redisReply *reply,
				     const struct error_reply *error);
/* Does the server allow MULTI and EXEC? */
bool handshake_allows_transactions(const struct handshake *shake);
/* Does the server ignore min-replicas-to-write for commands of a script? */
bool handshake_scripts_evade_replicas(const struct handshake *shake);
/* Writes the names of the refused commands, such as "CLIENT ID, INFO", or nothing. */
void handshake_missing(const struct handshake *shake, char *text, size_t size);

#endif
