/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_DRAIN_TIME_H
#define REDMUTEXD_SERVE_REPORT_DRAIN_TIME_H
/* How long a drain still lasts, and its phase, for clients, metrics and the log. */
#include "common/input.h"
#include "serve/state.h"

/* The time until the drain ends, rounded up; 0: there is no drain. */
int64_t drain_left_ms(const struct server *server);
/* The same for people. */
struct duration_text drain_left_text(const struct server *server);
/* "waiting" or "done". There must be a drain. */
const char *drain_phase_word(const struct server *server);

constexpr int DRAIN_TEXT_SIZE = 128;

/* Writes why the drain holds a request back. Return: @text. */
const char *drain_reason(const struct server *server, char text[DRAIN_TEXT_SIZE]);

#endif
