/* SPDX-License-Identifier: MIT */
/* Parses options from tables, and prints their help from the same tables. */
#include "config.h"

#include "client/cli/options.h"

#include <assert.h>
#include <ctype.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/message.h"
#include "common/input.h"
#include "common/suggest.h"

/* getopt_long() reports an option without a letter as this plus its index. */
constexpr int FIRST_LONG_CODE = UCHAR_MAX + 1;

void options_add(struct option_set *set, const struct option_spec *specs, size_t n)
{
	assert(set->n + n <= OPTIONS_MAX);
	for (size_t i = 0; i < n; i++)
		set->specs[set->n++] = specs[i];
}

void options_print(const struct option_set *set)
{
	if (set->n > 0 && set->specs[0].type != OPTION_TYPE_HEADING && set->specs[0].help != NULL)
		puts("\nOptions:");
	for (const struct option_spec *spec = set->specs; spec < set->specs + set->n; spec++) {
		struct text names;

		if (spec->type == OPTION_TYPE_HEADING) {
			printf("\n%s:\n", spec->help);
		} else if (spec->help != NULL) {
			names = spec->letter != 0 ? text_of("-%c, ", spec->letter)
						  : text_of("    ");
			text_add(&names, "--%s", spec->name);
			if (spec->value_name != NULL)
				text_add(&names, " %s", spec->value_name);
			printf("  %-19s  %s\n", names.s, spec->help);
		}
	}
}

/* ---- values ---- */

static bool store_number(const struct option_spec *spec, const char *value, struct text *error)
{
	char *end;
	const int64_t number = strtoll(value, &end, 10);

	if (!isdigit((unsigned char)*value) || *end != '\0' || number < spec->min ||
	    number > spec->max) {
		*error = text_of("invalid value '%s' for --%s" HINT "use a number from %jd to %jd",
				 value, spec->name, spec->min, spec->max);
		return false;
	}
	*spec->to.number = number;
	return true;
}

static bool store_time(const struct option_spec *spec, const char *value, struct text *error)
{
	int64_t us;
	const int64_t ms = duration_parse(value, &us) ? us / 1000 + (us % 1000 > 0) : -1;

	if (ms < 0) {
		*error = text_of("invalid time '%s' for --%s" HINT
				 "use seconds, or a unit: 500ms, 5m, 1h30m",
				 value, spec->name);
		return false;
	}
	if (ms < spec->min || ms > spec->max) {
		*error = text_of("time '%s' is out of range for --%s" HINT "use %s to %s", value,
				 spec->name, time_text(spec->min).s, time_text(spec->max).s);
		return false;
	}
	*spec->to.number = ms;
	return true;
}

static bool store_item(const struct option_spec *spec, const char *value, struct text *error)
{
	struct option_list *list = spec->to.list;

	if (list->n == OPTION_LIST_MAX) {
		*error = text_of("too many --%s options (the limit is %d)", spec->name,
				 OPTION_LIST_MAX);
		return false;
	}
	list->values[list->n++] = value;
	return true;
}

static bool store_value(const struct option_spec *spec, char *value, struct text *error)
{
	switch (spec->type) {
	case OPTION_TYPE_BOOL:
	case OPTION_TYPE_FINAL:
		*spec->to.flag = true;
		break;
	case OPTION_TYPE_HEADING:
		break;
	case OPTION_TYPE_CHOICE:
		*spec->to.choice = (int)spec->min;
		break;
	case OPTION_TYPE_STRING:
		*spec->to.string = value;
		break;
	case OPTION_TYPE_LIST:
		return store_item(spec, value, error);
	case OPTION_TYPE_NUMBER:
		return store_number(spec, value, error);
	case OPTION_TYPE_TIME:
		return store_time(spec, value, error);
	}
	return true;
}

/* ---- the command line ---- */

/* The two tables of getopt_long(3). */
struct getopt_tables {
	char letters[sizeof("+:") + 2 * OPTIONS_MAX];
	struct option names[OPTIONS_MAX + 1];
};

static int code_of(const struct option_set *set, size_t i)
{
	return set->specs[i].letter != 0 ? set->specs[i].letter : FIRST_LONG_CODE + (int)i;
}

