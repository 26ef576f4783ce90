/* SPDX-License-Identifier: MIT */
/* The entries of the history, and their limit. */
#include "config.h"

#include "history/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/basics.h"
#include "proto/line.h"
#include "proto/name.h"
#include "proto/number.h"
#include "proto/percent.h"
#include "proto/reply.h"

#include "history/history_file.h"
#include "history/work_result.h"
#include "util/alloc.h"

/* The usual time is the median of 3 to 9 runs among the user's last 1,000 jobs. */
constexpr int USUAL_RUNS_MIN = 3;
constexpr int USUAL_RUNS_MAX = 9;
constexpr int USUAL_ENTRIES_MAX = 1000;
constexpr int LOCK_ID_LEN = 16;			  /* hexadecimal digits */
constexpr int SLACK_BYTES = 2 * HISTORY_LINE_MAX; /* by how much an eviction can undercut a limit */
/* How long to wait for the file: clients notice a slow upgrade, but not a slow exit. */
constexpr int FLUSH_MS = 100;
constexpr int CLOSE_MS = 1000;
/* A success that lies further in the future has no known age, as in successes.lua. */
constexpr int CLOCK_STEP_MAX_MS = 60000;

#define LAST_PREFIX "LAST "
#define REFUSAL_PREFIX "REFUSED "
#define WRONG_PREFIX "WRONG "
#define JOB_MARK "job=yes"

TAILQ_HEAD(history_entries, history_entry);

/* A user's entries of one kind. */
struct history_share {
	size_t n_bytes;
	struct history_entries entries; /* oldest first */
};

struct history_user {
	uid_t uid;
	struct history_share jobs, others;
	UT_hash_handle hh;
};

struct history {
	struct history_entries entries;	  /* oldest first */
	struct history_user *users;	  /* those that have entries */
	struct history_entry *by_lock_id; /* those that have a lock_id */
	struct history_entry *refusals;	  /* those that have a refusal_id */
	struct history_entry *finished;	  /* those that have a finished_id */
	size_t n_bytes, max_bytes;
	uint64_t last_id;
	struct history *successes; /* has the LAST lines; NULL in that history itself */
	struct job_states jobs;
	struct history_file *file; /* NULL: none */
	size_t file_bytes;	   /* includes entries that were evicted from memory */
};

/* ------------------------------------------------------------------ entries */

/* @command: percent-encoded */
static uint64_t job_hash(struct span name, struct span command)
{
	return (keyed_hash(name.at, name.len) * 31 + keyed_hash(command.at, command.len)) | 1;
}

static uint64_t name_and_user_id(struct span name, uid_t uid)
{
	return job_hash(name, (struct span){(const char *)&uid, sizeof(uid)});
}

/* Removes a prefix from the line. Return: false if the line does not begin with it. */
static bool take_prefix(struct span *line, const char *prefix)
{
	const size_t len = strlen(prefix);

	if (line->len < len || memcmp(line->at, prefix, len) != 0)
		return false;
	*line = (struct span){line->at + len, line->len - len};
	return true;
}

/* Removes a suffix from the line. Return: false if the line does not end in it. */
static bool take_suffix(struct span *line, const char *suffix)
{
	const size_t len = strlen(suffix);

	if (line->len < len || memcmp(line->at + line->len - len, suffix, len) != 0)
		return false;
	line->len -= len;
	return true;
}

uint64_t history_take_lock_id(struct span *line, const char *word)
{
	char digits[LOCK_ID_LEN + 1] = "";
	struct span rest = *line;

	if (!take_prefix(&rest, word) || rest.len < LOCK_ID_LEN)
		return 0;
	memcpy(digits, rest.at, LOCK_ID_LEN);
	*line = (struct span){rest.at + LOCK_ID_LEN, rest.len - LOCK_ID_LEN};
	take_prefix(line, " ");
	return strtoull(digits, NULL, 16);
}

/* Sets the members that only the entry of a job needs. */
static void read_job(struct history_entry *entry, const struct reply *item)
{
	const struct span command = reply_find(item, MEMBER_COMMAND);

	if (reply_find(item, MEMBER_DEPTH).len == 0)
		entry->is_success = work_result_of_item(item) == WORK_SUCCEEDED;
	if (command.len > 0 && reply_find(item, MEMBER_STATUS).len > 0)
		entry->job_hash = job_hash(entry->name, command);
	if (!span_equals(reply_find(item, MEMBER_RESULT), HISTORY_NOT_RUN))
		return;
	if (!number_parse(reply_find(item, MEMBER_TRIES), 1, INT64_MAX - 1, &entry->n_tries))
		entry->n_tries = 1;
	if (!reply_find_number(item, MEMBER_FIRST, &entry->first_ms))
		entry->first_ms = entry->end_ms;
}

