/* SPDX-License-Identifier: MIT */
/* redmutex stats */
#include "config.h"

#include "client/cmd.h"

#include <string.h>

/* The state of the output. */
struct stats {
	int json;
	bool begun;
};

/* Is the text a valid number in JSON? A version such as 0.4.0 is not. */
static bool is_number(const char *value)
{
	const char *rest = value + (value[0] == '0' ? 1 : strspn(value, "0123456789"));

	if (rest > value && rest[0] == '.' && rest[1] != '\0')
		rest += 1 + strspn(rest + 1, "0123456789");
	return rest > value && *rest == '\0';
}

static void print(redmutex_t *rm, const char *metric, const char *value, void *arg)
{
	struct stats *stats = arg;

	(void)rm;
	if (!stats->json) {
		printf("%s %s\n", metric, value);
		return;
	}
	putchar(stats->begun ? ',' : '{');
	stats->begun = true;
	json_string(metric);
	putchar(':');
	if (is_number(value))
		fputs(value, stdout);
	else
		json_string(value);
}

int cmd_stats(struct cmd_line *line)
{
	struct stats stats = {.json = line->json};
	const int error = redmutex_stats(line->rm, print, &stats);

	if (error == 0 && stats.json)
		puts(stats.begun ? "}" : "{}");
	return error;
}
