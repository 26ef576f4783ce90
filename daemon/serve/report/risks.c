/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/risks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"
#include "util/alloc.h"
#include "util/log.h"

/* Return: the hint. It offers only what is known to work: a number needs WAIT, and a replica. */
static const char *failover_hint(enum failover_risk risk, bool is_for_url)
{
	switch (risk) {
	case FAILOVER_RISK_NEEDS_NUMBER:
		return is_for_url ? "add wait_replicas=N to the URL for N replicas, which must "
				    "then all stay up, or =auto to accept the risk"
				  : "set 'wait_replicas' to the number of replicas, which must "
				    "then all stay up, or to auto to accept the risk";
	case FAILOVER_RISK_NO_INFO:
	case FAILOVER_RISK_NO_WAIT:
		return is_for_url ? "allow that command, or add wait_replicas=auto to the URL to "
				    "accept the risk"
				  : "allow that command, or set 'wait_replicas = auto' to accept "
				    "the risk";
	default:
		return is_for_url ? "read safety.md, and add wait_replicas=auto to the URL to "
				    "accept the risk"
				  : "read safety.md, and set 'wait_replicas = auto' to accept the "
				    "risk";
	}
}

char *risk_of_failover(const struct server_store *store)
{
	const enum failover_risk risk = store->store->failover_risk;
	const char *refusal = "";

	if (!store->lacks_wait_replicas || risk == FAILOVER_RISK_NONE)
		return NULL;
	if (risk == FAILOVER_RISK_NO_WAIT)
		refusal = "the server refuses WAIT; ";
	else if (risk == FAILOVER_RISK_NO_INFO)
		refusal = "the server refuses INFO replication; ";
	return xasprintf("%s: %sa failover can lose locks that no replica has yet, so two jobs can "
			 "overlap" PROTO_TEXT_HINT "%s",
			 store->store->name, refusal,
			 failover_hint(risk, store->server->store_env.is_for_url));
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

/* A risk is logged once, and again if the server turns out to refuse a command. */
static bool has_logged(const struct server_store *store, enum failover_risk risk)
{
	if (risk >= FAILOVER_RISK_NO_INFO)
		return store->logged_risk >= risk;
	return store->logged_risk != FAILOVER_RISK_NONE;
}

/* Sections with different settings have a store each, even if their url is the same. */
static bool is_failover_logged(const struct server *server, const struct store *of)
{
	const struct server_store *store;

	LIST_FOREACH (store, &server->stores, entry) {
		if (has_logged(store, of->failover_risk) &&
		    strcmp(store->store->name, of->name) == 0)
			return true;
	}
	return false;
}

static void log_failover(struct server_store *store)
{
	char *text = risk_of_failover(store);

	if (!text)
		return;
	if (!is_failover_logged(store->server, store->store))
		log_write(LOG_LEVEL_WARNING, &(struct log_about){.store = store->store->name}, "%s",
			  text);
	store->logged_risk = store->store->failover_risk;
	free(text);
}

void risks_log(struct server *server)
{
	struct server_store *store;

	if (!server->report.has_checked_leases)
		log_long_leases(server);
	/* A store learns of its replicas only when it has connected. */
	LIST_FOREACH (store, &server->stores, entry) {
		if (!has_logged(store, store->store->failover_risk))
			log_failover(store);
	}
}
