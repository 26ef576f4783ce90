/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/holders/proof.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/keyed_hash.h"

/*
 * A proof's number is the offset of its byte. From the lowest bit on, it has:
 *
 *	RANDOM_BITS	random, but the lowest of them select one of the user's files
 *	FILE_ID_BITS	from identify_file(), to notice that the file was replaced
 *	flags		see below
 */
constexpr int RANDOM_BITS = 44;
constexpr int FILE_ID_BITS = 16;
/* The file is one of FILES_MAX, and not of FILES_MIN. */
constexpr uint64_t PROOF_SPREAD = UINT64_C(1) << (RANDOM_BITS + FILE_ID_BITS);
/* The file's id also depends on its mount: see has_locks_per_mount(). */
constexpr uint64_t PROOF_OF_MOUNT = PROOF_SPREAD << 1;
/* The file's id is a hash. In the state files of releases up to 0.8.0, it is the inode number. */
constexpr uint64_t PROOF_HASHED = PROOF_SPREAD << 2;

/* Each operation walks through all locks on a file, so a user with many clients gets more files. */
constexpr int FILES_MIN = 16;
constexpr int FILES_MAX = 1024;
constexpr int CLIENTS_PER_FILE = 8;

/* The open directory of proofs. */
struct directory {
	int fd;
	dev_t device;
};

static_assert(sizeof(off_t) == sizeof(uint64_t), "off_t must be 64 bits wide");

static uint64_t low_bits(uint64_t number, unsigned n)
{
	return number & ((UINT64_C(1) << n) - 1);
}

char *proof_directory(const char *state_file)
{
	return xasprintf("%s.alive", state_file);
}

void proof_make_directory(const char *state_file)
{
	char *path = proof_directory(state_file);

	mkdir(path, 0700);
	free(path);
}

/*
 * Opens the directory unless others could change it. The path is a link after the user daemon has
 * moved its state file. Return: 0, or a negative errno.
 */
static int open_directory(const char *path, struct directory *directory)
{
	const int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct stat status;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &status) < 0 || status.st_uid != geteuid() ||
	    status.st_mode & (S_IWGRP | S_IWOTH)) {
		close(fd);
		return -EPERM;
	}
	*directory = (struct directory){fd, status.st_dev};
	return 0;
}

/*
 * True for overlayfs and FUSE. If such a file system is mounted again, its files keep their inode
 * numbers, but do not show the locks that were taken through the old mount. The old mount keeps its
 * device number for as long as such a lock exists, so the new one gets another.
 */
static bool has_locks_per_mount(const struct directory *directory)
{
	const unsigned long overlay_magic = 0x794c7630, fuse_magic = 0x65735546;
	struct statfs file_system;

	if (major(directory->device) != 0 || fstatfs(directory->fd, &file_system) < 0)
		return false;
	return (unsigned long)file_system.f_type == overlay_magic ||
	       (unsigned long)file_system.f_type == fuse_magic;
}

/*
 * The low bits of inode numbers repeat in each allocation group, and on each new file system.
 * Nothing writes to the file, so st_mtim is the time of its creation.
 */
static uint64_t identify_file(const struct stat *status, uint64_t proof)
{
	static const uint64_t key[2] = {0, 0}; /* every later daemon must get the same hash */
	const uint64_t facts[] = {status->st_ino, (uint64_t)status->st_mtim.tv_sec,
				  (uint64_t)status->st_mtim.tv_nsec};

	if (!(proof & PROOF_HASHED))
		return status->st_ino;
	return keyed_hash_with(key, facts, sizeof(facts));
}

