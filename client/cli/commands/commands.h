/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_COMMANDS_COMMANDS_H
#define REDMUTEX_CLI_COMMANDS_COMMANDS_H
/* All subcommands. main.c lists them in the order of --help. */
#include "client/cli/subcommand.h"

/* ../run/run.c */
extern const struct subcommand run_subcommand;

/* lock.c */
extern const struct subcommand acquire_subcommand;
extern const struct subcommand release_subcommand;
extern const struct subcommand extend_subcommand;
extern const struct subcommand wait_subcommand;

/* inspect.c */
extern const struct subcommand exists_subcommand;
extern const struct subcommand list_subcommand;

/* info.c */
extern const struct subcommand info_subcommand;

/* queue.c */
extern const struct subcommand queue_subcommand;
extern const struct subcommand cancel_subcommand;

/* completion.c */
extern const struct subcommand completion_subcommand;

/* log.c */
extern const struct subcommand log_subcommand;

/* jobs.c */
extern const struct subcommand jobs_subcommand;

/* check.c */
extern const struct subcommand check_subcommand;

/* top.c */
extern const struct subcommand top_subcommand;

/* monitor.c */
extern const struct subcommand stats_subcommand;
extern const struct subcommand ping_subcommand;

/* admin.c */
extern const struct subcommand break_subcommand;
extern const struct subcommand forget_subcommand;
extern const struct subcommand slots_subcommand;

/* drain.c */
extern const struct subcommand drain_subcommand;

/* status.c */
extern const struct subcommand status_subcommand;

/* daemon.c */
extern const struct subcommand start_subcommand;
extern const struct subcommand stop_subcommand;

/* url_socket.c */
extern const struct subcommand url_socket_subcommand;

#endif
