/* SPDX-License-Identifier: MIT */
/* Parses the urls of stores. */
#include "config.h"

#include "store/url.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/name.h"

#include "util/alloc.h"
#include "util/text.h"

static const char url_forms[] =
	"local:, redis://[user:password@]host[:port][/db], unix:///path[?db=n], "
	"redis-sentinel://host:port,.../master-name, redis-cluster://host:port,..., or one that "
	"begins with rediss for TLS";

/* A kind of url, recognised by its beginning. */
struct kind {
	const char *start; /* the beginning of the url, such as redis:// */
	const char *name;  /* the usual spelling of `start`, for messages */
	enum url_scheme scheme;
	bool tls;
};

static const struct kind kinds[] = {
	{"local:", "local:", URL_LOCAL, false},
	{"redis://", "redis://", URL_REDIS, false},
	{"rediss://", "rediss://", URL_REDIS, true},
	{"unix://", "unix://", URL_UNIX, false},
	{"redis+socket://", "unix://", URL_UNIX, false},
	{"redis+unix://", "unix://", URL_UNIX, false},
	{"redis-sentinel://", "redis-sentinel://", URL_SENTINEL, false},
	{"redis+sentinel://", "redis-sentinel://", URL_SENTINEL, false},
	{"rediss-sentinel://", "rediss-sentinel://", URL_SENTINEL, true},
	{"rediss+sentinel://", "rediss-sentinel://", URL_SENTINEL, true},
	{"redis-cluster://", "redis-cluster://", URL_CLUSTER, false},
	{"rediss-cluster://", "rediss-cluster://", URL_CLUSTER, true},
};

/* The parts of one url: scheme login@ hosts path ?query. The pointers point into the url. */
struct url_parts {
	const struct kind *kind; /* NULL: unknown */
	const char *start;
	const char *login, *login_end; /* NULL: none */
	const char *hosts, *hosts_end;
	const char *path, *path_end; /* begins with a slash, or is empty */
	const char *query;	     /* the text after the question mark; NULL: none */
	const char *end;
	bool is_ambiguous; /* the host may end at the first slash, or begin after the last `@` */
};

void url_take_login(struct url *to, const struct url *from)
{
	free(to->user);
	secret_free(to->password);
	to->user = from->user ? xstrdup(from->user) : NULL;
	to->password = from->password ? xstrdup(from->password) : NULL;
}

void url_deinit(struct url *url)
{
	free(url->name);
	free(url->host);
	free(url->path);
	for (unsigned i = 0; i < url->n_hosts; i++)
		free(url->hosts[i].host);
	free(url->hosts);
	free(url->master);
	url_take_login(url, &(struct url){0});
	*url = (struct url){0};
}

/* Reads [text, end) as a decimal number. Return: -1 if it is no number, or larger than @max. */
static int url_number(const char *text, const char *end, int max)
{
	int64_t number;

	return number_parse((struct span){text, (size_t)(end - text)}, 0, max, &number)
		       ? (int)number
		       : -1;
}

/*
 * Return: a decoded copy; NULL on failure. Then @why says in which part of the url the fault is
 * (@what), but does not quote the part, which may be a password.
 */
static char *url_decode(const char *text, const char *end, const char *what, char *why, size_t size)
{
	const struct span part = {text, (size_t)(end - text)};
	char *copy = xcalloc(part.len + 1, 1);

	if (percent_decode(part, copy, part.len + 1) >= 0)
		return copy;
	free(copy);
	refuse(why, size,
	       "a percent sign in the url's %s is not followed by two hexadecimal digits "
	       "(write %%25 for a percent sign)",
	       what);
	return NULL;
}

/* ------------------------------------------------------------------ parts */

static const struct kind *kind_find(const char *text, size_t len)
{
	for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
		if (strlen(kinds[i].start) == len && strncasecmp(kinds[i].start, text, len) == 0)
			return &kinds[i];
	}
	return NULL;
}

/* Return: the first of these bytes in [text, end), or `end`. */
static const char *find_any(const char *text, const char *end, const char *bytes)
{
	while (text < end && !strchr(bytes, *text))
		text++;
	return text;
}

/* Is [text, end) a possible host, with or without a port, rather than part of a login? */
static bool looks_like_host(const char *text, const char *end)
{
	const char *bracket = memrchr(text, ']', (size_t)(end - text));
	const char *tail = bracket ? bracket : text;
	const char *colon = memrchr(tail, ':', (size_t)(end - tail));

	return text < end && (!colon || url_number(colon + 1, end, 65535) > 0);
}

