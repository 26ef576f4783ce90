/* SPDX-License-Identifier: MIT */
/* The clock, descriptors and sockets. */
#include "config.h"

#include "client/lib/system.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/error.h"

int64_t redmutex_now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

int64_t rm_time_after(int64_t ms)
{
	return ms == REDMUTEX_FOREVER ? INT64_MAX : redmutex_now_us() + ms * 1000;
}

bool rm_is_privileged(void)
{
	return getauxval(AT_SECURE) != 0;
}

void rm_close_fd(int *fd)
{
	const int saved = errno;

	if (*fd >= 0)
		close(*fd);
	*fd = -1;
	errno = saved;
}

int rm_above_streams(int fd)
{
	int above;

	if (fd < 0 || fd > STDERR_FILENO)
		return fd;
	above = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	rm_close_fd(&fd);
	return above;
}

/* Fails with EAGAIN if the daemon's queue of new connections is full. */
int rm_open_socket(const char *name, size_t len)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
	int fd, rc;

	if (len >= sizeof(address.sun_path)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	memcpy(address.sun_path, name, len);
	fd = rm_above_streams(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
	if (fd < 0)
		return -1;
	do
		rc = connect(fd, (struct sockaddr *)&address, size);
	while (rc < 0 && errno == EINTR);
	if (rc < 0)
		rm_close_fd(&fd);
	return fd;
}

static const char *hint_without_service(void)
{
	if (rm_is_privileged())
		return "start the system service, or pass a URL to redmutex_connect(); this "
		       "program "
		       "ignores REDMUTEX_URL, since it is set-uid, set-gid or has file "
		       "capabilities";
	return "if this host has no system service to start, set REDMUTEX_URL to share locks "
	       "through Redis, or REDMUTEX_SOCKET=user for local locks";
}

/* Return: the remedy for errno, or NULL if there is none. */
static const char *connect_hint(const struct redmutex *rm)
{
	if (rm->url != NULL || rm->own_daemon)
		return NULL;
	if (errno == EACCES)
		return "add this user to the socket's group, usually redmutex; without systemd, "
		       "first set socket_group in redmutexd.ini";
	if (errno == ECONNREFUSED)
		return "see 'systemctl status redmutexd'";
	if (errno == ENOENT && strcmp(rm->path, REDMUTEX_DEFAULT_SOCKET) == 0)
		return hint_without_service();
	return NULL;
}

int rm_connect_failed(struct redmutex *rm)
{
	const int error = errno == EACCES || errno == EPERM ? REDMUTEX_EDENIED : REDMUTEX_ECONNECT;
	const char *hint = connect_hint(rm);

	if (errno == EAGAIN)
		return rm_error_note(rm, REDMUTEX_ETIMEDOUT,
				     "cannot connect to %s: its listen backlog is full", rm->path);
	if (hint != NULL)
		return rm_error_note(rm, error, "cannot connect to %s: %m; hint: %s", rm->path,
				     hint);
	return rm_error_note(rm, error, "cannot connect to %s: %m", rm->path);
}
