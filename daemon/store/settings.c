/* SPDX-License-Identifier: MIT */
/* The settings of a store, from a section of the configuration. */
#include "config.h"

#include "store/settings.h"

#include <string.h>

#include "util/alloc.h"

/* The number of rows at the start of the table that have the url and the login. */
constexpr int N_LOGIN_ROWS = 5;

const struct record_row store_settings_rows[] = {
	RECORD_STRING(struct store_settings, url, "url"),
	RECORD_STRING(struct store_settings, username, "username"),
	RECORD_STRING(struct store_settings, password_file, "password_file"),
	RECORD_STRING(struct store_settings, sentinel_username, "sentinel_username"),
	RECORD_STRING(struct store_settings, sentinel_password_file, "sentinel_password_file"),
	RECORD_NUMBER(struct store_settings, pool_size, "pool_size", 1, INT32_MAX, 1),
	RECORD_NUMBER(struct store_settings, connect_timeout_ms, "connect_timeout_ms", 1, INT32_MAX,
		      1000),
	RECORD_NUMBER(struct store_settings, command_timeout_ms, "command_timeout_ms", 1, INT32_MAX,
		      1000),
	RECORD_NUMBER(struct store_settings, wait_replicas, "wait_replicas", 0, INT32_MAX, 0),
	RECORD_FLAG(struct store_settings, never_waits, "never_waits"),
	RECORD_STRING(struct store_settings, tls_ca, "tls_ca"),
	RECORD_STRING(struct store_settings, tls_cert, "tls_cert"),
	RECORD_STRING(struct store_settings, tls_key, "tls_key"),
	RECORD_STRING(struct store_settings, tls_server_name, "tls_server_name"),
	RECORD_FLAG(struct store_settings, tls_skip_verify, "tls_skip_verify"),
	RECORD_ROWS_END,
};

/* Return: the address of the string in @settings that a RECORD_ROW_STRING row describes. */
static char **text_of(const struct store_settings *settings, const struct record_row *row)
{
	return (char **)((char *)settings + row->offset);
}

static bool member_is_equal(const struct record_row *row, const struct store_settings *a,
			    const struct store_settings *b)
{
	const char *x, *y;

	if (row->kind != RECORD_ROW_STRING)
		return memcmp((char *)a + row->offset, (char *)b + row->offset, row->size) == 0;
	x = *text_of(a, row);
	y = *text_of(b, row);
	return x && y ? strcmp(x, y) == 0 : x == y;
}

/* Is the store the daemon's memory? There is only one such store: other settings don't matter. */
static bool is_memory(const struct store_settings *settings)
{
	return settings->url && strcmp(settings->url, "local:") == 0;
}

bool store_settings_same_login(const struct store_settings *a, const struct store_settings *b)
{
	for (unsigned i = 0; i < N_LOGIN_ROWS; i++)
		if (!member_is_equal(&store_settings_rows[i], a, b))
			return false;
	return true;
}

void store_settings_take_login(struct store_settings *to, const struct store_settings *from)
{
	for (unsigned i = 0; i < N_LOGIN_ROWS; i++) {
		char **text = text_of(to, &store_settings_rows[i]);
		const char *other = *text_of(from, &store_settings_rows[i]);

		secret_free(*text);
		*text = other ? xstrdup(other) : NULL;
	}
}

bool store_settings_equal(const struct store_settings *a, const struct store_settings *b)
{
	if (is_memory(a) && is_memory(b))
		return true;
	for (const struct record_row *row = store_settings_rows; row->kind; row++)
		if (!member_is_equal(row, a, b))
			return false;
	return true;
}

void store_settings_copy(struct store_settings *to, const struct store_settings *from)
{
	*to = *from;
	for (const struct record_row *row = store_settings_rows; row->kind; row++)
		if (row->kind == RECORD_ROW_STRING && *text_of(from, row))
			*text_of(to, row) = xstrdup(*text_of(from, row));
}

void store_settings_deinit(struct store_settings *settings)
{
	for (const struct record_row *row = store_settings_rows; row->kind; row++)
		if (row->kind == RECORD_ROW_STRING)
			secret_free(*text_of(settings, row));
	*settings = (struct store_settings){0};
}
