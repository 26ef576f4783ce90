/* SPDX-License-Identifier: MIT */
/* State files of version 1. */
#include "config.h"

#include "journal/journal_v1.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "journal/journal_space.h"
#include "util/alloc.h"
#include "util/log.h"

constexpr int V1_PART_SIZE = 512;
constexpr int V1_BOOT_SIZE = 16;
constexpr int V1_NAME_MAX = 128;

struct v1_claim {
	uint64_t commit;  /* 0: the cell is free */
	uint64_t revoked; /* all grants up to this grant_no were released */
	/* The commit word is the checksum of everything from here on. */
	unsigned char boot[V1_BOOT_SIZE];
	uint64_t store_hash, key_hash;
	char value[TOKEN_LEN];
	uint16_t name_len; /* the top bit is the flag JOURNAL_SHARED */
	uint16_t key_len;  /* UINT16_MAX: too long, so there is only key_hash */
	char text[];	   /* the name, the key */
};

struct v1_grant {
	uint64_t commit; /* 0: none */
	/* The commit word is the checksum of everything from here on. */
	uint64_t claim;	   /* the commit word of the claim under which the lock was granted */
	uint64_t grant_no; /* grows with each grant; a cell's grant with the higher one is valid */
	unsigned char boot[V1_BOOT_SIZE];
	int64_t written_us, wall_us;
	int64_t from_us, ttl_us;
	int64_t claim_from_us, claim_ttl_us;
	int64_t granted_us;
	int64_t fence;
	uint64_t born;
	int32_t pid, asker_pid;
	uint32_t asker_uid;
	uint8_t kind, renew, unsettled;
	uint8_t told_slot;
	char token[TOKEN_LEN];
	uint32_t note_len; /* the top bit is the flag V1_HOLD */
	char note[];	   /* if V1_HOLD is set, an int64_t hold_until_us follows */
};

constexpr uint32_t V1_HOLD = 0x80000000;

static_assert(3 * V1_PART_SIZE == STATE_FILE_V1_CELL_SIZE, "unexpected version 1 cell size");

/* Finds a part of a cell. @cell: counted from 0. @part: 0: the claim; 1, 2: the grants */
static const void *part_at(const char *file, size_t cell, size_t part)
{
	return file + STATE_FILE_HEADER_SIZE + cell * STATE_FILE_V1_CELL_SIZE + part * V1_PART_SIZE;
}

static bool is_free(const char *file, size_t cell)
{
	return ((const struct v1_claim *)part_at(file, cell, 0))->commit == 0;
}

/* ------------------------------------------------------------------ checksums */

static uint64_t checksum_to(const void *from, const char *end)
{
	return journal_checksum(from, (size_t)(end - (const char *)from));
}

static bool claim_is_whole(const struct v1_claim *claim)
{
	const size_t name_len = claim->name_len & ~JOURNAL_SHARED;
	const size_t key_len = claim->key_len <= JOURNAL_KEY_MAX ? claim->key_len : 0;

	return name_len <= V1_NAME_MAX &&
	       (key_len == claim->key_len || claim->key_len == UINT16_MAX) &&
	       claim->commit == checksum_to(claim->boot, claim->text + name_len + key_len);
}

static size_t note_len(const struct v1_grant *grant)
{
	return grant->note_len & ~V1_HOLD;
}

static bool grant_is_whole(const struct v1_grant *grant, const struct v1_claim *claim)
{
	const size_t tail_len = grant->note_len & V1_HOLD ? sizeof(int64_t) : 0;

	return note_len(grant) <= JOURNAL_NOTE_MAX && grant->claim == claim->commit &&
	       grant->commit ==
		       checksum_to(&grant->claim, grant->note + note_len(grant) + tail_len);
}

/* ------------------------------------------------------------------ conversion */

static bool put_claim(struct journal_space *space, uint32_t number, const struct v1_claim *old)
{
	const size_t name_len = old->name_len & ~JOURNAL_SHARED;
	struct journal_claim claim = {
		.store_hash = old->store_hash,
		.name_bits = old->name_len,
		.key_len = old->key_len,
	};
	char text[JOURNAL_TEXT_MAX];

	memcpy(claim.value, old->value, sizeof(claim.value));
	memcpy(text, old->text, name_len);
	if (old->key_len == JOURNAL_KEY_HASHED)
		memcpy(text + name_len, &old->key_hash, sizeof(old->key_hash));
	else
		memcpy(text + name_len, old->text + name_len, old->key_len);
	return space_put_claim(space, number, &claim, text);
}

