/* SPDX-License-Identifier: MIT */
/* libredmutex(3): the history, and its functions and fields. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)
#define URL "redis://127.0.0.1"

static void print_loss(redmutex_t *rm, const struct redmutex_event *event, void *is_lost)
{
	printf("%s was lost: %s, with a cause: %d\n", event->name, event->reason, *event->cause != 0);
	*(int *)is_lost = 1;
}

static void print_warning(const char *text, void *arg)
{
	puts("a warning");
}

static int print_entry(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg)
{
	printf("%s %s, host %d, user %d, cause '%s'\n", entry->name, entry->result, *entry->host != 0,
	       *entry->user != 0, entry->cause);
	return 0;
}

int main(void)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex_acquire_options renewed = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm, *service;
	int is_lost = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	options.login_wait_ms = REDMUTEX_FOREVER;
	renewed.renew = REDMUTEX_RENEW_YES;
	if (system("sh start-redis 6379 && redmutex --url " URL "/0 run nightly true") != 0 ||
	    redmutex_connect(&service, NULL, NULL) != 0 || redmutex_connect(&rm, URL, &options) != 0)
		return 1;
	redmutex_on_lost(rm, print_loss, &is_lost);
	redmutex_on_warning(service, print_warning, NULL);
	SHOW(redmutex_set_job_background(service));
	SHOW(redmutex_acquire(service, "local", NULL, &lock));
	SHOW(redmutex_acquire(rm, "deploy", &renewed, &lock));
	if (system("machine upgrade && redmutex --url " URL "/0 break deploy >/dev/null") != 0)
		return 1;
	while (redmutex_dispatch(rm) >= 0 && !is_lost)
		poll(&(struct pollfd){.fd = redmutex_fd(rm), .events = POLLIN}, 1, 100);
	SHOW(redmutex_log_all_hosts(rm, "nightly", print_entry, NULL));
	SHOW(redmutex_log_all_hosts(service, "nightly", print_entry, NULL));

	SHOW(redmutex_acquire(rm, "last", NULL, &lock));
	SHOW(redmutex_goodbye(rm));
	SHOW(system("redis-cli exists red_mutex_lock:last"));
	SHOW(redmutex_goodbye(service));
	redmutex_close(service);
	redmutex_close(rm);
	return 0;
}
