/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_LOG_H
#define REDMUTEXD_UTIL_LOG_H
/*
 * Log lines for administrators. They go to standard error, or to systemd's journal if that is where
 * standard error goes. Bytes that are not printable ASCII are escaped.
 */
#include <stddef.h>

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARNING, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

/* Call once at start: finds out whether standard error goes to journald. */
void log_open(void);
/* Sends all further lines to journald if it runs, wherever standard error goes. */
void log_to_journal(void);
/* Sends lines both to journald and to standard error, until log_to_journal() is called. */
void log_to_both(void);
/* Appends all further lines to a file, each with the time. Return: 0, or a negative errno. */
int log_to_file(const char *path);
/*
 * Call it before the daemon serves clients. From then on, a line that standard error can't take at
 * once is dropped and counted. So the daemon is not blocked by a pipe that nobody reads, or by a
 * terminal that was stopped with Ctrl-S.
 */
void log_serve(void);
void log_set_level(enum log_level level);
bool log_wants(enum log_level level);

/* The subject of a line, for journald's fields; any member may be NULL. */
struct log_about {
	const char *mutex;
	const char *store;
	int pid; /* of the client; 0: none */
};

/* Logs one line. Leaves errno unchanged. @about: may be NULL */
void log_write(enum log_level level, const struct log_about *about, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#define log_error(...) log_write(LOG_LEVEL_ERROR, NULL, __VA_ARGS__)
#define log_warning(...) log_write(LOG_LEVEL_WARNING, NULL, __VA_ARGS__)
#define log_info(...) log_write(LOG_LEVEL_INFO, NULL, __VA_ARGS__)
#define log_debug(...)                                                                             \
	do {                                                                                       \
		if (log_wants(LOG_LEVEL_DEBUG))                                                    \
			log_write(LOG_LEVEL_DEBUG, NULL, __VA_ARGS__);                             \
	} while (0)

#endif
