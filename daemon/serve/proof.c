/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/proof.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/alloc.h"

/*
 * A proof's number is the offset of its byte. The low bits are random, and select one of the user's
 * files: each operation walks through all locks on a file. The high bits come from the file's inode
 * number, to notice that the file was replaced.
 */
enum { FILES_PER_USER = 16, RANDOM_BITS = 44, INODE_BITS = 16 };

_Static_assert(sizeof(off_t) == sizeof(uint64_t), "off_t must be 64 bits wide");

static uint64_t low_bits(uint64_t number, unsigned n)
{
	return number & ((UINT64_C(1) << n) - 1);
}

char *proof_directory(const char *state_file)
{
	return xasprintf("%s.alive", state_file);
}

/*
 * Opens the directory unless others could change it. The path is a link after the user's daemon has
 * moved its state file. Return: a descriptor, or a negative errno.
 */
static int open_directory(const char *path)
{
	const int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct stat status;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &status) == 0 && status.st_uid == geteuid() &&
	    !(status.st_mode & (S_IWGRP | S_IWOTH)))
		return fd;
	close(fd);
	return -EPERM;
}

/* @inode_bits: out: the high bits of the file's proofs. Return: as open_directory(). */
static int open_file(const char *directory, uid_t uid, uint64_t proof, int flags,
		     uint64_t *inode_bits)
{
	const int directory_fd = open_directory(directory);
	struct stat status;
	char name[32];
	int fd;

	if (directory_fd < 0)
		return directory_fd;
	snprintf(name, sizeof(name), "%u.%u", (unsigned)uid, (unsigned)(proof % FILES_PER_USER));
	fd = openat(directory_fd, name, flags | O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC,
		    0400);
	if (fd < 0)
		fd = -errno;
	close(directory_fd);
	*inode_bits = fd >= 0 && fstat(fd, &status) == 0 ? low_bits(status.st_ino, INODE_BITS) : 0;
	return fd;
}

static struct flock byte_of(uint64_t proof, short type)
{
	return (struct flock){
		.l_type = type, .l_whence = SEEK_SET, .l_start = (off_t)proof, .l_len = 1};
}

int proof_open(const char *directory, uid_t uid, struct entropy *entropy, uint64_t *proof)
{
	uint64_t number, inode_bits = 0;
	struct flock byte;
	int fd, error;

	do {
		entropy->fill(entropy, &number, sizeof(number));
		number = low_bits(number, RANDOM_BITS);
	} while (number == 0);
	fd = open_file(directory, uid, number, O_CREAT, &inode_bits);
	if (fd == -ENOENT)
		fd = mkdir(directory, 0700) < 0
			     ? -errno
			     : open_file(directory, uid, number, O_CREAT, &inode_bits);
	if (fd < 0)
		return fd;
	number |= inode_bits << RANDOM_BITS;
	byte = byte_of(number, F_RDLCK);
	if (fcntl(fd, F_OFD_SETLK, &byte) < 0) {
		error = errno;
		close(fd);
		return -error;
	}
	*proof = number;
	return fd;
}

enum liveness proof_check(const char *directory, uid_t uid, uint64_t proof)
{
	struct flock byte = byte_of(proof, F_WRLCK);
	enum liveness liveness = HOLDER_UNSEEN;
	uint64_t inode_bits = 0;
	const int fd = open_file(directory, uid, proof, 0, &inode_bits);

	if (fd < 0)
		return HOLDER_UNSEEN;
	if (inode_bits == proof >> RANDOM_BITS && fcntl(fd, F_OFD_GETLK, &byte) == 0)
		liveness = byte.l_type == F_UNLCK ? HOLDER_DEAD : HOLDER_ALIVE;
	close(fd);
	return liveness;
}
