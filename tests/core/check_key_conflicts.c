/* SPDX-License-Identifier: MIT */
/* Keys at which no lock may be stored, since they are auxiliary keys of other mutexes. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core_world.h"
#include "proto/basics.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ keys */
static const struct {
	const char *key;
	const char *hosts[STORE_HOSTS_MAX];
} hosted[] = {
	{"a", {NULL}},
	{"a:fence", {NULL}}, /* the fence counter of a is {a}:fence */
	{"{a}:fence", {"a", "{a}"}},
	{"{a}:holder", {"a", "{a}"}},
	{"{a}:free", {"a", "{a}"}},
	{"{a}:shared", {"a", "{a}"}},
	{"{a}:wish", {"a", "{a}"}},
	{"{a}:fences", {NULL}},
	{"{a}:lock", {NULL}},
	{"{a}:slot:1", {NULL}}, /* the first slot uses the key itself */
	{"{a}:slot:2", {"a", "{a}"}},
	{"{a}:slot:64", {"a", "{a}"}},
	{"{a}:slot:65", {NULL}},
	{"{a}:slot:02", {NULL}},
	{"{a}:slot:", {NULL}},
	{"{a}:holder:2", {"a", "{a}"}},
	{"{a}:holder:1", {NULL}},
	{"{t}:a:fence", {"{t}:a"}},
	{"{t}:a:slot:3", {"{t}:a"}},
	{"{t}:a:shared:0123456789abcdef0123456789abcdef01234567", {"{t}:a"}},
	{"{t}:a:host-queue:0123456789abcdef0123456789abcdef", {"{t}:a"}},
	{"{t}:a:host-queue:local", {"{t}:a"}},
	{"{t}:a:host-queue:turn", {"{t}:a"}},
	{"{t}:a:host-queue:offers", {"{t}:a"}},
	{"{t}:a:shared:01", {NULL}},
	{"{t}:a:shares:0123456789abcdef0123456789abcdef01234567", {NULL}},
	{"{t}:a:host-queue:0123456789abcdef0123456789abcdeg", {NULL}},
	{"{t}:a:host:0123456789abcdef0123456789abcdef", {NULL}},
	{"x{t}:fence", {"x{t}"}},
	/* The braces change nothing: its auxiliary keys are those of `a`. */
	{"{a}", {"a"}},
	{"{{a}}", {NULL}},
	{"{a}{b}", {"a}{b"}},
	{"{}", {NULL}},
	{"{a", {NULL}},
	/* An empty hash tag does not count. */
	{"{}x}:fence", {"}x"}},
	{"{}:fence", {NULL}},
	{":fence", {NULL}},
	{"fence", {NULL}},
};

START_TEST(auxiliary_key_is_traced_to_its_main_keys)
{
	char *hosts[STORE_HOSTS_MAX];
	unsigned n = store_key_hosts(hosted[_i].key, hosts);

	for (unsigned i = 0; i < STORE_HOSTS_MAX; i++) {
		if (!hosted[_i].hosts[i]) {
			ck_assert_uint_eq(n, i);
			break;
		}
		ck_assert_uint_gt(n, i);
		ck_assert_str_eq(hosts[i], hosted[_i].hosts[i]);
	}
	for (unsigned i = 0; i < n; i++)
		free(hosts[i]);
}
END_TEST

/* The rule and the keys that stores use are two texts; this holds them together. */
START_TEST(all_auxiliary_keys_are_recognized)
{
	static const char *const names[] = {"a", "{t}:a", "x}y", "{", "{}z"};
	char *hosts[STORE_HOSTS_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		for (unsigned slot = 1; slot <= STORE_SLOTS_MAX; slot++) {
			struct store_key key;
			char *all[6];

			store_key_init_slot(&key, names[i], slot);
			for (unsigned j = 0; j < 5; j++)
				all[j] = store_key_auxiliary(&key, (enum store_auxiliary)j);
			all[5] = strdup(key.key);
			for (unsigned j = 0; j < (slot > 1 ? 6 : 5); j++) {
				unsigned n = store_key_hosts(all[j], hosts);
				bool is_known = false;

				for (unsigned k = 0; k < n; k++) {
					is_known = is_known || strcmp(hosts[k], names[i]) == 0;
					free(hosts[k]);
				}
				ck_assert_msg(is_known, "%s of %s", all[j], names[i]);
			}
			for (unsigned j = 0; j < 6; j++)
				free(all[j]);
			store_key_deinit(&key);
		}
	}
}
END_TEST

