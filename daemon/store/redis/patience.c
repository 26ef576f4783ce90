/* SPDX-License-Identifier: MIT */
/* When to probe a server that is late with a handshake. */
#include "config.h"

#include "store/redis/patience.h"

#include "core/clock.h"

enum {
	/* The more clients may be probing, the longer the interval. */
	INTERVAL_PER_CLIENT_MS = 50,
	INTERVAL_CROWDED_MS = 8000,
	PROBES_PER_LEASE = 10,
	/* The next step may take this many times as long as an earlier one. */
	GROWTH = 4,
	/* A failover is usually over within this time. */
	FAILOVER_MS = 30000,
};

/* Return: an interval that finds the successor of a dead server soon. */
static int64_t failover_interval_ms(const struct patience *patience,
				    const struct patience_facts *facts)
{
	int64_t interval_ms = INTERVAL_CROWDED_MS;

	if (facts->n_clients > 0 && facts->n_clients < interval_ms / INTERVAL_PER_CLIENT_MS)
		interval_ms = facts->n_clients * INTERVAL_PER_CLIENT_MS;
	if (facts->expects_wave)
		return interval_ms;
	return min_us(interval_ms, GROWTH * (patience->outage_ms - patience->unprobed_ms));
}

static int64_t probe_interval_ms(const struct patience *patience, int64_t timeout_ms,
				 const struct patience_facts *facts)
{
	const int64_t last_probe_ms = patience->outage_ms - patience->unprobed_ms;
	int64_t interval_ms = max_us(failover_interval_ms(patience, facts), timeout_ms);

	/* At any fixed rate, probes could arrive faster than the server disposes of them. */
	if (last_probe_ms > FAILOVER_MS)
		interval_ms =
			min_us(interval_ms, INTERVAL_CROWDED_MS) * last_probe_ms / FAILOVER_MS;
	if (patience->outage_ms < facts->lease_ms)
		interval_ms = min_us(interval_ms, facts->lease_ms / PROBES_PER_LEASE);
	/* A late answer has shown that this server is slow rather than dead. */
	return max_us(interval_ms, GROWTH * patience->slowest_ms);
}

void patience_note_attempt(struct patience *patience)
{
	*patience = (struct patience){.outage_ms = patience->outage_ms};
}

void patience_note_answer(struct patience *patience)
{
	patience->slowest_ms = max_us(patience->slowest_ms, patience->step_ms);
	patience->step_ms = 0;
	patience->unprobed_ms = 0;
}

bool patience_note_timeout(struct patience *patience, int64_t timeout_ms,
			   const struct patience_facts *facts)
{
	patience->outage_ms += timeout_ms;
	patience->step_ms += timeout_ms;
	patience->unprobed_ms += timeout_ms;
	if (patience->unprobed_ms + timeout_ms <= probe_interval_ms(patience, timeout_ms, facts))
		return false; /* the next timeout is soon enough */
	patience->unprobed_ms = 0;
	return true;
}
