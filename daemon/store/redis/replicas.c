/* SPDX-License-Identifier: MIT */
/* Notices when a server's replicas stop confirming locks, and when they are back. */
#include "config.h"

#include "store/redis/replicas.h"

#include <stdio.h>

#include "store/message.h"

/* The longest pause between probes. Half of it exceeds the second in which replicas report. */
enum { PROBE_PAUSE_MS = 4000 };

static void replicas_plan_probe(struct replicas *replicas)
{
	struct entropy *entropy = replicas->failed_link->setup->env->entropy;

	timer_in_us(&replicas->probe_timer, backoff_spread_ms(entropy, PROBE_PAUSE_MS) * MS_US);
}

static void replicas_probe_cb(evutil_socket_t fd, short what, void *arg)
{
	struct replicas *replicas = arg;

	(void)fd;
	(void)what;
	store_env_tick(replicas->failed_link->setup->env);
	replicas_plan_probe(replicas);
	link_count_replicas(replicas->failed_link);
}

void replicas_init(struct replicas *replicas, const struct store *store, struct event_base *base)
{
	*replicas = (struct replicas){.store = store};
	event_assign(&replicas->probe_timer, base, -1, 0, replicas_probe_cb, replicas);
}

void replicas_deinit(struct replicas *replicas)
{
	event_del(&replicas->probe_timer);
}

void replicas_note_wait(struct replicas *replicas, struct link *link, const struct link_wait *wait)
{
	if (!wait->is_for_lock && link != replicas->failed_link)
		return;
	if (wait->failure) {
		if (!replicas->failed_link)
			store_log(replicas->store, LOG_LEVEL_ERROR, "%s", wait->failure);
		replicas->failed_link = link;
		replicas->refusal = wait->is_refused ? "cannot_wait" : "too_few_replicas";
		snprintf(replicas->failure, sizeof(replicas->failure), "%s", wait->failure);
		replicas_plan_probe(replicas);
	} else if (replicas->failed_link) {
		store_log(replicas->store, LOG_LEVEL_INFO,
			  "the replicas are confirming locks again");
		replicas->failed_link = NULL;
		replicas->refusal = NULL;
		event_del(&replicas->probe_timer);
	}
}
