/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/identity.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "util/log.h"

static bool fail(const char *action)
{
	log_error("cannot %s: %s", action, strerror(errno));
	return false;
}

bool identity_settle(bool is_user_daemon)
{
	const uid_t uid = geteuid(), caller_uid = getuid();
	gid_t gid = getegid();

	if (uid == caller_uid && gid == getgid())
		return true;
	/* The user daemon obeys its user's files, so it must not get a set-gid program's group. */
	if (is_user_daemon && uid == caller_uid)
		gid = getgid();
	if (setresgid(gid, gid, gid) < 0)
		return fail("set the group id");
	if (setresuid(uid, uid, uid) < 0)
		return fail("set the user id");
	if (caller_uid == 0)
		return true;
	/* With equal ids, the C library trusts the environment again after the next execve(2). */
	*environ = NULL;
	return chdir("/") == 0 || fail("change directory to /");
}
