/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_USER_START_H
#define REDMUTEX_LIB_USER_START_H
/*
 * Runs `redmutexd --user --background`. That program starts the user daemon, or upgrades an
 * outdated one, and exits with 0 once any daemon of this user serves.
 */
#include <stddef.h>
#include <sys/types.h>

/*
 * Waits for the program.
 * @why: out: the reason for an error. After a success, why an upgrade has failed, or ""
 * Return: 0, or an errno.
 */
int rm_user_start(char *why, size_t size);
/* Does not wait. @pid: out: the child, which the caller reaps. Return: as rm_user_start(). */
int rm_user_start_nowait(pid_t *pid, char *why, size_t size);

#endif
