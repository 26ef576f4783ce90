/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/clock.h"

#include <time.h>

static int64_t now_us(clockid_t id)
{
	struct timespec now;

	clock_gettime(id, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int64_t boottime_now_us(struct clock *)
{
	return now_us(CLOCK_BOOTTIME);
}

struct clock *boot_clock(void)
{
	static struct clock clock = {.now_us = boottime_now_us};

	return &clock;
}

int64_t monotonic_now_us(void)
{
	return now_us(CLOCK_MONOTONIC);
}
