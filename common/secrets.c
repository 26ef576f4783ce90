/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/secrets.h"

#include <string.h>
#include <strings.h>

#define MASK "***"
#define SPACES " \t\n"
#define QUOTE_IN_QUOTES "'\\''"

static const char name_characters[] =
	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-";

/* ---- names ---- */

/* True if the name ends in one of the words. @suffixes: ends with NULL */
static bool ends_in(const char *name, size_t len, const char *const *suffixes)
{
	for (; *suffixes != NULL; suffixes++) {
		const size_t n = strlen(*suffixes);

		if (n <= len && strncasecmp(name + len - n, *suffixes, n) == 0)
			return true;
	}
	return false;
}

/* The end of a name decides: --api-token is a secret, unlike --max-tokens and --password-file. */
static bool is_secret_name(const char *name, size_t len)
{
	static const char *const words[] = {
		"password",   "passwd",	    "passphrase",    "secret",
		"token",      "apikey",	    "credential",    "credentials",
		"_auth",      "-auth",	    "authorization", "_pass",
		"-pass",      "_pwd",	    "_key",	     "api-key",
		"access-key", "secret-key", "private-key",   "_key_base",
		NULL,
	};

	return strncmp(name, "--no-", strlen("--no-")) != 0 && ends_in(name, len, words);
}

/* ---- values ---- */

struct masking {
	const char *at;
	char quote;	     /* the quotes that `at` is inside of; 0: none */
	const char *opening; /* the first byte inside these quotes */
	char *out, *out_end;
};

static void put(struct masking *scan, const char *bytes, size_t len)
{
	while (len-- > 0 && scan->out < scan->out_end)
		*scan->out++ = *bytes++;
}

static void copy_up_to(struct masking *scan, const char *end)
{
	put(scan, scan->at, (size_t)(end - scan->at));
	scan->at = end;
}

/* Replaces the bytes from @begin up to @end. */
static void mask(struct masking *scan, const char *begin, const char *end)
{
	copy_up_to(scan, begin);
	if (end > begin)
		put(scan, MASK, strlen(MASK));
	scan->at = end;
}

static bool begins_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/*
 * Finds the end of a value.
 * @outer: the quotes around it; 0: none
 * @fills_quotes: the value ends only with these quotes; otherwise it is a word of the shell
 */
static const char *value_end(const char *at, char outer, bool fills_quotes)
{
	char inner = 0;

	if (begins_with(at, MASK))
		return at + strlen(MASK);
	for (size_t step; *at != '\0'; at += step) {
		const bool is_literal_quote = outer == '\'' && begins_with(at, QUOTE_IN_QUOTES);

		step = is_literal_quote ? strlen(QUOTE_IN_QUOTES) : 1;
		if (*at == outer && !is_literal_quote)
			break;
		if (at[0] == '\\' && at[1] != '\0' && at[1] != outer && inner != '\'')
			step = 2;
		else if (inner != 0 && *at == inner)
			inner = 0;
		else if (inner == 0 && (*at == '\'' || *at == '"'))
			inner = *at;
		else if (inner == 0 && !fills_quotes && strchr(SPACES ";&|<>)", *at) != NULL)
			break;
	}
	return at;
}

/* Copies a name, and masks the value that follows it if it is the name of a secret. */
static void take_name(struct masking *scan)
{
	const char *name = scan->at, *end = name + strspn(name, name_characters);
	const char *next = end + strspn(end, SPACES);
	const bool begins_quotes = scan->quote != 0 && name == scan->opening;

	copy_up_to(scan, end);
	if (!is_secret_name(name, (size_t)(end - name)))
		return;
	if (*end == '=')
		mask(scan, end + 1, value_end(end + 1, scan->quote, begins_quotes));
	else if (begins_with(end, ": "))
		mask(scan, end + 2, value_end(end + 2, scan->quote, true));
	else if (*name == '-' && next > end && *next != '-')
		mask(scan, next, value_end(next, scan->quote, false));
}

/* Copies the :// of a URL, and masks its password, which may contain an unencoded / or @. */
static void take_url(struct masking *scan)
{
	const char *user = scan->at + strlen("://");
	const char *colon = user + strcspn(user, SPACES ":/");
	const char *at_sign = memrchr(colon, '@', strcspn(colon, SPACES));

	copy_up_to(scan, user);
	if (*colon != ':' || at_sign == NULL)
		return;
	/* In host:8080/@name, the colon begins a port. */
	const size_t n_digits = strspn(colon + 1, "0123456789");

	if (n_digits == 0 || colon[1 + n_digits] != '/')
		mask(scan, colon + 1, at_sign);
}

/* Copies any other byte, and notes where quotes begin and end. */
static void take_byte(struct masking *scan)
{
	const char byte = *scan->at;
	const bool escapes = byte == '\\' && scan->quote != '\'' && scan->at[1] != '\0';

	if (scan->quote == '\'' && begins_with(scan->at, QUOTE_IN_QUOTES)) {
		copy_up_to(scan, scan->at + strlen(QUOTE_IN_QUOTES));
		return;
	}
	copy_up_to(scan, scan->at + (escapes ? 2 : 1));
	if (byte == scan->quote) {
		scan->quote = 0;
	} else if (scan->quote == 0 && (byte == '\'' || byte == '"')) {
		scan->quote = byte;
		scan->opening = scan->at;
	}
}

void secrets_mask_text(const char *text, char *out, size_t size)
{
	struct masking scan = {.at = text, .out = out, .out_end = out + size - 1};

	while (*scan.at != '\0') {
		if (begins_with(scan.at, "://"))
			take_url(&scan);
		else if (strchr(name_characters, *scan.at) != NULL)
			take_name(&scan);
		else
			take_byte(&scan);
	}
	*scan.out = '\0';
}
