/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/state.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/process.h"
#include "common/user_socket.h"
#include "history/history.h"
#include "proto/basics.h"
#include "serve/holders/proof.h"
#include "util/alloc.h"
#include "util/log.h"

/* The locations, which never change during the life of the process. */
static struct {
	bool is_known;
	struct user_files files;
	char paths[N_USER_DIRECTORIES][PATH_MAX]; /* of the state files; "": no such directory */
	enum user_directory usual, chosen;
} state;

/* ------------------------------------------------------------------ paths */

/*
 * Several machines can share a home, so the state file is named after the host. The host name can
 * change while the machine runs, so a symbolic link, named after the boot id, leads to the file.
 */
static void find_boot_id(char boot[BOOT_ID_SIZE])
{
	if (!boot_id_read(boot))
		strcpy(boot, "boot");
}

static void find_home_file(const char *directory, char path[PATH_MAX])
{
	char boot[BOOT_ID_SIZE], host[HOST_NAME_MAX + 1] = "", name[HOST_NAME_MAX + 8];
	ssize_t len;

	find_boot_id(boot);
	snprintf(path, PATH_MAX, "%s/%s", directory, boot);
	len = readlink(path, name, sizeof(name) - 1);
	name[max_i64(len, 0)] = '\0';
	if (len <= 0) {
		gethostname(host, sizeof(host) - 1);
		snprintf(name, sizeof(name), "%s.held", host);
	}
	snprintf(path, PATH_MAX, "%s/%s", directory, name);
}

/* Creates the link of this boot, and removes those of earlier boots to the same file. */
static void link_home_file(const char *directory, const char *path)
{
	const char *name = strrchr(path, '/') + 1;
	char boot[BOOT_ID_SIZE], target[PATH_MAX], *link, *pattern;
	glob_t links;

	find_boot_id(boot);
	link = xasprintf("%s/%s", directory, boot);
	pattern = xasprintf("%s/*", directory);
	if (glob(pattern, GLOB_NOSORT, NULL, &links) == 0) {
		for (size_t i = 0; i < links.gl_pathc; i++) {
			const ssize_t len = readlink(links.gl_pathv[i], target, sizeof(target) - 1);

			target[max_i64(len, 0)] = '\0';
			if (strcmp(target, name) == 0 && strcmp(links.gl_pathv[i], link) != 0)
				unlink(links.gl_pathv[i]);
		}
		globfree(&links);
	}
	if (symlink(name, link) < 0 && errno != EEXIST)
		log_warning("%s: %s", link, strerror(errno));
	free(pattern);
	free(link);
}

const struct user_files *user_state_files(void)
{
	const char *home = state.files.directories[USER_DIRECTORY_HOME];

	if (state.is_known)
		return &state.files;
	user_files_init(&state.files);
	if (home[0])
		find_home_file(home, state.paths[USER_DIRECTORY_HOME]);
	snprintf(state.paths[USER_DIRECTORY_FALLBACK], PATH_MAX, "%s/redmutexd.held",
		 state.files.directories[USER_DIRECTORY_FALLBACK]);
	state.usual = state.chosen = home[0] ? USER_DIRECTORY_HOME : USER_DIRECTORY_FALLBACK;
	state.is_known = true;
	return &state.files;
}

const char *user_state_file(void)
{
	user_state_files();
	return state.paths[state.chosen];
}

static bool has_default_file(const struct conf *conf)
{
	return strcmp(conf->state_file, user_state_file()) == 0;
}

/* True if there is a regular file of this user at the path. Others could plant one in /tmp. */
static bool is_own_file(const char *path, struct stat *st)
{
	return lstat(path, st) == 0 && S_ISREG(st->st_mode) && st->st_uid == geteuid();
}

/*
 * Release 0.4.0 kept the slots beside the socket if the user had no home.
 * Return: NULL if there is no such file.
 */
static char *find_slots_beside_socket(void)
{
	char socket_path[USER_SOCKET_SIZE], *path;
	struct stat st;

	if (user_socket_name(USER_SOCKET_TMP, socket_path) == 0)
		return NULL;
	path = xasprintf("%s.held.slots", socket_path);
	if (is_own_file(path, &st))
		return path;
	free(path);
	return NULL;
}

