/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_TEST_CLOCK_H
#define REDMUTEXD_TESTS_TEST_CLOCK_H
/*
 * Lets a test stop and advance the clock of real daemons, so that it can assert their timing
 * exactly, however busy the machine is. Redis and the test itself stay on real time.
 *
 * To show that something happens at once, stop the clock and wait for it. To show that it takes
 * 200 ms, advance the clock by 199 ms, expect nothing, advance it by 1 ms, and wait for it.
 */
#include <stdatomic.h>
#include <stdint.h>

struct client;
struct daemon;

/* Gives the daemons of all tests this clock, which runs normally until it is stopped. For main().
 */
void test_clock_enable(void);
/* Has the daemon loaded this clock? The static file cannot. */
bool test_clock_is_loaded(const struct daemon *daemon);
/* Stops the clock of all daemons of this test, and of those that it starts later. */
void test_clock_stop(void);
/* Advances the stopped clock in one step, and waits until the daemon has handled its timers. */
void test_clock_advance_ms(struct daemon *daemon, int64_t ms);
/* Advances the stopped clock in small steps until the client has input, by max_ms at most. */
void test_clock_advance_for(struct daemon *daemon, struct client *client, int64_t max_ms);
/* Lets the clock run again from where it stands. daemon_stop() does that, too. */
void test_clock_resume(void);

/* For the harness: creates this test's clock, and sets the variables that a new daemon needs. */
void test_clock_create(void);
void test_clock_export(void);

/* The memory that the test shares with test_clock_preload.c, in the file that this names. */
#define TEST_CLOCK_VARIABLE "REDMUTEXD_TEST_CLOCK"
/* If this is set, the time of day follows too: it is that many nanoseconds ahead of the clock. */
#define TEST_CLOCK_BOOTED_VARIABLE "REDMUTEXD_TEST_BOOTED_NS"

/*
 * stopped_ns has this value while the test reads the time at which it stops the clock. Daemons wait
 * meanwhile. Otherwise one could read a later time first, and set a timer that is never due.
 */
#define TEST_CLOCK_STOPPING (-1)

struct test_clock {
	_Atomic int64_t stopped_ns; /* the daemons' CLOCK_BOOTTIME; 0: the clock is running */
	_Atomic int64_t offset_ns;  /* while it runs: the daemons' time minus the real time */
};

#endif
