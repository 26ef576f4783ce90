/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "store/redis/conn/error_reply.h"

#include <stdio.h>
#include <string.h>

#include "store/redis/commands/script.h"
#include "store/redis/conn/login.h"

/*
 * Replaces words in base64 by asterisks. They may be tokens, and anybody who knows a token can
 * release the lock. Hexadecimal digests stay, since servers name scripts by them.
 */
static void hide_tokens(char *text)
{
	/* With the asterisk, since a token may contain a short password that is already masked. */
	static const char base64[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=*";
	constexpr int SUSPICIOUS_LEN = 32;
	size_t len;

	for (char *word = text; *word; word += len ? len : 1) {
		len = strspn(word, base64);
		if (len >= SUSPICIOUS_LEN && strspn(word, "0123456789abcdef") < len)
			memset(word, '*', len);
	}
}

void error_reply_mask(char *text, const struct login *login)
{
	login_hide(login, text);
	hide_tokens(text);
	for (char *c = text; *c; c++) {
		if (*c < ' ' || *c > '~')
			*c = '?';
	}
}

/* Return: the length of the error without echoed arguments, or a script's digest and line. */
static size_t useful_len(const char *text)
{
	static const char mark[] = " script: ";
	const char *arguments = strstr(text, ", with args beginning");
	const char *script = strstr(text, mark);

	if (arguments)
		return (size_t)(arguments - text);
	while (script && strspn(script + strlen(mark), "0123456789abcdef") < SCRIPT_SHA_LEN)
		script = strstr(script + 1, mark);
	return script ? (size_t)(script - text) : strlen(text);
}

void error_reply_read(struct error_reply *error, char *text, const struct login *login)
{
	const size_t len = useful_len(text);

	/* cppcheck-suppress ctuuninitvar ; error->raw is only written to */
	snprintf(error->raw, sizeof(error->raw), "%.*s", (int)len, text);
	/* Mask before cutting, or a part of a secret might remain. */
	error_reply_mask(text, login);
	explicit_bzero(text + len, strlen(text + len));
	snprintf(error->shown, sizeof(error->shown), "%s", text);
}