/* Opens the file of a proof. @file_id: out. Return: a descriptor, or a negative errno. */
static int open_file(const struct directory *directory, uid_t uid, uint64_t proof, int flags,
		     uint64_t *file_id)
{
	const uint64_t mount = proof & PROOF_OF_MOUNT ? minor(directory->device) : 0;
	struct stat status;
	char name[32];
	int fd;

	snprintf(name, sizeof(name), "%u.%u", (unsigned)uid,
		 (unsigned)(proof % (proof & PROOF_SPREAD ? FILES_MAX : FILES_MIN)));
	/* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): -errno is never 0 */
	fd = openat(directory->fd, name, flags | O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC,
		    0400);
	if (fd < 0)
		return -errno;
	*file_id = 0;
	if (fstat(fd, &status) == 0)
		*file_id = low_bits(identify_file(&status, proof) ^ mount, FILE_ID_BITS);
	return fd;
}

static struct flock byte_of(uint64_t proof, short type)
{
	return (struct flock){
		.l_type = type, .l_whence = SEEK_SET, .l_start = (off_t)proof, .l_len = 1};
}

/* A new proof's number, without the id of its file. */
static uint64_t make_number(size_t n_clients, struct entropy *entropy)
{
	size_t n_files = n_clients / CLIENTS_PER_FILE;
	uint64_t random, number, file;

	n_files = n_files < FILES_MIN ? FILES_MIN : n_files > FILES_MAX ? FILES_MAX : n_files;
	do {
		entropy->fill(entropy, &random, sizeof(random));
		number = low_bits(random, RANDOM_BITS) / FILES_MAX * FILES_MAX;
	} while (number == 0);
	file = (random >> RANDOM_BITS) % n_files;
	return number | file | PROOF_HASHED | (file >= FILES_MIN ? PROOF_SPREAD : 0);
}

int proof_open(const char *path, uid_t uid, size_t n_clients, struct entropy *entropy,
	       uint64_t *proof)
{
	uint64_t number = make_number(n_clients, entropy), file_id = 0;
	struct directory directory = {.fd = -1};
	int fd, error = open_directory(path, &directory);
	struct flock byte;

	if (error == -ENOENT) {
		unlink(path); /* it may be a link to a directory that was removed */
		error = mkdir(path, 0700) < 0 ? -errno : open_directory(path, &directory);
	}
	if (error)
		return error;
	if (has_locks_per_mount(&directory))
		number |= PROOF_OF_MOUNT;
	fd = open_file(&directory, uid, number, O_CREAT, &file_id);
	/* There may be no inode for another file. Then any of the first ones that exists will do.
	 */
	for (unsigned file = 0; fd < 0 && file < FILES_MIN; file++) {
		number = (number & ~PROOF_SPREAD) / FILES_MAX * FILES_MAX + file;
		fd = open_file(&directory, uid, number, O_CREAT, &file_id);
	}
	close(directory.fd);
	if (fd < 0)
		return fd;
	number |= file_id << RANDOM_BITS;
	byte = byte_of(number, F_RDLCK);
	if (fcntl(fd, F_OFD_SETLK, &byte) < 0) {
		error = errno;
		close(fd);
		return -error;
	}
	*proof = number;
	return fd;
}

enum liveness proof_check(const char *path, uid_t uid, uint64_t proof)
{
	struct directory directory = {.fd = -1};
	struct flock byte = byte_of(proof, F_WRLCK);
	uint64_t file_id = 0;
	int fd, result;

	if (open_directory(path, &directory) < 0)
		return HOLDER_UNSEEN;
	fd = open_file(&directory, uid, proof, 0, &file_id);
	close(directory.fd);
	if (fd < 0)
		return HOLDER_UNSEEN;
	result = fcntl(fd, F_OFD_GETLK, &byte);
	close(fd);
	if (result < 0)
		return HOLDER_UNSEEN;
	/* A lock proves life even if the id has changed, as after touch(1). */
	if (byte.l_type != F_UNLCK)
		return HOLDER_ALIVE;
	if (file_id != low_bits(proof >> RANDOM_BITS, FILE_ID_BITS))
		return HOLDER_UNSEEN;
	return HOLDER_DEAD;
}
