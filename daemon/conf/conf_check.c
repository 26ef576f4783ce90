/* SPDX-License-Identifier: MIT */
/* Fills in what sections inherit, and compares keys and sections with each other. */
#include "config.h"

#include "conf/conf_state.h"

#include <stdlib.h>
#include <string.h>

#include "proto/name.h"
#include "proto/proto.h"

#include "core/data/store.h"

#include "store/open.h"
#include "store/url.h"
#include "util/alloc.h"

constexpr int KEY_MAX_LEN = 512;
constexpr int OUTPUT_MIN = 4 * PROTO_REPLY_MAX;

/* The file and line of a key in the section; of the section's header if it inherits the key. */
static struct conf_location location_of(const struct conf_section *section, const char *key)
{
	const struct conf_given *given = conf_given_find(section, key);

	return given->text ? given->at : section->at;
}

/* Joins a store's keyspace and a key into one text, to find collisions. Return: to be freed. */
static char *conf_full_key(const char *keyspace, const char *key)
{
	return xasprintf("%s %s", keyspace, key);
}

/* ------------------------------------------------------------------ inheritance */
/*
 * Fills in the keys that a section does not give: from the section @from if that gives them,
 * otherwise with the defaults of conf_rows. A key with an error is filled in, too, so that later
 * checks don't report it again.
 */
static void inherit(struct conf_load *load, enum conf_kind kind, struct conf_section *section,
		    const struct conf_section *from)
{
	void *base = kind == CONF_REDMUTEXD ? (void *)load->conf : &section->mutex;
	char why[CONF_ERROR_MAX] = "";

	for (size_t i = 0; i < conf_n_rows; i++) {
		const struct conf_row *row = &conf_rows[i];
		/* Don't check a file again: [defaults] may have accepted it as not readable yet. */
		const struct conf_type *type =
			row->type->writing == CONF_FILE ? &conf_type_text : row->type;
		const char *text = row->default_text;

		if (row->kind != kind)
			continue;
		if (section && section->given[i].text && !section->given[i].bad)
			continue;
		if (from && from->given[i].text && !from->given[i].bad)
			text = from->given[i].text;
		if (text)
			type->parse(row, text, (char *)base + row->offset, why);
	}
}

/* ------------------------------------------------------------------ checks across keys */
/* The key `name` replaces the name between the brackets. */
static void take_name(struct conf_load *load, struct conf_section *section)
{
	struct conf_mutex *mutex = &section->mutex;

	if (!mutex->name_text)
		return;
	/* A {name} in the name would be replaced again when the key is made. */
	if (!name_valid(span_of(mutex->name_text)) || strstr(mutex->name_text, "{name}")) {
		conf_error(load, location_of(section, "name"),
			   "name: invalid name \"%s\"; it must be UTF-8, without control "
			   "characters or {name}",
			   mutex->name_text);
		return;
	}
	mutex->label = mutex->name;
	mutex->name = xstrdup(mutex->name_text);
	mutex->family = strchr(mutex->name, '*');
}

static void check_key(struct conf_load *load, struct conf_section *section)
{
	struct conf_mutex *mutex = &section->mutex;
	const struct conf_location at = location_of(section, "key");
	char *key;

	mutex->has_default_key = !mutex->key_text;
	if (mutex->has_default_key)
		mutex->key_text =
			xstrdup(mutex->family ? "red_mutex_lock:{name}" : "red_mutex_lock");
	key = store_key_expand(mutex->key_text, mutex->family ? "x" : mutex->name);
	mutex->key = mutex->family ? xstrdup(mutex->key_text) : xstrdup(key);
	if (mutex->family && !strstr(mutex->key_text, "{name}"))
		conf_error(
			load, at,
			"key: all mutexes matching %s would share the key \"%s\"; add {name} to it",
			mutex->name, mutex->key_text);
	if (strlen(key) > KEY_MAX_LEN)
		conf_error(load, at, "key: expected at most %d bytes, got %zu", KEY_MAX_LEN,
			   strlen(key));
	if (mutex->store.url && url_is_cluster(mutex->store.url) && strchr(key, '}') &&
	    !store_key_has_tag(key))
		conf_error(load, at,
			   "key: invalid key \"%s\"; in a Redis Cluster, '}' may only close a hash "
			   "tag {...}",
			   mutex->key_text);
	free(key);
}

