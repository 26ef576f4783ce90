/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/debug_log.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/secrets.h"
#include "common/suggest.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "proto/chars.h"
#include "proto/line.h"
#include "proto/name.h"
#include "proto/number.h"
#include "proto/percent.h"
#include "proto/reply.h"
#include "serve/call.h"
#include "util/log.h"

#define MASK "***"

/* A token has 43 characters before its `=`, but a few may get lost when it is copied. */
constexpr int TOKEN_LIKE_MIN = 40;

struct debug_line {
	struct reply_writer w;
	char text[2 * PROTO_LINE_MAX];
	char name[SECRETS_MASKED_SIZE(PROTO_NAME_MAX)]; /* for journald's field; may be empty */
	pid_t pid;
};

/* ------------------------------------------------------------------ lines and names */

/* The descriptor tells apart the connections of one process, and those without a visible pid. */
static void line_begin(struct debug_line *line, const struct peer *peer, int fd)
{
	char client[48];

	if (peer->pid > 0)
		snprintf(client, sizeof(client), "pid %d fd %d:", (int)peer->pid, fd);
	else
		snprintf(client, sizeof(client), "pid unknown fd %d:", fd);
	reply_begin(&line->w, line->text, sizeof(line->text), NO_TAG, client);
	line->name[0] = '\0';
	line->pid = max_i64(peer->pid, 0);
}

static void line_end(struct debug_line *line)
{
	const struct log_about about = {.mutex = *line->name ? line->name : NULL, .pid = line->pid};
	const int len = (int)reply_end(&line->w) - 1;

	log_write(LOG_LEVEL_DEBUG, &about, "%.*s", len, line->text);
}

/* Digests and most paths are base64 too, but don't mix upper and lower case. */
static bool resembles_token(const char *base64, size_t len)
{
	bool has_upper = false, has_lower = false;

	for (size_t i = 0; i < len; i++) {
		has_upper |= base64[i] >= 'A' && base64[i] <= 'Z';
		has_lower |= base64[i] >= 'a' && base64[i] <= 'z';
	}
	return len >= TOKEN_LIKE_MIN && has_upper && has_lower;
}

static void mask_tokens(char *text)
{
	for (char *at = text; *at; at++) {
		size_t len = 0;

		while (char_is(at[len], CHAR_BASE64))
			len++;
		if (resembles_token(at, len))
			memmove(mempcpy(at, MASK, strlen(MASK)), at + len, strlen(at + len) + 1);
		else if (len > 0)
			at += len - 1;
	}
}

/* After swapped or missing arguments, a name may be a token, or a URL with a password. */
static void mask_name(struct span name, char *out, size_t size)
{
	char text[PROTO_NAME_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.at);
	secrets_mask_text(text, out, size);
	mask_tokens(out);
}

/* A name is encoded as in the protocol, so that it cannot pass for the rest of a line. */
static void put_name(struct debug_line *line, struct span name)
{
	if (name.len == 0)
		return;
	mask_name(name, line->name, sizeof(line->name));
	reply_name(&line->w, span_of(line->name));
}

static void put_encoded_name(struct debug_line *line, struct span word)
{
	char room[PROTO_NAME_MAX + 1];

	if (word.len > 0 && name_decode(&word, room))
		put_name(line, word);
}

static void put_tag(struct debug_line *line, struct span tag)
{
	char word[PROTO_TAG_MAX + 2];

	if (tag.len == 0)
		return;
	snprintf(word, sizeof(word), "@%.*s", (int)tag.len, tag.at);
	reply_word(&line->w, word);
}

/* ------------------------------------------------------------------ requests */

static void put_verb_and_name(struct debug_line *line, const struct request *request)
{
	reply_word(&line->w, request->verb < N_VERBS ? verb_word(request->verb) : MASK);
	put_name(line, request->verb == VERB_LIST ? request->pattern : request->name);
}

