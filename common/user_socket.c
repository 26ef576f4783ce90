/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/user_socket.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef SYS_geteuid32
#define SYS_geteuid32 SYS_geteuid
#endif

/* The effective user id, which fakeroot(1) cannot change. */
static uid_t kernel_uid(void)
{
	return (uid_t)syscall(SYS_geteuid32);
}

bool user_socket_is_own(uid_t uid)
{
	return uid == kernel_uid();
}

unsigned long user_socket_uid(void)
{
	const unsigned long uid = kernel_uid();
	unsigned long inside, outside, n, found = 0;
	FILE *map = fopen("/proc/self/uid_map", "re");
	struct stat st;

	if (map == NULL)
		return uid;
	while (fscanf(map, "%lu %lu %lu", &inside, &outside, &n) == 3)
		if (uid >= inside && uid - inside < n)
			found = outside + (uid - inside);
	fclose(map);
	/* In nested user namespaces, the mapped uid 0 may only be root of the parent namespace.
	 * The real root is recognized by owning /proc. */
	if (found == 0 && uid != 0 && stat("/proc", &st) == 0 && st.st_uid != uid)
		return uid;
	return found;
}

static bool id_is_ambiguous(id_t id, const char *overflow_path, const char *map_path)
{
	unsigned long overflow = 65534, inside, outside, n = UINT32_MAX;
	FILE *in = fopen(overflow_path, "re");

	if (in != NULL) {
		if (fscanf(in, "%lu", &overflow) != 1)
			overflow = 65534;
		fclose(in);
	}
	in = id == overflow ? fopen(map_path, "re") : NULL;
	if (in != NULL) {
		if (fscanf(in, "%lu %lu %lu", &inside, &outside, &n) != 3)
			n = 0;
		fclose(in);
	}
	return n != UINT32_MAX;
}

bool user_uid_is_ambiguous(uid_t uid)
{
	return id_is_ambiguous(uid, "/proc/sys/kernel/overflowuid", "/proc/self/uid_map");
}

bool user_gid_is_ambiguous(gid_t gid)
{
	return id_is_ambiguous(gid, "/proc/sys/kernel/overflowgid", "/proc/self/gid_map");
}

bool user_directory_is_private(const char *directory)
{
	struct stat st;

	return lstat(directory, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
	       (st.st_mode & 07777) == 0700;
}

size_t user_socket_name(enum user_socket which, char name[USER_SOCKET_SIZE])
{
	const char *runtime_dir = secure_getenv("XDG_RUNTIME_DIR");
	const unsigned long uid = user_socket_uid();
	char directory[USER_SOCKET_SIZE];
	int len = 0;

	switch (which) {
	case USER_SOCKET_ABSTRACT:
		len = snprintf(name, USER_SOCKET_SIZE, "%credmutexd-%lu", '\0', uid);
		break;
	case USER_SOCKET_TMP:
	case USER_SOCKET_TMP2:
		snprintf(directory, sizeof(directory), "/tmp/redmutexd%s-%lu",
			 which == USER_SOCKET_TMP2 ? "2" : "", uid);
		if (user_directory_is_private(directory))
			len = snprintf(name, USER_SOCKET_SIZE, "%s/redmutexd.sock", directory);
		break;
	case USER_SOCKET_RUNTIME_DIR:
		if (runtime_dir != NULL && runtime_dir[0] == '/')
			len = snprintf(name, USER_SOCKET_SIZE, "%s/redmutexd/redmutexd.sock",
				       runtime_dir);
		break;
	default:
		len = snprintf(name, USER_SOCKET_SIZE, "/run/user/%lu/redmutexd/redmutexd.sock",
			       uid);
		break;
	}
	return len < USER_SOCKET_SIZE ? (size_t)len : 0;
}
