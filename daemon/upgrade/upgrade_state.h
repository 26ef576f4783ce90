/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UPGRADE_UPGRADE_STATE_H
#define REDMUTEXD_UPGRADE_UPGRADE_STATE_H
/* Saves the state of a server as records for the next program, and loads it there. */
#include <stddef.h>
#include <stdint.h>

#include "proto/error_texts.h"
#include "util/record.h"

/* The way from one release to another if an upgrade in place is refused. */
#define UPGRADE_RESTART_HINT                                                                       \
	PROTO_TEXT_HINT "stop the programs that hold locks, then restart the daemon"

struct saver;
struct server;

/* Makes execve(2) close all descriptors but the standard ones. */
void upgrade_close_on_exec(void);

/* Maps a file with records. Return: its text, for records_unmap(), or NULL with errno set. */
char *records_map(int fd, size_t *len);
void records_unmap(char *data, size_t len); /* accepts NULL */

/*
 * The state has these parts. Its last record but one, `parts`, has their offsets.
 *
 *	presave	quiet mutexes and in-process keys, written before the pause; with an index
 *	head	the records `handover`, `conf` and `journal`; then the stores
 *	table	the other mutexes
 *	rest	sections, counters, sockets and clients
 */

/* Begins to save a server. @w: has written only the header; borrowed until saver_free() */
[[nodiscard]] struct saver *saver_new(struct server *server, struct record_writer *w);
void saver_free(struct saver *saver); /* accepts NULL */
/* Writes a batch of the quiet mutexes that have no up-to-date record. Return: more are left. */
bool saver_presave(struct saver *saver);
/* The most calls of saver_presave() that are needed to write everything once. */
size_t saver_n_batches(const struct saver *saver);

/*
 * saver_finish - write the rest of the state, and its end
 * @since_us: when the daemon stopped reading requests. 0: the state is only for --handover-check;
 * then it lacks unread output and the content of stores, and no socket is touched
 *
 * Call it at the end of a tick, when all answers of the core are delivered. If
 * saver_presave() was called, table_presave_has_all() has to be true.
 */
void saver_finish(struct saver *saver, int64_t since_us);
/* Keeps the descriptors that the finished state names open over execve(2), and no others. */
void saver_pass_fds(const struct saver *saver);
/*
 * Undoes saver_finish() after --handover-check, so that more can be written ahead. From then until
 * saver_free(), the sockets of clients may lack FD_CLOEXEC.
 * Return: false if the state can't be continued, and has to be begun anew.
 */
bool saver_reopen(struct saver *saver);

/* Return: the inherited descriptor that a field names, or -1 if there is none. */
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
 * @is_check: only check the state, with dummy descriptors and without serving clients
 * @why: out, on failure: what is wrong
 *
 * Return: false when the records are invalid. The server can't be used or freed then.
 */
bool server_load(struct server *server, int fd, bool is_check, char *why, size_t size);

#endif