/* The values of all other options are numbers or keywords, and give no access to a lock. */
static bool is_private(enum option option)
{
	switch (option) {
	case OPTION_NOTE:
	case OPTION_COMMAND:
	case OPTION_DIR:
	case OPTION_PARENT:
	case OPTION_ID:
	case OPTION_TICKET:
		return true;
	default:
		return false;
	}
}

/* Of a word that the parser has refused, shows at most a key that resembles an option. */
static void put_refused_word(struct debug_line *line, struct span word)
{
	const char *equals = memchr(word.at, '=', word.len);
	char key[16] = "";
	struct suggestion suggestion = {.typed = key};

	if (equals && equals - word.at < (ptrdiff_t)sizeof(key))
		memcpy(key, word.at, (size_t)(equals - word.at));
	for (enum option option = 0; option < N_OPTIONS; option++)
		suggestion_offer(&suggestion, option_word(option));
	if (suggestion.best)
		reply_pair(&line->w, key, MASK);
	else
		reply_word(&line->w, MASK);
}

/* Writes the options in @text, up to the first word that the parser has refused. */
static void put_options(struct debug_line *line, const struct request *request, struct span text)
{
	uint64_t left = request->given;
	bool was_private = false;
	struct span word;

	while (left != 0 && (word = word_next(&text)).len > 0) {
		struct span value = word;
		const int option = option_find(span_take_until(&value, '='));

		assert(option >= 0); /* the parser has accepted it */
		left &= ~OPTION_BIT(option);
		was_private = is_private(option);
		if (was_private)
			reply_pair(&line->w, option_word(option), MASK);
		else
			reply_span(&line->w, word);
	}
	word = word_next(&text);
	if (word.len == 0)
		return;
	if (was_private) /* it may be the rest of a note whose spaces are not encoded */
		reply_word(&line->w, MASK);
	else
		put_refused_word(line, word);
}

/* Return: what follows the tag, the verb and the positional words that the parser has accepted. */
static struct span skip_to_options(const struct request *request, struct span text)
{
	const struct span words[] = {request->tag,   request->name,   request->pattern,
				     request->token, request->target, request->action};

	word_next(&text);
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (words[i].len > 0)
			word_next(&text);
	return text;
}

void debug_log_request(const struct session *session, struct span text)
{
	const struct request *request = session->request;
	struct debug_line line;

	line_begin(&line, &session->peer, session->fd);
	put_tag(&line, request->tag);
	put_verb_and_name(&line, request);
	if (request->token.len > 0)
		reply_word(&line.w, MASK);
	if (request->target.len > 0)
		reply_span(&line.w, request->target);
	if (request->action.len > 0)
		reply_span(&line.w, request->action);
	if (request->verb < N_VERBS)
		put_options(&line, request, skip_to_options(request, text));
	line_end(&line);
}

/* ------------------------------------------------------------------ replies and events */

static const struct call *find_open_call(struct session *session, struct span tag)
{
	if (tag.len > 0)
		return call_find(session, tag);
	return session->barrier ? session->barrier : session->quit;
}

/* Repeats the request that a reply answers, which may have been logged long before. */
static void put_answered_request(struct debug_line *line, struct session *session, struct span tag)
{
	const struct request *request = session->request;
	const struct call *call = find_open_call(session, tag);
	const bool is_current = request && request->tag.len == tag.len &&
				(tag.len == 0 || memcmp(request->tag.at, tag.at, tag.len) == 0);

	put_tag(line, tag);
	if (is_current) {
		put_verb_and_name(line, request);
	} else if (call) {
		reply_word(&line->w, verb_word(call->verb));
		if (call->mutex)
			put_name(line, span_of(view_name(call->mutex)));
		else
			put_encoded_name(line, span_of(call->query_name));
	} else {
		reply_word(&line->w, MASK); /* the line was too long to be parsed */
	}
	reply_word(&line->w, "->");
}

/*
 * A text may quote the client or a store. Those of the three codes below begin with the daemon's
 * own words, such as the name of a limit, so they are shown up to their first punctuation.
 */
