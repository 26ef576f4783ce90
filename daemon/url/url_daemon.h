/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_URL_DAEMON_H
#define REDMUTEXD_URL_URL_DAEMON_H
/*
 * `redmutexd --private`: the daemon that a client starts for a URL.
 *
 * Redis decides who holds a lock, so this daemon need not be unique, and has nothing to recover: it
 * has no configuration file, state file, history or upgrade. It must only outlast its clients. So a
 * signal never takes a lock away, but makes the daemon exit once it is no longer needed.
 */

/* Detaches, and serves until the daemon is no longer needed. Return: the exit status. */
int url_daemon_run(void);

#endif
