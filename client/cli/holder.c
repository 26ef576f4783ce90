/* SPDX-License-Identifier: MIT */
/* The state of a lock, and its holders and waiters, in words. */
#include "config.h"

#include "client/cli/holder.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/job.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

/* A renewed lock in the daemon's memory has a nominal lease, of which at least this is left. */
constexpr int64_t NOMINAL_LEASE_MS = 15 * INT64_C(86400000);

constexpr int KNOWN_USERS = 256;

/* ---- holders and waiters ---- */

/* Remembers recent names: a table may have thousands of rows, and each lookup may ask LDAP. */
struct text user_name(int64_t uid)
{
	static struct {
		int64_t uid;
		char name[256];
	} known[KNOWN_USERS];
	static size_t n_lookups;
	const struct passwd *entry;
	size_t i;

	for (i = 0; i < n_lookups && i < KNOWN_USERS; i++)
		if (known[i].uid == uid)
			return text_of("%s", known[i].name);
	i = n_lookups++ % KNOWN_USERS;
	entry = getpwuid((uid_t)uid);
	known[i].uid = uid;
	if (entry != NULL)
		snprintf(known[i].name, sizeof(known[i].name), "%s", entry->pw_name);
	else
		snprintf(known[i].name, sizeof(known[i].name), "uid %jd", (intmax_t)uid);
	return text_of("%s", known[i].name);
}

static struct text user_of(const struct redmutex_info *info)
{
	struct text text = text_of("%s", info->user);

	if (text.s[0] == '\0' && info->uid >= 0)
		text = user_name(info->uid);
	if (info->host[0] != '\0')
		text_add(&text, "%s%s", text.s[0] != '\0' ? "@" : "", info->host);
	return text;
}

/* Return: the pid to show for a job that /proc does not show, or 0 if there is none. */
static int64_t reported_pid(const struct redmutex_info *info)
{
	const int64_t owner = process_of_owner(info->owner);
	const bool names_program = info->comm[0] != '\0' && !comm_is_redmutex(info->comm);

	/* `redmutex acquire` has exited by now: the owner counts, if the lock has one. */
	if (info->comm[0] == '\0' && info->host[0] == '\0' &&
	    strcmp(info->owner, "connection") != 0)
		return owner > 0 ? owner : 0;
	if (info->holder == REDMUTEX_HOLDER_ELSEWHERE && owner > 0 && !names_program)
		return owner;
	return info->pid > 0 && strcmp(info->comm, GUARD_NAME) != 0 ? info->pid : 0;
}

/* Return: the name of the program. @job is NULL if the job was not found. */
static struct text program_of(const struct redmutex_info *info, const struct job *job)
{
	const bool is_run = comm_is_redmutex(info->comm) || strcmp(info->comm, GUARD_NAME) == 0;

	/* The default note of `run` is the name of its command. */
	if (is_run && info->note[0] != '\0' && strchr(info->note, ' ') == NULL)
		return text_of("%s", info->note);
	if (job != NULL)
		return job_program(job);
	return text_of("%s", is_run ? "" : info->comm);
}

void party_describe(struct party *party, const struct redmutex_info *info, enum detail detail)
{
	struct job job;
	const bool found = !info_is_reserved(info) && job_find(info, &job);
	const bool in_full = found && detail != DETAIL_PUBLIC && job_is_mine(&job);
	struct text command = program_of(info, found ? &job : NULL), directory = {""};
	bool is_default_note;

	if (in_full) {
		command = job_command(&job);
		directory = job_directory(&job);
	} else if (info->command[0] != '\0' && detail != DETAIL_PUBLIC) {
		/* A kept place has no process, so the daemon remembers its job. */
		command = text_of("%s", info->command);
		directory = directory_text(info->directory);
	}
	is_default_note = strchr(info->note, ' ') == NULL && strstr(command.s, info->note) != NULL;
	party->user = printable(user_of(info).s);
	party->pid = found ? job.process.pid : info_is_reserved(info) ? 0 : reported_pid(info);
	party->command = printable(command.s);
	party->directory = printable(directory.s);
	party->note = printable(is_default_note || info_is_kept(info) ? "" : info->note);
	party->is_idle = in_full && detail == DETAIL_ACTIVITY && job_is_idle(&job);
}

/* Appends @item, unless it is empty, with @separator before it if @list has items. */
static void add_item(struct text *list, const char *separator, const char *item)
{
	if (item[0] != '\0')
		text_add(list, "%s%s", list->s[0] != '\0' ? separator : "", item);
}

/* Return: `@head (@first, @second)`, without the parts that are empty. */
static struct text with_remarks(const char *head, const char *first, const char *second)
{
	struct text text = text_of("%s", head), remarks = text_of("%s", first);

	add_item(&remarks, ", ", second);
	if (remarks.s[0] != '\0')
		text_add(&text, head[0] != '\0' ? " (%s)" : "%s", remarks.s);
	return text;
}

struct text party_command(const struct party *party)
{
	return with_remarks(party->command.s, party->directory.s, party->is_idle ? "idle" : "");
}

struct text party_summary(const struct party *party)
{
	struct text text = party_command(party);

	add_item(&text, ": ", party->note.s);
	return text;
}

struct text party_name(const struct party *party)
{
	return with_remarks(party->user.s, party->command.s,
			    party->pid > 0 ? text_of("pid %jd", party->pid).s : "");
}