static const struct {
	const char *template, *key, *name;
} named[] = {
	{"k:{name}", "k:a", "a"},
	{"k:{name}", "k:", NULL},
	{"k:{name}", "j:a", NULL},
	{"{name}", "a", "a"},
	{"{name}/{name}", "ab/ab", "ab"},
	{"{name}/{name}", "ab/ac", NULL},
	{"{name}/{name}", "a/bc", NULL},
	{"{{name}}:x", "{abc}:x", "abc"},
	{"k", "k", NULL},
};

START_TEST(key_reveals_the_name_that_produces_it)
{
	char *name = store_key_name(named[_i].template, named[_i].key), *key;

	if (!named[_i].name) {
		ck_assert_ptr_null(name);
		return;
	}
	ck_assert_str_eq(name, named[_i].name);
	key = store_key_expand(named[_i].template, name);
	ck_assert_str_eq(key, named[_i].key);
	free(key);
	free(name);
}
END_TEST

/* ------------------------------------------------------------------ names */
/* Sections, a name and a key each, the store's number before the name if it is not the first. */
struct sections {
	const char *list[8];
};

static struct store other_store;

static void configure(const struct sections *sections)
{
	struct section *made[4];
	size_t n = 0;

	for (; sections->list[2 * n]; n++) {
		const char *name = sections->list[2 * n];
		const bool is_other = *name == '2';

		made[n] =
			world_section(name + is_other, sections->list[2 * n + 1], &world_settings);
		if (is_other)
			made[n]->store = &other_store;
	}
	table_configure(table, made, n);
}

static bool there_is(const char *name)
{
	return table_section(table, name, strlen(name)) != NULL;
}

static const struct {
	struct sections sections;
	const char *none[3], *some[4]; /* names that there are not, and that there are */
} there[] = {
	/* a member at another's auxiliary key */
	{{{"*", "{t}:{name}"}},
	 {"a:holder", "a:fence", "a:slot:2"},
	 {"a", "a:slot", "holder", "a:slot:1"}},
	{{{"*", "{{name}}"}}, {NULL}, {"a", "a:holder"}},
	{{{"*", "k:{name}"}}, {NULL}, {"a", "a:holder"}},
	/* two families in one store; the one whose lock lies at the auxiliary key gives way */
	{{{"a-*", "{t}:{name}", "b-*", "{t}:a-{name}:fence"}}, {"b-x"}, {"a-x", "a-b-y"}},
	{{{"a-*", "{name}", "b-*", "{{name}}"}}, {NULL}, {"a-x", "b-x"}},
	{{{"a-*", "{name}", "b*", "{a-{name}}"}}, {"bx"}, {"a-x", "a-bx"}},
	/* but not in two stores */
	{{{"a-*", "{t}:{name}", "2b-*", "{t}:a-{name}:fence"}}, {NULL}, {"a-x", "b-x"}},
	/* a name that another section covers does not make that key */
	{{{"*", "{t}:{name}", "x", "own"}}, {"y:fence"}, {"x", "x:fence"}},
	{{{"*", "{t}:{name}", "x*", "own:{name}"}}, {"y:fence"}, {"x", "x:fence"}},
	/* an exact mutex and a member: the member gives way, whichever is the auxiliary key */
	{{{"e", "{k:a}:fence", "m*", "k:{name}"}}, {NULL}, {"e", "ma"}},
	{{{"e", "{m:ma}:fence", "m*", "m:{name}"}}, {"ma"}, {"e", "mb"}},
	{{{"e", "{t}:e", "m*", "{t}:{name}"}}, {NULL}, {"e", "m", "me:x"}},
	{{{"e", "{t}:me", "m*", "{t}:{name}"}}, {"me:wish"}, {"e", "ma"}},
	{{{"e", "{mx}", "m*", "{name}"}}, {"mx"}, {"e", "my"}},
	{{{"2e", "{mx}", "m*", "{name}"}}, {NULL}, {"e", "mx"}},
	/* one key: the exact mutex has it, or the more specific family, then the first */
	{{{"e", "k:a", "*", "k:{name}"}}, {"a"}, {"e", "b"}},
	{{{"2e", "k:a", "*", "k:{name}"}}, {NULL}, {"e", "a"}},
	{{{"*", "k:{name}", "s-*", "k:x:{name}"}}, {"x:s-a"}, {"s-a", "x:a"}},
	{{{"s-*", "k:x:{name}", "*", "k:{name}"}}, {"x:s-a"}, {"s-a", "x:a"}},
	{{{"a*", "k:{name}:b", "b*", "k:a:{name}"}}, {"b"}, {"a", "bb"}},
};

