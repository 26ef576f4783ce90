/* SPDX-License-Identifier: MIT */
/* The files of a configuration: the main one, and those that it includes. */
#include "config.h"

#include "conf/conf_load.h"

#include <errno.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "util/alloc.h"

static const char include_key[] = "include";

/* @missing: out, on failure: there is no such file */
static FILE *file_open(struct conf_load *load, const char *path, bool *missing, char *why,
		       size_t size)
{
	FILE *file = fopen(path, "re");
	struct stat st;

	if (!file) {
		*missing = errno == ENOENT;
		snprintf(why, size, "cannot be opened: %s", strerror(errno));
		return NULL;
	}
	if (fstat(fileno(file), &st) == 0 && (S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode))) {
		/* Other users can't open a file without a name, such as that of an upgrade, so its
		 * mode does not expose passwords. */
		load->exposed = S_ISREG(st.st_mode) && st.st_nlink > 0 && st.st_mode & S_IROTH;
		return file;
	}
	*missing = false;
	snprintf(why, size, "expected a file, found %s",
		 S_ISDIR(st.st_mode) ? "a folder" : "something else");
	fclose(file);
	return NULL;
}

/* There is no configuration: say how to write one. */
static void tell_missing(struct conf_load *load, const char *path, const char *why)
{
	conf_fault_add(load, path, 0,
		       "%s: write one, of which the lines \"[mutex *]\" and \"url = "
		       "redis://localhost:6379\" are enough, or name another with -c; a sample "
		       "is " SAMPLE_CONF ", and redmutexd.ini(5) has all of it",
		       why);
}

static int include_line(const struct conf_load *load)
{
	return load->top->given[conf_row_find(CONF_REDMUTEXD, include_key) - conf_rows].line;
}

/* Reads the file whose path is conf->files[load->file]. */
static void read_file(struct conf_load *load)
{
	const char *path = conf_file_now(load);
	char why[CONF_FAULT_MAX];
	bool missing;
	FILE *file = file_open(load, path, &missing, why, sizeof(why));
	int error;

	if (!file) {
		if (load->file == 0 && missing)
			tell_missing(load, path, why);
		else if (load->file == 0)
			conf_fault_add(load, path, 0, "%s", why);
		else
			conf_fault_add(load, load->conf->files[0], include_line(load),
				       "include: %s: %s", path, why);
		return;
	}
	error = conf_read_sections(load, file);
	if (error)
		conf_fault_add(load, path, 0, "cannot be read: %s", strerror(error));
	fclose(file);
}

/* Do the two paths lead to the same file? */
static bool same_file(const char *a, const char *b)
{
	struct stat x, y;

	return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static int glob_refuse(const char *path, int error)
{
	(void)path;
	return error != ENOENT && error != ENOTDIR;
}

/* A pattern of `include`, relative to the folder of the main file, as a path for glob(3). */
static char *include_path(const struct conf *conf, const char *pattern)
{
	const char *slash = strrchr(conf->path, '/');
	char *path, *out;

	if (*pattern == '/' || !slash)
		return xstrdup(pattern);
	/* Escape wildcards in the name of the folder. */
	path = out = xcalloc(2 * (size_t)(slash + 1 - conf->path) + strlen(pattern) + 1, 1);
	for (const char *at = conf->path; at <= slash; at++) {
		if (strchr("*?[{\\", *at))
			*out++ = '\\';
		*out++ = *at;
	}
	strcpy(out, pattern);
	return path;
}

/* Reads the files that glob(3) found, each only once. */
static void read_found(struct conf_load *load, const glob_t *found)
{
	struct conf *conf = load->conf;

	for (size_t i = 0; i < found->gl_pathc; i++) {
		bool is_known = false;

		/* Patterns may overlap, and match the main file. */
		for (size_t j = 0; j < conf->n_files && !is_known; j++)
			is_known = same_file(conf->files[j], found->gl_pathv[i]);
		if (is_known)
			continue;
		conf_files_add(conf, found->gl_pathv[i]);
		load->file = conf->n_files - 1;
		read_file(load);
	}
}

static void tell_unmatched(struct conf_load *load, const char *pattern)
{
	const char *main_file = load->conf->files[0];

	if (strpbrk(pattern, "*?[{"))
		conf_warning_add(load, main_file, include_line(load), "include: no file matches %s",
				 pattern);
	else
		conf_fault_add(load, main_file, include_line(load),
			       "include: expected a file that exists, or a pattern: %s", pattern);
}

/* The first comma that is not part of {a,b}, or NULL. */
static char *find_comma(char *text)
{
	int depth = 0;

	for (; *text; text++) {
		depth += (*text == '{') - (*text == '}');
		if (*text == ',' && depth <= 0)
			return text;
	}
	return NULL;
}

/* Includes one pattern, or several with commas between them. Since a file name may have a comma,
 * the whole text is tried as one pattern first. */
static void include_patterns(struct conf_load *load, char *pattern)
{
	char *path, *comma = find_comma(pattern);
	glob_t found;
	int result;

	if (!*pattern)
		return; /* the list ended with a comma */
#ifndef GLOB_BRACE	/* in musl */
#define GLOB_BRACE 0
	if (strchr(pattern, '{')) {
		conf_fault_add(load, load->conf->files[0], include_line(load),
			       "include: this build of redmutexd does not know {a,b}, so each "
			       "pattern needs a word of its own: %s",
			       pattern);
		return;
	}
#endif
	path = include_path(load->conf, pattern);
	result = glob(path, GLOB_BRACE, glob_refuse, &found);
	if (result == GLOB_NOSPACE)
		abort();
	if (result == 0) {
		read_found(load, &found);
	} else if (result == GLOB_ABORTED) {
		conf_fault_add(load, load->conf->files[0], include_line(load),
			       "include: expected folders that can be read: %s", pattern);
	} else if (comma) {
		*comma = '\0';
		include_patterns(load, pattern);
		include_patterns(load, comma + 1);
	} else {
		tell_unmatched(load, pattern);
	}
	globfree(&found);
	free(path);
}

void conf_read(struct conf_load *load)
{
	char *patterns, *rest;

	read_file(load);
	if (!load->conf->include)
		return;
	patterns = xstrdup(load->conf->include);
	for (char *pattern = strtok_r(patterns, " ", &rest); pattern;
	     pattern = strtok_r(NULL, " ", &rest))
		include_patterns(load, pattern);
	free(patterns);
}