/* Has an error been reported for the key's value, in this section or in [defaults]? */
static bool is_bad(const struct conf_load *load, const struct conf_section *section,
		   const char *key)
{
	const struct conf_given *given = conf_given_find(section, key);

	if (!given->text && load->defaults)
		given = conf_given_find(load->defaults, key);
	return given->bad;
}

static const char *const aspect_keys[N_ASPECTS][6] = {
	[ASPECT_LOGIN] = {"username", "password_file"},
	[ASPECT_SENTINEL] = {"sentinel_username", "sentinel_password_file"},
	[ASPECT_TLS] = {"tls_cert", "tls_key", "tls_ca", "tls_server_name", "tls_verify"},
};

/* Has an error been reported for a key of this aspect, in this section or in [defaults]? */
static bool aspect_is_bad(const struct conf_load *load, const struct conf_section *section,
			  enum aspect aspect)
{
	for (const char *const *key = aspect_keys[aspect]; *key; key++)
		if (is_bad(load, section, *key))
			return true;
	return false;
}

/*
 * Does store_settings_check() accept the section's url, its login, and the keys of one aspect? An
 * aspect with an invalid value is left out, since that error is reported already.
 * @aspect: a group of keys, see conf_state.h; N_ASPECTS: check the url alone
 */
static bool aspect_check(const struct conf_load *load, const struct conf_section *section,
			 enum aspect aspect, char *why, size_t size)
{
	struct store_settings store = section->mutex.store; /* borrows its strings */

	if (aspect == N_ASPECTS || aspect_is_bad(load, section, ASPECT_LOGIN))
		store.username = store.password_file = NULL;
	if (aspect != ASPECT_SENTINEL || aspect_is_bad(load, section, aspect))
		store.sentinel_username = store.sentinel_password_file = NULL;
	if (aspect != ASPECT_TLS || aspect_is_bad(load, section, aspect)) {
		store.tls_ca = store.tls_cert = store.tls_key = store.tls_server_name = NULL;
		store.tls_skip_verify = false;
	}
	return store_settings_check(&store, why, size);
}

/*
 * Return: the key of this section that has the error, or NULL if the error is in an inherited key.
 */
static const char *key_to_blame(const struct conf_load *load, const struct conf_section *section,
				enum aspect aspect)
{
	char why[CONF_ERROR_MAX];
	const bool is_url =
		aspect == ASPECT_LOGIN && !aspect_check(load, section, N_ASPECTS, why, sizeof(why));

	for (const char *const *key = aspect_keys[aspect]; !is_url && *key; key++)
		if (conf_given_find(section, *key)->text)
			return *key;
	return conf_given_find(section, "url")->text ? "url" : NULL;
}

/* Thousands of sections may have the same store, and parsing its url would take most of a load. */
static bool has_checked_store(const struct conf_load *load, const struct conf_section *section)
{
	return load->n_errors == 0 && load->valid_store &&
	       store_settings_equal(&load->valid_store->store, &section->mutex.store);
}

/*
 * Reports an error if the section's keys don't describe a valid store. An error in inherited keys
 * is reported only once: for [defaults], which is checked last. [defaults] may lack a required key
 * if each mutex adds it.
 */
static void check_store(struct conf_load *load, const struct conf_section *section)
{
	char why[CONF_ERROR_MAX];

	if (!conf_given_find(section, "url")->text)
		load->url_inherited = true;
	else if (urls_have_invalid_host(section->mutex.store.url)) /* 0.3.0 accepted that */
		conf_warn(load, location_of(section, "url"),
			  "url: invalid character in a host, so that server is unavailable; "
			  "separate urls with spaces, and note that variables in a host are not "
			  "expanded");
	if (has_checked_store(load, section))
		return;
	load->valid_store = &section->mutex;
	for (enum aspect aspect = 0; aspect < N_ASPECTS; aspect++) {
		const char *key;

		if (aspect_check(load, section, aspect, why, sizeof(why)))
			continue;
		load->valid_store = NULL;
		key = key_to_blame(load, section, aspect);
		if (!key)
			load->defaults_to_blame[aspect] = true;
		else if (section != load->defaults || load->defaults_to_blame[aspect] ||
			 !load->url_inherited)
			conf_error(load, location_of(section, key), "%s: %s", key, why);
		if (aspect == ASPECT_LOGIN)
			return; /* the other aspects can't be checked with a wrong url */
	}
}

