/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_TRUSTED_FILE_H
#define REDMUTEX_COMMON_TRUSTED_FILE_H
/*
 * Opens a file unless a stranger (anybody but this user and root) could have placed it.
 *
 * The file's owner alone does not tell: a mount or the user's own link may lead to anybody's file,
 * and a stranger's link may lead to one of the user's. So each name on the way is checked. A name
 * is *planted* if a stranger owns it in somebody else's directory that others can write to, such as
 * /tmp. Below a planted directory, only the links and files of the user and of root count.
 *
 * A user who *names* a path trusts the groups that can write there, such as their team. Only
 * directories that everybody can write to then have planted names. A link of the user or of root
 * names its target if it stands for the file, or for the file's directory.
 */
#include <sys/types.h>

constexpr int TRUSTED_WHY_SIZE = 400;

enum path_origin {
	PATH_FOUND, /* the program has looked there by itself */
	PATH_NAMED, /* the user has named the path */
};

/*
 * @flags: for open(2)
 * @why: out: the reason for a refusal, with a hint; otherwise ""
 * Return: a descriptor, or -1 with errno set, which is EPERM after a refusal.
 */
[[nodiscard]] int trusted_file_open(const char *path, enum path_origin origin, int flags,
				    char why[TRUSTED_WHY_SIZE]);

/* True if trusted_file_open() refuses the file. Other errors don't count. */
bool trusted_file_is_refused(const char *path, enum path_origin origin, char why[TRUSTED_WHY_SIZE]);

bool uid_is_stranger(uid_t uid);

#endif
