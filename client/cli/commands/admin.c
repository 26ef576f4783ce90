/* SPDX-License-Identifier: MIT */
/* The commands that change a lock for everybody: break, forget, slots */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

/* Explains REDMUTEX_EUNLOCK_FAIL. Return: the exit status. */
static int report_not_broken(const struct invocation *inv, bool force)
{
	struct text text = text_of("%s", redmutex_error_text(NULL));

	if (strstr(text.s, PROTO_TEXT_NO_LOCK) == NULL)
		text = text_of("lock is not held");
	else if (force)
		text_add(&text, PROTO_TEXT_HINT "--force deletes only strings that expire");
	else if (strstr(text.s, PROTO_TEXT_EXPIRING_STRING) != NULL)
		text_add(&text, PROTO_TEXT_HINT "if you know that it is a lock, add --force");
	return report_error(inv->conn.user, inv->name, REDMUTEX_EUNLOCK_FAIL, text.s);
}

static int break_main(struct invocation *inv)
{
	int64_t slot = 0;
	bool force = false;
	bool json = false;
	const struct option_spec specs[] = {
		OPT_NUMBER(0, "slot", &slot, "N", 1, REDMUTEX_SLOTS_MAX, "Break only slot N"),
		OPT_BOOL(0, "force", &force, "Also delete an expiring string that looks like data"),
		OPT_JSON(&json),
	};
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	connection_open_checked(&inv->conn);
	error = force ? redmutex_break_force(inv->conn.rm, inv->name, slot)
		      : redmutex_break_slot(inv->conn.rm, inv->name, slot);
	if (error == REDMUTEX_EUNLOCK_FAIL)
		return report_not_broken(inv, force);
	if (error == 0 && json)
		puts("{\"broken\":true}");
	return error;
}

const struct subcommand break_subcommand = {
	.name = "break",
	.main = break_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[OPTIONS] NAME",
	.summary = "Forcibly release a lock, or end its cooldown",
	.notes = "The holder is notified, but may still be running when the next one starts.\n"
		 "Only root, the daemon's user and members of admin_group can do this.\n",
	.examples = "  redmutex break backup\n",
};

static int forget_main(struct invocation *inv)
{
	subcommand_parse(inv, NULL, 0);
	connection_open_checked(&inv->conn);
	return redmutex_forget_job(inv->conn.rm, inv->name);
}

const struct subcommand forget_subcommand = {
	.name = "forget",
	.main = forget_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "NAME",
	.summary = "End the alerts about a job that was removed",
	.notes = "Run it on any one host. The job's next call undoes it.\n",
	.examples = "  redmutex forget nightly\n",
};

/* Return: the number of slots, which is 1 for an ordinary lock, or an error. */
static int read_slots(struct invocation *inv)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const int error = redmutex_info(inv->conn.rm, inv->name, &info);

	if (error < 0)
		return error;
	return info.slots > 1 ? (int)info.slots : 1;
}

static int print_slots(struct invocation *inv)
{
	int slots;

	connection_open_checked(&inv->conn);
	slots = read_slots(inv);
	if (slots < 0)
		return slots;
	printf("%d\n", slots);
	return EXIT_DONE;
}

static int set_slots(struct invocation *inv, const char *word)
{
	char *end;
	const long slots = strtol(word, &end, 10);
	int before, error;

	if (*end != '\0' || slots < 1 || slots > REDMUTEX_SLOTS_MAX)
		usage_error(inv, "invalid number of slots '%s'" HINT "use a number from 1 to %d",
			    word, REDMUTEX_SLOTS_MAX);
	connection_open_checked(&inv->conn);
	before = read_slots(inv); /* if this fails, SLOTS gives the better reason */
	error = redmutex_set_slots(inv->conn.rm, inv->name, slots);
	if (error < 0)
		return error;
	if (!isatty(STDOUT_FILENO)) /* a script's output is its own */
		return EXIT_DONE;
	printf("%s: %ld slot%s", visible(inv->name).s, slots, slots == 1 ? "" : "s");
	if (before == slots)
		printf(" (unchanged)");
	else if (before > 0)
		printf(" (was %d)", before);
	putchar('\n');
	return EXIT_DONE;
}

static int slots_main(struct invocation *inv)
{
	subcommand_parse(inv, NULL, 0);
	return inv->n_args > 1 ? set_slots(inv, inv->args[1]) : print_slots(inv);
}

const struct subcommand slots_subcommand = {
	.name = "slots",
	.main = slots_main,
	.min_args = 1,
	.max_args = 2,
	.usage = "NAME [N]",
	.summary = "Show or set how many commands can hold a lock at once",
	.notes = "Setting N (1 to 64) requires --user. Otherwise, edit redmutexd.ini or the URL.\n",
	.examples = "  redmutex --user slots tests 2     Allow two test runs at once\n",
};
