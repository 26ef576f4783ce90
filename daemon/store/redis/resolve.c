/* SPDX-License-Identifier: MIT */
/* Resolves host names in threads. */
#include "config.h"

#include "store/redis/resolve.h"

#include <assert.h>
#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "store/message.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/thread.h"

#ifdef __GLIBC__
#define HOSTS_NOTE ""
#else
#define HOSTS_NOTE " (this build uses /etc/hosts and DNS, but no NSS plugins)"
#endif

/* A look-up, shared by the loop and the thread. The last of them to finish frees it. */
struct lookup {
	atomic_int n_refs;
	int done_fd; /* an eventfd, readable when the look-up has ended */
	char *host;
	/* Belongs to the thread until done_fd is readable, then to the loop. */
	struct addrinfo *list;
	int error, system_errno;
	/* Used only by the loop. */
	LIST_ENTRY(lookup) entry;
	LIST_HEAD(, resolver) resolvers; /* the resolvers that wait for the answer */
	const struct store_env *env;
	struct event event;
};

static const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};

/* The running look-ups. They are abandoned when the last resolver is deinitialised. */
static LIST_HEAD(, lookup) lookups = LIST_HEAD_INITIALIZER(lookups);
static unsigned n_lookups, n_resolvers;

/* ------------------------------------------------------------------ addresses */

/* Return: the addresses of the list, each with this port; to be freed. */
static struct addresses *addresses_of(const struct addrinfo *list, int port)
{
	struct addresses *all;
	size_t n = 0;

	for (const struct addrinfo *info = list; info; info = info->ai_next)
		n++;
	all = xcalloc(1, sizeof(*all) + n * sizeof(*all->at));
	for (; list; list = list->ai_next) {
		struct sockaddr_storage *address = &all->at[all->n++];

		memcpy(address, list->ai_addr, list->ai_addrlen);
		if (list->ai_family == AF_INET6)
			((struct sockaddr_in6 *)address)->sin6_port = htons((uint16_t)port);
		else
			((struct sockaddr_in *)address)->sin_port = htons((uint16_t)port);
	}
	return all;
}

/* ------------------------------------------------------------------ threads */

static void lookup_unref(struct lookup *lookup)
{
	if (atomic_fetch_sub(&lookup->n_refs, 1) > 1)
		return;
	if (lookup->list)
		freeaddrinfo(lookup->list);
	close(lookup->done_fd);
	free(lookup->host);
	free(lookup);
}

static void *lookup_run(void *arg)
{
	struct lookup *lookup = arg;

	lookup->error = getaddrinfo(lookup->host, NULL, &hints, &lookup->list);
	lookup->system_errno = errno;
	if (lookup->error)
		lookup->list = NULL;
	/*
	 * eventfd_write() can't fail: the counter is far from its maximum, and this thread's
	 * reference keeps the descriptor open.
	 */
	eventfd_write(lookup->done_fd, 1);
	lookup_unref(lookup);
	return NULL;
}

/* ------------------------------------------------------------------ look-ups */

/* Removes a look-up from the loop and the list. The caller has to drop the loop's reference. */
static void lookup_end(struct lookup *lookup)
{
	event_del(&lookup->event);
	LIST_REMOVE(lookup, entry);
	n_lookups--;
}

static void lookup_cb(evutil_socket_t fd, short what, void *arg)
{
	struct lookup *lookup = arg;
	struct resolver *resolver;
	char error[256];

	(void)fd;
	(void)what;
	store_env_tick(lookup->env);
	message_format(error, sizeof(error), "cannot resolve the host '%s': %s" HOSTS_NOTE,
		       lookup->host,
		       lookup->error == EAI_SYSTEM ? strerror(lookup->system_errno)
						   : gai_strerror(lookup->error));
	lookup_end(lookup);
	while ((resolver = LIST_FIRST(&lookup->resolvers))) {
		resolver_cancel(resolver);
		if (lookup->list)
			resolver->done(resolver, addresses_of(lookup->list, resolver->port), NULL);
		else
			resolver->done(resolver, NULL, error);
	}
	lookup_unref(lookup);
}

static struct lookup *lookup_find(const char *host)
{
	struct lookup *lookup;

	LIST_FOREACH (lookup, &lookups, entry) {
		if (strcmp(lookup->host, host) == 0)
			return lookup;
	}
	return NULL;
}

/* Return: the look-up; NULL if no thread can be started, with the reason in errno. */
static struct lookup *lookup_new(const struct store_env *env, const char *host)
{
	struct lookup *lookup;
	int error;

	if (n_lookups == LOOKUPS_MAX) {
		errno = EAGAIN;
		return NULL;
	}
	lookup = xcalloc(1, sizeof(*lookup));
	lookup->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	lookup->host = xstrdup(host);
	atomic_init(&lookup->n_refs, 2);
	error = lookup->done_fd < 0 ? errno : thread_start(lookup_run, lookup);
	if (error) {
		lookup_unref(lookup);
		lookup_unref(lookup);
		errno = error;
		return NULL;
	}
	lookup->env = env;
	LIST_INIT(&lookup->resolvers);
	LIST_INSERT_HEAD(&lookups, lookup, entry);
	n_lookups++;
	event_assign(&lookup->event, env->base, lookup->done_fd, EV_READ, lookup_cb, lookup);
	event_add(&lookup->event, NULL);
	return lookup;
}

/* ------------------------------------------------------------------ resolvers */

void resolver_init(struct resolver *resolver, const struct store_env *env, resolver_done_fn *done)
{
	*resolver = (struct resolver){.env = env, .done = done};
	n_resolvers++;
}

void resolver_deinit(struct resolver *resolver)
{
	struct lookup *lookup;

	resolver_cancel(resolver);
	if (--n_resolvers > 0)
		return;
	while ((lookup = LIST_FIRST(&lookups))) {
		lookup_end(lookup);
		lookup_unref(lookup);
	}
}

void resolver_cancel(struct resolver *resolver)
{
	if (resolver->lookup)
		LIST_REMOVE(resolver, entry);
	resolver->lookup = NULL;
}

void resolver_start(struct resolver *resolver, const char *host, int port)
{
	struct addrinfo numeric = hints, *list;
	struct lookup *lookup;

	assert(!resolver->lookup);
	/* Such a host may contain part of a password, which must not reach a name server. */
	if (!url_host_is_valid(host)) {
		resolver->done(resolver, NULL, "invalid character in the url's host");
		return;
	}
	numeric.ai_flags |= AI_NUMERICHOST;
	if (getaddrinfo(host, NULL, &numeric, &list) == 0) {
		resolver->done(resolver, addresses_of(list, port), NULL);
		freeaddrinfo(list);
		return;
	}
	lookup = lookup_find(host);
	if (!lookup)
		lookup = lookup_new(resolver->env, host);
	if (!lookup) {
		char text[128];

		snprintf(text, sizeof(text), "cannot start resolving the host: %s",
			 strerror(errno));
		resolver->done(resolver, NULL, text);
		return;
	}
	resolver->port = port;
	resolver->lookup = lookup;
	LIST_INSERT_HEAD(&lookup->resolvers, resolver, entry);
}
