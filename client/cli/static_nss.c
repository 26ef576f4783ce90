/* SPDX-License-Identifier: MIT */
/*
 * Users and groups for the command, if it is linked statically. That spares `redmutex run` the
 * dynamic linker, and with it a sixth of its time.
 *
 * A static glibc would load the plugins of nsswitch.conf(5), which crash if the system's glibc has
 * been upgraded since. So these functions replace those of the C library. They read the files in
 * /etc, and ask getent(1) for the users and groups of LDAP and the like.
 */
#include "config.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/getent.h"
#include "proto/basics.h"

/*
 * The option --wrap of ld(1) calls these instead of the functions without the prefix. With -flto,
 * the compiler does not see all of those calls, and would drop the functions as unused.
 */
__attribute__((used)) struct group *__wrap_getgrgid(gid_t gid);
__attribute__((used)) struct passwd *__wrap_getpwuid(uid_t uid);
__attribute__((used)) int __wrap_getpwuid_r(uid_t uid, struct passwd *entry, char *room,
					    size_t size, struct passwd **found);

/* Searches the stream, and closes it. @stream: may be NULL */
static struct group *find_group(FILE *stream, gid_t gid)
{
	struct group *group;

	if (stream == NULL)
		return NULL;
	while ((group = fgetgrent(stream)) != NULL && group->gr_gid != gid)
		continue;
	fclose(stream);
	return group;
}

static struct passwd *find_user(FILE *stream, uid_t uid)
{
	struct passwd *user;

	if (stream == NULL)
		return NULL;
	while ((user = fgetpwent(stream)) != NULL && user->pw_uid != uid)
		continue;
	fclose(stream);
	return user;
}

struct group *__wrap_getgrgid(gid_t gid)
{
	struct group *group = find_group(fopen("/etc/group", "re"), gid);

	return group != NULL ? group : find_group(getent_open("group", gid), gid);
}

/* Caches the entries, since `list` and `top` look up each row. Sets only the name, the ids and the
 * home. */
struct passwd *__wrap_getpwuid(uid_t uid)
{
	static struct known {
		bool is_used;
		struct passwd user; /* owns its strings; pw_name NULL: there is no such user */
	} cache[256];
	struct known *known = &cache[uid % ARRAY_SIZE(cache)];

	if (!known->is_used || known->user.pw_uid != uid) {
		const struct passwd *user = find_user(fopen("/etc/passwd", "re"), uid);

		if (user == NULL)
			user = find_user(getent_open("passwd", uid), uid);
		free(known->user.pw_name);
		free(known->user.pw_dir);
		*known = (struct known){true, {.pw_uid = uid}};
		if (user != NULL) {
			known->user.pw_name = strdup(user->pw_name);
			known->user.pw_dir = strdup(user->pw_dir);
			known->user.pw_gid = user->pw_gid;
		}
	}
	return known->user.pw_name != NULL ? &known->user : NULL;
}

/* For the library's code. The command has no threads, so the cached entry can be returned. */
int __wrap_getpwuid_r(uid_t uid, struct passwd *, char *, size_t, struct passwd **found)
{
	*found = __wrap_getpwuid(uid);
	return 0;
}
