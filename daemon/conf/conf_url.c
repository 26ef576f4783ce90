/* SPDX-License-Identifier: MIT */
/* The configuration of a URL daemon: turns the parameters of a URL into sections and keys. */
#include "config.h"

#include "conf/conf_state.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/percent.h"

#include "common/suggest.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/text.h"

#define SLOTS_OF "slots." /* and a name or pattern */
#define SPACES " \t\r\n"

/* A key that a URL may set, and its default where that differs from a file's. */
struct url_key {
	const char *key, *default_text;
};

/* The daemon has one user, so its limits need not protect others. */
static const struct url_key limit_keys[] = {
	{"max_locks_per_user", "100000"},
	{"max_locks_per_client", "100000"},
	{"max_clients", NULL},
	{"max_clients_per_user", NULL},
	{"max_pending_per_client", "100000"},
	{"max_waiters", NULL},
	{"max_waiters_per_user", NULL},
	/* A client may lose all of its locks at once, and gets an event for each. */
	{"max_output_bytes", "67108864"},
	{"max_output_bytes_per_user", "67108864"},
	{NULL, NULL},
};

static const struct url_key lock_keys[] = {
	{"key", "red_mutex_lock:{name}"},
	{"host_timeout_seconds", "60"},
	{"announce", "yes"},
	{"shared_history", NULL},
	{"expiration_in_seconds", NULL},
	{"fence", NULL},
	{"listen_for_loss", NULL},
	{"slots", NULL},
	{"connect_timeout_ms", NULL},
	{"command_timeout_ms", NULL},
	{"wait_replicas", NULL},
	{"pool_size", NULL},
	{"password_file", NULL},
	{"sentinel_username", NULL},
	{"sentinel_password_file", NULL},
	{NULL, NULL},
};

/* A parameter that is meant for the daemon, decoded. The others belong to the store. */
struct url_setting {
	char *name, *value;
};

struct url_reader {
	struct conf_load *load;
	struct url_setting *parameters;
	size_t n_parameters;
};

static const char *find_value(const struct url_reader *r, const char *name)
{
	for (size_t i = 0; i < r->n_parameters; i++)
		if (strcmp(r->parameters[i].name, name) == 0)
			return r->parameters[i].value;
	return NULL;
}

static bool is_for_one_lock(const char *name)
{
	return strncmp(name, SLOTS_OF, strlen(SLOTS_OF)) == 0;
}

static bool has_key(const struct url_key *keys, const char *name)
{
	while (keys->key && strcmp(keys->key, name) != 0)
		keys++;
	return keys->key != NULL;
}

static bool is_for_daemon(const char *name)
{
	return has_key(limit_keys, name) || has_key(lock_keys, name) || is_for_one_lock(name) ||
	       strcmp(name, "log_file") == 0;
}

/* Return: the decoded text, to be freed, or NULL if the encoding is invalid. */
static char *decode(const char *text, size_t len)
{
	char *decoded = xcalloc(len + 1, 1);

	if (percent_decode((struct span){text, len}, decoded, len + 1) >= 0)
		return decoded;
	free(decoded);
	return NULL;
}

/* The URLs of a list may repeat a parameter, since it applies to all of them. */
static void add_parameter(struct url_reader *r, const char *name, const char *value)
{
	const char *before = find_value(r, name);

	if (!value) {
		conf_error(r->load, r->load->now,
			   "%s: invalid percent-encoding; use %%25 for a literal percent sign",
			   name);
	} else if (!before) {
		r->parameters =
			xrealloc(r->parameters, r->n_parameters + 1, sizeof(*r->parameters));
		r->parameters[r->n_parameters++] =
			(struct url_setting){xstrdup(name), xstrdup(value)};
	} else if (strcmp(before, value) != 0) {
		conf_error(r->load, r->load->now, "%s: specified twice, with different values",
			   name);
	}
}

/* Takes NAME=VALUE if it is meant for the daemon. Return: false if it stays in the URL. */
static bool take_parameter(struct url_reader *r, const char *text)
{
	const size_t name_len = strcspn(text, "=");
	/* Messages quote the values. But other hosts may rely on a key, however it was mistyped. */
	const bool is_key = strncmp(text, "key=", strlen("key=")) == 0;
	char *shown = is_key ? xstrdup(text) : text_hide_password(text, text + strlen(text));
	const char *encoded = shown + name_len + (text[name_len] == '=');
	char *name = decode(text, name_len), *value;
	const bool is_taken = name && is_for_daemon(name);

	if (is_taken) {
		value = decode(encoded, strlen(encoded));
		add_parameter(r, strcmp(name, SLOTS_OF "*") == 0 ? "slots" : name, value);
		free(value);
	}
	free(name);
	secret_free(shown);
	return is_taken;
}

