/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_ENV_H
#define REDMUTEXD_SERVE_ENV_H
/* The clock, stores, sockets and hooks that the main program gives to the server. */
#include "common/user_files.h"
#include "core/data/clock.h"
#include "core/data/store.h"
#include "store/env.h"
#include "store/settings.h"

struct journal_file;

typedef struct store *server_open_store_fn(const struct store_env *env,
					   const struct store_settings *settings,
					   struct store_listener *listener);

/* What the user daemon reports in HELLO and DAEMON. The main program fills it in. */
struct server_user {
	const char *program_path;
	const char *config_path; /* NULL: none */
	char config_id[USER_FILE_ID_SIZE];
	const char *state_file; /* NULL: none */
	char *state_warning;	/* NULL: none */
	/* The server sets these two when a client has fetched the warnings. */
	bool is_state_warning_shown, are_conf_warnings_shown;
	int exit_idle_s; /* 0: never; the server sets that for `DAEMON stay` */
};

/* The server only borrows these objects from its caller, so they must outlive the server. */
struct server_env {
	struct clock *clock; /* has to run like CLOCK_BOOTTIME, which the event loop uses */
	struct entropy *entropy;
	server_open_store_fn *open_store;
	int listen_fd; /* the service manager's listening socket; -1: bind the configured path */
	bool is_single_user; /* serve only root and this process's user */
	bool is_for_url; /* a client has started this daemon for a URL; implies is_single_user */
	int user_fd; /* if is_single_user: a listening socket in the abstract namespace; -1: none */
	const char *conf_path;	  /* for DAEMON status; NULL: none, or see `user` */
	struct server_user *user; /* NULL: this is not a user daemon */
	/*
	 * Called before clients are accepted; may reload the configuration. NULL: not needed.
	 * Return: NULL to serve the clients, or the error text with which to refuse them.
	 */
	const char *(*before_accept)(void *arg);
	/*
	 * Sets the number of slots of a mutex, and reloads the configuration. NULL: only the
	 * configuration sets slots.
	 * Return: false if it is refused, with the reason in `why`.
	 */
	bool (*set_slots)(void *arg, const char *name, unsigned n_slots, char *why, size_t size);
	/* Writes the state file again if it is gone. May be NULL. Return: false if that fails. */
	bool (*ensure_state_file)(void *arg);
	/* Called before the loop waits for events, and may start timers. NULL: not needed. */
	void (*after_tick)(void *arg);
	void *arg;		      /* for these functions */
	struct journal_file *journal; /* NULL: none, so no lock is recovered after a crash */
};

#endif
