/* SPDX-License-Identifier: MIT */
/* Parses the urls of stores. */
#include "config.h"

#include "store/url.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/number.h"
#include "proto/percent.h"

#include "proto/basics.h"
#include "util/alloc.h"
#include "util/text.h"

static const char url_forms[] =
	"redis://[user:password@]host[:port][/db], unix:///path[?db=n], "
	"redis-sentinel://host:port,.../master-name or redis-cluster://host:port,... (rediss "
	"instead of redis for TLS)";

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
	{"valkey://", "redis://", URL_REDIS, false},
	{"valkeys://", "rediss://", URL_REDIS, true},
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

enum url_parameter {
	PARAMETER_UNKNOWN,
	PARAMETER_USER,
	PARAMETER_PASSWORD,
	PARAMETER_SENTINEL_PASSWORD,
	PARAMETER_DB,
	PARAMETER_TLS,
	PARAMETER_CA,
	PARAMETER_CERT,
	PARAMETER_KEY,
	PARAMETER_SERVER_NAME,
	PARAMETER_VERIFY,
	PARAMETER_CHECK_NAME,
	PARAMETER_IGNORED,
	N_PARAMETERS
};

/* These parameters tune the connections of redis-py, ioredis or go-redis, and don't affect locks.
 */
static const char ignored_names[] =
	"family protocol client_name connectionName decode_responses encoding "
	"health_check_interval socket_keepalive keepAlive max_connections socket_timeout "
	"socket_connect_timeout connectTimeout dial_timeout read_timeout write_timeout "
	"retry_on_timeout max_retries maxRetriesPerRequest ";

/* The spellings of each parameter, with a space after each. Those with ssl_ are redis-py's. */
static const char *const parameter_names[N_PARAMETERS] = {
	[PARAMETER_UNKNOWN] = "",
	[PARAMETER_USER] = "username user ",
	[PARAMETER_PASSWORD] = "password pass ",
	[PARAMETER_SENTINEL_PASSWORD] = "sentinel_password ",
	[PARAMETER_DB] = "db virtual_host ",
	[PARAMETER_TLS] = "ssl tls ",
	[PARAMETER_CA] = "tls_ca ssl_ca_certs ",
	[PARAMETER_CERT] = "tls_cert ssl_certfile ",
	[PARAMETER_KEY] = "tls_key ssl_keyfile ",
	[PARAMETER_SERVER_NAME] = "tls_server_name ",
	[PARAMETER_VERIFY] = "tls_verify ssl_cert_reqs ",
	[PARAMETER_CHECK_NAME] = "ssl_check_hostname ",
	[PARAMETER_IGNORED] = ignored_names,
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

/* The state of url_parse(). */
struct parser {
	struct url *url; /* the result so far */
	struct url_parts parts;
	enum url_choice tls; /* the parameter ssl */
	bool may_be_secret;  /* the next parameter may be the rest of a password */
	char *unknown;	     /* gets the name of an unknown parameter that may be shown; or NULL */
	char *why;
	size_t size; /* of `why` */
};

/* Writes the error message to p->why. Return: always false. */
#define invalid(p, ...) refuse((p)->why, (p)->size, __VA_ARGS__)

void url_take_login(struct url *to, const struct url *from)
{
	free(to->user);
	secret_free(to->password);
	secret_free(to->sentinel_password);
	to->user = from->user ? xstrdup(from->user) : NULL;
	to->password = from->password ? xstrdup(from->password) : NULL;
	to->sentinel_password = from->sentinel_password ? xstrdup(from->sentinel_password) : NULL;
}

static bool same_text(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) == 0 : a == b;
}

bool url_same_tls_parameters(const struct url *a, const struct url *b)
{
	const struct url_tls *x = &a->tls_parameters, *y = &b->tls_parameters;

	return same_text(x->ca, y->ca) && same_text(x->cert, y->cert) &&
	       same_text(x->key, y->key) && same_text(x->server_name, y->server_name) &&
	       x->verify == y->verify && x->check_name == y->check_name;
}

