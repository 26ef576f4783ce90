/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/socket_files.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/listen_backlog.h"
#include "common/user_socket.h"

static void set_control(struct socket_files *files, const char *path)
{
	struct stat st;

	strcpy(files->control, path);
	if (lstat(path, &st) == 0)
		files->control_inode = st.st_ino;
}

bool socket_files_init(struct socket_files *files, int control_fd)
{
	struct sockaddr_un address = {0};
	socklen_t size = sizeof(address) - 1;

	*files = (struct socket_files){0};
	if (getsockname(control_fd, (struct sockaddr *)&address, &size) < 0 ||
	    address.sun_family != AF_UNIX || address.sun_path[0] != '/')
		return false;
	set_control(files, address.sun_path);
	return true;
}

int socket_listen_at(const struct sockaddr_un *address, socklen_t size, int type)
{
	const int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int error;

	if (fd < 0)
		return -errno;
	if (bind(fd, (const struct sockaddr *)address, size) == 0 &&
	    listen(fd, LISTEN_BACKLOG) == 0)
		return fd;
	error = errno;
	close(fd);
	return -error;
}

/*
 * @path: has this daemon's random part, so no other daemon uses it.
 * Return: as socket_listen_at().
 */
static int listen_at_path(const char *path, int type)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	strcpy(address.sun_path, path);
	unlink(path);
	return socket_listen_at(&address, sizeof(address), type);
}

int socket_files_listen(struct socket_files *files, struct entropy *entropy)
{
	unsigned char bytes[URL_DAEMON_RANDOM_LEN / 2];
	char random[URL_DAEMON_RANDOM_LEN + 1], path[URL_DAEMON_PATH_SIZE];

	entropy->fill(entropy, bytes, sizeof(bytes));
	for (size_t i = 0; i < sizeof(bytes); i++)
		snprintf(random + 2 * i, 3, "%02x", bytes[i]);
	if (snprintf(path, sizeof(path), "%s.%s" URL_DAEMON_SOCKET_SUFFIX, files->control,
		     random) >= URL_DAEMON_PATH_SIZE)
		return -ENAMETOOLONG;
	strcpy(files->clients, path);
	return listen_at_path(path, SOCK_STREAM);
}

static bool restore_directory(const struct socket_files *files)
{
	char path[URL_DAEMON_PATH_SIZE];
	const char *directory = dirname(strcpy(path, files->clients));

	if (mkdir(directory, 0700) == 0)
		chmod(directory, 0700); /* without an inherited setgid */
	return user_directory_is_private(directory);
}

bool socket_files_restore(struct socket_files *files, int *control_fd, int *clients_fd)
{
	char path[URL_DAEMON_PATH_SIZE];

	if (!restore_directory(files))
		return false;
	strcpy(path, files->clients);
	path[strlen(path) - strlen(URL_DAEMON_SOCKET_SUFFIX)] = '\0';
	*control_fd = listen_at_path(path, SOCK_SEQPACKET);
	if (*control_fd < 0)
		return false;
	*clients_fd = listen_at_path(files->clients, SOCK_STREAM);
	if (*clients_fd < 0) {
		close(*control_fd);
		return false;
	}
	set_control(files, path);
	return true;
}

bool socket_files_exist(const struct socket_files *files)
{
	return access(files->clients, F_OK) == 0;
}

/*
 * A socket that is in use has another type than the probe, so its daemon does not even wake up. A
 * datagram socket would differ from both types, but gVisor always answers it with ECONNREFUSED.
 */
static bool is_stale(const struct sockaddr_un *address)
{
	const bool is_stream = strstr(strrchr(address->sun_path, '/'), URL_DAEMON_SOCKET_SUFFIX);
	const int type = is_stream ? SOCK_SEQPACKET : SOCK_STREAM;
	struct stat st;
	bool is_refused;
	int fd;

	if (lstat(address->sun_path, &st) < 0 || !S_ISSOCK(st.st_mode))
		return false;
	fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return false;
	is_refused = connect(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 &&
		     errno == ECONNREFUSED;
	close(fd);
	return is_refused;
}

static void remove_stale(const char *directory)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	const struct dirent *entry;
	DIR *dir = opendir(directory);

	if (!dir)
		return;
	while ((entry = readdir(dir))) {
		const int len = snprintf(address.sun_path, sizeof(address.sun_path), "%s/%s",
					 directory, entry->d_name);

		if (len < URL_DAEMON_PATH_SIZE && is_stale(&address))
			unlink(address.sun_path);
	}
	closedir(dir);
}

void socket_files_sweep(const struct socket_files *files)
{
	const int lock_fd = url_directory_lock(files->control);
	char path[URL_DAEMON_PATH_SIZE];

	strcpy(path, files->control);
	if (lock_fd >= 0)
		remove_stale(dirname(path));
	url_directory_unlock(lock_fd);
}

void socket_files_remove(struct socket_files *files)
{
	struct stat st;

	/* After a cleanup of /tmp, the name may belong to a newer daemon. */
	if (files->control[0] && lstat(files->control, &st) == 0 &&
	    st.st_ino == files->control_inode)
		unlink(files->control);
	if (files->clients[0])
		unlink(files->clients);
	files->control[0] = files->clients[0] = '\0';
}
