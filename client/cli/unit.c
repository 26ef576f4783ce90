/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/unit.h"

#include <string.h>

#include "common/process.h"

static bool is_unit(const char *name)
{
	const char *suffix = strrchr(name, '.');

	return suffix != NULL && (strcmp(suffix, ".service") == 0 || strcmp(suffix, ".scope") == 0);
}

/* In cgroups(7), systemd uses the unified hierarchy, or else one that is named after it. */
static bool is_of_systemd(const char *line)
{
	return strncmp(line, "0::", 3) == 0 || strstr(line, ":name=systemd:") != NULL;
}

struct text unit_of(pid_t pid)
{
	struct text unit = {""};
	char cgroups[8192], *lines = cgroups, *line, *name;

	if (pid <= 0 || process_file(pid, "cgroup", cgroups, sizeof(cgroups)) == 0)
		return unit;
	while ((line = strsep(&lines, "\n")) != NULL) {
		if (!is_of_systemd(line))
			continue;
		while ((name = strsep(&line, "/")) != NULL)
			if (is_unit(name))
				unit = text_of("%s", name);
	}
	return unit;
}