/* The file that gets the changes, to be freed. */
static char *usual_slots_file(const struct conf *conf)
{
	char *path;

	if (!has_default_file(conf))
		return xasprintf("%s.slots", conf->state_file);
	path = state.usual == USER_DIRECTORY_FALLBACK ? find_slots_beside_socket() : NULL;
	return path ? path : xasprintf("%s.slots", state.paths[state.usual]);
}

char *user_state_slots_file(const struct conf *conf)
{
	char *path = usual_slots_file(conf), *earlier;
	struct stat st;

	if (!has_default_file(conf) || access(path, F_OK) == 0)
		return path;
	/* An earlier release may have taken the user for one without a home. */
	earlier = find_slots_beside_socket();
	if (!earlier && user_directory_is_private(state.files.directories[USER_DIRECTORY_FALLBACK]))
		earlier = xasprintf("%s.slots", state.paths[USER_DIRECTORY_FALLBACK]);
	if (earlier && is_own_file(earlier, &st)) {
		free(path);
		return earlier;
	}
	free(earlier);
	return path;
}

char *user_state_prepare_slots_file(const struct conf *conf)
{
	/* The state file may be in another directory, so nothing has created this one yet. */
	if (has_default_file(conf))
		user_directory_make(&state.files, state.usual);
	return usual_slots_file(conf);
}

static void choose(struct conf *conf, enum user_directory which)
{
	state.chosen = which;
	free(conf->state_file);
	conf->state_file = xstrdup(state.paths[which]);
}

/* ------------------------------------------------------------------ is the home usable? */

/* Does to a scratch file what the daemon does to its state file. Return: 0, or an errno. */
static int probe_home(void)
{
	static const char block[4096];
	int fd, error = user_directory_make(&state.files, USER_DIRECTORY_HOME);
	char *path;

	if (error)
		return error;
	path = xasprintf("%s.XXXXXX", state.paths[USER_DIRECTORY_HOME]);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0) {
		error = errno;
		free(path);
		return error;
	}
	errno = ENOSPC; /* for a short write */
	if (write(fd, block, sizeof(block)) != sizeof(block) || flock(fd, LOCK_EX | LOCK_NB) < 0)
		error = errno;
	else
		error = posix_fallocate(fd, 0, STATE_FILE_HEADER_SIZE + STATE_FILE_CHUNK_SIZE);
	if (close(fd) < 0 && !error) /* NFS reports a full quota this late */
		error = errno;
	unlink(path);
	free(path);
	return error;
}

static bool means_full(int error)
{
	return error == ENOSPC || error == EDQUOT;
}

static bool means_no_flock(int error)
{
	return error == ENOLCK || error == ENOSYS || error == EOPNOTSUPP;
}

/* True if the error is a property of the home, which every daemon would meet. */
static bool allows_fallback(int error)
{
	return means_full(error) || means_no_flock(error);
}

bool user_state_is_writable(void)
{
	int error;

	user_state_files();
	if (state.usual == USER_DIRECTORY_HOME && !allows_fallback(error = probe_home()))
		return error == 0;
	return user_directory_make(&state.files, USER_DIRECTORY_FALLBACK) == 0;
}

static void report_directory(enum user_directory which, int error)
{
	const char *directory = state.files.directories[which];
	const struct passwd *owner;
	struct stat st;

	if (error == EEXIST && lstat(directory, &st) == 0) {
		const bool is_own = S_ISDIR(st.st_mode) && st.st_uid == geteuid();

		owner = getpwuid(st.st_uid);
		log_error("%s must be a directory owned by you with mode 700, but is owned by %s "
			  "(uid %u) and has mode %03o" PROTO_TEXT_HINT "%s",
			  directory, owner ? owner->pw_name : "an unknown user",
			  (unsigned)st.st_uid, (unsigned)(st.st_mode & 07777),
			  is_own ? "change its mode to 700" : "remove it, as that user or as root");
	} else {
		log_error("cannot write to %s: %s%s", directory, strerror(error),
			  means_full(error) ? "" : USER_START_HINT);
	}
}

