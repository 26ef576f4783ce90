/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/slot_env.h"

#include <stdlib.h>
#include <string.h>

#include "client/cli/message.h"

#define EXAMPLE "for example: --slot-env CUDA_VISIBLE_DEVICES=4,5,6,7"

/* ---- arguments ---- */

static struct text variable_of(const char *argument)
{
	return text_of("%.*s", (int)strcspn(argument, "="), argument);
}

/* Return: NULL if the argument has no list. */
static const char *list_of(const char *argument)
{
	const char *equals = strchr(argument, '=');

	return equals != NULL ? equals + 1 : NULL;
}

/* Return: the item after this one, or NULL if this is the last. */
static const char *next_item(const char *item)
{
	const char *comma = strchr(item, ',');

	return comma != NULL ? comma + 1 : NULL;
}

static int item_length(const char *item)
{
	return (int)strcspn(item, ",");
}

static bool is_variable_name(const char *word)
{
	static const char characters[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789";

	return word[0] != '\0' && (word[0] < '0' || word[0] > '9') &&
	       word[strspn(word, characters)] == '\0';
}

void slot_env_check_syntax(const struct run *run, const struct invocation *inv)
{
	for (size_t i = 0; i < run->slot_env.n; i++) {
		const char *argument = run->slot_env.values[i];
		const struct text variable = variable_of(argument);

		if (!is_variable_name(variable.s))
			usage_error(inv, "invalid variable name '%s'" HINT EXAMPLE, variable.s);
		for (const char *item = list_of(argument); item != NULL; item = next_item(item))
			if (item_length(item) == 0)
				usage_error(inv,
					    "empty item in --slot-env '%s'" HINT
					    "check for a stray comma or an unset variable",
					    argument);
	}
}

/* ---- the length of the lists ---- */

/* Return: false, after a message, if a list has fewer than @n_slots items. */
static bool lists_cover(const struct run *run, const char *name, int64_t n_slots)
{
	for (size_t i = 0; i < run->slot_env.n; i++) {
		const char *argument = run->slot_env.values[i];
		int n_items = 0;

		for (const char *item = list_of(argument); item != NULL; item = next_item(item))
			n_items++;
		if (n_items > 0 && n_items < n_slots) {
			print_error("--slot-env '%s' has no item for slot %d of '%s'" HINT
				    "list %jd items, one for each slot",
				    argument, n_items + 1, name, (intmax_t)n_slots);
			return false;
		}
	}
	return true;
}

static bool has_list(const struct run *run)
{
	for (size_t i = 0; i < run->slot_env.n; i++)
		if (list_of(run->slot_env.values[i]) != NULL)
			return true;
	return false;
}

/* The locks are sorted, but their names still point into the command line. */
static bool is_named_before(const struct lock_wait *wait, const struct lock_wait *other)
{
	return other == NULL || wait->name < other->name;
}

void slot_env_check_lists(const struct run *run)
{
	const struct lock_wait *first = NULL;
	int64_t n_slots = 0;

	if (!has_list(run))
		return;
	for (const struct lock_wait *wait = run->locks; wait < run->locks + run->n_locks; wait++) {
		struct redmutex_info info = REDMUTEX_INFO_INIT;

		/* An error comes again when the lock is requested, and is reported then. */
		if (is_named_before(wait, first) &&
		    redmutex_info(run->conn->rm, wait->name, &info) == 0 && info.slots > 1) {
			first = wait;
			n_slots = info.slots;
		}
	}
	if (first != NULL && !lists_cover(run, first->name, n_slots))
		finish(EXIT_USAGE);
}

/* ---- the variables ---- */

/* The first lock on the command line that has slots; NULL: none has. */
static const struct lock_wait *lock_with_slots(const struct run *run)
{
	const struct lock_wait *first = NULL;

	for (const struct lock_wait *wait = run->locks; wait < run->locks + run->n_locks; wait++)
		if (wait->exchange.lock.slot_mask != 0 && is_named_before(wait, first))
			first = wait;
	return first;
}

static bool list_has(const char *list, const char *wanted)
{
	const int len = item_length(wanted);

	for (const char *item = list; item != NULL; item = next_item(item))
		if (item_length(item) == len && strncmp(item, wanted, (size_t)len) == 0)
			return true;
	return false;
}

/* A profile that assigns GPUs 4 to 7 to a user doesn't mean that 0 and 1 may be used. */
static void warn_if_foreign(const char *variable, const char *numbers)
{
	const char *old = getenv(variable);

	if (old == NULL || old[0] == '\0')
		return;
	for (const char *number = numbers; number != NULL; number = next_item(number)) {
		if (!list_has(old, number)) {
			print_notice("warning: changing %s from '%s' to '%s'" HINT
				     "to choose from a list, use --slot-env %s",
				     variable, old, numbers,
				     shell_word(text_of("%s=%s", variable, old).s).s);
			return;
		}
	}
}

static void set_numbers(const struct run *run, const char *variable, uint64_t slots)
{
	const struct text numbers = slots_text(slots, 0);

	if (!run->options.quiet)
		warn_if_foreign(variable, numbers.s);
	setenv(variable, numbers.s, 1);
}

static void set_items(const char *variable, const char *list, uint64_t slots)
{
	char *value = check_allocation(malloc(strlen(list) + 1)), *end = value;

	for (const char *item = list; item != NULL; item = next_item(item), slots >>= 1) {
		if ((slots & 1) == 0)
			continue;
		if (end > value)
			*end++ = ',';
		end = mempcpy(end, item, (size_t)item_length(item));
	}
	*end = '\0';
	setenv(variable, value, 1);
	free(value);
}

/* A nested lock has all slots of the lock around it, however few it has asked for. */
static void report_inherited(const struct run *run, const struct lock_wait *wait)
{
	const struct redmutex_lock *lock = &wait->exchange.lock;
	const int64_t take = run->options.acquire.take;
	const int n_held = __builtin_popcountll(lock->slot_mask);

	if (!run->options.quiet && take > 0 && n_held > take)
		print_notice(
			"the command gets all %d slots of '%s' that the enclosing command holds",
			n_held, wait->name);
}

bool slot_env_set(const struct run *run)
{
	const struct lock_wait *wait = run->slot_env.n > 0 ? lock_with_slots(run) : NULL;
	/* A lock without slots counts as one slot. */
	const uint64_t slots = wait != NULL ? wait->exchange.lock.slot_mask : 1;

	if (wait != NULL) {
		/* The lock may have got more slots during the wait. */
		if (!lists_cover(run, wait->name, 64 - __builtin_clzll(slots)))
			return false;
		report_inherited(run, wait);
	}
	for (size_t i = 0; i < run->slot_env.n; i++) {
		const char *argument = run->slot_env.values[i];

		if (list_of(argument) != NULL)
			set_items(variable_of(argument).s, list_of(argument), slots);
		else
			set_numbers(run, variable_of(argument).s, slots);
	}
	return true;
}