/* Copies one URL without the daemon's parameters, and changes @url. Return: the end of the copy. */
static char *copy_url(struct url_reader *r, char *url, char *out)
{
	const size_t len = url_query_offset(url);
	char *rest = url[len] == '?' ? url + len + 1 : NULL;
	char mark = '?';

	out = mempcpy(out, url, rest ? len : strlen(url));
	while (rest) {
		const char *parameter = strsep(&rest, "&");

		if (!*parameter || take_parameter(r, parameter))
			continue;
		*out++ = mark;
		out = stpcpy(out, parameter);
		mark = '&';
	}
	return out;
}

/* ------------------------------------------------------------------ mistakes */

/* Return: "?NAME=VALUE" for the parameter at @text, to be freed, or NULL if it may be a secret. */
static char *harmless_parameter(const char *text)
{
	char *name = xstrndup(text, strcspn(text, "=&?"));
	char *whole = xasprintf("?%.*s", (int)strcspn(text, "&?"), text);
	const bool is_harmless =
		strchr(whole, '=') && (is_for_daemon(name) || !url_has_password(whole));

	free(name);
	if (is_harmless && !text_find_password(whole, whole + strlen(whole)))
		return whole;
	secret_free(whole);
	return NULL;
}

/*
 * People append ?key=... to a URL that has parameters already, which makes it a part of the last
 * value. That URL may still be valid, and other hosts may rely on its key.
 */
static void check_second_query(struct conf_load *load, const char *url)
{
	const char *query = url + url_query_offset(url);
	char *server = xstrndup(url, (size_t)(query - url)), *meant = url_mask(server);
	bool has_mistake = false;

	for (const char *at = query; *at; at += 1 + strcspn(at + 1, "&?")) {
		char *parameter = harmless_parameter(at + 1), *before = meant;

		has_mistake |= parameter && *at == '?' && at > query;
		meant = xasprintf("%s%c%s", before, at > query ? '&' : '?',
				  parameter ? parameter + 1 : "***");
		free(before);
		free(parameter);
	}
	secret_free(server);
	if (has_mistake)
		conf_warn(load, load->now,
			  "the parameter after the URL's second '?' is not applied; hint: use '&': "
			  "%s",
			  meant);
	free(meant);
}

static void offer_keys(struct suggestion *suggestion, const struct url_key *keys)
{
	for (; keys->key; keys++)
		suggestion_offer(suggestion, keys->key);
}

/* The store would refuse an unknown parameter too, but it knows only its own names. */
static void check_parameters(struct conf_load *load, const char *store_url)
{
	char unknown[URL_SHOWN_NAME_MAX + 1], *store_names, *rest;
	struct suggestion suggestion = {.typed = unknown};

	if (!url_find_unknown_parameter(store_url, unknown))
		return;
	store_names = url_parameter_names();
	for (char *name = strtok_r(store_names, " ", &rest); name;
	     name = strtok_r(NULL, " ", &rest))
		suggestion_offer(&suggestion, name);
	offer_keys(&suggestion, lock_keys);
	offer_keys(&suggestion, limit_keys);
	suggestion_offer(&suggestion, "log_file");
	if (suggestion.best)
		conf_error(load, load->now, "unknown parameter '%s'; hint: did you mean '%s'?",
			   unknown, suggestion.best);
	else
		conf_error(load, load->now,
			   "unknown parameter '%s'; hint: remove it, or see url.md in the "
			   "documentation",
			   unknown);
	free(store_names);
}

/* Removes quotes, as of `docker --env-file`, and the line end of a secret that came from a file. */
static void clean_up(char *text)
{
	const char *at = text + strspn(text, SPACES);
	char *out = text;

	for (; *at; at++) {
		const char *next = at + strspn(at, "\r\n");

		if (next == at || !strchr("@&?", *next))
			*out++ = *at;
	}
	while (out > text && strchr(SPACES, out[-1]))
		out--;
	*out = '\0';
	conf_cut_quotes(text);
}