/* @line: a line with an ITEM, without its LF. Return: NULL if the line is damaged. */
static struct history_entry *entry_parse(struct span line)
{
	struct span item = line, text, name;
	const uint64_t lock_id = history_take_lock_id(&item, "BEGIN ");
	const bool is_last = take_prefix(&item, LAST_PREFIX);
	const bool has_job_mark = take_suffix(&item, " " JOB_MARK);
	char decoded[PROTO_NAME_MAX + 1];
	int64_t uid, held_ms, start_ms = 0;
	struct history_entry *entry;
	const char *private_part;
	struct reply reply;

	take_prefix(&item, REFUSAL_PREFIX);
	text = item;
	if (line.len >= HISTORY_LINE_MAX || !take_prefix(&text, "ITEM "))
		return NULL;
	if (!reply_parse(item, &reply) || reply.n_words != 1)
		return NULL;
	if (!reply_find_number(&reply, MEMBER_UID, &uid) || uid > UINT32_MAX ||
	    !reply_find_number(&reply, MEMBER_HELD, &held_ms))
		return NULL;
	name = reply.words[0];
	if (!name_decode(&name, decoded))
		return NULL;
	reply_find_number(&reply, MEMBER_START, &start_ms);

	entry = xcalloc(1, sizeof(*entry) + line.len + 1 + name.len + 1);
	memcpy(entry->bytes, line.at, line.len);
	entry->bytes[line.len] = '\n';
	entry->line = (struct span){entry->bytes, line.len + 1};
	entry->name =
		(struct span){memcpy(entry->bytes + entry->line.len, name.at, name.len), name.len};
	entry->text = (struct span){entry->bytes + (text.at - line.at), text.len};
	entry->public_text = entry->text;
	private_part = memmem(entry->text.at, entry->text.len, " command=", strlen(" command="));
	if (private_part)
		entry->public_text.len = (size_t)(private_part - entry->text.at);
	entry->state = lock_id ? HISTORY_INHERITED : HISTORY_FINISHED;
	entry->lock_id = is_last ? name_and_user_id(name, (uid_t)uid) : lock_id;
	entry->uid = (uid_t)uid;
	entry->held_ms = held_ms;
	entry->end_ms = start_ms > INT64_MAX - held_ms ? INT64_MAX : start_ms + held_ms;
	entry->is_job = has_job_mark || reply_find(&reply, MEMBER_STATUS).len > 0;
	if (entry->is_job)
		read_job(entry, &reply);
	return entry;
}

static struct history_entry *lock_id_find(const struct history *history, uint64_t lock_id)
{
	struct history_entry *entry;

	HASH_FIND(hh, history->by_lock_id, &lock_id, sizeof(lock_id), entry);
	return entry;
}

static struct history_entry *refusal_find(const struct history *history, uint64_t refusal_id)
{
	struct history_entry *entry;

	HASH_FIND(hh, history->refusals, &refusal_id, sizeof(refusal_id), entry);
	return entry;
}

static struct history_entry *finished_find(const struct history *history, uint64_t finished_id)
{
	struct history_entry *entry;

	HASH_FIND(hh, history->finished, &finished_id, sizeof(finished_id), entry);
	return entry;
}

static struct history_user *user_find(const struct history *history, uid_t uid)
{
	struct history_user *user;

	HASH_FIND(hh, history->users, &uid, sizeof(uid), user);
	return user;
}

static size_t user_bytes(const struct history_user *user)
{
	return user->jobs.n_bytes + user->others.n_bytes;
}

/* The bytes that the user's jobs cannot displace, so that the lost lock of a library stays. */
static size_t reserved_bytes(const struct history_user *user)
{
	return user_bytes(user) / 4;
}

