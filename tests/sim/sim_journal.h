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

#endif
