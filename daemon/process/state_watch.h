/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_STATE_WATCH_H
#define REDMUTEXD_PROCESS_STATE_WATCH_H
/*
 * Notices that the state file was removed, as by `rm -r` or when logind empties /dev/shm, and has
 * it written again. A file without entries stays away until a client needs it.
 */

struct event;
struct event_base;
struct journal_file;

struct state_watch {
	struct journal_file *journal; /* NULL: there is nothing to watch */
	int directory_fd;	      /* -1: the directory is not watched */
	struct event *changed;	      /* NULL: there is no signalfd */
	struct event *timer;
};

/* @journal: borrowed until state_watch_stop(); may be NULL */
void state_watch_start(struct state_watch *watch, struct event_base *base,
		       struct journal_file *journal);
void state_watch_stop(struct state_watch *watch);

/* Checks now, and restores a missing file even if it is empty. Return: false if that fails. */
bool state_watch_ensure(struct state_watch *watch);

#endif
