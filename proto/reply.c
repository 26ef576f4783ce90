/* SPDX-License-Identifier: MIT */
/* Reply lines, written and read. Requests are written with the same writer. */
#include "config.h"

#include "proto/reply.h"

#include <string.h>

#include "proto/chars.h"
#include "proto/line.h"
#include "proto/name.h"
#include "proto/number.h"
#include "proto/percent.h"

/* How many bytes can still be written; one is kept for the LF. */
static size_t room(const struct reply_writer *w)
{
	return w->overflow || w->size <= w->len ? 0 : w->size - w->len - 1;
}

/* Appends to a word. A word that does not fit is removed as a whole. */
static void put(struct reply_writer *w, const char *bytes, size_t len)
{
	if (len > room(w)) {
		w->overflow = true;
		w->len = w->word;
		return;
	}
	memcpy(w->out + w->len, bytes, len);
	w->len += len;
}

static void put_string(struct reply_writer *w, const char *string)
{
	put(w, string, strlen(string));
}

static void begin_word(struct reply_writer *w)
{
	w->word = w->len;
	put(w, " ", 1);
}

static void put_number(struct reply_writer *w, int64_t number)
{
	char digits[NUMBER_LEN_MAX];

	put(w, digits, number_print(number, digits));
}

static void put_encoded(struct reply_writer *w, const char *text)
{
	char escape[4];

	for (; *text != '\0' && !w->overflow; text++) {
		if (char_is(*text, CHAR_PLAIN))
			put(w, text, 1);
		else
			put(w, escape, percent_encode(text, 1, escape, sizeof(escape)));
	}
}

static void put_key(struct reply_writer *w, const char *key)
{
	begin_word(w);
	put_string(w, key);
	put(w, "=", 1);
}

void reply_begin(struct reply_writer *w, char *out, size_t size, struct span tag, const char *kind)
{
	*w = (struct reply_writer){.out = out, .size = size};
	if (tag.len > 0) {
		put(w, "@", 1);
		put(w, tag.at, tag.len);
		put(w, " ", 1);
	}
	put_string(w, kind);
}

void reply_word(struct reply_writer *w, const char *word)
{
	reply_span(w, span_of(word));
}

void reply_span(struct reply_writer *w, struct span word)
{
	begin_word(w);
	put(w, word.at, word.len);
}

/* Encodes `=`, too: a bare one would make the name look like a member. */
void reply_name(struct reply_writer *w, struct span name)
{
	char escape[4];

	if (span_is(name, CHAR_NAME)) {
		reply_span(w, name);
		return;
	}
	begin_word(w);
	for (size_t i = 0; i < name.len; i++) {
		if (name.at[i] == '=')
			put_string(w, "%3D");
		else
			put(w, escape, percent_encode(name.at + i, 1, escape, sizeof(escape)));
	}
}

void reply_number(struct reply_writer *w, int64_t number)
{
	begin_word(w);
	put_number(w, number);
}

void reply_pair(struct reply_writer *w, const char *key, const char *value)
{
	put_key(w, key);
	put_encoded(w, value);
}

void reply_pair_number(struct reply_writer *w, const char *key, int64_t value)
{
	put_key(w, key);
	put_number(w, value);
}

void reply_member(struct reply_writer *w, enum member member, const char *value)
{
	reply_pair(w, member_word(member), value);
}

void reply_member_number(struct reply_writer *w, enum member member, int64_t value)
{
	reply_pair_number(w, member_word(member), value);
}

void reply_member_slots(struct reply_writer *w, enum member member, uint64_t mask)
{
	char list[PROTO_SLOTS_MAX * sizeof("64")];
	size_t len = 0;

	for (; mask != 0; mask &= mask - 1) {
		if (len > 0)
			list[len++] = ',';
		len += number_print(__builtin_ctzll(mask) + 1, list + len);
	}
	list[len] = '\0';
	reply_member(w, member, list);
}

void reply_text(struct reply_writer *w, const char *text)
{
	if (*text == '\0')
		return;
	begin_word(w);
	for (; *text != '\0' && room(w) > 0; text++)
		put(w, char_is(*text, CHAR_PRINTABLE) ? text : "?", 1);
}

size_t reply_end(struct reply_writer *w)
{
	if (w->len < w->size)
		w->out[w->len++] = '\n';
	return w->len;
}