void url_deinit(struct url *url)
{
	free(url->tls_parameters.ca);
	free(url->tls_parameters.cert);
	free(url->tls_parameters.key);
	free(url->tls_parameters.server_name);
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
 * Return: a decoded copy; NULL on failure. The message names the part of the url (@what), but does
 * not quote it, since it may be a password.
 */
static char *url_decode(struct parser *p, const char *text, const char *end, const char *what)
{
	const struct span part = {text, (size_t)(end - text)};
	char *copy = xcalloc(part.len + 1, 1);

	if (percent_decode(part, copy, part.len + 1) >= 0)
		return copy;
	free(copy);
	invalid(p, "invalid percent-encoding in the url's %s; use %%25 for a literal percent sign",
		what);
	return NULL;
}

/* As url_decode(), but hides a misplaced password, because messages show this part. */
static char *url_decode_shown(struct parser *p, const char *text, const char *end, const char *what)
{
	char *shown = text_hide_password(text, end);
	char *decoded = url_decode(p, shown, shown + strlen(shown), what);

	p->may_be_secret |= text_find_password(text, end) != NULL;
	free(shown);
	return decoded;
}

/* ------------------------------------------------------------------ parts */

static const struct kind *kind_find(const char *text, size_t len)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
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
 * Return: where the login begins, if there is one. Some people write it behind the third slash, as
 * in unix:///user:password@/path. A colon before the next slash distinguishes such a login from a
 * directory.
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

/* Splits [text, end) into the parts of a url. Never fails, even if the url is invalid. */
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

/* ------------------------------------------------------------------ login, parameters */

/* Sets a part such as the password, and takes over @value. Setting it twice is an error. */
static bool set_text(struct parser *p, char **to, char *value, const char *what)
{
	if (!value)
		return false;
	if (!*to && *value) {
		*to = value;
		return true;
	}
	secret_free(value);
	return invalid(p, *to ? "the %s is specified twice in the url" : "empty %s in the url",
		       what);
}

/* Reads the user or the password of the login. Both may be empty. */
static bool parse_login_part(struct parser *p, char **to, const char *text, const char *end,
			     const char *what)
{
	return text >= end || set_text(p, to, url_decode(p, text, end, what), what);
}

static bool parse_login(struct parser *p)
{
	const char *login = p->parts.login, *end = p->parts.login_end;
	const char *colon = find_any(login, end, ":");

	return parse_login_part(p, &p->url->user, login, colon, "user") &&
	       parse_login_part(p, &p->url->password, colon + 1, end, "password");
}

static bool parse_db(struct parser *p, const char *text, const char *end)
{
	if (p->url->db >= 0)
		return invalid(p, "the database is specified twice in the url");
	p->url->db = url_number(text, end, URL_DB_MAX);
	return p->url->db >= 0 ||
	       invalid(p, "invalid database in the url; expected a number from 0 to %d",
		       URL_DB_MAX);
}

/* Is the word among these, each of which is followed by a space? */
static bool is_one_of(struct span word, const char *words)
{
	for (const char *end; (end = strchr(words, ' ')); words = end + 1) {
		if (word.len == (size_t)(end - words) && strncasecmp(word.at, words, word.len) == 0)
			return true;
	}
	return false;
}

static enum url_parameter parameter_find(struct span name)
{
	for (enum url_parameter parameter = 0; parameter < N_PARAMETERS; parameter++) {
		if (is_one_of(name, parameter_names[parameter]))
			return parameter;
	}
	return PARAMETER_UNKNOWN;
}

static bool is_password(enum url_parameter parameter)
{
	return parameter == PARAMETER_PASSWORD || parameter == PARAMETER_SENTINEL_PASSWORD;
}

/* Also reads the values of ssl_cert_reqs. For a client, `optional` is the same as `required`. */
static bool parse_choice(struct parser *p, enum url_choice *to, const char *name, const char *value)
{
	const struct span word = {value, strlen(value)};

	if (*to != URL_UNSET)
		return invalid(p, "%s is specified twice in the url", name);
	if (is_one_of(word, "yes true on 1 required optional CERT_REQUIRED CERT_OPTIONAL "))
		*to = URL_YES;
	else if (is_one_of(word, "no false off 0 none CERT_NONE "))
		*to = URL_NO;
	return *to != URL_UNSET ||
	       invalid(p, "invalid %s in the url; expected %s", name,
		       strcasecmp(name, "ssl_cert_reqs") == 0 ? "required or none" : "yes or no");
}

static bool refuse_parameter(struct parser *p, const char *name)
{
	static const char hint[] = "remove it, or see URLS in redmutexd.ini(5)";
	const char *end = name;

	while (isalnum((unsigned char)*end) || (*end && strchr("_-.", *end)))
		end++;
	if (p->may_be_secret || *end)
		return invalid(p, "unknown parameter in the url; %s", hint);
	if (p->unknown)
		snprintf(p->unknown, URL_SHOWN_NAME_MAX + 1, "%s", name);
	return invalid(p, "unknown parameter '%.*s' in the url; %s", URL_SHOWN_NAME_MAX, name,
		       hint);
}

/* Reads one parameter of a url, which is decoded already. */
static bool parse_parameter(struct parser *p, const char *name, const char *value)
{
	struct url_tls *tls = &p->url->tls_parameters;

	switch (parameter_find((struct span){name, strlen(name)})) {
	case PARAMETER_USER:
		return set_text(p, &p->url->user, xstrdup(value), "user");
	case PARAMETER_PASSWORD:
		p->may_be_secret = true;
		return set_text(p, &p->url->password, xstrdup(value), "password");
	case PARAMETER_SENTINEL_PASSWORD:
		p->may_be_secret = true;
		if (p->url->scheme != URL_SENTINEL)
			return invalid(p, "sentinel_password requires a redis-sentinel:// url");
		return set_text(p, &p->url->sentinel_password, xstrdup(value), "sentinel password");
	case PARAMETER_DB:
		return parse_db(p, value, value + strlen(value));
	case PARAMETER_TLS:
		return parse_choice(p, &p->tls, name, value);
	case PARAMETER_CA:
		return set_text(p, &tls->ca, xstrdup(value), "CA file");
	case PARAMETER_CERT:
		return set_text(p, &tls->cert, xstrdup(value), "certificate file");
	case PARAMETER_KEY:
		return set_text(p, &tls->key, xstrdup(value), "key file");
	case PARAMETER_SERVER_NAME:
		return set_text(p, &tls->server_name, xstrdup(value), "server name");
	case PARAMETER_VERIFY:
		return parse_choice(p, &tls->verify, name, value);
	case PARAMETER_CHECK_NAME:
		return parse_choice(p, &tls->check_name, name, value);
	case PARAMETER_IGNORED:
		return true;
	default:
		return refuse_parameter(p, name);
	}
}

/* Parses name=value&name=value. */
static bool parse_query(struct parser *p)
{
	if (!p->parts.query || !*p->parts.query)
		return true;
	p->may_be_secret |= strchr(p->parts.query, '@') != NULL;
	for (const char *query = p->parts.query; query;) {
		const char *end = strchrnul(query, '&'), *equals = find_any(query, end, "=");
		char *name, *value;
		bool good;

		if (equals == end)
			return invalid(p,
				       "invalid query in the url; expected name=value after '?'");
		name = url_decode(p, query, equals, "parameters");
		if (!name)
			return false;
		if (is_password(parameter_find((struct span){name, strlen(name)})))
			value = url_decode(p, equals + 1, end, "parameters");
		else
			value = url_decode_shown(p, equals + 1, end, "parameters");
		good = value && parse_parameter(p, name, value);
		free(name);
		secret_free(value);
		if (!good)
			return false;
		query = *end ? end + 1 : NULL;
	}
	return true;
}

/* ------------------------------------------------------------------ hosts and paths */

/*
 * Parses host[:port]. An IPv6 address stands in brackets. Nothing may follow before @end.
 * @port: stays as it is if the text has none
 */
static bool parse_host(struct parser *p, const char *text, const char *end, char **host, int *port)
{
	const char *host_end = find_any(text, end, *text == '[' ? "]" : ":"), *tail = host_end;

	if (find_any(text, end, ",") < end)
		return invalid(p, "this url scheme accepts only one host; separate urls with "
				  "spaces, not commas");
	if (*text == '[') {
		if (host_end == end)
			return invalid(p, "missing ']' after the IPv6 address in the url");
		text++;
		tail++;
	}
	if (text == host_end)
		return invalid(p, "missing host in the url; expected host[:port]");
	if (tail < end)
		*port = *tail == ':' ? url_number(tail + 1, end, 65535) : -1;
	if (*port < 1)
		return invalid(p, "the url's port must be a number from 1 to 65535 (put an IPv6 "
				  "address in [ ], and a password before '@')");
	*host = url_decode_shown(p, text, host_end, "host");
	return *host != NULL;
}

/* Parses host[:port],host[:port],... */
static bool parse_hosts(struct parser *p, int default_port)
{
	struct url *url = p->url;

	url->hosts = xcalloc(URL_HOSTS_MAX, sizeof(*url->hosts));
	for (const char *text = p->parts.hosts, *end; text <= p->parts.hosts_end; text = end + 1) {
		struct url_host *host = &url->hosts[url->n_hosts];

		if (url->n_hosts == URL_HOSTS_MAX)
			return invalid(p, "too many servers in the url (limit %d)", URL_HOSTS_MAX);
		end = find_any(text, p->parts.hosts_end, ",");
		host->port = default_port;
		if (!parse_host(p, text, end, &host->host, &host->port))
			return false;
		url->n_hosts++;
	}
	return true;
}

/* Parses the rest of the path, the number of the database: /db or /db/. Celery writes // for none.
 */
static bool parse_path_db(struct parser *p, const char *rest)
{
	const char *end = p->parts.path_end;

	if (end - rest > 1 && end[-1] == '/')
		end--;
	return end - rest < 2 || parse_db(p, rest + 1, end);
}

/* Parses /master[/db]. */
static bool parse_master(struct parser *p)
{
	const char *name = p->parts.path + (p->parts.path < p->parts.path_end);
	const char *end = find_any(name, p->parts.path_end, "/");

	if (name == end || url_number(name, end, URL_DB_MAX) >= 0)
		return invalid(p, "missing master name; expected "
				  "redis-sentinel://host:port,host:port/master-name[/db]");
	p->url->master = url_decode_shown(p, name, end, "master name");
	return p->url->master && parse_path_db(p, end);
}

static bool parse_socket_path(struct parser *p)
{
	if (p->parts.hosts < p->parts.hosts_end || p->parts.path == p->parts.path_end)
		return invalid(p, "a unix:// url needs an absolute path: unix:///path[?db=n]");
	p->url->path = url_decode(p, p->parts.path, p->parts.path_end, "path");
	if (p->url->path && strlen(p->url->path) > URL_PATH_MAX)
		return invalid(p, "the socket path is longer than %d bytes", URL_PATH_MAX);
	return p->url->path != NULL;
}

/* Parses the hosts and the path, whose form depends on the scheme. */
static bool parse_address(struct parser *p)
{
	struct url *url = p->url;

	switch (url->scheme) {
	case URL_UNIX:
		return parse_socket_path(p);
	case URL_SENTINEL:
		return parse_hosts(p, URL_SENTINEL_PORT) && parse_master(p);
	case URL_CLUSTER:
		return parse_hosts(p, URL_REDIS_PORT) && parse_path_db(p, p->parts.path);
	default:
		url->port = URL_REDIS_PORT;
		return parse_host(p, p->parts.hosts, p->parts.hosts_end, &url->host, &url->port) &&
		       parse_path_db(p, p->parts.path);
	}
}

/* ------------------------------------------------------------------ a whole url */

/* Return: ",password=" in a connection string such as Azure's, host:6380,password=...,ssl=True. */
static const char *find_connection_password(const char *text, const char *end)
{
	static const char mark[] = ",password=";

	if (memmem(text, (size_t)(find_any(text, end, ",") - text), "://", 3))
		return NULL;
	for (; (size_t)(end - text) >= strlen(mark); text++) {
		if (strncasecmp(text, mark, strlen(mark)) == 0)
			return text;
	}
	return NULL;
}

/* Is [text, end) a host and a port, and so safe to show? */
static bool is_host_and_port(const char *text, const char *end)
{
	for (const char *at = text; at < end; at++) {
		if (!isalnum((unsigned char)*at) && !strchr("._-:[]", *at))
			return false;
	}
	return find_any(text, end, ":") < end && end[-1] != ']' && looks_like_host(text, end);
}

/* Refuses a text without a known scheme. If it begins with host:port, shows the url to write. */
static bool refuse_scheme(struct parser *p)
{
	const struct url_parts *parts = &p->parts;
	const char *text = parts->start;
	const bool has_password = find_connection_password(text, parts->end);
	const char *host = has_password ? text : parts->hosts;
	const char *end = find_any(host, parts->end, ",/?");
	const char *login = has_password || parts->login ? ":PASSWORD@" : "";
	const int len = (int)(end - host);

	if (strstr(text, "://") || !is_host_and_port(host, end))
		return invalid(p, "unknown url scheme; expected %s",
			       url_means_local(text) ? "local:" : url_forms);
	if (strcasestr(end, ",ssl=true"))
		return invalid(p, "expected a url, not a connection string; write rediss://%s%.*s",
			       login, len, host);
	return invalid(p, "the url has no scheme; write redis://%s%.*s, or rediss:// for TLS",
		       login, len, host);
}

/* Return: the kind of url that is the same as @kind, but with TLS, or NULL if there is none. */
static const struct kind *kind_with_tls(const struct kind *kind)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		if (kinds[i].scheme == kind->scheme && kinds[i].tls)
			return &kinds[i];
	}
	return NULL;
}