/* Frees the entry. Accepts NULL. */
static void remove_entry(struct history *history, struct history_entry *entry)
{
	struct history_share *share;
	struct history_user *user;

	if (!entry)
		return;
	user = user_find(history, entry->uid);
	if (entry->lock_id)
		HASH_DEL(history->by_lock_id, entry);
	if (entry->refusal_id)
		HASH_DEL(history->refusals, entry);
	if (entry->finished_id)
		HASH_DEL(history->finished, entry);
	share = entry->is_job ? &user->jobs : &user->others;
	TAILQ_REMOVE(&share->entries, entry, user_entry);
	TAILQ_REMOVE(&history->entries, entry, entry);
	share->n_bytes -= entry->line.len;
	history->n_bytes -= entry->line.len;
	free(entry);
	if (user_bytes(user) == 0) {
		HASH_DEL(history->users, user);
		free(user);
	}
}

static struct history_user *largest_user(const struct history *history)
{
	struct history_user *largest = history->users;

	for (struct history_user *user = largest; user; user = user->hh.next)
		if (user_bytes(user) > user_bytes(largest))
			largest = user;
	return largest;
}

/* Return: the next entry to evict to make room for @entry, or NULL if there is room. */
static struct history_entry *next_to_evict(const struct history *history,
					   const struct history_entry *entry)
{
	const struct history_user *user;

	if (!history->users || history->n_bytes + entry->line.len <= history->max_bytes)
		return NULL;
	user = largest_user(history);
	if (user->others.n_bytes > reserved_bytes(user))
		return TAILQ_FIRST(&user->others.entries);
	return TAILQ_FIRST(&user->jobs.entries);
}

static void link_entry(struct history *history, struct history_entry *entry)
{
	struct history_share *share;
	struct history_user *user;

	if (entry->lock_id)
		HASH_ADD(hh, history->by_lock_id, lock_id, sizeof(entry->lock_id), entry);
	user = user_find(history, entry->uid);
	if (!user) {
		user = xcalloc(1, sizeof(*user));
		user->uid = entry->uid;
		TAILQ_INIT(&user->jobs.entries);
		TAILQ_INIT(&user->others.entries);
		HASH_ADD(hh, history->users, uid, sizeof(user->uid), user);
	}
	entry->id = ++history->last_id;
	share = entry->is_job ? &user->jobs : &user->others;
	TAILQ_INSERT_TAIL(&share->entries, entry, user_entry);
	TAILQ_INSERT_TAIL(&history->entries, entry, entry);
	share->n_bytes += entry->line.len;
	history->n_bytes += entry->line.len;
}

/* Takes over the entry of a LAST line. */
static void insert_success(struct history *successes, struct history_entry *entry)
{
	struct history_entry *oldest;

	remove_entry(successes, lock_id_find(successes, entry->lock_id));
	while ((oldest = next_to_evict(successes, entry)))
		remove_entry(successes, oldest);
	entry->is_success = true;
	link_entry(successes, entry);
}

/* Nothing is appended to the file, which has the evicted entry until compact() rewrites it. */
static void keep_success(struct history *history, const struct history_entry *evicted)
{
	char line[HISTORY_LINE_MAX];
	struct history_entry *entry;
	struct reply_writer w;

	reply_begin(&w, line, sizeof(line), span_of(NULL), LAST_PREFIX "ITEM");
	reply_name(&w, evicted->name);
	reply_member_number(&w, MEMBER_START, evicted->end_ms);
	reply_member_number(&w, MEMBER_UID, evicted->uid);
	reply_member_number(&w, MEMBER_HELD, 0);
	entry = entry_parse((struct span){line, reply_end(&w) - 1});
	if (entry)
		insert_success(history->successes, entry);
}

/* Notes the newest finished entry of a job. That ends or replaces an earlier refusal. */
static void track_refusals(struct history *history, struct history_entry *newest)
{
	const uint64_t refusal_id = name_and_user_id(newest->name, newest->uid);
	struct history_entry *earlier = refusal_find(history, refusal_id);

	if (earlier) {
		HASH_DEL(history->refusals, earlier);
		earlier->refusal_id = 0;
		if (newest->first_ms == earlier->first_ms && newest->n_tries > earlier->n_tries)
			remove_entry(history, earlier);
	}
	if (newest->n_tries > 0) {
		newest->refusal_id = refusal_id;
		HASH_ADD(hh, history->refusals, refusal_id, sizeof(refusal_id), newest);
	}
}

