/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_DIRECTORY_H
#define REDMUTEXD_TESTS_DIRECTORY_H

#include <ftw.h>
#include <stdio.h>

static inline int directory_remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
	remove(path);
	return 0;
}

/* Removes a temporary directory with everything in it. */
static inline void directory_remove(const char *path)
{
	nftw(path, directory_remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

#endif