static void make_tables(const struct option_set *set, bool in_order, struct getopt_tables *tables)
{
	char *at = stpcpy(tables->letters, in_order ? "+:" : ":");
	size_t n_names = 0;

	for (size_t i = 0; i < set->n; i++) {
		const struct option_spec *spec = &set->specs[i];
		const int has_arg = spec->value_name != NULL ? required_argument : no_argument;

		if (spec->type == OPTION_TYPE_HEADING)
			continue;
		tables->names[n_names++] =
			(struct option){spec->name, has_arg, NULL, code_of(set, i)};
		if (spec->letter == 0)
			continue;
		*at++ = spec->letter;
		if (spec->value_name != NULL)
			*at++ = ':';
	}
	*at = '\0';
	tables->names[n_names] = (struct option){NULL, 0, NULL, 0};
}

static const struct option_spec *find_spec(const struct option_set *set, int code)
{
	for (size_t i = 0; i < set->n; i++)
		if (code_of(set, i) == code)
			return &set->specs[i];
	return NULL;
}

bool options_has_letter(const struct option_set *set, char letter)
{
	return find_spec(set, letter) != NULL;
}

bool options_is_set(const struct option_set *set, const char *name)
{
	for (const struct option_spec *spec = set->specs; spec < set->specs + set->n; spec++)
		if (spec->type == OPTION_TYPE_BOOL && strcmp(spec->name, name) == 0)
			return *spec->to.flag;
	return false;
}

bool options_takes_next(const struct option_set *set, const char *word)
{
	if (strncmp(word, "--", 2) == 0) {
		for (const struct option_spec *spec = set->specs; spec < set->specs + set->n;
		     spec++)
			if (spec->name != NULL && strcmp(spec->name, word + 2) == 0)
				return spec->value_name != NULL;
		return false;
	}
	for (const char *at = word + 1; *at != '\0'; at++) {
		const struct option_spec *spec = find_spec(set, *at);

		if (spec != NULL && spec->value_name != NULL)
			return at[1] == '\0';
	}
	return false;
}

/* Describes a long option that is unknown, or an ambiguous abbreviation. */
static struct text describe_unknown(const struct option_set *set, const char *word)
{
	const struct text typed = text_of("%.*s", (int)strcspn(word, "="), word);
	struct suggestion suggestion = {.typed = typed.s + strspn(typed.s, "-")};

	for (const struct option_spec *spec = set->specs; spec < set->specs + set->n; spec++)
		if (spec->name != NULL && strlen(spec->name) > 1)
			suggestion_offer(&suggestion, spec->name);
	if (suggestion.best == NULL)
		return text_of("unknown option '%s'", typed.s);
	return text_of("unknown option '%s'" HINT "did you mean '--%s'?", typed.s, suggestion.best);
}

/* getopt_long() rejects an accented letter by its first byte, so the whole word is shown. */
static struct text describe_non_ascii(char **argv)
{
	for (char **word = argv + 1; *word != NULL; word++)
		if (strspn(*word, "-") == 1 && strchr(*word, (char)optopt) != NULL)
			return text_of("unknown option '%s'", *word);
	return text_of("unknown option");
}

/* Describes the word that getopt_long() has just rejected. */
static struct text describe_rejected(const struct option_set *set, char **argv)
{
	const char *word = argv[optind - 1], *next = argv[optind];
	const bool is_letter = optopt > 0 && optopt <= UCHAR_MAX;
	const char *at = is_letter && next != NULL && next[0] == '-' ? strchr(next, optopt) : NULL;

	if ((optopt < 0 || optopt > SCHAR_MAX) && find_spec(set, optopt) == NULL)
		return describe_non_ascii(argv);
	/* optind moves past a word such as `-abc` only after its last letter. Before that, the
	 * error is in `next`, not in `word`. */
	if (strncmp(word, "--", 2) == 0 && optopt != 0 && (at == NULL || at[1] == '\0'))
		return text_of("option '%.*s' takes no value", (int)strcspn(word, "="), word);
	if (is_letter)
		return text_of("unknown option '-%c'", optopt);
	return describe_unknown(set, word);
}

int options_parse(const struct option_set *set, int argc, char **argv, bool in_order,
		  struct text *error)
{
	/* Only the last word can lack its value. Remember it, since musl moves it. */
	const char *last = argv[argc - 1];
	struct getopt_tables tables;
	int code;

	make_tables(set, in_order, &tables);
	opterr = 0;
	optind = 0; /* makes getopt_long() start again */
	while ((code = getopt_long(argc, argv, tables.letters, tables.names, NULL)) != -1) {
		const struct option_spec *spec = find_spec(set, code);

		if (spec == NULL) {
			*error = code == ':' ? text_of("option '%s' requires a value", last)
					     : describe_rejected(set, argv);
			return -1;
		}
		if (!store_value(spec, optarg, error))
			return -1;
		if (spec->type == OPTION_TYPE_FINAL)
			break;
	}
	return optind;
}