/* ------------------------------------------------------------------ opening and merging */

/* Return: NULL after an error, which was logged. */
static struct journal_file *open_file(const char *path, const struct journal_now *now)
{
	const struct journal_env env = {.path = path, .now = *now};
	struct journal_file *journal = NULL;
	const int error = journal_open(&env, &journal);

	if (error == JOURNAL_E_BUSY)
		log_error("the daemon is already running, but is unreachable (in a container, or "
			  "in another network namespace with its own /tmp)" PROTO_TEXT_HINT
			  "share /tmp/redmutexd-%lu with the container",
			  user_socket_uid());
	else if (error)
		log_error("cannot use the state file %s%s", path,
			  error == -EROFS || error == -EACCES ? USER_START_HINT : "");
	return error ? NULL : journal;
}

/* True if there is a state file of this user at the path. */
static bool has_own_file(const char *path)
{
	struct stat st;

	return is_own_file(path, &st) && st.st_size > 0;
}

bool user_state_has_locks(const struct journal_now *now)
{
	struct journal_env env = {.now = *now};
	bool has_locks = false;

	user_state_files();
	for (int which = 0; which < N_USER_DIRECTORIES && !has_locks; which++) {
		struct journal_file *journal = NULL;

		env.path = state.paths[which];
		if (has_own_file(env.path))
			has_locks = journal_open(&env, &journal) != 0 || !journal_is_empty(journal);
		journal_close(journal);
	}
	return has_locks;
}

/* Removes a directory of proofs, or the link to one. */
static void remove_proofs(const char *directory)
{
	char *pattern = xasprintf("%s/*", directory);
	glob_t files;

	if (unlink(directory) < 0 && glob(pattern, GLOB_NOSORT, NULL, &files) == 0) {
		for (size_t i = 0; i < files.gl_pathc; i++)
			unlink(files.gl_pathv[i]);
		globfree(&files);
	}
	rmdir(directory);
	free(pattern);
}

/*
 * The holders in @from have locked files in its directory of proofs, which cannot move to another
 * file system. So @to, which has no holders of its own, gets a link to that directory.
 */
static void link_proofs(const struct journal_file *to, const struct journal_file *from)
{
	char *link = proof_directory(to->path), *old = proof_directory(from->path);
	char *target = realpath(old, NULL);

	if (target && !conf_same_file(link, target)) {
		remove_proofs(link);
		if (symlink(target, link) < 0)
			log_warning("%s: %s", link, strerror(errno));
	}
	free(target);
	free(old);
	free(link);
}

/* Removes the link that link_proofs() has made, once no holder needs it. */
static void unlink_proofs(const struct journal_file *journal)
{
	char *link = proof_directory(journal->path);

	if (journal_is_empty(journal))
		unlink(link); /* fails for a directory */
	free(link);
}

/* Moves the entries of the file at @path, if there is one, to @journal. */
static bool absorb(struct journal_file *journal, const char *path)
{
	struct journal_file *other;
	bool is_merged;

	if (!has_own_file(path) || conf_same_file(path, journal->path))
		return true;
	other = open_file(path, &journal->now);
	if (!other)
		return false;
	if (journal_is_empty(journal) && !journal_is_empty(other))
		link_proofs(journal, other);
	is_merged = journal_merge(journal, other);
	if (is_merged)
		unlink(path);
	else
		log_error("cannot migrate locks from %s to %s", path, journal->path);
	journal_close(other);
	return is_merged;
}

/* Release 0.3.0 kept the state file beside the socket, and so did 0.4.0 without a home. */
static bool absorb_old_files(struct journal_file *journal)
{
	char socket_path[USER_SOCKET_SIZE];
	bool is_merged = true;

	for (int which = USER_SOCKET_TMP; is_merged && which < N_USER_SOCKETS; which++) {
		char *path;

		if (user_socket_name(which, socket_path) == 0)
			continue;
		path = xasprintf("%s.held", socket_path);
		is_merged = absorb(journal, path);
		free(path);
	}
	return is_merged;
}

