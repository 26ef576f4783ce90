/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "journal/mapping.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

/* The handler reads this list. Only the thread that changes it touches the mapped memory. */
static LIST_HEAD(, mapping) mappings;
static struct sigaction previous_action;

static size_t part_size(uint32_t part)
{
	return part == 0 ? STATE_FILE_HEADER_SIZE : STATE_FILE_CHUNK_SIZE;
}

static off_t part_offset(uint32_t part)
{
	return part == 0 ? 0 : STATE_FILE_HEADER_SIZE + (off_t)(part - 1) * STATE_FILE_CHUNK_SIZE;
}

off_t mapping_end(const struct mapping *mapping)
{
	return part_offset(mapping->n_parts);
}

/* ------------------------------------------------------------------ SIGBUS */

/* Runs in the signal handler, so it makes only system calls. */
static bool detach(struct mapping *mapping, uint32_t part)
{
	const size_t size = part_size(part);
	char *at = mapping->parts[part];

	if (mapping->is_detached[part] ||
	    mmap(at, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1,
		 0) == MAP_FAILED)
		return false;
	if (pread(mapping->fd, at, size, part_offset(part)) != (ssize_t)size)
		mapping->has_lost_data = true;
	mapping->is_detached[part] = true;
	mapping->n_detached++;
	return true;
}

static bool detach_address(uintptr_t address)
{
	struct mapping *mapping;

	LIST_FOREACH (mapping, &mappings, entry)
		for (uint32_t part = 0; part < mapping->n_parts; part++)
			if (address - (uintptr_t)mapping->parts[part] < part_size(part))
				return detach(mapping, part);
	return false;
}

static void on_bus_error(int signal_number, siginfo_t *info, void *)
{
	const int saved_errno = errno;
	const bool is_from_kernel = info->si_code > 0;

	if (!is_from_kernel || !detach_address((uintptr_t)info->si_addr)) {
		sigaction(signal_number, &previous_action, NULL);
		raise(signal_number);
	}
	errno = saved_errno;
}

static int write_part(const struct mapping *mapping, uint32_t part, int fd)
{
	const ssize_t n = pwrite(fd, mapping->parts[part], part_size(part), part_offset(part));

	if (n < 0)
		return -errno;
	return n == (ssize_t)part_size(part) ? 0 : -ENOSPC;
}

int mapping_copy(const struct mapping *mapping, int fd)
{
	int error = 0;

	for (uint32_t part = 0; !error && part < mapping->n_parts; part++)
		error = write_part(mapping, part, fd);
	return error;
}

void mapping_detach_all(struct mapping *mapping)
{
	for (uint32_t part = 0; part < mapping->n_parts; part++)
		mapping->is_detached[part] = true;
	mapping->n_detached = (sig_atomic_t)mapping->n_parts;
}

int mapping_reattach(struct mapping *mapping)
{
	for (uint32_t part = 0; part < mapping->n_parts; part++) {
		const size_t size = part_size(part);
		char *at = mapping->parts[part];
		int error;

		if (!mapping->is_detached[part])
			continue;
		error = write_part(mapping, part, mapping->fd);
		if (error)
			return error;
		if (mmap(at, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, mapping->fd,
			 part_offset(part)) == MAP_FAILED)
			return -errno;
		mapping->is_detached[part] = false;
		mapping->n_detached--;
	}
	return 0;
}

/* ------------------------------------------------------------------ parts */

/* Maps the next @n parts, which are of one size. */
static int map_parts(struct mapping *mapping, uint32_t n, int flags)
{
	const size_t size = part_size(mapping->n_parts);
	char *at = mmap(NULL, n * size, PROT_READ | PROT_WRITE, MAP_SHARED | flags, mapping->fd,
			mapping_end(mapping));

	if (at == MAP_FAILED)
		return -errno;
	for (uint32_t i = 0; i < n; i++)
		mapping->parts[mapping->n_parts++] = at + i * size;
	return 0;
}

int mapping_add_chunks(struct mapping *mapping, uint32_t n)
{
	/* Prefault a single new chunk, which is written soon. Most of a whole file is not. */
	return map_parts(mapping, n, n == 1 ? MAP_POPULATE : 0);
}

void mapping_drop_last(struct mapping *mapping)
{
	const uint32_t part = --mapping->n_parts;

	munmap(mapping->parts[part], part_size(part));
	mapping->n_detached -= mapping->is_detached[part];
	mapping->is_detached[part] = false;
}

int mapping_open(struct mapping *mapping, int fd)
{
	const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
	sigset_t signals;
	int error;

	*mapping = (struct mapping){.fd = fd};
	error = map_parts(mapping, 1, 0);
	if (error)
		return error;
	if (LIST_EMPTY(&mappings))
		sigaction(SIGBUS, &action, &previous_action);
	LIST_INSERT_HEAD(&mappings, mapping, entry);
	/* The mask is inherited, and a blocked SIGBUS would kill the process despite the handler.
	 */
	sigemptyset(&signals);
	sigaddset(&signals, SIGBUS);
	sigprocmask(SIG_UNBLOCK, &signals, NULL);
	return 0;
}

void mapping_close(struct mapping *mapping)
{
	while (mapping->n_parts > 0)
		mapping_drop_last(mapping);
	LIST_REMOVE(mapping, entry);
	if (LIST_EMPTY(&mappings))
		sigaction(SIGBUS, &previous_action, NULL);
}
