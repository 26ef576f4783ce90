/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_URL_H
#define REDMUTEXD_STORE_URL_H
/* The urls of stores. */
#include <stddef.h>

enum url_scheme {
	URL_LOCAL,    /* local: */
	URL_REDIS,    /* redis://[user:pass@]host[:port][/db], or rediss:// */
	URL_UNIX,     /* unix:///path[?db=n], or unix://[user:pass@]/path */
	URL_SENTINEL, /* redis-sentinel://host:port,host:port/master-name[/db], or rediss-... */
	URL_CLUSTER,  /* redis-cluster://host:port,host:port, or rediss-cluster:// */
};

constexpr int URL_REDIS_PORT = 6379;
constexpr int URL_SENTINEL_PORT = 26379;
constexpr int URL_HOSTS_MAX = 64;
constexpr int URL_PATH_MAX = 107;
constexpr int URL_DB_MAX = 1000000;

/* One server of several. */
struct url_host {
	char *host;
	int port;
};

enum url_choice { URL_UNSET, URL_YES, URL_NO };

/* The TLS parameters of a url. Each overrides the store's setting with that name. */
struct url_tls {
	char *ca, *cert, *key, *server_name;
	enum url_choice verify;
	enum url_choice check_name; /* URL_NO: a trusted certificate for any host is accepted */
};

/* Strings are owned, and NULL if the url does not have that part. */
struct url {
	enum url_scheme scheme;
	char *name;		/* for people: without user and password */
	char *host;		/* URL_REDIS: a name or a numeric address, without brackets */
	int port;		/* URL_REDIS */
	bool tls;		/* rediss...: the servers that keep the locks speak TLS */
	bool sentinel_tls;	/* rediss-sentinel://: the sentinels speak TLS, too */
	char *path;		/* URL_UNIX */
	struct url_host *hosts; /* URL_SENTINEL, URL_CLUSTER: at least one */
	unsigned n_hosts;
	char *master; /* URL_SENTINEL: the master's name */
	int db;
	char *user;
	char *password;
	char *sentinel_password; /* URL_SENTINEL */
	struct url_tls tls_parameters;
};

/*
 * url_parse - parse one url
 * @why: on failure, what is wrong and what is expected; never shows a password
 *
 * The schemes and parameters of other programs are accepted; url.c has their tables. `%XX` is
 * decoded everywhere, and another percent sign is an error. A plus sign stays as it is. A part that
 * is given twice is an error. A host ends at the first `/`, `?` or `#`, as RFC 3986 says. A
 * password may contain these bytes if there is only one way to read the url.
 *
 * Return: false on an error. @url is empty then, and needs no url_deinit().
 */
bool url_parse(struct url *url, const char *text, char *why, size_t size);
void url_deinit(struct url *url);

constexpr int URL_SHOWN_NAME_MAX = 40;
/* True if url_parse() fails for an unknown parameter, whose @name cannot be part of a password. */
bool url_find_unknown_parameter(const char *text, char name[URL_SHOWN_NAME_MAX + 1]);
/* Return: the names of the parameters that have an effect, separated by spaces; to be freed. */
[[nodiscard]] char *url_parameter_names(void);

/* False for a host such as `$HOST`. url_parse() accepts it, but it is never looked up. */
bool url_host_is_valid(const char *host);
/* True if the url names hosts, and all of them are such. */
bool url_has_no_valid_host(const struct url *url);
void url_take_login(struct url *to, const struct url *from);
/* Return: the position of the `?` before the parameters, or the length of a url without any. */
size_t url_query_offset(const char *url);
bool url_same_tls_parameters(const struct url *a, const struct url *b);

/* Are certificates verified? @setting_skips: the store's setting, which the url may override */
static inline bool url_verifies(const struct url *url, bool setting_skips)
{
	return url->tls_parameters.verify == URL_UNSET ? !setting_skips
						       : url->tls_parameters.verify == URL_YES;
}

/*
 * The following functions take the value of the setting `url`: one url or several, separated by
 * single spaces, valid or not.
 */

/*
 * url_mask - copy urls with `***` instead of each password
 *
 * Unknown parameters are hidden, too. Return: to be freed.
 */
[[nodiscard]] char *url_mask(const char *urls);
/* Would url_mask() hide anything? */
bool url_has_password(const char *urls);
/*
 * urls_keyspace - the set of keys that urls lead to, as a text to compare
 *
 * All spellings of the same servers and database give the same text, whatever the user, the
 * password and the order of hosts and urls. Return: to be freed.
 */
[[nodiscard]] char *urls_keyspace(const char *urls);
bool urls_have_invalid_host(const char *urls);
/* True if so many hosts are invalid that no lock can ever be granted. */
bool urls_are_unusable(const char *urls);
bool url_is_cluster(const char *url);
/* True for local:, also if it is mistyped. */
bool url_means_local(const char *url);

#endif
