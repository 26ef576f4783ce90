/* SPDX-License-Identifier: MIT */
/* The words of the protocol, from its tables. */
#include "config.h"

#include "proto/proto.h"

#include <string.h>

#define WORD(text)                                                                                 \
	{                                                                                          \
		(text), sizeof(text) - 1                                                           \
	}

static const struct span verb_words[N_VERBS] = {
#define VERB(id, word, min, max, traits) [VERB_##id] = WORD(word),
#include "proto/verbs.def"
#undef VERB
};

static const struct span option_words[N_OPTIONS] = {
#define OPTION(id, word, verbs) [OPTION_##id] = WORD(word),
#include "proto/options.def"
#undef OPTION
};

static const struct span member_words[N_MEMBERS] = {
#define MEMBER(id, word, verbs) [MEMBER_##id] = WORD(word),
#include "proto/members.def"
#undef MEMBER
};

static const struct {
	struct span word;
	const char *text;
} errors[N_PROTO_ERRORS] = {
	[PROTO_OK] = {WORD("OK"), "done"},
#define ERROR(id, word, text, status) [PROTO_E_##id] = {WORD(word), text},
#include "proto/errors.def"
#undef ERROR
};

const char *verb_word(enum verb verb)
{
	return verb_words[verb].at;
}

const char *option_word(enum option option)
{
	return option_words[option].at;
}

const char *member_word(enum member member)
{
	return member_words[member].at;
}

const char *proto_error_word(enum proto_error error)
{
	return errors[error].word.at;
}

const char *proto_error_text(enum proto_error error)
{
	return errors[error].text;
}

static bool same(struct span a, struct span b)
{
	return a.len == b.len && memcmp(a.at, b.at, a.len) == 0;
}

int verb_find(struct span word)
{
	for (int verb = 0; verb < N_VERBS; verb++)
		if (word.len == verb_words[verb].len &&
		    (word.at[0] & ~0x20) == verb_words[verb].at[0] && /* a quick test */
		    strncasecmp(word.at, verb_words[verb].at, word.len) == 0)
			return verb;
	return -1;
}

int option_find(struct span word)
{
	for (int option = 0; option < N_OPTIONS; option++)
		if (same(word, option_words[option]))
			return option;
	return -1;
}

int member_find(struct span word)
{
	for (int member = 0; member < N_MEMBERS; member++)
		if (same(word, member_words[member]))
			return member;
	return -1;
}

int proto_error_find(struct span word)
{
	for (int error = PROTO_OK + 1; error < N_PROTO_ERRORS; error++)
		if (same(word, errors[error].word))
			return error;
	return -1;
}
