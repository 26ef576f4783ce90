/* SPDX-License-Identifier: MIT */
/* A client that must not notice the load of others. */
#include "config.h"

#include "tests/serve/bystander.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/stopwatch.h"

/* Sends a line and reads the reply. Return: false if the reply is not OK. */
static bool ask(struct bystander *bystander, const char *line)
{
	char *const heard = bystander->heard;
	size_t len = 0;
	ssize_t n;

	if (write(bystander->fd, line, strlen(line)) < 0)
		return false;
	do {
		n = read(bystander->fd, heard + len, sizeof(bystander->heard) - 1 - len);
		if (n <= 0)
			return false;
		len += (size_t)n;
		heard[len] = '\0';
	} while (heard[len - 1] != '\n');
	return strncmp(heard, "OK", 2) == 0;
}

static void *run(void *arg)
{
	struct bystander *bystander = arg;
	struct stopwatch watch;
	char line[80];

	stopwatch_start(&watch, bystander->daemon);
	while (!bystander->stop) {
		long long us;

		bystander->has_begun = true;
		stopwatch_lap_us(&watch); /* the pause does not count */
		if (!ask(bystander, "ACQUIRE other\n"))
			return NULL;
		snprintf(line, sizeof(line), "RELEASE other %.44s\n", bystander->heard + 3);
		if (!ask(bystander, line))
			return NULL;
		us = stopwatch_lap_us(&watch);
		if (us > bystander->worst_us)
			bystander->worst_us = us;
		bystander->n_served++;
		usleep(500);
	}
	bystander->heard[0] = '\0';
	stopwatch_stop_us(&watch);
	return NULL;
}

void bystander_start(struct bystander *bystander, const struct daemon *daemon,
		     const struct client *client)
{
	memset(bystander, 0, sizeof(*bystander));
	bystander->daemon = daemon->pid;
	bystander->fd = client->fd;
	ck_assert_int_eq(pthread_create(&bystander->thread, NULL, run, bystander), 0);
	while (!bystander->has_begun)
		usleep(100);
}

void bystander_stop(struct bystander *bystander)
{
	bystander->stop = true;
	ck_assert_int_eq(pthread_join(bystander->thread, NULL), 0);
	ck_assert_msg(!*bystander->heard, "the bystander heard %s", bystander->heard);
	ck_assert_uint_gt(bystander->n_served, 0);
}
