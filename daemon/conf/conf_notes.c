/* SPDX-License-Identifier: MIT */
/* Collects the errors and warnings of a load, and reports them in the order of their lines. */
#include "config.h"

#include "conf/conf_state.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/input.h"
#include "util/alloc.h"
#include "util/text.h"

/* Ends a note at a password inside a value that it quotes, unless that is masked already. */
static void cut_at_password(char *text, size_t size)
{
	const char *at = text, *end = text + strlen(text);

	do
		at = text_find_password(at, end);
	while (at && strncmp(at, "***", strlen("***")) == 0);
	if (at)
		snprintf(text + (at - text), size - (size_t)(at - text), "***");
}

void conf_note_add(struct conf_load *load, enum conf_severity severity, struct conf_location at,
		   const char *format, ...)
{
	char text[CONF_ERROR_MAX], visible[2 * CONF_ERROR_MAX];
	va_list args;

	if (severity == SEVERITY_ERROR && load->n_errors == CONF_ERRORS_MAX)
		load->has_stopped = true;
	if (load->has_stopped)
		return;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	cut_at_password(text, sizeof(text));
	load->notes = xrealloc(load->notes, load->n_notes + 1, sizeof(*load->notes));
	load->notes[load->n_notes] = (struct conf_note){
		.severity = severity,
		.at = at,
		.order = load->n_notes,
		.text = xstrdup(text_visible(text, visible, sizeof(visible))),
	};
	load->n_notes++;
	load->n_errors += severity == SEVERITY_ERROR;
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

void conf_notes_end(struct conf_load *load, conf_error_fn *on_error, void *arg)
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
			conf->n_advisories += note->severity == SEVERITY_ADVISORY;
			continue;
		}
		text = xasprintf("%s%s", note->severity == SEVERITY_ERROR ? "" : CONF_WARNING,
				 note->text);
		on_error(arg, file, note->at.line, text);
		free(text);
		free(note->text);
	}
	if (load->has_stopped)
		on_error(arg, conf->path, 0, "too many errors; the rest was not checked");
	free(load->notes);
}
