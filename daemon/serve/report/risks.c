/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/risks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"
#include "util/alloc.h"
#include "util/log.h"

char *risk_of_failover(const struct server_store *store)
{
	const char *hint = "set 'wait_replicas' to the number of replicas, which must then all "
			   "stay up, or to auto to accept the risk";

	if (!store->lacks_wait_replicas || !store->store->can_fail_over)
		return NULL;
	if (store->server->store_env.is_for_url)
		hint = "add wait_replicas=N to the URL for N replicas, which must then all stay "
		       "up, or =auto to accept the risk";
	return xasprintf("%s: a failover can lose locks that no replica has yet, so two jobs can "
			 "overlap" PROTO_TEXT_HINT "%s",
			 store->store->name, hint);
}

void long_leases_add(struct long_leases *leases, const struct section *section)
{
	const struct section_access *mine = section->access;

	if (mine->sets_lease || section->store->in_process)
		return;
	if (leases->n++ == 0)
		leases->first = section;
}

char *risk_of_long_leases(const struct long_leases *leases)
{
	char others[48] = "";

	if (leases->n == 0)
		return NULL;
	if (leases->n > 1)
		snprintf(others, sizeof(others), " and %zu more", leases->n - 1);
	return xasprintf("no host timeout in [mutex %s]%s, so a dead host blocks the others for up "
			 "to an hour" PROTO_TEXT_HINT
			 "set 'host_timeout_seconds = 60' in [defaults]; "
			 "LEASES in redmutex(1) says which locks that covers",
			 leases->first->name, others);
}

void risks_review(struct server *server)
{
	struct server_store *store;

	LIST_FOREACH (store, &server->stores, entry)
		store->lacks_wait_replicas = false;
	for (size_t i = 0; i < table_n_sections(server->table); i++) {
		const struct section_access *mine = table_section_at(server->table, i)->access;

		mine->store->lacks_wait_replicas |= !mine->sets_wait_replicas;
	}
	server->report.has_checked_leases = false;
}

static void log_long_leases(struct server *server)
{
	struct long_leases leases = {0};
	char *text;

	for (size_t i = 0; i < table_n_sections(server->table); i++)
		long_leases_add(&leases, table_section_at(server->table, i));
	text = risk_of_long_leases(&leases);
	if (text && !server->report.has_logged_long_leases)
		log_warning("%s", text);
	server->report.has_logged_long_leases = text != NULL;
	server->report.has_checked_leases = true;
	free(text);
}

/* Sections with different settings have a store each, even if their url is the same. */
static bool is_failover_logged(const struct server *server, const char *name)
{
	const struct server_store *store;

	LIST_FOREACH (store, &server->stores, entry) {
		if (store->has_logged_failover && strcmp(store->store->name, name) == 0)
			return true;
	}
	return false;
}

static void log_failover(struct server_store *store)
{
	char *text = risk_of_failover(store);

	if (!text)
		return;
	if (!is_failover_logged(store->server, store->store->name))
		log_write(LOG_LEVEL_WARNING, &(struct log_about){.store = store->store->name}, "%s",
			  text);
	store->has_logged_failover = true;
	free(text);
}

void risks_log(struct server *server)
{
	struct server_store *store;

	if (!server->report.has_checked_leases)
		log_long_leases(server);
	/* A store learns of its replicas only when it has connected. */
	LIST_FOREACH (store, &server->stores, entry) {
		if (!store->has_logged_failover)
			log_failover(store);
	}
}
