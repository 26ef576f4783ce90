/* SPDX-License-Identifier: MIT */
/* Makes a store from a url and its settings, or a quorum of stores from several urls. */
#include "config.h"

#include "store/open.h"

#include <assert.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "store/backoff.h"
#include "store/cluster.h"
#include "store/memory.h"
#include "store/quorum.h"
#include "store/redis.h"
#include "store/tls.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/text.h"

/* The urls in the setting `url`, which spaces separate. */
struct url_words {
	char *text; /* owned; may contain passwords */
	char *words[QUORUM_MEMBERS_MAX + 1];
	unsigned n; /* one more than allowed if there are too many */
};

static void words_init(struct url_words *words, const char *text)
{
	static const char spaces[] = " \t\r\n";
	char *save = NULL, *word;

	*words = (struct url_words){.text = xstrdup(text)};
	for (word = strtok_r(words->text, spaces, &save); word && words->n <= QUORUM_MEMBERS_MAX;
	     word = strtok_r(NULL, spaces, &save))
		words->words[words->n++] = word;
}

static void words_deinit(struct url_words *words, size_t size)
{
	explicit_bzero(words->text, size);
	free(words->text);
}

/*
 * For a single server, only the url decides about TLS. Sentinels and clusters name further servers,
 * so any of the tls_ settings turns on TLS for these, too.
 */
static bool parse(const struct store_settings *settings, const char *word, struct url *url,
		  char *why, size_t size)
{
	if (!url_parse(url, word, why, size))
		return false;
	if (url->scheme == URL_SENTINEL || url->scheme == URL_CLUSTER)
		url->tls = url->tls || settings->tls_ca || settings->tls_cert ||
			   settings->tls_key || settings->tls_server_name;
	return true;
}

/* ------------------------------------------------------------------ checking */