/* Takes over the entry, and evicts others to make room for it. */
static void insert(struct history *history, struct history_entry *entry)
{
	struct span line = entry->line;
	struct history_entry *oldest;

	if (take_prefix(&line, LAST_PREFIX)) {
		insert_success(history->successes, entry);
		return;
	}
	if (entry->lock_id)
		remove_entry(history, lock_id_find(history, entry->lock_id));
	else if (entry->is_job)
		track_refusals(history, entry);
	while ((oldest = next_to_evict(history, entry))) {
		if (oldest->is_success)
			keep_success(history, oldest);
		remove_entry(history, oldest);
	}
	link_entry(history, entry);
}

/* Like insert(). If the entry is that of a finished lock, finished_find() finds it by @id. */
static void insert_with_id(struct history *history, struct history_entry *entry, uint64_t id)
{
	insert(history, entry);
	if (!id || entry->lock_id || entry->n_tries > 0)
		return;
	entry->finished_id = id;
	HASH_ADD(hh, history->finished, finished_id, sizeof(id), entry);
}

static struct history *entries_new(size_t max_bytes)
{
	struct history *history = xcalloc(1, sizeof(*history));

	TAILQ_INIT(&history->entries);
	history->max_bytes = max_bytes;
	return history;
}

static void entries_free(struct history *history)
{
	while (history->users)
		remove_entry(history, TAILQ_FIRST(&history->entries));
	job_states_deinit(&history->jobs);
	free(history);
}

const struct history_entry *history_next(const struct history *history,
					 const struct history_entry *newer)
{
	return newer ? TAILQ_PREV(newer, history_entries, entry)
		     : TAILQ_LAST(&history->entries, history_entries);
}

/* ------------------------------------------------------------------ the file */

static_assert(HISTORY_SUCCESS_BYTES_MAX + JOB_STATES_MAX * JOB_LINE_MAX <
		      HISTORY_BYTES_MAX * 19 / 20,
	      "a compacted file must have room for more lines");

/* Return: the lines of all entries and jobs, to be freed. @len: out */
static char *all_lines(const struct history *history, size_t *len)
{
	const size_t size = job_states_count(&history->jobs) * JOB_LINE_MAX +
			    history->successes->n_bytes + history->n_bytes;
	char *bytes = xcalloc(size + 1, 1), *end = bytes;
	const struct job_state *job = NULL;
	const struct history_entry *entry;

	while ((job = job_states_next(&history->jobs, job)))
		end += job_state_format(job, end);
	TAILQ_FOREACH (entry, &history->successes->entries, entry)
		end = mempcpy(end, entry->line.at, entry->line.len);
	TAILQ_FOREACH (entry, &history->entries, entry)
		end = mempcpy(end, entry->line.at, entry->line.len);
	*len = (size_t)(end - bytes);
	return bytes;
}

/* Replaces the file by the entries in memory. */
static void compact(struct history *history)
{
	char *lines = all_lines(history, &history->file_bytes);

	history_file_replace(history->file, lines, history->file_bytes);
}

/* Queues lines for the file. Call it after the change in memory, which compact() may write instead.
 */
static void append(struct history *history, const char *lines, size_t len)
{
	if (!history->file)
		return;
	history->file_bytes += len;
	if (history->file_bytes > 2 * (size_t)HISTORY_BYTES_MAX)
		compact(history);
	else
		history_file_append(history->file, lines, len);
}

char *history_path(const char *state_file)
{
	return xasprintf("%s.history", state_file);
}

static struct history *history_new(const char *path)
{
	struct history *history = entries_new(HISTORY_BYTES_MAX);

	history->successes = entries_new(HISTORY_SUCCESS_BYTES_MAX);
	history->file = path ? history_file_new(path) : NULL;
	return history;
}

/* Return: false if a crash has cut off the file's last line. */
static bool load(struct history *history)
{
	char *bytes = history_file_read(history->file, 2 * (size_t)HISTORY_BYTES_MAX,
					&history->file_bytes);
	struct span rest = {bytes, history->file_bytes}, line;

	while (rest.len > 0 && line_next(&rest, SIZE_MAX, &line) == LINE_READY) {
		struct history_entry *entry = entry_parse(line);
		struct job_state job;

		if (entry)
			insert_with_id(history, entry, keyed_hash(line.at, line.len));
		else if (take_prefix(&line, WRONG_PREFIX))
			remove_entry(history,
				     finished_find(history, keyed_hash(line.at, line.len)));
		else if (job_state_parse(line, &job))
			job_states_put(&history->jobs, &job);
		else
			remove_entry(history,
				     lock_id_find(history, history_take_lock_id(&line, "END ")));
	}
	history->jobs.n_dropped = 0; /* an earlier daemon has reported these */
	free(bytes);
	return rest.len == 0;
}

