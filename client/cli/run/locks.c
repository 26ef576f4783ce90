/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/locks.h"

#include "client/cli/errors.h"
#include "client/cli/message.h"

static bool is_still_held(const struct run *run, const struct lock_wait *wait)
{
	return wait->exchange.held &&
	       redmutex_check(run->conn->rm, wait->exchange.lock.lock, NULL) == 0;
}

static void warn_of_repeat(const struct lock_wait *wait)
{
	const struct exchange *exchange = &wait->exchange;

	print_error(
		"warning: the success of '%s' is not recorded yet, so the work may be repeated: %s",
		wait->name,
		without_hint(error_reason(wait->name, exchange->error, exchange->text)).s);
}

const char *locks_release(struct run *run, bool is_done, bool is_late)
{
	const struct redmutex_release_options options = {.size = sizeof(options),
							 .done = is_done && !is_late};
	const char *lost = NULL;

	for (unsigned i = 0; i < run->n_locks; i++) {
		struct lock_wait *wait = &run->locks[i];
		struct exchange *exchange = &wait->exchange;
		int error;

		exchange->done = true;
		if (!is_still_held(run, wait)) {
			if (is_done)
				lost = wait->name;
			continue;
		}
		error = redmutex_release_with_async(run->conn->rm, wait->name, exchange->lock.lock,
						    &options, exchange_on_answer, exchange, NULL);
		exchange_begin(run->conn, exchange, error);
	}
	for (unsigned i = 0; i < run->n_locks; i++) {
		const int error = exchange_await(run->conn, &run->locks[i].exchange);

		if (options.done && error < 0 && error != REDMUTEX_EUNLOCK_FAIL)
			warn_of_repeat(&run->locks[i]);
		if (error == REDMUTEX_ETIMEDOUT)
			break;
		if (error == REDMUTEX_EUNLOCK_FAIL)
			lost = run->locks[i].name;
	}
	return lost;
}

void locks_undo(struct run *run)
{
	for (unsigned i = 0; i < run->n_locks; i++)
		if (is_still_held(run, &run->locks[i]))
			lock_wait_undo(&run->locks[i]);
}
