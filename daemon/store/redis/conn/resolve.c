/* SPDX-License-Identifier: MIT */
/* Resolves host names in threads. */
#include "config.h"

#include "store/redis/conn/resolve.h"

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

#include "common/getent.h"
#include "store/message.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/thread.h"

#ifdef __GLIBC__
#define HAS_SYSTEM_RESOLVER true
#define HOSTS_NOTE ""
#else
#define HAS_SYSTEM_RESOLVER false
#define HOSTS_NOTE "; hint: try the full name; without getent(1), this build has no NSS plugins"
#endif

constexpr int ADDRESSES_MAX = 64;
/* How long an answer that has come between two attempts to connect waits for the next one. */
constexpr int KEEP_S = 3;
constexpr int SLOW_S = 1; /* a running look-up is noted as a delay at this interval */

/* A look-up, shared by the loop and the thread. The last of them to finish frees it. */
struct lookup {
	atomic_int n_refs;
	int done_fd; /* an eventfd, readable when the look-up has ended */
	char *host;
	/* Belongs to the thread until done_fd is readable, then to the loop. */
	struct addresses *found;
	int error, system_errno;
	/* Used only by the loop. */
	LIST_ENTRY(lookup) entry;
	LIST_HEAD(, resolver) resolvers; /* the resolvers that wait for the answer */
	const struct store_env *env;
	struct event event;
	bool is_kept; /* the answer has come, and `event` is a timer of KEEP_S */
};

/* The running look-ups. They are abandoned when the last resolver is deinitialised. */
static LIST_HEAD(, lookup) lookups = LIST_HEAD_INITIALIZER(lookups);
static unsigned n_lookups, n_resolvers;

/* The hosts whose last look-up has failed; owned. A login does not wait for their next one. */
static char *failed_hosts[LOOKUPS_MAX];
static unsigned n_failed_hosts; /* so far; the array wraps around */

/* ------------------------------------------------------------------ addresses */

static struct addresses *addresses_new(size_t n)
{
	return xcalloc(1, sizeof(struct addresses) + n * sizeof(struct sockaddr_storage));
}

static bool addresses_contain(const struct addresses *all, const struct addrinfo *info)
{
	for (size_t i = 0; i < all->n; i++)
		if (memcmp(&all->at[i], info->ai_addr, info->ai_addrlen) == 0)
			return true;
	return false;
}

/* Appends the host's addresses. @flags, and the result: as for getaddrinfo(3) */
static int addresses_add(struct addresses *all, size_t n_max, const char *host, int flags)
{
	const struct addrinfo hints = {.ai_flags = flags, .ai_socktype = SOCK_STREAM};
	struct addrinfo *list;
	const int error = getaddrinfo(host, NULL, &hints, &list);

	if (error)
		return error;
	for (const struct addrinfo *info = list; info && all->n < n_max; info = info->ai_next) {
		/* The hosts file may list an address twice. */
		if (!addresses_contain(all, info))
			memcpy(&all->at[all->n++], info->ai_addr, info->ai_addrlen);
	}
	freeaddrinfo(list);
	return 0;
}

/* Return: a copy in which each address has this port; to be freed. */
static struct addresses *addresses_with_port(const struct addresses *found, int port)
{
	struct addresses *all = addresses_new(found->n);

	for (; all->n < found->n; all->n++) {
		struct sockaddr_storage *address = &all->at[all->n];

		*address = found->at[all->n];
		if (address->ss_family == AF_INET6)
			((struct sockaddr_in6 *)address)->sin6_port = htons((uint16_t)port);
		else
			((struct sockaddr_in *)address)->sin_port = htons((uint16_t)port);
	}
	return all;
}

/*
 * musl misses some names that the application finds with glibc. It uses no search domain for a name
 * with enough dots, ends the search at a domain that answers without an address, and believes the
 * fastest name server. So ask the system, and if it has no getent(1), try without search domains.
 */
static void addresses_add_missed(struct addresses *all, const char *host)
{
	FILE *output = *host != '-' ? getent_open_key("ahosts", host) : NULL;
	char *absolute = xasprintf("%s.", host), number[64], type[8];

	while (output && fscanf(output, "%63s %7s%*[^\n]", number, type) == 2) {
		if (strcmp(type, "STREAM") == 0)
			addresses_add(all, ADDRESSES_MAX, number, AI_NUMERICHOST);
	}
	if (output)
		fclose(output);
	if (all->n == 0)
		addresses_add(all, ADDRESSES_MAX, absolute, 0);
	free(absolute);
}

/* ------------------------------------------------------------------ threads */

static void lookup_unref(struct lookup *lookup)
{
	if (atomic_fetch_sub(&lookup->n_refs, 1) > 1)
		return;
	free(lookup->found);
	close(lookup->done_fd);
	free(lookup->host);
	free(lookup);
}

