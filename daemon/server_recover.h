/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_RECOVER_H
#define REDMUTEXD_SERVER_RECOVER_H

struct server;

/* Takes over the locks of the previous daemon from the state file, and expects its waiters. */
void server_recover(struct server *server);

#endif