/* Return: the value of a key as it is written in a file, to be freed. */
static char *value_text(const struct conf_section *section, const char *key)
{
	return conf_row_format(conf_row_find(CONF_MUTEX, key), &section->mutex);
}

/* hold_seconds must not exceed the lease, and can't be combined with linger_ms. */
static void check_hold(struct conf_load *load, const struct conf_section *section)
{
	const struct mutex_settings *settings = &section->mutex.settings;
	char *hold, *ttl;

	if (is_bad(load, section, "hold_seconds"))
		return;
	if (settings->hold_ms > settings->ttl_ms &&
	    !is_bad(load, section, "expiration_in_seconds")) {
		hold = value_text(section, "hold_seconds");
		ttl = value_text(section, "expiration_in_seconds");
		conf_error(load, location_of(section, "hold_seconds"),
			   "hold_seconds: must not exceed expiration_in_seconds of %s (limit %s, "
			   "found %s)",
			   section->title, ttl, hold);
		free(hold);
		free(ttl);
	}
	if (settings->hold_ms > 0 && settings->linger_ms > 0 && !is_bad(load, section, "linger_ms"))
		conf_error(load, location_of(section, "linger_ms"),
			   "linger_ms: cannot be used with hold_seconds in %s", section->title);
}

static bool ids_given(const struct conf_ids *ids)
{
	return ids->n > 0 || ids->unknown;
}

/* Does the section or [defaults] set the key? */
static bool is_set(const struct conf_load *load, const struct conf_section *section,
		   const char *key)
{
	if (conf_given_find(section, key)->text)
		return true;
	return load->defaults && conf_given_find(load->defaults, key)->text;
}

static void check_mutex(struct conf_load *load, struct conf_section *section)
{
	const struct conf_section *defaults = load->defaults;
	struct conf_mutex *mutex = &section->mutex;

	mutex->settings.command_timeout_ms = mutex->store.command_timeout_ms;
	mutex->settings.max_waiters = load->conf->max_waiters;
	mutex->access.restricted =
		ids_given(&mutex->access.users) || ids_given(&mutex->access.groups);
	mutex->sets_lease = is_set(load, section, "expiration_in_seconds") ||
			    is_set(load, section, "host_timeout_seconds");
	mutex->sets_wait_replicas = is_set(load, section, "wait_replicas");
	mutex->has_own_key = conf_given_find(section, "key")->text;
	mutex->has_own_url = conf_given_find(section, "url")->text;
	take_name(load, section);
	check_key(load, section);
	check_hold(load, section);
	if (mutex->is_leader && mutex->family)
		conf_warn(load, location_of(section, "leader"),
			  "%s: leader = yes cannot watch the locks of a pattern, since any one "
			  "holder "
			  "counts for all; give each leader a section of its own",
			  section->title);
	if (mutex->store.url) {
		mutex->keyspace = has_checked_store(load, section)
					  ? xstrdup(load->valid_store->keyspace)
					  : urls_keyspace(mutex->store.url);
		check_store(load, section);
		/* An invalid url or key is left out of the search for collisions. */
		if (!mutex->family && !is_bad(load, section, "url") &&
		    !is_bad(load, section, "key"))
			section->full_key = conf_full_key(mutex->keyspace, mutex->key);
	} else if (!is_bad(load, section, "url") && !section->broken &&
		   !(defaults && defaults->broken)) {
		conf_error(load, section->at, "%s: missing url; set it here or in [defaults]",
			   section->title);
	}
}

