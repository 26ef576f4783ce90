/* SPDX-License-Identifier: MIT */
/* Loads a configuration: runs the steps that conf_state.h lists. */
#include "config.h"

#include "conf/conf_state.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/alloc.h"

/* Accepts NULL. */
static void conf_section_free(struct conf_section *section)
{
	if (!section)
		return;
	conf_mutex_deinit(&section->mutex);
	for (size_t i = 0; i < conf_n_rows; i++)
		free(section->given[i].text);
	free(section->given);
	free(section->full_key);
	free(section->title);
	free(section);
}

/* Moves each section's struct conf_mutex into conf->mutexes. */
static void hand_over(struct conf_load *load)
{
	struct conf *conf = load->conf;

	conf->mutexes = xcalloc(load->n_mutexes, sizeof(*conf->mutexes));
	conf->n_mutexes = load->n_mutexes;
	for (size_t i = 0; i < load->n_mutexes; i++) {
		conf->mutexes[i] = load->mutexes[i]->mutex;
		memset(&load->mutexes[i]->mutex, 0, sizeof(struct conf_mutex));
	}
}

/* Checks what was read. Return: the configuration; NULL after an error. */
static struct conf *finish(struct conf_load *load, conf_error_fn *on_error, void *arg)
{
	struct conf *conf = load->conf;

	if (!load->has_stopped)
		conf_check(load);
	conf_ids_forget();
	hand_over(load);
	conf_notes_end(load, on_error, arg);
	if (load->n_errors > 0) {
		conf_free(conf);
		conf = NULL;
	}
	for (size_t i = 0; i < load->n_mutexes; i++)
		conf_section_free(load->mutexes[i]);
	free(load->mutexes);
	conf_section_free(load->top);
	conf_section_free(load->defaults);
	return conf;
}

/* @load: has only its options set */
static struct conf *load_file(const char *path, struct conf_load *load, conf_error_fn *on_error,
			      void *arg)
{
	load->conf = xcalloc(1, sizeof(struct conf));
	load->conf->path = xstrdup(path);
	conf_read(load, path);
	return finish(load, on_error, arg);
}

struct conf *conf_load_url(const char *url, conf_error_fn *on_error, void *arg)
{
	struct conf_load load = {.conf = xcalloc(1, sizeof(struct conf))};

	load.conf->path = xstrdup("URL");
	conf_read_url(&load, url);
	return finish(&load, on_error, arg);
}

struct conf *conf_load(const char *path, conf_error_fn *on_error, void *arg)
{
	return load_file(path, &(struct conf_load){0}, on_error, arg);
}

struct conf *conf_load_early(const char *path, conf_error_fn *on_error, void *arg)
{
	return load_file(path, &(struct conf_load){.files_may_be_late = true}, on_error, arg);
}

struct conf *conf_load_trusted(const char *path, conf_error_fn *on_error, void *arg)
{
	return load_file(path, &(struct conf_load){.refuses_planted = true}, on_error, arg);
}

struct conf *conf_load_text(const char *text, conf_error_fn *on_error)
{
	const size_t len = strlen(text);
	const int fd = memfd_create("redmutexd.ini", MFD_CLOEXEC);
	struct conf_load load = {.files_may_be_late = true, .is_dump = true};
	struct conf *conf = NULL;
	char path[32];

	if (fd < 0)
		return NULL;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (write(fd, text, len) == (ssize_t)len)
		conf = load_file(path, &load, on_error, NULL);
	close(fd);
	return conf;
}
