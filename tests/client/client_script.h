/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_TESTS_CLIENT_SCRIPT_H
#define REDMUTEX_TESTS_CLIENT_SCRIPT_H
/*
 * Plays a daemon that follows a script, for replies and faults that no real daemon produces. It
 * runs in a thread of the test, on a socket in a temporary directory. A script is a list of steps:
 *
 *	"< PATTERN"	read a request; without its tag it has to match the fnmatch(3) pattern.
 *			Its id= is ignored, unless the pattern has one
 *	"> LINE"	send a line; $1 is the tag of the last request, $2 of the one before it ...
 *	">> BYTES"	send these bytes; no LF is added
 *	"."		close the connection
 *	"+"		accept the next connection; the first one needs no step
 *	"|"		wait until the test calls script_go()
 *	"EOF"		read until the client closes the connection
 *	"SLEEP"		do nothing for 100 ms, so that a timeout of the client passes
 *
 * HELLO gets the usual answer, unless the present step names HELLO.
 */
#include <pthread.h>

struct script {
	pthread_t thread;
	const char *const *steps;
	int listen_fd;
	int go[2]; /* the pipe of script_go() */
	char directory[64];
	char path[96];
	char failure[512]; /* the first failure; "": none */
	unsigned reads;	   /* number of reads, which shows in how many batches the client sent */
};

/*
 * script_start - run a script in the background
 * @steps: up to NULL
 */
void script_start(struct script *script, const char *const *steps);

/* script_go - let the script continue after "|" */
void script_go(struct script *script);

/* script_end - wait for the end of the script, and assert that all steps succeeded */
void script_end(struct script *script);

#endif
