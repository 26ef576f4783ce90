/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/trusted_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/input.h"
#include "common/user_socket.h"
#include "proto/error_texts.h"

constexpr int LINKS_MAX = 40;
constexpr int PROC_MAGIC = 0x9fa0;

/* Each name is opened before it is checked, so that nobody can replace it in between. */
struct path_walk {
	int directory_fd;
	char name[NAME_MAX + 1]; /* in that directory */
	char rest[PATH_MAX];	 /* of the path, after the name */
	unsigned n_links;
	enum path_origin origin;    /* of the rest */
	char planted[NAME_MAX + 1]; /* the first planted name; "": none */
	uid_t planter;
	bool is_refused;
};

/* ---- the rules ---- */

bool uid_is_stranger(uid_t uid)
{
	return uid != 0 && uid != geteuid();
}

/* Return: -1 if it is unknown. */
static int mount_id(int fd)
{
	char text[64];
	int id = -1;
	FILE *in;

	snprintf(text, sizeof(text), "/proc/self/fdinfo/%d", fd);
	in = fopen(text, "re");
	if (in == NULL)
		return -1;
	while (fgets(text, sizeof(text), in) != NULL)
		if (sscanf(text, "mnt_id: %d", &id) == 1)
			break;
	fclose(in);
	return id;
}

/* True if the owner of a name may have created it as an untrusted guest in the directory. */
static bool is_guest(uid_t owner, const struct stat *directory, enum path_origin origin)
{
	const bool is_public = directory->st_mode & S_IWOTH;

	/* In a user namespace, root and all strangers may have the same uid. */
	if (owner == directory->st_uid)
		return is_public && user_uid_is_ambiguous(owner);
	if (is_public)
		return true;
	if (origin == PATH_NAMED)
		return false;
	/* Images for arbitrary uids let root's group write everywhere. */
	return (directory->st_mode & S_IWGRP) && directory->st_gid != 0;
}

static bool is_planted(const struct path_walk *walk, int fd, const struct stat *st)
{
	struct stat directory;

	if (!uid_is_stranger(st->st_uid) || strcmp(walk->name, "..") == 0)
		return false;
	if (fstat(walk->directory_fd, &directory) == 0 &&
	    !is_guest(st->st_uid, &directory, walk->origin))
		return false;
	return mount_id(fd) == mount_id(walk->directory_fd);
}

static bool may_pass(struct path_walk *walk, int fd, const struct stat *st)
{
	if (walk->planted[0] == '\0') {
		if (!is_planted(walk, fd, st))
			return true;
		strcpy(walk->planted, walk->name);
		walk->planter = st->st_uid;
	}
	if (S_ISDIR(st->st_mode))
		return true;
	return !uid_is_stranger(st->st_uid) && st->st_nlink <= 1;
}

/* True if the current name is a link with which the user has named the file or its directory. */
static bool names_its_target(const struct path_walk *walk, const struct stat *link)
{
	const char *next = walk->rest + strspn(walk->rest, "/");

	return !uid_is_stranger(link->st_uid) && strchr(next, '/') == NULL;
}

/* ---- the walk; a negative result is an errno ---- */

/* Opens and checks the current name. @st: out. Return: a descriptor. */
static int open_name(struct path_walk *walk, int flags, struct stat *st)
{
	const int fd = openat(walk->directory_fd, walk->name, flags | O_CLOEXEC);
	int error;

	if (fd < 0)
		return -errno;
	if (fstat(fd, st) < 0) {
		error = -errno;
	} else if (may_pass(walk, fd, st)) {
		return fd;
	} else {
		walk->is_refused = true;
		error = -EPERM;
	}
	close(fd);
	return error;
}

/* @fd: taken over */
static void enter(struct path_walk *walk, int fd)
{
	if (walk->directory_fd >= 0)
		close(walk->directory_fd);
	walk->directory_fd = fd;
}