START_TEST(member_cannot_use_the_auxiliary_key_of_another_mutex)
{
	const char *const *some = there[_i].some, *const *none = there[_i].none;

	configure(&there[_i].sections);
	for (unsigned i = 0; i < 3 && none[i]; i++)
		ck_assert_msg(!there_is(none[i]), "there is %s", none[i]);
	for (unsigned i = 0; i < 4 && some[i]; i++)
		ck_assert_msg(there_is(some[i]), "there is no %s", some[i]);
}
END_TEST

START_TEST(two_urls_of_one_site_are_the_same_store)
{
	struct section *made[] = {
		world_section("e", "{t}:me", &world_settings),
		world_section("m*", "{t}:{name}", &world_settings),
	};

	made[0]->store = &other_store;
	made[0]->keyspace = made[1]->keyspace = (char *)"redis://h:6379";
	table_configure(table, made, 2);
	ck_assert(!there_is("me:fence"));
	ck_assert(there_is("ma:fence") == false);
	ck_assert(there_is("ma"));
}
END_TEST

/* It was there before the section that it gets into the way of. */
START_TEST(a_member_that_a_reload_forbids_ends_at_its_next_release)
{
	static const struct sections before = {{"*", "{t}:{name}"}};
	static const struct sections after = {{"e", "{{t}:a}:fence", "*", "{t}:{name}"}};
	static const struct sections forbids = {{"e", "{t}:a:fence", "*", "{t}:{name}"}};
	struct mutex *mutex;

	configure(&before);
	mutex = table_find(table, "a", 1);
	ck_assert_ptr_nonnull(mutex);
	configure(&after);
	ck_assert(there_is("a"));
	configure(&forbids);
	ck_assert(!there_is("a"));
	table_deliver(table);
	ck_assert_ptr_null(table_peek(table, "a", 1));
}
END_TEST

/*
 * The time for a new name must not grow with the square of the number of families. Then each of
 * these names took a second, and the test did not end in time.
 */
START_TEST(a_new_name_is_compared_once_with_each_family)
{
	enum { N_FAMILIES = 10000, N_NAMES = 300 };
	static struct section *made[N_FAMILIES];
	char name[32];

	for (int i = 0; i < N_FAMILIES; i++) {
		snprintf(name, sizeof(name), "f%d-*", i);
		made[i] = world_section(name, "k:{name}", &world_settings);
	}
	table_configure(table, made, N_FAMILIES);
	for (int i = 0; i < N_NAMES; i++) {
		snprintf(name, sizeof(name), "f%d-x", i * (N_FAMILIES / N_NAMES));
		ck_assert(there_is(name));
	}
}
END_TEST

static Suite *key_conflicts_suite(void)
{
	Suite *suite = suite_create("core/key_conflicts");
	TCase *tcase = tcase_create("keys");

	tcase_add_loop_test(tcase, auxiliary_key_is_traced_to_its_main_keys, 0, ARRAY_SIZE(hosted));
	tcase_add_test(tcase, all_auxiliary_keys_are_recognized);
	tcase_add_loop_test(tcase, key_reveals_the_name_that_produces_it, 0, ARRAY_SIZE(named));
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("names");
	tcase_add_checked_fixture(tcase, world_begin, world_end);
	tcase_add_loop_test(tcase, member_cannot_use_the_auxiliary_key_of_another_mutex, 0,
			    ARRAY_SIZE(there));
	tcase_add_test(tcase, two_urls_of_one_site_are_the_same_store);
	tcase_add_test(tcase, a_member_that_a_reload_forbids_ends_at_its_next_release);
	tcase_add_test(tcase, a_new_name_is_compared_once_with_each_family);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(key_conflicts_suite());
}
