/* SPDX-License-Identifier: MIT */
/* Opens the state file, and checks its owner, its mode and its header. */
#include "config.h"

#include "journal/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/log.h"
#include "util/path_error.h"

/* How often, and at which intervals, to try to lock a file that another process has locked. */
constexpr int BUSY_TRIES = 50;
constexpr int BUSY_PAUSE_US = 10000;
/* The most attempts to open the file, if other processes replace it meanwhile. */
constexpr int OPEN_TRIES = 10;

static const char magic[] = "RMTXHELD"; /* written without its final NUL */
constexpr int FORMAT_VERSION = 2;

struct header {
	char magic[8]; /* written last */
	uint32_t version;
	uint32_t cell_size;
};

/* Return: 0 or a negative errno, which is -EWOULDBLOCK if another process keeps the file locked. */
static int lock_file(int fd)
{
	for (int i = 0; i < BUSY_TRIES; i++) {
		if (i > 0)
			usleep(BUSY_PAUSE_US); /* the previous daemon may be about to end */
		if (flock(fd, LOCK_EX | LOCK_NB) == 0)
			return 0;
		if (errno != EWOULDBLOCK)
			return -errno;
	}
	return -EWOULDBLOCK;
}

static bool status_trusted(const struct stat *status, const char **why)
{
	if (!S_ISREG(status->st_mode))
		*why = "not a regular file";
	else if (status->st_uid != geteuid())
		*why = "owned by another user";
	else if (status->st_nlink > 1)
		*why = "has multiple hard links";
	else if (status->st_mode & (S_IWGRP | S_IWOTH))
		*why = "writable by other users";
	else
		return true;
	return false;
}

/* Opens and locks the file, or creates it. Return: as state_file_open(). */
static int open_locked(const char *path, bool *busy)
{
	const char *why = "cannot stat file";
	struct stat status, named;
	char text[256];
	int fd, error;

	*busy = false;
	for (int i = 0; i < OPEN_TRIES; i++) {
		fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY);
		if (fd < 0 && errno == ENOENT)
			fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
		if (fd < 0 && errno == EEXIST)
			continue;
		if (fd < 0) {
			error = errno;
			log_error("%s: %s", path,
				  error == ELOOP ? "is a symbolic link"
						 : path_error(path, error, text, sizeof(text)));
			return -error;
		}
		if (fstat(fd, &status) < 0 || !status_trusted(&status, &why)) {
			log_error("ignoring %s: %s", path, why);
			close(fd);
			return -EPERM;
		}
		error = lock_file(fd);
		if (error) {
			*busy = error == -EWOULDBLOCK;
			if (!*busy)
				log_error("cannot lock %s: %s", path, strerror(-error));
			close(fd);
			return error;
		}
		/* If another process has replaced the file meanwhile, open the new one. */
		if (stat(path, &named) == 0 && named.st_dev == status.st_dev &&
		    named.st_ino == status.st_ino)
			return fd;
		close(fd);
	}
	log_error("%s: another process keeps replacing the file", path);
	return -EAGAIN;
}

enum condition { CONDITION_NEW, CONDITION_GOOD, CONDITION_V1, CONDITION_DAMAGED };

static enum condition file_condition(int fd, off_t size)
{
	struct header header = {0};
	static const struct header zero;

	if (size == 0)
		return CONDITION_NEW;
	if (size < STATE_FILE_HEADER_SIZE ||
	    pread(fd, &header, sizeof(header), 0) != sizeof(header))
		return CONDITION_DAMAGED;
	/* The magic is written last. Without it, the file was never used. */
	if (memcmp(header.magic, zero.magic, sizeof(zero.magic)) == 0)
		return CONDITION_NEW;
	if (memcmp(header.magic, magic, sizeof(header.magic)) != 0)
		return CONDITION_DAMAGED;
	if (header.version == 1 && header.cell_size == STATE_FILE_V1_CELL_SIZE)
		return CONDITION_V1;
	if (header.version != FORMAT_VERSION || header.cell_size != JOURNAL_CELL_SIZE ||
	    size > STATE_FILE_HEADER_SIZE + (off_t)STATE_FILE_MAX_CHUNKS * STATE_FILE_CHUNK_SIZE)
		return CONDITION_DAMAGED;
	return CONDITION_GOOD;
}

