/* SPDX-License-Identifier: MIT */
/* Fixtures for tests of the configuration. */
#include "config.h"

#include "tests/conf/conf_fixture.h"

#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/open.h"
#include "tests/support/directory.h"
#include "tests/support/failure.h"

unsigned n_store_checks;

/* Replaces the function in store/open.c, see conf_fixture.h. */
bool store_settings_check(const struct store_settings *settings, char *why, size_t size)
{
	n_store_checks++;
	ck_assert_ptr_nonnull(settings->url);
	ck_assert_uint_ge(settings->pool_size, 1);
	ck_assert_int_ge(settings->connect_timeout_ms, 1);
	ck_assert_int_ge(settings->command_timeout_ms, 1);
	if (!strchr(settings->url, ':'))
		snprintf(why, size, "no kind of url");
	else if ((settings->username || strstr(settings->url, ":user@")) &&
		 !settings->password_file)
		snprintf(why, size, "a username requires a password");
	else if (settings->sentinel_username && !settings->sentinel_password_file)
		snprintf(why, size, "so does a sentinel's");
	else if (settings->tls_key && !settings->tls_cert)
		snprintf(why, size, "a key needs a certificate");
	else
		return true;
	return false;
}

unsigned n_group_lookups;

struct group *getgrnam(const char *name)
{
	static struct group group = {.gr_gid = DOMAIN_USERS}, *found;
	static char buffer[65536];
	static struct group other;

	n_group_lookups++;
	if (strcmp(name, "domain users") == 0)
		return &group;
	return getgrnam_r(name, &other, buffer, sizeof(buffer), &found) == 0 ? found : NULL;
}

char dir[] = "/tmp/check_conf.XXXXXX";
char main_path[64];

char faults[65536];

void write_bytes(const char *name, const void *bytes, size_t len)
{
	char path[256];
	FILE *file;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	file = fopen(path, "w");
	ck_assert_ptr_nonnull(file);
	ck_assert_uint_eq(fwrite(bytes, 1, len, file), len);
	ck_assert_int_eq(fclose(file), 0);
}

void write_text(const char *name, const char *text)
{
	write_bytes(name, text, strlen(text));
}

static void note_fault(void *arg, const char *file, int line, const char *text)
{
	size_t n = strlen(faults);

	ck_assert_ptr_eq(arg, faults);
	if (strncmp(file, dir, strlen(dir)) == 0)
		file += strlen(dir) + 1;
	snprintf(faults + n, sizeof(faults) - n, "%s:%d: %s\n", file, line, text);
}

struct conf *load_path(const char *path)
{
	faults[0] = '\0';
	return conf_load(path, note_fault, faults);
}

struct conf *load_main(void)
{
	return load_path(main_path);
}

struct conf *load_text(const char *text)
{
	write_text("r.ini", text);
	return load_main();
}

struct conf *load_url(const char *url)
{
	faults[0] = '\0';
	return conf_load_url(url, note_fault, faults);
}

struct conf *load_good(const char *text)
{
	struct conf *conf = load_text(text);

	ck_assert_str_eq(faults, "");
	ck_assert_ptr_nonnull(conf);
	return conf;
}

void expect_faults(const char *text, const char *expected)
{
	ck_assert_ptr_null(load_text(text));
	ck_assert_str_eq(faults, expected);
}

void setup(void)
{
	strcpy(dir + strlen(dir) - 6, "XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(main_path, sizeof(main_path), "%s/r.ini", dir);
}

void teardown(void)
{
	directory_remove(dir);
}

void with_directory(const char *text, char *out)
{
	for (; *text; text++) {
		/* `{}` without a slash is part of a key. */
		if (strncmp(text, "{}/", 3) == 0) {
			out = stpcpy(out, dir);
			text++;
		} else {
			*out++ = *text;
		}
	}
	*out = '\0';
}

char *warnings_of(const struct conf *conf)
{
	static char text[65536];
	size_t n = 0;

	text[0] = '\0';
	for (size_t i = 0; i < conf->n_warnings; i++) {
		const struct conf_warning *warning = &conf->warnings[i];

		ck_assert_int_eq(strncmp(warning->file, dir, strlen(dir)), 0);
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%s:%d: %s\n",
				      warning->file + strlen(dir) + 1, warning->line,
				      warning->text);
	}
	return text;
}

char *dump(const struct conf *conf)
{
	char *text = NULL;
	size_t size = 0;
	FILE *out = open_memstream(&text, &size);

	ck_assert_ptr_nonnull(out);
	conf_dump(conf, out);
	ck_assert_int_eq(fclose(out), 0);
	return text;
}
