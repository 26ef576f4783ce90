/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_BENCH_H
#define REDMUTEXD_BENCH_H
/*
 * For all load generators: the command line, the threads and the measurement. Each client acquires
 * and releases a lock again and again. No other client wants this lock, unless the options say so.
 */
#include <stdint.h>

struct bench_options {
	const char *socket; /* of the daemon or of Redis; bench_command: the command */
	const char *prefix; /* client i locks PREFIX-i */
	const char *calls;  /* bench_library: "plain", "nowait" or "simple"; bench_direct: "wait" */
	unsigned clients;
	double seconds;
	bool one;   /* all clients want the same lock, and wait for it */
	bool names; /* a new name for each pair, PREFIX-i-n */
	/* With names: each client starts over after this many; 0: never. */
	unsigned reuse_after;
};

enum {
	BENCH_NAME_SIZE = 128,
	BENCH_SUB_BUCKETS = 32, /* for each power of two in nanoseconds, so a bucket is 3 % wide */
	BENCH_BUCKETS = 40 * BENCH_SUB_BUCKETS,
};

/* Each client is a thread, and makes blocking calls. */
struct bench_thread {
	const struct bench_options *options;
	unsigned index;
	/* Acquired and released; with -o only if another thread had the lock before. */
	uint64_t pairs;
	/* Pairs that ended before the time was over; each client finishes its last one. */
	uint64_t in_time;
	uint64_t buckets[BENCH_BUCKETS];
};

/* Opens the connection of the thread, calls bench_go(), and works while bench_goes_on(). */
typedef void bench_fn(struct bench_thread *thread);

/*
 * bench_main - read the command line, run the threads, and print the result in one line
 *
 * Return: the exit status of the process.
 */
int bench_main(int argc, char **argv, bench_fn *run);

/* Waits until all threads are ready. */
void bench_go(void);
bool bench_goes_on(void);

/* Writes the name that a client locks after @n_pairs earlier pairs. */
void bench_format_name(const struct bench_options *options, unsigned client, unsigned long n_pairs,
		       char name[BENCH_NAME_SIZE]);

uint64_t bench_now_ns(void);
/* Counts a pair of acquire and release that began at begin_ns. */
void bench_count(struct bench_thread *thread, uint64_t begin_ns);

/* Prints the message, and exits with 1. */
[[noreturn]] void bench_die(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
