/* SPDX-License-Identifier: MIT */
/*
 * Reads the input as a configuration file. A valid configuration must not change when it is dumped
 * and loaded again. Each line is also read as a url, of a store and of a URL daemon.
 */
#include "config.h"

#include "fuzz.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/url_text.h"
#include "conf/conf.h"
#include "proto/basics.h"
#include "proto/percent.h"
#include "store/open.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/text.h"

/* Such keys let the configuration name other files, so inputs with them are skipped. */
static const char *const leading_out[] = {"include", "_file", "tls_"};

/* ------------------------------------------------------------------ replaces store/open.c */

bool store_settings_check(const struct store_settings *settings, char *why, size_t size)
{
	char *urls = xstrdup(settings->url), *rest = urls, *text;
	struct url url;
	bool good = true;

	CHECK(settings->pool_size >= 1 && settings->command_timeout_ms >= 1);
	while (good && (text = strsep(&rest, " "))) {
		good = url_parse(&url, text, why, size);
		if (good)
			url_deinit(&url);
	}
	free(urls);
	return good;
}

/* ------------------------------------------------------------------ files */

static void count_fault(void *arg, const char *file, int line, const char *text)
{
	unsigned *n = arg;

	CHECK(file && line >= 0 && text[0] != '\0');
	++*n;
}

/* Return: NULL if there were faults. */
static struct conf *load(const char *text, size_t len)
{
	unsigned n_errors = 0;
	struct conf *conf;
	char path[64];
	int fd = memfd_create("conf", MFD_CLOEXEC);

	CHECK(fd >= 0 && write(fd, text, len) == (ssize_t)len);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	conf = conf_load(path, count_fault, &n_errors);
	CHECK((conf == NULL) == (n_errors > 0));
	close(fd);
	return conf;
}

/* The dump has comments that name the line of each section. */
static void drop_comments(char *text)
{
	char *to = text, *rest = text, *line;

	while ((line = strsep(&rest, "\n"))) {
		const size_t len = strlen(line);

		if (*line == ';')
			continue;
		memmove(to, line, len);
		to += len;
		*to++ = '\n';
	}
	to[-1] = '\0';
}

static char *dump(const struct conf *conf)
{
	char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	CHECK(out != NULL);
	conf_dump(conf, out);
	CHECK(fclose(out) == 0);
	return text;
}

static bool leads_out(const char *text, size_t len)
{
	for (size_t i = 0; i < ARRAY_SIZE(leading_out); i++) {
		if (memmem(text, len, leading_out[i], strlen(leading_out[i])))
			return true;
	}
	return false;
}

static void try_file(const char *text, size_t len)
{
	struct conf *conf, *again;
	char *once, *twice;

	if (leads_out(text, len))
		return;
	conf = load(text, len);
	if (!conf)
		return;
	once = dump(conf);
	again = load(once, strlen(once));
	CHECK(again != NULL);
	twice = dump(again);
	drop_comments(once);
	drop_comments(twice);
	CHECK(strcmp(once, twice) == 0);
	conf_free(conf);
	conf_free(again);
	free(once);
	free(twice);
}

/* ------------------------------------------------------------------ urls */

static void try_url(const char *text)
{
	char why[256] = "", *masked, *once, *twice;
	struct url url;

	masked = url_mask(text);
	once = urls_keyspace(text);
	if (url_parse(&url, text, why, sizeof(why))) {
		CHECK(url.name[0] != '\0' && (url.scheme != URL_REDIS || !strchr(url.name, '@')));
		CHECK(url.scheme != URL_REDIS || (url.host[0] != '\0' && url.port > 0));
		CHECK(url.n_hosts <= URL_HOSTS_MAX && url.db >= 0 && url.db <= URL_DB_MAX);
		url_deinit(&url);
		twice = urls_keyspace(masked); /* without the password, it is the same keyspace */
		CHECK(strcmp(once, twice) == 0 ||
		      text_find_password(text, text + url_query_offset(text)));
		free(twice);
	} else {
		CHECK(why[0] != '\0');
	}
	free(masked);
	free(once);
}

static void count_error(void *arg, const char *, int, const char *text)
{
	*(unsigned *)arg += text[0] != '\0';
}

static void try_url_daemon(const char *text)
{
	char *absolute = url_make_absolute(text), *again = url_make_absolute(absolute), why[256];
	char *decoded = xstrdup(text);
	unsigned n_errors = 0;
	struct conf *conf;
	struct url url;

	CHECK(strcmp(absolute, again) == 0);
	if (!strchr(text, '%') && url_parse(&url, text, why, sizeof(why))) {
		CHECK((!url.password && !url.sentinel_password) || url_may_have_password(text));
		url_deinit(&url);
	}
	percent_decode(span_of(text), decoded, strlen(text) + 1);
	if (!leads_out(text, strlen(text)) && !leads_out(decoded, strlen(decoded))) {
		conf = conf_load_url(text, count_error, &n_errors);
		CHECK(conf ? strcmp(conf->mutexes[0].name, "*") == 0 : n_errors > 0);
		conf_free(conf);
	}
	free(decoded);
	free(absolute);
	free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = xstrndup((const char *)data, size), *rest = text, *line;

	try_file((const char *)data, size);
	while ((line = strsep(&rest, "\n"))) {
		const char *value = strchr(line, '=');

		try_url(line);
		try_url_daemon(line);
		if (value)
			try_url(value + 1 + strspn(value + 1, " "));
	}
	free(text);
	return 0;
}