static void *lookup_run(void *arg)
{
	struct lookup *lookup = arg;

	lookup->error = addresses_add(lookup->found, ADDRESSES_MAX, lookup->host, 0);
	lookup->system_errno = errno;
	if (lookup->error && !HAS_SYSTEM_RESOLVER)
		addresses_add_missed(lookup->found, lookup->host);
	/*
	 * eventfd_write() can't fail: the counter is far from its maximum, and this thread's
	 * reference keeps the descriptor open.
	 */
	eventfd_write(lookup->done_fd, 1);
	lookup_unref(lookup);
	return NULL;
}

/* ------------------------------------------------------------------ failures */

/* Return: the host's element of failed_hosts, or NULL if there is none. */
static char **failure_find(const char *host)
{
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		if (failed_hosts[i] && strcmp(failed_hosts[i], host) == 0)
			return &failed_hosts[i];
	return NULL;
}

/* @host: NULL: none */
static void failure_set(char **element, const char *host)
{
	free(*element);
	*element = host ? xstrdup(host) : NULL;
}

static void failure_update(const struct lookup *lookup)
{
	char **element = failure_find(lookup->host);

	if (lookup->found->n > 0 && element)
		failure_set(element, NULL);
	else if (lookup->found->n == 0 && !element)
		failure_set(&failed_hosts[n_failed_hosts++ % LOOKUPS_MAX], lookup->host);
}

static void failure_describe(const struct lookup *lookup, char *text, size_t size)
{
	if (lookup->error == EAI_AGAIN)
		message_format(text, size,
			       "cannot resolve the host '%s': the name server has failed or does "
			       "not reply",
			       lookup->host);
	else
		message_format(text, size, "cannot resolve the host '%s': %s" HOSTS_NOTE,
			       lookup->host,
			       lookup->error == EAI_SYSTEM ? strerror(lookup->system_errno)
							   : gai_strerror(lookup->error));
}

/* ------------------------------------------------------------------ look-ups */

/* Removes a look-up from the loop and the list. The caller has to drop the loop's reference. */
static void lookup_end(struct lookup *lookup)
{
	event_del(&lookup->event);
	LIST_REMOVE(lookup, entry);
	n_lookups--;
}

static void lookup_cb(evutil_socket_t, short what, void *arg)
{
	struct lookup *lookup = arg;
	struct resolver *resolver;
	char error[256];

	store_env_tick(lookup->env);
	if (!(what & EV_READ) && !lookup->is_kept) { /* it is still running */
		if (!failure_find(lookup->host))
			store_env_note_delay(lookup->env);
		return;
	}
	event_del(&lookup->event);
	failure_update(lookup);
	if (LIST_EMPTY(&lookup->resolvers) && lookup->found->n > 0 && !lookup->is_kept) {
		lookup->is_kept = true;
		evtimer_assign(&lookup->event, lookup->env->base, lookup_cb, lookup);
		evtimer_add(&lookup->event, &(struct timeval){.tv_sec = KEEP_S});
		return;
	}
	failure_describe(lookup, error, sizeof(error));
	lookup_end(lookup);
	while ((resolver = LIST_FIRST(&lookup->resolvers))) {
		resolver_cancel(resolver);
		if (lookup->found->n > 0)
			resolver->done(resolver, addresses_with_port(lookup->found, resolver->port),
				       NULL);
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
	lookup->found = addresses_new(ADDRESSES_MAX);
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
	event_assign(&lookup->event, env->base, lookup->done_fd, EV_READ | EV_PERSIST, lookup_cb,
		     lookup);
	event_add(&lookup->event, &(struct timeval){.tv_sec = SLOW_S});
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
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		failure_set(&failed_hosts[i], NULL);
}

void resolver_cancel(struct resolver *resolver)
{
	if (resolver->lookup)
		LIST_REMOVE(resolver, entry);
	resolver->lookup = NULL;
}

/* Return: false if the host is not a numeric address. Otherwise done() was called. */
static bool resolve_number(struct resolver *resolver, const char *host, int port)
{
	struct addresses *found = addresses_new(1);
	const bool is_number = addresses_add(found, 1, host, AI_NUMERICHOST) == 0;

	if (is_number)
		resolver->done(resolver, addresses_with_port(found, port), NULL);
	free(found);
	return is_number;
}

void resolver_start(struct resolver *resolver, const char *host, int port)
{
	struct lookup *lookup;

	assert(!resolver->lookup);
	/* Such a host may contain part of a password, which must not reach a name server. */
	if (!url_host_is_valid(host)) {
		resolver->done(resolver, NULL,
			       "invalid character in the url's host; hint: if that is a variable, "
			       "write its value instead");
		return;
	}
	if (resolve_number(resolver, host, port))
		return;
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
	if (lookup->is_kept)
		event_active(&lookup->event, EV_TIMEOUT, 0);
}
