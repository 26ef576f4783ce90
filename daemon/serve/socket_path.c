/* SPDX-License-Identifier: MIT */
/* Sockets in the file system. */
#include "config.h"

#include "serve/socket_path.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Tests it by connect(2): the service manager listens without a lock file. */
bool socket_path_is_free(const char *path)
{
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	bool is_free;

	if (fd < 0)
		return false;
	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	is_free = connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0 &&
		  (errno == ECONNREFUSED || errno == ENOENT);
	close(fd);
	return is_free;
}

int socket_path_bind(const char *path, mode_t mode)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct stat status;
	mode_t mask;
	int fd, error = 0;

	if (strlen(path) >= sizeof(address.sun_path))
		return -ENAMETOOLONG;
	strcpy(address.sun_path, path);
	if (lstat(path, &status) == 0 && !S_ISSOCK(status.st_mode))
		return -EEXIST; /* a file of somebody else, not an old socket */
	if (!socket_path_is_free(path))
		return -EADDRINUSE;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	mask = umask(~mode & 0777);
	if ((unlink(path) < 0 && errno != ENOENT) ||
	    bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		error = errno;
	umask(mask);
	if (!error)
		return fd;
	close(fd);
	return -error;
}

bool socket_has_path(int fd)
{
	struct sockaddr_un address = {0};
	socklen_t size = sizeof(address);

	return getsockname(fd, (struct sockaddr *)&address, &size) == 0 && address.sun_path[0];
}
