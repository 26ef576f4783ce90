/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_UPGRADES_H
#define REDMUTEXD_TESTS_UPGRADES_H
/* A daemon that tests upgrade with SIGUSR2, and two clients of it. */
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"

extern struct redis_server redis; /* the store, with setup_upgrades() */
extern struct daemon *daemon_;
extern struct client *client1, *client2;
extern char dir[];	      /* the directory of the program */
extern char *program;	      /* the path of the daemon's program, a copy that tests may replace */
extern char sections[2048];   /* of the configuration */
extern const char settings[]; /* the section [redmutexd] */

/* Starts the daemon with this store, and connects the clients. */
void begin_upgrades(const char *url);
/* Closes the clients, and stops the daemon, which has to succeed. */
void end_upgrades(void);
/* The same with a Redis, as a checked fixture. */
void setup_upgrades(void);
void teardown_upgrades(void);

/* Puts the tested program to where the daemon's program is. */
void copy_program(void);
/* Upgrades the daemon, and waits until the new program serves. */
void upgrade(void);
/* What the log says after each upgrade, before the length of the pause in microseconds. */
extern const char pause_text[];
/*
 * Return: the number of log lines with this text. *most is set to the largest number that follows
 * it.
 */
unsigned count_log(const char *text, long *most);
/* Waits until the log has n lines with this text. */
void await_log_count(const char *text, unsigned n);
/* Waits until n requests wait for this mutex. */
void await_waiters(struct client *client, const char *name, unsigned n);

#endif