static int write_header(int fd)
{
	struct header header = {.version = FORMAT_VERSION, .cell_size = JOURNAL_CELL_SIZE};
	const size_t rest = sizeof(header) - sizeof(header.magic);
	const char *after_magic = (const char *)&header + sizeof(header.magic);
	int error;

	if (ftruncate(fd, 0) < 0)
		return -errno;
	error = posix_fallocate(fd, 0, STATE_FILE_HEADER_SIZE + STATE_FILE_CHUNK_SIZE);
	if (error)
		return -error;
	if (pwrite(fd, after_magic, rest, sizeof(header.magic)) != (ssize_t)rest ||
	    pwrite(fd, magic, sizeof(header.magic), 0) != sizeof(header.magic))
		return errno ? -errno : -EIO;
	return 0;
}

static int set_aside(const char *path, const struct stat *status)
{
	char *aside = xasprintf("%s.bad", path);
	int error = -EINVAL;

	/* State files have mode 0600. Leave any other file alone: the path may be mistyped. */
	if ((status->st_mode & 07777) != 0600)
		log_error("ignoring %s: unknown format", path);
	else if (rename(path, aside) < 0)
		log_error("%s has an unknown format, and cannot be renamed to %s: %s", path, aside,
			  strerror(errno));
	else
		error = 0;
	if (!error)
		log_error("%s is corrupt or has an unknown format; renamed to %s (its locks will "
			  "expire)",
			  path, aside);
	free(aside);
	return error;
}

int state_file_open(const char *path, bool *busy)
{
	struct stat status;
	int fd = open_locked(path, busy), error;

	if (fd < 0)
		return fd;
	if (fstat(fd, &status) == 0 && file_condition(fd, status.st_size) == CONDITION_DAMAGED) {
		error = set_aside(path, &status);
		close(fd);
		if (error)
			return error;
		fd = open_locked(path, busy);
		if (fd < 0)
			return fd;
	}
	error = 0;
	if (fstat(fd, &status) < 0 || fchmod(fd, 0600) < 0)
		error = -errno;
	else if (file_condition(fd, status.st_size) == CONDITION_NEW)
		error = write_header(fd);
	if (!error)
		return fd;
	log_error("%s: %s", path, strerror(-error));
	close(fd);
	return error;
}

int state_file_version(int fd)
{
	struct stat status;

	if (fstat(fd, &status) < 0 || !S_ISREG(status.st_mode))
		return 0;
	switch (file_condition(fd, status.st_size)) {
	case CONDITION_GOOD:
		return FORMAT_VERSION;
	case CONDITION_V1:
		return 1;
	default:
		return 0;
	}
}

/* ------------------------------------------------------------------ replacing the file */

/* Creates the directory of @path, and those above it. A failure shows when the file is created. */
static void make_directories(const char *path, mode_t mode)
{
	char *copy = xstrdup(path);

	for (char *slash = strchr(copy + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(copy, 0700) == 0)
			chmod(copy, mode);
		*slash = '/';
	}
	free(copy);
}

/* In a place such as /dev/shm, another user may have taken the name of the removed directory. */
static bool is_directory_trusted(const char *path)
{
	char *copy = xstrdup(path);
	struct stat status;
	const bool exists = lstat(dirname(copy), &status) == 0;

	free(copy);
	return !exists || status.st_uid == geteuid() || status.st_uid == 0;
}

int state_file_begin(struct state_file_draft *draft, const char *path, mode_t directory_mode)
{
	int error;

	make_directories(path, directory_mode);
	if (!is_directory_trusted(path))
		return -EPERM;
	draft->path = xasprintf("%s.XXXXXX", path);
	draft->fd = mkostemp(draft->path, O_CLOEXEC);
	if (draft->fd < 0) {
		error = -errno;
		free(draft->path);
		return error;
	}
	error = lock_file(draft->fd);
	if (error)
		state_file_end(draft);
	return error;
}

int state_file_install(struct state_file_draft *draft, const char *path)
{
	/* Lock the name first, as a daemon that starts would. */
	const int fd =
		open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY, 0600);
	int error = 0;

	if (fd < 0)
		return -errno;
	if (flock(fd, LOCK_EX | LOCK_NB) < 0 || rename(draft->path, path) < 0)
		error = -errno;
	close(fd);
	if (error)
		return error;
	free(draft->path);
	draft->path = NULL;
	return 0;
}

void state_file_end(struct state_file_draft *draft)
{
	if (draft->path)
		unlink(draft->path);
	free(draft->path);
	close(draft->fd);
}
