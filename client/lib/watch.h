/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_WATCH_H
#define REDMUTEX_LIB_WATCH_H
/* Watches the leases of a connection by this machine's clock. */
#include "client/lib/internal.h"

/* How long to wait for the daemon's answer when a lease is over. */
constexpr int RM_CHECK_WAIT_MS = 1000;

/* Treats a lock as lost. The daemon may still renew it, so it is released. Calls back. */
void rm_lease_expire(struct redmutex *rm, struct rm_lease *lease);

/* The lease's INFO or RESUME request; NULL: none is open. */
struct rm_call *rm_lease_open_query(struct redmutex *rm, const struct rm_lease *lease);

/* Asks how long the lease is now; rm_lease_answered() gets the answer. Return: NULL on failure. */
struct rm_call *rm_lease_query(struct redmutex *rm, struct rm_lease *lease);

/* Takes each step that is due: see enum rm_lease_step. Calls back. */
void rm_leases_due(struct redmutex *rm);

/* Is a lease over, while the query whether it was renewed is still open? */
bool rm_leases_in_doubt(const struct redmutex *rm);

/* Resumes, or asks about, the locks that outlived the last connection. */
void rm_leases_connected(struct redmutex *rm);

#endif
