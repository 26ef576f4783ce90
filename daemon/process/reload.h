/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_RELOAD_H
#define REDMUTEXD_PROCESS_RELOAD_H
/* Loads the configuration, at the start and whenever it changes, and reports its errors. */
#include "conf/conf.h"
#include "process/program.h"
#include "util/log.h"

/* Reports an error, a warning or a note (LOG_LEVEL_INFO). @line is 0 for the file as a whole. */
typedef void conf_message_fn(enum log_level level, const char *file, int line, const char *text);

/* Reports on standard error. */
void print_conf_message(enum log_level level, const char *file, int line, const char *text);
/* Reports in the log. */
void log_conf_message(enum log_level level, const char *file, int line, const char *text);

void report_conf_warnings(const struct conf *conf, conf_message_fn *report);

/*
 * load_config_for_start - load the configuration for a start or an upgrade
 * @before: in an upgrade, the previous program's configuration; else NULL
 *
 * The file may have become invalid since --handover-check. Exiting would lose the locks, so the
 * daemon then uses @before. Return: NULL after logging an error.
 */
struct conf *load_config_for_start(struct program *program, const char *before);
/* The same for a check: prints errors on standard error, and never falls back to @before. */
struct conf *load_config_for_check(struct program *program, const char *before);

/*
 * Reports each section whose url has no valid host as an error, if there are more than @n_allowed.
 * A daemon that starts only warns of them, so that a stored file still opens. Return: false after
 * an error.
 */
bool check_usable_sections(const struct conf *conf, size_t n_allowed, conf_message_fn *report);

/* With --user: records that @conf, the result of the last load, is now in use. */
void note_user_config(struct program *program, const struct conf *conf);

/* Raises RLIMIT_NOFILE to the number of descriptors that max_clients may need. */
void raise_descriptor_limit(const struct conf *conf);

/* Reloads the file. After an error, the daemon keeps its configuration. */
void reload_config(struct program *program);

/* The following are callbacks, whose @arg is the program. */

/*
 * server_env.before_accept for --user: reloads the file if it has changed, since nobody sends that
 * daemon a SIGHUP. Nobody reads its log either, so an error is reported to each new client. Held
 * locks stay held.
 */
const char *reload_if_changed(void *arg);
/* server_env.set_slots for --user. */
bool reload_with_slots(void *arg, const char *name, unsigned n_slots, char *why, size_t size);
/* unknown_users.known: reloads @conf_text, not the file, which may have been edited since. */
void reload_with_known_users(void *arg, const char *conf_text);

/* Reports each section whose default key differs from what a pattern on another host would use. */
void report_default_keys(const struct conf *conf, conf_message_fn *report);
/* Logs which file is in use, its stores, and notes about it. */
void log_conf_summary(const struct program *program, const struct conf *conf);

#endif
