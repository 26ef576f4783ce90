/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/elsewhere.h"

#include "core/data/clock.h"
#include "proto/basics.h"
#include "proto/line.h"
#include "proto/number.h"
#include "proto/proto.h"

constexpr int WAITERS_MAX = 1000000;

static bool parse_host(struct span line, struct remote_host *host)
{
	struct span times;
	int64_t age_ms, ms;

	if (!number_parse(word_next(&line), 0, PROTO_TTL_MAX_MS, &age_ms) ||
	    !number_parse(word_next(&line), 1, WAITERS_MAX, &host->n_waiters))
		return false;
	times = word_next(&line);
	host->n_times = 0;
	while (times.len > 0 && host->n_times < min_i64(STORE_WAITERS_TIMED, host->n_waiters) &&
	       number_parse(span_take_until(&times, ','), 0, PROTO_TTL_MAX_MS, &ms))
		host->waited_ms[host->n_times++] = age_ms + ms;
	host->announced = line;
	return host->n_times > 0;
}

bool remote_host_next(struct span *text, struct remote_host *host)
{
	while (text->len > 0)
		if (parse_host(span_take_until(text, '\n'), host))
			return true;
	return false;
}

int64_t remote_host_waited_ms(const struct remote_host *host, int64_t index)
{
	return host->waited_ms[min_i64(index, host->n_times - 1)];
}

int64_t elsewhere_count(struct span text, int64_t waited_ms)
{
	struct remote_host host;
	int64_t n = 0;

	while (remote_host_next(&text, &host)) {
		for (unsigned i = 0; i < host.n_times; i++)
			n += host.waited_ms[i] >= waited_ms;
		if (remote_host_waited_ms(&host, host.n_waiters) >= waited_ms)
			n += host.n_waiters - host.n_times;
	}
	return n;
}
