/* SPDX-License-Identifier: MIT */
/* The state of a mutex as JSON and as a sentence. */
#include "config.h"

#include "client/cmd.h"
#include "client/cmd_job.h"
#include "client/cmd_tree.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "common/input.h"

void json_string(const char *text)
{
	putchar('"');
	while (*text != '\0') {
		const struct character c = character_at(text);

		if (c.number < 0)
			fputs("\\ufffd", stdout);
		else if (c.number < ' ' || c.number == 0x7f)
			printf("\\u%04lx", (unsigned long)c.number);
		else
			printf("%s%.*s", *text == '"' || *text == '\\' ? "\\" : "", (int)c.len,
			       text);
		text += c.len;
	}
	putchar('"');
}

void json_number(const char *key, int64_t number)
{
	if (number >= 0)
		printf(",\"%s\":%lld", key, (long long)number);
}

void json_fence(int64_t fence)
{
	if (fence > 0)
		printf(",\"fence\":%lld,\"fence_text\":\"%lld\"", (long long)fence,
		       (long long)fence);
}

void json_text(const char *key, const char *text)
{
	if (text[0] == '\0')
		return;
	printf(",\"%s\":", key);
	json_string(text);
}

const char *holder_word(int holder)
{
	return holder == REDMUTEX_HOLDER_HERE	     ? "here"
	       : holder == REDMUTEX_HOLDER_ELSEWHERE ? "elsewhere"
						     : "none";
}

const char *store_trouble(const struct redmutex_info *info)
{
	if (strcmp(info->store, "full") == 0)
		return "its store is out of memory and grants no locks";
	if (strcmp(info->store, "cannot_save") == 0)
		return "its store can't write to its disk and grants no locks";
	if (strcmp(info->store, "too_few_replicas") == 0)
		return "its store has too few replicas and grants no locks";
	if (strcmp(info->store, "readonly") == 0)
		return "its store is read-only and grants no locks";
	return info->store[0] != '\0' ? "its store grants no locks" : NULL;
}

void json_info(const char *before, const struct redmutex_info *info, const char *after)
{
	printf("%s\"name\":", before);
	json_string(info->name);
	printf(",\"locked\":%s,\"holder\":\"%s\"",
	       info->locked == REDMUTEX_LOCKED		 ? "true"
	       : info->locked == REDMUTEX_LOCKED_UNKNOWN ? "null"
							 : "false",
	       holder_word(info->holder));
	json_number("waiters", info->waiters);
	json_number("pid", info->pid);
	json_number("uid", info->uid);
	json_text("comm", info->comm);
	json_text("note", info->note);
	json_number("held_ms", info->held_ms);
	json_number("ttl_ms", info->ttl_ms);
	json_fence(info->fence);
	json_text("owner", info->owner);
	json_text("host", info->host);
	json_text("user", info->user);
	json_number("members", info->members);
	if (info->mode == REDMUTEX_MODE_SHARED)
		json_text("mode", "shared");
	json_number("holders", info->holders);
	json_number("slots", info->slots);
	json_number("taken", info->taken);
	json_number("slot", info->slot);
	json_number("resting_ms", info->resting_ms);
	json_text("store", info->store);
	fputs(after, stdout);
}

void time_text(int64_t ms, char *out, size_t size)
{
	static const struct {
		int64_t ms, below; /* the unit for times below this */
		const char *word;
	} units[] = {{1, 1000, "ms"},
		     {1000, 120000, "s"},
		     {60000, 7200000, "min"},
		     {3600000, 172800000, "h"},
		     {86400000, INT64_C(63072000000), "days"},
		     {INT64_C(31536000000), INT64_MAX, "years"}};
	size_t i = 0;

	while (ms >= units[i].below)
		i++;
	snprintf(out, size, "%lld %s", (long long)(ms / units[i].ms), units[i].word);
}

/* Names the process that the lock is bound to, since `redmutex acquire` has ended by now. */
static void name_owner(struct redmutex_info *info)
{
	struct process process;

	if (info->comm[0] != '\0' || info->host[0] != '\0' ||
	    strcmp(info->owner, "connection") == 0)
		return;
	info->pid = strncmp(info->owner, "pid:", 4) == 0 ? strtoll(info->owner + 4, NULL, 10) : -1;
	/* If the process is of another user, the daemon has another pid namespace. */
	if (info->pid > 0 && process_read((pid_t)info->pid, &process) && process.uid == info->uid)
		snprintf(info->comm, sizeof(info->comm), "%.15s", process.comm);
}

