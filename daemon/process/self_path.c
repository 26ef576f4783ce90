/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/self_path.h"

#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "conf/conf.h"
#include "util/alloc.h"

/* Return: @path made absolute, to be freed, or NULL if it does not lead to the running program. */
static char *running_path(const char *path)
{
	char *cwd, *absolute;

	if (!path || !strchr(path, '/') || !conf_same_file(path, "/proc/self/exe"))
		return NULL;
	if (*path == '/')
		return xstrdup(path);
	cwd = getcwd(NULL, 0);
	absolute = cwd ? xasprintf("%s/%s", cwd, path) : NULL;
	free(cwd);
	return absolute;
}

char *self_path(const char *name)
{
	char *path = running_path(name), link[4096], *mark;
	ssize_t len;

	if (!path)
		path = running_path((const char *)getauxval(AT_EXECFN));
	if (path)
		return path;
	len = readlink("/proc/self/exe", link, sizeof(link) - 1);
	if (len < 0)
		return xstrdup(name);
	link[len] = '\0';
	mark = strrchr(link, ' ');
	if (mark && strcmp(mark, " (deleted)") == 0)
		*mark = '\0';
	return xstrdup(link);
}