/* Decides about TLS. A url that looks encrypted, but would not be, is an error. */
static bool settle_tls(struct parser *p)
{
	struct url *url = p->url;

	if (p->tls == URL_NO && p->parts.kind->tls)
		return invalid(p, "the url's scheme turns TLS on, but a parameter turns it off");
	if (p->tls == URL_YES)
		p->parts.kind = kind_with_tls(p->parts.kind);
	if (!p->parts.kind)
		return invalid(p, "a unix:// url cannot use TLS");
	url->tls = p->parts.kind->tls;
	url->sentinel_tls = url->tls && url->scheme == URL_SENTINEL;
	if (!url->tls && !url_same_tls_parameters(url, &(struct url){0}))
		return invalid(p, "the url has TLS parameters, but does not use TLS; write rediss "
				  "instead of redis");
	if (url->tls_parameters.key && !url->tls_parameters.cert)
		return invalid(p, "the url has a key file, but no certificate file");
	return true;
}

static bool parse_url(struct parser *p)
{
	const struct url_parts *parts = &p->parts;
	struct url *url = p->url;
	char db[24] = "", *address;
	bool db_is_in_path;

	for (const char *c = parts->start; *c; c++) {
		if (*c <= ' ' || *c > '~')
			return invalid(
				p,
				"spaces and non-ASCII characters in a url must be percent-encoded");
	}
	if (!parts->kind)
		return refuse_scheme(p);
	url->scheme = parts->kind->scheme;
	if (url->scheme == URL_LOCAL) {
		url->name = xstrdup(parts->kind->name);
		return true;
	}
	if (parts->is_ambiguous)
		return invalid(p, "ambiguous url with '@' after the first '/'; in a username or "
				  "password, encode '/' as %%2F, '#' as %%23 and '@' as %%40");
	if (strchr(parts->hosts, '#'))
		return invalid(p, "the url must not have a fragment; encode '#' as %%23");
	if ((parts->login && !parse_login(p)) || !parse_address(p))
		return false;
	db_is_in_path = url->db >= 0;
	if (!parse_query(p) || !settle_tls(p))
		return false;
	/* The name for people has no login, and no parameter but the database. */
	if (!db_is_in_path && url->db > 0)
		snprintf(db, sizeof(db), "?db=%d", url->db);
	address = text_hide_password(parts->hosts, parts->path_end);
	url->name = xasprintf("%s%s%s", parts->kind->name, address, db);
	free(address);
	return true;
}

