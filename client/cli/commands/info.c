/* SPDX-License-Identifier: MIT */
/* redmutex info: all that is known about one lock */
#include "config.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "client/cli/commands/commands.h"
#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/log_entry.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/time_zone.h"
#include "proto/basics.h"

constexpr int WAITERS_SHOWN = 10;

/* Prints a line unless @value is empty. @label: "" continues the previous field */
static void print_field(const char *label, const char *value)
{
	if (value[0] != '\0')
		printf("%10s%c %s\n", label, label[0] != '\0' ? ':' : ' ', value);
}

static struct text since_text(int64_t held_ms)
{
	const time_t since = time(NULL) - (time_t)(held_ms / 1000);
	char when[32] = "";
	struct tm tm;

	if (localtime_r(&since, &tm) != NULL)
		strftime(when, sizeof(when), held_ms < 12 * 3600000 ? "%H:%M:%S" : "%Y-%m-%d %H:%M",
			 &tm);
	return text_of("%s (%s ago)", when, time_text(held_ms).s);
}

static struct text state_text(const struct redmutex_info *info)
{
	if (info_has_slots(info) && !info_in_cooldown(info) &&
	    info->locked != REDMUTEX_LOCKED_UNKNOWN)
		return text_of("%jd of %jd slots in use", max_i64(info->taken, 0), info->slots);
	if (!info_is_held(info) || info_is_kept(info))
		return info_holder(info, DETAIL_COMMAND);
	if (info->holders > 1)
		return text_of("shared by %jd holders", info->holders);
	return text_of("%s%s", info_state(info).s,
		       info->holder != REDMUTEX_HOLDER_HERE ? " elsewhere" : "");
}

static void print_holder(const struct redmutex_info *info)
{
	struct party party;
	struct text who;

	if (!info_is_held(info) || info_is_kept(info))
		return;
	party_describe(&party, info, DETAIL_ACTIVITY);
	who = party.user;
	if (party.pid > 0)
		text_add(&who, "%spid %jd", who.s[0] != '\0' ? ", " : "", party.pid);
	print_field("Holder", who.s);
	print_field("Command", party_command(&party).s);
	print_field("Note", party.note.s);
	if (info->held_ms >= 0)
		print_field("Since", since_text(info->held_ms).s);
	print_field("Problem", silent_trouble(info).s);
	if (info->lost)
		print_field("Problem", "Redis has lost the lock; it is kept until its holder ends");
	if (info_expires(info))
		print_field("Expires", text_of("in %s", time_text(info->ttl_ms).s).s);
	if (info->fence > 0)
		print_field("Fence", text_of("%jd", info->fence).s);
}

static void print_waiter(redmutex_t *, const struct redmutex_info *waiter, void *arg)
{
	int64_t *n = arg;
	struct party party;
	struct text line = text_of("%jd. ", *n + 1);

	if (++*n > WAITERS_SHOWN)
		return;
	party_describe(&party, waiter, DETAIL_COMMAND);
	if (party.directory.s[0] != '\0')
		text_add(&line, "%s", party_command(&party).s);
	else if (party_name(&party).s[0] != '\0')
		text_add(&line, "%s", party_name(&party).s);
	else
		text_add(&line, "on another host");
	text_add(&line, ", %s", time_text(waiter->waited_ms).s);
	if (waiter->take > 1)
		text_add(&line, ", %jd slots requested", waiter->take);
	if (waiter->away_ms >= 0)
		text_add(&line, ", position kept for another %s", time_text(waiter->away_ms).s);
	if (party.note.s[0] != '\0')
		text_add(&line, ": %s", party.note.s);
	print_field(*n == 1 ? "Waiting" : "", line.s);
}

static void print_waiters(redmutex_t *rm, const struct redmutex_info *info)
{
	int64_t n = 0;

	/* If the waiters cannot be listed, as during an outage, their number is still known. */
	if (redmutex_queue_all_hosts(rm, info->name, print_waiter, &n) < 0 && n == 0 &&
	    info->waiters > 0)
		print_field("Waiting", text_of("%jd", info->waiters).s);
	if (n > WAITERS_SHOWN)
		print_field("", text_of("and %jd more", n - WAITERS_SHOWN).s);
}