static void put_error(struct debug_line *line, enum proto_error error, struct span text)
{
	size_t len = 0;

	reply_word(&line->w, "ERR");
	reply_word(&line->w, proto_error_word(error));
	if (error != PROTO_E_SYNTAX && error != PROTO_E_LIMIT && error != PROTO_E_DENIED)
		return;
	while (len < text.len && !strchr(":;\"", text.at[len]))
		len++;
	while (len > 0 && text.at[len - 1] == ' ')
		len--;
	if (len > 0)
		reply_span(&line->w, (struct span){text.at, len});
}

/* True for the answer of EXISTS, and for the number of items in a list. */
static bool is_plain_answer(struct span word)
{
	int64_t n;

	return span_equals(word, "true") || span_equals(word, "false") ||
	       number_parse(word, 0, INT64_MAX, &n);
}

static void put_success(struct debug_line *line, const struct reply *reply)
{
	static const enum member shown[] = {MEMBER_LOCKED, MEMBER_TTL,	 MEMBER_FENCE,
					    MEMBER_SLOT,   MEMBER_SLOTS, MEMBER_DEPTH};
	char value[NUMBER_LEN_MAX + 1];

	reply_word(&line->w, "OK");
	if (reply->n_words > 0 && is_plain_answer(reply->words[0]))
		reply_span(&line->w, reply->words[0]);
	for (size_t i = 0; i < ARRAY_SIZE(shown); i++)
		if (percent_decode(reply_find(reply, shown[i]), value, sizeof(value)) > 0)
			reply_member(&line->w, shown[i], value);
}

static void put_event(struct debug_line *line, const struct reply *event)
{
	enum { KIND, NAME, TOKEN, DETAIL };
	const struct span kind = event->words[KIND];

	reply_word(&line->w, "EVENT");
	reply_span(&line->w, kind);
	if (event->n_words > NAME)
		put_encoded_name(line, event->words[NAME]);
	if (span_equals(kind, "LOST") || span_equals(kind, "EXPIRING"))
		reply_span(&line->w, event->words[DETAIL]);
}

void debug_log_output(struct session *session, struct span text, bool is_sent)
{
	struct debug_line line;
	struct reply reply;

	if (session->state == SESSION_DEAD || !reply_parse(text, &reply) ||
	    reply.kind == REPLY_ITEM)
		return;
	line_begin(&line, &session->peer, session->fd);
	if (reply.kind != REPLY_EVENT)
		put_answered_request(&line, session, reply.tag);
	if (reply.kind == REPLY_OK)
		put_success(&line, &reply);
	else if (reply.kind == REPLY_ERR)
		put_error(&line, reply.error, reply.text);
	else
		put_event(&line, &reply);
	if (!is_sent)
		reply_word(&line.w, "(not sent)");
	line_end(&line);
}

/* ------------------------------------------------------------------ connections and mutexes */

void debug_log_connected(const struct peer *peer, int fd)
{
	struct debug_line line;

	line_begin(&line, peer, fd);
	reply_word(&line.w, "connected as uid");
	reply_number(&line.w, peer->uid);
	line_end(&line);
}

void debug_log_disconnected(const struct session *session)
{
	struct debug_line line;

	line_begin(&line, &session->peer, session->fd);
	reply_word(&line.w, "disconnected");
	line_end(&line);
}

void debug_log_refused(const struct peer *peer, int fd, enum proto_error error, const char *text)
{
	struct debug_line line;

	line_begin(&line, peer, fd);
	reply_word(&line.w, "refused with");
	put_error(&line, error, span_of(text));
	line_end(&line);
}

void debug_log_state(const struct mutex *mutex, enum mutex_state from, enum mutex_state to)
{
	char name[SECRETS_MASKED_SIZE(PROTO_NAME_MAX)], encoded[3 * sizeof(name)];

	mask_name(span_of(view_name(mutex)), name, sizeof(name));
	percent_encode(name, strlen(name), encoded, sizeof(encoded));
	log_write(LOG_LEVEL_DEBUG, &(struct log_about){.mutex = name}, "%s: %s -> %s", encoded,
		  view_state_word(from), view_state_word(to));
}