/* Writes user and process of the holder: ` by root's pg_dump (pid 4711)`. */
static void put_holder(FILE *to, const struct redmutex_info *given, bool with_pid)
{
	struct redmutex_info info = *given;
	const struct passwd *entry;
	char program[64] = "";
	const char *what;

	name_owner(&info);
	/* For a lock of `redmutex run`, the note is the name of the command: show that instead of
	 * "redmutex". A note with spaces is a text, which describe() writes at the end. */
	what = info.comm;
	if (info.note[0] != '\0' && strcmp(info.comm, "redmutex") == 0)
		what = strchr(info.note, ' ') == NULL ? info.note : program;
	if (what == program)
		job_program(given, program, sizeof(program));
	if (info.pid < 0 && what[0] == '\0' && info.user[0] == '\0' && info.uid < 0)
		return;
	fputs(" by ", to);
	entry = info.user[0] == '\0' && info.uid >= 0 ? getpwuid((uid_t)info.uid) : NULL;
	if (info.user[0] != '\0' || entry != NULL)
		fputs(entry != NULL ? entry->pw_name : info.user, to);
	else if (info.uid >= 0)
		fprintf(to, "uid %lld", (long long)info.uid);
	if (what[0] != '\0')
		fprintf(to, "%s%s", info.user[0] != '\0' || info.uid >= 0 ? "'s " : "", what);
	if (info.pid > 0 && with_pid)
		fprintf(to, " (pid %lld)", (long long)info.pid);
}

/* Writes the state: free, held, resting. */
static void put_state(FILE *to, const struct redmutex_info *info)
{
	char text[32];

	if (info->resting_ms >= 0 && info->holder == REDMUTEX_HOLDER_NONE) {
		time_text(info->resting_ms, text, sizeof(text));
		fprintf(to, "rests for %s yet", text);
	} else if (info->slots > 1 && info->slot < 0 && info->locked != REDMUTEX_LOCKED_UNKNOWN) {
		fprintf(to, "%lld of %lld slots taken",
			(long long)(info->taken > 0 ? info->taken : 0), (long long)info->slots);
	} else if (info->locked == REDMUTEX_LOCKED_UNKNOWN) {
		fputs("its store does not answer", to);
	} else if (info->locked == REDMUTEX_FREE && info->slot < 0) {
		fputs("free", to);
	} else if (info->mode == REDMUTEX_MODE_SHARED && info->holders > 1) {
		fprintf(to, "shared by %lld here, one of them", (long long)info->holders);
	} else {
		fputs(info->mode == REDMUTEX_MODE_SHARED ? "shared" : "held", to);
		if (info->holder != REDMUTEX_HOLDER_HERE && info->host[0] == '\0')
			fputs(" elsewhere", to);
	}
}

static void describe(const struct redmutex_info *info, bool with_pid, char *out, size_t size)
{
	FILE *to = fmemopen(out, size, "w");
	char text[32];

	out[0] = '\0';
	if (to == NULL)
		return;
	put_state(to, info);
	if (info->host[0] != '\0')
		fprintf(to, " on %s", info->host);
	put_holder(to, info, with_pid);
	if (info->held_ms >= 0) {
		time_text(info->held_ms, text, sizeof(text));
		fprintf(to, " for %s", text);
	}
	if (info->note[0] != '\0' &&
	    (strchr(info->note, ' ') != NULL || strcmp(info->comm, "redmutex") != 0))
		fprintf(to, ": %s", info->note);
	fclose(to);
	out[size - 1] = '\0';
	for (; *out != '\0'; out++) /* other users have chosen these texts */
		if ((unsigned char)*out < ' ' || *out == 0x7f)
			*out = '?';
}

void info_holder(const struct redmutex_info *info, int columns, char *out, size_t size)
{
	describe(info, true, out, size);
	if (columns > 0 && out[columns_cut(out, columns, 1)] != '\0')
		describe(info, false, out, size);
}
