/* SPDX-License-Identifier: MIT */
/* A configuration once it is loaded. */
#include "config.h"

#include "conf/conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conf/conf_table.h"
#include "util/alloc.h"

void conf_mutex_deinit(struct conf_mutex *mutex)
{
	free(mutex->name);
	free(mutex->name_text);
	free(mutex->label);
	free(mutex->key_text);
	free(mutex->key);
	store_settings_deinit(&mutex->store);
	free(mutex->keyspace);
	conf_access_deinit(&mutex->access);
	free(mutex->priority_group.unknown);
}

void conf_set_socket(struct conf *conf, const char *path, const char *state_file)
{
	const size_t len = strlen(conf->socket_path);

	if (strncmp(conf->state_file, conf->socket_path, len) == 0 &&
	    strcmp(conf->state_file + len, ".held") == 0) {
		free(conf->state_file);
		conf->state_file = xstrdup(state_file);
	}
	free(conf->socket_path);
	conf->socket_path = xstrdup(path);
}

void conf_advise(struct conf *conf, const char *file, int line, char *text)
{
	conf->warnings = xrealloc(conf->warnings, conf->n_warnings + 1, sizeof(*conf->warnings));
	conf->warnings[conf->n_warnings++] = (struct conf_warning){file, line, text};
	conf->n_advisories++;
}

void conf_free(struct conf *conf)
{
	if (!conf)
		return;
	for (size_t i = 0; i < conf->n_mutexes; i++)
		conf_mutex_deinit(&conf->mutexes[i]);
	free(conf->mutexes);
	for (size_t i = 0; i < conf->n_files; i++)
		free(conf->files[i]);
	free(conf->files);
	for (size_t i = 0; i < conf->n_warnings; i++)
		free(conf->warnings[i].text);
	free(conf->warnings);
	free(conf->log_file);
	free(conf->state_file);
	free(conf->metrics_listen);
	free(conf->include);
	free(conf->socket_group.unknown);
	free(conf->admin_group.unknown);
	free(conf->socket_path);
	free(conf->path);
	free(conf);
}

void conf_frozen_changes(const struct conf *old, const struct conf *new,
			 void (*changed)(void *arg, const char *key), void *arg)
{
	for (size_t i = 0; i < conf_n_rows; i++) {
		const struct conf_row *row = &conf_rows[i];
		char *before, *after;

		if (row->kind != CONF_REDMUTEXD || !row->frozen)
			continue;
		before = conf_row_format(row, old);
		after = conf_row_format(row, new);
		if (!before != !after || (before && strcmp(before, after) != 0))
			changed(arg, row->key);
		free(before);
		free(after);
	}
}

/* Prints a line "@what NAME" for each name. @names: separated by commas; NULL: none */
static void print_names(FILE *out, const char *what, const char *names)
{
	for (const char *at = names; at && *at; at += strspn(at, ", ")) {
		const int len = (int)strcspn(at, ",");

		fprintf(out, "%s %.*s\n", what, len, at);
		at += len;
	}
}

/* As print_names(), unless the list equals *@last, as it does in sections that inherit it. */
static void print_new_names(FILE *out, const char *what, const char *names, const char **last)
{
	if (!names || (*last && strcmp(names, *last) == 0))
		return;
	print_names(out, what, names);
	*last = names;
}

char *conf_unknown_names(const struct conf *conf)
{
	const char *users = NULL, *groups = NULL, *priority = NULL;
	char *names = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&names, &len);

	if (!out)
		return NULL;
	print_names(out, "group", conf->socket_group.unknown);
	print_names(out, "group", conf->admin_group.unknown);
	for (size_t i = 0; i < conf->n_mutexes; i++) {
		const struct conf_mutex *mutex = &conf->mutexes[i];

		print_new_names(out, "user", mutex->access.users.unknown, &users);
		print_new_names(out, "group", mutex->access.groups.unknown, &groups);
		print_new_names(out, "group", mutex->priority_group.unknown, &priority);
	}
	if (fclose(out) == 0 && len > 0)
		return names;
	free(names);
	return NULL;
}

void conf_access_deinit(struct conf_access *access)
{
	free(access->users.list);
	free(access->users.unknown);
	free(access->groups.list);
	free(access->groups.unknown);
}

bool conf_access_allows(const struct conf_access *access, uid_t uid, const gid_t *groups,
			size_t n_groups)
{
	if (uid == 0 || !access->restricted)
		return true;
	for (size_t i = 0; i < access->users.n; i++) {
		if (access->users.list[i] == uid)
			return true;
	}
	for (size_t i = 0; i < access->groups.n; i++) {
		for (size_t j = 0; j < n_groups; j++) {
			if (access->groups.list[i] == groups[j])
				return true;
		}
	}
	return false;
}
