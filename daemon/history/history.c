/* SPDX-License-Identifier: MIT */
/* The entries of the history, and their limit. */
#include "config.h"

#include "history/history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/line.h"
#include "proto/name.h"
#include "proto/reply.h"

#include "history/history_file.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

enum {
	/* Leaves room in a reply for a tag. */
	LINE_MAX_BYTES = PROTO_REPLY_MAX - 128,
	/* The usual time is the median of 3 to 9 runs among the user's last 1,000 entries. */
	USUAL_RUNS_MIN = 3,
	USUAL_RUNS_MAX = 9,
	USUAL_ENTRIES_MAX = 1000,
};

TAILQ_HEAD(history_entries, history_entry);

struct history_user {
	uid_t uid;
	size_t n_bytes;
	struct history_entries entries; /* oldest first */
	UT_hash_handle hh;
};

struct history {
	struct history_entries entries; /* oldest first */
	struct history_user *users;	/* those that have entries */
	size_t n_bytes;
	uint64_t last_id;
	struct history_file *file; /* NULL: none */
	size_t file_bytes;	   /* includes entries that were evicted from memory */
};

/* ------------------------------------------------------------------ entries */

/* @command: percent-encoded */
static uint64_t job_hash(struct span name, struct span command)
{
	return (keyed_hash(name.at, name.len) * 31 + keyed_hash(command.at, command.len)) | 1;
}

/* @line: without its LF. Return: NULL if the line is damaged */
static struct history_entry *entry_parse(struct span line)
{
	static const char prefix[] = "ITEM ";
	char decoded[PROTO_NAME_MAX + 1];
	struct history_entry *entry;
	struct span name, command;
	int64_t uid, held_ms;
	const char *private_part;
	struct reply reply;

	if (line.len >= LINE_MAX_BYTES || line.len < strlen(prefix) ||
	    memcmp(line.at, prefix, strlen(prefix)) != 0 || !reply_parse(line, &reply) ||
	    reply.n_words != 1 || !reply_find_number(&reply, MEMBER_UID, &uid) ||
	    uid > UINT32_MAX || !reply_find_number(&reply, MEMBER_HELD, &held_ms))
		return NULL;
	name = reply.words[0];
	if (!name_decode(&name, decoded))
		return NULL;

	entry = xcalloc(1, sizeof(*entry) + line.len + 1 + name.len + 1);
	memcpy(entry->bytes, line.at, line.len);
	entry->bytes[line.len] = '\n';
	entry->line = (struct span){entry->bytes, line.len + 1};
	entry->name =
		(struct span){memcpy(entry->bytes + entry->line.len, name.at, name.len), name.len};
	entry->text = (struct span){entry->bytes + strlen(prefix), line.len - strlen(prefix)};
	entry->public_text = entry->text;
	private_part = memmem(entry->text.at, entry->text.len, " command=", strlen(" command="));
	if (private_part)
		entry->public_text.len = (size_t)(private_part - entry->text.at);
	entry->uid = (uid_t)uid;
	entry->held_ms = held_ms;
	command = reply_find(&reply, MEMBER_COMMAND);
	if (command.len > 0 && reply_find(&reply, MEMBER_STATUS).len > 0)
		entry->job_hash = job_hash(name, command);
	return entry;
}

static struct history_user *user_find(const struct history *history, uid_t uid)
{
	struct history_user *user;

	HASH_FIND(hh, history->users, &uid, sizeof(uid), user);
	return user;
}

static void remove_oldest(struct history *history, struct history_user *user)
{
	struct history_entry *entry = TAILQ_FIRST(&user->entries);

	TAILQ_REMOVE(&user->entries, entry, user_entry);
	TAILQ_REMOVE(&history->entries, entry, entry);
	user->n_bytes -= entry->line.len;
	history->n_bytes -= entry->line.len;
	free(entry);
	if (TAILQ_EMPTY(&user->entries)) {
		HASH_DEL(history->users, user);
		free(user);
	}
}

static struct history_user *largest_user(const struct history *history)
{
	struct history_user *largest = history->users;

	for (struct history_user *user = largest; user; user = user->hh.next)
		if (user->n_bytes > largest->n_bytes)
			largest = user;
	return largest;
}

/* Takes over the entry, and evicts others to make room for it. */
static void insert(struct history *history, struct history_entry *entry)
{
	struct history_user *user;

	while (history->users && history->n_bytes + entry->line.len > HISTORY_BYTES_MAX)
		remove_oldest(history, largest_user(history));
	user = user_find(history, entry->uid);
	if (!user) {
		user = xcalloc(1, sizeof(*user));
		user->uid = entry->uid;
		TAILQ_INIT(&user->entries);
		HASH_ADD(hh, history->users, uid, sizeof(user->uid), user);
	}
	entry->id = ++history->last_id;
	TAILQ_INSERT_TAIL(&user->entries, entry, user_entry);
	TAILQ_INSERT_TAIL(&history->entries, entry, entry);
	user->n_bytes += entry->line.len;
	history->n_bytes += entry->line.len;
}

const struct history_entry *history_next(const struct history *history,
					 const struct history_entry *newer)
{
	return newer ? TAILQ_PREV(newer, history_entries, entry)
		     : TAILQ_LAST(&history->entries, history_entries);
}

