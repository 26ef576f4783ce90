/* SPDX-License-Identifier: MIT */
/* Writes JSON to standard output. */
#include "config.h"

#include "client/cli/json.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/text.h"
#include "common/input.h"

static void json_escape(long number)
{
	if (number < 0) /* not UTF-8 */
		number = 0xfffd;
	if (number > 0xffff)
		printf("\\u%04lx\\u%04lx", 0xd7c0 + (number >> 10), 0xdc00 + (number & 0x3ff));
	else
		printf("\\u%04lx", number);
}

void json_string(const char *text)
{
	putchar('"');
	for (struct character c; *text != '\0'; text += c.len) {
		c = character_at(text);
		if (c.is_hidden) /* JSON is read on terminals, too */
			json_escape(c.number);
		else
			printf("%s%.*s", strchr("\"\\", *text) ? "\\" : "", (int)c.len, text);
	}
	putchar('"');
}

void json_text(const char *key, const char *text)
{
	if (text[0] == '\0')
		return;
	printf(",\"%s\":", key);
	json_string(text);
}

void json_number(const char *key, int64_t number)
{
	if (number >= 0)
		printf(",\"%s\":%jd", key, (intmax_t)number);
}

void json_fence(int64_t fence)
{
	if (fence > 0)
		printf(",\"fence\":%1$jd,\"fence_text\":\"%1$jd\"", (intmax_t)fence);
}

void json_slots(uint64_t mask)
{
	if (__builtin_popcountll(mask) > 1)
		printf(",\"take\":%d,\"slot_list\":[%s]", __builtin_popcountll(mask),
		       slots_text(mask, 1).s);
}

void json_info(const struct redmutex_info *info)
{
	static const char *const holder_words[] = {"none", "here", "elsewhere"};

	printf("{\"name\":");
	json_string(info->name);
	printf(",\"locked\":%s", info->locked == REDMUTEX_LOCKED	   ? "true"
				 : info->locked == REDMUTEX_LOCKED_UNKNOWN ? "null"
									   : "false");
	json_text("holder", holder_words[info->holder]);
	json_number("waiters", info->waiters);
	json_number("waiters_elsewhere", info->waiters_elsewhere);
	json_number("silent_ms", info->silent_ms);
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
	json_text("mode", info->mode == REDMUTEX_MODE_SHARED ? "shared" : "");
	json_number("holders", info->holders);
	json_number("slots", info->slots);
	json_number("taken", info->taken);
	json_number("slot", info->slot);
	json_slots(info->slot_mask);
	json_number("resting_ms", info->resting_ms);
	if (info->done)
		fputs(",\"done\":true", stdout);
	if (info->lost)
		fputs(",\"lost\":true", stdout);
	json_number("away_ms", info->away_ms);
	json_number("usual_ms", info->usual_ms);
	json_number("children", info->children);
	json_text("store", info->store);
	json_text("failure", info->failure);
	json_text("url", info->url);
	json_text("key", info->key);
}

void json_array_next(struct json_array *array)
{
	fputs(array->begun ? ",\n " : "[", stdout);
	array->begun = true;
}

void json_array_end(const struct json_array *array)
{
	puts(array->begun ? "]" : "[]");
}
