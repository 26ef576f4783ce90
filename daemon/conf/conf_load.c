/* SPDX-License-Identifier: MIT */
/* Loads a configuration, and collects its errors and warnings. */
#include "config.h"

#include "conf/conf_load.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/input.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ errors */
void conf_note_add(struct conf_load *load, bool is_warning, struct conf_location at,
		   const char *format, ...)
{
	char text[CONF_ERROR_MAX], visible[2 * CONF_ERROR_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	load->notes = xrealloc(load->notes, load->n_notes + 1, sizeof(*load->notes));
	load->notes[load->n_notes] = (struct conf_note){
		.is_warning = is_warning,
		.at = at,
		.order = load->n_notes,
		.text = xstrdup(text_visible(text, visible, sizeof(visible))),
	};
	load->n_notes++;
	load->n_errors += !is_warning;
}

static int note_compare(const void *a, const void *b)
{
	const struct conf_note *x = a, *y = b;

	if (x->at.file != y->at.file)
		return x->at.file < y->at.file ? -1 : 1;
	if (x->at.line != y->at.line)
		return x->at.line < y->at.line ? -1 : 1;
	return x->order < y->order ? -1 : 1;
}

/* ------------------------------------------------------------------ sections */
const struct conf_given *conf_given_find(const struct conf_section *section, const char *key)
{
	return &section->given[conf_row_find(section->kind, key) - conf_rows];
}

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

/* ------------------------------------------------------------------ a whole load */
/* Reports all errors and warnings. Without errors, saves the warnings in the conf instead. */
static void end_notes(struct conf_load *load, conf_error_fn *on_error, void *arg)
{
	struct conf *conf = load->conf;

	if (load->n_notes > 0)
		qsort(load->notes, load->n_notes, sizeof(*load->notes), note_compare);
	conf->warnings = xcalloc(load->n_notes, sizeof(*conf->warnings));
	for (size_t i = 0; i < load->n_notes; i++) {
		struct conf_note *note = &load->notes[i];
		const char *file = conf->files[note->at.file];
		char *text;

		if (load->n_errors == 0) {
			conf->warnings[conf->n_warnings++] =
				(struct conf_warning){file, note->at.line, note->text};
			continue;
		}
		text = xasprintf("%s%s", note->is_warning ? CONF_WARNING : "", note->text);
		on_error(arg, file, note->at.line, text);
		free(text);
		free(note->text);
	}
	free(load->notes);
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

	conf_check(load);
	hand_over(load);
	end_notes(load, on_error, arg);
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

static struct conf *load_file(const char *path, bool files_may_be_late, conf_error_fn *on_error,
			      void *arg)
{
	struct conf_load load = {.conf = xcalloc(1, sizeof(struct conf)),
				 .files_may_be_late = files_may_be_late};

	load.conf->path = xstrdup(path);
	conf_read(&load, path);
	return finish(&load, on_error, arg);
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
	return load_file(path, false, on_error, arg);
}

struct conf *conf_load_early(const char *path, conf_error_fn *on_error, void *arg)
{
	return load_file(path, true, on_error, arg);
}

struct conf *conf_load_text(const char *text, conf_error_fn *on_error)
{
	const size_t len = strlen(text);
	const int fd = memfd_create("redmutexd.ini", MFD_CLOEXEC);
	struct conf *conf = NULL;
	char path[32];

	if (fd < 0)
		return NULL;
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (write(fd, text, len) == (ssize_t)len)
		conf = conf_load_early(path, on_error, NULL);
	close(fd);
	return conf;
}
