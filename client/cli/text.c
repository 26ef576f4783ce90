/* SPDX-License-Identifier: MIT */
/* Strings of bounded length that need no allocation. */
#include "config.h"

#include "client/cli/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/input.h"
#include "common/secrets.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

struct text text_of(const char *format, ...)
{
	struct text text;
	va_list args;

	va_start(args, format);
	vsnprintf(text.s, sizeof(text.s), format, args);
	va_end(args);
	return text;
}

void text_add(struct text *text, const char *format, ...)
{
	const size_t len = strlen(text->s);
	va_list args;

	va_start(args, format);
	vsnprintf(text->s + len, sizeof(text->s) - len, format, args);
	va_end(args);
}

struct text visible(const char *text)
{
	struct text out;

	text_visible(text, out.s, sizeof(out.s));
	return out;
}

struct text printable(const char *text)
{
	struct text out;
	size_t n = 0;

	for (struct character c; *text != '\0'; text += c.len) {
		char plain[8], spelled[16];
		const char *piece = plain;

		c = character_at(text);
		snprintf(plain, sizeof(plain), "%.*s", (int)c.len, text);
		if (c.is_hidden)
			piece = text_visible(plain, spelled, sizeof(spelled));
		if (n + strlen(piece) >= sizeof(out.s))
			break;
		n = (size_t)(stpcpy(out.s + n, piece) - out.s);
	}
	out.s[n] = '\0';
	return out;
}

struct text without_hint(const char *message)
{
	const char *hint = strstr(message, PROTO_TEXT_HINT);

	return text_of("%.*s", (int)(hint != NULL ? (size_t)(hint - message) : strlen(message)),
		       message);
}

const char *hint_of(const char *message)
{
	const char *hint = strstr(message, PROTO_TEXT_HINT);

	return hint != NULL ? hint + strlen(PROTO_TEXT_HINT) : NULL;
}

struct text shell_word(const char *word)
{
	static const char harmless[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
				       "0123456789_-+=.,:/@%";
	static const char quote[] = "'\\''";
	struct text out = {"'"};
	size_t n = 1;

	if (word[0] != '\0' && word[strspn(word, harmless)] == '\0')
		return text_of("%s", word);
	/* Even a truncated word ends with its closing quote. */
	for (; *word != '\0' && n + sizeof(quote) + 1 <= sizeof(out.s); word++) {
		if (*word == '\'')
			n = (size_t)(stpcpy(out.s + n, quote) - out.s);
		else
			out.s[n++] = *word;
	}
	out.s[n++] = '\'';
	out.s[n] = '\0';
	return out;
}

struct text without_secrets(const char *command)
{
	struct text masked;

	secrets_mask_text(command, masked.s, sizeof(masked.s));
	return masked;
}

bool is_shell_option(const char *word)
{
	return word[0] == '-' && word[1] != '-' && word[strlen(word) - 1] == 'c';
}

struct text shell_argument(const char *previous, const char *word)
{
	return is_shell_option(previous) ? shell_word(without_secrets(word).s) : shell_word(word);
}

struct text time_text(int64_t ms)
{
	return text_of("%s", duration_brief(ms).s);
}

struct text slots_text(uint64_t mask, int first)
{
	struct text text = {""};

	for (; mask != 0; mask &= mask - 1)
		text_add(&text, "%s%d", text.s[0] != '\0' ? "," : "",
			 __builtin_ctzll(mask) + first);
	return text;
}
