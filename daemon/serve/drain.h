/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_DRAIN_H
#define REDMUTEXD_SERVE_DRAIN_H
/* The verb DRAIN. core/drain.h has the rule. */
#include "serve/state.h"

/* Handles DRAIN, for a client that may use it. */
void command_drain(struct session *session, const struct request *request);
/* Takes up a drain that the table has from the previous process. Call it before the first tick. */
void drain_take_over(struct server *server);

#endif