enum detail detail_for(int fd)
{
	return isatty(fd) ? DETAIL_COMMAND : DETAIL_PUBLIC;
}

/* ---- locks ---- */

bool info_has_slots(const struct redmutex_info *info)
{
	return info->slots > 1 && info->slot <= 0;
}

bool info_in_cooldown(const struct redmutex_info *info)
{
	return info->resting_ms >= 0 && info->holder == REDMUTEX_HOLDER_NONE;
}

bool info_is_held(const struct redmutex_info *info)
{
	return !info_in_cooldown(info) && !info_has_slots(info) &&
	       (info->locked == REDMUTEX_LOCKED || info->slot > 0);
}

bool info_is_reserved(const struct redmutex_info *info)
{
	return info->holder != REDMUTEX_HOLDER_NONE && strcmp(info->owner, "none") == 0;
}

bool info_is_kept(const struct redmutex_info *info)
{
	return info_is_reserved(info) && info->away_ms >= 0;
}

bool info_expires(const struct redmutex_info *info)
{
	return info->ttl_ms >= 0 && (info->ttl_ms < NOMINAL_LEASE_MS || info_is_reserved(info));
}

/* Return: NULL if the word is empty or unknown. */
static const char *known_refusal(const char *word)
{
	static const char *const refusals[][2] = {
		{"full", "is out of memory"},
		{"cannot_save", "cannot write to its disk"},
		{"too_few_replicas", "has too few replicas"},
		{"readonly", "is read-only"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++)
		if (strcmp(word, refusals[i][0]) == 0)
			return refusals[i][1];
	return NULL;
}

const char *store_refusal_text(const struct redmutex_info *info)
{
	const char *known = known_refusal(info->store);

	return known != NULL ? known : "is not accepting new locks";
}

struct text store_trouble(const struct redmutex_info *info)
{
	const struct text store = printable(info->url[0] != '\0' ? info->url : "store");

	if (known_refusal(info->store) != NULL && info->locked != REDMUTEX_LOCKED_UNKNOWN)
		return text_of("%s %s", store.s, store_refusal_text(info));
	if (strstr(info->failure, PROTO_TEXT_NO_LOCK) != NULL)
		return printable(info->failure);
	if (info->failure[0] != '\0')
		return text_of("cannot use %s", printable(without_hint(info->failure).s).s);
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return text_of("%s not responding", store.s);
	if (info->store[0] != '\0')
		return text_of("%s %s", store.s, store_refusal_text(info));
	return (struct text){""};
}

struct text silent_trouble(const struct redmutex_info *info)
{
	if (info->silent_ms < 0)
		return (struct text){""};
	return text_of("%s has not renewed the lock for %s",
		       info->host[0] != '\0' ? printable(info->host).s : "the holder's host",
		       time_text(info->silent_ms).s);
}

struct text info_state(const struct redmutex_info *info)
{
	if (info_in_cooldown(info))
		return text_of(info->done ? "done" : "cooldown");
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return text_of("unknown");
	if (info_has_slots(info))
		return text_of("%jd/%jd", max_i64(info->taken, 0), info->slots);
	if (!info_is_held(info))
		return text_of("free");
	if (info->lost)
		return text_of("lost");
	if (info->mode == REDMUTEX_MODE_SHARED)
		return text_of("shared");
	return text_of(info_is_reserved(info) ? "reserved" : "held");
}

/* Return: `reserved for another 28s for carol's 'make test'`. */
static struct text reservation_text(const struct redmutex_info *info, enum detail detail)
{
	struct text text = text_of("reserved for another %s for %s", time_text(info->away_ms).s,
				   printable(user_of(info).s).s);

	if (info->command[0] != '\0' && detail != DETAIL_PUBLIC)
		text_add(&text, "'s '%s'", printable(info->command).s);
	return text;
}

struct text info_holder(const struct redmutex_info *info, enum detail detail)
{
	const bool is_reserved = info_is_reserved(info) && info->mode != REDMUTEX_MODE_SHARED;
	struct text text = info_state(info), name;
	struct party party;

	if (info_in_cooldown(info))
		return text_of("%scooling down for another %s", info->done ? "done, and " : "",
			       time_text(info->resting_ms).s);
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return text_of("unknown");
	if (info_is_kept(info))
		return reservation_text(info, detail);
	if (info_has_slots(info))
		return text_of("%s (%jd of %jd slots in use)",
			       info->locked == REDMUTEX_LOCKED ? "busy" : "available",
			       max_i64(info->taken, 0), info->slots);
	if (!info_is_held(info))
		return text_of("free");

	party_describe(&party, info, detail);
	name = party_name(&party);
	if (info->lost)
		text_add(&text, " in Redis, but still held");
	if (name.s[0] != '\0')
		text_add(&text, " by %s", name.s);
	else if (info->holder != REDMUTEX_HOLDER_HERE)
		text_add(&text, " elsewhere");
	if (info->holders > 1)
		text_add(&text, " and %jd more", info->holders - 1);
	if (is_reserved && info_expires(info))
		text_add(&text, " for another %s", time_text(info->ttl_ms).s);
	else if (!is_reserved && info->held_ms >= 0)
		text_add(&text, " for %s", time_text(info->held_ms).s);
	add_item(&text, ": ", party.note.s);
	return text;
}
