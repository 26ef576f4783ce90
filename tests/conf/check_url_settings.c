/* SPDX-License-Identifier: MIT */
/* The configuration of a URL daemon: the settings that the parameters of its URL stand for. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "conf/conf_table.h"
#include "proto/basics.h"
#include "tests/conf/conf_fixture.h"
#include "tests/support/suite.h"

static const struct {
	const char *url, *key, *value; /* a value of NULL: off */
} settings[] = {
	{"redis://h", "key", "red_mutex_lock:{name}"},
	{"redis://h?key=a%26b:{name}", "key", "a&b:{name}"},
	{"redis://h", "host_timeout_seconds", "60"},
	{"redis://h?host_timeout_seconds=0", "host_timeout_seconds", "0"},
	{"redis://h?host_timeout_seconds=90", "host_timeout_seconds", "90"},
	{"redis://h?fence=no", "fence", "no"},
	{"redis://h?slots.*=3", "slots", "3"},
	{"redis://h", "announce", "yes"},
	{"redis://h?announce=no", "announce", "no"},
	{"redis://h", "shared_history", "yes"},
	{"redis://h?announce=no", "shared_history", "no"},
	{"redis://h?announce=no&shared_history=yes", "shared_history", "yes"},
	{"redis://h?announce=yes&shared_history=no", "shared_history", "no"},
	{"redis://h", "pool_size", "1"},
	{"redis://h?pool_size=3", "pool_size", "3"},
	{"redis://h", "wait_replicas", "auto"},
	{"redis://h?wait_replicas=auto", "pool_size", "1"},
	{"redis://h?wait_replicas=0", "pool_size", "1"},
	{"redis://h?wait_replicas=1", "pool_size", "2"},
	{"redis://h?wait_replicas=1&pool_size=1", "pool_size", "1"},
	{"redis://h?fence=no&db=1&slots=2&protocol=3", "url", "redis://h?db=1&protocol=3"},
	{"redis://a?fence=no redis://b?fence=no", "url", "redis://a redis://b"},
	{" \"redis://h\"\r\n", "url", "redis://h"},
	{"redis://h\n?db=1", "url", "redis://h?db=1"},
};

static struct conf *load_good_url(const char *url)
{
	struct conf *conf = load_url(url);

	ck_assert_str_eq(faults, "");
	return conf;
}

START_TEST(url_gives_all_locks_a_setting)
{
	struct conf *conf = load_good_url(settings[_i].url);
	char *value = conf_row_format(conf_row_find(CONF_MUTEX, settings[_i].key), conf->mutexes);

	ck_assert_uint_eq(conf->n_mutexes, 1);
	ck_assert_pstr_eq(value, settings[_i].value);
	free(value);
	conf_free(conf);
}
END_TEST

START_TEST(slots_of_one_lock_override_those_of_all)
{
	struct conf *conf = load_good_url("redis://h?slots.fewer=1&slots=2&slots.more=3");

	ck_assert_uint_eq(conf->n_mutexes, 3);
	ck_assert_uint_eq(conf->mutexes[0].settings.n_slots, 2);
	ck_assert_str_eq(conf->mutexes[1].name, "fewer");
	ck_assert_uint_eq(conf->mutexes[1].settings.n_slots, 1);
	ck_assert_str_eq(conf->mutexes[2].name, "more");
	ck_assert_uint_eq(conf->mutexes[2].settings.n_slots, 3);
	conf_free(conf);
}
END_TEST

START_TEST(only_a_second_question_mark_gets_a_warning)
{
	struct conf *right = load_good_url("redis://h?key={name}&fence=no");
	struct conf *wrong = load_good_url("redis://h?key={name}?fence=no");

	ck_assert_uint_eq(right->n_warnings, 0);
	ck_assert_uint_eq(wrong->n_warnings, 1);
	ck_assert_ptr_nonnull(strstr(wrong->warnings[0].text, "redis://h?key={name}&fence=no"));
	conf_free(right);
	conf_free(wrong);
}
END_TEST

static const struct {
	const char *url, *reason;
} refused[] = {
	{"redis://h?fence=", "expected no or yes"},
	{"redis://h?fence", "expected no or yes"},
	{"redis://h?fence=no&fence=yes", "specified twice"},
	{"redis://h?fense=no", "did you mean 'fence'"},
	{"redis://h?key=%", "percent-encoding"},
	{"$REDIS_URL", "not expanded"},
	{"?fence=no", "no server"},
	{"memory:", "write 'memory://'"},
	{"local:", "cannot be used"},
};

START_TEST(mistaken_url_is_refused_with_its_reason)
{
	ck_assert_ptr_null(load_url(refused[_i].url));
	ck_assert_msg(strstr(faults, refused[_i].reason) != NULL, "%s", faults);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("conf_url_settings");
	TCase *tcase = tcase_create("url_settings");

	tcase_add_loop_test(tcase, url_gives_all_locks_a_setting, 0, ARRAY_SIZE(settings));
	tcase_add_test(tcase, slots_of_one_lock_override_those_of_all);
	tcase_add_test(tcase, only_a_second_question_mark_gets_a_warning);
	tcase_add_loop_test(tcase, mistaken_url_is_refused_with_its_reason, 0, ARRAY_SIZE(refused));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
