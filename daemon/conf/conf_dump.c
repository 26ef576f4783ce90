/* SPDX-License-Identifier: MIT */
/* Writes a configuration as an INI file with all defaults filled in. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "conf/conf.h"
#include "conf/conf_table.h"
#include "store/url.h"
#include "util/alloc.h"

/* A longer list gets a line for each item, since a whole list may not fit into a line of a file. */
constexpr int LINE_MAX_LEN = 198;

/* The length of a list's first item. A name may contain spaces, so it ends with its comma. */
static int item_len(const struct conf_row *row, const char *list)
{
	const int len = (int)strcspn(list, row->type == &conf_type_url ? " " : ",");

	return len + (list[len] == ',');
}

static void dump_value(const struct conf_row *row, const char *text, FILE *out)
{
	const bool is_long = strlen(row->key) + strlen(" = ") + strlen(text) > LINE_MAX_LEN;

	if (is_long && row->type->writing == CONF_LIST) {
		fprintf(out, "%s =\n", row->key);
		for (const char *at = text; *at; at += strspn(at, " ")) {
			const int len = item_len(row, at);

			fprintf(out, "\t%.*s\n", len, at);
			at += len;
		}
		return;
	}
	/* Omit the spaces around = in a long line, and before a `;`: " ;" begins a comment. */
	fprintf(out, "%s%s%s\n", row->key, is_long || *text == ';' ? "=" : " = ", text);
}

/* Would writing this key's default accept a risk that the user has not accepted? */
static bool is_left_open(const struct conf_mutex *mutex, const char *key)
{
	if (strcmp(key, "wait_replicas") == 0)
		return !mutex->sets_wait_replicas;
	if (strcmp(key, "expiration_in_seconds") == 0 || strcmp(key, "host_timeout_seconds") == 0)
		return !mutex->sets_lease;
	return false;
}

/* Writes all keys of a section. @for_loading: as conf_text() does */
static void dump_rows(enum conf_kind kind, const void *base, bool for_loading, FILE *out)
{
	for (size_t i = 0; i < conf_n_rows; i++) {
		const struct conf_row *row = &conf_rows[i];
		char *text;

		/* A dump has the sections of the included files instead of their patterns. */
		if (row->kind != kind || row->type == &conf_type_include)
			continue;
		if (for_loading && kind == CONF_MUTEX && is_left_open(base, row->key))
			continue;
		if (row->type == &conf_type_url && !for_loading)
			text = url_mask(((const struct conf_mutex *)base)->store.url);
		else
			text = conf_row_format(row, base);
		if (text)
			dump_value(row, text, out);
		free(text);
	}
}

static void dump(const struct conf *conf, bool for_loading, FILE *out)
{
	fprintf(out, "[redmutexd]\n");
	dump_rows(CONF_REDMUTEXD, conf, for_loading, out);
	for (size_t i = 0; i < conf->n_mutexes; i++) {
		const struct conf_mutex *mutex = &conf->mutexes[i];

		if (mutex->file)
			fprintf(out, "\n; %s:%d", mutex->file, mutex->line);
		fprintf(out, "\n[mutex %s]\n", mutex->label ? mutex->label : mutex->name);
		dump_rows(CONF_MUTEX, mutex, for_loading, out);
	}
}

void conf_dump(const struct conf *conf, FILE *out)
{
	dump(conf, false, out);
}

char *conf_text(const struct conf *conf)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	if (!out)
		return NULL;
	dump(conf, true, out);
	if (fclose(out) == 0)
		return text;
	free(text);
	return NULL;
}

/* Appends to a text from malloc(). */
static void add_text(char **text, const char *separator, const char *more)
{
	char *longer = xasprintf("%s%s%s", *text, separator, more);

	free(*text);
	*text = longer;
}

char *conf_summary(const struct conf *conf)
{
	constexpr int STORES_SHOWN = 8;
	char *text = xasprintf("%zu section%s", conf->n_mutexes, conf->n_mutexes == 1 ? "" : "s");
	const struct conf_mutex *first[STORES_SHOWN + 1]; /* the first section of each store */
	size_t n = 0;

	for (size_t i = 0; i < conf->n_mutexes && n <= STORES_SHOWN; i++) {
		size_t k = 0;

		while (k < n && strcmp(first[k]->keyspace, conf->mutexes[i].keyspace) != 0)
			k++;
		if (k == n)
			first[n++] = &conf->mutexes[i];
	}
	for (size_t k = 0; k < n; k++) {
		char *url = url_mask(first[k]->store.url);

		if (k == 0)
			add_text(&text, n == 1 ? "; store " : "; stores ", url);
		else
			add_text(&text, ", ", k < STORES_SHOWN ? url : "and more");
		free(url);
	}
	return text;
}
