/* SPDX-License-Identifier: MIT */
/* Errors of the file system, with advice for services. */
#include "config.h"

#include "util/path_error.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/basics.h"

/* Directories that a systemd unit may hide from its service, and the setting that does so. */
static const struct {
	const char *directory, *setting;
} hidden[] = {
	{"/tmp/", "PrivateTmp="},   {"/var/tmp/", "PrivateTmp="},   {"/home/", "ProtectHome="},
	{"/root/", "ProtectHome="}, {"/run/user/", "ProtectHome="},
};

static bool is_service(void)
{
	const char *pid = getenv("SYSTEMD_EXEC_PID");

	return pid && atoi(pid) == getpid();
}

/* The group's name in /etc/group, or its number. getgrgid(3) could block on LDAP or NIS. */
static void name_group(gid_t gid, char *name, size_t size)
{
	FILE *file = fopen("/etc/group", "re");
	const struct group *group;

	do {
		group = file ? fgetgrent(file) : NULL;
	} while (group && group->gr_gid != gid);
	if (group)
		snprintf(name, size, "%s", group->gr_name);
	else
		snprintf(name, size, "%u", (unsigned)gid);
	if (file)
		fclose(file);
}

/* Return: the row of `hidden` that covers the path, or -1 if there is none. */
static int find_hidden(const char *path)
{
	for (size_t i = 0; i < ARRAY_SIZE(hidden); i++)
		if (strncmp(path, hidden[i].directory, strlen(hidden[i].directory)) == 0)
			return (int)i;
	return -1;
}

bool path_is_in_private_tmp(const char *path)
{
	const int i = find_hidden(path);

	return i >= 0 && is_service() && strcmp(hidden[i].setting, "PrivateTmp=") == 0;
}

const char *path_error(const char *path, int error, char *text, size_t size)
{
	const int i = find_hidden(path);
	struct stat status;
	char group[64];

	snprintf(text, size, "%s", strerror(error));
	if (!is_service())
		return text;
	if (i >= 0 && (error == ENOENT || error == EACCES)) {
		snprintf(text, size, "%s; %s is hidden from the service by %s in its unit",
			 strerror(error), hidden[i].directory, hidden[i].setting);
	} else if (error == EROFS) {
		snprintf(text, size, "%s; add the directory to ReadWritePaths= in the unit",
			 strerror(error));
	} else if (error == EACCES && stat(path, &status) == 0 && S_ISSOCK(status.st_mode)) {
		name_group(status.st_gid, group, sizeof(group));
		snprintf(text, size,
			 "%s; add SupplementaryGroups=%s to the unit, and set 'unixsocketperm 770' "
			 "in redis.conf",
			 strerror(error), group);
	}
	return text;
}
