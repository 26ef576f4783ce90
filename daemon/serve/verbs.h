/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_VERBS_H
#define REDMUTEXD_SERVE_VERBS_H
/* Carries out the verbs of the protocol, by calling the core. */
#include "proto/request.h"

struct session;

/* Carries out a parsed request. Answers it at once, or starts a call that will answer it. */
void verb_run(struct session *session, const struct request *request);

#endif
