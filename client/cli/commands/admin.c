/* SPDX-License-Identifier: MIT */
/* The commands that change a lock for everybody: break, slots */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"

static int break_main(struct invocation *inv)
{
	int64_t slot = 0;
	bool json = false;
	const struct option_spec specs[] = {
		OPT_NUMBER(0, "slot", &slot, "I", 1, REDMUTEX_SLOTS_MAX,
			   "break the lock of slot I only"),
		OPT_JSON(&json),
	};
	int error;

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	error = redmutex_break_slot(inv->conn.rm, inv->name, slot);
	if (error == REDMUTEX_EUNLOCK_FAIL)
		return report_error(inv->conn.user, inv->name, error, "nobody holds it");
	if (error == 0 && json)
		puts("{\"broken\":true}");
	return error;
}

const struct subcommand break_subcommand = {
	.name = "break",
	.main = break_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "NAME [--slot I] [--json]",
	.summary = "take a lock away from whoever holds it; for administrators",
	.notes = "Its holder is told, but may still be at work: only fences keep it out.\n"
		 "A rest ends, too.\n",
};

static int print_slots(struct invocation *inv)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	int error;

	connection_open_checked(&inv->conn);
	error = redmutex_info(inv->conn.rm, inv->name, &info);
	if (error == 0)
		printf("%d\n", info.slots > 1 ? (int)info.slots : 1);
	return error;
}

static int set_slots(struct invocation *inv, const char *word)
{
	char *end;
	const long slots = strtol(word, &end, 10);

	if (*end != '\0' || slots < 1 || slots > REDMUTEX_SLOTS_MAX)
		usage_error(inv, "the number of slots is 1 to %d: %s", REDMUTEX_SLOTS_MAX, word);
	connection_open_checked(&inv->conn);
	return redmutex_set_slots(inv->conn.rm, inv->name, slots);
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
	.summary = "let N commands hold a mutex at once, with --user; or print N",
};
