/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_RESTART_NOTICE_H
#define REDMUTEXD_SERVE_RESTART_NOTICE_H
/*
 * The EVENT LOST of a restart, for clients that cannot resume. core/resume.h has the rule.
 *
 * A proof is sent with that line. It stays open in the client's receive queue, and the kernel
 * closes it when the client reads the line or closes its socket.
 */
#include "serve/state.h"

/* Notifies each session that owns a lock. Those that can get no proof are left to table_stop(). */
void sessions_announce_restart(struct server *server);
/* Leaves the locks of the clients that have not read their notices to the next daemon. */
void sessions_keep_unaware(struct server *server);

#endif
