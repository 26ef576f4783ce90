/* SPDX-License-Identifier: MIT */
/* Errors: their names, sentences and exit statuses, and the last error text of each thread. */
#include "config.h"

#include "client/lib/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/error_texts.h"
#include "proto/name.h"

/* A new code goes to the end of proto/errors.def and gets the next number: numbers are the ABI. */
#define ERROR(id, word, text, status)                                                              \
	static_assert(REDMUTEX_E##id == -(int)PROTO_E_##id,                                       \
		       "error codes in redmutex.h must match errors.def");
#include "proto/errors.def"
#undef ERROR

struct error_row {
	const char *name;
	const char *text;
	int exit_status;
};

static struct error_row row_of(int error)
{
	switch (error) {
	case REDMUTEX_OK:
		return (struct error_row){"ok", "success", 0};
#define ERROR(id, word, text, status)                                                              \
	case REDMUTEX_E##id:                                                                       \
		return (struct error_row){word, text, status};
#include "client/lib/errors.def"
#include "proto/errors.def"
#undef ERROR
	default:
		return (struct error_row){"unknown", "unknown error", 70};
	}
}

const char *redmutex_strerror(int error)
{
	return row_of(error).text;
}

const char *redmutex_error_name(int error)
{
	return row_of(error).name;
}

int redmutex_exit_status(int error)
{
	return row_of(error).exit_status;
}

static thread_local struct {
	const struct redmutex *rm;
	char text[RM_TEXT_SIZE];
} last;

int rm_error_note(const struct redmutex *rm, int error, const char *format, ...)
{
	const int saved = errno;
	va_list args;

	last.rm = rm;
	va_start(args, format);
	vsnprintf(last.text, sizeof(last.text), format, args);
	va_end(args);
	errno = saved;
	return error;
}

int rm_error(const struct redmutex *rm, int error)
{
	return rm_error_note(rm, error, "%s", redmutex_strerror(error));
}

const char *rm_closed_text(const struct redmutex *rm)
{
	if (rm->too_old.text[0] != '\0')
		return rm->too_old.text;
	if (!rm_is_closed(rm) || rm->closing || rm->is_private)
		return redmutex_strerror(REDMUTEX_ECLOSED);
	return "the connection to the daemon was lost" PROTO_TEXT_HINT
	       "call redmutex_reconnect(), or set reconnect_ms in the connect options";
}

int rm_error_closed(const struct redmutex *rm)
{
	return rm_error_note(rm, REDMUTEX_ECLOSED, "%s", rm_closed_text(rm));
}

int rm_error_about(const char *name, int error)
{
	char text[RM_TEXT_SIZE];

	/* Programs print the text, and an invalid name may have control characters. */
	if (name_valid(span_of(name))) {
		snprintf(text, sizeof(text), "%.*s: %.*s", PROTO_NAME_MAX, name,
			 RM_TEXT_SIZE - PROTO_NAME_MAX - 3, last.text);
		memcpy(last.text, text, sizeof(text));
	}
	return error;
}

const char *redmutex_error_text(const redmutex_t *rm)
{
	return rm == NULL || rm == last.rm ? last.text : "";
}
