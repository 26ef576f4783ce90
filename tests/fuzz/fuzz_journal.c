/* SPDX-License-Identifier: MIT */
/*
 * Reads the input as the state file of a process that ended: first its unfinished write (see
 * journal_space.c), then cells. The daemon has to start with that, and to work for a while.
 *
 * Valid checksums are put into cells that have one and whose text is short. Otherwise nearly all
 * cells would be skipped.
 */
#include "config.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "fuzz.h"
#include "fuzz_world.h"
#include "journal/journal.h"
#include "journal/state_file.h"

enum { LAST_SIZE = 424, HEADER_SIZE = STATE_FILE_LAST_AT, CELLS_MAX = 64 };

/* Gets the header of a new state file. */
static void read_header(char header[HEADER_SIZE])
{
	char path[] = "/tmp/redmutexd-fuzz-XXXXXX";
	struct journal_env env = {.path = path, .now.clock = &world_clock};
	struct journal_file *file;
	int fd = mkstemp(path);

	CHECK(fd >= 0);
	close(fd);
	CHECK(journal_open(&env, &file) == 0);
	CHECK(pread(file->fd, header, HEADER_SIZE, 0) == HEADER_SIZE);
	journal_close(file);
	unlink(path);
}

static void put_right(struct journal_cell *cell)
{
	struct journal_claim *claim = &cell->claim;
	size_t len;

	if (cell->claim_commit <= JOURNAL_MORE || !journal_claim_has_lens(claim))
		return;
	len = journal_claim_text_len(claim);
	if (len > sizeof(cell->text))
		return;
	if (claim->store_hash)
		claim->store_hash = journal_hash(WORLD_STORE);
	cell->claim_commit = journal_claim_sum(claim, cell->text);
	if (cell->grant_commit &&
	    journal_grant_text_len(&cell->grant) <= sizeof(cell->text) - len) {
		const bool is_revoked = cell->revoked == cell->grant_commit;

		cell->grant_commit =
			journal_grant_sum(&cell->grant, cell->claim_commit, cell->text + len);
		cell->revoked = is_revoked ? cell->grant_commit : 0;
	}
}

/* Return: a state file with this data, and room for more cells. */
static int write_file(const uint8_t *data, size_t size, struct journal_cell *first)
{
	static char header[HEADER_SIZE];
	const size_t n_last = size < LAST_SIZE ? size : LAST_SIZE;
	int fd = memfd_create("journal", MFD_CLOEXEC);

	if (!*header)
		read_header(header);
	CHECK(fd >= 0 && ftruncate(fd, STATE_FILE_HEADER_SIZE + STATE_FILE_CHUNK_SIZE) == 0);
	CHECK(pwrite(fd, header, HEADER_SIZE, 0) == HEADER_SIZE);
	CHECK(pwrite(fd, data, n_last, HEADER_SIZE) == (ssize_t)n_last);
	data += n_last;
	size -= n_last;
	for (unsigned i = 0; size > 0 && i < CELLS_MAX; i++) {
		struct journal_cell cell = {0};
		const size_t n = size < sizeof(cell) ? size : sizeof(cell);

		memcpy(&cell, data, n);
		put_right(&cell);
		if (i == 0)
			*first = cell;
		CHECK(pwrite(fd, &cell, sizeof(cell),
			     STATE_FILE_HEADER_SIZE + (off_t)(i * sizeof(cell))) == sizeof(cell));
		data += n;
		size -= n;
	}
	return fd;
}

static struct holder *find_owner(void *, const struct journal_entry *entry)
{
	CHECK(strlen(entry->name) <= JOURNAL_NAME_MAX && strlen(entry->note) <= JOURNAL_NOTE_MAX);
	if (entry->kind == HOLDER_NOBODY)
		return table_nobody(table);
	if (entry->kind != HOLDER_PID || entry->pid > N_HOLDERS)
		return NULL;
	CHECK(entry->pid > 0 || entry->pid == -1); /* -1: the daemon could not see the process */
	return entry->pid > 0 ? &holders[entry->pid - 1] : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct journal_env env = {.path = "journal", .now.clock = &world_clock};
	struct journal_cell first = {0};
	struct journal_file *file;
	int fd;

	fd = write_file(data, size, &first);
	/* Without the same boot id, times are ignored. */
	memcpy(env.now.boot, first.grant.boot, sizeof(env.now.boot));
	CHECK(journal_inherit(&env, fd, &file) == 0);
	world_begin(size, &file->journal);
	journal_recover(file, table, find_owner, NULL);
	world_live_on();
	world_end();
	journal_close(file);
	return 0;
}
