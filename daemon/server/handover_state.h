/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_HANDOVER_STATE_H
#define REDMUTEXD_SERVER_HANDOVER_STATE_H
/* Saves the state of a server as records for the next program, and loads it there. */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "util/record.h"

struct saver;
struct server;

/* Makes execve(2) close all descriptors but the standard ones. */
void handover_close_on_exec(void);

/* Maps a file with records. Return: its text, for records_unmap(); NULL: errno says why */
char *records_map(int fd, size_t *len);
void records_unmap(char *data, size_t len); /* accepts NULL */

/*
 * The state has these parts, whose offsets are in its last record but one:
 *
 *	ahead	quiet mutexes and keys, written while clients were served; they have an index
 *	head	the records `handover`, `conf` and `journal`; then the stores
 *	table	the other mutexes
 *	rest	sections, counters, sockets and clients
 */

/* Begins the state of a server. @w: has only the header; borrowed until saver_free() */
struct saver *saver_new(struct server *server, struct record_writer *w);
void saver_free(struct saver *saver); /* accepts NULL */
/* Writes a portion of the quiet mutexes, or of those that have changed. Return: more are left */
bool saver_write_ahead(struct saver *saver);
/* An upper bound for the calls of saver_write_ahead() that write everything once. */
size_t saver_n_portions(const struct saver *saver);

/*
 * saver_finish - write the rest of the state, and its end
 * @since_us: when the daemon stopped reading requests. 0: the state is only for a check of the new
 * program: it lacks unread output and the content of stores, and no socket is touched
 *
 * Call it at the end of a turn, when all answers of the core have been delivered. If
 * saver_write_ahead() was called, table_ahead_has_all() has to be true.
 */
void saver_finish(struct saver *saver, int64_t since_us);
/* Lets only the descriptors that the finished state names stay open over execve(2). */
void saver_pass_fds(const struct saver *saver);
/*
 * Undoes saver_finish() after the check, so that the state can go on. From then on until
 * saver_free(), connections may stay open over execve(2).
 * @knows_index: the new program also finds keys of an in-process store that are written ahead
 * Return: false: the state is useless now
 */
bool saver_reopen(struct saver *saver, bool knows_index);

/* Return: the inherited descriptor that a field names; -1: none. */
int record_fd(const struct record *record, const char *key);

/* A record in the head of the state, and the mapped file into which it points. */
struct head_record {
	char *data; /* for records_unmap(), even if the record was not found */
	size_t len;
	struct record_reader reader;
	struct record record;
};

/* Maps the state, and searches its head for a record of that type, up to the first `store`. */
bool head_record_find(struct head_record *head, int fd, const char *type);

/*
 * server_load - load the state
 * @server: new, and not listening
 * @fd: borrowed: a file with the records, which must not change any more
 * @rehearse: only check the state, with dummy descriptors and without serving clients
 * @why: out, on failure: what is wrong
 *
 * Return: false when the records are invalid. The server can't be used or freed then.
 */
bool server_load(struct server *server, int fd, bool rehearse, char *why, size_t size);

#endif
