/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/drain_time.h"

#include <stdio.h>

#include "core/table_drain.h"
#include "proto/error_texts.h"

int64_t drain_left_ms(const struct server *server)
{
	const int64_t until_us = table_drain_until_us(server->table);

	if (!until_us)
		return 0;
	return max_i64((until_us - server_now_us(server) + MS_US - 1) / MS_US, 1);
}

struct duration_text drain_left_text(const struct server *server)
{
	return duration_left(drain_left_ms(server));
}

const char *drain_phase_word(const struct server *server)
{
	return table_drain_is_waiting(server->table) ? "waiting" : "done";
}

const char *drain_reason(const struct server *server, char text[DRAIN_TEXT_SIZE])
{
	if (drain_left_ms(server) > 0)
		snprintf(text, DRAIN_TEXT_SIZE,
			 PROTO_TEXT_DRAINED ", and takes no new locks for another %s",
			 drain_left_text(server).s);
	else
		snprintf(text, DRAIN_TEXT_SIZE, "this host was drained until just now");
	return text;
}