struct history *history_open(const char *path)
{
	struct history *history = history_new(path);

	/* The next line must not be appended to one that was cut off. */
	if (path && !load(history))
		compact(history);
	return history;
}

void history_flush(struct history *history)
{
	if (history && history->file)
		history_file_flush(history->file, FLUSH_MS);
}

void history_close(struct history *history)
{
	if (!history)
		return;
	if (history->file)
		history_file_flush(history->file, CLOSE_MS);
	history_file_free(history->file);
	entries_free(history->successes);
	entries_free(history);
}

/* ------------------------------------------------------------------ merging */

static bool is_same_line(const struct history_entry *a, const struct history_entry *b)
{
	return a->line.len == b->line.len && memcmp(a->line.at, b->line.at, a->line.len) == 0;
}

/* Copies the entries of two histories, each of which is in the order of their ends. */
static void merge(struct history *merged, const struct history *a, const struct history *b)
{
	const struct history_entry *x = TAILQ_FIRST(&a->entries), *y = TAILQ_FIRST(&b->entries);

	while (x || y) {
		const struct history_entry **next = !y || (x && x->end_ms <= y->end_ms) ? &x : &y;

		if (x && y && is_same_line(x, y)) {
			y = TAILQ_NEXT(y, entry);
			continue;
		}
		insert(merged, entry_parse((struct span){(*next)->line.at, (*next)->line.len - 1}));
		*next = TAILQ_NEXT(*next, entry);
	}
}

static void copy_jobs(struct history *to, const struct history *from)
{
	const struct job_state *job = NULL;

	while ((job = job_states_next(&from->jobs, job)))
		job_states_put(&to->jobs, job);
}

void history_move(const char *from, const char *to, bool keep)
{
	char *source_path = history_path(from), *target_path = history_path(to);
	struct history *source = history_new(source_path), *target = history_new(target_path);
	struct history *merged = history_new(NULL);

	load(source);
	if (source->n_bytes > 0) {
		char *lines;
		size_t len;

		load(target);
		copy_jobs(merged, target);
		copy_jobs(merged, source);
		merge(merged, target->successes, source->successes);
		merge(merged, target, source);
		lines = all_lines(merged, &len);
		if (history_file_write(target->file, lines, len) && !keep)
			unlink(source_path);
		free(lines);
	}
	history_close(merged);
	history_close(target);
	history_close(source);
	free(target_path);
	free(source_path);
}

/* ------------------------------------------------------------------ adding */

uint64_t history_lock_id(const char *token)
{
	uint64_t hash =
		UINT64_C(14695981039346656037); /* FNV-1a: keyed_hash() differs by process */

	for (; *token; token++)
		hash = (hash ^ (unsigned char)*token) * UINT64_C(1099511628211);
	return hash | 1;
}

bool history_has_begun(const struct history *history, const char *token)
{
	return history->by_lock_id && lock_id_find(history, history_lock_id(token));
}

void history_settle(struct history *history, uint64_t lock_id, enum history_state state)
{
	struct history_entry *entry = lock_id_find(history, lock_id);

	if (entry && entry->state == HISTORY_INHERITED)
		entry->state = state;
}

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

/* Writes command= and dir=, which are private, and so come last. @begun: may be NULL */
static void write_job(struct reply_writer *w, const struct history_record *record,
		      const struct history_entry *begun)
{
	if (record->command && *record->command) {
		write_text(w, MEMBER_COMMAND, record->command);
		write_text(w, MEMBER_DIR, record->dir);
	} else if (begun && begun->text.len > begun->public_text.len) {
		const size_t at = begun->public_text.len + strlen(" ");

		reply_span(w, (struct span){begun->text.at + at, begun->text.len - at});
	}
}

