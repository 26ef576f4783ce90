/* SPDX-License-Identifier: MIT */
/*
 * For LD_PRELOAD: keeps programs away from the user's own daemons, without any namespace.
 *
 * The user daemon's sockets and files are named after the uid that /proc/self/uid_map gives, so the
 * file $SPARE_UID_MAP takes its place. The URL daemon's usual directories cannot be created, so it
 * uses $TMPDIR.
 */
#define _GNU_SOURCE
#undef _FILE_OFFSET_BITS /* these would rename or inline the functions */
#undef _TIME_BITS
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *redirect(const char *path)
{
	return strcmp(path, "/proc/self/uid_map") == 0 ? getenv("SPARE_UID_MAP") : path;
}

FILE *fopen(const char *path, const char *mode)
{
	FILE *(*const next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");

	return next(redirect(path), mode);
}

int open(const char *path, int flags, ...)
{
	mode_t mode = 0;
	va_list arguments;

	va_start(arguments, flags);
	if ((flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE)
		mode = va_arg(arguments, mode_t);
	va_end(arguments);
	return openat(AT_FDCWD, redirect(path), flags, mode);
}

#ifdef __GLIBC__
FILE *fopen64(const char *path, const char *mode) __attribute__((alias("fopen"), malloc));
int open64(const char *path, int flags, ...) __attribute__((alias("open")));
#endif

int mkdir(const char *path, mode_t mode)
{
	if (fnmatch("/tmp/redmutex-url-*", path, 0) == 0 ||
	    fnmatch("/dev/shm/redmutex-url-*", path, 0) == 0) {
		errno = EROFS;
		return -1;
	}
	return mkdirat(AT_FDCWD, path, mode);
}

/* The user daemon executes itself with a clean environment, which must still load this library. */
int execve(const char *path, char *const argv[], char *const variables[])
{
	static const char *const kept[] = {"LD_PRELOAD=", "SPARE_UID_MAP=", "ASAN_OPTIONS=", NULL};
	size_t n_given = 0, n_own = 0, n;

	while (variables[n_given])
		n_given++;
	while (environ[n_own])
		n_own++;

	char *all[n_given + n_own + 1];

	for (n = 0; n < n_given; n++)
		all[n] = variables[n];
	for (char **variable = environ; *variable; variable++)
		for (const char *const *prefix = kept; *prefix; prefix++)
			if (strncmp(*variable, *prefix, strlen(*prefix)) == 0)
				all[n++] = *variable;
	all[n] = NULL;
	return (int)syscall(SYS_execve, path, argv, all);
}
