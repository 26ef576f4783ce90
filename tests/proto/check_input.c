/* SPDX-License-Identifier: MIT */
/* Values that people type: times, notes and tokens. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "common/input.h"
#include "common/suggest.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

static const struct {
	const char *text;
	int64_t us; /* -1: it is invalid */
} times[] = {
	{"0", 0},
	{"90", 90000000},
	{"0.5", 500000},
	{".5", 500000},
	{"5.", 5000000},
	{"500ms", 500000},
	{"500 msec", 500000},
	{"10m", 600000000},
	{"5min", 300000000},
	{" 5 minutes ", 300000000},
	{"1m30s", 90000000},
	{"1h 30m", 5400000000},
	{"1.5h", 5400000000},
	{"2d", 172800000000},
	{"0.0109", 10900},
	{"0.0000001", 1},
	{"0.00000000000001", 1},
	{"0.00000000", 0},
	{"99999999999999999999", INT64_MAX},
	{"9999999999999d 1s", INT64_MAX},
	{"", -1},
	{" ", -1},
	{".", -1},
	{"1.2.3", -1},
	{"-1", -1},
	{"1e3", -1},
	{"soon", -1},
	{"1m30", -1},
	{"30 40", -1},
	{"1M", -1},
	{"1x", -1},
	{"1m,", -1},
};

START_TEST(times_are_parsed_with_their_units)
{
	int64_t us = -1;

	ck_assert(duration_parse(times[_i].text, &us) == (times[_i].us >= 0));
	ck_assert_int_eq(us, times[_i].us);
}
END_TEST

START_TEST(a_note_is_cut_at_the_end_of_a_character)
{
	char text[512] = "";

	ck_assert_uint_eq(note_fitting(""), 0);
	ck_assert_uint_eq(note_fitting("two words"), 9);
	memset(text, 'a', 300);
	ck_assert_uint_eq(note_fitting(text), 256);
	for (int i = 0; i < 100; i++)
		strcpy(text + 3 * i, "\xe2\x82\xac"); /* the euro sign, sent as nine bytes */
	ck_assert_uint_eq(note_fitting(text), 3 * 28);
	strcpy(text + 3 * 28, "aaaa");
	ck_assert_uint_eq(note_fitting(text), 3 * 28 + 4);
	strcpy(text + 3 * 28, "aa\xc3\xa4");
	ck_assert_uint_eq(note_fitting(text), 3 * 28 + 2);
}
END_TEST

static const struct {
	const char *text, *visible;
} seen[] = {
	{"plain ASCII: {a}#b", "plain ASCII: {a}#b"},
	{"caf\xc3\xa9 \xe6\x97\xa5 \xf0\x9f\x94\x92", "caf\xc3\xa9 \xe6\x97\xa5 \xf0\x9f\x94\x92"},
	{"a\r", "a<U+000D>"},
	{"\x1b[2J", "<U+001B>[2J"},
	{"a\xc2\xa0", "a<U+00A0>"},
	{"\xe2\x80\x9c"
	 "a\xe2\x80\x9d",
	 "<U+201C>a<U+201D>"},
	{"\xe2\x80\x8b\xef\xbb\xbf", "<U+200B><U+FEFF>"},
	{"\x93"
	 "a\x94",
	 "<0x93>a<0x94>"}, /* Windows-1252 */
	{"m\xfcller", "m<0xFC>ller"},
	{"\xc0\x80 \xed\xa0\x80 \xe2\x80", "<0xC0><0x80> <0xED><0xA0><0x80> <0xE2><0x80>"},
};

START_TEST(invisible_characters_are_escaped)
{
	char out[128];

	ck_assert_str_eq(text_visible(seen[_i].text, out, sizeof(out)), seen[_i].visible);
	/* A character that does not fit is left out whole. */
	ck_assert_str_eq(text_visible("abc\r", out, 12), "abc<U+000D>");
	ck_assert_str_eq(text_visible("abc\r", out, 11), "abc");
}
END_TEST

static const struct {
	const char *typed, *meant;
} typos[] = {
	{"ilst", "list"},      {"LIST", "list"},
	{"rel", "release"},    {"relaes", "release"},
	{"statusx", "status"}, {"statss", "stats"},
	{"l", NULL},	       {"", NULL},
	{"unlock", NULL},      {"a-word-of-more-than-thirty-two-bytes", NULL},
};

START_TEST(the_nearest_word_is_suggested)
{
	static const char *const words[] = {"list", "release", "stats", "status"};
	struct suggestion suggestion = {.typed = typos[_i].typed};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		suggestion_offer(&suggestion, words[i]);
	ck_assert_pstr_eq(suggestion.best, typos[_i].meant);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("input");
	TCase *tcase = tcase_create("times");

	tcase_add_loop_test(tcase, times_are_parsed_with_their_units, 0, ARRAY_SIZE(times));
	tcase_add_loop_test(tcase, invisible_characters_are_escaped, 0, ARRAY_SIZE(seen));
	tcase_add_test(tcase, a_note_is_cut_at_the_end_of_a_character);
	tcase_add_loop_test(tcase, the_nearest_word_is_suggested, 0, ARRAY_SIZE(typos));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
