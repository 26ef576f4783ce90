/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/schedule_option.h"

#include <glob.h>
#include <string.h>

#include "client/cli/message.h"
#include "client/cli/run/program.h"
#include "client/cli/time_zone.h"

static bool is_valid(const char *text)
{
	struct schedule schedule;
	struct text error;

	return schedule_parse(text, &schedule, &error);
}

/* True if another word comes before `--`. Otherwise this one is the name of the lock. */
static bool precedes_name(char *const *word)
{
	return word[0] != NULL && word[1] != NULL && strcmp(word[1], "--") != 0;
}

/* ---- day +3h ---- */

static void add_without_spaces(struct text *text, const char *word)
{
	for (; *word != '\0'; word++)
		if (*word != ' ')
			text_add(text, "%c", *word);
}

/* @rest: the words after the value, up to NULL */
static void refuse_split_offset(const struct invocation *inv, const char *value, char *const *rest)
{
	struct text typed = text_of("%s", value), joined = {""};

	add_without_spaces(&joined, value);
	for (; precedes_name(rest); rest++) {
		const char *plus = strchr(joined.s, '+');
		const bool is_continued = plus == NULL ? rest[0][0] == '+' : plus[1] == '\0';

		if (!is_continued)
			break;
		text_add(&typed, " %s", *rest);
		add_without_spaces(&joined, *rest);
	}
	if (strcmp(typed.s, value) == 0 && is_valid(value))
		return;
	if (strchr(joined.s, '+') != NULL && is_valid(joined.s))
		usage_error(inv, "period '%s' has a space in it" HINT "use --once-per %s", typed.s,
			    joined.s);
}

/* ---- 0 3 * * * ---- */

static bool is_among(const glob_t *files, const char *word)
{
	for (size_t i = 0; i < files->gl_pathc; i++)
		if (strcmp(files->gl_pathv[i], word) == 0)
			return true;
	return false;
}

/* The shell sorts the files by its own locale, so only the first and the last word are checked. */
static bool is_expanded_star(const glob_t *files, const char *first, char *const *rest)
{
	const char *last = first;

	for (size_t i = 1; i < files->gl_pathc && last != NULL; i++)
		last = *rest++;
	return last != NULL && is_among(files, first) && is_among(files, last);
}

/*
 * Return: the five fields as they were before the shell replaced each `*` by the names of files.
 * @rest points to the words after @first, and is advanced past the fields.
 */
static struct text restore_fields(const char *first, char *const **rest)
{
	struct text fields = {""};
	glob_t files = {0};

	glob("*", GLOB_NOSORT, NULL, &files);
	for (int i = 0; i < CRON_FIELDS && (i == 0 || **rest != NULL); i++) {
		const char *word = i == 0 ? first : *(*rest)++;

		if (is_expanded_star(&files, word, *rest)) {
			*rest += files.gl_pathc - 1;
			word = "*";
		}
		text_add(&fields, "%s%s", i == 0 ? "" : " ", word);
	}
	globfree(&files);
	return fields;
}

static bool is_zone_before_name(char *const *word)
{
	return precedes_name(word) && time_zone_is_installed(*word);
}

static void refuse_unquoted_fields(const struct invocation *inv, const char *value)
{
	char *const *rest = inv->args;
	struct text fields = restore_fields(value, &rest);

	if (strchr(value, ' ') != NULL || !cron_is_meant(fields.s) || !is_valid(fields.s))
		return;
	if (is_zone_before_name(rest))
		text_add(&fields, " %s", *rest);
	usage_error(inv, "the schedule needs quotes" HINT "use --once-per %s",
		    shell_word(fields.s).s);
}

/* `UTC report` and `UTC sh -c` may also be a lock and its command. */
static bool is_second_word_the_name(const struct invocation *inv)
{
	if (inv->n_args <= 2)
		return false;
	if (strcmp(inv->args[2], "-c") == 0)
		return !program_exists(inv->args[1]);
	return strcmp(inv->args[2], "--") == 0;
}

static void refuse_unquoted_zone(const struct invocation *inv, const char *value)
{
	char *const *args = inv->args;

	if (is_second_word_the_name(inv) && is_zone_before_name(args))
		usage_error(inv,
			    "the time zone must be inside the schedule's quotes" HINT
			    "use --once-per %s",
			    shell_word(text_of("%s %s", value, args[0]).s).s);
}

struct schedule schedule_option_parse(const struct invocation *inv, const char *value)
{
	struct schedule schedule;
	struct text error;

	refuse_split_offset(inv, value, inv->args);
	if (!schedule_parse(value, &schedule, &error)) {
		refuse_unquoted_fields(inv, value);
		usage_error(inv, "%s", error.s);
	}
	if (schedule.is_cron && schedule_zone(&schedule) == NULL)
		refuse_unquoted_zone(inv, value);
	return schedule;
}
