/* SPDX-License-Identifier: MIT */
/* The masking of secrets in command lines. */
#include "config.h"

#include <string.h>

#include "common/secrets.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

static const struct {
	const char *text, *masked;
} secrets[] = {
	{"PGPASSWORD=x psql", "PGPASSWORD=*** psql"},
	{"A=1 GITHUB_TOKEN='a b' make; B=2", "A=1 GITHUB_TOKEN=*** make; B=2"},
	{"export AWS_SECRET_ACCESS_KEY=\"a \\\" b\"&& x", "export AWS_SECRET_ACCESS_KEY=***&& x"},
	{"MYSQL_PWD=a\\ b mysql", "MYSQL_PWD=*** mysql"},
	{"env 'DB_PASS=a b' psql", "env 'DB_PASS=***' psql"},
	{"env 'DB_PASS=it'\\''s so' psql", "env 'DB_PASS=***' psql"},
	{"sh -c 'cd x; TOKEN='\\''a b'\\'' make' y", "sh -c 'cd x; TOKEN=*** make' y"},
	{"sh -c 'echo '\\''a'\\'' TOKEN=b' y", "sh -c 'echo '\\''a'\\'' TOKEN=***' y"},
	{"app --password=x --api-key 'y z' -v", "app --password=*** --api-key *** -v"},
	{"java -Ddb.password=x App", "java -Ddb.password=*** App"},
	{"curl -H 'Authorization: Bearer x' h", "curl -H 'Authorization: ***' h"},
	{"curl 'https://h/?token=x&n=1' -v", "curl 'https://h/?token=***&n=1' -v"},
	{"psql postgres://me:x@h:5432/db", "psql postgres://me:***@h:5432/db"},
	{"URL=redis://:a/b@c@h app me@h", "URL=redis://:***@h app me@h"},
	{"redis://me:1234@h", "redis://me:***@h"},
};

static const char *const harmless[] = {
	"",
	"./train --max-tokens 100 --tokenizer bpe --seed=3",
	"app --password-file /etc/x --no-password db",
	"app --password --verbose",
	"app --token",
	"TOKEN= make",
	"sort --key 2 PWD=/src",
	"grep password file \\",
	"curl https://h:8080/@me ssh://git@h/x redis://h:6379",
};

START_TEST(a_secret_is_masked_once)
{
	char once[256], twice[256];

	secrets_mask_text(secrets[_i].text, once, sizeof(once));
	ck_assert_str_eq(once, secrets[_i].masked);
	secrets_mask_text(once, twice, sizeof(twice));
	ck_assert_str_eq(twice, once);
}
END_TEST

START_TEST(other_words_stay)
{
	char masked[256];

	secrets_mask_text(harmless[_i], masked, sizeof(masked));
	ck_assert_str_eq(masked, harmless[_i]);
}
END_TEST

START_TEST(a_long_result_is_cut)
{
	char masked[8];

	secrets_mask_text("TOKEN=x make", masked, sizeof(masked));
	ck_assert_str_eq(masked, "TOKEN=*");
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("common/secrets");
	TCase *tc = tcase_create("secrets");

	tcase_add_loop_test(tc, a_secret_is_masked_once, 0, ARRAY_SIZE(secrets));
	tcase_add_loop_test(tc, other_words_stay, 0, ARRAY_SIZE(harmless));
	tcase_add_test(tc, a_long_result_is_cut);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
