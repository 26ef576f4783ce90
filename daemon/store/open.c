/* SPDX-License-Identifier: MIT */
/* Makes a store from a url and its settings, or a quorum of stores from several urls. */
#include "config.h"

#include "store/open.h"

#include <assert.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "store/backoff.h"
#include "store/cluster/cluster.h"
#include "store/memory.h"
#include "store/quorum/quorum.h"
#include "store/redis/conn/tls.h"
#include "store/redis/redis.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/text.h"

/* The urls in the setting `url`, which spaces separate. */
struct url_list {
	char *text; /* a copy of the setting, which may contain passwords */
	size_t len;
	char *words[QUORUM_MEMBERS_MAX + 1];
	unsigned n; /* number of urls; QUORUM_MEMBERS_MAX + 1: there are too many */
	struct url urls[QUORUM_MEMBERS_MAX];
};

/* ------------------------------------------------------------------ checking */

static bool is_relative(const char *path)
{
	return path && *path != '/';
}

/* Return: a message about contradictory or incomplete settings, or NULL if they are consistent. */
static const char *find_clash(const struct store_settings *settings, const struct url *url)
{
	const struct url_tls *given = &url->tls_parameters;

	if (url->scheme == URL_LOCAL)
		return NULL; /* an unused login is not an error: it may come from [defaults] */
	if (url->scheme == URL_SENTINEL && settings->sentinel_username &&
	    !settings->sentinel_password_file && !url->sentinel_password)
		return "sentinel_username requires sentinel_password_file, or sentinel_password in "
		       "the url";
	if (url->sentinel_password && settings->sentinel_password_file)
		return "sentinel_password_file is set, but the url already contains "
		       "sentinel_password; remove one";
	if (url->user && settings->username)
		return "username is set, but the url already contains a username; remove one";
	if (url->password && settings->password_file)
		return "password_file is set, but the url already contains a password; remove one";
	if ((url->user || settings->username) && !url->password && !settings->password_file)
		return "a username requires a password; set password_file, or put user:password in "
		       "the url";
	if (url->tls && !tls_supported())
		return "this redmutexd was built without TLS; rebuild it with OpenSSL (Debian: "
		       "libssl-dev)";
	if (is_relative(given->ca) || is_relative(given->cert) || is_relative(given->key))
		return "the TLS files in a url must have absolute paths";
	if (url->tls && !settings->tls_cert != !settings->tls_key)
		return "tls_cert and tls_key must be set together";
	return NULL;
}

/* Do both urls lead to the same server? Two databases of one server fail together. */
static bool same_server(const struct url *a, const struct url *b)
{
	if (a->scheme != b->scheme)
		return false;
	if (a->scheme == URL_UNIX)
		return strcmp(a->path, b->path) == 0;
	return a->port == b->port && strcasecmp(a->host, b->host) == 0;
}

/*
 * Checks that the word after the i-th url is a url, too. If not, it may be a password or part of
 * one, so the message never quotes it.
 */
static bool check_next(const struct url_list *list, unsigned i, char *why, size_t size)
{
	const char *word = i + 1 < list->n ? list->words[i + 1] : "://";

	if (strstr(word, "://") || strcmp(word, "local:") == 0)
		return true;
	return refuse(why, size,
		      "item %u is not a url; urls are space-separated, so encode a space in a "
		      "password as %%20",
		      i + 2);
}

static bool has_tls_settings(const struct store_settings *settings)
{
	const bool has_files = settings->tls_ca || settings->tls_cert || settings->tls_key;

	return has_files || settings->tls_server_name || settings->tls_skip_verify;
}

/* Parses the n-th url, and checks it against the settings and the urls before it. */
static bool parse_url(struct url_list *list, const struct store_settings *settings, unsigned n,
		      char *why, size_t size)
{
	struct url *url = &list->urls[n];
	const char *clash;

	if (!url_parse(url, list->words[n], why, size))
		return false;
	/*
	 * For a single server, only the url decides about TLS. Sentinels and clusters name further
	 * servers, so any of the tls_ settings turns on TLS for these, too.
	 */
	if (url->scheme == URL_SENTINEL || url->scheme == URL_CLUSTER)
		url->tls = url->tls || has_tls_settings(settings);
	clash = find_clash(settings, url);
	if (clash)
		return refuse(why, size, "%s", clash);
	if (list->n > 1 && url->scheme != URL_REDIS && url->scheme != URL_UNIX)
		return refuse(why, size,
			      "'%s' cannot be combined with other urls; a list may contain only "
			      "redis://, rediss:// and unix:// urls",
			      url->name);
	for (unsigned i = 0; i < n; i++) {
		if (same_server(&list->urls[i], url))
			return refuse(why, size,
				      "'%s' and '%s' are the same server; the servers must be "
				      "independent",
				      list->urls[i].name, url->name);
	}
	return true;
}

/* Splits, parses and checks the urls. Call url_list_deinit() afterwards, also after a failure. */
static bool url_list_init(struct url_list *list, const struct store_settings *settings, char *why,
			  size_t size)
{
	static const char spaces[] = " \t\r\n";
	const char *text = settings->url ? settings->url : "";
	char *save = NULL, *word;

	*list = (struct url_list){.text = xstrdup(text), .len = strlen(text)};
	for (word = strtok_r(list->text, spaces, &save); word && list->n <= QUORUM_MEMBERS_MAX;
	     word = strtok_r(NULL, spaces, &save))
		list->words[list->n++] = word;
	if (list->n == 0)
		return refuse(why, size, "the url is missing");
	if (list->n > QUORUM_MEMBERS_MAX)
		return refuse(why, size, "expected at most %d urls", QUORUM_MEMBERS_MAX);
	for (unsigned i = 0; i < list->n; i++) {
		if (!check_next(list, i, why, size) || !parse_url(list, settings, i, why, size))
			return false;
	}
	return true;
}

