/* SPDX-License-Identifier: MIT */
/* Reads the file of the history, and writes it in a thread. */
#include "config.h"

#include "history/history_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/log.h"
#include "util/thread.h"

constexpr int MS_NS = 1000000;
constexpr int SECOND_NS = 1000000000;

/* Bytes to write. */
struct history_batch {
	char *bytes; /* NULL: none */
	size_t len;
	bool replaces; /* they are the whole file, not an addition */
};

struct history_file {
	char *path, *temporary_path;
	bool has_warned; /* of `error`; only the event loop logs */

	pthread_mutex_t mutex; /* protects the members below; never held during I/O */
	pthread_cond_t idle;
	struct history_batch queued;
	bool is_writing; /* a thread runs; it ends when nothing is queued */
	bool is_freed;	 /* the thread has to free this struct */
	int error;	 /* of the last write */
};

/* ------------------------------------------------------------------ I/O */

/* Return: a descriptor, or a negative errno. */
static int open_private(const char *path, int flags, struct stat *st)
{
	const int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY, 0600);

	if (fd < 0)
		return -errno;
	if (fstat(fd, st) == 0 && S_ISREG(st->st_mode) && st->st_uid == geteuid() &&
	    st->st_nlink == 1 && !(st->st_mode & (S_IRWXG | S_IRWXO)))
		return fd;
	close(fd);
	return -EPERM;
}

/* Appends all bytes or none, so that a full disk leaves no partial line. Return: 0, or an errno. */
static int append_to(const char *path, int flags, const struct history_batch *batch)
{
	struct stat st = {0};
	const int fd = open_private(path, O_WRONLY | O_APPEND | O_CREAT | flags, &st);
	int error = 0;

	if (fd < 0)
		return -fd;
	for (size_t done = 0; done < batch->len && !error;) {
		const ssize_t n = write(fd, batch->bytes + done, batch->len - done);

		if (n > 0)
			done += (size_t)n;
		else
			error = n < 0 ? errno : ENOSPC;
	}
	if (error && ftruncate(fd, st.st_size) < 0)
		error = errno;
	close(fd);
	return error;
}

/* Return: 0, or an errno. */
static int write_batch(const struct history_file *file, const struct history_batch *batch)
{
	int error;

	if (!batch->replaces)
		return append_to(file->path, 0, batch);
	unlink(file->temporary_path);
	error = append_to(file->temporary_path, O_EXCL, batch);
	if (!error && rename(file->temporary_path, file->path) == 0)
		return 0;
	/* There is no room for a copy. Start again, or the file would outgrow its limit. */
	unlink(file->temporary_path);
	unlink(file->path);
	return append_to(file->path, O_EXCL, batch);
}

char *history_file_read(struct history_file *file, size_t max, size_t *len)
{
	struct stat st = {0};
	const int fd = open_private(file->path, O_RDONLY, &st);
	char *bytes;
	ssize_t n;

	*len = 0;
	if (fd < 0) {
		if (fd != -ENOENT)
			log_warning("cannot read the history in %s: %s", file->path, strerror(-fd));
		return NULL;
	}
	max = (size_t)st.st_size < max ? (size_t)st.st_size : max;
	bytes = xcalloc(max + 1, 1);
	n = read(fd, bytes, max);
	close(fd);
	*len = n > 0 ? (size_t)n : 0;
	return bytes;
}

bool history_file_write(struct history_file *file, char *bytes, size_t len)
{
	const int error = write_batch(file, &(struct history_batch){bytes, len, .replaces = true});

	if (error)
		log_warning("cannot write the history to %s: %s", file->path, strerror(error));
	return !error;
}

/* ------------------------------------------------------------------ the thread */

static void destroy(struct history_file *file)
{
	pthread_cond_destroy(&file->idle);
	pthread_mutex_destroy(&file->mutex);
	free(file->queued.bytes);
	free(file->temporary_path);
	free(file->path);
	free(file);
}

static void *write_queue(void *arg)
{
	struct history_file *file = arg;
	bool is_freed;

	pthread_mutex_lock(&file->mutex);
	while (file->queued.bytes) {
		const struct history_batch batch = file->queued;
		int error;

		file->queued = (struct history_batch){0};
		pthread_mutex_unlock(&file->mutex);
		error = write_batch(file, &batch);
		free(batch.bytes);
		pthread_mutex_lock(&file->mutex);
		file->error = error;
	}
	file->is_writing = false;
	is_freed = file->is_freed;
	pthread_cond_broadcast(&file->idle);
	pthread_mutex_unlock(&file->mutex);
	if (is_freed)
		destroy(file);
	return NULL;
}

/* Unlocks the mutex, and logs the error of an earlier write. */
static void unlock_and_report(struct history_file *file)
{
	const int error = file->error;

	pthread_mutex_unlock(&file->mutex);
	if (error && !file->has_warned)
		log_warning("cannot write the history to %s: %s; locks are not affected",
			    file->path, strerror(error));
	file->has_warned = error != 0;
}

static void start_writing(struct history_file *file)
{
	int error;

	if (file->is_writing)
		return;
	error = thread_start(write_queue, file);
	file->is_writing = !error;
	if (error)
		file->error = error;
}

void history_file_append(struct history_file *file, const char *bytes, size_t len)
{
	struct history_batch *queued = &file->queued;

	pthread_mutex_lock(&file->mutex);
	queued->bytes = xrealloc(queued->bytes, queued->len + len, 1);
	memcpy(queued->bytes + queued->len, bytes, len);
	queued->len += len;
	start_writing(file);
	unlock_and_report(file);
}

void history_file_replace(struct history_file *file, char *bytes, size_t len)
{
	pthread_mutex_lock(&file->mutex);
	free(file->queued.bytes);
	file->queued.bytes = bytes;
	file->queued.len = len;
	file->queued.replaces = true;
	start_writing(file);
	unlock_and_report(file);
}

void history_file_flush(struct history_file *file, int wait_ms)
{
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += wait_ms / 1000;
	until.tv_nsec += (long)(wait_ms % 1000) * MS_NS;
	until.tv_sec += until.tv_nsec / SECOND_NS;
	until.tv_nsec %= SECOND_NS;
	pthread_mutex_lock(&file->mutex);
	while (file->is_writing && pthread_cond_timedwait(&file->idle, &file->mutex, &until) == 0)
		;
	unlock_and_report(file);
}

struct history_file *history_file_new(const char *path)
{
	struct history_file *file = xcalloc(1, sizeof(*file));
	pthread_condattr_t attr;

	file->path = xstrdup(path);
	file->temporary_path = xasprintf("%s.new", path);
	pthread_mutex_init(&file->mutex, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&file->idle, &attr);
	pthread_condattr_destroy(&attr);
	return file;
}

void history_file_free(struct history_file *file)
{
	bool is_writing;

	if (!file)
		return;
	pthread_mutex_lock(&file->mutex);
	file->is_freed = true;
	is_writing = file->is_writing;
	pthread_mutex_unlock(&file->mutex);
	if (!is_writing)
		destroy(file);
}