/* True for `memory`, `memory:` or `memory:/`, but not for the host in `memory:6379`. */
static bool resembles_memory(const char *text)
{
	const size_t len = strcspn(text, "?");

	return len >= strlen("memory") && strncasecmp(text, "memory://", len) == 0;
}

/* Explains a text that is not the URL of any server. The client gets only the first error. */
static void check_kind(struct conf_load *load, const char *text)
{
	if (*text == '$')
		conf_error(load, load->now,
			   "the variable in '%.*s' was not expanded; hint: give the URL itself, or "
			   "set it in a shell with double quotes",
			   (int)strspn(text, "${}()_ABCDEFGHIJKLMNOPQRSTUVWXYZ"), text);
	else if (*text == '?')
		conf_error(load, load->now,
			   "there is no server before the parameters; hint: check for an unset "
			   "variable");
	else if (resembles_memory(text))
		conf_error(load, load->now,
			   "unknown scheme; hint: for locks inside a Python or Node.js process, "
			   "write 'memory://'");
}

/* ------------------------------------------------------------------ the whole URL */

/* Collects the daemon's parameters. Return: the URLs without them, for secret_free(). */
static char *split_urls(struct url_reader *r, const char *urls)
{
	char *words = xstrdup(urls), *copy = xcalloc(strlen(urls) + 1, 1), *out = copy, *rest;

	clean_up(words);
	check_kind(r->load, words);
	for (char *url = strtok_r(words, SPACES, &rest); url; url = strtok_r(NULL, SPACES, &rest)) {
		const char *store_url;

		check_second_query(r->load, url);
		if (out > copy)
			*out++ = ' ';
		store_url = out;
		out = copy_url(r, url, out);
		check_parameters(r->load, store_url);
	}
	explicit_bzero(words, strlen(urls));
	free(words);
	return copy;
}

static void add_entries(const struct url_reader *r, const struct url_key *keys)
{
	for (; keys->key; keys++) {
		const char *value = find_value(r, keys->key);

		if (value || keys->default_text)
			conf_on_entry(r->load, keys->key, value ? value : keys->default_text);
	}
}

static void add_sections(const struct url_reader *r, const char *urls)
{
	const char *announce = find_value(r, "announce");
	const char *wait_replicas = find_value(r, "wait_replicas");
	const bool spreads_ops = wait_replicas && strtol(wait_replicas, NULL, 10) > 0;
	struct conf_load *load = r->load;

	conf_on_section(load, "redmutexd");
	conf_on_entry(load, "history", "no");
	add_entries(r, limit_keys);
	conf_on_section(load, "defaults");
	conf_on_entry(load, "url", urls);
	add_entries(r, lock_keys);
	if (!find_value(r, "shared_history"))
		conf_on_entry(load, "shared_history", announce ? announce : "yes");
	/* Each container has a daemon, so spare connections would use up a small server's limit. */
	if (!find_value(r, "pool_size") && !spreads_ops)
		conf_on_entry(load, "pool_size", "1");
	conf_on_section(load, "mutex *");
	for (size_t i = 0; i < r->n_parameters; i++) {
		if (!is_for_one_lock(r->parameters[i].name))
			continue;
		conf_on_section(load, "mutex slots");
		conf_on_entry(load, "name", r->parameters[i].name + strlen(SLOTS_OF));
		conf_on_entry(load, "slots", r->parameters[i].value);
	}
	conf_on_section(load, NULL);
}

static void refuse_local(struct conf_load *load)
{
	const char *url = load->defaults->mutex.store.url;

	if (url && url_means_local(url))
		conf_error(load, load->now,
			   "'local:' cannot be used, since each daemon would have its own locks; "
			   "hint: for locks on one machine, use --user, or set "
			   "REDMUTEX_SOCKET=user instead of the URL");
}

void conf_read_url(struct conf_load *load, const char *url)
{
	struct url_reader r = {.load = load};
	struct conf *conf = load->conf;
	const char *log_file;
	char *urls;

	conf->files = xcalloc(1, sizeof(*conf->files));
	conf->files[conf->n_files++] = xstrdup(conf->path);
	urls = split_urls(&r, url);
	add_sections(&r, urls);
	refuse_local(load);
	log_file = find_value(&r, "log_file");
	conf->log_file = log_file && *log_file ? xstrdup(log_file) : NULL;
	secret_free(urls);
	for (size_t i = 0; i < r.n_parameters; i++) {
		free(r.parameters[i].name);
		free(r.parameters[i].value);
	}
	free(r.parameters);
}
