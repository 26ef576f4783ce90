/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/conn/log_throttle.h"

#include <stdio.h>
#include <string.h>

/* The first REASONS_AT_ONCE reasons are logged immediately. Later, one is logged per PAUSE_US. */
constexpr int REASONS_AT_ONCE = 4;
constexpr int64_t PAUSE_US = 60000000;

bool log_throttle_note(struct log_throttle *log_throttle, const char *text, int64_t now_us)
{
	if (strncmp(log_throttle->text, text, sizeof(log_throttle->text) - 1) == 0 ||
	    (log_throttle->n >= REASONS_AT_ONCE && now_us < log_throttle->told_us + PAUSE_US))
		return false;
	snprintf(log_throttle->text, sizeof(log_throttle->text), "%s", text);
	log_throttle->n++;
	log_throttle->told_us = now_us;
	return true;
}

void log_throttle_end(struct log_throttle *log_throttle)
{
	*log_throttle = (struct log_throttle){0};
}