bool url_parse(struct url *url, const char *text, char *why, size_t size)
{
	struct parser p = {
		.url = url,
		.parts = url_split(text, text + strlen(text)),
		.why = why,
		.size = size,
	};

	*url = (struct url){.db = -1}; /* -1: no database was given so far */
	if (!parse_url(&p)) {
		url_deinit(url);
		return false;
	}
	if (url->db < 0)
		url->db = 0;
	return true;
}

bool url_find_unknown_parameter(const char *text, char name[URL_SHOWN_NAME_MAX + 1])
{
	struct url url = {.db = -1};
	char why[256];
	struct parser p = {
		.url = &url,
		.parts = url_split(text, text + strlen(text)),
		.unknown = name,
		.why = why,
		.size = sizeof(why),
	};

	name[0] = '\0';
	parse_url(&p);
	url_deinit(&url);
	return name[0] != '\0';
}

char *url_parameter_names(void)
{
	char *names = xstrdup("");

	for (enum url_parameter parameter = 0; parameter < PARAMETER_IGNORED; parameter++) {
		char *before = names;

		names = xasprintf("%s%s", before, parameter_names[parameter]);
		free(before);
	}
	return names;
}

size_t url_query_offset(const char *url)
{
	return (size_t)(url_split(url, url + strlen(url)).path_end - url);
}

