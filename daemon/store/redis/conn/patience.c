/* SPDX-License-Identifier: MIT */
/* When to probe a server that is late with a handshake. */
#include "config.h"

#include "store/redis/conn/patience.h"

#include "core/data/clock.h"
#include "proto/basics.h"

constexpr int INTERVAL_MAX_MS = 8000;
constexpr int INTERVAL_PER_CLIENT_MS = 50;
constexpr int PROBES_PER_LEASE = 10;
/* The next wait may be this many times as long as an earlier one. */
constexpr int GROWTH = 4;

/* doc/internals/reconnecting.md explains these four rules. */
static int64_t probe_interval_ms(const struct patience *patience,
				 const struct patience_facts *facts)
{
	const int64_t last_probe_ms = patience->outage_ms - patience->unprobed_ms;
	int64_t interval_ms = INTERVAL_MAX_MS;

	/* A server with few clients gets few probes, so each client may send more. */
	if (facts->n_clients > 0 && facts->n_clients < INTERVAL_MAX_MS / INTERVAL_PER_CLIENT_MS)
		interval_ms = facts->n_clients * INTERVAL_PER_CLIENT_MS;
	/* Without a wave, the connection is more likely dead, so the first probes come early. */
	if (!facts->expects_wave)
		interval_ms = min_i64(interval_ms, GROWTH * last_probe_ms);
	/* A lock can still be saved. */
	if (patience->outage_ms < facts->lease_ms)
		interval_ms = min_i64(interval_ms, facts->lease_ms / PROBES_PER_LEASE);
	/* A late answer has shown that the server is slow, not dead. This lets a wave end. */
	return max_i64(interval_ms, GROWTH * patience->slowest_ms);
}

void patience_note_attempt(struct patience *patience)
{
	*patience = (struct patience){.outage_ms = patience->outage_ms};
}

void patience_note_answer(struct patience *patience)
{
	patience->slowest_ms = max_i64(patience->slowest_ms, patience->step_ms);
	patience->step_ms = 0;
	patience->unprobed_ms = 0;
}

bool patience_note_timeout(struct patience *patience, int64_t timeout_ms,
			   const struct patience_facts *facts)
{
	patience->outage_ms += timeout_ms;
	patience->step_ms += timeout_ms;
	patience->unprobed_ms += timeout_ms;
	if (patience->unprobed_ms + timeout_ms <= probe_interval_ms(patience, facts))
		return false; /* the next timeout is soon enough */
	patience->unprobed_ms = 0;
	return true;
}
