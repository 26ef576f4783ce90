/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_ERROR_H
#define REDMUTEX_LIB_ERROR_H
/* Errors: their names, sentences and exit statuses, and the last error text of each thread. */
#include "client/lib/internal.h"

/* Sets this thread's redmutex_error_text(), and keeps errno. Return: error. */
int rm_error_note(const struct redmutex *rm, int error, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
#define rm_invalid(rm, ...) rm_error_note(rm, REDMUTEX_EINVAL, __VA_ARGS__)
/* rm_error_note() with the text of redmutex_strerror(). Return: error. */
int rm_error(const struct redmutex *rm, int error);

/* Puts the mutex's name in front of this thread's error text. Return: error. */
int rm_error_about(const char *name, int error);

/* The text for REDMUTEX_ECLOSED. If the connection is lost for good, the text names the cure. */
const char *rm_closed_text(const struct redmutex *rm);
/* Notes that text as the error of the current call. Return: REDMUTEX_ECLOSED. */
int rm_error_closed(const struct redmutex *rm);

#endif