/*
 * Where the login may begin. Some people write it behind the third slash, as in
 * unix:///user:password@/path. The first directory of a real path has no colon.
 */
static const char *login_start(const char *text, const char *end)
{
	const char *first = text, *segment_end;

	while (first < end && *first == '/')
		first++;
	segment_end = find_any(first, end, "/?#");
	return memchr(first, ':', (size_t)(segment_end - first)) &&
			       memchr(first, '@', (size_t)(end - first))
		       ? first
		       : text;
}

/*
 * Finds the end of the login. By RFC 3986, login and host end before the first of `/?#`. But
 * earlier releases accepted these bytes in passwords. So if the text before the first of them can't
 * be a host, the login ends at the last `@` of the whole url.
 */
static void split_login(struct url_parts *p, const char *text)
{
	const char *stop = find_any(text, p->end, "/?#");
	const char *query = find_any(stop, p->end, "?");
	const char *at = memrchr(text, '@', (size_t)(stop - text));
	const char *last = memrchr(text, '@', (size_t)(p->end - text));
	const char *host = at ? at + 1 : text;
	const bool is_path = p->kind && p->kind->scheme == URL_UNIX;

	if (text < p->end && *text == '/')
		at = NULL; /* the path of a socket, which may contain an `@` */
	else if (last != at && !(is_path ? at && host == stop : looks_like_host(host, stop)))
		at = last;
	else if (last != at)
		p->is_ambiguous = memchr(stop, '@', (size_t)(query - stop));
	p->login = at ? text : NULL;
	p->login_end = at;
	p->hosts = at ? at + 1 : text;
}

/* Splits [text, end), which may be no valid url. */
static struct url_parts url_split(const char *text, const char *end)
{
	const char *slashes = memmem(text, (size_t)(end - text), "://", 3);
	struct url_parts p = {.start = text, .end = end};

	if (!slashes && (size_t)(end - text) == strlen("local:"))
		p.kind = kind_find(text, (size_t)(end - text));
	if (slashes) {
		text = slashes + 3;
		p.kind = kind_find(p.start, (size_t)(text - p.start));
	}
	split_login(&p, login_start(text, end));
	p.hosts_end = p.path = find_any(p.hosts, end, "/?#");
	p.path_end = find_any(p.path, end, "?#");
	p.query = p.path_end < end ? p.path_end + 1 : NULL;
	return p;
}

/* ------------------------------------------------------------------ login, database */

/* Takes over @value. A second value is a fault, even if it is the same. */
static bool url_set_text(char **to, char *value, const char *what, char *why, size_t size)
{
	if (!value)
		return false;
	if (!*to && *value) {
		*to = value;
		return true;
	}
	secret_free(value);
	return *to ? refuse(why, size, "the url says its %s twice", what)
		   : refuse(why, size, "the url's %s is empty", what);
}

static bool url_parse_login(struct url *url, const struct url_parts *p, char *why, size_t size)
{
	const char *colon, *user_end;

	if (!p->login)
		return true;
	colon = memchr(p->login, ':', (size_t)(p->login_end - p->login));
	user_end = colon ? colon : p->login_end;
	if (user_end > p->login &&
	    !url_set_text(&url->user, url_decode(p->login, user_end, "user", why, size), "user",
			  why, size))
		return false;
	return !colon || colon + 1 == p->login_end ||
	       url_set_text(&url->password,
			    url_decode(colon + 1, p->login_end, "password", why, size), "password",
			    why, size);
}

static bool url_set_db(struct url *url, const char *text, const char *end, char *why, size_t size)
{
	if (url->db >= 0)
		return refuse(why, size, "the url says its database twice");
	url->db = url_number(text, end, URL_DB_MAX);
	return url->db >= 0 ||
	       refuse(why, size, "the url's database must be a number of at most %d", URL_DB_MAX);
}

static bool is_one_of(const char *name, const char *a, const char *b)
{
	return strcmp(name, a) == 0 || strcmp(name, b) == 0;
}

