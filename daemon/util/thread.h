/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_THREAD_H
#define REDMUTEXD_UTIL_THREAD_H
/* Threads for calls that would block the event loop. */
#include <pthread.h>
#include <signal.h>

/*
 * Starts a detached thread. It blocks all signals: the loop handles them.
 * Return: 0, or an errno.
 */
static inline int thread_start(void *(*run)(void *arg), void *arg)
{
	pthread_attr_t attr;
	pthread_t thread;
	sigset_t all, before;
	int error;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	error = pthread_create(&thread, &attr, run, arg);
	pthread_attr_destroy(&attr);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return error;
}

#endif
