/* SPDX-License-Identifier: MIT */
/* redmutex info */
#include "config.h"

#include "client/cmd.h"
#include "client/cmd_job.h"

static void print_job(const struct redmutex_info *info)
{
	const char *job = job_of_holder(info);

	if (job != NULL)
		printf("  %s\n", job);
}

static void print(const struct redmutex_info *info)
{
	char text[512];

	info_holder(info, 0, text, sizeof(text));
	printf("%s: %s\n", info->name, text);
	print_job(info);
	if (info->waiters >= 0)
		printf("waiting here: %lld\n", (long long)info->waiters);
	if (info->ttl_ms >= 0) {
		time_text(info->ttl_ms, text, sizeof(text));
		printf("left of its lease: %s\n", text);
	}
	if (info->fence >= 0)
		printf("fence: %lld\n", (long long)info->fence);
	if (info->owner[0] != '\0')
		printf("owner: %s\n", info->owner);
	if (store_trouble(info))
		printf("trouble: %s\n", store_trouble(info));
}

/* Prints a slot that is taken or rests. */
static void print_slot(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	const char **before = arg; /* the beginning of the next JSON object; NULL: no JSON */
	char text[512];

	(void)rm;
	if (info->slot > 0 && *before != NULL) {
		json_info(*before, info, "");
		job_json(info);
		putchar('}');
		*before = ",{";
	} else if (info->slot > 0) {
		info_holder(info, 0, text, sizeof(text));
		printf("slot %lld: %s\n", (long long)info->slot, text);
		print_job(info);
	}
}

int cmd_info(struct cmd_line *line)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const char *before = line->json ? "{" : NULL;
	int error = redmutex_info(line->rm, line->words[0], &info);

	if (error < 0)
		return error;
	if (line->json) {
		json_info("{", &info, info.slots > 1 ? ",\"taken_slots\":[" : "");
		job_json(&info);
	} else {
		print(&info);
	}
	if (info.slots > 1)
		error = cmd_list_one(line->rm, line->words[0], print_slot, &before);
	if (line->json)
		puts(info.slots > 1 ? "]}" : "}");
	return error;
}
