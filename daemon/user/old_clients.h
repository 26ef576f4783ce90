/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_OLD_CLIENTS_H
#define REDMUTEXD_USER_OLD_CLIENTS_H
/*
 * Keeps the command of release 0.3.0 from starting a daemon while this release has locks. That
 * daemon would not find the state file, and would grant the locks again.
 */

/* To be called when the daemon serves. The barrier stays after a crash. */
void old_clients_block(void);
/* To be called when the daemon exits and leaves no locks behind. */
void old_clients_unblock(void);

#endif
