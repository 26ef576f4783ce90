/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_SIM_JOURNAL_H
#define REDMUTEXD_TESTS_SIM_SIM_JOURNAL_H
/* The product's state file for a simulated daemon, which keeps it open through all its crashes. */
#include <err.h>
#include <stdlib.h>
#include <unistd.h>

#include "journal/journal.h"

/* Makes an empty state file. It has no name, so a run that fails leaves nothing behind. */
[[nodiscard]] static inline struct journal_file *sim_journal_open(struct clock *clock)
{
	char path[] = "/tmp/redmutexd-sim-XXXXXX";
	const int fd = mkstemp(path);
	struct journal_file *file;
	int error;

	if (fd < 0)
		err(EXIT_FAILURE, "cannot create %s", path);
	close(fd);
	error = journal_open(&(struct journal_env){.path = path, .now.clock = clock}, &file);
	unlink(path);
	if (error)
		errx(EXIT_FAILURE, "cannot use %s as a state file", path);
	return file;
}

/*
 * Returns the file in *@kept as if it were new, or opens it in the first run. A new file for each
 * run would take a fifth of the simulation's time.
 */
static inline struct journal_file *sim_journal_reuse(struct journal_file **kept,
						     struct clock *clock)
{
	struct journal_file *file = *kept;

	if (!file)
		return *kept = sim_journal_open(clock);
	file->now.clock = file->space.clock = clock;
	journal_clear(file);
	file->journal.is_new = false;
	/* The order of the free cells must not depend on earlier runs. */
	file->space.n_free = 0;
	space_shrink(&file->space);
	return file;
}

#endif
