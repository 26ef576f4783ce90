/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_OPTIONS_H
#define REDMUTEX_CLI_OPTIONS_H
/* Parses options from tables, and prints their help from the same tables. */
#include <stddef.h>
#include <stdint.h>

#include "client/cli/text.h"

constexpr int64_t TIME_MAX_MS = 315360000000; /* the longest wait, lease or grace: ten years */
constexpr int64_t DAY_MS = 86400000;

enum option_type {
	OPTION_TYPE_BOOL,   /* sets a bool */
	OPTION_TYPE_CHOICE, /* sets an int to `min` */
	OPTION_TYPE_STRING,
	OPTION_TYPE_LIST, /* a string that may be given several times */
	OPTION_TYPE_NUMBER,
	OPTION_TYPE_TIME,    /* a duration, stored in ms */
	OPTION_TYPE_HEADING, /* not an option: `help` begins a group in --help */
	OPTION_TYPE_FINAL,   /* sets a bool and ends the parsing, as --help does */
};

constexpr int OPTION_LIST_MAX = 32;

struct option_list {
	const char *values[OPTION_LIST_MAX];
	size_t n;
};

/* One option. Rows with the same letter are names for the same option. */
struct option_spec {
	char letter; /* 0: none */
	const char *name;
	enum option_type type;
	union {
		bool *flag;
		int *choice;
		char **string;
		struct option_list *list;
		int64_t *number;
	} to;			/* where the value is stored; untouched if the option is absent */
	const char *value_name; /* for --help; NULL: the option takes no value */
	int64_t min, max;	/* the range of a number, or of a duration in ms */
	const char *help;	/* NULL: --help omits the option */
};

/* clang-format off */
#define OPT_BOOL(letter, name, target, help) \
	{letter, name, OPTION_TYPE_BOOL, {.flag = (target)}, NULL, 0, 0, help}
#define OPT_CHOICE(letter, name, target, value, help) \
	{letter, name, OPTION_TYPE_CHOICE, {.choice = (target)}, NULL, value, value, help}
#define OPT_STRING(letter, name, target, value_name, help) \
	{letter, name, OPTION_TYPE_STRING, {.string = (target)}, value_name, 0, 0, help}
#define OPT_LIST(letter, name, target, value_name, help) \
	{letter, name, OPTION_TYPE_LIST, {.list = (target)}, value_name, 0, 0, help}
#define OPT_NUMBER(letter, name, target, value_name, min, max, help) \
	{letter, name, OPTION_TYPE_NUMBER, {.number = (target)}, value_name, min, max, help}
#define OPT_TIME(letter, name, target, min_ms, max_ms, help) \
	{letter, name, OPTION_TYPE_TIME, {.number = (target)}, "TIME", min_ms, max_ms, help}
#define OPT_FINAL(letter, name, target, help) \
	{letter, name, OPTION_TYPE_FINAL, {.flag = (target)}, NULL, 0, 0, help}
#define OPT_HEADING(text) \
	{0, NULL, OPTION_TYPE_HEADING, {NULL}, NULL, 0, 0, text}
/* clang-format on */
#define OPT_JSON(target) OPT_BOOL(0, "json", target, "Print JSON")

constexpr int OPTIONS_MAX = 80;

/* The options that a command accepts. */
struct option_set {
	struct option_spec specs[OPTIONS_MAX];
	size_t n;
};

/* options_add - append @n options. The rows are copied; their targets must outlive the parsing. */
void options_add(struct option_set *set, const struct option_spec *specs, size_t n);

/*
 * options_parse - store the options of a command line in their targets
 * @argv: begins with the name of the command; reordered so that other arguments come last
 * @in_order: the options end at the first other argument
 * @error: out: the reason of a failure, perhaps with a HINT
 *
 * Return: the index of the first other argument, or -1.
 */
int options_parse(const struct option_set *set, int argc, char **argv, bool in_order,
		  struct text *error);

/* options_has_letter - true if an option is written as -@letter */
bool options_has_letter(const struct option_set *set, char letter);

/* options_is_set - after the parsing: true if there is a flag --@name, and it was given */
bool options_is_set(const struct option_set *set, const char *name);

/* options_takes_next - true if @word, such as `-nw` or `--wait`, is followed by its value */
bool options_takes_next(const struct option_set *set, const char *word);

/* options_print - write the options and their headings to standard output */
void options_print(const struct option_set *set);

#endif
