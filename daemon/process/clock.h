/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_CLOCK_H
#define REDMUTEXD_PROCESS_CLOCK_H
/* The kernel's clocks. */
#include <stdint.h>

#include "core/clock.h"

/* CLOCK_BOOTTIME, on which leases are counted. */
struct clock *boot_clock(void);
/* CLOCK_MONOTONIC, which the service manager uses. */
int64_t monotonic_now_us(void);

#endif
