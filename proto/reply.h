/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_REPLY_H
#define REDMUTEX_PROTO_REPLY_H
/*
 * Reply lines. Writing: start a line, add words and members, end it. Reading: the line is split
 * into its kind, its tag, its words and members.
 *
 *	[@tag] OK word... key=value...
 *	[@tag] ERR code text...
 *	[@tag] ITEM word... key=value...
 *	EVENT LOST|EXPIRING name lock ...
 */
#include "proto/proto.h"

/* A line that is written into a buffer of the caller's. A word that does not fit is left out. */
struct reply_writer {
	char *out;
	size_t size; /* PROTO_REPLY_MAX is always enough */
	size_t len;
	size_t word; /* start of the last word, to undo it if it does not fit */
	bool overflow;
};

void reply_begin(struct reply_writer *w, char *out, size_t size, struct span tag, const char *kind);
void reply_word(struct reply_writer *w, const char *word);
void reply_span(struct reply_writer *w, struct span word);
void reply_name(struct reply_writer *w, struct span name); /* encodes */
void reply_number(struct reply_writer *w, int64_t number);
void reply_member(struct reply_writer *w, enum member member, const char *value); /* encodes */
void reply_member_number(struct reply_writer *w, enum member member, int64_t value);
/* Writes a set of slots as "1,3,4". @mask: bit 0 is slot 1 */
void reply_member_slots(struct reply_writer *w, enum member member, uint64_t mask);
/* Writes any key=value, such as an option of a request. */
void reply_pair(struct reply_writer *w, const char *key, const char *value); /* encodes */
void reply_pair_number(struct reply_writer *w, const char *key, int64_t value);
/* The text behind an error code. Bytes that may not stand in a line become '?'. It may be cut. */
void reply_text(struct reply_writer *w, const char *text);
/* Writes the LF. Return: the length of the line; if it was too long, it is cut at a word. */
size_t reply_end(struct reply_writer *w);

/* Writes a whole line `ERR code text`. @text: NULL: use proto_error_text() */
size_t reply_error(char *out, size_t size, struct span tag, enum proto_error error,
		   const char *text);

enum reply_kind { REPLY_OK, REPLY_ERR, REPLY_ITEM, REPLY_EVENT };

constexpr int REPLY_WORDS_MAX = 8;
constexpr int REPLY_MEMBERS_MAX = 32;

/*
 * A line that was read. Spans are borrowed from it. A word is a member if it begins with a key of
 * lower-case letters and underscores, and a `=`. A token is never a member. Unknown members
 * are skipped. In an ERR line, everything after the code is `text`.
 */
struct reply {
	enum reply_kind kind;
	struct span tag;
	enum proto_error error; /* of an ERR; an unknown code becomes PROTO_E_INTERNAL */
	struct span code;	/* of an ERR, as it stood in the line */
	struct span text;	/* of an ERR */
	struct span words[REPLY_WORDS_MAX];
	unsigned n_words;
	struct {
		enum member member;
		struct span value; /* still percent-encoded */
	} members[REPLY_MEMBERS_MAX];
	unsigned n_members;
};

/* Return: false when the line is malformed. */
bool reply_parse(struct span line, struct reply *reply);

/* The raw value of a member; len 0 when it is absent. */
struct span reply_find(const struct reply *reply, enum member member);
/* Reads the value as a number. Return: false if the member is absent, or is not all digits. */
bool reply_find_number(const struct reply *reply, enum member member, int64_t *out);
/*
 * Reads a set of slots as a mask, in which bit 0 is slot 1.
 * Return: 0 if the member is absent or malformed.
 */
uint64_t reply_find_slots(const struct reply *reply, enum member member);

#endif
