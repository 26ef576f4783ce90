/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_ZOMBIES_H
#define REDMUTEXD_URL_ZOMBIES_H
/*
 * A daemon is an orphan, and in a container its new parent may be a program that never reaps
 * orphans. Each idle exit then leaves a zombie, until the container runs out of pids.
 */

/*
 * True if an idle daemon should stay for the next client, because its parent has not reaped an
 * earlier daemon. Only the newest few daemons stay, since their URLs may never be used again.
 */
bool zombies_prevent_exit(void);

#endif
