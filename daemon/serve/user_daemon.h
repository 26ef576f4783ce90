/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_USER_DAEMON_H
#define REDMUTEXD_SERVE_USER_DAEMON_H
/* The user daemon's additions: its access check, its part of HELLO, and DAEMON. */
#include "proto/reply.h"
#include "proto/request.h"
#include "serve/state.h"

/* True if the client at @fd is certainly this user or root. */
bool user_daemon_admits(const struct peer *peer, int fd);

/* Adds the options about the configuration and warnings to the reply to HELLO. */
void user_daemon_greet(const struct server *server, struct reply_writer *w);

/* The verb DAEMON. Other daemons answer only its action `status`. */
void command_daemon(struct session *session, const struct request *request);

#endif