/* Reads one parameter of a url, which is decoded already. Takes over @value. */
static bool url_parse_parameter(struct url *url, const char *name, char *value, char *why,
				size_t size)
{
	bool good;

	if (is_one_of(name, "username", "user"))
		return url_set_text(&url->user, value, "user", why, size);
	if (is_one_of(name, "password", "pass"))
		return url_set_text(&url->password, value, "password", why, size);
	if (is_one_of(name, "db", "virtual_host"))
		good = url_set_db(url, value, value + strlen(value), why, size);
	else
		good = refuse(why, size,
			      "the url has a parameter other than db, username and "
			      "password");
	secret_free(value);
	return good;
}

/* Parses name=value&name=value. */
static bool url_parse_query(struct url *url, const char *query, char *why, size_t size)
{
	while (query) {
		const char *end = query + strcspn(query, "&");
		const char *equals = memchr(query, '=', (size_t)(end - query));
		char *name, *value;
		bool good;

		if (!equals)
			return refuse(why, size, "what follows the url's ? is to be name=value");
		name = url_decode(query, equals, "parameters", why, size);
		value = name ? url_decode(equals + 1, end, "parameters", why, size) : NULL;
		good = value && url_parse_parameter(url, name, value, why, size);
		free(name);
		if (!good)
			return false;
		query = *end ? end + 1 : NULL;
	}
	return true;
}

/* ------------------------------------------------------------------ hosts and paths */

/* Parses host[:port]. An IPv6 address stands in brackets. Nothing may follow before @end. */
static bool url_parse_host(const char *text, const char *end, int default_port, char **host,
			   int *port, char *why, size_t size)
{
	const char *host_end, *tail;

	if (memchr(text, ',', (size_t)(end - text)))
		return refuse(why, size,
			      "a url of this kind has one host: several urls are "
			      "separated by spaces, not by commas");
	if (*text == '[') {
		host_end = memchr(text, ']', (size_t)(end - text));
		if (!host_end)
			return refuse(why, size, "the ] after the url's address is missing");
		text++;
		tail = host_end + 1;
	} else {
		host_end = memchr(text, ':', (size_t)(end - text));
		if (!host_end)
			host_end = end;
		tail = host_end;
	}
	if (text == host_end)
		return refuse(why, size, "the url's host is missing; expected host[:port]");
	*port = default_port;
	if (tail < end)
		*port = *tail == ':' ? url_number(tail + 1, end, 65535) : -1;
	if (*port < 1)
		return refuse(why, size,
			      "the url's port must be a number from 1 to 65535 (an IPv6 address "
			      "stands in [ ], a password before an @)");
	for (const char *at = text; at < host_end; at++)
		if (!isalnum((unsigned char)*at) && !strchr("._-:%", *at))
			return refuse(why, size,
				      "the url's host has a character that no host can have: "
				      "several urls are separated by spaces, and nothing is filled "
				      "in for a placeholder");
	*host = url_decode(text, host_end, "host", why, size);
	return *host != NULL;
}

/* Parses host[:port],host[:port],... */
static bool url_parse_hosts(struct url *url, const struct url_parts *p, int default_port, char *why,
			    size_t size)
{
	const char *text = p->hosts;

	url->hosts = xcalloc(URL_HOSTS_MAX, sizeof(*url->hosts));
	for (;;) {
		const char *comma = memchr(text, ',', (size_t)(p->hosts_end - text));
		struct url_host *host = &url->hosts[url->n_hosts];

		if (url->n_hosts == URL_HOSTS_MAX)
			return refuse(why, size, "the url names more than %d servers",
				      URL_HOSTS_MAX);
		if (!url_parse_host(text, comma ? comma : p->hosts_end, default_port, &host->host,
				    &host->port, why, size))
			return false;
		url->n_hosts++;
		if (!comma)
			return true;
		text = comma + 1;
	}
}

/* Parses the number of the database: /db or /db/. It may be missing. */
static bool url_parse_path_db(struct url *url, const char *path, const char *end, char *why,
			      size_t size)
{
	if (end - path > 2 && end[-1] == '/')
		end--;
	return end - path < 2 || url_set_db(url, path + 1, end, why, size);
}

/* Parses /master[/db]. */
static bool url_parse_master(struct url *url, const struct url_parts *p, char *why, size_t size)
{
	const char *name = p->path < p->path_end ? p->path + 1 : p->path;
	const char *end = memchr(name, '/', (size_t)(p->path_end - name));

	if (!end)
		end = p->path_end;
	if (name == end || url_number(name, end, URL_DB_MAX) >= 0)
		return refuse(why, size,
			      "the master's name is missing; expected "
			      "redis-sentinel://host:port,host:port/master-name[/db]");
	url->master = url_decode(name, end, "master's name", why, size);
	return url->master && url_parse_path_db(url, end, p->path_end, why, size);
}

