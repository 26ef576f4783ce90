/* SPDX-License-Identifier: MIT */
/* The clients' helpers that treat a URL as plain text. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/url_text.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

static const struct {
	const char *url;
	bool may_have_password;
} logins[] = {
	{"redis://cache", false},
	{"redis://alice@cache:6379", false},
	{"redis://one:6379 redis://alice@two", false},
	{"redis://cache?password_file=/etc/secret", false},
	{"redis://:secret@cache", true},
	{"redis://:two words@cache", true},
	{"redis://:secret@one redis://two", true},
	{"redis://one redis://:secret@two", true},
	{"alice:secret@cache", true},
	{"redis://cache?Password=secret", true},
	{"unix:///socket&pass=secret", true},
};

START_TEST(a_possible_password_is_recognized)
{
	ck_assert_int_eq(url_may_have_password(logins[_i].url), logins[_i].may_have_password);
}
END_TEST

static const struct {
	const char *directory, *url, *absolute;
} files[] = {
	{"/dev", "redis://a?tls_ca=ca&key=k&LOG_FILE=log",
	 "redis://a?tls_ca=/dev/ca&key=k&LOG_FILE=/dev/log"},
	{"/dev", "redis://a?tls_ca=/ca&tls_key=%2fkey", "redis://a?tls_ca=/ca&tls_key=%2fkey"},
	{"/dev", "redis://a?tls_ca=&tls_key= redis://b", "redis://a?tls_ca=&tls_key= redis://b"},
	{"/", "redis://a?password_file=secret", "redis://a?password_file=/secret"},
};

START_TEST(a_relative_path_starts_at_the_working_directory)
{
	char *absolute;

	ck_assert_int_eq(chdir(files[_i].directory), 0);
	absolute = url_make_absolute(files[_i].url);
	ck_assert_str_eq(absolute, files[_i].absolute);
	free(absolute);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("url_text");
	TCase *tcase = tcase_create("urls");

	tcase_add_loop_test(tcase, a_possible_password_is_recognized, 0, ARRAY_SIZE(logins));
	tcase_add_loop_test(tcase, a_relative_path_starts_at_the_working_directory, 0,
			    ARRAY_SIZE(files));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
