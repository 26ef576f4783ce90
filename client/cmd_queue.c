/* SPDX-License-Identifier: MIT */
/* redmutex queue, and redmutex slots */
#include "config.h"

#include "client/cmd.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "client/cmd_job.h"
#include "common/input.h"

static void print_json(const struct redmutex_info *waiter)
{
	printf("{\"place\":%lld", (long long)waiter->place);
	json_number("waited_ms", waiter->waited_ms);
	json_number("away_ms", waiter->away_ms);
	json_number("priority", waiter->priority);
	json_number("pid", waiter->pid);
	json_number("uid", waiter->uid);
	json_text("comm", waiter->comm);
	json_text("note", waiter->note);
	json_text("mode", waiter->mode == REDMUTEX_MODE_SHARED ? "shared" : "");
	job_json(waiter);
	putchar('}');
}

/* Prints the column COMMAND. Other users see the program, or the note. */
static void print_command(const struct redmutex_info *waiter)
{
	char text[4 * REDMUTEX_NOTE_SIZE];
	struct job job;

	fputs(waiter->mode == REDMUTEX_MODE_SHARED ? "(shared) " : "", stdout);
	if (waiter->away_ms >= 0) {
		time_text(waiter->away_ms, text, sizeof(text));
		printf("(away; the place is kept for %s more)\n", text);
	} else if (job_find(waiter, &job)) {
		puts(job_text(&job));
	} else {
		puts(text_visible(waiter->note[0] != '\0' ? waiter->note : waiter->comm, text,
				  sizeof(text)));
	}
}

static void print_row(const struct redmutex_info *waiter)
{
	const struct passwd *user = getpwuid((uid_t)waiter->uid);
	char uid[24], pid[24] = "-", waited[32];

	snprintf(uid, sizeof(uid), "%lld", (long long)waiter->uid);
	if (waiter->pid > 0)
		snprintf(pid, sizeof(pid), "%lld", (long long)waiter->pid);
	time_text(waiter->waited_ms, waited, sizeof(waited));
	printf("%5lld %-10s %8s %4lld %7s  ", (long long)waiter->place,
	       user != NULL ? user->pw_name : uid, waited, (long long)waiter->priority, pid);
	print_command(waiter);
}

/* The state of the output. */
struct waiter_listing {
	int json;
	bool begun;
};

static void print_waiter(redmutex_t *rm, const struct redmutex_info *waiter, void *arg)
{
	struct waiter_listing *listing = arg;

	(void)rm;
	if (listing->json) {
		fputs(listing->begun ? ",\n " : "[", stdout);
		print_json(waiter);
	} else {
		if (!listing->begun)
			puts("PLACE USER        WAITING PRIO     PID  COMMAND");
		print_row(waiter);
	}
	listing->begun = true;
}

int cmd_queue(struct cmd_line *line)
{
	struct waiter_listing listing = {.json = line->json};
	const int error = redmutex_queue(line->rm, line->words[0], print_waiter, &listing);

	if (error == 0 && line->json)
		puts(listing.begun ? "]" : "[]");
	return error;
}

int cmd_prepare_slots(struct cmd_line *line)
{
	const char *word = line->words[1];
	char *end;

	if (word == NULL)
		return 0;
	line->count = strtol(word, &end, 10);
	if (*end == '\0' && line->count >= 1 && line->count <= REDMUTEX_SLOTS_MAX)
		return 0;
	return cmd_usage(line, "the number of slots is 1 to %d: %s", REDMUTEX_SLOTS_MAX, word);
}

int cmd_slots(struct cmd_line *line)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	int error;

	if (line->count > 0)
		return redmutex_set_slots(line->rm, line->words[0], line->count);
	error = redmutex_info(line->rm, line->words[0], &info);
	if (error == 0)
		printf("%lld\n", (long long)(info.slots > 1 ? info.slots : 1));
	return error;
}
