/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_H
#define REDMUTEX_PROTO_H
/*
 * The protocol's sizes, verbs, options of requests, members of replies and error codes, for clients
 * and the daemon. The tables are in the *.def files; PROTOCOL.md is the same in prose. Nothing in
 * proto/ opens a socket or allocates memory.
 */
#include <stddef.h>
#include <stdint.h>

#include "proto/span.h"

constexpr int PROTO_VERSION = 1;
constexpr int PROTO_LINE_MAX = 1024;  /* bytes of a request line, its LF counted */
constexpr int PROTO_REPLY_MAX = 4096; /* bytes of a reply line, its LF counted */
constexpr int PROTO_TAG_MAX = 32;
constexpr int PROTO_NAME_MAX = 255;	/* bytes of a name or a pattern, decoded */
constexpr int PROTO_TOKEN_LEN = 44;	/* a token: 32 bytes in base64 */
constexpr int PROTO_NOTE_MAX = 256;	/* bytes of a note as sent, percent-encoded */
constexpr int PROTO_JOB_TEXT_MAX = 400; /* command= and dir=, in their encoded form */
constexpr int PROTO_CAUSE_MAX = 255;	/* bytes of the cause of a loss, decoded */
constexpr int PROTO_SLOTS_MAX = 64;	/* slots of a mutex */
constexpr int PROTO_PARENTS_MAX = 8;	/* tokens in parent= */

/* Clients refuse a daemon of an earlier release. */
#define PROTO_OLDEST_RELEASE "1.2.0"

constexpr int64_t PROTO_TTL_MIN_MS = 10;
constexpr int64_t PROTO_TTL_MAX_MS = 315360000000;	/* ten years */
constexpr int64_t PROTO_TIME_MAX_MS = INT64_C(1) << 53; /* since the Unix epoch; fits a double */
constexpr int64_t PROTO_WAIT_FOREVER = INT64_MAX;
constexpr int64_t PROTO_GOODBYE_MS = 5000; /* how long an exit waits for the store */

enum verb {
#define VERB(id, word, min, max, traits) VERB_##id,
#include "verbs.def"
#undef VERB
	N_VERBS
};

enum verb_trait {
	VERB_WAITS = 1, /* it takes wait=, and waits until a mutex is free */
	/*
	 * A client may send it again if the connection is lost before the reply. That is not so for
	 * lists, whose first items may have been used, and not for BREAK and DEQUEUE, which could
	 * hit the next client. CANCEL and RESUME make sense only on their own connection.
	 */
	VERB_REPEATABLE = 2,
};

static inline bool verb_has_trait(enum verb verb, enum verb_trait trait)
{
	static const unsigned char table[N_VERBS + 1] = {
#define VERB(id, word, min, max, traits) [VERB_##id] = (traits),
#include "verbs.def"
#undef VERB
	};

	return table[verb] & trait;
}

static inline bool verb_may_wait(enum verb verb)
{
	return verb_has_trait(verb, VERB_WAITS);
}

enum option {
#define OPTION(id, word, verbs) OPTION_##id,
#include "options.def"
#undef OPTION
	N_OPTIONS
};

/* The bit of an option in a set of options. */
#define OPTION_BIT(option) (UINT64_C(1) << (option))

enum member {
#define MEMBER(id, word, verbs) MEMBER_##id,
#include "members.def"
#undef MEMBER
	N_MEMBERS
};

/* Codes of `ERR` replies. PROTO_OK stands for the reply `OK`. */
enum proto_error {
	PROTO_OK = 0,
#define ERROR(id, word, text, status) PROTO_E_##id,
#include "errors.def"
#undef ERROR
	N_PROTO_ERRORS
};

/* The word of a verb ("ACQUIRE"), an option ("wait"), a member ("fence") or an error ("denied"). */
const char *verb_word(enum verb verb);
const char *option_word(enum option option);
const char *member_word(enum member member);
const char *proto_error_word(enum proto_error error);

/* A sentence for people, used where the daemon has no text of its own. */
const char *proto_error_text(enum proto_error error);

/* Find the enumerator of a word. Return: -1 if there is none. Verbs may be in lower case. */
int verb_find(struct span word);
int option_find(struct span word);
int member_find(struct span word);
int proto_error_find(struct span word);

#endif
