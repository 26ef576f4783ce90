/* SPDX-License-Identifier: MIT */
/* The daemon's side of test_clock.h, loaded with LD_PRELOAD. It also serves libevent's timers. */
#include "config.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "tests/support/test_clock.h"

constexpr int64_t SECOND_NS = 1000000000;

static struct test_clock real_clock;
static struct test_clock *shared = &real_clock;
static int timer_fd = -1;
static int64_t timer_due_ns = INT64_MAX;
static int64_t booted_ns;

__attribute__((constructor)) static void map_clock(void)
{
	const char *path = getenv(TEST_CLOCK_VARIABLE);
	const char *booted = getenv(TEST_CLOCK_BOOTED_VARIABLE);
	const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	shared = mmap(NULL, sizeof(*shared), PROT_READ, MAP_SHARED, fd, 0);
	if (shared == MAP_FAILED)
		abort();
	close(fd);
	if (booted)
		booted_ns = strtoll(booted, NULL, 10);
}

static int64_t read_stopped_ns(void)
{
	int64_t stopped_ns;

	while ((stopped_ns = shared->stopped_ns) == TEST_CLOCK_STOPPING)
		sched_yield();
	return stopped_ns;
}

static int64_t now_ns(void)
{
	int64_t stopped_ns = read_stopped_ns();
	struct timespec real;

	if (stopped_ns != 0)
		return stopped_ns;
	syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &real);
	/* The test may have stopped the clock at an earlier time meanwhile. */
	stopped_ns = read_stopped_ns();
	if (stopped_ns != 0)
		return stopped_ns;
	return real.tv_sec * SECOND_NS + real.tv_nsec + shared->offset_ns;
}

/* All clocks that measure intervals follow CLOCK_BOOTTIME. */
int clock_gettime(clockid_t id, struct timespec *now)
{
	int64_t ns;

	if (id == CLOCK_BOOTTIME || id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE)
		ns = now_ns();
	else if (id == CLOCK_REALTIME && booted_ns != 0)
		ns = booted_ns + now_ns();
	else
		return (int)syscall(SYS_clock_gettime, id, now);
	*now = (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
	return 0;
}

/* The C library sets absolute times, which the kernel would compare with the real clock. */
static int set_absolute(int fd, const struct itimerspec *when, struct itimerspec *before)
{
	const int64_t due_ns = when->it_value.tv_sec * SECOND_NS + when->it_value.tv_nsec;
	const int64_t left_ns = due_ns - now_ns();
	struct itimerspec relative = {.it_value.tv_nsec = due_ns != 0};

	if (left_ns > 0)
		relative.it_value = (struct timespec){left_ns / SECOND_NS, left_ns % SECOND_NS};
	return (int)syscall(SYS_timerfd_settime, fd, 0, &relative, before);
}

/* The daemon has one timerfd, and always sets it to a relative time. */
int timerfd_settime(int fd, int flags, const struct itimerspec *when, struct itimerspec *before)
{
	if (flags & TFD_TIMER_ABSTIME)
		return set_absolute(fd, when, before);
	timer_fd = fd;
	timer_due_ns = now_ns() + when->it_value.tv_sec * SECOND_NS + when->it_value.tv_nsec;
	return (int)syscall(SYS_timerfd_settime, fd, flags, when, before);
}

/* The kernel knows nothing of this clock, so the timerfd is fired here once its time has come. */
int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
	if (shared->stopped_ns != 0 && timer_due_ns <= now_ns()) {
		const struct itimerspec at_once = {.it_value.tv_nsec = 1};
		struct pollfd timer = {.fd = timer_fd, .events = POLLIN};

		timer_due_ns = INT64_MAX;
		syscall(SYS_timerfd_settime, timer_fd, 0, &at_once, NULL);
		while (poll(&timer, 1, 0) == 0)
			continue; /* without sleeping, which the test would take for being idle */
	}
	return epoll_pwait(fd, events, n, timeout_ms, NULL);
}
