/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_PROGRAM_H
#define REDMUTEXD_PROCESS_PROGRAM_H
/* The state of the daemon's process, which the files in this directory share. */
#include <event2/event.h>
#include <stdint.h>

#include "process/state_watch.h"
#include "process/unknown_users.h"
#include "upgrade/upgrade.h"

struct program {
	/* Set by main() */
	const char *conf_path; /* NULL: the user's configuration, with --user */
	bool is_user_daemon;   /* --user */
	bool is_starting;      /* the configuration is being read for a start or an upgrade */
	int listen_fd;	       /* from the service manager; -1: none */
	int user_fd;	       /* the abstract socket of --user; -1: none, or inherited */
	int upgrade_fd;	       /* the previous program's state; -1: not an upgrade */
	int exit_idle_s;       /* 0: never */
	struct upgrade_env upgrade;
	struct server_user user; /* with --user: shared with the server */

	/* Owned by lifecycle_run() */
	struct event_base *base;
	struct server *server;
	struct event *signals;
	struct state_watch state_watch;
	struct event *watchdog; /* NULL: the service manager has no watchdog */
	struct event *idle;	/* NULL: the daemon does not exit when idle */
	unsigned n_idle_checks; /* consecutive checks that found the daemon unused */
	uint64_t n_accepted;	/* server_n_accepted() at the last idle check */

	/* Maintained by reload.c */
	struct unknown_users unknown_users;
	bool has_mutexes;      /* the configuration in use has a [mutex] section */
	bool has_kept_conf;    /* the upgrade could not load the file, and kept the previous one */
	char conf_error[1024]; /* with --user: the first error of the last reload; "": none */
};

/* Return: a timer that calls @function with @program every @period_us; the caller frees it. */
[[nodiscard]] struct event *program_repeat(struct program *program, event_callback_fn function,
					   uint64_t period_us);

#endif