static void url_list_deinit(struct url_list *list)
{
	for (unsigned i = 0; i < QUORUM_MEMBERS_MAX; i++)
		url_deinit(&list->urls[i]);
	explicit_bzero(list->text, list->len);
	free(list->text);
}

bool store_settings_check(const struct store_settings *settings, char *why, size_t size)
{
	struct url_list list;
	[[maybe_unused]] const bool good = url_list_init(&list, settings, why, size);

	url_list_deinit(&list);
	return good;
}

bool store_settings_same_tls_parameters(const struct store_settings *a,
					const struct store_settings *b)
{
	struct url_list lists[2];
	char why[256];
	bool same = url_list_init(&lists[0], a, why, sizeof(why));

	same &= url_list_init(&lists[1], b, why, sizeof(why));
	for (unsigned i = 0; i < QUORUM_MEMBERS_MAX; i++)
		same &= url_same_tls_parameters(&lists[0].urls[i], &lists[1].urls[i]);
	url_list_deinit(&lists[0]);
	url_list_deinit(&lists[1]);
	return same;
}

/* ------------------------------------------------------------------ opening */

/* A quorum of several servers, and the timer by which the event loop runs it. */
struct servers {
	const struct store_env *env;
	struct store *quorum;
	struct event timer;
};

static void servers_timer_cb(evutil_socket_t, short, void *arg)
{
	struct servers *servers = arg;

	store_env_tick(servers->env);
	quorum_run(servers->quorum);
}

static void servers_arm(void *arg, int64_t due_us)
{
	struct servers *servers = arg;

	if (due_us == CLOCK_NEVER)
		evtimer_del(&servers->timer);
	else
		timer_in_us(&servers->timer, due_us - clock_now_us(servers->env->clock));
}

static void servers_closed(void *arg)
{
	struct servers *servers = arg;

	evtimer_del(&servers->timer);
	free(servers);
}

/* Return: the urls without their passwords, to be freed. */
static char *servers_name(const struct url_list *list)
{
	char *name = xstrdup(list->urls[0].name);

	for (unsigned i = 1; i < list->n; i++) {
		char *before = name;

		name = xasprintf("%s %s", before, list->urls[i].name);
		free(before);
	}
	return name;
}

static struct store *open_several(const struct store_env *env,
				  const struct store_settings *settings, struct url_list *list,
				  struct store_listener *listener)
{
	struct servers *servers = xcalloc(1, sizeof(*servers));
	struct store_settings one = *settings; /* shares the strings of `settings` */
	const struct quorum_env quorum_env = {
		.clock = env->clock,
		.timeout_ms = settings->command_timeout_ms,
		.arm = servers_arm,
		.closed = servers_closed,
		.arg = servers,
	};
	char *name = servers_name(list);

	servers->env = env;
	evtimer_assign(&servers->timer, env->base, servers_timer_cb, servers);
	servers->quorum = quorum_new(&quorum_env, name, listener);
	for (unsigned i = 0; i < list->n; i++) {
		one.url = list->words[i];
		quorum_add(servers->quorum, redis_open(env, &one, &list->urls[i],
						       quorum_member_listener(servers->quorum),
						       &(struct redis_owner){0}));
	}
	free(name);
	return servers->quorum;
}

/* See redis_cluster_fn. The settings have one redis:// url. */
static struct store *open_found_cluster(const struct store_env *env,
					const struct store_settings *settings, struct store *front,
					bool unsettled)
{
	struct url_list list;
	struct url *url = list.urls;
	struct store *cluster;
	char why[256];

	url_list_init(&list, settings, why, sizeof(why));
	url->scheme = URL_CLUSTER;
	url->hosts = xcalloc(1, sizeof(*url->hosts));
	url->hosts[url->n_hosts++] = (struct url_host){url->host, url->port};
	url->host = NULL;
	cluster = cluster_open(env, settings, url, NULL);
	cluster_set_front(cluster, front, unsettled);
	url_list_deinit(&list);
	return cluster;
}

static struct store *open_server(const struct store_env *env, const struct store_settings *settings,
				 struct url *url, struct store_listener *listener)
{
	const bool may_be_cluster = url->scheme == URL_REDIS;
	struct store *store = redis_open(env, settings, url, listener, NULL);

	if (may_be_cluster)
		redis_detect_cluster(store, open_found_cluster);
	return store;
}

struct store *store_open(const struct store_env *env, const struct store_settings *settings,
			 struct store_listener *listener)
{
	struct url_list list;
	struct store *store;
	char why[256];
	[[maybe_unused]] const bool good = url_list_init(&list, settings, why, sizeof(why));

	assert(good);
	if (list.n > 1)
		store = open_several(env, settings, &list, listener);
	else if (list.urls->scheme == URL_LOCAL)
		store = memory_open(env, listener);
	else if (list.urls->scheme == URL_CLUSTER)
		store = cluster_open(env, settings, list.urls, listener);
	else
		store = open_server(env, settings, list.urls, listener);
	url_list_deinit(&list);
	return store;
}
