/* SPDX-License-Identifier: MIT */
/*
 * A worker whose store refuses writes under an old lock. The worker may be paused for any time
 * between its last look at the lock and its write. If another worker has written meanwhile, the
 * fence keeps the late write out. Here the store is a file with the highest fence and a value.
 *
 *	fenced_worker MUTEX FILE
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include <client/lib/redmutex.h> /* installed: <redmutex.h> */

/*
 * A safe store has to compare and write in one step (in SQL: UPDATE ... WHERE fence <= ?). Return:
 * 0; -1: the fence is too old; -2: the file can't be written
 */
static int store_write(const char *path, int64_t fence, long value)
{
	char text[64] = "";
	long long highest = 0;
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	int len, result = -2;

	if (fd < 0)
		return result;
	if (flock(fd, LOCK_EX) == 0 && read(fd, text, sizeof(text) - 1) >= 0) {
		sscanf(text, "%lld", &highest);
		len = snprintf(text, sizeof(text), "%lld %ld\n", (long long)fence, value);
		if (fence < highest)
			result = -1;
		else if (ftruncate(fd, 0) == 0 && pwrite(fd, text, (size_t)len, 0) == len)
			result = 0;
	}
	close(fd);
	return result;
}

int main(int argc, char **argv)
{
	struct redmutex_connect_options connect_options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock first = REDMUTEX_LOCK_INIT, second = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;
	int error;

	connect_options.reconnect_ms = 30000; /* keep the lock if redmutexd restarts */
	if (argc != 3 || redmutex_connect(&rm, NULL, &connect_options) < 0) {
		fprintf(stderr, "%s\n",
			argc != 3 ? "usage: fenced_worker NAME FILE" : redmutex_error_text(NULL));
		return EXIT_FAILURE;
	}
	options.wait_ms = 5000;
	error = redmutex_acquire(rm, argv[1], &options, &first);
	if (error == 0)
		error = redmutex_release(rm, argv[1], first.lock);
	if (error == 0)
		error = redmutex_acquire(rm, argv[1], &options, &second);
	if (error < 0) {
		fprintf(stderr, "%s\n", redmutex_error_text(rm));
		return EXIT_FAILURE;
	}
	if (store_write(argv[2], second.fence, 2) != 0) {
		fprintf(stderr, "cannot write to %s\n", argv[2]);
		return EXIT_FAILURE;
	}
	/* The first holder wakes up late, and does not know that it has lost its lock. */
	if (store_write(argv[2], first.fence, 1) != -1) {
		fprintf(stderr, "%s: stale write was not rejected\n", argv[2]);
		return EXIT_FAILURE;
	}
	printf("stale write rejected\n");
	redmutex_close(rm);
	return EXIT_SUCCESS;
}
