/* SPDX-License-Identifier: MIT */
/* url.md and libredmutex(3): a URL, and the functions and fields for it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)
#define URL "redis://:SECRET@127.0.0.1:6379"

static void print_version_key(redmutex_t *rm, const char *key, const char *value, void *arg)
{
	if (strcmp(key, "version") == 0)
		puts(key);
}

static int print_entry(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg)
{
	printf("%s %s, slots %#x\n", entry->name, entry->result, (unsigned)entry->slot_mask);
	return 0;
}

static void print_answer(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	printf("a lease is left: %d\n", result->error == 0 && result->info->ttl_ms > 0);
}

static void look(const char *label, const char *path, const struct redmutex_connect_options *options)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	redmutex_t *rm = NULL;
	int error = redmutex_connect(&rm, path, options);

	if (error == 0)
		error = redmutex_info(rm, "deploy", &info);
	printf("%s: %d, locked %d, key '%s'\n", label, error, (int)info.locked, info.key);
	redmutex_close(rm);
}

int main(void)
{
	struct redmutex_connect_options by_url = REDMUTEX_CONNECT_OPTIONS_INIT, by_user = by_url;
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm, *service;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (system("sh start-redis 6379 --requirepass SECRET") != 0 ||
	    redmutex_connect(&service, NULL, NULL) != 0 || redmutex_connect(&rm, URL, NULL) != 0)
		return 1;
	SHOW(redmutex_acquire(rm, "deploy", NULL, &lock));
	if (system("redmutex run --take 2 pool true && machine upgrade") != 0)
		return 1;
	by_url.url = URL;
	by_user.user = 1;
	look("the option url", NULL, &by_url);
	look("the daemon's socket", redmutex_socket_path(rm), NULL);
	setenv("REDMUTEX_URL", URL, 1);
	look("the variable", NULL, NULL);
	look("the option user", NULL, &by_user);
	look("a wrong password", "redis://:wrong@127.0.0.1", NULL);

	SHOW(redmutex_lock_info_async(rm, "deploy", lock.lock, print_answer, NULL, NULL));
	if (redmutex_release(rm, "deploy", lock.lock) != 0 || redmutex_dispatch(rm) < 0)
		return 1;
	SHOW(redmutex_status(service, print_version_key, NULL));
	SHOW(redmutex_log(service, "pool", print_entry, NULL));
	SHOW(redmutex_dequeue_pid(service, "pool", 1, 1, NULL));
	SHOW(redmutex_set_job_pid(service, 0));
	redmutex_close(service);
	redmutex_close(rm);
	return 0;
}
