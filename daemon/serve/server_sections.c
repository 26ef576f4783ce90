/* SPDX-License-Identifier: MIT */
/* The stores that are open, and the sections of the configuration that use them. */
#include "config.h"

#include "serve/server_sections.h"

#include <stdlib.h>
#include <string.h>

#include "core/release_again.h"
#include "serve/report/risks.h"
#include "serve/report/shared_history.h"
#include "store/open.h"
#include "util/alloc.h"
#include "util/log.h"

bool server_allows(const struct section *section, struct session *session)
{
	const struct section_access *mine = section->access;
	const gid_t *groups = NULL;
	size_t n = 0;

	if (!mine->access.restricted || session->peer.uid == 0)
		return true;
	if (mine->access.groups.n > 0)
		groups = peer_groups(&session->peer, session->fd, &n);
	return conf_access_allows(&mine->access, session->peer.uid, groups, n);
}

/* Like server_allows(), for the user of a kept place. */
static bool section_allows(const struct section *section, uid_t uid)
{
	const struct section_access *mine = section->access;
	/* The account exists, since the place is charged to it. */
	const struct account *account = account_find(&mine->store->server->accounts, uid);

	return conf_access_allows(&mine->access, uid, account->groups, account->n_groups);
}

bool server_allows_priority(const struct section *section, struct session *session)
{
	const struct section_access *mine = section->access;

	return mine->priority_group.is_known &&
	       peer_in_group(&session->peer, session->fd, mine->priority_group.id);
}

static void store_event(struct store_listener *listener, struct store *store,
			enum store_event event)
{
	struct server_store *mine = container_of(listener, struct server_store, listener);

	release_again_store_event(mine->server->table, store, event);
	shared_history_flush(mine->server->report.shared_history);
}

struct server_store *server_use_store(struct server *server, const struct store_settings *settings)
{
	struct server_store *store;

	LIST_FOREACH (store, &server->stores, entry) {
		if (store_settings_equal(&store->settings, settings))
			return store;
	}
	store = xcalloc(1, sizeof(*store));
	store->server = server;
	store->listener.event = store_event;
	store_settings_copy(&store->settings, settings);
	store->store = server->env.open_store(&server->store_env, settings, &store->listener);
	LIST_INSERT_HEAD(&server->stores, store, entry);
	return store;
}

/*
 * Tries a new login on separate connections, so that the store stays usable if the password is
 * wrong.
 * Return: false if the settings are for another store.
 */
static bool store_log_in(struct server_store *store, const struct store_settings *settings)
{
	struct server *server = store->server;
	struct store *next = server->env.open_store(&server->store_env, settings, NULL);

	if (strcmp(next->name, store->store->name) != 0) {
		store_free(next);
		return false;
	}
	if (!store->next)
		store_settings_copy(&store->before, &store->settings);
	store_free(store->next);
	store->next = next;
	store_settings_take_login(&store->settings, settings);
	log_info("%s: testing the new credentials; using the old ones in the meantime", next->name);
	return true;
}

void server_try_login(struct server_store *store)
{
	if (!store->store->class->take_login(store->store, store->next))
		return;
	log_info("%s: switched to the new credentials", store->store->name);
	store_free(store->next);
	store->next = NULL;
	store_settings_deinit(&store->before);
}

void server_reap_stores(struct server *server)
{
	struct server_store *store, *next;

	for (store = LIST_FIRST(&server->stores); store; store = next) {
		next = LIST_NEXT(store, entry);
		if (store->n_sections > 0)
			continue;
		LIST_REMOVE(store, entry);
		store_free(store->next);
		store_free(store->store);
		store_settings_deinit(&store->before);
		store_settings_deinit(&store->settings);
		free(store);
	}
}

static void section_free(struct section *section)
{
	struct section_access *mine = section->access;

	mine->store->n_sections--;
	conf_access_deinit(&mine->access);
	free(mine->history_stem);
	free(mine);
	free(section->name);
	free(section->key);
	free(section->keyspace);
	free(section);
}

/* Copies only the numeric ids. Unknown user and group names are not needed: they allow nobody. */
static struct conf_ids ids_copy(const struct conf_ids *ids)
{
	struct conf_ids copy = {.list = xcalloc(ids->n, sizeof(*ids->list)), .n = ids->n};

	if (ids->n > 0)
		memcpy(copy.list, ids->list, ids->n * sizeof(*ids->list));
	return copy;
}

