/* SPDX-License-Identifier: MIT */
/* Opens the state file, and writes claims and locks to it. */
#include "config.h"

#include "journal/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process.h"
#include "core/mistake.h"
#include "journal/journal_v1.h"
#include "journal/state_file.h"
#include "util/alloc.h"
#include "util/log.h"

/* ------------------------------------------------------------------ writing */

static struct journal_space *space_of(struct journal *journal)
{
	return &container_of(journal, struct journal_file, journal)->space;
}

static uint32_t journal_claim(struct journal *journal, const struct mutex *mutex, const char *value,
			      bool shared)
{
	struct journal_space *space = space_of(journal);
	struct journal_claim claim;
	char text[JOURNAL_TEXT_MAX];
	uint32_t number;

	if (DAEMON_MISTAKE(journal_claim_unwritten))
		return 0;
	number = space_take(space);
	if (!number)
		return 0;
	journal_claim_make(&claim, text, mutex, value, shared);
	if (!space_put_claim(space, number, &claim, text)) {
		space_drop(space, number);
		number = 0;
	}
	space_check(space);
	return number;
}

static bool journal_grant(struct journal *journal, uint32_t number, const struct lock *lock)
{
	struct journal_file *file = container_of(journal, struct journal_file, journal);
	struct journal_grant grant;
	char text[JOURNAL_GRANT_TEXT_MAX];
	bool is_whole;

	if (!space_expect_entry(&file->space, number))
		return false;
	journal_grant_make(&grant, text, &file->now, lock);
	is_whole = space_put_grant(&file->space, number, &grant, text);
	return space_check(&file->space) && is_whole;
}

static void journal_drop(struct journal *journal, uint32_t number)
{
	struct journal_space *space = space_of(journal);

	if (space_expect_entry(space, number))
		space_drop(space, number);
	space_check(space);
}

static void journal_revoke(struct journal *journal, uint32_t number)
{
	struct journal_space *space = space_of(journal);

	if (space_expect_entry(space, number))
		space_revoke(space, number);
	space_check(space);
}

static const struct journal_class journal_class = {
	.claim = journal_claim,
	.grant = journal_grant,
	.drop = journal_drop,
	.revoke = journal_revoke,
};

/* ------------------------------------------------------------------ opening */

void journal_boot_id(struct entropy *entropy, unsigned char boot[JOURNAL_BOOT_SIZE])
{
	char id[BOOT_ID_SIZE];

	/* The first 8 bytes of the UUID are used: see random(4). */
	if (boot_id_read(id) &&
	    sscanf(id, "%2hhx%2hhx%2hhx%2hhx-%2hhx%2hhx-%2hhx%2hhx", &boot[0], &boot[1], &boot[2],
		   &boot[3], &boot[4], &boot[5], &boot[6], &boot[7]) == JOURNAL_BOOT_SIZE)
		return;
	log_warning("%s cannot be read, so locks will not survive a crash", BOOT_ID_PATH);
	entropy->fill(entropy, boot, JOURNAL_BOOT_SIZE);
}

/* Makes a journal from an open state file. Takes over the descriptor, also on failure. */
static int file_new(const struct journal_env *env, int fd, struct journal_file **out)
{
	struct journal_file *file;
	int error;

	if (state_file_version(fd) == 1)
		fd = journal_v1_replace(env->path, fd, env->now.clock);
	if (fd < 0)
		return fd;
	file = xcalloc(1, sizeof(*file));
	file->journal.class = &journal_class;
	file->path = xstrdup(env->path);
	file->fd = fd;
	file->now = env->now;
	error = space_open(&file->space, file->path, fd, env->now.clock);
	if (!error) {
		origin_find(&file->here, file->path, fd, env->now.boot);
		file->now.pid_namespace = file->here.pid_namespace;
		*out = file;
		return 0;
	}
	log_error("%s: %s", env->path, strerror(-error));
	close(fd);
	free(file->path);
	free(file);
	return error;
}

int journal_open(const struct journal_env *env, struct journal_file **out)
{
	bool busy;
	const int fd = state_file_open(env->path, &busy);
	int error;

	if (busy)
		return JOURNAL_E_BUSY;
	if (fd < 0)
		return fd;
	error = file_new(env, fd, out);
	if (error)
		return error;
	space_shrink(&(*out)->space);
	(*out)->is_copy = origin_is_elsewhere((*out)->space.origin, &(*out)->here);
	(*out)->is_earlier_boot = origin_is_earlier_boot((*out)->space.origin, &(*out)->here);
	(*out)->hides_processes = origin_hides_processes((*out)->space.origin, &(*out)->here);
	return 0;
}

int journal_inherit(const struct journal_env *env, int fd, struct journal_file **out)
{
	int error;

	if (fcntl(fd, F_SETFD, FD_CLOEXEC) < 0 || state_file_version(fd) == 0) {
		log_error("%s: state file from the previous daemon has an unsupported format",
			  env->path);
		close(fd);
		return -EINVAL;
	}
	error = file_new(env, fd, out);
	if (!error)
		space_put_origin(&(*out)->space, &(*out)->here);
	return error;
}

void journal_clear(struct journal_file *file)
{
	for (uint32_t number = 1; number <= space_n_cells(&file->space); number++)
		if (space_has_entry(&file->space, number))
			space_drop(&file->space, number);
	file->journal.is_new = true;
	space_put_origin(&file->space, &file->here);
}

bool journal_flush(struct journal_file *file)
{
	return space_flush(&file->space);
}

void journal_close(struct journal_file *file)
{
	if (!file)
		return;
	space_close(&file->space);
	close(file->fd);
	free(file->path);
	free(file);
}
