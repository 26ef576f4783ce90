/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_SIGNALS_H
#define REDMUTEX_CLI_SIGNALS_H
/* Signals are blocked and polled for where the program has to act on them. */
#include <signal.h>

/* Where a process gets its signals: from the kernel, or relayed by another process. */
struct signal_source {
	int fd;		      /* readable while a signal is pending; -1: there are no more */
	int (*next)(int fd);  /* takes a signal; returns as signals_next() */
	void (*stop)(int fd); /* obeys a stop signal; returns as signals_stop() */
};

/* signals_init - let SIGTERM and the like end pid 1 too, for which the kernel would drop them */
void signals_init(void);

/*
 * signals_block - block all signals. A fault such as SIGSEGV still kills the process.
 * @old: out: the previous signal mask; may be NULL
 *
 * Return: the source of this process's own signals.
 */
struct signal_source signals_block(sigset_t *old);

/* signals_open - a new descriptor that is readable while a blocked signal is pending */
int signals_open(void);

/*
 * signals_next - take a pending signal. Signals that were ignored at the start, such as SIGHUP
 * under nohup(1), stay ignored.
 *
 * Return: the number of the signal, or 0 if none is pending. For a stop signal such as SIGTSTP the
 * number is negative, and the signal stays pending until signals_stop().
 */
int signals_next(void);

/* signals_need_action - false for the signals that neither end nor stop a process by default */
bool signals_need_action(int signo);

/* signals_take - the next signal of @source that needs an action. Return: as signals_next(). */
int signals_take(const struct signal_source *source);

/* signals_stop_set - the signals by which a terminal stops a process */
sigset_t signals_stop_set(void);

/*
 * signals_stop - let a pending stop signal stop this process
 *
 * Returns after SIGCONT, or at once if a SIGCONT has already cancelled the stop, or if no shell
 * could continue this process.
 */
void signals_stop(void);

/* signals_die_of - kill this process by a signal, without a core file. Returns only in pid 1. */
void signals_die_of(int signo);

#endif