/* ------------------------------------------------------------------ checks across sections */
/* Two sections must not have the same name. */
static void check_name(struct conf_load *load, struct conf_section *section)
{
	struct conf_section *first;

	HASH_FIND(by_name, load->by_name, section->mutex.name, strlen(section->mutex.name), first);
	if (!first) {
		HASH_ADD_KEYPTR(by_name, load->by_name, section->mutex.name,
				strlen(section->mutex.name), section);
		return;
	}
	conf_error(load, section->at, "%s: duplicate section; move its keys to the one at %s:%d",
		   section->title, first->mutex.file, first->mutex.line);
	/* Skip check_full_key(), which would report the same two sections a second time. */
	free(section->full_key);
	section->full_key = NULL;
}

static struct conf_section *full_key_find(const struct conf_load *load, const char *full_key)
{
	struct conf_section *section;

	HASH_FIND(by_full_key, load->by_full_key, full_key, strlen(full_key), section);
	return section;
}

/* Two mutexes must not have the same key in the same store. */
static void check_full_key(struct conf_load *load, struct conf_section *section)
{
	const struct conf_section *first = full_key_find(load, section->full_key);

	if (first)
		conf_error(
			load, section->at,
			"%s: conflicts with %s at %s:%d; both use the key \"%s\" in the same store",
			section->title, first->title, first->mutex.file, first->mutex.line,
			section->mutex.key);
	else
		HASH_ADD_KEYPTR(by_full_key, load->by_full_key, section->full_key,
				strlen(section->full_key), section);
}

/* A key must not be an auxiliary key of another mutex, such as the key of its fence counter. */
static void check_key_conflicts(struct conf_load *load, const struct conf_section *section)
{
	char *hosts[STORE_HOSTS_MAX];
	const unsigned n = store_key_hosts(section->mutex.key, hosts);

	for (unsigned i = 0; i < n; i++) {
		char *full_key = conf_full_key(section->mutex.keyspace, hosts[i]);
		const struct conf_section *host = full_key_find(load, full_key);

		if (host)
			conf_error(load, location_of(section, "key"),
				   "%s: the key \"%s\" conflicts with an auxiliary key of \"%s\", "
				   "used by %s at %s:%d; change one of the two keys",
				   section->title, section->mutex.key, hosts[i], host->title,
				   host->mutex.file, host->mutex.line);
		free(full_key);
		free(hosts[i]);
	}
}

static bool gives_key(const struct conf_section *section)
{
	return section && conf_given_find(section, "key")->text;
}

/*
 * Would a host that has the family @pattern, but not @section, use another key for the section's
 * mutex, in the same store?
 */
static bool moves_key(const struct conf_load *load, const struct conf_section *section,
		      const struct conf_section *pattern)
{
	const struct conf_mutex *mutex = &section->mutex, *other = &pattern->mutex;
	char *key;
	bool differs;

	if (pattern == section || !pattern_matches(span_of(other->name), span_of(mutex->name)) ||
	    !other->keyspace || strcmp(other->keyspace, mutex->keyspace) != 0 ||
	    is_bad(load, pattern, "key"))
		return false;
	key = mutex->family ? xstrdup(other->key) : store_key_expand(other->key, mutex->name);
	differs = strcmp(key, mutex->key) != 0;
	free(key);
	return differs;
}

/*
 * Warns if a section without `key` gets another key than a family that covers its name. A host that
 * has only the family could then hold the lock at the same time.
 */
static void check_split(struct conf_load *load, const struct conf_section *section,
			struct conf_section *const *patterns, size_t n)
{
	const struct conf_mutex *mutex = &section->mutex;

	/* Locks in memory exist on one host only. */
	if (!mutex->keyspace || conf_mutex_is_local(mutex))
		return;
	for (size_t i = 0; i < n; i++) {
		if (!moves_key(load, section, patterns[i]))
			continue;
		conf_warn(load, section->at,
			  "%s: key mismatch with %s (\"%s\" instead of \"%s\"); a host that lacks "
			  "this section could hold the lock at the same time; stop the lock's "
			  "jobs, then set \"key = %s\" in this section on all hosts",
			  section->title, patterns[i]->title, mutex->key, patterns[i]->mutex.key,
			  patterns[i]->mutex.key);
		return;
	}
}