static bool url_parse_path(struct url *url, const struct url_parts *p, char *why, size_t size)
{
	if (p->hosts < p->hosts_end || p->path == p->path_end)
		return refuse(why, size,
			      "a unix:// url needs an absolute path: unix:///path[?db=n]");
	url->path = url_decode(p->path, p->path_end, "path", why, size);
	if (url->path && strlen(url->path) > URL_PATH_MAX)
		return refuse(why, size, "a socket's path has at most %d bytes", URL_PATH_MAX);
	return url->path != NULL;
}

/* Parses the hosts and the path, whose form depends on the scheme. */
static bool url_parse_place(struct url *url, const struct url_parts *p, char *why, size_t size)
{
	switch (url->scheme) {
	case URL_UNIX:
		return url_parse_path(url, p, why, size);
	case URL_SENTINEL:
		return url_parse_hosts(url, p, URL_SENTINEL_PORT, why, size) &&
		       url_parse_master(url, p, why, size);
	case URL_CLUSTER:
		return url_parse_hosts(url, p, URL_REDIS_PORT, why, size) &&
		       url_parse_path_db(url, p->path, p->path_end, why, size);
	default:
		return url_parse_host(p->hosts, p->hosts_end, URL_REDIS_PORT, &url->host,
				      &url->port, why, size) &&
		       url_parse_path_db(url, p->path, p->path_end, why, size);
	}
}

/* Makes the name for people: no login, and no parameter but the database. */
static char *url_make_name(const struct url *url, const struct url_parts *p, bool shows_db)
{
	char db[24] = "";

	if (!shows_db && url->db > 0)
		snprintf(db, sizeof(db), "?db=%d", url->db);
	return xasprintf("%s%.*s%s", p->kind->name, (int)(p->path_end - p->hosts), p->hosts, db);
}

/* ------------------------------------------------------------------ a whole url */

static bool url_parse_parts(struct url *url, const struct url_parts *p, char *why, size_t size)
{
	bool in_path;

	for (const char *c = p->start; *c; c++) {
		if (*c <= ' ' || *c > '~')
			return refuse(why, size,
				      "a url has no spaces and nothing but ASCII in it "
				      "(percent-encode what else is needed)");
	}
	if (!p->kind)
		return refuse(why, size, "the url is of an unknown kind; expected %s", url_forms);
	url->scheme = p->kind->scheme;
	url->tls = p->kind->tls;
	url->sentinel_tls = url->tls && url->scheme == URL_SENTINEL;
	if (url->scheme == URL_LOCAL) {
		url->name = xstrdup(p->kind->name);
		return true;
	}
	if (p->is_ambiguous)
		return refuse(why, size,
			      "the url can be read in two ways, for an @ follows its first "
			      "slash: in a user and a password write %%2F for a /, %%23 "
			      "for a # and %%40 for an @");
	if (strchr(p->hosts, '#'))
		return refuse(why, size, "a url of a store has no fragment (write %%23 for a #)");
	if (!url_parse_login(url, p, why, size) || !url_parse_place(url, p, why, size))
		return false;
	in_path = url->db >= 0;
	if (!url_parse_query(url, p->query, why, size))
		return false;
	url->name = url_make_name(url, p, in_path);
	return true;
}

bool url_parse(struct url *url, const char *text, char *why, size_t size)
{
	const struct url_parts p = url_split(text, text + strlen(text));

	*url = (struct url){.db = -1}; /* -1: no database was given so far */
	if (!url_parse_parts(url, &p, why, size)) {
		url_deinit(url);
		return false;
	}
	if (url->db < 0)
		url->db = 0;
	return true;
}

bool url_is_cluster(const char *url)
{
	const struct url_parts p = url_split(url, url + strlen(url));

	return p.kind && p.kind->scheme == URL_CLUSTER;
}

/* ------------------------------------------------------------------ hiding passwords */

static char *put(char *out, const char *from, const char *to)
{
	return mempcpy(out, from, (size_t)(to - from));
}