size_t reply_error(char *out, size_t size, struct span tag, enum proto_error error,
		   const char *text)
{
	struct reply_writer w;

	reply_begin(&w, out, size, tag, "ERR");
	reply_word(&w, proto_error_word(error));
	reply_text(&w, text != NULL ? text : proto_error_text(error));
	return reply_end(&w);
}

/* Return: the enum reply_kind of a word, or -1. */
static int kind_find(struct span word)
{
	static const char *const kinds[] = {"OK", "ERR", "ITEM", "EVENT"};

	for (int kind = REPLY_OK; kind <= REPLY_EVENT; kind++)
		if (span_equals(word, kinds[kind]))
			return kind;
	return -1;
}

/* Return: the length of the key, if the word looks like a member; else 0. */
static size_t member_key_len(struct span word)
{
	size_t len = 0;

	while (len < word.len && char_is(word.at[len], CHAR_KEY))
		len++;
	/* A token of 43 lower-case letters and a `=` looks like a member, but is none. */
	return len < word.len && word.at[len] == '=' && !token_valid(word) ? len : 0;
}

static bool parse_words(struct span rest, struct reply *reply)
{
	struct span word;

	while ((word = word_next(&rest)).len > 0) {
		size_t key_len = member_key_len(word);
		int member;

		if (key_len == 0) {
			if (reply->n_words == REPLY_WORDS_MAX)
				return false;
			reply->words[reply->n_words++] = word;
			continue;
		}
		member = member_find((struct span){word.at, key_len});
		if (member < 0)
			continue;
		if (reply->n_members == REPLY_MEMBERS_MAX)
			return false;
		reply->members[reply->n_members].member = (enum member)member;
		reply->members[reply->n_members].value.at = word.at + key_len + 1;
		reply->members[reply->n_members++].value.len = word.len - key_len - 1;
	}
	return true;
}

static bool parse_error(struct span rest, struct reply *reply)
{
	int error;

	reply->code = word_next(&rest);
	if (reply->code.len == 0)
		return false;
	while (rest.len > 0 && *rest.at == ' ') {
		rest.at++;
		rest.len--;
	}
	reply->text = rest;
	error = proto_error_find(reply->code);
	reply->error = error < 0 ? PROTO_E_INTERNAL : (enum proto_error)error;
	return true;
}

bool reply_parse(struct span line, struct reply *reply)
{
	struct span word;
	int kind;

	reply->tag = reply->code = reply->text = (struct span){line.at, 0};
	reply->error = PROTO_OK;
	reply->n_words = reply->n_members = 0;

	if (!span_is(line, CHAR_PRINTABLE))
		return false;
	word = word_next(&line);
	if (word.len > 0 && *word.at == '@') {
		reply->tag = (struct span){word.at + 1, word.len - 1};
		if (!tag_valid(reply->tag))
			return false;
		word = word_next(&line);
	}
	kind = kind_find(word);
	if (kind < 0)
		return false;
	reply->kind = (enum reply_kind)kind;
	if (reply->kind == REPLY_ERR)
		return parse_error(line, reply);
	if (!parse_words(line, reply))
		return false;

	/* ITEM needs a name, EVENT the kind of event. EVENT has no tag: it answers no request. */
	if (reply->kind == REPLY_ITEM)
		return reply->n_words > 0;
	if (reply->kind == REPLY_EVENT)
		return reply->n_words > 0 && reply->tag.len == 0;
	return true;
}

struct span reply_find(const struct reply *reply, enum member member)
{
	for (unsigned i = 0; i < reply->n_members; i++)
		if (reply->members[i].member == member)
			return reply->members[i].value;
	return (struct span){NULL, 0};
}

bool reply_find_number(const struct reply *reply, enum member member, int64_t *out)
{
	return number_parse(reply_find(reply, member), 0, INT64_MAX, out);
}

uint64_t reply_find_slots(const struct reply *reply, enum member member)
{
	const struct span list = reply_find(reply, member);
	uint64_t mask = 0;
	size_t start = 0;

	for (size_t end = 0; list.len > 0 && end <= list.len; end++) {
		int64_t slot;

		if (end < list.len && list.at[end] != ',')
			continue;
		if (!number_parse((struct span){list.at + start, end - start}, 1, PROTO_SLOTS_MAX,
				  &slot))
			return 0;
		mask |= UINT64_C(1) << (slot - 1);
		start = end + 1;
	}
	return mask;
}