bool url_means_local(const char *url)
{
	return strcasecmp(url, "local") == 0 || strncasecmp(url, "local:", strlen("local:")) == 0;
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
	const enum url_parameter parameter =
		parameter_find((struct span){name, (size_t)(name_end - name)});

	if (parameter == PARAMETER_UNKNOWN || is_password(parameter))
		return false;
	if (text_find_password(name, end))
		return false;
	return name_end < end && !memchr(name, '#', (size_t)(end - name));
}

/* Appends a url with `***` in place of secrets, and of parts that can't be understood. */
static char *url_put_masked(char *out, const char *text, const char *url_end)
{
	const struct url_parts p = url_split(text, url_end);
	const char *colon, *misplaced, *at = p.query;

	out = put(out, p.start, p.login ? p.login : p.hosts);
	if (p.is_ambiguous)
		return stpcpy(out, "***");
	if (p.login) {
		colon = find_any(p.login, p.login_end, ":");
		misplaced = text_find_password(p.login, colon);
		if (misplaced)
			return stpcpy(put(out, p.login, misplaced), "***");
		out = put(out, p.login, colon);
		out = stpcpy(out, colon < p.login_end ? ":***@" : "@");
	}
	misplaced = text_find_password(p.hosts, p.path_end);
	if (misplaced)
		return stpcpy(put(out, p.hosts, misplaced), "***");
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
		const char *password = find_connection_password(at, end);

		out = url_put_masked(out, at, password ? password : end);
		if (password)
			out = stpcpy(out, ",password=***");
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
