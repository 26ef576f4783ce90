/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/impersonate.h"

#include <grp.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "conf/conf.h"
#include "proto/basics.h"

/* Where systemd has the files of LoadCredential=, while the service runs. */
#define CREDENTIALS "/run/credentials/redmutexd.service"

constexpr int VALUE_SIZE = 4096;
constexpr int GROUPS_MAX = 256;

/*
 * Asks systemd for a setting of the service, with its drop-ins.
 * Return: @value, which is empty if the setting is unknown.
 */
static char *property(const char *name, char value[VALUE_SIZE])
{
	FILE *answer;

	snprintf(value, VALUE_SIZE,
		 "systemctl show --property=%s --value redmutexd.service 2>/dev/null", name);
	answer = popen(value, "r"); /* NOLINT(bugprone-command-processor): @name is a constant */
	if (!answer || !fgets(value, VALUE_SIZE, answer))
		value[0] = '\0';
	if (answer)
		pclose(answer);
	value[strcspn(value, "\n")] = '\0';
	return value;
}

/* Return: the configuration that ExecStart= names, or NULL. */
static const char *service_conf(void)
{
	static const char *const options[] = {" -c ", " --config ", " --config="};
	static char command[VALUE_SIZE];

	property("ExecStart", command);
	for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
		char *path = strstr(command, options[i]);

		if (path) {
			path += strlen(options[i]);
			return strsep(&path, " ");
		}
	}
	return NULL;
}

/* Hides from this process what ProtectHome= and PrivateTmp= hide, if it is allowed to mount. */
static void hide_directories(void)
{
	char value[VALUE_SIZE];
	const bool hides_homes = strcmp(property("ProtectHome", value), "yes") == 0;
	const bool hides_tmp = strcmp(property("PrivateTmp", value), "yes") == 0;

	if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", "none", MS_REC | MS_PRIVATE, NULL) < 0)
		return;
	if (hides_homes) {
		mount("none", "/home", "tmpfs", MS_RDONLY, "mode=000");
		mount("none", "/root", "tmpfs", MS_RDONLY, "mode=000");
		mount("none", "/run/user", "tmpfs", MS_RDONLY, "mode=000");
	}
	if (hides_tmp) {
		mount("none", "/tmp", "tmpfs", MS_RDONLY, NULL);
		mount("none", "/var/tmp", "tmpfs", MS_RDONLY, NULL);
	}
}

/* Return: false if there is no group of that name or number. */
static bool find_group(const char *name, gid_t *gid)
{
	const struct group *group = getgrnam(name);

	if (!group && (!*name || name[strspn(name, "0123456789")]))
		return false;
	*gid = group ? group->gr_gid : (gid_t)strtoul(name, NULL, 10);
	return true;
}

static bool become(const char *name, uid_t uid, gid_t gid)
{
	char value[VALUE_SIZE], *rest;
	gid_t groups[GROUPS_MAX];
	int n = GROUPS_MAX;

	find_group(property("Group", value), &gid);
	if (getgrouplist(name, gid, groups, &n) < 0)
		n = GROUPS_MAX;
	rest = property("SupplementaryGroups", value);
	while (rest && n < GROUPS_MAX)
		n += find_group(strsep(&rest, " "), &groups[n]);
	return setgroups((size_t)n, groups) == 0 && setgid(gid) == 0 && setuid(uid) == 0;
}

const char *impersonate_service(const char **conf_path)
{
	static char name[VALUE_SIZE];
	const char *path = geteuid() == 0 ? service_conf() : NULL;
	const struct passwd *user;

	if (!path || (*conf_path && !conf_same_file(*conf_path, path)))
		return NULL;
	*conf_path = path;
	hide_directories();
	user = getpwnam(property("User", name));
	return user && user->pw_uid != 0 && become(name, user->pw_uid, user->pw_gid) ? name : NULL;
}

void impersonate_credentials(void)
{
	if (access(CREDENTIALS, F_OK) == 0)
		setenv("CREDENTIALS_DIRECTORY", CREDENTIALS, 0);
}