/* ------------------------------------------------------------------ the file */

/* Replaces the file by the entries in memory. */
static void compact(struct history *history)
{
	char *bytes = xcalloc(history->n_bytes + 1, 1), *end = bytes;
	const struct history_entry *entry;

	TAILQ_FOREACH (entry, &history->entries, entry)
		end = mempcpy(end, entry->line.at, entry->line.len);
	history_file_replace(history->file, bytes, history->n_bytes);
	history->file_bytes = history->n_bytes;
}

static void load(struct history *history)
{
	char *bytes = history_file_read(history->file, 2 * (size_t)HISTORY_BYTES_MAX,
					&history->file_bytes);
	struct span rest = {bytes, history->file_bytes}, line;

	while (rest.len > 0 && line_next(&rest, SIZE_MAX, &line) == LINE_READY) {
		struct history_entry *entry = entry_parse(line);

		if (entry)
			insert(history, entry);
	}
	/* The next line must not be appended to one that a crash has cut off. */
	if (rest.len > 0)
		compact(history);
	free(bytes);
}

struct history *history_open(const char *path)
{
	struct history *history = xcalloc(1, sizeof(*history));

	TAILQ_INIT(&history->entries);
	if (path) {
		history->file = history_file_new(path);
		load(history);
	}
	return history;
}

void history_flush(struct history *history)
{
	if (history && history->file)
		history_file_flush(history->file);
}

void history_close(struct history *history)
{
	if (!history)
		return;
	history_flush(history);
	history_file_free(history->file);
	while (history->users)
		remove_oldest(history, history->users);
	free(history);
}

/* ------------------------------------------------------------------ adding */

/* Copies a text, with *** in place of each token: a command line may contain one. */
static const char *mask_tokens(const char *text, char out[PROTO_LINE_MAX])
{
	snprintf(out, PROTO_LINE_MAX, "%s", text);
	for (char *end = out; (end = strchr(end, '='));) {
		char *token;

		if (++end - out < PROTO_TOKEN_LEN)
			continue;
		token = end - PROTO_TOKEN_LEN;
		if (!token_valid((struct span){token, PROTO_TOKEN_LEN}))
			continue;
		memset(token, '*', 3);
		end = memmove(token + 3, end, strlen(end) + 1);
	}
	return out;
}

static void write_text(struct reply_writer *w, enum member member, const char *text)
{
	char masked[PROTO_LINE_MAX];

	if (text && *text)
		reply_member(w, member, mask_tokens(text, masked));
}

void history_add(struct history *history, const struct history_record *record)
{
	char line[LINE_MAX_BYTES];
	struct history_entry *entry;
	struct reply_writer w;

	reply_begin(&w, line, sizeof(line), span_of(NULL), "ITEM");
	reply_name(&w, span_of(record->name));
	reply_member_number(&w, MEMBER_START, record->start_ms);
	reply_member_number(&w, MEMBER_UID, record->uid);
	if (record->pid > 0)
		reply_member_number(&w, MEMBER_PID, record->pid);
	reply_member_number(&w, MEMBER_WAITED, record->waited_ms);
	reply_member_number(&w, MEMBER_HELD, record->held_ms);
	reply_member(&w, MEMBER_RESULT, record->result);
	if (record->status != HISTORY_NO_STATUS)
		reply_member_number(&w, MEMBER_STATUS, record->status);
	write_text(&w, MEMBER_NOTE, record->note);
	/* The private part begins with command=, and is the last one. */
	if (record->command && *record->command) {
		write_text(&w, MEMBER_COMMAND, record->command);
		write_text(&w, MEMBER_DIR, record->dir);
	}
	entry = entry_parse((struct span){line, reply_end(&w) - 1});
	if (!entry)
		return;

	insert(history, entry);
	if (!history->file)
		return;
	history->file_bytes += entry->line.len;
	if (history->file_bytes > 2 * (size_t)HISTORY_BYTES_MAX)
		compact(history);
	else
		history_file_append(history->file, entry->line.at, entry->line.len);
}

/* ------------------------------------------------------------------ the usual time */

static int compare_ms(const void *a, const void *b)
{
	const int64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

int64_t history_usual_ms(const struct history *history, uid_t uid, const char *name,
			 const char *command)
{
	const struct history_user *user = user_find(history, uid);
	char masked[PROTO_LINE_MAX], encoded[PROTO_REPLY_MAX];
	const struct history_entry *entry;
	int64_t runs_ms[USUAL_RUNS_MAX];
	size_t n_runs = 0, n_entries = 0;
	uint64_t hash;

	if (!user)
		return -1;
	mask_tokens(command, masked);
	percent_encode(masked, strlen(masked), encoded, sizeof(encoded));
	hash = job_hash(span_of(name), span_of(encoded));
	TAILQ_FOREACH_REVERSE (entry, &user->entries, history_entries, user_entry) {
		if (entry->job_hash == hash)
			runs_ms[n_runs++] = entry->held_ms;
		if (n_runs == USUAL_RUNS_MAX || ++n_entries == USUAL_ENTRIES_MAX)
			break;
	}
	if (n_runs < USUAL_RUNS_MIN)
		return -1;
	qsort(runs_ms, n_runs, sizeof(*runs_ms), compare_ms);
	return runs_ms[n_runs / 2];
}