void history_write_public(struct reply_writer *w, char *line, size_t size,
			  const struct history_record *record)
{
	reply_begin(w, line, size, span_of(NULL), "ITEM");
	reply_name(w, span_of(record->name));
	reply_member_number(w, MEMBER_START, record->start_ms);
	write_text(w, MEMBER_HOST, record->host);
	write_text(w, MEMBER_USER, record->user);
	if (!record->user)
		reply_member_number(w, MEMBER_UID, record->uid);
	if (record->pid > 0)
		reply_member_number(w, MEMBER_PID, record->pid);
	reply_member_number(w, MEMBER_WAITED, record->waited_ms);
	reply_member_number(w, MEMBER_HELD, record->held_ms);
	if (record->slot_mask)
		reply_member_number(w, MEMBER_SLOT, __builtin_ctzll(record->slot_mask) + 1);
	if (__builtin_popcountll(record->slot_mask) > 1)
		reply_member_slots(w, MEMBER_SLOT_LIST, record->slot_mask);
	if (record->depth > 0)
		reply_member_number(w, MEMBER_DEPTH, record->depth);
	reply_member(w, MEMBER_RESULT, record->result);
	if (record->status != HISTORY_NO_STATUS)
		reply_member_number(w, MEMBER_STATUS, record->status);
	if (record->has_failed)
		reply_member(w, MEMBER_FAILED, "yes");
	write_text(w, MEMBER_CAUSE, record->cause);
	write_text(w, MEMBER_COMM, record->comm);
	write_text(w, MEMBER_NOTE, record->note);
}

/*
 * Writes an ITEM line. @earlier: the entry that it replaces; may be NULL
 * Return: its length, with the LF.
 */
static size_t write_item(char *line, size_t size, const struct history_record *record,
			 const struct history_entry *earlier)
{
	struct reply_writer w;

	history_write_public(&w, line, size, record);
	if (earlier && earlier->n_tries > 0) {
		reply_member_number(&w, MEMBER_TRIES, earlier->n_tries + 1);
		reply_member_number(&w, MEMBER_FIRST, earlier->first_ms);
	}
	write_job(&w, record, earlier);
	if (record->is_job && record->status == HISTORY_NO_STATUS)
		reply_word(&w, JOB_MARK);
	return reply_end(&w);
}

void history_begin(struct history *history, const struct history_record *record)
{
	char line[HISTORY_LINE_MAX];
	struct history_entry *entry;
	size_t len;

	if (lock_id_find(history, record->lock_id))
		return;
	len = (size_t)snprintf(line, sizeof(line), "BEGIN %016" PRIx64 " ", record->lock_id);
	len += write_item(line + len, sizeof(line) - len, record, NULL);
	entry = entry_parse((struct span){line, len - 1});
	if (!entry)
		return;
	entry->state = HISTORY_RUNNING;
	insert(history, entry);
	append(history, line, len);
}

static size_t write_end(char *line, size_t size, uint64_t lock_id)
{
	return (size_t)snprintf(line, size, "END %016" PRIx64 "\n", lock_id);
}

void history_discard(struct history *history, uint64_t lock_id)
{
	struct history_entry *begun = lock_id_find(history, lock_id);
	char line[HISTORY_LINE_MAX];

	if (!begun)
		return;
	remove_entry(history, begun);
	append(history, line, write_end(line, sizeof(line), lock_id));
}

void history_add(struct history *history, const struct history_record *record)
{
	struct history_entry *begun = lock_id_find(history, record->lock_id), *entry;
	char lines[HISTORY_LINE_MAX];
	size_t at = 0, len;

	if (begun)
		at = write_end(lines, sizeof(lines), record->lock_id);
	len = write_item(lines + at, sizeof(lines) - at, record, begun);
	entry = entry_parse((struct span){lines + at, len - 1});
	if (!entry)
		return;
	remove_entry(history, begun);
	insert_with_id(history, entry, record->lock_id);
	append(history, lines, at + len);
}

static bool has_cause(const struct history_entry *refusal, const char *cause)
{
	struct span line = {refusal->line.at, refusal->line.len - 1};
	char decoded[PROTO_CAUSE_MAX + 1];
	struct reply item;

	take_prefix(&line, REFUSAL_PREFIX);
	if (!reply_parse(line, &item))
		return false;
	return percent_decode(reply_find(&item, MEMBER_CAUSE), decoded, sizeof(decoded)) > 0 &&
	       strcmp(decoded, cause) == 0;
}

