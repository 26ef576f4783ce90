/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "common/url_text.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "proto/basics.h"

bool text_is_url(const char *text)
{
	return strstr(text, "://") != NULL;
}

bool url_may_have_password(const char *url)
{
	if (strcasestr(url, "password=") != NULL || strcasestr(url, "pass=") != NULL)
		return true;
	/* Spaces separate the URLs of a list, but a mistyped password may contain one too. */
	for (const char *rest = url; rest != NULL;) {
		const char *slashes = strstr(rest, "://");
		const char *login = slashes != NULL ? slashes + strlen("://") : rest;
		const char *colon = strchr(login, ':');
		const char *at = colon != NULL ? strchr(colon, '@') : NULL;

		rest = strstr(strchrnul(login, ' '), "://");
		if (at != NULL && (rest == NULL || at < rest))
			return true;
	}
	return false;
}

/* Return: the length of `?NAME=` or `&NAME=` if @text begins with a path parameter; otherwise 0. */
static size_t path_parameter_at(const char *text)
{
	static const char *const names[] = {
		"password_file=", "sentinel_password_file=", "tls_ca=",	      "tls_cert=",
		"tls_key=",	  "ssl_ca_certs=",	     "ssl_certfile=", "ssl_keyfile=",
		"log_file="};

	if (*text != '?' && *text != '&')
		return 0;
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (strncasecmp(text + 1, names[i], strlen(names[i])) == 0)
			return 1 + strlen(names[i]);
	return 0;
}

static bool is_relative(const char *encoded_path)
{
	const bool is_empty = strcspn(encoded_path, "& ") == 0;

	return !is_empty && *encoded_path != '/' && strncasecmp(encoded_path, "%2F", 3) != 0;
}

static void put_working_directory(FILE *out)
{
	char directory[PATH_MAX];

	if (getcwd(directory, sizeof(directory)) == NULL)
		return; /* it was removed, and the daemon reports that the file does not exist */
	for (const char *at = directory; *at != '\0'; at++) {
		const bool is_plain = isascii(*at) && (isalnum(*at) || strchr("/._-", *at) != NULL);

		fprintf(out, is_plain ? "%c" : "%%%02X", (unsigned char)*at);
	}
	if (strcmp(directory, "/") != 0)
		fputc('/', out);
}

char *url_make_absolute(const char *url)
{
	char *copy = NULL;
	size_t size;
	FILE *out = open_memstream(&copy, &size);

	if (out == NULL)
		return NULL;
	while (*url != '\0') {
		const size_t parameter_len = path_parameter_at(url);
		const size_t len = parameter_len > 0 ? parameter_len : 1;

		fwrite(url, 1, len, out);
		url += len;
		if (parameter_len > 0 && is_relative(url))
			put_working_directory(out);
	}
	if (fclose(out) == 0)
		return copy;
	free(copy);
	return NULL;
}
