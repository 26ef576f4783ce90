/* SPDX-License-Identifier: MIT */
/* Loaded into Redis with LD_PRELOAD: its time of day is the int64_t in a file, in microseconds. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

static const _Atomic int64_t *now_us;

static void map_clock(void)
{
	const char *path = getenv("REDMUTEXD_TEST_WALL_CLOCK");
	const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	now_us = mmap(NULL, sizeof(*now_us), PROT_READ, MAP_SHARED, fd, 0);
	if (now_us == MAP_FAILED)
		abort();
	close(fd);
}

int gettimeofday(struct timeval *now, void *)
{
	int64_t us;

	if (!now_us)
		map_clock();
	us = *now_us;
	*now = (struct timeval){us / 1000000, us % 1000000};
	return 0;
}