/* Is this parameter known to be no secret? Unknown ones may be. */
static bool parameter_is_harmless(const char *name, const char *name_end, const char *end)
{
	static const char *const harmless[] = {"db", "virtual_host", "user", "username"};
	const size_t len = (size_t)(name_end - name);

	for (size_t i = 0; name_end < end && i < sizeof(harmless) / sizeof(*harmless); i++)
		if (strlen(harmless[i]) == len && memcmp(harmless[i], name, len) == 0)
			return !memchr(name, '#', (size_t)(end - name));
	return false;
}

/* Appends a url with `***` in place of secrets, and of parts that can't be understood. */
static char *url_put_masked(char *out, const char *text, const char *url_end)
{
	const struct url_parts p = url_split(text, url_end);
	const char *colon, *at = p.query;

	out = put(out, p.start, p.login ? p.login : p.hosts);
	if (p.is_ambiguous)
		return stpcpy(out, "***");
	if (p.login) {
		colon = find_any(p.login, p.login_end, ":");
		if (colon < p.login_end)
			out = stpcpy(put(out, p.login, colon + 1), "***");
		else
			out = put(out, p.login, p.login_end);
		*out++ = '@';
	}
	out = put(out, p.hosts, p.path_end);
	if (at)
		*out++ = at[-1];
	while (at && at < p.end) {
		const char *end = find_any(at, p.end, "&;"), *name_end = find_any(at, end, "=");

		if (name_end < end)
			out = put(out, at, name_end + 1);
		out = parameter_is_harmless(at, name_end, end) ? put(out, name_end + 1, end)
							       : stpcpy(out, "***");
		if (end < p.end)
			*out++ = *end++;
		at = end;
	}
	return out;
}

char *url_mask(const char *urls)
{
	/* The copy may get longer, since `***` may replace an empty or one-byte password. */
	char *text = xcalloc(4 * strlen(urls) + 4, 1), *out = text;

	for (const char *at = urls; *at;) {
		const char *end = at + strcspn(at, " ");

		out = url_put_masked(out, at, end);
		if (*end == ' ')
			*out++ = *end++;
		at = end;
	}
	return text;
}

bool url_has_password(const char *urls)
{
	char *masked = url_mask(urls);
	const bool has_password = strcmp(masked, urls) != 0;

	free(masked);
	return has_password;
}

/* ------------------------------------------------------------------ keyspaces */

static int text_compare(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Sorts the texts, and joins them with @mark after each. Frees the texts. */
static char *join_sorted(char **texts, size_t n, char mark)
{
	char *joined = xstrdup("");

	qsort(texts, n, sizeof(*texts), text_compare);
	for (size_t i = 0; i < n; i++) {
		char *before = joined;

		joined = xasprintf("%s%s%c", before, texts[i], mark);
		free(before);
		free(texts[i]);
	}
	return joined;
}

static char *host_keyspace(const char *host, int port)
{
	char *text = xasprintf("%s:%d", host, port);

	for (char *at = text; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	return text;
}

/* See urls_keyspace(). For sentinels and clusters, the text is the same with and without TLS. */
static char *url_keyspace(const char *text)
{
	char *hosts[URL_HOSTS_MAX], *joined, *keyspace, why[256];
	struct url url;

	if (!url_parse(&url, text, why, sizeof(why)))
		return xstrdup(text);
	for (unsigned i = 0; i < url.n_hosts; i++)
		hosts[i] = host_keyspace(url.hosts[i].host, url.hosts[i].port);
	if (url.host)
		hosts[0] = host_keyspace(url.host, url.port);
	joined = join_sorted(hosts, url.host ? 1 : url.n_hosts, ',');
	keyspace = xasprintf("%d%s %s%s%s %d", url.scheme, url.host && url.tls ? "s" : "", joined,
			     url.path ? url.path : "", url.master ? url.master : "", url.db);
	free(joined);
	url_deinit(&url);
	return keyspace;
}

char *urls_keyspace(const char *urls)
{
	char *copy = xstrdup(urls), *rest = copy, **keyspaces, *joined;
	size_t n = 1;

	for (const char *at = urls; (at = strchr(at, ' ')); at++)
		n++;
	keyspaces = xcalloc(n, sizeof(*keyspaces));
	n = 0;
	do
		keyspaces[n++] = url_keyspace(strsep(&rest, " "));
	while (rest);
	joined = join_sorted(keyspaces, n, '\n');
	free(keyspaces);
	explicit_bzero(copy, strlen(urls));
	free(copy);
	return joined;
}
