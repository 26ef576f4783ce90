/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_SERVER_SECTIONS_H
#define REDMUTEXD_SERVE_SERVER_SECTIONS_H
/* The stores that are open, and the sections of the configuration that use them. */
#include "serve/state.h"

/* Finds or opens the store with these settings. It stays open while a section uses it. */
struct server_store *server_use_store(struct server *server, const struct store_settings *settings);
/* Makes a section from the configuration. Its reference count starts at 0. */
struct section *server_make_section(struct server *server, const struct conf_mutex *conf);
/*
 * Makes the table use the sections of server->conf.
 * @old: the previous configuration; NULL: none. If only the login of a store has changed, the store
 * stays open, and its locks are kept.
 */
void server_configure(struct server *server, const struct conf *old);
/*
 * After an upgrade: makes a store use its previous login until the configured login works.
 * @store: must not have been used yet
 * @before: the old settings, which differ only by the login
 */
void server_keep_login(struct server_store *store, const struct store_settings *before);
/* Switches the store to the new login that store->next tries, if the server has accepted it. */
void server_try_login(struct server_store *store);
/* Closes the stores that no section uses any more. To be called at the end of a tick. */
void server_reap_stores(struct server *server);

/* May the session's client use the mutexes of that section? */
bool server_allows(const struct section *section, struct session *session);
/* May the client's priority= overtake the waiters of other users? */
bool server_allows_priority(const struct section *section, struct session *session);

#endif
