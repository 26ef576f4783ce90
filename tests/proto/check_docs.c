/* SPDX-License-Identifier: MIT */
/*
 * PROTOCOL.md describes every row of the tables in proto/, and the examples in it and in the manual
 * are valid.
 */
#include "config.h"

#include "check_proto.h"

#include <limits.h>
#include <stdio.h>

#include "proto/reply.h"
#include "proto/request.h"

static char protocol_md[1 << 17], manual[64 * 1024];

/* Reads a file of the source tree. */
static void read_source(const char *path, char *out, size_t size)
{
	const char *srcdir = getenv("srcdir");
	char full[PATH_MAX];
	FILE *file;
	size_t len;

	snprintf(full, sizeof(full), "%s/%s", srcdir ? srcdir : ".", path);
	file = fopen(full, "r");
	ck_assert_msg(file != NULL, "%s can't be opened", full);
	len = fread(out, 1, size - 1, file);
	ck_assert_msg(len > 0 && len < size - 1, "%s is of an unexpected size", full);
	fclose(file);
	out[len] = '\0';
}

static void read_documents(void)
{
	read_source("proto/PROTOCOL.md", protocol_md, sizeof(protocol_md));
	read_source("doc/man/redmutex-protocol.7.md", manual, sizeof(manual));
}

/* Does the document contain this text, and not only as the beginning of a longer word? */
static bool names(const char *document, const char *format, const char *word)
{
	char text[64];
	size_t len = (size_t)snprintf(text, sizeof(text), format, word);

	for (const char *at = document; (at = strstr(at, text)) != NULL; at++)
		if (strchr(" \n`=", at[len]) != NULL || at[len - 1] == '=')
			return true;
	return false;
}

START_TEST(every_verb_is_named)
{
	for (int verb = 0; verb < N_VERBS; verb++)
		ck_assert_msg(names(protocol_md, "\n### %s", verb_word(verb)), "PROTOCOL.md: %s",
			      verb_word(verb));
}
END_TEST

START_TEST(every_option_is_named)
{
	for (int option = 0; option < N_OPTIONS; option++)
		ck_assert_msg(names(protocol_md, "`%s=", option_word(option)), "PROTOCOL.md: %s",
			      option_word(option));
}
END_TEST

START_TEST(every_member_is_named)
{
	for (int member = 0; member < N_MEMBERS; member++)
		ck_assert_msg(names(protocol_md, "`%s=", member_word(member)), "PROTOCOL.md: %s",
			      member_word(member));
}
END_TEST

START_TEST(every_error_code_is_named)
{
	for (int error = PROTO_OK + 1; error < N_PROTO_ERRORS; error++)
		ck_assert_msg(names(protocol_md, "\n| `%s", proto_error_word(error)),
			      "PROTOCOL.md: %s", proto_error_word(error));
}
END_TEST

/* The span from after `start` up to a byte of `stops`. */
static struct span word_at(const char *start, const char *stops)
{
	return (struct span){start, strcspn(start, stops)};
}

START_TEST(no_unknown_verb_is_named)
{
	static const char heading[] = "\n### ";
	unsigned n_verbs = 0;

	for (const char *at = protocol_md; (at = strstr(at, heading)) != NULL; at++, n_verbs++)
		ck_assert_int_ge(verb_find(word_at(at + strlen(heading), "\n")), 0);
	ck_assert_uint_eq(n_verbs, N_VERBS);
}
END_TEST

static const struct {
	const char *text;
	unsigned n_replies, n_accepted, n_refused; /* at least */
} transcripts[] = {
	{protocol_md, 30, 20, 4},
	{manual, 2, 2, 0},
};

START_TEST(replies_in_transcripts_are_valid)
{
	unsigned n_replies = 0;

	for (const char *at = transcripts[_i].text; (at = strstr(at, "\n< ")) != NULL; at++) {
		struct span line = word_at(at + 3, "\n");
		struct reply reply;

		ck_assert_msg(reply_parse(line, &reply), "%.*s", (int)line.len, line.at);
		if (reply.kind == REPLY_ERR)
			ck_assert_msg(proto_error_find(reply.code) >= 0, "%.*s", (int)line.len,
				      line.at);
		n_replies++;
	}
	ck_assert_uint_ge(n_replies, transcripts[_i].n_replies);
}
END_TEST

/* A request that is refused is followed by the very words of the refusal. */
START_TEST(requests_in_transcripts_are_understood_or_refused_as_shown)
{
	unsigned n_refused = 0, n_accepted = 0;

	for (const char *at = transcripts[_i].text; (at = strstr(at, "\n> ")) != NULL; at++) {
		struct span line = word_at(at + 3, "\n");
		struct request request;
		char why[256], expected[PROTO_REPLY_MAX];
		enum proto_error error = request_parse(line, &request, why, sizeof(why));
		size_t len;

		if (error == PROTO_OK) {
			n_accepted++;
			continue;
		}
		n_refused++;
		len = reply_error(expected, sizeof(expected), request.tag, error, why);
		ck_assert_msg(strncmp(line.at + line.len, "\n< ", 3) == 0 &&
				      strncmp(line.at + line.len + 3, expected, len) == 0,
			      "%.*s: %.*s", (int)line.len, line.at, (int)len, expected);
	}
	ck_assert_uint_ge(n_accepted, transcripts[_i].n_accepted);
	ck_assert_uint_ge(n_refused, transcripts[_i].n_refused);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("proto/docs");
	TCase *words = tcase_create("words");
	TCase *examples = tcase_create("transcripts");

	tcase_add_checked_fixture(words, read_documents, NULL);
	tcase_add_test(words, every_verb_is_named);
	tcase_add_test(words, every_option_is_named);
	tcase_add_test(words, every_member_is_named);
	tcase_add_test(words, every_error_code_is_named);
	tcase_add_test(words, no_unknown_verb_is_named);
	suite_add_tcase(suite, words);

	tcase_add_checked_fixture(examples, read_documents, NULL);
	tcase_add_loop_test(examples, replies_in_transcripts_are_valid, 0, 2);
	tcase_add_loop_test(examples, requests_in_transcripts_are_understood_or_refused_as_shown, 0,
			    2);
	suite_add_tcase(suite, examples);
	return suite_run(suite);
}
