/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_STOP_NOTICE_H
#define REDMUTEXD_SERVE_STOP_NOTICE_H
/*
 * The EVENT LOST of a stop or restart, for clients that cannot resume. core/resume.h has the rule.
 *
 * A proof is sent with that line. It stays open in the client's receive queue, and the kernel
 * closes it when the client reads the line or closes its socket.
 */
#include "serve/state.h"

/* Notifies the holders that cannot resume. Those that get no proof are left to table_stop(). */
void sessions_announce_stop(struct server *server);
/* Call it just before the exit. Leaves the sessions' locks to the next daemon, and logs that. */
void sessions_leave_locks(struct server *server);

#endif
