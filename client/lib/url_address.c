/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/url_address.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/process.h"
#include "common/user_socket.h"
#include "proto/basics.h"

constexpr uint64_t HASH_START = 0xcbf29ce484222325;

constexpr int DOORBELL_MS = 1000;
constexpr int DIRECTORY_SIZE = 68; /* leaves room for /HASH-NUMBER.RANDOM.sock */
constexpr int PARENT_MAX = DIRECTORY_SIZE - sizeof("/redmutex-url-4294967295.XXXXXX");

/* FNV-1a. Only processes of one user compare these hashes, so they need no key. */
static uint64_t hash_bytes(uint64_t hash, const void *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		hash = (hash ^ ((const unsigned char *)bytes)[i]) * UINT64_C(0x100000001b3);
	return hash;
}

/* ---- the scope ---- */

static uint64_t hash_file(uint64_t hash, const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	char block[1024];
	ssize_t n;

	if (fd < 0)
		return hash;
	while ((n = read(fd, block, sizeof(block))) > 0)
		hash = hash_bytes(hash, block, (size_t)n);
	close(fd);
	return hash;
}

uint64_t rm_url_daemon_scope(void)
{
	static const char *const namespaces[] = {"/proc/self/ns/pid", "/proc/self/ns/mnt",
						 "/proc/self/ns/net", "/proc/self/ns/cgroup"};
	const pid_t pid = getpid();
	uint64_t hash = hash_file(HASH_START, BOOT_ID_PATH);
	bool is_known = false;

	hash = hash_file(hash, "/proc/self/cgroup");
	for (size_t i = 0; i < ARRAY_SIZE(namespaces); i++) {
		char name[64];
		const ssize_t len = readlink(namespaces[i], name, sizeof(name));

		is_known |= len > 0;
		hash = hash_bytes(hash, name, len > 0 ? (size_t)len : 0);
	}
	/* Without /proc, nothing shows who shares this process's scope. */
	return is_known ? hash : hash_bytes(hash, &pid, sizeof(pid));
}

/* ---- the directory ---- */

static bool is_usable(const char *directory)
{
	if (!user_directory_is_private(directory))
		return false;
	/* Older seccomp profiles answer faccessat2(2) with EPERM. */
	return faccessat(AT_FDCWD, directory, W_OK, AT_EACCESS) == 0 ||
	       (errno == EPERM && access(directory, W_OK) == 0);
}

/* Finds the usable directory NAME.* that sorts first, so that all processes choose the same. */
static bool find_substitute(const char *parent, const char *name, char found[DIRECTORY_SIZE])
{
	const size_t len = strlen(name);
	const struct dirent *entry;
	DIR *dir = opendir(parent);

	found[0] = '\0';
	while (dir != NULL && (entry = readdir(dir)) != NULL) {
		char path[DIRECTORY_SIZE];

		if (strncmp(entry->d_name, name, len) != 0 || entry->d_name[len] != '.' ||
		    snprintf(path, sizeof(path), "%s/%s", parent, entry->d_name) >= DIRECTORY_SIZE)
			continue;
		if ((found[0] == '\0' || strcmp(path, found) < 0) && is_usable(path))
			strcpy(found, path);
	}
	if (dir != NULL)
		closedir(dir);
	return found[0] != '\0';
}

/* Finds or creates this user's directory in @parent. */
static bool make_directory(const char *parent, char directory[DIRECTORY_SIZE])
{
	char name[sizeof("redmutex-url-4294967295")], fresh[DIRECTORY_SIZE];

	if (parent == NULL || parent[0] != '/' || strlen(parent) > PARENT_MAX)
		return false;
	snprintf(name, sizeof(name), "redmutex-url-%u", (unsigned)geteuid());
	snprintf(directory, DIRECTORY_SIZE, "%.*s/%s", (int)PARENT_MAX, parent, name);
	if (mkdir(directory, 0700) == 0)
		chmod(directory, 0700); /* whatever the umask is, and without an inherited setgid */
	else if (errno != EEXIST)
		return false;
	if (is_usable(directory) || find_substitute(parent, name, directory))
		return true;
	/* Another user has taken the name. Nobody can take a random one in advance. */
	snprintf(fresh, sizeof(fresh), "%.*s/%s.XXXXXX", (int)PARENT_MAX, parent, name);
	if (mkdtemp(fresh) == NULL || chmod(fresh, 0700) < 0)
		return false;
	if (!find_substitute(parent, name, directory))
		strcpy(directory, fresh); /* the parent cannot be listed */
	return true;
}

/* ---- sockets ---- */

/*
 * Hashes the server's address, so that a starter does not have to ask the daemons of other servers.
 * That is the text between the login and the parameters, both of which may contain a password.
 */
static uint64_t hash_server(uint64_t hash, const char *url)
{
	const char *at = strrchr(url, '@'), *query = strchrnul(url, '?');
	const char *server = at != NULL ? at + 1 : url;

	return server < query ? hash_bytes(hash, server, (size_t)(query - server)) : hash;
}

bool rm_url_daemon_prefix(uint64_t scope, const char *url, char prefix[URL_DAEMON_PATH_SIZE])
{
	const char *const parents[] = {"/tmp", "/dev/shm", secure_getenv("XDG_RUNTIME_DIR"),
				       secure_getenv("TMPDIR")};
	const uint64_t hash = hash_server(scope, url);
	char directory[DIRECTORY_SIZE];

	for (size_t i = 0; i < ARRAY_SIZE(parents); i++) {
		if (make_directory(parents[i], directory)) {
			snprintf(prefix, URL_DAEMON_PATH_SIZE, "%s/%016" PRIx64, directory, hash);
			return true;
		}
	}
	return false;
}

static void ring_doorbell(const char *clients_path)
{
	struct sockaddr_un address;
	const socklen_t size = url_doorbell_address(clients_path, &address);
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return;
	if (connect(fd, (const struct sockaddr *)&address, size) == 0)
		poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, DOORBELL_MS);
	close(fd);
}

bool rm_url_daemon_of_job(char path[URL_DAEMON_PATH_SIZE])
{
	const size_t tail_len = 1 + URL_DAEMON_RANDOM_LEN + strlen(URL_DAEMON_SOCKET_SUFFIX);
	const char *socket = secure_getenv("REDMUTEX_SOCKET");
	const size_t len = socket != NULL ? strlen(socket) : 0;
	char directory[URL_DAEMON_PATH_SIZE];

	if (secure_getenv("REDMUTEX_HELD") == NULL || len <= tail_len ||
	    len >= URL_DAEMON_PATH_SIZE || socket[0] != '/' ||
	    strstr(socket, "/redmutex-url-") == NULL)
		return false;
	if (access(socket, F_OK) < 0)
		ring_doorbell(socket);
	snprintf(path, URL_DAEMON_PATH_SIZE, "%.*s", (int)(len - strlen(URL_DAEMON_SOCKET_SUFFIX)),
		 socket);
	if (access(path, F_OK) < 0)
		path[len - tail_len] = '\0';
	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	return user_directory_is_private(directory);
}
