/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/log_entry.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"

static bool has_unknown_end(const struct redmutex_log_entry *entry)
{
	return strcmp(entry->result, "unknown") == 0;
}

static bool is_refusal(const struct redmutex_log_entry *entry)
{
	return strcmp(entry->result, "not_run") == 0;
}

bool log_entry_has_held_time(const struct redmutex_log_entry *entry)
{
	return !has_unknown_end(entry) && !is_refusal(entry);
}

struct text log_entry_start(const struct redmutex_log_entry *entry, bool with_date)
{
	const time_t start = (time_t)(entry->start_ms / 1000);
	struct text text = {""};
	struct tm tm;

	if (localtime_r(&start, &tm) != NULL)
		strftime(text.s, sizeof(text.s), with_date ? "%b %d %H:%M:%S" : "%H:%M:%S", &tm);
	return text;
}

struct text log_entry_user(const struct redmutex_log_entry *entry)
{
	return entry->uid >= 0 ? user_name(entry->uid) : printable(entry->user);
}

struct text log_entry_result(const struct redmutex_log_entry *entry)
{
	const bool is_released = strcmp(entry->result, "released") == 0;

	if (has_unknown_end(entry))
		return text_of("unknown");
	if (is_refusal(entry))
		return text_of("not run");
	if (!is_released && strcmp(entry->result, "owner_ended") != 0)
		return text_of("lost (%s)", printable(entry->result).s);
	if (entry->status >= 0)
		return text_of("exit %jd", (intmax_t)entry->status);
	if (entry->failed)
		return text_of("failed");
	return text_of("%s", is_released ? "released" : "ended");
}

struct text log_entry_cause(const struct redmutex_log_entry *entry)
{
	const struct redmutex_log_entry first = {.start_ms = entry->first_ms};
	struct text text = printable(entry->cause);

	if (entry->tries > 1)
		text_add(&text, " (%jd tries since %s)", (intmax_t)entry->tries,
			 log_entry_start(&first, true).s);
	return text;
}

struct text log_entry_command(const struct redmutex_log_entry *entry)
{
	const char *label = entry->note[0] != '\0' ? entry->note : entry->comm;
	struct text text = printable(entry->command[0] != '\0' ? entry->command : label);

	if (entry->directory[0] != '\0')
		text_add(&text, " (%s)", printable(directory_text(entry->directory).s).s);
	return text;
}

void log_entry_json(const struct redmutex_log_entry *entry)
{
	fputs("{\"name\":", stdout);
	json_string(entry->name);
	json_number("start_ms", entry->start_ms);
	json_number("waited_ms", entry->waited_ms);
	json_number("held_ms", log_entry_has_held_time(entry) ? entry->held_ms : -1);
	if (entry->slot_mask != 0)
		json_number("slot", __builtin_ffsll((long long)entry->slot_mask));
	json_slots(entry->slot_mask);
	if (entry->depth > 0)
		json_number("depth", entry->depth);
	json_text("result", entry->result);
	json_text("cause", entry->cause);
	if (is_refusal(entry)) {
		json_number("tries", entry->tries);
		json_number("first_ms", entry->first_ms);
	}
	json_number("status", entry->status);
	if (entry->failed)
		fputs(",\"failed\":true", stdout);
	json_text("host", entry->host);
	json_text("user", entry->user);
	json_number("uid", entry->uid);
	json_number("pid", entry->pid);
	json_text("comm", entry->comm);
	json_text("note", entry->note);
	json_text("command", entry->command);
	json_text("directory", entry->directory);
	putchar('}');
}
