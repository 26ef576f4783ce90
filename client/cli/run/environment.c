/* SPDX-License-Identifier: MIT */
/* The variables that `run` passes to its command. Each has an item for each lock. */
#include "config.h"

#include "client/cli/run/environment.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/text.h"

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

/* Sets the variable to a list with an item for each lock. Return: false if all items are empty. */
static bool set_list(const struct run *run, const char *variable, item_writer *write_item)
{
	char list[RUN_NAMES_MAX * REDMUTEX_LOCK_SIZE + 1], *at = list;

	for (unsigned i = 0; i < run->n_locks; i++) {
		if (i > 0)
			*at++ = ',';
		at += write_item(at, &run->locks[i].exchange.lock);
	}
	*at = '\0';
	if (list[strspn(list, ",")] == '\0')
		return false;
	setenv(variable, list, 1);
	return true;
}

/* Sets PREFIX_NAME to the item of one lock, or unsets it. Inner commands leave it alone. */
static void set_named(const char *prefix, const struct lock_wait *wait, item_writer *write_item)
{
	struct text variable = text_of("%s_%s", prefix, wait->name);
	char item[REDMUTEX_LOCK_SIZE];

	for (char *at = variable.s; *at != '\0'; at++)
		if (!isascii(*at) || !isalnum(*at))
			*at = '_';
	if (write_item(item, &wait->exchange.lock) > 0)
		setenv(variable.s, item, 1);
	else
		unsetenv(variable.s);
}

/* Appends TOKEN:NAME to REDMUTEX_HELD, with the name encoded as in the protocol. */
static void add_held(const char *token, const char *name)
{
	const char *before = getenv("REDMUTEX_HELD");
	char encoded[3 * REDMUTEX_NAME_SIZE], *at = encoded, *words;

	for (size_t i = 0; i < REDMUTEX_NAME_SIZE - 1 && name[i] != '\0'; i++) {
		const unsigned char byte = (unsigned char)name[i];

		if (byte <= ' ' || byte > '~' || byte == '%' || byte == '=')
			at += sprintf(at, "%%%02X", byte);
		else
			*at++ = name[i];
	}
	*at = '\0';
	if (asprintf(&words, "%s%s%s:%s", before != NULL ? before : "", before != NULL ? " " : "",
		     token, encoded) < 0)
		return;
	setenv("REDMUTEX_HELD", words, 1);
	free(words);
}

void environment_set_names(const struct run *run)
{
	char names[run->n_locks * 2 * REDMUTEX_NAME_SIZE], *at = names;

	for (unsigned i = 0; i < run->n_locks; i++) {
		const struct lock_wait *wait = &run->locks[i];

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
	for (const struct lock_wait *wait = run->locks; wait < run->locks + run->n_locks; wait++) {
		add_held(wait->exchange.lock.lock, wait->name);
		set_named("REDMUTEX_FENCE", wait, write_fence);
		set_named("REDMUTEX_SLOT", wait, write_slot);
	}
	if (run->conn->url != NULL) {
		setenv("REDMUTEX_URL", run->conn->url, 1);
		/* With this, the job's clients find the daemon that can nest their locks. */
		setenv("REDMUTEX_SOCKET", redmutex_socket_path(run->conn->rm), 1);
	}
	set_list(run, "REDMUTEX_LOCK", write_token);
	/* The fence of another lock would be wrong, but a job still has to use an outer slot. */
	if (!set_list(run, "REDMUTEX_FENCE", write_fence))
		unsetenv("REDMUTEX_FENCE");
	set_list(run, "REDMUTEX_SLOT", write_slot);
}
