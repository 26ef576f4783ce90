/* SPDX-License-Identifier: MIT */
/* The state of a lock and its holder, in words. */
#include "config.h"

#include "client/cli/holder.h"

#include <pwd.h>
#include <string.h>

#include "client/cli/job.h"
#include "client/cli/process.h"
#include "client/cli/terminal.h"

const char *store_trouble(const struct redmutex_info *info)
{
	static const char *const troubles[][2] = {
		{"full", "its store is out of memory and grants no locks"},
		{"cannot_save", "its store can't write to its disk and grants no locks"},
		{"too_few_replicas", "its store has too few replicas and grants no locks"},
		{"readonly", "its store is read-only and grants no locks"}};

	for (size_t i = 0; i < COUNT(troubles); i++)
		if (strcmp(info->store, troubles[i][0]) == 0)
			return troubles[i][1];
	return info->store[0] != '\0' ? "its store grants no locks" : NULL;
}

bool info_rests(const struct redmutex_info *info)
{
	return info->resting_ms >= 0 && info->holder == REDMUTEX_HOLDER_NONE;
}

/* The state: free, held, resting. */
static struct text state_of(const struct redmutex_info *info)
{
	if (info_rests(info))
		return text_of("rests for %s yet", time_text(info->resting_ms).s);
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return text_of("its store does not answer");
	if (info->slots > 1 && info->slot < 0)
		return text_of("%jd of %jd slots taken", info->taken > 0 ? info->taken : 0,
			       info->slots);
	if (info->locked == REDMUTEX_FREE && info->slot < 0)
		return text_of("free");
	if (info->mode == REDMUTEX_MODE_SHARED && info->holders > 1)
		return text_of("shared by %jd here, one of them", info->holders);
	return text_of("%s%s", info->mode == REDMUTEX_MODE_SHARED ? "shared" : "held",
		       info->holder != REDMUTEX_HOLDER_HERE && !info->host[0] ? " elsewhere" : "");
}

/* Adds user and process of the holder: ` by root's pg_dump (pid 4711)`. */
static void add_holder(struct text *text, const struct redmutex_info *info, bool with_pid)
{
	const bool has_user = info->user[0] != '\0' || info->uid >= 0;
	struct text what = text_of("%s", info->comm);
	const struct passwd *entry;
	struct process process;
	int64_t pid = info->pid;

	/* Name the process that the lock is bound to, since `redmutex acquire` has ended by now. */
	if (!info->comm[0] && !info->host[0] && strcmp(info->owner, "connection") != 0) {
		pid = process_of_owner(info->owner);
		/* A different uid means that the pid is from another pid namespace. */
		if (process_read((pid_t)pid, &process) && process.uid == info->uid)
			what = text_of("%.15s", process.comm);
	}
	/* For a lock of `redmutex run`, the note is the name of the command: show that instead of
	 * "redmutex". A note with spaces is a text, which describe() writes at the end. */
	if (info->note[0] != '\0' && strcmp(what.s, "redmutex") == 0)
		what = strchr(info->note, ' ') ? job_program(info) : text_of("%s", info->note);
	if (pid < 0 && what.s[0] == '\0' && !has_user)
		return;
	entry = info->user[0] == '\0' && info->uid >= 0 ? getpwuid((uid_t)info->uid) : NULL;
	if (entry == NULL && info->user[0] == '\0' && has_user)
		text_add(text, " by uid %jd", info->uid);
	else
		text_add(text, " by %s", entry != NULL ? entry->pw_name : info->user);
	text_add(text, "%s%s", has_user && what.s[0] != '\0' ? "'s " : "", what.s);
	if (pid > 0 && with_pid)
		text_add(text, " (pid %jd)", pid);
}

static struct text describe(const struct redmutex_info *info, bool with_pid)
{
	struct text text = state_of(info);

	if (info->host[0] != '\0')
		text_add(&text, " on %s", info->host);
	add_holder(&text, info, with_pid);
	if (info->held_ms >= 0)
		text_add(&text, " for %s", time_text(info->held_ms).s);
	if (info->note[0] != '\0' &&
	    (strchr(info->note, ' ') != NULL || strcmp(info->comm, "redmutex") != 0))
		text_add(&text, ": %s", info->note);
	for (char *at = text.s; *at != '\0'; at++) /* untrusted text: mask control bytes */
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			*at = '?';
	return text;
}

struct text info_holder(const struct redmutex_info *info, int columns)
{
	const struct text text = describe(info, true);

	if (columns > 0 && text.s[columns_cut(text.s, columns, 1)] != '\0')
		return describe(info, false);
	return text;
}