/* Return: which settings contradict each other, or which one lacks another; NULL: none. */
static const char *find_clash(const struct store_settings *settings, const struct url *url)
{
	if (url->scheme == URL_LOCAL)
		return NULL; /* an unused login is no fault: it may come from [defaults] */
	if (url->scheme == URL_SENTINEL && settings->sentinel_username &&
	    !settings->sentinel_password_file)
		return "sentinel_username needs a password: give sentinel_password_file";
	if (url->user && settings->username)
		return "the user stands both in the url and in username; leave one out";
	if (url->password && settings->password_file)
		return "a password stands both in the url and in password_file; leave one out";
	if ((url->user || settings->username) && !url->password && !settings->password_file)
		return "a user needs a password: give password_file, or user:password in the url";
	if (url->tls && !tls_supported())
		return "TLS (rediss..., or tls_ keys for sentinels or a cluster) is not possible: "
		       "this redmutexd was built without it; build it with hiredis 1.0 or later "
		       "and its hiredis_ssl (libhiredis-dev and libssl-dev of Debian 13)";
	if (url->tls && !settings->tls_cert != !settings->tls_key)
		return "tls_cert and tls_key need each other: give both, or none";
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

/* Checks urls[n] against the settings and the urls before it. @several: there are several urls */
static bool check_url(const struct store_settings *settings, const struct url *urls, unsigned n,
		      bool several, char *why, size_t size)
{
	const char *clash = find_clash(settings, &urls[n]);

	if (clash)
		return refuse(why, size, "%s", clash);
	if (several && urls[n].scheme != URL_REDIS && urls[n].scheme != URL_UNIX)
		return refuse(
			why, size,
			"'%s' cannot be one of several: expected redis://, rediss:// and unix:// "
			"urls of independent servers",
			urls[n].name);
	for (unsigned i = 0; i < n; i++) {
		if (!same_server(&urls[i], &urls[n]))
			continue;
		return refuse(why, size,
			      "'%s' and '%s' are the same server: expected independent ones",
			      urls[i].name, urls[n].name);
	}
	return true;
}

/*
 * Checks that the word after the i-th url is a url, too. If not, it may be the rest of a password
 * with a space in it. So the message quotes the word only if the setting has no password.
 */
static bool check_next(const struct url_words *words, const char *urls, unsigned i, char *why,
		       size_t size)
{
	const char *word = i + 1 < words->n ? words->words[i + 1] : "://";
	struct url url;

	if (strstr(word, "://") || strcmp(word, "local:") == 0)
		return true;
	if (strpbrk(urls, "@?") || !url_parse(&url, words->words[i], why, size))
		return refuse(why, size, "a space ends a url: write %%20 for one in a password");
	url_deinit(&url);
	return refuse(why, size, "\"%s\" is no url: spaces and indented lines separate urls", word);
}

bool store_settings_check(const struct store_settings *settings, char *why, size_t size)
{
	const char *text = settings->url ? settings->url : "";
	struct url urls[QUORUM_MEMBERS_MAX];
	struct url_words words;
	unsigned n = 0;
	bool good;

	words_init(&words, text);
	good = words.n > 0 && words.n <= QUORUM_MEMBERS_MAX;
	if (words.n == 0)
		snprintf(why, size, "the url is missing");
	else if (!good)
		snprintf(why, size, "expected at most %d urls", QUORUM_MEMBERS_MAX);
	while (good && n < words.n) {
		good = check_next(&words, text, n, why, size) &&
		       parse(settings, words.words[n], &urls[n], why, size);
		if (good)
			good = check_url(settings, urls, n++, words.n > 1, why, size);
	}
	while (n > 0)
		url_deinit(&urls[--n]);
	words_deinit(&words, strlen(text));
	return good;
}

/* ------------------------------------------------------------------ opening */

static struct store *open_one(const struct store_env *env, const struct store_settings *settings,
			      struct store_listener *listener)
{
	struct store *store;
	struct url url;
	char why[256];
	const bool good = parse(settings, settings->url, &url, why, sizeof(why));

	assert(good);
	(void)good;
	if (url.scheme == URL_LOCAL)
		store = memory_open(env, listener);
	else if (url.scheme == URL_CLUSTER)
		store = cluster_open(env, settings, &url, listener);
	else
		store = redis_open(env, settings, &url, listener, NULL);
	url_deinit(&url);
	return store;
}

/* A quorum of several servers, and the timer by which the event loop runs it. */
struct servers {
	const struct store_env *env;
	struct store *quorum;
	struct event timer;
};

static void servers_timer_cb(evutil_socket_t fd, short what, void *arg)
{
	struct servers *servers = arg;

	(void)fd;
	(void)what;
	store_env_turn(servers->env);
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
static char *servers_name(const struct url_words *words)
{
	char *name = xstrdup(""), why[256];

	for (unsigned i = 0; i < words->n; i++) {
		char *before = name;
		struct url url;

		url_parse(&url, words->words[i], why, sizeof(why));
		name = xasprintf("%s%s%s", before, i > 0 ? " " : "", url.name);
		url_deinit(&url);
		free(before);
	}
	return name;
}

static struct store *open_several(const struct store_env *env,
				  const struct store_settings *settings,
				  const struct url_words *words, struct store_listener *listener)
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
	char *name = servers_name(words);

	servers->env = env;
	evtimer_assign(&servers->timer, env->base, servers_timer_cb, servers);
	servers->quorum = quorum_new(&quorum_env, name, listener);
	for (unsigned i = 0; i < words->n; i++) {
		one.url = words->words[i];
		quorum_add(servers->quorum,
			   open_one(env, &one, quorum_member_listener(servers->quorum)));
	}
	free(name);
	return servers->quorum;
}

struct store *store_open(const struct store_env *env, const struct store_settings *settings,
			 struct store_listener *listener)
{
	struct url_words words;
	struct store *store;

	words_init(&words, settings->url);
	if (words.n > 1)
		store = open_several(env, settings, &words, listener);
	else
		store = open_one(env, settings, listener);
	words_deinit(&words, strlen(settings->url));
	return store;
}
