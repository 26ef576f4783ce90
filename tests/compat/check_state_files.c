/* SPDX-License-Identifier: MIT */
/*
 * The state file in each tests/data/state-VERSION/ still has the entries that are listed beside it,
 * and the proofs that such a file names are still valid.
 */
#include "config.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "journal/journal.h"
#include "journal/journal_drain.h"
#include "journal/journal_space.h"
#include "serve/holders/proof.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

static int64_t fixed_us(struct clock *)
{
	return 1000000;
}

/* Leaves out points in time, which depend on the boot and the date. */
static void print_entry(FILE *out, const struct journal_entry *entry)
{
	const struct lock *lock = &entry->lock;

	fprintf(out, "name='%s' key='%s' value=%s store=%" PRIx64 " shared=%d slots=%u",
		entry->name, entry->key, entry->value, entry->store_hash, entry->shared,
		entry->n_slots);
	if (entry->state == JOURNAL_GRANTED) {
		fprintf(out, " token=%s parent=%s fence=%" PRId64 " slot=%d extra_slots=%" PRIx64,
			lock->token, entry->parent, lock->fence, lock->slot_no, entry->extra_slots);
		fprintf(out,
			" kind=%d pid=%d proof=%" PRIx64 " job=%d command=%d renew=%d note='%s'",
			(int)entry->kind, (int)entry->pid, lock->proof, lock->job,
			(int)lock->command_pid, lock->renew, entry->note);
		if (lock->once_ms)
			fprintf(out, " once=%" PRId64, lock->once_ms);
		if (lock->outlasts_loss)
			fputs(" outlasts_loss", out);
		if (lock->is_forgotten)
			fputs(" forgotten", out);
	}
	if (lock->period)
		fprintf(out, " period=%" PRId64, lock->period);
	if (entry->late_ttl_ms)
		fprintf(out, " late_ttl=%" PRId64, entry->late_ttl_ms);
	if (entry->at_quorum)
		fputs(" quorum", out);
	if (entry->is_done)
		fputs(" done", out);
	fputc('\n', out);
}

/* @env: its path is that of a copy, since opening a state file changes it */
static struct journal_file *open_copy(const char *directory, const struct journal_env *env)
{
	char *install = xasprintf("install -m 600 '%s/state' %s", directory, env->path);
	struct journal_file *file;

	ck_assert_int_eq(system(install), 0);
	ck_assert_int_eq(journal_open(env, &file), 0);
	free(install);
	return file;
}

static void compare_entries(const char *directory, const char *copy)
{
	struct clock clock = {.now_us = fixed_us};
	const struct journal_env env = {.path = copy, .now = {.clock = &clock, .boot = {1}}};
	struct journal_file *file = open_copy(directory, &env);
	char *diff = xasprintf("diff '%s/entries.txt' -", directory);
	FILE *out = popen(diff, "w");
	struct journal_entry entry;

	ck_assert_ptr_nonnull(out);
	for (uint32_t cell = 1; cell <= space_n_cells(&file->space); cell++)
		if (space_read(&file->space, cell, &file->now, &entry))
			print_entry(out, &entry);
	ck_assert_msg(pclose(out) == 0, "%s: the entries differ", directory);
	journal_close(file);
	free(diff);
}

START_TEST(state_files_of_releases_are_read_whole)
{
	const char *srcdir = getenv("srcdir");
	char *pattern = xasprintf("%s/tests/data/state-*.*.*", srcdir ? srcdir : ".");
	char work[] = "/tmp/redmutexd-state-XXXXXX", copy[64];
	glob_t found;

	ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
	ck_assert_ptr_nonnull(mkdtemp(work));
	snprintf(copy, sizeof(copy), "%s/state", work);
	for (size_t i = 0; i < found.gl_pathc; i++)
		compare_entries(found.gl_pathv[i], copy);
	remove(copy);
	ck_assert_int_eq(remove(work), 0);
	globfree(&found);
	free(pattern);
}
END_TEST

/* 1.1.0 refused locks from the start of a drain, so its drain is done. */
static const struct stored_drain {
	const char *directory;
	unsigned char boot[JOURNAL_BOOT_SIZE];
	int64_t until_us;
	bool is_waiting;
} stored_drains[] = {
	{"state-1.1.0", {0x7e, 0xaf, 0x53, 0xe6, 0x42, 0x31, 0x4a, 0x56}, 5383488920, false},
	{"state-1.2.0-drain", {0xb2, 0xc6, 0x79, 0x16, 0x7b, 0xba, 0x40, 0x36}, 5331820186, true},
};

START_TEST(drains_are_read_in_their_own_boot)
{
	const struct stored_drain *drain = &stored_drains[_i];
	const char *srcdir = getenv("srcdir");
	char *directory = xasprintf("%s/tests/data/%s", srcdir ? srcdir : ".", drain->directory);
	char work[] = "/tmp/redmutexd-state-XXXXXX", copy[64];
	struct clock clock = {.now_us = fixed_us};
	struct journal_env env = {.path = copy, .now.clock = &clock};
	struct journal_file *file;

	memcpy(env.now.boot, drain->boot, sizeof(env.now.boot));
	ck_assert_ptr_nonnull(mkdtemp(work));
	snprintf(copy, sizeof(copy), "%s/state", work);
	file = open_copy(directory, &env);
	file->is_copy = false; /* as on the machine that wrote it */
	ck_assert_int_eq(journal_drain_until_us(file), drain->until_us);
	ck_assert_int_eq(journal_drain_is_waiting(file), drain->is_waiting);
	journal_close(file);
	remove(copy);
	ck_assert_int_eq(remove(work), 0);
	free(directory);
}
END_TEST

/*
 * A proof belongs to a running process and to an inode, so no stored file can stand for it. This
 * one is made as in releases 0.5.0 to 0.8.0: 44 random bits, and then 16 of the inode number.
 */
START_TEST(proof_with_an_inode_number_tells_life_and_death)
{
	const uint64_t random = 0xab2c9147f17;
	char work[] = "/tmp/redmutexd-state-XXXXXX", path[64];
	struct flock byte = {.l_type = F_RDLCK, .l_whence = SEEK_SET, .l_len = 1};
	struct stat status;
	uint64_t proof;
	int fd;

	ck_assert_ptr_nonnull(mkdtemp(work));
	snprintf(path, sizeof(path), "%s/1000.%u", work, (unsigned)(random % 16));
	fd = open(path, O_CREAT | O_RDONLY | O_CLOEXEC, 0400);
	ck_assert_int_eq(fstat(fd, &status), 0);
	proof = random | (uint64_t)(status.st_ino & 0xffff) << 44;
	byte.l_start = (off_t)proof;
	ck_assert_int_eq(fcntl(fd, F_OFD_SETLK, &byte), 0);
	ck_assert_int_eq(proof_check(work, 1000, proof), HOLDER_ALIVE);
	close(fd);
	ck_assert_int_eq(proof_check(work, 1000, proof), HOLDER_DEAD);
	remove(path);
	ck_assert_int_eq(remove(work), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("compat/state_files");
	TCase *tcase = tcase_create("releases");

	tcase_set_timeout(tcase, 60);
	/* The files have the byte order of the machine that wrote them. */
	if (__BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__) {
		puts("SKIP: this needs a little-endian machine");
		exit(77);
	}
	tcase_add_test(tcase, state_files_of_releases_are_read_whole);
	tcase_add_loop_test(tcase, drains_are_read_in_their_own_boot, 0, ARRAY_SIZE(stored_drains));
	tcase_add_test(tcase, proof_with_an_inode_number_tells_life_and_death);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