/* Continues with @path, and then with the rest. */
static int insert_path(struct path_walk *walk, const char *path)
{
	const size_t len = strlen(path), rest_size = strlen(walk->rest) + 1;

	if (len + rest_size > sizeof(walk->rest))
		return -ENAMETOOLONG;
	memmove(walk->rest + len, walk->rest, rest_size);
	memcpy(walk->rest, path, len);
	if (path[0] == '/' || walk->directory_fd < 0)
		enter(walk, open(path[0] == '/' ? "/" : ".", O_PATH | O_CLOEXEC));
	return walk->directory_fd < 0 ? -errno : 0;
}

/* @fd: taken over */
static int follow_link(struct path_walk *walk, int fd)
{
	char target[PATH_MAX];
	const ssize_t len = readlinkat(fd, "", target, sizeof(target) - 1);
	const int error = errno;

	close(fd);
	if (len < 0)
		return -error;
	if (++walk->n_links > LINKS_MAX)
		return -ELOOP;
	target[len] = '\0';
	return insert_path(walk, target);
}

static bool next_name(struct path_walk *walk)
{
	const char *name = walk->rest + strspn(walk->rest, "/");
	const size_t len = strcspn(name, "/");

	if (len > NAME_MAX)
		return false;
	if (len == 0)
		strcpy(walk->name, ".");
	else
		snprintf(walk->name, sizeof(walk->name), "%.*s", (int)len, name);
	memmove(walk->rest, name + len, strlen(name + len) + 1);
	return true;
}

/* Only the kernel can follow a link such as /proc/PID/root. */
static bool is_in_proc(const struct path_walk *walk)
{
	struct statfs file_system;

	return fstatfs(walk->directory_fd, &file_system) == 0 && file_system.f_type == PROC_MAGIC;
}

/* Return: a descriptor. */
static int walk_to_file(struct path_walk *walk, const char *path, int flags)
{
	int error = insert_path(walk, path);

	while (error == 0) {
		const int no_follow = is_in_proc(walk) ? 0 : O_NOFOLLOW;
		struct stat st = {0};
		int fd;

		if (!next_name(walk))
			return -ENAMETOOLONG;
		/* Without O_DIRECTORY, an automounted home would stay unmounted. */
		fd = open_name(walk, O_PATH | O_DIRECTORY | no_follow, &st);
		if (fd == -ENOTDIR)
			fd = open_name(walk, O_PATH | no_follow, &st);
		if (fd < 0)
			return fd;
		if (S_ISLNK(st.st_mode)) {
			if (names_its_target(walk, &st))
				walk->origin = PATH_NAMED;
			error = follow_link(walk, fd);
		} else if (walk->rest[0] != '\0') {
			enter(walk, fd);
		} else {
			close(fd);
			return open_name(walk, flags | no_follow, &st);
		}
	}
	return error;
}

int trusted_file_open(const char *path, enum path_origin origin, int flags,
		      char why[TRUSTED_WHY_SIZE])
{
	struct path_walk walk = {.directory_fd = -1, .origin = origin};
	const int fd = walk_to_file(&walk, path, flags);
	char name[128];

	enter(&walk, -1);
	why[0] = '\0';
	if (fd >= 0)
		return fd;
	if (walk.is_refused)
		snprintf(why, TRUSTED_WHY_SIZE,
			 "another user could have placed this file: '%s' belongs to uid %u, in a "
			 "shared directory" PROTO_TEXT_HINT
			 "use a directory that only you can write to, also for HOME",
			 text_visible(walk.planted, name, sizeof(name)), (unsigned)walk.planter);
	errno = -fd;
	return -1;
}

bool trusted_file_is_refused(const char *path, enum path_origin origin, char why[TRUSTED_WHY_SIZE])
{
	const int fd = trusted_file_open(path, origin, O_PATH, why);

	if (fd >= 0)
		close(fd);
	return why[0] != '\0';
}
