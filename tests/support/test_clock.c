/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "tests/support/test_clock.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "tests/support/harness.h"

static bool is_enabled;
static struct test_clock *shared; /* NULL until the test has started a daemon */
static char shared_path[64];

static int64_t real_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

void test_clock_enable(void)
{
	is_enabled = true;
}

void test_clock_create(void)
{
	int fd;

	if (!is_enabled || shared)
		return;
	fd = memfd_create("clock", MFD_CLOEXEC);
	ck_assert_int_eq(ftruncate(fd, sizeof(*shared)), 0);
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	ck_assert_ptr_ne(shared, MAP_FAILED);
	snprintf(shared_path, sizeof(shared_path), "/proc/%d/fd/%d", (int)getpid(), fd);
}

void test_clock_export(void)
{
	const char *options = getenv("ASAN_OPTIONS");
	char text[PATH_MAX];

	if (!shared || !realpath("tests/test_clock_preload.so", text))
		return;
	setenv("LD_PRELOAD", text, 1);
	setenv(TEST_CLOCK_VARIABLE, shared_path, 1);
	snprintf(text, sizeof(text), "%s:verify_asan_link_order=0", options ? options : "");
	setenv("ASAN_OPTIONS", text, 1);
}

bool test_clock_is_loaded(const struct daemon *daemon)
{
	char command[64];

	snprintf(command, sizeof(command), "grep -q test_clock_preload /proc/%d/maps",
		 (int)daemon->pid);
	return system(command) == 0;
}

void test_clock_stop(void)
{
	ck_assert_msg(is_enabled, "main() has not called test_clock_enable()");
	ck_assert_int_eq(access("tests/test_clock_preload.so", R_OK), 0);
	test_clock_create();
	if (shared->stopped_ns != 0)
		return;
	shared->stopped_ns = TEST_CLOCK_STOPPING;
	shared->stopped_ns = real_ns() + shared->offset_ns;
}

void test_clock_advance_ms(struct daemon *daemon, int64_t ms)
{
	ck_assert(shared && shared->stopped_ns != 0);
	/* The requests that were sent so far must begin at the earlier time. */
	daemon_await_idle(daemon);
	shared->stopped_ns += ms * 1000000;
	/* This interrupts the daemon's epoll_wait(2), so that it reads the clock again. */
	kill(daemon->pid, SIGSTOP);
	daemon_await_state(daemon, "TZ");
	kill(daemon->pid, SIGCONT);
	daemon_await_idle(daemon);
}

void test_clock_advance_for(struct daemon *daemon, struct client *client, int64_t max_ms)
{
	enum { N_STEPS = 20, STEP_WAIT_MS = 50 };
	struct pollfd input = {.fd = client->fd, .events = POLLIN};

	for (int i = 0; i < N_STEPS && client->len == 0 && poll(&input, 1, STEP_WAIT_MS) == 0; i++)
		test_clock_advance_ms(daemon, max_ms / N_STEPS);
}

void test_clock_resume(void)
{
	if (!shared || shared->stopped_ns == 0)
		return;
	shared->offset_ns = shared->stopped_ns - real_ns();
	shared->stopped_ns = 0;
}
