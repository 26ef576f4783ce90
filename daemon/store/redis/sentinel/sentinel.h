/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_H
#define REDMUTEXD_STORE_REDIS_SENTINEL_SENTINEL_H
/*
 * Follows the master that Redis Sentinel names
 * (https://redis.io/docs/latest/develop/reference/sentinel-clients/). All sentinels are asked at
 * once, since some may be down or know less than the others.
 */
#include "core/data/store.h"
#include "store/redis/conn/conn.h"
#include "store/redis/conn/login.h"
#include "store/redis/replicas/replica_rule.h"
#include "store/url.h"

struct sentinel;

struct sentinel_setup {
	const struct store_env *env;
	const struct url *url;	   /* URL_SENTINEL: the sentinels, and the master's name */
	const struct login *login; /* for the sentinels only; its members may change */
	/* TLS for the master, and for the sentinels if url->sentinel_tls is set; NULL: no TLS. */
	struct tls *tls;
	int64_t connect_timeout_ms;
	bool counts_replicas; /* sentinel_vouch() will be called */
	/* The master's address has changed. Never called from inside a function of this header. */
	void (*moved)(void *arg);
	/* Is the daemon connected to the master? */
	bool (*is_up)(void *arg);
	void *arg;
};

/* @setup: copied; the objects that it points to are borrowed until sentinel_free() */
[[nodiscard]] struct sentinel *sentinel_new(const struct sentinel_setup *setup);
void sentinel_free(struct sentinel *sentinel);

/*
 * sentinel_where - the address of the master
 *
 * Return: the address, borrowed until the next tick, or NULL if it is not known. In that case *why
 * is set to the reason, or to NULL if the address will be known in a moment. *lasting is
 * set if all sentinels answer in another protocol.
 */
const struct conn_address *sentinel_where(const struct sentinel *sentinel, const char **why,
					  bool *lasting);

/*
 * sentinel_check_server - is the server at that address the one that the sentinels mean?
 * @run_id: from the server's INFO; empty: not known
 *
 * Return: NULL if it is, or may be; otherwise the reason, a static text.
 */
const char *sentinel_check_server(struct sentinel *sentinel, const char *run_id);

/* Asks the sentinels at once, since the master that they named can't be used. */
void sentinel_ask(struct sentinel *sentinel);

/* See opinions_count_remembered() and opinions_count_replicas(). */
unsigned sentinel_n_remembered(const struct sentinel *sentinel);
unsigned sentinel_n_replicas(const struct sentinel *sentinel, unsigned n_listed);

/*
 * Have the sentinels vouched for the master since @since_us? If not, they are asked, and the caller
 * tries again later. sentinel_vouch.h describes @counts and @n_alive.
 */
bool sentinel_vouch(struct sentinel *sentinel, int64_t since_us,
		    const struct replica_counts *counts, unsigned *n_alive);

/* Return: a borrowed text if too few sentinels have vouched lately; otherwise NULL. */
const char *sentinel_objection(const struct sentinel *sentinel);

/*
 * For store_warnings() of @store: reports what keeps the sentinels from vouching, or from
 * replacing the master.
 * @n_missing: the replicas that they know, but that the master does not list
 */
void sentinel_warnings(struct sentinel *sentinel, unsigned n_missing, const struct store *store,
		       store_warning_fn *fn, void *arg);

#endif
