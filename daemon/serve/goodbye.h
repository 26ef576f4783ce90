/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_GOODBYE_H
#define REDMUTEXD_SERVE_GOODBYE_H
/*
 * GOODBYE. The URL daemon may be killed as soon as its client exits, so the client first waits for
 * the work that other daemons finish after their reply.
 */
#include "serve/state.h"

void command_goodbye(struct session *session, const struct request *request);
/* Answers each GOODBYE that is confirmed or has timed out. Return: whether there was one. */
bool goodbyes_answer(struct server *server);
/* When the next GOODBYE times out; CLOCK_NEVER: none is open. */
int64_t goodbyes_due_us(const struct server *server);

#endif
