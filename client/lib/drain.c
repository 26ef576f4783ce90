/* SPDX-License-Identifier: MIT */
/* Draining a daemon. */
#include "config.h"

#include "client/lib/await.h"
#include "client/lib/error.h"
#include "client/lib/structs.h"

static int submit(struct redmutex *rm, struct rm_ask ask, struct rm_wait *wait)
{
	ask.verb = VERB_DRAIN;
	ask.wait = wait;
	return rm_submit(rm, &ask, NULL);
}

int redmutex_drain_start(redmutex_t *rm, int64_t ttl_ms)
{
	struct rm_wait wait = {.done = false};

	return submit(rm, (struct rm_ask){.action = "start", .options.ttl_ms = ttl_ms}, &wait);
}

int redmutex_drain_stop(redmutex_t *rm)
{
	struct rm_wait wait = {.done = false};

	return submit(rm, (struct rm_ask){.action = "stop"}, &wait);
}

int redmutex_drain_status(redmutex_t *rm, struct redmutex_drain *drain, redmutex_info_fn *fn,
			  void *arg)
{
	struct rm_wait wait = {.drain = drain};

	if (drain == NULL || drain->size < rm_size_upto(struct redmutex_drain, survives_restart))
		return rm_invalid(rm, "drain must be initialized with REDMUTEX_DRAIN_INIT");
	return submit(rm, (struct rm_ask){.action = "status", .info_item = fn, .arg = arg}, &wait);
}
