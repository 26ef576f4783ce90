/* SPDX-License-Identifier: MIT */
/* The walk along a path. tests/security/ has the files of strangers. */
#include "config.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/trusted_file.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

static const struct {
	const char *name, *target;
} links[] = {
	{"to-file", "sub/file"},  {"to-sub", "sub"},	   {"to-link", "to-file"}, {"sub/up", ".."},
	{"to-null", "/dev/null"}, {"dangling", "missing"}, {"loop", "loop"},
};

static const struct {
	const char *path;
	int error;
} paths[] = {
	{"sub/file", 0},
	{"./sub//file", 0},
	{"sub/", 0},
	{"to-link", 0},
	{"to-sub/up/to-sub/../to-file", 0},
	{"to-null", 0},
	{"/proc/self/cwd/to-file", 0},
	{"missing/file", ENOENT},
	{"dangling", ENOENT},
	{"sub/file/", ENOTDIR},
	{"to-file/file", ENOTDIR},
	{"loop", ELOOP},
};

static char directory[32];

static void make_tree(void)
{
	snprintf(directory, sizeof(directory), "/tmp/rmx-walk-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(directory));
	ck_assert_int_eq(chdir(directory), 0);
	ck_assert_int_eq(mkdir("sub", 0700), 0);
	ck_assert_int_eq(close(creat("sub/file", 0600)), 0);
	for (size_t i = 0; i < ARRAY_SIZE(links); i++)
		ck_assert_int_eq(symlink(links[i].target, links[i].name), 0);
}

static void remove_tree(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(links); i++)
		unlink(links[i].name);
	unlink("sub/file");
	rmdir("sub");
	rmdir(directory);
}

static void assert_fails(const char *path, int expected)
{
	char why[TRUSTED_WHY_SIZE];
	const int fd = trusted_file_open(path, PATH_FOUND, O_RDONLY, why);
	const int error = errno;

	ck_assert_int_eq(fd, -1);
	ck_assert_int_eq(error, expected);
	ck_assert(!trusted_file_is_refused(path, PATH_FOUND, why));
}

static void assert_opens(const char *path)
{
	char why[TRUSTED_WHY_SIZE];
	const int fd = trusted_file_open(path, PATH_FOUND, O_RDONLY, why);
	struct stat opened, expected;

	ck_assert_msg(fd >= 0, "%s: %s", path, why);
	ck_assert_int_eq(fstat(fd, &opened), 0);
	ck_assert_int_eq(stat(path, &expected), 0);
	ck_assert_uint_eq(opened.st_dev, expected.st_dev);
	ck_assert_uint_eq(opened.st_ino, expected.st_ino);
	close(fd);
}

START_TEST(a_path_is_resolved_as_by_the_kernel)
{
	if (paths[_i].error != 0)
		assert_fails(paths[_i].path, paths[_i].error);
	else
		assert_opens(paths[_i].path);
}
END_TEST

START_TEST(a_long_name_or_path_is_an_error)
{
	char path[PATH_MAX + 1];

	snprintf(path, sizeof(path), "%0*d", NAME_MAX + 1, 0);
	assert_fails(path, ENAMETOOLONG);
	snprintf(path, sizeof(path), "%0*d", PATH_MAX, 0);
	assert_fails(path, ENAMETOOLONG);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("trusted_file");
	TCase *tcase = tcase_create("walk");

	tcase_add_checked_fixture(tcase, make_tree, remove_tree);
	tcase_add_loop_test(tcase, a_path_is_resolved_as_by_the_kernel, 0, ARRAY_SIZE(paths));
	tcase_add_test(tcase, a_long_name_or_path_is_an_error);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