void history_add_refusal(struct history *history, const struct history_record *record)
{
	const struct history_entry *earlier =
		refusal_find(history, name_and_user_id(span_of(record->name), record->uid));
	char line[HISTORY_LINE_MAX] = REFUSAL_PREFIX;
	struct history_entry *entry;
	size_t len = strlen(line);

	if (earlier && !has_cause(earlier, record->cause))
		earlier = NULL;
	len += write_item(line + len, sizeof(line) - len, record, earlier);
	entry = entry_parse((struct span){line, len - 1});
	if (!entry)
		return;
	insert(history, entry);
	append(history, line, len);
}

void history_correct(struct history *history, const struct history_record *record)
{
	struct history_entry *old = finished_find(history, record->lock_id), *entry;
	char lines[sizeof(WRONG_PREFIX) + 2 * (size_t)HISTORY_LINE_MAX], *item;
	size_t len;

	if (!old) {
		history_add(history, record);
		return;
	}
	item = mempcpy(stpcpy(lines, WRONG_PREFIX), old->line.at, old->line.len);
	len = write_item(item, HISTORY_LINE_MAX, record, old);
	entry = entry_parse((struct span){item, len - 1});
	if (!entry)
		return;
	remove_entry(history, old);
	insert(history, entry);
	append(history, lines, (size_t)(item - lines) + len);
}

const struct job_states *history_jobs(const struct history *history)
{
	return &history->jobs;
}

void history_put_job(struct history *history, const struct job_state *state)
{
	char line[JOB_LINE_MAX];
	const size_t len = job_state_format(state, line);

	job_states_put(&history->jobs, state);
	append(history, line, len);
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
	TAILQ_FOREACH_REVERSE (entry, &user->jobs.entries, history_entries, user_entry) {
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

/* ------------------------------------------------------------------ the last success */

static int64_t age_ms(const struct history_entry *entry, int64_t now_ms)
{
	return now_ms > entry->end_ms ? now_ms - entry->end_ms : 0;
}

/* The age of the oldest entry, if the share is so near @max_bytes that it may have lost some. */
static int64_t share_covered_ms(const struct history_share *share, size_t max_bytes, int64_t now_ms)
{
	if (share->n_bytes == 0 || share->n_bytes + SLACK_BYTES < max_bytes)
		return INT64_MAX;
	return age_ms(TAILQ_FIRST(&share->entries), now_ms);
}

/*
 * The file does not record evictions. But a history that has evicted entries stays almost full, and
 * their users stay among the largest.
 */
int64_t history_covered_ms(const struct history *history, int64_t now_ms)
{
	const struct history_user *largest = largest_user(history);
	int64_t shortest_ms = INT64_MAX;

	if (history->n_bytes + SLACK_BYTES < history->max_bytes)
		return INT64_MAX;
	for (const struct history_user *user = history->users; user; user = user->hh.next) {
		const size_t reserved = reserved_bytes(user);
		const int64_t others_ms = share_covered_ms(&user->others, reserved, now_ms);
		const int64_t jobs_ms =
			share_covered_ms(&user->jobs, user_bytes(user) - reserved, now_ms);

		if (user_bytes(user) + SLACK_BYTES >= user_bytes(largest))
			shortest_ms = min_i64(shortest_ms, min_i64(jobs_ms, others_ms));
	}
	return shortest_ms;
}

struct success_search {
	struct span name;
	int64_t now_ms;
	int64_t age_ms;	   /* the lowest so far */
	bool is_in_future; /* the success that was recorded last */
};

static void find_successes(const struct history *history, struct success_search *search)
{
	const struct history_entry *entry;

	TAILQ_FOREACH (entry, &history->entries, entry) {
		if (!entry->is_success || entry->name.len != search->name.len)
			continue;
		if (memcmp(entry->name.at, search->name.at, search->name.len) != 0)
			continue;
		search->is_in_future = entry->end_ms > search->now_ms + CLOCK_STEP_MAX_MS;
		if (!search->is_in_future && age_ms(entry, search->now_ms) < search->age_ms)
			search->age_ms = age_ms(entry, search->now_ms);
	}
}

struct last_success history_last_success(const struct history *history, struct span name,
					 int64_t now_ms)
{
	struct success_search search = {.name = name, .now_ms = now_ms, .age_ms = INT64_MAX};

	find_successes(history->successes, &search);
	find_successes(history, &search);
	return (struct last_success){
		.age_ms = search.age_ms,
		.covered_ms =
			search.is_in_future ? 0 : history_covered_ms(history->successes, now_ms),
	};
}