/* Finds the section of that name. @near: the index at which the search begins */
static const struct conf_mutex *find_conf(const struct conf *conf, const char *name, size_t near)
{
	for (size_t i = 0; i < conf->n_mutexes; i++) {
		const struct conf_mutex *mutex = &conf->mutexes[(near + i) % conf->n_mutexes];

		if (strcmp(mutex->name, name) == 0)
			return mutex;
	}
	return NULL;
}

/* If a reload has changed only a store's login, the store stays open and tries the new login. */
static void keep_store(struct server_store *store, const struct conf *old)
{
	const struct conf *conf = store->server->conf;

	/* `local:` has no login, but its sections may inherit one from [defaults]. */
	if (store->store->in_process)
		return;
	for (size_t i = 0; i < conf->n_mutexes; i++) {
		if (store_settings_same_login(&conf->mutexes[i].store, &store->settings))
			return;
	}
	for (size_t i = 0; i < old->n_mutexes; i++) {
		const struct conf_mutex *was = &old->mutexes[i], *now;

		if (store_settings_same_login(&was->store, &store->settings) &&
		    (now = find_conf(conf, was->name, i)) &&
		    strcmp(now->keyspace, was->keyspace) == 0 &&
		    store_settings_same_tls_parameters(&now->store, &was->store) &&
		    store_log_in(store, &now->store))
			return;
	}
}

/*
 * The keys of the shared history are auxiliary keys of a name that no lock can have. So the ACL
 * rule of the locks covers them, and no release lists them as locks.
 * Return: to be freed.
 */
static char *history_stem(const char *key_text)
{
	static const char no_name[] = "\x1f";
	char *name = strstr(key_text, "{name}") ? store_key_expand(key_text, no_name)
						: xasprintf("%s%s", key_text, no_name);
	char *stem = xasprintf(store_key_has_tag(name) ? "%s" : "{%s}", name);

	free(name);
	return stem;
}

struct section *server_make_section(struct server *server, const struct conf_mutex *conf)
{
	struct section *section = xcalloc(1, sizeof(*section));
	struct section_access *mine = xcalloc(1, sizeof(*mine));

	mine->store = server_use_store(server, &conf->store);
	mine->store->n_sections++;
	/* A section that an upgrade has handed over has no key_text. */
	if (conf->key_text && !mine->store->store->in_process)
		mine->history_stem = history_stem(conf->key_text);
	mine->shares_history = conf->shared_history && mine->history_stem;
	mine->access = (struct conf_access){
		.users = ids_copy(&conf->access.users),
		.groups = ids_copy(&conf->access.groups),
		.restricted = conf->access.restricted,
	};
	mine->is_leader = conf->is_leader;
	mine->sets_lease = conf->sets_lease;
	mine->sets_wait_replicas = conf->sets_wait_replicas;
	mine->priority_group.is_known = conf->priority_group.is_known;
	mine->priority_group.id = conf->priority_group.id;
	mine->gauges.held_since_us = mine->gauges.waiting_since_us = CLOCK_NEVER;
	mine->gauges.intact_since_us = CLOCK_NEVER;
	section->name = xstrdup(conf->name);
	section->family = conf->family;
	section->key = xstrdup(conf->key);
	section->keyspace = conf->keyspace ? xstrdup(conf->keyspace) : NULL;
	section->settings = conf->settings;
	section->store = mine->store->store;
	section->access = mine;
	section->allows = section_allows;
	section->free = section_free;
	return section;
}

void server_configure(struct server *server, const struct conf *old)
{
	const struct conf *conf = server->conf;
	struct section **sections = xcalloc(conf->n_mutexes + 1, sizeof(struct section *));
	struct server_store *store;

	LIST_FOREACH (store, &server->stores, entry) /* there are no stores while `old` is NULL */
		keep_store(store, old);
	for (size_t i = 0; i < conf->n_mutexes; i++)
		sections[i] = server_make_section(server, &conf->mutexes[i]);
	table_configure(server->table, sections, conf->n_mutexes);
	free(sections);
	risks_review(server);
}

void server_keep_login(struct server_store *store, const struct store_settings *before)
{
	struct server *server = store->server;
	struct store *open = server->env.open_store(&server->store_env, before, &store->listener);

	if (store->next || strcmp(open->name, store->store->name) != 0) {
		store_free(open);
		return;
	}
	store_settings_copy(&store->before, before);
	open->stats = store->store->stats;
	store->next = store->store;
	store->store = open;
	/* Rebuild the sections, so that they use store->store and not what is now store->next. */
	server_configure(server, server->conf);
}
