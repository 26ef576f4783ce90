/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_V1_H
#define REDMUTEXD_JOURNAL_JOURNAL_V1_H
/* State files of version 1 (release 0.1.0): cells with room for long texts and two grants. */
struct clock;

/*
 * journal_v1_replace - replace a file of version 1 by one of the current version
 * @path: of both files
 * @fd: of the old file, locked; taken over
 *
 * Entries keep the numbers of their cells. If the process is killed, the old file remains.
 * Return: a descriptor of the new file, locked; or a negative errno, whose reason was logged.
 */
int journal_v1_replace(const char *path, int fd, struct clock *clock);

#endif