/*
 * Opens the file in the fallback directory if the home has to be avoided, or if that file still has
 * locks: their holders' proofs are beside it. @journal: out; NULL: use the home
 */
static bool open_fallback(bool is_needed, const struct journal_now *now,
			  struct journal_file **journal)
{
	const char *path = state.paths[USER_DIRECTORY_FALLBACK];
	const int error =
		is_needed ? user_directory_make(&state.files, USER_DIRECTORY_FALLBACK) : 0;

	*journal = NULL;
	if (error) {
		report_directory(USER_DIRECTORY_FALLBACK, error);
		return false;
	}
	if (!user_directory_is_private(state.files.directories[USER_DIRECTORY_FALLBACK]) ||
	    (!is_needed && !has_own_file(path)))
		return true;
	*journal = open_file(path, now);
	if (!*journal)
		return false;
	if (!is_needed && journal_is_empty(*journal)) {
		unlink(path);
		journal_close(*journal);
		*journal = NULL;
	}
	return true;
}

/* @home_error: out: why the home is avoided; 0: it is usable, or there is none */
static struct journal_file *open_default(struct conf *conf, const struct journal_now *now,
					 int *home_error)
{
	const bool has_home = state.usual == USER_DIRECTORY_HOME;
	const char *home_file = state.paths[USER_DIRECTORY_HOME];
	struct journal_file *journal;

	*home_error = has_home ? probe_home() : 0;
	if (*home_error && !allows_fallback(*home_error)) {
		report_directory(USER_DIRECTORY_HOME, *home_error);
		return NULL;
	}
	if (!open_fallback(!has_home || *home_error, now, &journal))
		return NULL;
	if (journal) {
		choose(conf, USER_DIRECTORY_FALLBACK);
		return journal;
	}
	link_home_file(state.files.directories[USER_DIRECTORY_HOME], home_file);
	return open_file(home_file, now);
}

/* Return: the warning for the user, to be freed. */
static char *explain_fallback(int home_error)
{
	return xasprintf("%s %s; recording locks in %s, which may be cleared on logout",
			 state.files.home,
			 means_full(home_error) ? "is full" : "does not support flock(2)",
			 state.files.directories[USER_DIRECTORY_FALLBACK]);
}

struct journal_file *user_state_open(struct conf *conf, const struct journal_now *now,
				     char **warning)
{
	const bool is_default = has_default_file(conf);
	int home_error = 0;
	struct journal_file *journal = is_default ? open_default(conf, now, &home_error)
						  : open_file(conf->state_file, now);

	*warning = NULL;
	if (!journal)
		return NULL;
	unlink_proofs(journal);
	if ((is_default && !means_no_flock(home_error) &&
	     !absorb(journal, state.paths[USER_DIRECTORY_HOME])) ||
	    !absorb_old_files(journal)) {
		journal_close(journal);
		return NULL;
	}
	if (home_error) {
		*warning = explain_fallback(home_error);
		log_warning("%s", *warning);
	}
	return journal;
}

void user_state_inherit(struct conf *conf, const struct journal_file *journal, char **warning)
{
	int home_error;

	*warning = NULL;
	if (!has_default_file(conf) ||
	    strcmp(journal->path, state.paths[USER_DIRECTORY_FALLBACK]) != 0)
		return;
	choose(conf, USER_DIRECTORY_FALLBACK);
	home_error = state.usual == USER_DIRECTORY_HOME ? probe_home() : 0;
	if (allows_fallback(home_error))
		*warning = explain_fallback(home_error);
}

void user_state_move_history(const struct journal_file *journal)
{
	const char *home = state.paths[USER_DIRECTORY_HOME];
	const char *fallback = state.paths[USER_DIRECTORY_FALLBACK];

	/* The fallback directory does not survive a reboot, so the home keeps its copy. */
	if (strcmp(journal->path, fallback) == 0 && home[0])
		history_move(home, fallback, true);
	else if (strcmp(journal->path, home) == 0 &&
		 user_directory_is_private(state.files.directories[USER_DIRECTORY_FALLBACK]))
		history_move(fallback, home, false);
}
