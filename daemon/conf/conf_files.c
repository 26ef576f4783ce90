/* SPDX-License-Identifier: MIT */
/* The files of a configuration: the main one, and those that it includes. */
#include "config.h"

#include "conf/conf_state.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/trusted_file.h"
#include "common/user_files.h"
#include "proto/basics.h"
#include "util/alloc.h"

#define HOW_TO_WRITE_ONE                                                                           \
	"; create it with the lines \"[mutex *]\" and \"url = redis://localhost:6379\", or use "   \
	"-c FILE (see the sample in " SAMPLE_CONF " and redmutexd.ini(5))"

/* Expanding them would add sections to a file that loads without them, and so change its keys. */
#define NOT_EXPANDED "; '~' and variables are not expanded here, so write the full path"

constexpr int FILE_MAX_MIB = 64;

static struct conf_location include_location(const struct conf_load *load)
{
	return conf_given_find(load->top, "include")->at;
}

/* Reports a file that can't be opened. @advice: added if it is the main file */
static void report_unopened(struct conf_load *load, const char *why, const char *detail,
			    const char *advice)
{
	if (load->now.file == 0)
		conf_error(load, load->now, "%s%s%s", why, detail, advice);
	else
		conf_error(load, include_location(load), "include: %s: %s%s",
			   load->conf->files[load->now.file], why, detail);
}

/* @why: as for trusted_file_open(). Return: a descriptor, or -1 with errno set. */
static int open_if_trusted(const struct conf_load *load, const char *path,
			   char why[TRUSTED_WHY_SIZE])
{
	const bool is_included = load->now.file > 0;

	if (!load->refuses_planted)
		return open(path, O_RDONLY | O_CLOEXEC);
	return trusted_file_open(path, is_included ? PATH_NAMED : user_config_origin(path),
				 O_RDONLY, why);
}

/* Return: NULL after an error, which was reported. */
static FILE *open_file(struct conf_load *load, const char *path)
{
	char why[TRUSTED_WHY_SIZE] = "";
	const int fd = open_if_trusted(load, path, why);
	FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
	const int error = errno;

	if (file)
		return file;
	if (fd >= 0)
		close(fd);
	if (why[0])
		report_unopened(load, why, "", "");
	else
		report_unopened(load, "cannot open: ", strerror(error),
				error == ENOENT ? HOW_TO_WRITE_ONE : "");
	return NULL;
}

static void read_file(struct conf_load *load, const char *path)
{
	struct conf *conf = load->conf;
	const struct conf_location whole = {.file = conf->n_files};
	struct stat st = {0};
	FILE *file;
	int error;

	conf->files = xrealloc(conf->files, conf->n_files + 1, sizeof(char *));
	conf->files[conf->n_files++] = xstrdup(path);
	load->now = whole;
	file = open_file(load, path);
	if (!file)
		return;
	if (fstat(fileno(file), &st) < 0 || !(S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode))) {
		report_unopened(load, "expected a file, found ",
				S_ISDIR(st.st_mode) ? "a directory" : "a device or socket", "");
	} else if (st.st_size > FILE_MAX_MIB << 20 && !load->is_dump) {
		conf_error(load, whole, "the file is too large for a configuration (limit %d MiB)",
			   FILE_MAX_MIB);
	} else {
		/*
		 * The mode exposes no passwords if the file has no name, like the memfd of an
		 * upgrade: other users can't open it.
		 */
		load->exposed = S_ISREG(st.st_mode) && st.st_nlink > 0 && st.st_mode & S_IROTH;
		error = conf_file_read(load, file);
		if (error)
			conf_error(load, whole, "cannot read: %s", strerror(error));
	}
	fclose(file);
}

