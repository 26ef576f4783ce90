/* SPDX-License-Identifier: MIT */
#ifndef TESTS_CONF_CONF_FIXTURE_H
#define TESTS_CONF_CONF_FIXTURE_H
/*
 * Fixtures for tests of the configuration: a temporary directory with files, and the reported
 * errors. The check of urls is replaced: any text with a colon is valid. So these tests do not
 * depend on the kinds of stores.
 */
#include <stddef.h>

#include "conf/conf.h"

/* The gid of the group "domain users". It exists only in these tests, which replace getgrnam(3). */
enum { DOMAIN_USERS = 70000 };

extern unsigned n_group_lookups; /* calls of getgrnam(3) */
extern unsigned n_store_checks;	 /* calls of store_settings_check() */
extern char dir[];
extern char main_path[64]; /* the file r.ini in `dir` */
extern char faults[65536]; /* of the last load; each line is FILE:LINE: TEXT */

void setup(void);
void teardown(void);
void write_bytes(const char *name, const void *bytes, size_t len);
void write_text(const char *name, const char *text);
/* Return: NULL if there was an error. */
struct conf *load_path(const char *path);
struct conf *load_main(void);
struct conf *load_text(const char *text);
struct conf *load_url(const char *url);
/* Asserts that there was no error. */
struct conf *load_good(const char *text);
void expect_faults(const char *text, const char *expected);
/* The warnings in the format of `errors`, valid until the next call. */
char *warnings_of(const struct conf *conf);
/* Copies the text, and replaces `{}/` by the temporary directory and a slash. */
void with_directory(const char *text, char *out);
/* Return: the output of --dump-config; the caller frees it. */
char *dump(const struct conf *conf);

#endif
