/* SPDX-License-Identifier: MIT */
/*
 * Reads the input as requests of a client, and as replies of a daemon. A valid line must not change
 * when it is written and read again.
 */
#include "config.h"

#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "common/secrets.h"
#include "proto/line.h"
#include "proto/name.h"
#include "proto/percent.h"
#include "proto/reply.h"
#include "proto/request.h"

static bool same(struct span a, struct span b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.at, b.at, a.len) == 0);
}

static bool inside(struct span part, struct span whole)
{
	return part.len == 0 || (part.at >= whole.at && part.at + part.len <= whole.at + whole.len);
}

static bool is_name(struct span name, const struct request *request, struct span line)
{
	return name.len == 0 ||
	       (name_valid(name) && (inside(name, line) || name.at == request->decoded));
}

static void check_same_request(const struct request *a, const struct request *b)
{
	CHECK(a->verb == b->verb);
	CHECK(same(a->tag, b->tag) && same(a->name, b->name) && same(a->token, b->token));
	CHECK(same(a->target, b->target) && same(a->pattern, b->pattern));
	/* All options but the note. request_parse() has cleared the padding between them. */
	CHECK(memcmp(&a->given, &b->given,
		     offsetof(struct request, note) - offsetof(struct request, given)) == 0);
	CHECK(strcmp(a->note, b->note) == 0);
}

static void try_request(struct span line)
{
	struct request request, again;
	char why[REQUEST_WHY_SIZE] = "", out[PROTO_LINE_MAX], twice[PROTO_LINE_MAX];
	enum proto_error error = request_parse(line, &request, why, sizeof(why));
	struct span bytes, written;
	int len;

	CHECK(inside(request.tag, line));
	if (error != PROTO_OK) {
		CHECK(error == PROTO_E_SYNTAX || error == PROTO_E_UNKNOWN_COMMAND);
		CHECK(why[0] != '\0' && strlen(why) < sizeof(why) - 1); /* it is not cut */
		for (const char *c = why; *c != '\0'; c++)
			CHECK(*c >= ' ' && *c < 0x7f);
		return;
	}
	CHECK(is_name(request.name, &request, line) && inside(request.token, line));
	CHECK(inside(request.target, line) && is_name(request.pattern, &request, line));

	len = request_format(&request, out, sizeof(out), NULL, 0);
	CHECK(len > 0);
	bytes = (struct span){out, (size_t)len};
	CHECK(line_next(&bytes, PROTO_LINE_MAX, &written) == LINE_READY && bytes.len == 0);
	CHECK(request_parse(written, &again, why, sizeof(why)) == PROTO_OK);
	check_same_request(&request, &again);
	CHECK(request_format(&again, twice, sizeof(twice), NULL, 0) == len);
	CHECK(memcmp(out, twice, (size_t)len) == 0);
}

/* Return: false if a value can't be decoded, so the reply can't be written again. */
static bool write_again(const struct reply *reply, struct reply_writer *w, char *out, size_t size)
{
	static const char *const kinds[] = {
		[REPLY_OK] = "OK", [REPLY_ITEM] = "ITEM", [REPLY_EVENT] = "EVENT"};
	char value[PROTO_REPLY_MAX];

	reply_begin(w, out, size, reply->tag, kinds[reply->kind]);
	for (unsigned i = 0; i < reply->n_words; i++)
		reply_span(w, reply->words[i]);
	for (unsigned i = 0; i < reply->n_members; i++) {
		if (percent_decode(reply->members[i].value, value, sizeof(value)) < 0)
			return false;
		reply_member(w, reply->members[i].member, value);
	}
	return true;
}

static void try_reply(struct span line)
{
	struct reply reply, again;
	struct reply_writer w;
	char out[PROTO_REPLY_MAX], text[PROTO_REPLY_MAX];
	struct span bytes, written;

	if (!reply_parse(line, &reply))
		return;
	CHECK(inside(reply.tag, line));
	CHECK(reply.n_words <= REPLY_WORDS_MAX && reply.n_members <= REPLY_MEMBERS_MAX);
	if (reply.kind == REPLY_ERR) {
		CHECK(reply.code.len > 0 && inside(reply.code, line) && inside(reply.text, line));
		CHECK(reply.error > PROTO_OK && reply.error < N_PROTO_ERRORS);
		memcpy(text, reply.text.at, reply.text.len);
		text[reply.text.len] = '\0';
		bytes.at = out;
		bytes.len = reply_error(out, sizeof(out), reply.tag, reply.error, text);
	} else {
		if (!write_again(&reply, &w, out, sizeof(out)))
			return;
		bytes = (struct span){out, reply_end(&w)};
	}
	CHECK(line_next(&bytes, PROTO_REPLY_MAX, &written) == LINE_READY && bytes.len == 0);
	CHECK(reply_parse(written, &again));
	CHECK(again.kind == reply.kind && again.error == reply.error);
	CHECK(same(again.tag, reply.tag));
	CHECK(again.n_words == reply.n_words && again.n_members == reply.n_members);
	for (unsigned i = 0; i < reply.n_words; i++)
		CHECK(same(again.words[i], reply.words[i]));
	for (unsigned i = 0; i < reply.n_members; i++)
		CHECK(again.members[i].member == reply.members[i].member);
}

/* Reads all lines, as daemons and clients do. */
static void try_lines(struct span bytes, size_t limit, void (*try_line)(struct span line))
{
	for (;;) {
		struct span before = bytes, line;

		switch (line_next(&bytes, limit, &line)) {
		case LINE_READY:
			CHECK(bytes.len < before.len && before.len - bytes.len <= limit);
			CHECK(inside(line, before));
			CHECK(line.len == 0 || memchr(line.at, '\n', line.len) == NULL);
			if (line.len > 0)
				try_line(line);
			break;
		case LINE_PARTIAL:
			CHECK(bytes.len < limit && same(bytes, before));
			return;
		case LINE_TOO_LONG:
			CHECK(bytes.len >= limit && same(bytes, before));
			return;
		}
	}
}

/* The command in JOB is masked, and the result has to fit into the promised size. */
static void try_command(struct span bytes)
{
	char *text = strndup(bytes.len > 0 ? bytes.at : "", bytes.len);
	const size_t size = SECRETS_MASKED_SIZE(strlen(text));
	char *masked = malloc(size + 1);

	secrets_mask_text(text, masked, size + 1);
	if (strlen(masked) >= size)
		abort();
	free(masked);
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span bytes = {(const char *)data, size};
	size_t half = size / 2;

	try_lines(bytes, PROTO_LINE_MAX, try_request);
	try_lines(bytes, PROTO_REPLY_MAX, try_reply);
	try_command(bytes);
	pattern_matches((struct span){bytes.at, half}, (struct span){bytes.at + half, size - half});
	return 0;
}