/* Prints a holder of several slots only once, at its lowest slot. */
static void print_slot(const struct redmutex_info *slot)
{
	if (slot->take > 1 && slot->slot != __builtin_ffsll((long long)slot->slot_mask))
		return;
	putchar('\n');
	if (slot->take > 1)
		print_field("Slots",
			    text_of("%s (%jd %s by one job)", slots_text(slot->slot_mask, 1).s,
				    slot->take, info_state(slot).s)
				    .s);
	else
		print_field(text_of("Slot %jd", slot->slot).s, state_text(slot).s);
	print_holder(slot);
}

static void print_store(const struct redmutex_info *info)
{
	if (strcmp(info->url, "local:") == 0)
		print_field("Store", "local: (this host only)");
	else
		print_field("Store", visible(info->url).s);
	print_field("Key", visible(info->key).s);
	print_field("Problem", store_trouble(info).s);
	if (hint_of(info->failure) != NULL)
		print_field("Hint", printable(hint_of(info->failure)).s);
}

static int print_last_job(redmutex_t *, const struct redmutex_log_entry *entry, void *)
{
	struct text job = log_entry_user(entry), result = log_entry_result(entry);

	text_add(&job, " on %s, started %s",
		 entry->host[0] != '\0' ? printable(entry->host).s : "this host",
		 log_entry_start(entry, true).s);
	if (log_entry_has_held_time(entry))
		text_add(&result, " after %s", time_text(entry->held_ms).s);
	print_field("Last job", job.s);
	print_field("Command", log_entry_command(entry).s);
	print_field("Result", result.s);
	print_field("Cause", printable(entry->cause).s);
	return 1;
}

static int json_last_job(redmutex_t *, const struct redmutex_log_entry *entry, void *)
{
	fputs(",\"last_job\":", stdout);
	log_entry_json(entry);
	return 1;
}

/* If nobody holds the lock, calls @fn with its newest entry in the history, if there is any. */
static void find_last_job(redmutex_t *rm, const struct redmutex_info *info, redmutex_log_fn *fn)
{
	/* In the history, `*` stands for all names. */
	if (info->holder != REDMUTEX_HOLDER_NONE || info->locked == REDMUTEX_LOCKED_UNKNOWN ||
	    strcmp(info->name, "*") == 0)
		return;
	/* For a lock in Redis, this host's own history could name a job that was not the last. */
	if (strcmp(info->url, "local:") == 0)
		redmutex_log(rm, info->name, fn, NULL);
	else
		redmutex_log_all_hosts(rm, info->name, fn, NULL);
}

static void print_info(redmutex_t *rm, const struct redmutex_info *info,
		       const struct redmutex_info *slots, int n_slots)
{
	printf("%s: %s\n", visible(info->name).s, state_text(info).s);
	print_store(info);
	print_holder(info);
	find_last_job(rm, info, print_last_job);
	print_waiters(rm, info);
	print_field("Drain", info_drain_remark(info));
	for (int i = 0; i < n_slots; i++)
		print_slot(&slots[i]);
	if (n_slots > 0)
		puts("\nSlots are numbered from 1 here, but from 0 in --slot-env.");
}

static void json_info_with_slots(redmutex_t *rm, const struct redmutex_info *info,
				 const struct redmutex_info *slots, int n_slots)
{
	json_info(info);
	job_json(info);
	if (info->slots > 1) {
		fputs(",\"taken_slots\":[", stdout);
		for (int i = 0; i < n_slots; i++) {
			fputs(i > 0 ? "," : "", stdout);
			json_info(&slots[i]);
			job_json(&slots[i]);
			putchar('}');
		}
		putchar(']');
	}
	find_last_job(rm, info, json_last_job);
	puts("}");
}

static int info_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const struct redmutex_info *slots;
	int n_slots, error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	time_zone_enter(NULL);
	connection_open_checked(&inv->conn);
	error = redmutex_info(inv->conn.rm, inv->name, &info);
	if (error < 0)
		return error;
	n_slots = connection_list_slots(&inv->conn, &info, &slots);
	if (json)
		json_info_with_slots(inv->conn.rm, &info, slots, n_slots);
	else
		print_info(inv->conn.rm, &info, slots, n_slots);
	if (!json && info.locked != REDMUTEX_LOCKED)
		names_warn_if_pattern(inv->name);
	return n_slots < 0 ? n_slots : EXIT_DONE;
}

const struct subcommand info_subcommand = {
	.name = "info",
	.main = info_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[--json] NAME",
	.summary = "Show a lock's holder and waiters",
	.examples = "  redmutex --user info build\n",
};