static void put_grant(struct journal_space *space, uint32_t number, const struct v1_grant *old)
{
	struct journal_grant grant = {.note_len = (uint32_t)note_len(old)};

	/* Version 2 has a new member in front of `fence`, so two blocks are copied. */
	static_assert(offsetof(struct v1_grant, fence) - offsetof(struct v1_grant, written_us) ==
			      offsetof(struct journal_grant, hold_until_us) -
				      offsetof(struct journal_grant, written_us),
		      "v1_grant and journal_grant must match before fence");
	static_assert(offsetof(struct v1_grant, note_len) - offsetof(struct v1_grant, fence) ==
			      offsetof(struct journal_grant, token) + TOKEN_LEN -
				      offsetof(struct journal_grant, fence),
		      "v1_grant and journal_grant must match from fence onward");
	memcpy(grant.boot, old->boot, sizeof(grant.boot));
	memcpy(&grant.written_us, &old->written_us,
	       offsetof(struct v1_grant, fence) - offsetof(struct v1_grant, written_us));
	memcpy(&grant.fence, &old->fence,
	       offsetof(struct v1_grant, note_len) - offsetof(struct v1_grant, fence));
	if (old->note_len & V1_HOLD)
		memcpy(&grant.hold_until_us, old->note + note_len(old), sizeof(int64_t));
	space_put_grant(space, number, &grant, old->note);
}

/* Converts a cell. Return: false if its entry is damaged. */
static bool put_cell(struct journal_space *space, const char *file, uint32_t cell)
{
	const struct v1_claim *claim = part_at(file, cell, 0);
	const struct v1_grant *latest = NULL;
	const uint32_t number = cell + 1;

	if (!claim_is_whole(claim))
		return false;
	for (size_t part = 1; part <= 2; part++) {
		const struct v1_grant *grant = part_at(file, cell, part);

		if (grant->commit == 0) /* no grant, or an interrupted write */
			continue;
		if (!grant_is_whole(grant, claim))
			return false;
		if (!latest || grant->grant_no > latest->grant_no)
			latest = grant;
	}
	if (!put_claim(space, number, claim)) {
		space_drop(space, number);
		return true; /* the entry is not damaged: no cell was free, which was logged */
	}
	if (latest)
		put_grant(space, number, latest);
	if (latest && latest->grant_no <= claim->revoked)
		space_revoke(space, number);
	return true;
}

static int put_cells(struct journal_space *space, const char *file, uint32_t n)
{
	uint32_t n_damaged = 0;
	int error;

	while (n > 0 && is_free(file, n - 1))
		n--;
	error = space_reserve(space, n);
	for (uint32_t cell = 0; cell < n && !error; cell++)
		n_damaged += !is_free(file, cell) && !put_cell(space, file, cell);
	if (n_damaged > 0)
		log_error("%s: skipped %u corrupt entries; their locks will expire", space->path,
			  n_damaged);
	return error;
}

/* ------------------------------------------------------------------ the file */

static int copy(const char *path, int old_fd, int fd, struct clock *clock)
{
	struct journal_space space;
	struct stat status;
	const char *old;
	uint32_t n;
	int error;

	if (fstat(old_fd, &status) < 0)
		return -errno;
	n = (uint32_t)((status.st_size - STATE_FILE_HEADER_SIZE) / STATE_FILE_V1_CELL_SIZE);
	old = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_SHARED, old_fd, 0);
	if (old == MAP_FAILED)
		return -errno;
	error = space_open(&space, path, fd, clock);
	if (!error) {
		error = put_cells(&space, old, n);
		if (!error && !space_flush(&space))
			error = -ENOSPC;
		space_close(&space);
	}
	munmap((void *)old, (size_t)status.st_size);
	return error;
}

int journal_v1_replace(const char *path, int fd, struct clock *clock)
{
	char *new_path = xasprintf("%s.new", path);
	bool busy = false;
	int new_fd, error;

	unlink(new_path); /* perhaps a killed process has left such a file */
	new_fd = state_file_open(new_path, &busy);
	error = busy ? -EBUSY : new_fd < 0 ? new_fd : copy(path, fd, new_fd, clock);
	if (!error && rename(new_path, path) < 0)
		error = -errno;
	if (error) {
		log_error("%s: cannot convert entries written by an older release: %s", path,
			  strerror(-error));
		if (new_fd >= 0)
			close(new_fd);
		unlink(new_path);
	}
	close(fd);
	free(new_path);
	return error ? error : new_fd;
}
