/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/url_control.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

constexpr int LOCK_PATIENCE_MS = 1000;

socklen_t url_doorbell_address(const char *clients_path, struct sockaddr_un *address)
{
	const size_t len = strnlen(clients_path, sizeof(address->sun_path) - 1);

	*address = (struct sockaddr_un){.sun_family = AF_UNIX};
	memcpy(address->sun_path + 1, clients_path, len);
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + len);
}

int url_directory_lock(const char *path)
{
	char directory[URL_DAEMON_PATH_SIZE];
	int fd;

	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	for (int waited_ms = 0; waited_ms < LOCK_PATIENCE_MS; waited_ms++) {
		if (flock(fd, LOCK_EX | LOCK_NB) == 0)
			return fd;
		if (errno != EWOULDBLOCK)
			break;
		poll(NULL, 0, 1);
	}
	close(fd);
	return -1;
}

void url_directory_unlock(int fd)
{
	const int saved = errno;

	if (fd < 0)
		return;
	flock(fd, LOCK_UN); /* another thread may have forked, which copies the descriptor */
	close(fd);
	errno = saved;
}