static void check_splits(struct conf_load *load)
{
	struct conf_section **keyed = xcalloc(load->n_mutexes, sizeof(*keyed));
	struct conf_section **families = xcalloc(load->n_mutexes, sizeof(*families));
	size_t n_keyed = 0, n_families = 0;

	for (size_t i = 0; i < load->n_mutexes; i++) {
		if (!load->mutexes[i]->mutex.family)
			continue;
		families[n_families++] = load->mutexes[i];
		if (gives_key(load->mutexes[i]))
			keyed[n_keyed++] = load->mutexes[i];
	}
	for (size_t i = 0; i < load->n_mutexes; i++) {
		const struct conf_section *section = load->mutexes[i];

		if (gives_key(section))
			continue;
		/*
		 * Usually it is enough to compare with the families that give a key; the others may
		 * be thousands. Their default key differs only from the default of a single mutex,
		 * which lacks {name}.
		 */
		if (section->mutex.family || gives_key(load->defaults))
			check_split(load, section, keyed, n_keyed);
		else
			check_split(load, section, families, n_families);
	}
	free(families);
	free(keyed);
}

static void check_collisions(struct conf_load *load)
{
	for (size_t i = 0; i < load->n_mutexes; i++) {
		check_name(load, load->mutexes[i]);
		if (load->mutexes[i]->full_key)
			check_full_key(load, load->mutexes[i]);
	}
	for (size_t i = 0; i < load->n_mutexes; i++)
		if (load->mutexes[i]->full_key)
			check_key_conflicts(load, load->mutexes[i]);
	HASH_CLEAR(by_name, load->by_name);
	HASH_CLEAR(by_full_key, load->by_full_key);
}

/* ------------------------------------------------------------------ the whole configuration */
/*
 * The daemon stops reading a client's requests while half of max_output_bytes is unread, so each
 * half needs room for two replies. A smaller value is raised with a warning, not refused, since
 * release 0.1.0 accepted it.
 */
static void check_output(struct conf_load *load)
{
	size_t *max = &load->conf->max_output_bytes;

	if (*max >= OUTPUT_MIN)
		return;
	conf_warn(load, location_of(load->top, "max_output_bytes"),
		  "max_output_bytes: %zu is too small; using the minimum, %d", *max, OUTPUT_MIN);
	*max = OUTPUT_MIN;
}

void conf_check(struct conf_load *load)
{
	struct conf_section *defaults = load->defaults;

	inherit(load, CONF_REDMUTEXD, load->top, NULL);
	check_output(load);
	load->conf->has_state_file = load->conf->state_file != NULL;
	if (!load->conf->state_file && load->conf->socket_path)
		load->conf->state_file = xasprintf("%s.held", load->conf->socket_path);
	if (defaults)
		inherit(load, CONF_MUTEX, defaults, NULL);
	for (size_t i = 0; i < load->n_mutexes; i++) {
		inherit(load, CONF_MUTEX, load->mutexes[i], defaults);
		check_mutex(load, load->mutexes[i]);
	}
	if (defaults && defaults->mutex.store.url)
		check_store(load, defaults);
	check_collisions(load);
	check_splits(load);
	if (load->n_mutexes == 0 && load->n_errors == 0)
		conf_warn(load, (struct conf_location){0},
			  "no [mutex] section, so no locks can be acquired; add [mutex *] to allow "
			  "any name");
}

bool conf_mutex_is_unusable(const struct conf_mutex *mutex)
{
	return urls_are_unusable(mutex->store.url);
}

bool conf_has_secrets(const struct conf *conf)
{
	const char *previous_url = ""; /* most sections have the same, which is parsed once */

	for (size_t i = 0; i < conf->n_mutexes; i++) {
		const struct store_settings *store = &conf->mutexes[i].store;

		if (store->password_file || store->sentinel_password_file || store->tls_key ||
		    (strcmp(store->url, previous_url) != 0 && url_has_password(store->url)))
			return true;
		previous_url = store->url;
	}
	return false;
}
