/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_CORE_DUMPS_H
#define REDMUTEXD_PROCESS_CORE_DUMPS_H
/*
 * Keeps passwords out of core dumps.
 *
 * RLIMIT_CORE does not apply if core_pattern is a pipe; see core(5). PR_SET_DUMPABLE does, but also
 * hides the process in /proc from its own user, whose clients look for the daemon there. So a
 * signal handler clears that flag only when the daemon crashes.
 */

/* Installs the handler. Call it before other modules install theirs, which then fall back to it. */
void core_dumps_init(void);

/* This process never dumps core from now on. */
void core_dumps_forbid(void);

#endif