bool conf_same_file(const char *a, const char *b)
{
	struct stat x, y;

	return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static bool is_read(const char *file, const char *path, const struct conf *conf)
{
	for (size_t i = 0; conf && i < conf->n_files; i++)
		if (conf_same_file(file, conf->files[i]))
			return true;
	return conf_same_file(file, path);
}

const char *conf_find_unread(const char *path, const struct conf *conf)
{
	/* The files of a package, and of `make install`. */
	static const char *const usual[] = {"/etc/redmutexd.ini", "/usr/local/etc/redmutexd.ini"};
	/* cppcheck-suppress ctunullpointer ; a user daemon may have no path, but never gets here */
	const size_t len = strlen(path), end_len = strlen(usual[0]);

	if (len < end_len || strcmp(path + len - end_len, usual[0]) != 0)
		return NULL;
	for (size_t i = 0; i < ARRAY_SIZE(usual); i++)
		if (access(usual[i], F_OK) == 0 && !is_read(usual[i], path, conf))
			return usual[i];
	return NULL;
}

/* Makes glob(3) fail at a directory that exists and can't be read. */
static int glob_refuse(const char *, int error)
{
	return error != ENOENT && error != ENOTDIR;
}

/* Makes a path for glob(3) from a pattern of `include`, relative to the main file's directory. */
static char *include_path(const struct conf *conf, const char *pattern)
{
	const char *slash = strrchr(conf->path, '/');
	char *path, *out;

	if (*pattern == '/' || !slash)
		return xstrdup(pattern);
	/* Escape wildcards in the name of the directory. */
	path = out = xcalloc(2 * (size_t)(slash + 1 - conf->path) + strlen(pattern) + 1, 1);
	for (const char *at = conf->path; at <= slash; at++) {
		if (strchr("*?[{\\", *at))
			*out++ = '\\';
		*out++ = *at;
	}
	strcpy(out, pattern);
	return path;
}

/* Notes the file at a path. Return: false if that file was noted before. */
static bool note_inode(struct conf_load *load, const char *path)
{
	struct conf_inode wanted = {0}, *inode;
	struct stat st;

	if (stat(path, &st) < 0)
		return true; /* read_file() reports that */
	wanted.id.device = st.st_dev;
	wanted.id.number = st.st_ino;
	HASH_FIND(hh, load->inodes, &wanted.id, sizeof(wanted.id), inode);
	if (inode)
		return false;
	inode = xcalloc(1, sizeof(*inode));
	inode->id = wanted.id;
	HASH_ADD(hh, load->inodes, id, sizeof(inode->id), inode);
	return true;
}

/* Patterns may overlap, and may match the main file. */
static void read_once(struct conf_load *load, const char *path)
{
	if (!load->has_stopped && note_inode(load, path))
		read_file(load, path);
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
	const struct conf_location at = include_location(load);
	const char *note = *pattern == '~' || *pattern == '$' ? NOT_EXPANDED : "";
	char *path, *comma = find_comma(pattern);
	glob_t found;
	int result;

	if (!*pattern)
		return; /* the list ended with a comma */
#ifndef GLOB_BRACE	/* musl lacks it */
#define GLOB_BRACE 0
	if (strchr(pattern, '{')) {
		conf_error(load, at,
			   "include: this build does not support {a,b}; list the patterns "
			   "separately: %s",
			   pattern);
		return;
	}
#endif
	path = include_path(load->conf, pattern);
	result = glob(path, GLOB_BRACE, glob_refuse, &found);
	if (result == GLOB_NOSPACE)
		abort();
	if (result == 0) {
		for (size_t i = 0; i < found.gl_pathc; i++)
			read_once(load, found.gl_pathv[i]);
	} else if (result == GLOB_ABORTED) {
		conf_error(load, at, "include: cannot read a directory while expanding %s",
			   pattern);
	} else if (comma) {
		*comma = '\0';
		include_patterns(load, pattern);
		include_patterns(load, comma + 1);
	} else if (strpbrk(pattern, "*?[{")) {
		conf_warn(load, at, "include: no file matches %s%s", pattern, note);
	} else {
		conf_error(load, at, "include: no such file: %s%s", pattern, note);
	}
	globfree(&found);
	free(path);
}

#define SPACES " \t\r\n\v\f"

static bool matches_a_file(const struct conf *conf, const char *pattern)
{
	char *path = include_path(conf, pattern);
	glob_t found;
	const bool matches = glob(path, GLOB_BRACE, NULL, &found) == 0;

	globfree(&found);
	free(path);
	return matches;
}

/* True if quotes enclose a list of patterns, as in "a.ini b.ini", rather than one with spaces. */
static bool is_quoted_list(const struct conf *conf, const char *text)
{
	char *copy, *rest;
	bool is_list = false;

	if (matches_a_file(conf, text))
		return false;
	copy = xstrdup(text);
	for (const char *word = strtok_r(copy, SPACES ",", &rest); word && !is_list;
	     word = strtok_r(NULL, SPACES ",", &rest))
		is_list = strcmp(word, text) != 0 && matches_a_file(conf, word);
	free(copy);
	return is_list;
}

/* Includes the patterns of a list. Spaces separate them, except inside quotes. */
static void include_list(struct conf_load *load, const char *list)
{
	while (*(list += strspn(list, SPACES ","))) {
		const char *quote = strchr("\"'", *list) ? strchr(list + 1, *list) : NULL;
		const size_t len = quote ? (size_t)(quote + 1 - list) : strcspn(list, SPACES);
		char *pattern = quote ? xstrndup(list + 1, len - 2) : xstrndup(list, len);

		if (quote && is_quoted_list(load->conf, pattern))
			include_list(load, pattern);
		else if (strcmp(pattern, "\\") != 0) /* people end a continued line with one */
			include_patterns(load, pattern);
		free(pattern);
		list += len;
	}
}

void conf_read(struct conf_load *load, const char *path)
{
	struct conf_inode *inode, *next;

	read_once(load, path);
	if (load->conf->include)
		include_list(load, load->conf->include);
	HASH_ITER (hh, load->inodes, inode, next) {
		HASH_DEL(load->inodes, inode);
		free(inode);
	}
}
