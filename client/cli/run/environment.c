/* SPDX-License-Identifier: MIT */
/* The variables that `run` passes to its command. Each has an item for each lock. */
#include "config.h"

#include "client/cli/run/environment.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/names.h"
#include "client/cli/nested.h"

/* Writes the item of one lock, which may be empty. Return: its length. */
typedef int item_writer(char *out, const struct redmutex_lock *lock);

static int write_token(char *out, const struct redmutex_lock *lock)
{
	return sprintf(out, "%s", lock->lock);
}

static int write_fence(char *out, const struct redmutex_lock *lock)
{
	return lock->fence > 0 ? sprintf(out, "%jd", (intmax_t)lock->fence) : 0;
}

static int write_slot(char *out, const struct redmutex_lock *lock)
{
	return lock->slot > 0 ? sprintf(out, "%jd", (intmax_t)lock->slot) : 0;
}

/* Sets the variable to a list with an item for each lock, or unsets it if all items are empty. */
static void set_list(const struct run *run, const char *variable, item_writer *write_item)
{
	char list[RUN_NAMES_MAX * REDMUTEX_LOCK_SIZE + 1], *at = list;

	for (unsigned i = 0; i < run->n_locks; i++) {
		if (i > 0)
			*at++ = ',';
		at += write_item(at, &run->locks[i].exchange.lock);
	}
	*at = '\0';
	if (list[strspn(list, ",")] != '\0')
		setenv(variable, list, 1);
	else
		unsetenv(variable);
}

/* Sets the variable of --slot-env from the first lock on the command line that has slots. */
static void set_slot_variable(const struct run *run)
{
	const struct lock_wait *first = NULL;

	/* The locks are sorted, but their names still point into the argument. */
	for (const struct lock_wait *wait = run->locks; wait < run->locks + run->n_locks; wait++)
		if (wait->exchange.lock.slot_mask != 0 &&
		    (first == NULL || wait->name < first->name))
			first = wait;
	/* A lock without slots counts as one slot. */
	setenv(run->slot_variable,
	       first != NULL ? slots_text(first->exchange.lock.slot_mask, 0).s : "0", 1);
}

void environment_set_names(struct run *run)
{
	char names[run->n_locks * 2 * REDMUTEX_NAME_SIZE], *at = names;

	for (unsigned i = 0; i < run->n_locks; i++) {
		struct lock_wait *wait = &run->locks[i];
		const char *slot = names_outer_item("REDMUTEX_SLOT", wait->name);

		/* A nested run inherits the slot. */
		wait->exchange.lock.slot = slot != NULL ? atoi(slot) : 0;
		if (i > 0)
			*at++ = ',';
		/* Escape commas for names_take(). A name that is cut here gets no lock anyway. */
		for (size_t k = 0; k < REDMUTEX_NAME_SIZE - 1 && wait->name[k] != '\0'; k++) {
			if (wait->name[k] == ',')
				*at++ = '\\';
			*at++ = wait->name[k];
		}
	}
	*at = '\0';
	setenv("REDMUTEX_NAME", names, 1);
}

void environment_set_locks(const struct run *run)
{
	const bool shared = run->options.acquire.mode == REDMUTEX_MODE_SHARED;

	for (unsigned i = 0; i < run->n_locks; i++)
		nested_export(run->conn, &run->holder, run->locks[i].name, shared);
	set_list(run, "REDMUTEX_LOCK", write_token);
	set_list(run, "REDMUTEX_FENCE", write_fence);
	set_list(run, "REDMUTEX_SLOT", write_slot);
	if (run->slot_variable != NULL)
		set_slot_variable(run);
}
