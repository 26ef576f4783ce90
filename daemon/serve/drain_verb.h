/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_DRAIN_VERB_H
#define REDMUTEXD_SERVE_DRAIN_VERB_H
/* The verb DRAIN, and its list of what is left. */
#include "serve/state.h"

/* Handles DRAIN, for a client that may use it. */
void command_drain(struct session *session, const struct request *request);

#endif
