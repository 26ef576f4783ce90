/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_RESOLVE_H
#define REDMUTEXD_STORE_REDIS_CONN_RESOLVE_H
/*
 * Resolves host names in threads, so a slow name server does not block the loop. All resolvers of
 * the process share one thread for each host. At most LOOKUPS_MAX threads run at a time.
 */
#include <sys/queue.h>
#include <sys/socket.h>

#include "store/env.h"

struct lookup;
struct resolver;

/* Stays below TasksMax= of the systemd unit. While this many look-ups hang, further ones fail. */
constexpr int LOOKUPS_MAX = 48;

/* The distinct addresses of a host. Unused bytes are 0, so memcmp() can compare addresses. */
struct addresses {
	size_t n;
	struct sockaddr_storage at[];
};

/* Called from the loop, with the addresses (to be freed) or an error. */
typedef void resolver_done_fn(struct resolver *resolver, struct addresses *all, const char *error);

struct resolver {
	const struct store_env *env;
	resolver_done_fn *done;
	int port;
	struct lookup *lookup;	    /* the look-up whose answer is wanted; NULL: none */
	LIST_ENTRY(resolver) entry; /* in the list of the look-up */
};

void resolver_init(struct resolver *resolver, const struct store_env *env, resolver_done_fn *done);
/* Cancels the look-up. A thread that hangs ends by itself later. */
void resolver_deinit(struct resolver *resolver);

/*
 * resolver_start - look up the addresses of a host; done() will be called
 *
 * A numeric address needs no thread, so done() is called before this function returns. If a
 * look-up of the same host still runs, its answer is used.
 */
void resolver_start(struct resolver *resolver, const char *host, int port);
void resolver_cancel(struct resolver *resolver);

#endif
